"""Validation of schema ids at produce: confluent.{key,value}.schema.validation and the subject name strategies."""
import os

import confluent_kafka
import pytest
from support.clients import Writer, kcat
from support.cluster import GUARD_S, PATIENT, Cluster, wait_for
from support.mirror_tools import leader, offsets
from support.share_client import ShareConsumer, dead_letters, set_group
from support.validation_tools import (INVALID_RECORD, NOT_ENOUGH_REPLICAS, VALUES, accept, ask, avro, cairn_level, exchange, framed,
                                      produce_request, record_batch, register, reject, send, start_registry, strategy)

SMALL = {"offsets_topic_num_partitions": 1, "transaction_state_log_num_partitions": 1,
         "share_coordinator_state_topic_num_partitions": 1, **PATIENT}
UNKNOWN = 999999


@pytest.fixture(scope="module", params=[1, 4], ids=["one loop", "four loops"])
def shared(request):
    cluster, failed = Cluster(3, num_io_threads=request.param, **SMALL), request.session.testsfailed
    try:
        yield start_registry(cluster.start(), "3:2")
    finally:
        cluster.end(request.session.testsfailed > failed)


def create(cluster, topic, **config):
    """With one replica, on broker 1. Schemas are registered on broker 2."""
    cluster.place(topic, "1", *(f"{name.replace('_', '.')}={value}" for name, value in (config or VALUES).items()))
    return cluster.nodes[2]


def pipeline(node, topic, batches):
    """Sends all requests before it reads a response. Returns (error, offset) for each."""
    responses = exchange(node, 0, "produce", 9, [produce_request(topic, batch) for batch in batches])
    return [(row["error_code"], row["base_offset"]) for response in responses for row in response["topics"][0]["partitions"]]


def test_only_ids_of_the_subject_pass(shared):
    registry = create(shared, "orders", confluent_key_schema_validation="true", **VALUES)
    key, value, other = (register(registry, subject, avro(name)) for subject, name in
                         [("orders-key", "Key"), ("orders-value", "Order"), ("other-value", "Other")])
    good = framed(key), framed(value), {}

    assert accept(shared, "orders", good, (None, framed(value, b""), {}), (framed(key), None, {})) == 0
    assert reject(shared, "orders", good, framed(other), good, framed(UNKNOWN)) == (
        [1], f"schema id {other} of the record's value is not registered under the subject orders-value")
    assert reject(shared, "orders", good, good, (framed(value), framed(value), {})) == (
        [2], f"schema id {value} of the record's key is not registered under the subject orders-key")

    indexes, message = reject(shared, "orders", b"plain text", good, b"", framed(value)[:4])
    assert indexes == [0, 2, 3] and message.startswith("the record's value has no schema id")
    assert offsets(shared, "orders") == (0, 3)


def test_a_header_takes_precedence(shared):
    registry = create(shared, "headers")
    schema_id, other_id = register(registry, "headers-value", avro("Own")), register(registry, "foreign", avro("Foreign"))
    guid, other = (ask(registry, "GET", f"/subjects/{subject}/versions/1")["guid"] for subject in ("headers-value", "foreign"))

    accept(shared, "headers", (b"free", b"no prefix", {"__value_schema_id": framed(guid, b"")}),
           (None, framed(other_id), {"trace": b"1", "__value_schema_id": framed(schema_id, b"")}))
    assert reject(shared, "headers", (None, framed(schema_id), {"__value_schema_id": framed(other, b"")})) == (
        [0], f"schema GUID {other} of the record's value is not registered under the subject headers-value")
    assert reject(shared, "headers", (None, b"no prefix", {"__key_schema_id": framed(guid, b"")}))[0] == [0]


