"""A deleted topic is gone for every client, and `cairn topic undelete` brings it back."""
import os
import time

import pytest
from confluent_kafka import Consumer, TopicPartition
from support.bad_clock import SkewedCluster
from support.bad_disk import break_disk, failing_disks, used_bytes
from support.backup_tools import delete_records, start_of
from support.clients import Writer, check_complete
from support.cluster import GUARD_S, wait_for
from support.restoring import offsets_of, values_of, write
from support.schemas import call
from support.share_client import ShareConsumer, set_group
from support.txns import producer_of
from support.undeleting import RETENTION, commit, delete, deleted, directories, id_bytes, wait_directories

UNKNOWN_TOPIC, UNKNOWN_TOPIC_ID = 3, 100
NO_OFFSET = -1001
SMALL = {"offsets_topic_num_partitions": 1, "transaction_state_log_num_partitions": 1, "auto_create_topics_enable": "false"}


@pytest.fixture
def single(clusters):
    return clusters(1, **SMALL)


@pytest.fixture
def three(clusters):
    return clusters(3, **SMALL)


def fill(cluster, topic, values, **configs):
    cluster.create(topic, **configs)
    write(cluster, topic, values)


def test_a_topic_returns_with_its_records_configs_and_offsets(three):
    three.create("orders", 4, max_message_bytes=4321)
    writer = Writer(three, "orders")
    for number in range(200):
        writer.write(str(number), partition=number % 4)
    writer.finish()
    commit(three, "billing", "orders", 17)

    topic_id = delete(three, "orders")
    row, = three.ask("topic", "list", "--deleted")
    assert (row["topic"], row["id"], row["partitions"], row["offline"], row["user"]) == ("orders", topic_id, 4, 0, "ANONYMOUS")
    assert row["expires"] - row["deleted"] == 24 * 3600 * 1000 and abs(row["deleted"] / 1000 - time.time()) < 2 * GUARD_S
    wait_directories(three, "orders", [f"orders+{topic_id}-{index}" for index in range(4)])

    assert three.ask("topic", "undelete", "orders") == [{"topic": "orders", "partitions": 4, "id": topic_id, "replaced": None}]
    check_complete(three, "orders", writer, 4)
    assert "max.message.bytes=4321" in three.cairn("kafka-topics", "--describe", "--topic", "orders")
    assert offsets_of(three, "billing", ("orders", 0)) == [17]
    assert deleted(three) == []
    wait_directories(three, "orders", [f"orders-{index}" for index in range(4)])
    assert "may have been undeleted already" in three.cairn("topic", "undelete", "orders", status=1)


def test_no_request_shows_a_deleted_topic(single):
    node = single.nodes[1]
    fill(single, "secret", ["a"], retention_ms=-1)
    commit(single, "g", "secret", 1)
    topic_id = delete(single, "secret")
    raw, reserved = id_bytes(topic_id), f"secret+{topic_id}"

    for command in (["topic", "describe"], ["kafka-topics", "--describe"], ["kafka-log-dirs", "--describe"], ["doctor"],
                    ["kafka-configs", "--describe", "--entity-type", "topics"], ["group", "describe", "g"]):
        done = single.run(*command)
        assert "secret" not in done.stdout + done.stderr, command
    for path in "/metrics", "/v1/topics", "/v1/groups/g":
        assert "secret" not in node.get(path, None), path
    assert "secret" not in str(call(node, "list_config_resources", 1, resource_types=[]))
    assert offsets_of(single, "g", ("secret", 0)) == [NO_OFFSET]

    partitions = [{"partition": 0, "partition_max_bytes": 1000}]
    fetched = call(node, "fetch", 15, session_epoch=-1, max_bytes=1000, topics=[{"topic_id": raw, "partitions": partitions}])
    produced = call(node, "produce", 13, acks=1, timeout_ms=1000, topics=[{"topic_id": raw, "partitions": [{"index": 0}]}])
    committed = call(node, "offset_commit", 10, group_id="g", generation_id_or_member_epoch=-1, topics=[{"topic_id": raw, "partitions": [{}]}])
    for response in fetched, produced, committed:
        assert response["topics"][0]["partitions"][0]["error_code"] == UNKNOWN_TOPIC_ID
    assert call(node, "metadata", 12, topics=[{"name": None, "topic_id": raw}])["topics"][0]["error_code"] == UNKNOWN_TOPIC_ID
    assert call(node, "delete_topics", 6, topics=[{"name": None, "topic_id": raw}])["responses"][0]["error_code"] == UNKNOWN_TOPIC_ID

    fetched = call(node, "fetch", 11, session_epoch=-1, max_bytes=1000, topics=[{"topic": reserved, "partitions": partitions}])
    assert fetched["topics"][0]["partitions"][0]["error_code"] == UNKNOWN_TOPIC
    asked = call(node, "offset_fetch", 5, group_id="g", topics=[{"name": reserved, "partition_indexes": [0]}])
    assert asked["topics"][0]["partitions"][0]["committed_offset"] == -1
    call(node, "offset_delete", 0, group_id="g", topics=[{"name": reserved, "partitions": [{}]}])
    for command in ["topic", "delete", reserved], ["config", "set", "--topic", reserved, "retention.ms=1"]:
        single.cairn(*command, status=1)

    single.cairn("topic", "undelete", "secret")
    assert values_of(single, "secret") == ["a"] and offsets_of(single, "g", ("secret", 0)) == [1]


