"""One cluster of `make drill W=power`: its load, its power cuts and the checks after them."""
import pathlib
import random
import threading
import time

import ordinary_checks
from confluent_kafka import Consumer, KafkaError, TopicPartition
from operator_cluster import NotYet, expect
from operator_history import PARTITION_COUNT, PARTITIONS, TOPICS, Finding, Log, require
from power_load import Committer, Loss, Transactor, Writer, record_of
from support.cluster import GUARD_S
from support.power_cuts import PowerCluster, write_back_some
from support.schemas import call

MANY, SINGLE, COMPACTED = ([(name, index) for index in range(count)] for name, count in (("many", 48), ("single", 3), ("compacted", 2)))
SMALL_SIZES = 10, 10, 100, 100, 300, 1000, 5000


def check_partition(partition, acknowledged, found):
    """Both are lists of Record. Compaction may remove a record whose key has a later one from the same writer."""
    name, numbers = "%s-%d" % partition, {}

    # librdkafka reports no offset for a batch whose response was lost, if a later batch is acknowledged first.
    offsets = {record._replace(offset=None): record.offset for record in found}
    acknowledged = [record._replace(offset=offsets.get(record)) if record.offset is None else record for record in acknowledged]

    present, known = set(found), set(acknowledged)
    latest = {record.key: record for record in sorted(acknowledged, key=lambda record: record.number)}
    lost = [record for record in acknowledged if record not in present and (record.key is None or latest[record.key] == record)]
    if lost:
        raise Loss("%s has lost %d of %d acknowledged records, first %s" % (name, len(lost), len(acknowledged), lost[0]))

    for record in found:
        require(record.number > numbers.get(record.writer, 0), "%s has %s twice or out of order" % (name, record))
        require(record in known, "%s has %s, which was not acknowledged there" % (name, record))
        numbers[record.writer] = record.number


