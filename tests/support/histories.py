"""A random history of one partition, which Cairn and Kafka can both be given, and the records that it leaves."""
import functools
import random
import struct
from dataclasses import dataclass, field

from support.clients import delete_records
from support.cluster import GUARD_S, wait_for
from support.mirror_tools import ask_leader, header, leader, stored
from support.schemas import call
from support.wire_numbers import crc32c, uvarint

TRANSACTIONAL, CONTROL = 16, 32
TIME = 1_700_000_000_000
KAFKA_SEGMENT_BYTES = 1 << 20  # The least that Kafka accepts.
PADDING = "padding"
SETTINGS = {"log.cleaner.backoff.ms": 50, "auto.leader.rebalance.enable": "false", "num.io.threads": 3,
            "group.share.heartbeat.interval.ms": 200, "group.share.min.heartbeat.interval.ms": 200,
            "transaction.state.log.min.isr": 1, "share.coordinator.state.topic.min.isr": 1,
            **{f"{topic}.{what}": 1 for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
               for what in ("num.partitions", "replication.factor")}}


def sized(data):
    return b"\1" if data is None else uvarint(2 * len(data)) + data


@functools.lru_cache(maxsize=1000)
def batch(records, producer=(-1, -1, -1), attributes=0, timestamp=TIME):
    """`records` is a tuple of (key, value). Without any, the batch takes one offset."""
    body = struct.pack(">hiqqqhii", attributes, max(0, len(records) - 1), timestamp, timestamp, *producer, len(records))
    for delta, (key, value) in enumerate(records):
        body += sized(b"\0\0" + uvarint(2 * delta) + sized(key) + sized(value) + b"\0")
    return struct.pack(">qiibI", 0, len(body) + 9, 0, 2, crc32c(body)) + body


def is_empty_marker(data):
    return bool(data[22] & CONTROL) and header(data).count == 0


@dataclass
class Record:
    offset: int
    key: str
    value: str  # None: a tombstone.
    aborted: bool = False


@dataclass
class Producer:
    name: str = None  # Its transactional id.
    id: int = -1
    epoch: int = -1
    sequence: int = -1
    pending: list = field(default_factory=list)  # The records of its open transaction.