def test_a_topic_of_the_same_name_is_another_one(three):
    fill(three, "t", ["old-1", "old-2"])
    commit(three, "g", "t", 2)
    old_id = delete(three, "t")
    fill(three, "t", ["new"])
    assert values_of(three, "t") == ["new"] and offsets_of(three, "g", ("t", 0)) == [NO_OFFSET]
    commit(three, "g", "t", 1)
    new_epoch = three.partition("t")["epoch"]

    assert "--as NEW or --replace" in three.cairn("topic", "undelete", "t", status=1)
    new_id = three.ask("topic", "undelete", "t", "--replace")[0]["replaced"]
    assert deleted(three) == [("t", new_id)] and new_id != old_id
    assert values_of(three, "t") == ["old-1", "old-2"] and offsets_of(three, "g", ("t", 0)) == [2]
    assert three.partition("t")["epoch"] > new_epoch

    three.cairn("topic", "undelete", "t", "--as", "t2")
    assert values_of(three, "t2") == ["new"] and offsets_of(three, "g", ("t", 0), ("t2", 0)) == [2, 1]
    wait_directories(three, "t", ["t-0", "t2-0"])


def test_several_of_one_name_need_an_id(single):
    ids = []
    for value in "first", "second":
        fill(single, "t", [value])
        ids.append(delete(single, "t"))
    fill(single, "t", ["third"])

    for command in ["undelete", "t", "--as", "u"], ["delete", "t", "--permanent"]:
        complaint = single.cairn("topic", *command, status=1)
        assert f"{ids[1]} {ids[0]}" in complaint and "--id" in complaint
    single.cairn("topic", "delete", "t", "--permanent", "--id", ids[1])
    single.cairn("topic", "undelete", "t", "--id", ids[0], "--as", "u")

    single.cairn("topic", "delete", "u", "--permanent", "--id", ids[0], status=1)
    assert (values_of(single, "t"), values_of(single, "u"), deleted(single)) == (["third"], ["first"], [])
    single.cairn("topic", "delete", "t", "--permanent")
    assert deleted(single) == []
    wait_directories(single, "t", [])


@pytest.mark.parametrize("words, complaint", [
    (["absent"], "no deleted topic 'absent'"), (["t", "--as", "a b"], "a b"), (["t", "--as", "__consumer_offsets"], "internal"),
    (["t", "--as", "_schemas"], "internal"), (["t", "--as", "x_y"], "collides"), (["t", "--id", "AAAAAAAAAAAAAAAAAAAAAQ"], "with this id"),
    (["t", "--config", "segment.ms=1"], "Only retention.ms"), (["t", "--config", "retention.ms=soon"], "soon"),
    (["t", "--config", "retention.ms=7"], "can only raise"), (["t", "--config", "retention.bytes=1000000"], "can only raise"),
    (["t", "--as", "x.y", "--replace"], "delete.protection.enable")])
