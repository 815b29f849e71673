"""What the group coordinator says to requests at the edges of the protocols."""
import struct
from concurrent.futures import ThreadPoolExecutor

import pytest
from support.clients import commit
from support.cluster import Cluster, wait_for
from support.schemas import call
from support.share_client import ShareConsumer
from support.streams_groups import GROUP_ID_NOT_FOUND, INVALID_REQUEST, SETTINGS, UNKNOWN_MEMBER_ID, Group

INCONSISTENT_GROUP_PROTOCOL, INVALID_GROUP_ID, REBALANCE_IN_PROGRESS, INVALID_CONFIG = 23, 24, 27, 40
GROUP_MAX_SIZE_REACHED, GROUP_SUBSCRIBED_TO_TOPIC = 81, 86
TOPIC, BROKER, CLIENT_METRICS, GROUP = 2, 4, 16, 32
SET, APPEND = 0, 2
READS_IN = struct.pack(">hih2si", 0, 1, 2, b"in", -1)
ALONE = {**SETTINGS, "group_initial_rebalance_delay_ms": 0, "group_consumer_assignment_interval_ms": 0}


def prepare(cluster):
    cluster.create("in", partitions=2)
    node = Group(cluster).node
    wait_for(lambda: call(node, "list_groups", 5)["error_code"] == 0, "all coordinator partitions to load")
    return node


@pytest.fixture(scope="module")
def node():
    cluster = Cluster(1, **ALONE, group_share_max_heartbeat_interval_ms=60000).start()
    yield prepare(cluster)
    cluster.end(False)


def join(node, group, metadata=READS_IN, version=3, **fields):
    return call(node, "join_group", version, group_id=group, session_timeout_ms=60000, rebalance_timeout_ms=60000,
                protocol_type="consumer", protocols=[{"name": "range", "metadata": metadata}], **fields)


def sync(node, group, joined, kind="consumer", name="range"):
    return call(node, "sync_group", 5, group_id=group, generation_id=joined["generation_id"], member_id=joined["member_id"],
                protocol_type=kind, protocol_name=name)["error_code"]


def beat(node, kind, group, epoch=0, member="m", **fields):
    if epoch == 0 and kind == "streams":
        fields["topology"] = {"subtopologies": [{"subtopology_id": "0", "source_topics": ["in"]}]}
    elif epoch == 0:
        fields.setdefault("subscribed_topic_names", ["in"])
    if epoch == 0 and kind != "share":
        fields["rebalance_timeout_ms"] = 60000
    if epoch == 0 and kind == "consumer":
        fields["topic_partitions"] = []
    return call(node, kind + "_group_heartbeat", 1, group_id=group, member_id=member, member_epoch=epoch, **fields)


def type_of(node, group):
    return next(one["group_type"] for one in call(node, "list_groups", 5)["groups"] if one["group_id"] == group)


def alter(node, kind, name, key, value, operation=SET):
    resource = {"resource_type": kind, "resource_name": name, "configs": [{"name": key, "config_operation": operation, "value": value}]}
    return call(node, "incremental_alter_configs", 1, resources=[resource])["responses"][0]["error_code"]


# ---- ids, and groups that are gone or of another type ----

def test_a_group_without_an_id_has_offsets_but_no_members(node):
    for api in "join_group", "sync_group", "heartbeat", "leave_group", "offset_delete":
        assert call(node, api, 0, group_id="")["error_code"] == INVALID_GROUP_ID, api

    answer = call(node, "txn_offset_commit", 3, transactional_id="t", group_id="", producer_id=1,
                  topics=[{"name": "in", "partitions": [{"partition_index": 0}]}])
    assert answer["topics"][0]["partitions"][0]["error_code"] == INVALID_GROUP_ID
    assert commit(node, "", "", -1, "in") == 0


@pytest.mark.parametrize("kind", ["consumer", "share", "streams"])
def test_an_id_of_blanks_is_an_empty_one(node, kind):
    answers = [beat(node, kind, " "), beat(node, kind, "blank", member=" "), beat(node, kind, "blank", rack_id="\t")]
    if kind != "share":
        answers.append(beat(node, kind, "blank", instance_id=" "))
    assert {answer["error_code"] for answer in answers} == {INVALID_REQUEST}