@pytest.mark.parametrize("name, prefix", [("RecordName", ""), ("TopicRecordName", "TopicRecordName-")])
def test_record_name_strategies(shared, name, prefix):
    registry = create(shared, name, confluent_value_subject_name_strategy=strategy(name), **VALUES)
    proto = f'syntax = "proto3"; package {name}; message First {{}} message Second {{ message Inner {{}} }}'
    good = [register(registry, f"{prefix}{name}.Avro", avro(f"{name}.Avro")),
            register(registry, f"{prefix}{name}Json", f'{{"title": "{name}Json", "type": "object"}}', "JSON"),
            register(registry, f"{prefix}{name}.First", proto, "PROTOBUF"),
            register(registry, f"{prefix}{name}.Second.Inner", proto + " message Third {}", "PROTOBUF")]
    bad = [register(registry, f"{name}-value", avro(f"{name}.ByTopic")),
           register(registry, f"{prefix}{name}.Misnamed", avro(f"{name}.Named")),
           register(registry, f"{prefix}{name}.Absent", proto + " message Fourth {}", "PROTOBUF"),
           register(registry, f"elsewhere-{name}.Far", avro(f"{name}.Far")), UNKNOWN]

    accept(shared, name, *map(framed, good))
    for schema_id in bad:
        indexes, message = reject(shared, name, framed(good[0]), framed(schema_id))
        assert indexes == [1] and f"({name}Strategy)" in message


def test_an_id_from_another_broker_passes_at_once_and_in_order(shared):
    registry = create(shared, "fresh")
    first = register(registry, "fresh-value", avro("Fresh"))
    accept(shared, "fresh", framed(first))

    for number in range(5):
        new = register(registry, "fresh-value", avro("Fresh", f"f{number}"))
        batches = [record_batch(framed(schema_id), producer=(7, 0, 3 * number + i)) for i, schema_id in enumerate([first, new, first])]
        assert pipeline(shared.nodes[1], "fresh", batches) == [(0, 1 + 3 * number + i) for i in range(3)]

    flood = [record_batch(framed(first if number % 10 == 9 else UNKNOWN + number)) for number in range(30)]
    assert [error for error, _ in pipeline(shared.nodes[1], "fresh", flood)] == ([INVALID_RECORD] * 9 + [0]) * 3


def test_a_deleted_version_is_rejected_until_it_is_registered_again(shared):
    registry = create(shared, "deleted")
    old, new = register(registry, "deleted-value", avro("Deleted")), register(registry, "deleted-value", avro("Deleted", "a"))
    offset = accept(shared, "deleted", framed(old), framed(new), producer=(8, 0, 0))

    ask(registry, "DELETE", "/subjects/deleted-value/versions/1")
    wait_for(lambda: send(shared, "deleted", framed(old))["error_code"] == INVALID_RECORD, "the deletion to arrive")
    accept(shared, "deleted", framed(new))
    assert accept(shared, "deleted", framed(old), framed(new), producer=(8, 0, 0)) == offset, "a repeat is recognized first"

    assert register(registry, "deleted-value", avro("Deleted")) == old
    accept(shared, "deleted", framed(old))