def test_a_refused_undelete_changes_nothing(single, words, complaint):
    single.create("x.y", delete_protection_enable="true")
    single.create("t")
    topic_id = delete(single, "t")

    text = single.cairn("topic", "undelete", *words, status=1)
    assert complaint in text or (complaint == "a b" and "ASCII" in text)
    assert deleted(single) == [("t", topic_id)] and single.ask("topic", "list") == [{"topic": "x.y"}]


@pytest.mark.parametrize("end", ["kill", "stop"])
def test_brokers_that_were_down_find_their_replicas_by_id(three, end):
    fill(three, "t", ["gone", "old"])
    assert delete_records(three, "t", 1).returncode == 0
    absent = three.nodes[3]
    getattr(absent, end)()
    old_id = delete(three, "t")
    three.place("t", "1:2:3")
    write(three, "t", ["new"])
    absent.start()
    wait_directories(three, "t", ["t-0", f"t+{old_id}-0"])
    three.wait_in_sync("t")

    three.cairn("topic", "undelete", "t", "--replace")
    for node in three.nodes.values():
        getattr(node, end)()
    three.start()
    three.wait_in_sync("t")
    assert values_of(three, "t") == ["old"] and start_of(three, "t") == 1
    three.cairn("topic", "undelete", "t", "--as", "t2")
    assert values_of(three, "t2") == ["new"]
    wait_directories(three, "t", ["t-0", "t2-0"])


def test_a_replaced_disk_gets_the_deleted_topic_again(three):
    fill(three, "t", ["a", "b"])
    topic_id = delete(three, "t")
    for node in three.nodes.values():
        wait_directories(three, "t", [f"t+{topic_id}-0"])
        assert node.stop() == 0
        os.rename(os.path.join(node.disks[0], f"t+{topic_id}-0"), os.path.join(node.directory, "removed"))
        node.start()
        three.wait_ready()
        wait_for(lambda node=node: directories(node, "t") and all(
            "kafka_server_replicamanager_underreplicatedpartitions 0" in other.get("/metrics") for other in three.nodes.values()), "the repair")

    three.cairn("topic", "undelete", "t")
    assert values_of(three, "t") == ["a", "b"]


@pytest.mark.parametrize("commits, moves", [(True, False), (True, True), (False, False)])
def test_an_open_transaction_ends_in_the_deleted_topic(three, commits, moves):
    fill(three, "in", ["x"] * 9)
    fill(three, "t", ["before"])
    commit(three, "g", "in", 3)
    consumer = Consumer({"bootstrap.servers": three.bootstrap, "group.id": "g"})
    producer = producer_of(three, "txn")
    producer.begin_transaction()
    producer.produce("t", "within")
    producer.send_offsets_to_transaction([TopicPartition("in", 0, 8)], consumer.consumer_group_metadata(), GUARD_S)
    assert producer.flush(GUARD_S) == 0

    three.cairn("topic", "delete", "t", "in")
    three.create("t")
    if moves:
        coordinator = three.leader("__transaction_state")
        coordinator.kill()
        coordinator.start()
        three.wait_ready()
    (producer.commit_transaction if commits else producer.abort_transaction)(GUARD_S)

    three.cairn("topic", "undelete", "t", "--as", "back")
    three.cairn("topic", "undelete", "in", "--as", "in2")
    write(three, "back", ["after"])
    wait_for(lambda: values_of(three, "back") == ["before"] + ["within"] * commits + ["after"], "the marker")
    assert offsets_of(three, "g", ("in2", 0)) == [8 if commits else 3]
    consumer.close()


def test_a_share_group_goes_on_where_it_was(clusters):
    cluster = clusters(1, share_coordinator_state_topic_num_partitions=1, **SMALL)
    fill(cluster, "t", ["a", "b", "c"])
    set_group(cluster, share_auto_offset_reset="earliest")
    consumer = ShareConsumer(cluster, "t")
    consumer.acknowledge(dict.fromkeys(consumer.acquire(2), 1))

    delete(cluster, "t")
    assert consumer.poll() == []
    assert " t " not in cluster.run("kafka-share-groups", "--describe", "--group", "g").stdout
    assert cluster.nodes[1].stop() == 0
    cluster.start()

    cluster.cairn("topic", "undelete", "t")
    assert consumer.acquire(1) == [2]