@pytest.mark.parametrize("kind", ["consumer", "share", "streams"])
def test_only_a_member_that_can_join_again_is_told_that_it_is_unknown(node, kind):
    assert beat(node, kind, "gone", 3)["error_code"] == UNKNOWN_MEMBER_ID
    assert beat(node, kind, "gone", -1)["error_code"] == GROUP_ID_NOT_FOUND

    group = "of-" + kind
    assert beat(node, kind, group)["member_epoch"] >= 1
    for other in {"consumer", "share", "streams"} - {kind}:
        assert [beat(node, other, group, epoch)["error_code"] for epoch in (0, 3, -1)] == [GROUP_ID_NOT_FOUND] * 3


def test_leaving_a_group_that_is_gone_is_answered_for_each_member(node):
    answer = call(node, "leave_group", 3, group_id="gone", members=[{"member_id": "a"}, {"group_instance_id": "b"}])
    assert (answer["error_code"], [one["error_code"] for one in answer["members"]]) == (0, [UNKNOWN_MEMBER_ID] * 2)
    assert call(node, "leave_group", 2, group_id="gone", member_id="a")["error_code"] == UNKNOWN_MEMBER_ID


def test_an_old_commit_of_a_stranger_to_a_streams_group_is_of_an_unknown_member(node):
    beat(node, "streams", "app")
    assert commit(node, "app", "", -1, "in", version=8) == UNKNOWN_MEMBER_ID


def test_the_first_member_raises_the_epoch_to_2(node):
    assert [beat(node, kind, "first-" + kind)["member_epoch"] for kind in ("consumer", "streams")] == [2, 2]
    assert beat(node, "share", "first-share", subscribed_topic_names=["absent"])["member_epoch"] == 2


# ---- classic groups ----

@pytest.mark.parametrize("metadata", [b"", b"\0", b"\0\0\0\0\0\5"])
def test_no_offset_is_deleted_while_a_subscription_cannot_be_read(node, metadata):
    group = "opaque-%d" % len(metadata)
    assert sync(node, group, join(node, group, metadata)) == 0

    answer = call(node, "offset_delete", 0, group_id=group, topics=[{"name": "in", "partitions": [{"partition_index": 0}]}])
    assert answer["topics"][0]["partitions"][0]["error_code"] == GROUP_SUBSCRIBED_TO_TOPIC


def test_the_protocol_is_shown_only_while_the_group_is_stable(node):
    def shown():
        group, = call(node, "describe_groups", 5, groups=["shown"])["groups"]
        return group["protocol_data"], group["members"][0]["member_metadata"]

    joined = join(node, "shown")
    assert shown() == ("", b"")
    assert sync(node, "shown", joined) == 0
    assert shown() == ("range", READS_IN)


# ---- both protocols in one group ----

def test_a_classic_member_of_a_consumer_group_keeps_to_its_protocol(node):
    beat(node, "consumer", "mixed")
    assert join(node, "mixed", version=5, member_id="old", group_instance_id="unknown")["error_code"] == UNKNOWN_MEMBER_ID

    joined = join(node, "mixed")
    assert sync(node, "mixed", joined, kind="connect") == sync(node, "mixed", joined, name="sticky") == INCONSISTENT_GROUP_PROTOCOL
    assert sync(node, "mixed", joined) == 0


@pytest.mark.parametrize("policy, upgrade, classic_join, afterwards", [
    ("bidirectional", 0, 0, "classic"), ("upgrade", 0, 0, "consumer"), ("downgrade", GROUP_ID_NOT_FOUND, 0, "classic"),
    ("disabled", GROUP_ID_NOT_FOUND, INCONSISTENT_GROUP_PROTOCOL, "consumer")])
def test_the_migration_policy_holds_in_both_directions(clusters, policy, upgrade, classic_join, afterwards):
    node = prepare(clusters(1, **ALONE, group_consumer_migration_policy=policy))
    assert sync(node, "up", join(node, "up")) == 0
    assert beat(node, "consumer", "up")["error_code"] == upgrade

    beat(node, "consumer", "down")
    assert join(node, "down")["error_code"] == classic_join
    assert beat(node, "consumer", "down", -1)["error_code"] == 0
    assert type_of(node, "down") == afterwards


