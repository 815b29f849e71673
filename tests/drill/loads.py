"""What clients do while a cluster is broken, and what became of all that they were promised.

A load has mark(), which waits until it goes on and yields the longest gap since the last call in ms, and finish(),
which stops it and adds up: {"acknowledged", "lost", "duplicated", "reordered"}. drop() ends it however things are.
"""
import json
import subprocess
import threading
import time

import confluent_kafka

from support.clients import Writer, read_all
from support.cluster import CAIRN, GUARD_S, wait_for

PARTITIONS = 6
TOTALS = ("acknowledged", "lost", "duplicated", "reordered")
SWIFT = {"reconnect.backoff.max.ms": 100, "topic.metadata.refresh.interval.ms": 1000, "log_level": 0}  # For librdkafka.


class Stuck(Exception):
    """Of mark(): the load has given up. What it was promised until then can still be counted."""


class Records:
    """`cairn drill watch`: idempotent writing with acks=all to six partitions, and reading beside it."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.process = subprocess.Popen([CAIRN, "drill", "watch", "-o", "json", "--bootstrap-server", cluster.bootstrap],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self._answer()
        self.topic, = (row["topic"] for row in cluster.ask("topic", "list") if row["topic"].startswith("cairn-drill-"))

    def _answer(self):
        line = self.process.stdout.readline()
        assert line, "`cairn drill watch` has ended"
        return json.loads(line)

    def mark(self):
        self.process.stdin.write("\n")
        self.process.stdin.flush()
        answer = self._answer()
        if "stuck" in answer:
            raise Stuck("a write was not acknowledged within 60 s")
        return answer["write_gap_ms"]

    def finish(self):
        self.process.stdin.close()
        totals = self._answer()
        self.process.wait(GUARD_S)
        return totals

    def drop(self):
        self.process.kill()
        self.process.wait()


class Repeated:
    """Something that is done all the time in a thread of its own: what counts is when it succeeds."""

    def __init__(self):
        self.successes, self.last, self.gap = 0, time.monotonic(), 0
        self.failure, self.stopping = None, False
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()
        self.mark()

    def _run(self):
        try:
            while not self.stopping:
                self.work()
        except Exception as error:  # Said by whoever waits.
            self.failure = error

    def succeeded(self):
        now = time.monotonic()
        self.gap, self.last = max(self.gap, now - self.last), now
        self.successes += 1

    def mark(self):
        before = self.successes
        wait_for(lambda: self.successes > before + 1 or self.failure, "it to go on")
        assert not self.failure, repr(self.failure)
        gap, self.gap = self.gap, 0
        return round(gap * 1000)

    def drop(self):
        self.stopping = True

    def stop(self):
        self.stopping = True
        self.thread.join(GUARD_S)
        assert not self.failure and not self.thread.is_alive(), repr(self.failure)


def add_up(totals, promised, values):
    """Rising numbers as they were acknowledged, and as they were read."""
    found = set(values)
    totals["acknowledged"] += len(promised)
    totals["lost"] += len(set(promised) - found)
    # Twice, or taken back and seen all the same.
    totals["duplicated"] += len(values) - len(found) + len(found - set(promised))
    totals["reordered"] += sum(int(a) > int(b) for a, b in zip(values, values[1:]))


class Inquisitive(Repeated):
    """Producers of librdkafka that ask who leads fifty times a second; the gap is until all have written everywhere."""

    topic, WRITERS = "inquisitive", 6

    def __init__(self, cluster):
        self.cluster, self.count, self.awaited = cluster, 0, 0
        cluster.create(self.topic, partitions=PARTITIONS, replicas=3)
        self.writers = [Writer(cluster, self.topic, topic_metadata_refresh_interval_ms=20) for _ in range(self.WRITERS)]
        self.counts = [[0] * PARTITIONS for _ in self.writers]
        super().__init__()

    def work(self):
        for number, (writer, counts) in enumerate(zip(self.writers, self.counts)):
            for partition in range(PARTITIONS):
                writer.write(b"%d" % (self.count * self.WRITERS + number), partition=partition)
            for partition, _, _ in writer.acknowledged[sum(counts):]:
                counts[partition] += 1
        self.count += 1
        if min(map(min, self.counts)) > self.awaited:
            self.awaited = self.count
            self.succeeded()
        time.sleep(0.05)

    def drop(self):
        super().drop()
        self.writers = []  # Or they would go on asking.

    def finish(self):
        self.stop()
        promised = [writer.finish() for writer in self.writers]
        totals = dict.fromkeys(TOTALS, 0)
        for partition, records in read_all(self.cluster, self.topic, PARTITIONS).items():
            for number, acknowledged in enumerate(promised):
                add_up(totals, [value for at, _, value in acknowledged if at == partition],
                       [value for _, value in records if int(value) % self.WRITERS == number])
        return totals


class Group(Repeated):
    """A consumer that commits after each handful of records; the gap is between two commits."""

    ID, source = "drill", Records

    def __init__(self, cluster):
        self.records = self.source(cluster)
        self.topic = self.records.topic
        self.settings = {"bootstrap.servers": cluster.bootstrap, "group.id": self.ID, "auto.offset.reset": "earliest",
                         "enable.auto.commit": False, **SWIFT}
        self.next, self.committed = {}, {}
        self.lost = self.again = self.back = 0
        self.consumer = confluent_kafka.Consumer(self.settings)
        self.consumer.subscribe([self.topic])
        super().__init__()

    def work(self):
        for message in self.consumer.consume(1000, 0.02):
            if message.error():
                continue
            partition, offset = message.partition(), message.offset()
            expected = self.next.get(partition, 0)
            self.lost += max(0, offset - expected)
            self.again += offset < expected
            self.next[partition] = max(expected, offset + 1)
        if self.next == self.committed:
            return
        wanted = dict(self.next)
        try:
            self.consumer.commit(offsets=self._places(wanted), asynchronous=False)
        except confluent_kafka.KafkaException as error:
            if error.args[0].fatal():
                raise
            return
        self.committed = wanted
        self.succeeded()

    def _places(self, offsets):
        return [confluent_kafka.TopicPartition(self.topic, p, offset) for p, offset in offsets.items()]

    def mark(self):
        self.records.mark()
        return super().mark()

    def drop(self):
        super().drop()
        self.records.drop()

    def finish(self):
        self.stop()
        self.consumer.close()
        reader = confluent_kafka.Consumer(self.settings)
        for place in reader.committed(self._places(self.committed), GUARD_S):
            self.back += place.offset != self.committed[place.partition]
        reader.close()
        totals = self.records.finish()
        totals["lost"] += self.lost
        totals["duplicated"] += self.again
        totals["reordered"] += self.back  # An offset that was committed and is not what is found.
        return totals


class Transactions(Repeated):
    """One record to each partition, committed together; the gap is between two commits."""

    ID = "drill"

    def __init__(self, cluster):
        self.cluster, self.topic = cluster, "transactions"
        cluster.create(self.topic, partitions=PARTITIONS, replicas=3)
        self.committed, self.attempts = [], 0
        self.producer = confluent_kafka.Producer({
            "bootstrap.servers": cluster.bootstrap, "transactional.id": self.ID, "linger.ms": 0, "retry.backoff.ms": 20, **SWIFT})
        self.producer.init_transactions(GUARD_S)
        super().__init__()

    def work(self):
        self.attempts += 1
        self.producer.begin_transaction()
        for partition in range(PARTITIONS):
            self.producer.produce(self.topic, b"%d" % self.attempts, partition=partition)
        if self._end(self.producer.commit_transaction):
            self.committed.append(b"%d" % self.attempts)
            self.succeeded()
        else:
            self._end(self.producer.abort_transaction)

    def _end(self, how):
        """False: it can only be taken back."""
        while True:
            try:
                how(GUARD_S)
                return True
            except confluent_kafka.KafkaException as error:
                if error.args[0].txn_requires_abort():
                    return False
                if not error.args[0].retriable():
                    raise

    def finish(self):
        self.stop()
        totals = dict.fromkeys(TOTALS, 0)
        for records in read_all(self.cluster, self.topic, PARTITIONS, isolation_level="read_committed").values():
            add_up(totals, self.committed, [value for _, value in records])
        return totals