@pytest.mark.parametrize("codec", ["none", "gzip", "snappy", "lz4", "zstd"])
@pytest.mark.parametrize("size", [100, 3000], ids=["on the loop", "in a job"])
def test_every_codec(shared, codec, size):
    topic = f"{codec}-{size}"
    good = register(create(shared, topic), topic + "-value", avro("Packed"))
    writer = Writer(shared, topic, compression_codec=codec, linger_ms=GUARD_S * 100)
    writer.producer.list_topics(topic, GUARD_S)

    for last in good, UNKNOWN:
        for number in range(200):
            writer.write(framed(last if number == 199 else good, os.urandom(size // 10) * 10))
        assert writer.producer.flush(GUARD_S) == 0

    assert len(writer.acknowledged) == 200 and len(writer.failed) == 200
    assert any("INVALID_RECORD" in error for error in writer.failed)
    assert offsets(shared, topic) == (0, 200)


def test_a_transaction_with_an_invalid_record_is_aborted(shared):
    def begin():
        """A new producer each time: librdkafka leaves a gap in its sequence after any rejected batch."""
        producer = confluent_kafka.Producer({"bootstrap.servers": shared.bootstrap, "transactional.id": "t", "log_level": 0})
        producer.init_transactions(GUARD_S)
        producer.begin_transaction()
        return producer

    good = register(create(shared, "txn"), "txn-value", avro("Txn"))
    producer = begin()
    producer.produce("txn", framed(good), b"aborted")
    producer.flush(GUARD_S)
    producer.produce("txn", framed(UNKNOWN), b"invalid")
    with pytest.raises(confluent_kafka.KafkaException) as failure:
        producer.commit_transaction(GUARD_S)
    assert failure.value.args[0].txn_requires_abort()
    producer.abort_transaction(GUARD_S)

    producer = begin()
    producer.produce("txn", framed(good), b"committed")
    producer.commit_transaction(GUARD_S)
    wait_for(lambda: offsets(shared, "txn", isolation_level=1) == (0, 4), "both markers")
    assert shared.cairn("consume", "txn", "--until-end", "--isolation", "read_committed", "--format", "%k\\n") == "committed\n"


def test_dead_letters_are_not_validated(shared):
    shared.cairn("kafka-features", "upgrade", "--feature", "share.version=2")
    shared.create("t")
    create(shared, "dlq.g", errors_deadletterqueue_group_enable="true", **VALUES)
    set_group(shared, share_auto_offset_reset="earliest", errors_deadletterqueue_topic_name="dlq.g",
              errors_deadletterqueue_copy_record_enable="true")
    kcat(shared, "-P", "-t", "t", text="no schema\n")

    consumer = ShareConsumer(shared, "t")
    assert consumer.reject(1) == [0]
    assert dead_letters(shared, "dlq.g", 1)[0][1] == b"no schema"
    assert reject(shared, "dlq.g", b"no schema")[0] == [0]
    consumer.close()


def test_the_configs_raise_the_level_and_apply_at_once(clusters):
    cluster = clusters(1)
    cluster.cairn("kafka-features", "disable", "--feature", "cairn.version")
    cluster.create("t", confluent_value_schema_validation="false")
    accept(cluster, "t", b"plain")
    assert cairn_level(cluster) == 0
    assert "is not one of" in cluster.cairn("config", "set", "--topic", "t", "confluent.value.subject.name.strategy=my.Own", status=1)

    cluster.cairn("config", "set", "--topic", "t", "confluent.value.schema.validation=true")
    assert cairn_level(cluster) == 5
    assert "no schema id" in reject(cluster, "t", b"plain")[1]
    assert "not registered" in reject(cluster, "t", framed(1))[1]
    assert cluster.run("kafka-features", "downgrade", "--feature", "cairn.version=4").returncode == 1

    cluster.cairn("config", "set", "--topic", "t", "confluent.value.schema.validation=false")
    assert accept(cluster, "t", b"plain") == 1


def test_without_a_leader_of_the_registry_only_known_ids_pass(clusters):
    cluster = start_registry(clusters(3, offsets_topic_replication_factor=1, **SMALL), "3")
    registry = create(cluster, "t")
    used, unused = register(registry, "t-value", avro("T")), register(registry, "t-value", avro("T", "a"))
    assert ask(cluster.nodes[1], "GET", "/subjects/t-value/versions") == [1, 2]
    accept(cluster, "t", framed(used))

    cluster.nodes[3].kill()
    accept(cluster, "t", framed(used), framed(unused))
    answer = send(cluster, "t", framed(UNKNOWN))
    assert answer["error_code"] == NOT_ENOUGH_REPLICAS and "leader of _schemas" in answer["error_message"]

    cluster.nodes[3].start()
    leader(cluster, "_schemas")
    wait_for(lambda: send(cluster, "t", framed(UNKNOWN))["error_code"] == INVALID_RECORD, "a verdict")
    assert offsets(cluster, "t") == (0, 3)
