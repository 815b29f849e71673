"""Test helpers for deleted topics."""
import base64
import os

from support.cluster import wait_for
from support.schemas import call

RETENTION = "deleted.topic.retention.ms"


def deleted(cluster):
    """[(name, id)], the oldest first."""
    return [(row["topic"], row["id"]) for row in cluster.ask("topic", "list", "--deleted")]


def delete(cluster, topic):
    """Returns its id."""
    return cluster.ask("topic", "delete", topic)[0]["id"]


def id_bytes(topic_id):
    return base64.urlsafe_b64decode(topic_id + "==")


def directories(node, prefix):
    return sorted(name for disk in node.disks for name in os.listdir(disk) if name.startswith(prefix) and not name.endswith("-delete"))


def wait_directories(cluster, prefix, names):
    for node in cluster.nodes.values():
        wait_for(lambda node=node: directories(node, prefix) == sorted(names), f"the directories {names} on node {node.id}")


def commit(cluster, group, topic, offset):
    def is_committed():
        call(cluster.nodes[1], "find_coordinator", 0, key=group)
        responses = (call(node, "offset_commit", 2, group_id=group, generation_id_or_member_epoch=-1, retention_time_ms=-1,
                          topics=[{"name": topic, "partitions": [{"committed_offset": offset}]}])
                     for node in cluster.nodes.values() if node.process.poll() is None)
        return any(not response["topics"][0]["partitions"][0]["error_code"] for response in responses)

    wait_for(is_committed, "the commit")
