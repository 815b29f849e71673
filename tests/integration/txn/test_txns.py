"""Transactions: all of it or nothing, once, whatever dies."""
import glob
import os
import struct

import confluent_kafka
import pytest
from confluent_kafka.admin import AdminClient, ConfigResource, ConfigSource
from kafka.record.default_records import DefaultRecordBatchBuilder

from support.clients import ask, committed_offsets, kcat, packed, read_all, read_committed, wear_out
from support.cluster import GUARD_S, PATIENT, wait_for
from support.txns import producer_of

COMMITTED = {"isolation_level": "read_committed"}
ALL = {"isolation_level": "read_uncommitted"}


def values(records):
    return sorted(value for found in records.values() for _, value in found)


def test_readers_of_committed_data_see_all_or_nothing(cluster):
    cluster.create("t", partitions=3)
    producer = producer_of(cluster, "x")
    for round_number, commit in enumerate((True, False, True)):
        producer.begin_transaction()
        for i in range(30):
            producer.produce("t", b"%d-%d" % (round_number, i), partition=i % 3)
        producer.flush(GUARD_S)
        before = len(values(read_all(cluster, "t", 3, **COMMITTED)))
        assert before == (0, 30, 30)[round_number], "an open transaction shows"
        if commit:
            producer.commit_transaction(GUARD_S)
        else:
            producer.abort_transaction(GUARD_S)
    assert read_committed(cluster, "t", 60, partitions=3) == sorted(b"%d-%d" % (r, i) for r in (0, 2) for i in range(30))
    assert len(values(read_all(cluster, "t", 3, **ALL))) == 90


def test_leaders_and_controller_agree_on_the_replicas_that_transactions_need(cluster):
    producer_of(cluster, "x")
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    resource = ConfigResource(ConfigResource.Type.TOPIC, "__transaction_state")
    entry = admin.describe_configs([resource])[resource].result(GUARD_S)["min.insync.replicas"]
    assert entry.value == "2" and entry.source == ConfigSource.DYNAMIC_TOPIC_CONFIG.value


def test_a_new_life_fences_the_old_one(cluster):
    cluster.create("t")
    old = producer_of(cluster, "x")
    old.begin_transaction()
    old.produce("t", b"old")
    old.flush(GUARD_S)
    new = producer_of(cluster, "x")
    new.begin_transaction()
    new.produce("t", b"new")
    new.commit_transaction(GUARD_S)
    try:
        old.commit_transaction(GUARD_S)
        assert False, "a zombie committed"
    except confluent_kafka.KafkaException as error:
        assert error.args[0].fatal(), error
    assert read_committed(cluster, "t", 1) == [b"new"]


def test_a_forgotten_transaction_ends_by_itself(cluster):
    cluster.create("t")
    producer = producer_of(cluster, "x", transaction_timeout_ms=2000)
    producer.begin_transaction()
    producer.produce("t", b"lost")
    producer.flush(GUARD_S)
    kcat(cluster, "-P", "-t", "t", text="after\n")
    seen = values(read_all(cluster, "t", **COMMITTED))
    assert not seen or cluster.ask("txn", "list")[0]["state"] != "Ongoing", "a reader got past an open transaction"
    wait_for(lambda: values(read_all(cluster, "t", **COMMITTED)) == [b"after"], "the transaction to time out")


@pytest.mark.parametrize("names", ["*index", "*.txnindex"])
def test_what_was_aborted_stays_hidden_when_an_operator_removes_indexes(clusters, names):
    cluster = clusters(nodes=1)
    node = cluster.nodes[1]
    cluster.create("t", segment_bytes=1000)
    producer = producer_of(cluster, "x")
    for number in range(21):
        producer.begin_transaction()
        producer.produce("t", b"%02d" % number)
        producer.flush(GUARD_S)
        (producer.abort_transaction if number % 2 else producer.commit_transaction)(GUARD_S)
    wanted = [b"%02d" % number for number in range(0, 21, 2)]
    assert read_committed(cluster, "t", len(wanted)) == wanted
    node.stop()
    indexes = glob.glob(node.disks[0] + "/t-0/" + names)
    assert sum(path.endswith(".txnindex") for path in indexes) > 1
    for path in indexes:
        os.remove(path)
    for _ in range(2):
        node.start()
        cluster.wait_ready()
        assert values(read_all(cluster, "t", **COMMITTED)) == wanted
        node.stop()
    assert node.log().count("index files are missing") == 1


def test_who_took_too_long_aborts_and_goes_on(cluster):
    cluster.create("t")
    producer = producer_of(cluster, "x", transaction_timeout_ms=2000)
    producer.begin_transaction()
    producer.produce("t", b"slow")
    producer.flush(GUARD_S)
    wait_for(lambda: cluster.ask("txn", "list")[0]["state"] == "CompleteAbort", "the transaction to time out")
    producer.abort_transaction(GUARD_S)
    producer.begin_transaction()
    producer.produce("t", b"next")
    producer.commit_transaction(GUARD_S)
    assert read_committed(cluster, "t", 1) == [b"next"]


