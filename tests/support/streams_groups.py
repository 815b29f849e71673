"""Test helpers for Streams groups."""
from support.clients import coordinator_of
from support.cluster import PATIENT, wait_for
from support.schemas import call

UNKNOWN_MEMBER_ID, INVALID_REQUEST, GROUP_ID_NOT_FOUND, FENCED_INSTANCE_ID = 25, 42, 69, 82
SETTINGS = {"group_streams_initial_rebalance_delay_ms": 0, "group_streams_assignment_interval_ms": 0, **PATIENT}
NO_TASKS = {"active_tasks": [], "standby_tasks": [], "warmup_tasks": []}


class Group:
    def __init__(self, cluster, name="g"):
        self.cluster, self.name = cluster, name
        wait_for(lambda: call(cluster.nodes[1], "find_coordinator", 1, key=name)["error_code"] == 0, "a coordinator")
        self.find()

    def find(self, lost=None):
        def has_loaded():
            self.node = coordinator_of(self.cluster, self.name)
            return self.node is not lost and self.describe()["error_code"] in (0, GROUP_ID_NOT_FOUND)

        wait_for(has_loaded, "the coordinator to load")

    def beat(self, member, epoch, version=1, **fields):
        return call(self.node, "streams_group_heartbeat", version, group_id=self.name, member_id=member, member_epoch=epoch, **fields)

    def join(self, member, topic="in", process_id="p", **fields):
        topology = {"subtopologies": [{"subtopology_id": "0", "source_topics": [topic]}]}
        return self.beat(member, 0, rebalance_timeout_ms=60000, process_id=process_id, topology=topology, **NO_TASKS, **fields)

    def push(self, member, description, epoch=0):
        return call(self.node, "streams_group_topology_description_update", 0, group_id=self.name, member_id=member,
                    topology_epoch=epoch, topology_description=description)["error_code"]

    def describe(self, include=True):
        return call(self.node, "streams_group_describe", 1, group_ids=[self.name], include_topology_description=include)["groups"][0]

    def description(self, include=True):
        group = self.describe(include)
        return group["topology_description_status"], group["topology_description"]


def start(clusters, nodes=1):
    cluster = clusters(nodes, **SETTINGS)
    cluster.create("in", partitions=2)
    return cluster