def test_a_group_too_large_for_the_classic_protocol_is_not_downgraded(clusters):
    node = prepare(clusters(1, **ALONE, group_max_size=1))
    beat(node, "consumer", "large")
    assert [join(node, "large")["error_code"] for _ in range(2)] == [0, 0]

    assert beat(node, "consumer", "large", -1)["error_code"] == 0
    assert type_of(node, "large") == "consumer"


def test_a_group_too_large_for_the_consumer_protocol_is_not_upgraded(clusters):
    node = prepare(clusters(1, **ALONE, group_consumer_max_size=1))
    joined = join(node, "large")
    assert beat(node, "consumer", "large")["error_code"] == GROUP_MAX_SIZE_REACHED

    with ThreadPoolExecutor() as pool:
        second = pool.submit(join, node, "large")
        wait_for(lambda: sync(node, "large", joined) == REBALANCE_IN_PROGRESS, "the second member")
        assert beat(node, "consumer", "large")["error_code"] == GROUP_ID_NOT_FOUND
        assert join(node, "large", member_id=joined["member_id"])["error_code"] == second.result()["error_code"] == 0


# ---- configs ----

@pytest.mark.parametrize("kind, name, key, item, error", [
    (GROUP, "g", "streams.rack.aware.assignment.tags", "zone", INVALID_CONFIG), (TOPIC, "in", "cleanup.policy", "delete", INVALID_CONFIG),
    (CLIENT_METRICS, "all", "metrics", "org.", INVALID_CONFIG), (BROKER, "", "log.cleanup.policy", "delete", INVALID_REQUEST)])
def test_a_list_has_no_empty_item(node, kind, name, key, item, error):
    for value in ",", item + ",", "," + item, item + ", ," + item:
        assert alter(node, kind, name, key, value) == error, value
    if kind != CLIENT_METRICS:
        assert alter(node, kind, name, key, "," + item, APPEND) == error
        assert alter(node, kind, name, key, item + ",", APPEND) == 0

    assert alter(node, kind, name, key, item + "," + item) == (error if kind == GROUP else 0)
    assert alter(node, kind, name, key, "") == alter(node, kind, name, key, item) == 0


def test_a_groups_session_is_longer_than_its_heartbeat_interval(node):
    assert alter(node, GROUP, "slow", "share.session.timeout.ms", "50000") == 0
    assert alter(node, GROUP, "slow", "share.heartbeat.interval.ms", "50000") == INVALID_CONFIG
    assert alter(node, GROUP, "slow", "share.heartbeat.interval.ms", "49000") == 0
    assert alter(node, GROUP, "slow", "share.session.timeout.ms", "48000") == INVALID_CONFIG


# ---- share groups ----

def delete_group(node):
    return call(node, "delete_groups", 2, groups_names=["early"])["results"][0]["error_code"]


def delete_offsets(node):
    answer = call(node, "delete_share_group_offsets", 0, group_id="early", topics=[{"topic_name": "in"}])
    return answer["error_code"] or answer["responses"][0]["error_code"]


@pytest.mark.parametrize("delete", [delete_group, delete_offsets])
def test_a_share_group_can_be_cleared_whose_state_topic_was_never_created(clusters, delete):
    cluster = clusters(1, start=False, **ALONE)
    cluster.nodes[1].start(share_coordinator_state_topic_replication_factor=3)
    cluster.wait_ready()
    node = prepare(cluster)
    assert beat(node, "share", "early")["error_code"] == beat(node, "share", "early", -1)["error_code"] == 0
    assert "__share_group_state" not in [topic["name"] for topic in call(node, "metadata", 12, topics=None)["topics"]]

    node.stop()
    node.start(share_coordinator_state_topic_replication_factor=1)
    cluster.wait_ready()
    wait_for(lambda: delete(node) == 0, "the deletion")


def test_a_partition_is_answered_without_records_when_it_is_new_to_the_session(node):
    consumer = ShareConsumer(node.cluster, "in", group="fetching")
    wait_for(lambda: consumer._connect() or consumer.connection, "a member")

    def fetch():
        error, partitions = consumer._call("share_fetch", max_wait_ms=0, max_records=1, batch_size=1)
        return error, [(one["partition_index"], one["error_code"]) for one in partitions]

    assert fetch() == (0, [(0, 0)])
    consumer.partition = 1
    assert fetch() == (0, [(1, 0)])
    assert fetch() == (0, [])
    consumer.close()