def test_a_transactional_id_outlives_the_epochs_of_its_producer_id(clusters):
    cluster = clusters(nodes=1)
    cluster.create("t")
    producer_of(cluster, "x")
    worn_out = wear_out(cluster.nodes[1], "x", 32766)
    producer = producer_of(cluster, "x")
    producer.begin_transaction()
    producer.produce("t", b"next")
    producer.commit_transaction(GUARD_S)
    assert read_committed(cluster, "t", 1) == [b"next"]
    assert cluster.ask("txn", "list")[0]["producer"] != worn_out


def test_a_chain_processes_each_record_once_while_brokers_die(cluster):
    """Read, process, write: positions and results commit together."""
    count = 3000
    cluster.create("in", partitions=3)
    cluster.create("out", partitions=3)
    kcat(cluster, "-P", "-t", "in", "-X", "acks=all", text="".join("%d\n" % i for i in range(count)))
    consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "g", "enable.auto.commit": False,
                                         "auto.offset.reset": "earliest", "isolation.level": "read_committed"})
    producer = producer_of(cluster, "chain")
    consumer.subscribe(["in"])
    done, rounds, dead = 0, 0, None
    while done < count:
        batch = [m for m in consumer.consume(100, 0.5) if not m.error()]
        if not batch:
            continue
        producer.begin_transaction()
        for message in batch:
            producer.produce("out", message.value(), partition=message.partition())
        try:
            producer.send_offsets_to_transaction(consumer.position(consumer.assignment()), consumer.consumer_group_metadata(), GUARD_S)
            while True:
                try:
                    producer.commit_transaction(GUARD_S)
                    break
                except confluent_kafka.KafkaException as error:
                    if not error.args[0].retriable():
                        raise
            done += len(batch)
        except confluent_kafka.KafkaException as error:
            assert error.args[0].txn_requires_abort(), error
            producer.abort_transaction(GUARD_S)
            for position in committed_offsets(consumer, consumer.assignment()):
                if position.offset < 0:
                    position.offset = 0
                consumer.seek(position)
        rounds += 1
        if rounds % 8 == 4:
            dead = cluster.nodes[rounds // 8 % 3 + 1]
            dead.kill()
        elif rounds % 8 == 0 and dead:
            dead.start()
            cluster.wait_in_sync("out")
            dead = None
    consumer.close()
    assert read_committed(cluster, "out", count, partitions=3) == sorted(b"%d" % i for i in range(count))


def test_no_setting_of_the_cluster_lets_a_stale_replica_coordinate(clusters):
    cluster = clusters(nodes=1, unclean_leader_election_enable="true")
    confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "x"}).init_transactions(GUARD_S)
    row, = cluster.ask("config", "get", "unclean.leader.election.enable", "--topic", "__transaction_state")
    assert row["value"] == "false"


def test_an_operator_may_do_without_verification_but_not_without_the_adding_of_partitions(clusters):
    not_enough_replicas, invalid_txn_state, name = 19, 48, "transaction.partition.verification.enable"
    cluster = clusters(nodes=1, transaction_state_log_num_partitions=1, **PATIENT)
    node = cluster.nodes[1]
    for topic in "unasked", "added", "refused":
        cluster.create(topic)
        cluster.cairn("topic", "offsets", topic)  # It has a leader now.
    producer_of(cluster, "x")
    producer_id = wear_out(node, "x", 1)

    def write(topic, version):
        """To a partition that the client has not added; yields the error code."""
        builder = DefaultRecordBatchBuilder(2, 0, True, producer_id, 1, 0, 1000)
        builder.append(0, None, None, b"x", [])
        batch = bytes(builder.build())
        partition = struct.pack(">iB", 0, len(batch) + 1) + batch + b"\0"
        body = b"\0" + packed("x") + struct.pack(">hi", -1, GUARD_S * 1000)
        body += packed([packed(topic) + packed([partition]) + b"\0"]) + b"\0"

        def answer():
            error, = struct.unpack_from(">h", ask(node, 0, version, body), 7 + len(packed(topic)))
            return error != not_enough_replicas and [error]  # Said when the coordinator takes too long.

        return wait_for(answer, "the coordinator")[0]

    def verify(value):
        cluster.cairn("kafka-configs", "--alter", "--broker", 1, "--add-config", "%s=%s" % (name, value))
        wait_for(lambda: cluster.ask("config", "get", name, "--broker", 1)[0]["value"] == value, "the broker to know")

    def state():
        return cluster.ask("txn", "list")[0]["state"]

    assert write("unasked", 10) == invalid_txn_state
    verify("false")
    assert write("unasked", 11) == 0 and state() == "Empty"
    assert write("added", 12) == 0 and state() == "Ongoing"
    verify("true")
    assert write("refused", 10) == invalid_txn_state