class PowerRun(PowerCluster):
    def __init__(self, seed, file_system, configs):
        # With the default backoff, few nodes would live long enough to compact.
        super().__init__(file_system=file_system, **{"log.cleaner.backoff.ms": 200, **configs})
        self.random, self.begin = random.Random(seed), time.monotonic()
        self.steps = pathlib.Path(self.directory, "steps")
        self.clients, self.cuts = [], 0

    def note(self, text):
        with open(self.steps, "a") as file:
            file.write("%s %6.2f s  %s\n" % (time.strftime("%T"), time.monotonic() - self.begin, text))

    def wait(self, attempt, *arguments):
        """Repeats `attempt` while it raises NotYet."""
        end = time.monotonic() + GUARD_S
        while True:
            for node in self.running():
                require(node.process.poll() is None, "%s has exited by itself with status %s" % (node, node.process.poll()))
            try:
                return attempt(*arguments)
            except NotYet as reason:
                require(time.monotonic() < end, "after %d s, %s" % (GUARD_S, reason))
            time.sleep(0.1)

    def succeeds(self, *words):
        done = self.run(*words)
        expect(done.returncode == 0, "`cairn %s` fails: %s%s" % (" ".join(words), done.stdout, done.stderr))
        return done.stdout

    def set_up(self):
        self.note("start with %s" % self.settings)
        self.start()
        self.create("many", len(MANY))
        self.create("single", len(SINGLE), replicas=1, min_insync_replicas=1)
        self.create("compacted", len(COMPACTED), cleanup_policy="compact", segment_bytes=16384, min_cleanable_dirty_ratio=0.1)
        for topic in TOPICS:
            self.create(topic, PARTITION_COUNT)

        # Large and small batches share partitions.
        self.new = Writer("new", self, 0.01, MANY, SMALL_SIZES)
        self.single = Writer("single", self, 0.02, SINGLE, (*SMALL_SIZES * 10, 200000), burst=3)
        self.writers = [self.new, self.single, Writer("small", self, 0.02, MANY, SMALL_SIZES, burst=30),
                        Writer("large", self, 0.25, MANY[:6], (1000000,)),
                        Writer("keyed", self, 0.02, COMPACTED, (300,), burst=8, is_keyed=True)]
        self.transactor, self.committer = Transactor(self), Committer(self, "many")
        self.clients = [*self.writers, self.transactor, self.committer]
        for client in self.clients:
            client.start()

    def close(self, keep=False):
        for client in self.clients:
            client.is_closed = True
        super().close(keep)

        # Otherwise its producers would go on connecting.
        for client in filter(threading.Thread.is_alive, self.clients):
            client.join(1)
        for client in self.clients:
            client.producer = None

    # ---- cuts ----

    def switch_load(self, is_on):
        for client in self.clients:
            client.is_on = is_on

    def wait_served(self, clients):
        """Until each has an acknowledgement for something that it sends from now on."""
        for client, sent in [(client, client.sent) for client in clients]:
            self.wait(lambda one, number: expect(one.error or one.acknowledged > number, "client %s is not served" % one.name), client, sent)

    def pause(self, *choices_s):
        time.sleep(self.random.choice(choices_s) * self.random.random())

    def cut(self, nodes):
        self.cuts += 1
        self.note("cut %d: %s" % (self.cuts, ", ".join(map(str, nodes))))
        self.cut_power(nodes, stall_s=self.random.choice((0, 0, 0.05)))

    def boot(self, nodes):
        for node in nodes:
            self.note("boot %s" % node)
            node.start()

    def some_nodes(self):
        return self.random.sample(list(self.nodes.values()), self.random.choice((1, 2, 3, 3, 3)))

    def cut_under_load(self, may_repeat):
        self.switch_load(True)
        self.wait_served(self.clients)
        self.pause(0.3, 1, 2)

        nodes = self.some_nodes()
        if self.random.random() < 0.5:
            for node in nodes:
                write_back_some(node, self.random)

        topic = "new-%d" % self.cuts
        self.create(topic, 2)
        self.new.partitions = [(topic, 0), (topic, 1)]
        self.pause(0, 0.1, 0.4)
        self.cut(nodes)

        if may_repeat and self.random.random() < 0.2:  # It meets the recovery.
            self.boot(nodes)
            self.pause(0.2, 1)
            nodes = self.some_nodes()
            self.cut(nodes)

        if self.random.random() < 0.3:
            self.boot(nodes[1:])
            del nodes[1:]
            self.note("the majority must serve")
            self.wait(self.check_partitions_served)
            self.wait_served([client for client in self.clients if client is not self.single])
        self.boot(nodes)

    # ---- checks ----

    def partitions(self, node):
        try:
            topics = call(node, "metadata", 7, topics=None)["topics"]
        except OSError as error:
            raise NotYet("%s cannot be reached: %s" % (node, error)) from None
        return {(topic["name"], one["partition_index"]): one for topic in topics for one in topic["partitions"]}

    def check_partitions_served(self):
        """Each partition with a running replica has a running leader, and all its running replicas in sync."""
        running = {node.id for node in self.running()}
        for node in self.running():
            for partition, state in self.partitions(node).items():
                replicas = running & set(state["replica_nodes"])
                is_served = state["leader_id"] in replicas and replicas <= set(state["isr_nodes"])
                expect(is_served or not replicas, "%s has for %s-%d: %s" % (node, *partition, state))

    def end_offsets(self, partitions):
        rows = (line.split(":") for line in self.succeeds("kafka-get-offsets").split())
        ends = {(topic, int(index)): int(end) for topic, index, end in rows if end}
        expect(partitions <= set(ends), "these partitions have no end offset: %s" % sorted(partitions - set(ends)))
        return {partition: ends[partition] for partition in partitions}

    def read(self, partitions):
        """Reads with read_committed up to the high watermarks, so a transaction that never ends is a finding too."""
        ends, messages = self.wait(self.end_offsets, partitions), {partition: [] for partition in partitions}
        consumer = Consumer({"bootstrap.servers": self.bootstrap, "group.id": "unused", "enable.auto.commit": False, "log_level": 0,
                             "enable.partition.eof": True, "check.crcs": True, "fetch.wait.max.ms": 20, "fetch.error.backoff.ms": 20,
                             "auto.offset.reset": "error", "queued.max.messages.kbytes": 1 << 20, "queued.min.messages": 1 << 20})
        deadline = time.monotonic() + GUARD_S
        try:
            consumer.assign([TopicPartition(*partition, 0) for partition in partitions])
            while ends:
                require(time.monotonic() < deadline, "after %d s, these offsets cannot be read: %s" % (GUARD_S, ends))
                for message in consumer.consume(10000, 0.02):
                    partition, error = (message.topic(), message.partition()), message.error()
                    if not error:
                        messages[partition].append(message)
                        continue
                    require(error.code() == KafkaError._PARTITION_EOF, "%s-%s cannot be read: %s" % (*partition, error))
                    if message.offset() >= ends.get(partition, 0):
                        ends.pop(partition, None)
        finally:
            consumer.close()
        return messages

    def check_records(self):
        partitions = {partition for writer in self.writers for partition in (*writer.records, *writer.partitions)}
        messages = self.read(partitions)
        for partition in sorted(partitions):
            acknowledged = [record for writer in self.writers for record in writer.records.get(partition, ())]
            check_partition(partition, acknowledged, [record_of(message) for message in messages[partition]])

    def check_transactions(self):
        messages = self.read(set(PARTITIONS))
        logs = {partition: Log(0, [(one.offset(), one.value()) for one in messages[partition]]) for partition in PARTITIONS}
        self.transactor.history.check(logs, self.transactor.history.last_committed())

    def check(self):
        self.switch_load(False)
        self.wait(self.check_partitions_served)
        self.note("all replicas are in sync")
        for client in self.clients:
            self.wait(lambda one: expect(not one.is_busy, "client %s has requests without a response" % one.name), client)

        # A loss also makes clients fail, and says more than they do.
        self.note("check records, transactions and offsets")
        try:
            self.check_records()
            self.check_transactions()
            for group in list(self.committer.groups):
                self.wait(self.committer.check, group)
        finally:
            failures = ["client %s fails: %r" % (client.name, client.error) for client in self.clients if client.error]
            for failure in failures:
                self.note(failure)
        if failures:
            raise Finding(failures[0])

        self.note("check logs, alerts and doctor")
        for node in self.running():
            ordinary_checks.check_nothing_lost(node)
        self.wait(ordinary_checks.check_alerts, self)
        self.wait(self.succeeds, "doctor")

    def summary(self):
        records = sum(len(records) for writer in self.writers for records in writer.records.values())
        return "%d records, %d transactions, %d offsets" % (records, len(self.transactor.history.transactions), self.committer.acknowledged)
