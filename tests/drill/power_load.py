"""The clients of `make drill W=power`. They stay connected through the cuts, and remember what was acknowledged."""
import collections
import itertools
import logging
import random
import struct
import threading
import time
import zlib

from confluent_kafka import KafkaException, Producer
from operator_cluster import NotYet, expect
from operator_history import PARTITIONS, Finding, History, Transaction, require, value_of
from support.schemas import call

TIMEOUT_S = 30
GROUP_PARTITIONS = 12
SILENT = logging.Logger("librdkafka", logging.CRITICAL + 1)  # Each cut would fill a page.
CLIENT = {"enable.idempotence": True, "linger.ms": 1, "message.max.bytes": 1 << 20, "logger": SILENT,
          "reconnect.backoff.ms": 20, "reconnect.backoff.max.ms": 100, "retry.backoff.ms": 20,
          "topic.metadata.refresh.interval.ms": 500, "topic.metadata.refresh.fast.interval.ms": 20}

Record = collections.namedtuple("Record", "offset key writer number crc")


class Loss(Finding):
    """Something that was acknowledged is gone."""


def record_of(message):
    writer, number, _ = message.value()[:40].split(b" ", 2)
    return Record(message.offset(), message.key(), writer.decode(), int(number), zlib.crc32(message.value()))


class Client(threading.Thread):
    """Repeats step() while it is on. Afterwards it is idle once it knows the outcome of all its requests."""

    def __init__(self, name, cluster, pause_s):
        super().__init__(name=name, daemon=True)
        self.cluster, self.pause_s = cluster, pause_s
        self.is_on = self.is_closed = self.is_busy = False
        self.error, self.numbers = None, itertools.count(1)
        self.acknowledged = 0  # The highest number that was.
        self.sent = 0

    def run(self):
        try:
            while not self.is_closed:
                self.is_busy = True
                if self.is_on or not self.is_settled():
                    self.step()
                self.is_busy = not self.is_settled()
                time.sleep(self.pause_s)
        except Exception as error:
            self.error, self.is_busy = error, False

    def is_settled(self):
        return self.acknowledged == self.sent


class Writer(Client):
    """An idempotent producer with acks=all. Each step sends `burst` records, unless four steps are unacknowledged."""

    def __init__(self, name, cluster, pause_s, partitions, sizes, burst=1, is_keyed=False):
        super().__init__(name, cluster, pause_s)
        self.partitions, self.sizes, self.burst, self.is_keyed = partitions, sizes, burst, is_keyed
        self.records = collections.defaultdict(list)
        self.producer = Producer({**CLIENT, "bootstrap.servers": cluster.bootstrap, "message.timeout.ms": 0})

    def is_settled(self):
        return not len(self.producer)

    def on_delivery(self, error, message):
        require(not error, "a record for %s-%d is rejected: %s" % (message.topic(), message.partition(), error))
        record = record_of(message)
        self.records[message.topic(), message.partition()].append(record)
        self.acknowledged = max(self.acknowledged, record.number)

    def step(self):
        has_room = self.is_on and len(self.producer) < 4 * self.burst
        for _ in range(self.burst if has_room else 0):
            number = self.sent = next(self.numbers)
            topic, index = random.choice(self.partitions)
            value = b"%s %d " % (self.name.encode(), number) + random.randbytes(random.choice(self.sizes))

            # Every fifth key is never overwritten, so that a loss shows in a compacted segment too.
            key = b"%d" % (number % 40 if number % 5 else number) if self.is_keyed else None
            self.producer.produce(topic, value, key, partition=index, on_delivery=self.on_delivery)
        self.producer.poll(0)


class Transactor(Client):
    """It aborts every fifth transaction, and is settled only after a commit. After an error it is a new producer."""

    def __init__(self, cluster):
        super().__init__("transactions", cluster, 0.01)
        self.history, self.producer = History(), None

    def step(self):
        self.sent = next(self.numbers)
        try:
            if self.producer is None:
                self.producer = Producer({**CLIENT, "bootstrap.servers": self.cluster.bootstrap, "transactional.id": "shop"})
                self.producer.init_transactions(TIMEOUT_S)
            self.transact(self.sent)
        except KafkaException as error:
            self.cluster.note("transaction %d: %s" % (self.sent, error))
            self.producer = None

    def transact(self, number):
        offsets = {}

        def on_delivery(error, message):
            if not error and message.offset() is not None:
                offsets[message.topic(), message.partition()] = message.offset()

        self.producer.begin_transaction()
        for topic, index in PARTITIONS:
            self.producer.produce(topic, value_of(number, (topic, index)), partition=index, on_delivery=on_delivery)
        while len(self.producer) and not self.is_closed:
            self.producer.poll(0.1)
        if number % 5 == 0 or len(offsets) < len(PARTITIONS):
            self.producer.abort_transaction(TIMEOUT_S)
            return

        transaction = self.history.transactions[number] = Transaction(offsets, time.time_ns() // 1000000)
        self.producer.commit_transaction(TIMEOUT_S)
        transaction.committed_ms, self.acknowledged = time.time_ns() // 1000000, number


class Committer(Client):
    """Commits each offset for another group or partition, so that no later commit hides the loss of one."""

    def __init__(self, cluster, topic):
        super().__init__("offsets", cluster, 0.02)
        self.topic, self.groups = topic, collections.defaultdict(dict)

    def call(self, group, api, version, **request):
        try:
            found = call(random.choice(list(self.cluster.nodes.values())), "find_coordinator", 0, key=group)
            expect(not found["error_code"], "%s has no coordinator" % group)
            return call(self.cluster.nodes[found["node_id"]], api, version, group_id=group, **request)
        except (OSError, struct.error) as error:
            raise NotYet("%s fails for %s: %s" % (api, group, error)) from None

    def step(self):
        number = self.sent = self.acknowledged + 1
        group, index = "group-%d" % (number // GROUP_PARTITIONS), number % GROUP_PARTITIONS
        topics = [{"name": self.topic, "partitions": [{"partition_index": index, "committed_offset": number}]}]
        try:
            response = self.call(group, "offset_commit", 5, generation_id_or_member_epoch=-1, member_id="", topics=topics)
        except NotYet:
            return
        if not response["topics"][0]["partitions"][0]["error_code"]:
            self.groups[group][index] = self.acknowledged = number

    def check(self, group):
        response = self.call(group, "offset_fetch", 5, topics=None)
        expect(not response["error_code"], "OffsetFetch for %s fails with error %d" % (group, response["error_code"]))
        found = {one["partition_index"]: one["committed_offset"] for topic in response["topics"] for one in topic["partitions"]}
        if found != self.groups[group]:
            raise Loss("%s has the offsets %s, but has committed %s" % (group, found, self.groups[group]))