class History:
    """Of a topic on brokers 1 and 2. Its random draws depend on the seed alone."""

    def __init__(self, cluster, topic, seed, segment_bytes=KAFKA_SEGMENT_BYTES):
        self.cluster, self.topic, self.random = cluster, topic, random.Random(seed)
        self.records, self.written, self.replicas = [], 0, [1, 2]
        self.padding = batch(((PADDING.encode(), b"-".ljust(segment_bytes // 2)),))
        cluster.place(topic, "1:2", f"segment.bytes={segment_bytes}", "min.cleanable.dirty.ratio=0", "delete.retention.ms=0",
                      "retention.ms=-1", f"segment.ms={2 ** 62}")
        self.producers = [Producer(name) for name in (None, None, None, None, topic + "-a", topic + "-b")]
        for producer in self.producers[1:]:
            self.initialize(producer)

    def expected(self, committed):
        """(offset, key, value). Tombstones are left out, since the number of cleaner runs decides when they go."""
        return [(one.offset, one.key, one.value) for one in self.records if one.value and not (committed and one.aborted)]

    def end_offset(self):
        return ask_leader(self.cluster, "list_offsets", 5, self.topic, request={"replica_id": -1}, timestamp=-1)["offset"]

    def ask_coordinator(self, producer, api, error_of=lambda response: response["error_code"], **request):
        def attempt():
            found = call(self.cluster.nodes[1], "find_coordinator", 2, key=producer.name or "any", key_type=1)
            response = not found["error_code"] and call(self.cluster.nodes[found["node_id"]], api, 1, **request)
            return response and not error_of(response) and response

        return wait_for(attempt, api)

    def produce(self, data, name=None):
        answer = ask_leader(self.cluster, "produce", 7, self.topic, records=data,
                            request={"transactional_id": name, "acks": -1, "timeout_ms": GUARD_S * 1000})
        assert answer["error_code"] == 0, answer
        return answer["base_offset"]

    # ---- steps ----

    def initialize(self, producer):
        self.end_transaction(producer)
        response = self.ask_coordinator(producer, "init_producer_id", transactional_id=producer.name, transaction_timeout_ms=900_000)
        producer.id, producer.epoch, producer.sequence = response["producer_id"], response["producer_epoch"], 0

    def begin_transaction(self, producer):
        fields = {"transactional_id": producer.name, "producer_id": producer.id, "producer_epoch": producer.epoch,
                  "topics": [{"name": self.topic, "partitions": [0]}]}
        self.ask_coordinator(producer, "add_partitions_to_txn",
                             lambda response: response["results_by_topic_v3_and_below"][0]["results_by_partition"][0]["partition_error_code"],
                             **{"v3_and_below_" + name: value for name, value in fields.items()})

    def end_transaction(self, producer):
        if not producer.pending:
            return
        commit, end = self.random.random() < 0.6, self.end_offset()
        self.ask_coordinator(producer, "end_txn", transactional_id=producer.name, producer_id=producer.id, producer_epoch=producer.epoch,
                             committed=commit)
        wait_for(lambda: self.end_offset() > end, "the marker")
        while producer.pending:
            producer.pending.pop().aborted = not commit

    def draw_record(self):
        self.written += 1
        key = f"once{self.written}" if self.random.random() < 0.04 else f"key{self.random.randrange(5)}"
        return key, None if self.random.random() < 0.1 else str(self.written)

    def write(self, producer):
        if producer.name and not producer.pending:
            self.begin_transaction(producer)
        pairs = [self.draw_record() for _ in range(self.random.randint(1, 3))]
        data = batch(tuple((key.encode(), value and value.encode()) for key, value in pairs),
                     (producer.id, producer.epoch, producer.sequence), TRANSACTIONAL if producer.name else 0)
        records = [Record(offset, *pair) for offset, pair in enumerate(pairs, self.produce(data, producer.name))]

        self.records += records
        producer.pending += records if producer.name else []
        producer.sequence += len(pairs) if producer.id >= 0 else 0

    def roll(self):
        """Two of these batches do not fit into a segment."""
        self.records.append(Record(self.produce(self.padding), PADDING, "-"))
        return self.records[-1].offset

    def change_leader(self):
        self.replicas.reverse()
        self.cluster.move(self.topic, *self.replicas)

        def is_elected():
            call(self.cluster.nodes[1], "elect_leaders", 1, topic_partitions=[{"topic": self.topic, "partitions": [0]}])
            return leader(self.cluster, self.topic)[0].id == self.replicas[0]

        wait_for(is_elected, "the other leader")

    def delete_some(self):
        self.end_offset()  # A new leader may not know its high watermark yet.
        del self.records[:self.random.randrange(len(self.records) // 5 + 1)]
        start = self.records[0].offset
        assert delete_records(leader(self.cluster, self.topic)[0], self.topic, start) == (0, start)

    def run(self, steps):
        """It leaves no transaction open."""
        self.roll()
        choices = {lambda: self.write(self.random.choice(self.producers)): 50, self.roll: 28, self.change_leader: 4, self.delete_some: 1,
                   lambda: self.end_transaction(self.random.choice(self.producers[-2:])): 20,
                   lambda: self.initialize(self.random.choice(self.producers[1:])): 5}
        for step in self.random.choices(list(choices), choices.values(), k=steps):
            step()
        for producer in self.producers:
            self.end_transaction(producer)

    def compact(self):
        """Until both replicas have compacted all but the active segment."""
        doomed = [self.roll() for _ in range(3)][0]
        self.cluster.cairn("config", "set", "--topic", self.topic, "cleanup.policy=compact,delete")

        def is_done(node):
            offsets = [header(one).offset for one in stored(node, self.topic) or () if header(one).count]
            return doomed not in offsets and not self.is_served(doomed) and offsets

        wait_for(lambda: all(map(is_done, self.cluster.nodes.values())), "compaction")
        self.cluster.cairn("config", "set", "--topic", self.topic, "cleanup.policy=delete")
        for node in self.cluster.nodes.values():
            wait_for(lambda node=node: self.policy(node) == "delete", "the end of compaction")

        latest = {one.key: one for one in self.records[:-1] if not one.aborted}
        self.records[:-1] = sorted(latest.values(), key=lambda one: one.offset)

    def is_served(self, offset):
        data = ask_leader(self.cluster, "fetch", 11, self.topic, fetch_offset=offset, partition_max_bytes=1)["records"]
        return not data or (header(data).offset == offset and header(data).count > 0)

    def policy(self, node):
        resource = {"resource_type": 2, "resource_name": self.topic, "configuration_keys": ["cleanup.policy"]}
        return call(node, "describe_configs", 1, resources=[resource])["results"][0]["configs"][0]["value"]
