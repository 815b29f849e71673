"""Dead-letter topics of share groups (KIP-1191). tests/interop/test_share_dlq.py runs the first test on Kafka 4.4."""
import pathlib
import subprocess

import pytest
from support.clients import delete_records, kcat
from support.cluster import CAIRN, GUARD_S, wait_for
from support.exporting import config_of, export_all, start_at, target_of
from support.share_client import EXCEEDED, RELEASE, check_dead_letter_records, dead_letters, headers
from support.share_dlq import configure, configure_missing, counted, set_level, wait_for_failure
from support.tokens import STANDARD

ENABLED = {"errors_deadletterqueue_group_enable": "true"}


@pytest.fixture
def start(clusters):
    def make(nodes=1, level=2, **settings):
        cluster = clusters(nodes, offsets_topic_num_partitions=1, share_coordinator_state_topic_num_partitions=1, **settings)
        if level != 2:
            set_level(cluster, level)
        return cluster
    return make


def write(cluster, count, *flags):
    kcat(cluster, "-P", "-t", "t", *flags, text="".join("v%d\n" % n for n in range(count)))


def copies(offsets, **more):
    return [(None, b"v%d" % offset, headers(offset, **more)) for offset in offsets]


def start_offset(cluster, group="g"):
    return cluster.cairn("kafka-share-groups", "--describe", "--group", group).split()[-2]


def end_offset(cluster, topic):
    return int(kcat(cluster, "-Q", "-t", topic + ":0:-1").split()[-1])


def test_records_have_kafkas_headers(start):
    cluster = start()
    check_dead_letter_records(cluster, lambda lines: kcat(cluster, "-P", "-t", "t", "-p", 2, "-K", ":", "-H", "own=header", text=lines))
    node = cluster.nodes[1]
    wait_for(lambda: (counted(node, "recordcount"), counted(node, "recordcount", "copies")) == (2, 4), "the metrics")
    assert counted(node, "totalproducerequests") in (1, 2) and counted(node, "failedproducerequests") == 0
    assert "without the original key and value" in node.log()


def test_it_needs_share_version_2(start):
    cluster = start(level=1)
    cluster.create("t")
    cluster.create("dlq.g", **ENABLED)
    assert "kafka-features upgrade --feature share.version=2" in cluster.cairn(
        "config", "set", "--group", "g", "errors.deadletterqueue.topic.name=dlq.g", status=1)
    set_level(cluster, 2)
    consumer = configure(cluster)
    set_level(cluster, 1)
    write(cluster, 2)
    consumer.reject(1)
    set_level(cluster, 2)
    consumer.reject(1)
    assert dead_letters(cluster, "dlq.g", 1) == copies([1])


def test_a_group_writes_only_to_topics_that_allow_it(start):
    cluster = start()
    node = cluster.nodes[1]
    cluster.create("t")
    write(cluster, 3, "-z", "lz4")
    reasons = {"dlq.closed": "does not have errors.deadletterqueue.group.enable=true", "dlq.missing": "it does not exist",
               "payments": "does not start with errors.deadletterqueue.topic.name.prefix"}
    consumers = {name: configure_missing(cluster, name, name) for name in reasons}
    cluster.create("dlq.closed")
    cluster.create("payments", **ENABLED)
    for name, reason in reasons.items():
        consumer = consumers[name]
        consumer.reject(3)
        wait_for_failure(node, name)
        assert reason in node.log() and counted(node, "totalproducerequests", name) == 0 and start_offset(cluster, name) == "0"
        consumer.close()
    assert end_offset(cluster, "dlq.closed") == end_offset(cluster, "payments") == 0

    cluster.cairn("config", "set", "--topic", "dlq.closed", "errors.deadletterqueue.group.enable=true")
    cluster.cairn("kafka-configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config",
                  "errors.deadletterqueue.auto.create.topics.enable=true,errors.deadletterqueue.topic.name.prefix=")
    for name in reasons:
        wait_for(lambda name=name: start_offset(cluster, name) == "3", "the records to be archived")
        assert dead_letters(cluster, name, 3) == copies(range(3), group=name)


