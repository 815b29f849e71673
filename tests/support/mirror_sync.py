"""Test helpers for the topics, configs, offsets and ACLs that a mirror copies."""

from support.cluster import GUARD_S, wait_for
from support.schemas import call

AUTHORIZER = {"authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
INTERVALS = "metadata.max.age.ms", "topic.config.sync.ms", "consumer.offset.sync.ms", "acl.sync.ms"
TOPIC, GROUP, CLUSTER, TXN_ID = 2, 3, 4, 5
LITERAL, PREFIXED = 3, 4
ALL, READ, WRITE, ALTER, DESCRIBE, DESCRIBE_CONFIGS = 2, 3, 4, 7, 8, 10
DENY, ALLOW = 2, 3


def running(cluster):
    return next(node for node in cluster.nodes.values() if node.process.poll() is None)


def mirror(target, source, topics, **config):
    config = {**dict.fromkeys(INTERVALS, 100), **config}
    return target.run("mirror", "create", "m", "--source", config.pop("bootstrap.servers", source.bootstrap), "--topics", topics,
                      *(word for item in config.items() for word in ("--config", "%s=%s" % item)))


def status(target):
    return target.ask("mirror", "describe", "m")[0]


def problem(target, *words):
    return wait_for(lambda: [text for text in status(target)["problems"] if all(word in text for word in words)], "a problem: %s" % (words,))


def rows(target, topic):
    return [row for row in status(target)["partitions"] if row["topic"] == topic]


def write(cluster, topic, count):
    cluster.cairn("produce", topic, text="record\n" * count)


def own_configs(cluster, topic):
    result = call(running(cluster), "describe_configs", 2, resources=[{"resource_type": TOPIC, "resource_name": topic, "configuration_keys": None}])
    return {config["name"]: config["value"] for config in result["results"][0]["configs"] if config["config_source"] == 1}


def add_partitions(cluster, topic, count):
    topics = [{"name": topic, "count": count, "assignments": None}]
    return call(running(cluster), "create_partitions", 1, topics=topics, timeout_ms=GUARD_S * 1000)["results"][0]["error_code"]


def ask_coordinator(cluster, api, version, group, **fields):
    def attempt():
        found = call(running(cluster), "find_coordinator", 0, key=group)
        node = found["error_code"] == 0 and cluster.nodes[found["node_id"]]
        response = node and node.process.poll() is None and call(node, api, version, group_id=group, **fields)
        answer = response and (response["topics"][0]["partitions"][0] if response.get("topics") else response)
        return answer and answer["error_code"] == 0 and answer

    return wait_for(attempt, "the coordinator to accept " + api)


def commit(cluster, group, topic, offset, epoch=-1, metadata="", **member):
    partition = {"committed_offset": offset, "committed_leader_epoch": epoch, "committed_metadata": metadata}
    ask_coordinator(cluster, "offset_commit", 7, group, topics=[{"name": topic, "partitions": [partition]}], **member)


def committed(cluster, group, topic):
    answer = ask_coordinator(cluster, "offset_fetch", 5, group, topics=[{"name": topic, "partition_indexes": [0]}])
    return answer["committed_offset"], answer["committed_leader_epoch"], answer["metadata"]


def wait_for_offset(cluster, group, topic, offset):
    wait_for(lambda: committed(cluster, group, topic)[0] == offset, "group %s to be at %d" % (group, offset))


def wait_for_rounds(source, target, topic):
    """Returns after a whole round of offsets that began after the call."""
    for offset in (1, 0, 1):
        commit(source, "witness", topic, offset)
        wait_for_offset(target, "witness", topic, offset)


def acl(resource, name, user, operation=READ, permission=ALLOW, pattern=LITERAL):
    return resource, pattern, name, "User:" + user, operation, permission


def add_acls(cluster, *bindings):
    keys = "resource_type", "resource_pattern_type", "resource_name", "principal", "operation", "permission_type"
    results = call(running(cluster), "create_acls", 1, creations=[dict(zip(keys, one, strict=True), host="*") for one in bindings])["results"]
    assert not any(result["error_code"] for result in results), results


def remove_acls(cluster, *bindings):
    keys = "resource_type_filter", "pattern_type_filter", "resource_name_filter", "principal_filter", "operation", "permission_type"
    results = call(running(cluster), "delete_acls", 1, filters=[dict(zip(keys, one, strict=True), host_filter="*") for one in bindings])["filter_results"]
    assert all(result["matching_acls"] for result in results), results


def acls(cluster):
    response = call(running(cluster), "describe_acls", 1, resource_type_filter=1, resource_name_filter=None, pattern_type_filter=1,
                    principal_filter=None, host_filter=None, operation=1, permission_type=1)
    return {(one["resource_type"], one["pattern_type"], one["resource_name"], entry["principal"], entry["operation"], entry["permission_type"])
            for one in response["resources"] for entry in one["acls"]}