def test_below_level_9_an_undelete_that_would_empty_the_topic_is_refused(clusters):
    cluster = clusters(1, log_retention_check_interval_ms=50, **SMALL)
    cluster.cairn("kafka-features", "downgrade", "--feature", "cairn.version=8")
    fill(cluster, "t", ["a"])
    fill(cluster, "probe", ["a"])
    cluster.cairn("config", "set", "--topic", "t", "retention.ms=5000")
    delete(cluster, "t")
    write(cluster, "probe", ["b"])
    cluster.cairn("config", "set", "--topic", "probe", "retention.ms=5000")
    wait_for(lambda: start_of(cluster, "probe") == 2, "retention")

    complaint = cluster.cairn("topic", "undelete", "t", status=1)
    assert "All records would be deleted" in complaint and "--config retention.ms" in complaint
    cluster.cairn("topic", "undelete", "t", "--config", "retention.ms=-1")
    assert values_of(cluster, "t") == ["a"]


def test_the_wait_ends_and_takes_files_and_offsets(single):
    fill(single, "t", ["a"])
    commit(single, "g", "t", 1)
    delete(single, "t")
    assert "deleted topics are kept" in single.run("kafka-features", "downgrade", "--feature", "cairn.version=7").stdout

    single.cairn("config", "set", "--all-brokers", f"{RETENTION}=500")
    wait_for(lambda: not deleted(single), "the permanent deletion")
    wait_directories(single, "t", [])

    single.cairn("config", "set", "--all-brokers", f"{RETENTION}=0")
    single.create("t")
    assert offsets_of(single, "g", ("t", 0)) == [NO_OFFSET]
    delete(single, "t")
    assert f"{RETENTION} is 0" in single.cairn("topic", "undelete", "t", status=1)


def test_one_controllers_file_does_not_shorten_the_wait(clusters):
    cluster = clusters(3, **SMALL)
    odd = cluster.controller()
    for node in cluster.nodes.values():
        assert node.stop() == 0
        node.start(**({} if node is odd else {RETENTION: 0}))
        cluster.wait_ready()
    while cluster.controller() is odd:
        assert odd.stop() == 0
        odd.start()
        cluster.wait_ready()

    cluster.create("t")
    assert deleted(cluster) == [] and [("t", delete(cluster, "t"))] == deleted(cluster)
    assert RETENTION in cluster.run("doctor").stdout


@pytest.mark.parametrize("cluster_class", [SkewedCluster])
def test_a_controllers_clock_does_not_end_the_wait(three):
    fill(three, "t", ["a"])
    three.cairn("config", "set", "--all-brokers", f"{RETENTION}=3600000")
    delete(three, "t")
    controller = three.controller()
    three.turn(controller, 7200)
    wait_for(lambda: "clock" in three.run("doctor").stdout, "the wrong clock to be noticed")
    time.sleep(2.5)  # The controller looks once a second, and must do nothing.

    three.cairn("topic", "undelete", "t")
    assert values_of(three, "t") == ["a"]


def test_a_nearly_full_disk_ends_the_wait_of_the_oldest(clusters, tmp_path):
    cluster = clusters(1, environment=failing_disks(str(tmp_path)), **SMALL)
    node = cluster.nodes[1]
    for topic in "older", "newer":
        cluster.create(topic)
        writer = Writer(cluster, topic)
        for _ in range(40):
            writer.write(os.urandom(500000))
        writer.finish()
        delete(cluster, topic)

    used = used_bytes(node.disks[0]) >> 20
    break_disk(node.disks[0], f"bounded {used * 100 // 90}")
    wait_for(lambda: len(deleted(cluster)) < 2, "a permanent deletion")

    assert "Topic 'older' was deleted permanently, because a disk of broker 1" in cluster.run("topic", "list", "--deleted").stderr
    assert "can no longer be undeleted" in node.log()
    cluster.cairn("topic", "undelete", "newer")