def test_the_broker_needs_the_right_to_write(start):
    cluster = start(authorizer_class_name=STANDARD, allow_everyone_if_no_acl_found="true")
    cluster.create("t")
    cluster.create("dlq.g", **ENABLED)
    cluster.cairn("kafka-acls", "--add", "--allow-principal", "User:ANONYMOUS", "--operation", "Read", "--topic", "dlq.g")
    write(cluster, 1)
    configure(cluster).reject(1)
    wait_for_failure(cluster.nodes[1])
    assert "TOPIC_AUTHORIZATION_FAILED" in cluster.nodes[1].log() and end_offset(cluster, "dlq.g") == 0


def test_waiting_records_are_bounded_and_outlive_their_originals(start):
    cluster = start()
    cluster.create("t")
    write(cluster, 130, "-X", "batch.num.messages=10")
    consumer = configure_missing(cluster, share_partition_max_record_locks=100)
    assert consumer.reject(100) == list(range(100))
    assert len(consumer.poll()) < 10 and consumer.poll() == []  # Only the rest of a batch that crosses the limit.
    assert delete_records(cluster.nodes[1], "t", 120) == (0, 120) and consumer.poll() == []
    cluster.create("dlq.g", **ENABLED)
    assert dead_letters(cluster, "dlq.g", 100) == [(None, None, headers(offset)) for offset in range(100)]
    assert consumer.acquire(10) == list(range(120, 130))


def test_waiting_records_can_be_dropped(start):
    cluster = start()
    cluster.create("t")
    write(cluster, 2)
    consumer = configure_missing(cluster)
    consumer.reject(2)
    wait_for_failure(cluster.nodes[1])
    cluster.cairn("config", "unset", "--group", "g", "errors.deadletterqueue.topic.name")
    wait_for(lambda: start_offset(cluster) == "2", "the records to be archived")


def test_the_next_leader_writes_what_a_crashed_one_could_not(start):
    cluster = start(3, broker_hang_timeout_ms=0)  # A new leader would not know the consumer's locks.
    cluster.create("t")
    write(cluster, 3)
    consumer = configure_missing(cluster, share_delivery_count_limit=2)
    consumer.reject(2)
    for _ in range(2):
        consumer.acknowledge({consumer.acquire(1)[0]: RELEASE})
    leader = cluster.leader("t")
    wait_for_failure(leader)
    leader.kill()
    consumer.close()
    wait_for(lambda: cluster.run("topic", "create", "dlq.g", "--replication-factor", 2, "--config", "min.insync.replicas=1", "--config",
                                 "errors.deadletterqueue.group.enable=true").returncode == 0, "the topic")

    def is_written():
        assert consumer.poll() == []
        return sum(counted(node, "recordcount") for node in cluster.nodes.values() if node is not leader) == 3

    wait_for(is_written, "the next leader to write the records")
    assert dead_letters(cluster, "dlq.g", 3) == copies([0, 1]) + copies([2], deliveries=2, message=EXCEEDED)


def test_export_for_kafka_4_3_waits_for_the_records_and_leaves_out_the_configs(clusters):
    cluster = start_at(clusters(1, start=False, offsets_topic_num_partitions=1, share_coordinator_state_topic_num_partitions=1,
                                errors_deadletterqueue_topic_name_prefix="dlq"), "4.3")
    set_level(cluster, 2)
    node = cluster.nodes[1]
    cluster.create("t")
    write(cluster, 1)
    consumer = configure_missing(cluster)
    consumer.reject(1)
    consumer.close()
    node.stop()
    refusal = subprocess.run([CAIRN, "export", config_of(node), "--to", target_of(node)], capture_output=True, text=True, timeout=GUARD_S)
    said = " ".join((refusal.stdout + refusal.stderr).split())
    assert refusal.returncode == 1 and "level 2 of the feature share.version" in said and "offset 0 of t-0 waits for the dead-letter topic" in said

    cluster.start()
    set_level(cluster, 1)
    cluster.create("dlq.g", **ENABLED)
    wait_for(lambda: consumer.poll() == [] and start_offset(cluster) == "1", "the record to be archived")
    assert dead_letters(cluster, "dlq.g", 1) == copies([0])
    node.stop()
    assert str(export_all(cluster)).count("Kafka 4.3 has no dead-letter topics") == 4
    snapshot, = pathlib.Path(target_of(node)).rglob("*.checkpoint")
    assert b"share.auto.offset.reset" in snapshot.read_bytes() and b"errors.deadletterqueue" not in snapshot.read_bytes()
