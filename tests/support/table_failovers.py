"""Kills of a table's writer while transactions commit and abort, and the rows that the table must have afterwards."""
import concurrent.futures
import itertools
import json
import random
import threading

import confluent_kafka

from support.cluster import GUARD_S, wait_for
from support.table_readers import instant, place_of, struct
from support.txns import producer_of

PARTITIONS = 4
SCHEMA = {"properties": {"number": {"type": "integer"}, "tags": {"type": "array", "items": {"type": "string"}}}}
SMALL_INTERNAL_TOPICS = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}


def end_transaction(producer, commits):
    """Whether it was committed."""
    while True:
        try:
            (producer.commit_transaction if commits else producer.abort_transaction)(GUARD_S)
            return commits
        except confluent_kafka.KafkaException as exception:
            [error] = exception.args
            if error.txn_requires_abort():
                commits = False
            elif not error.retriable():
                raise


def write_transactions(cluster, topic, schema_id, stop):
    """Returns how many records it has committed. The aborted ones reach the log too."""
    rng, numbers, committed = random.Random(1), itertools.count(), 0
    producer = producer_of(cluster, topic, transaction_timeout_ms=GUARD_S * 1000, reconnect_backoff_max_ms=200)

    while not stop.wait(0.02):
        producer.begin_transaction()
        size = rng.randint(1, 6)
        for number in itertools.islice(numbers, size):
            framed = b"\0" + schema_id.to_bytes(4, "big") + json.dumps({"number": number, "tags": ["a"] * (number % 3)}).encode()
            producer.produce(topic, rng.choice([framed, framed, b"text %d" % number, None]), key=rng.choice([b"%d" % number, None]),
                             partition=rng.randrange(PARTITIONS), headers=[("h", b"%d" % number)] * (number % 3))

        producer.flush(GUARD_S)
        committed += size * end_transaction(producer, rng.random() < 0.7)
    return committed


def row_of(message):
    value = message.value()
    row = {"_kafka_partition": message.partition(), "_offset": message.offset(), "_timestamp": instant(message.timestamp()[1] * 1000),
           "_key": message.key(), "_headers": [{"key": key, "value": data} for key, data in message.headers() or []]}
    if value and value[0] == 0:
        return struct({**row, "_schema_id": int.from_bytes(value[1:5], "big"), **json.loads(value[5:])})
    return struct({**row, "_value": value and value.decode()})


def consume_committed(cluster, topic, count):
    consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "unused", "enable.auto.commit": False,
                                         "isolation.level": "read_committed"})
    consumer.assign([confluent_kafka.TopicPartition(topic, number, 0) for number in range(PARTITIONS)])
    rows = []

    def has_all():
        rows.extend(row_of(message) for message in consumer.consume(10000, 0.1) if not message.error())
        return len(rows) >= count

    try:
        wait_for(has_all, f"{count} committed records")
    finally:
        consumer.close()
    assert len(rows) == count
    return sorted(rows, key=place_of)


class Failovers:
    """`cluster` is a RegistryCluster with three nodes. `store_fault` is a context in which the store fails."""

    def __init__(self, table, store_fault):
        self.table, self.cluster, self.store_fault = table, table.cluster, store_fault
        self.has_merged, self.writing = False, None

    def progress(self):
        if self.writing.done():
            self.writing.result()

        snapshots = self.table.snapshots()
        self.has_merged |= any(snapshot["summary"]["operation"] == "replace" for snapshot in snapshots)
        return int(snapshots[-1]["summary"]["total-records"]) if snapshots else 0

    def wait_for_commit(self):
        before = self.progress()
        wait_for(lambda: self.progress() > before, "the next commit of the table")

    def kill_writer(self):
        writer = self.cluster.leader(self.table.name)
        writer.kill()
        writer.start()

    def recover(self):
        self.cluster.wait_ready()
        self.cluster.wait_in_sync(self.table.name)
        self.wait_for_commit()

    def strike(self, kills):
        self.wait_for_commit()
        for kill in range(kills):
            if kill % 3 == 1:
                with self.store_fault():
                    self.kill_writer()
            else:
                self.kill_writer()
            self.recover()

        while not self.has_merged:
            self.wait_for_commit()
            assert self.table.describe().get("files", 0) < 200, "the files are not merged"

    def run(self, kills):
        """Goes on until files were merged. Returns the rows that a read_committed consumer's records give."""
        name, stop = self.table.name, threading.Event()
        schema_id = self.cluster.registry.wait_ready().register(name + "-value", SCHEMA, "JSON")
        self.cluster.create(name, PARTITIONS, iceberg_enable="true")

        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            self.writing = pool.submit(write_transactions, self.cluster, name, schema_id, stop)
            try:
                self.strike(kills)
            finally:
                stop.set()

        rows = consume_committed(self.cluster, name, self.writing.result())
        self.table.wait_for_rows(len(rows))
        return rows
