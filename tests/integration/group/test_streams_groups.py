"""Streams groups as Kafka 4.4's clients use them: topology descriptions, task offsets and static members."""
from support.schemas import call
from support.streams_groups import FENCED_INSTANCE_ID, GROUP_ID_NOT_FOUND, INVALID_REQUEST, UNKNOWN_MEMBER_ID, Group, start

FENCED_MEMBER_EPOCH, UNRELEASED_INSTANCE_ID, UPDATE_FAILED = 110, 111, 135
NOT_REQUESTED, NOT_STORED, AVAILABLE = 0, 1, 3
BOTH_TASKS = [{"subtopology_id": "0", "partitions": [0, 1]}]


def node_of(name, kind, **fields):
    return {"name": name, "node_type": kind, "source_topics": [], "sink_topic": None, "stores": [], "successors": [], **fields}


DESCRIPTION = {
    "subtopologies": [{"subtopology_id": "0", "nodes": [node_of("read", 1, source_topics=["in"], successors=["write"]),
                                                        node_of("write", 3, sink_topic="out")]}],
    "global_stores": [{"source": node_of("table", 1, source_topics=["rates"], successors=["keep"]),
                       "processor": node_of("keep", 2, stores=["rates"])}]}


def test_one_member_is_asked_for_the_topology_description(clusters):
    group = Group(start(clusters))
    assert group.push("a", DESCRIPTION) == GROUP_ID_NOT_FOUND
    assert group.join("old", version=0)["error_code"] == 0
    assert [group.join(member)["topology_description_required"] for member in "ab"] == [True, False]
    assert group.description() == (NOT_STORED, None)

    unknown_type = {"subtopologies": [{"subtopology_id": "0", "nodes": [node_of("x", 4)]}]}
    assert group.push("stranger", DESCRIPTION) == UNKNOWN_MEMBER_ID
    assert group.push("", DESCRIPTION) == group.push("a", DESCRIPTION, epoch=1) == group.push("a", unknown_type) == INVALID_REQUEST
    assert group.push("a", DESCRIPTION) == 0
    assert group.description() == (AVAILABLE, DESCRIPTION) and group.description(include=False) == (NOT_REQUESTED, None)
    assert group.describe()["assignor_name"] == "sticky"

    for member in "old", "a", "b":
        assert group.beat(member, -1)["error_code"] == 0
    assert group.description() == (AVAILABLE, DESCRIPTION)
    assert group.join("c", topic="another")["topology_description_required"]
    assert group.description() == (NOT_STORED, None)

    def delete():
        return call(group.node, "delete_groups", 3, groups_names=["g"])["results"]

    assert group.push("c", DESCRIPTION) == 0 and delete()[0]["error_code"] == 68
    group.beat("c", -1)
    assert delete() == [{"group_id": "g", "error_code": 0, "error_message": None}]
    assert group.join("d", topic="another")["topology_description_required"]


def test_a_description_of_over_a_megabyte_is_refused_and_the_member_goes_on(clusters):
    group = Group(start(clusters))
    epoch = group.join("a")["member_epoch"]
    large = {"subtopologies": [{"subtopology_id": "0", "nodes": [node_of("n" * 30000, 2)] * 35}]}
    assert group.push("a", large) == UPDATE_FAILED
    assert group.description() == (NOT_STORED, None) and group.beat("a", epoch)["error_code"] == 0


def test_descriptions_of_groups_on_several_loops_come_in_one_response(clusters):
    cluster = start(clusters)
    groups = [Group(cluster, name) for name in "abcdefgh"]
    for group in groups:
        group.join("m")
        assert group.push("m", {"subtopologies": [{"subtopology_id": group.name}]}) == 0
    described = call(cluster.nodes[1], "streams_group_describe", 1, group_ids=list("abcdefgh"), include_topology_description=True)
    assert {one["group_id"]: one["topology_description"]["subtopologies"][0]["subtopology_id"]
            for one in described["groups"]} == {name: name for name in "abcdefgh"}


def test_task_offsets_are_described_until_the_member_reports_others(clusters):
    group = Group(start(clusters))
    offsets = [[{"subtopology_id": "0", "partition": 1, "offset": offset}] for offset in range(3)]

    def described():
        member, = group.describe()["members"]
        return member["task_offsets"], member["task_end_offsets"]

    joined = group.join("a", task_offsets=[], task_end_offsets=[])
    assert (joined["task_offset_interval_ms"], joined["acceptable_recovery_lag"], described()) == (60000, 10000, ([], []))
    group.beat("a", joined["member_epoch"], task_offsets=offsets[0], task_end_offsets=offsets[2])
    assert described() == (offsets[0], offsets[2])
    group.beat("a", joined["member_epoch"], task_offsets=offsets[1])
    assert described() == (offsets[1], offsets[2]) and group.describe()["group_epoch"] == joined["member_epoch"]


def test_a_static_member_gets_its_tasks_back_without_a_rebalance_from_a_new_coordinator(clusters):
    cluster = start(clusters, nodes=3)
    group = Group(cluster)
    joined = group.join("a", instance_id="i")
    epoch = joined["member_epoch"]
    assert joined["active_tasks"] == BOTH_TASKS and group.push("a", DESCRIPTION) == 0
    assert group.join("b", instance_id="i")["error_code"] == UNRELEASED_INSTANCE_ID
    assert group.join("a", instance_id="j")["error_code"] == group.beat("a", -2)["error_code"] == INVALID_REQUEST
    assert group.beat("a", -2, instance_id="i")["member_epoch"] == -2
    assert group.beat("a", epoch, instance_id="i")["error_code"] == FENCED_MEMBER_EPOCH

    assert group.node.stop() == 0
    group.find(lost=group.node)
    assert group.description() == (NOT_STORED, None)
    back = group.join("b", instance_id="i")
    assert (back["member_epoch"], back["active_tasks"], back["topology_description_required"]) == (epoch, BOTH_TASKS, True)
    assert [(member["member_id"], member["instance_id"]) for member in group.describe()["members"]] == [("b", "i")]
    assert group.beat("a", epoch, instance_id="i")["error_code"] == FENCED_INSTANCE_ID

    group.beat("b", -2, instance_id="i")
    assert group.join("c", instance_id="i", process_id="elsewhere")["member_epoch"] == epoch + 1
    group.beat("c", -1, instance_id="i")
    assert group.describe()["group_state"] == "Empty"
