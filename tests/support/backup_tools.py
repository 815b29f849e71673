"""What the tests of the continuous backup share."""
import collections
import contextlib
import json
import pathlib
import re
import signal
import subprocess
import threading
import time

import confluent_kafka
from confluent_kafka import TopicPartition
from support.clients import Writer, lines_of
from support.cluster import CAIRN, GUARD_S, wait_for
from support.mirror_tools import ask_leader
from support.restoring import lose, offsets_of, restore, run, settings, wait_for_cut
from support.tiered_tools import objects_in

KEYS = 7
COMPACTED = {"cleanup_policy": "compact", "segment_ms": 100, "min_cleanable_dirty_ratio": 0.01, "delete_retention_ms": 100}


def backup_settings(store, interval_ms=200, **more):
    return settings(store, interval_ms, **{"remote_backup_enable": "true", "log_cleaner_backoff_ms": 50,
                                           "log_retention_check_interval_ms": 100, **more})


LASTING = "also has", "the store has no secrets"  # Notes that no later checkpoint ends.


def wait_for_backup(cluster, *more):
    """Until a restore would have all that was done so far. Returns the dry run's report."""
    now_ms = time.time() * 1000

    def report():
        found = json.loads(run(cluster.nodes[1], "--dry-run", "--new", "-o", "json", *more).stdout)[0]
        is_whole = (found["cut_ms"] or 0) > now_ms and found["backed_up_topics"]
        return found if is_whole and not [note for note in found["differences"] if not any(words in note for words in LASTING)] else None

    return wait_for(report, "a restorable point")


def notes_of(report):
    """Without those on a round of checkpoints that the loss has interrupted. wait_for_backup() fails if they persist."""
    interrupted = ("later changes are missing from the store", "is missing its state, or was interrupted")
    return [note for note in report["differences"] if not any(words in note for words in interrupted)]


def halt_while_current(cluster):
    """Halts all nodes, for lose(), at a moment when the cut is at most two upload intervals old.

    On a busy machine that is not every moment. backup_clock_test.c shows on a simulated clock that it otherwise is.
    """
    interval_ms = int(cluster.settings["remote.log.upload.interval.ms"])

    def is_halted():
        for node in cluster.nodes.values():
            node.signal(signal.SIGSTOP)
        halted_ms = time.time() * 1000
        if halted_ms - restore(cluster.nodes[1], "--dry-run", "--new")["cut_ms"] <= 2 * interval_ms:
            return True

        for node in cluster.nodes.values():
            node.signal(signal.SIGCONT)
        wait_for_cut(cluster.nodes[1])
        return False

    wait_for(is_halted, "a current backup")


def lose_and_restore(cluster, *more):
    """Returns the first node's report."""
    lose(cluster)
    reports = [restore(node, *more) for node in cluster.nodes.values()]
    cluster.start()
    return reports[0]


def produce(cluster, topic, records, partition=0):
    """(key, value) pairs."""
    writer = Writer(cluster, topic)
    writer.producer.list_topics(topic, GUARD_S)
    for key, value in records:
        writer.write(value, key=key, partition=partition)
    writer.finish()


def records_of(cluster, topic):
    """["PARTITION OFFSET KEY VALUE"], sorted."""
    return sorted(lines_of(cluster, topic, "%p %o %k %s", isolation_level="read_committed", fetch_wait_max_ms=10))


def start_of(cluster, topic, partition=0):
    answer = ask_leader(cluster, "list_offsets", 7, topic, partition, {"replica_id": -1}, timestamp=-2)
    assert answer["error_code"] == 0, answer
    return answer["offset"]


def deletion_arguments(cluster, topic, offset):
    path = pathlib.Path(cluster.directory, "offsets.json")
    path.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "offset": offset}]}))
    return ["kafka-delete-records", "--offset-json-file", path]


def delete_records(cluster, topic, offset):
    return cluster.run(*deletion_arguments(cluster, topic, offset))


def topic_id(cluster, topic):
    """As it is in the keys of the store."""
    return re.search(r"TopicId: (\S+)", cluster.cairn("kafka-topics", "--describe", "--topic", topic))[1]


def segments_in(store, generation="*"):
    return objects_in(store, f"*/{generation}/*/*/*.log")


def holding(paths, text):
    """Those of the files that have it. One that is deleted meanwhile does not."""
    found = []
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            found += [path] if text.encode() in path.read_bytes() else []
    return found


class Counter(threading.Thread):
    """Transaction N counts record N of `input` under the key N % KEYS in `counts`, and commits offset N + 1.

    As Kafka Streams does with a repartition topic, it deletes the input that it has committed. Each fifth attempt aborts.
    """

    def __init__(self, cluster, inputs=5000):
        super().__init__(daemon=True)
        self.cluster, self.inputs, self.done, self.lost = cluster, inputs, 0, False
        self.expects_outage = False  # An error then ends it.
        self.call_timeout_s = 0.5
        self.deletion, self.deletion_lock = None, threading.Lock()
        cluster.create("input")
        cluster.create("counts", 3, **COMPACTED)
        produce(cluster, "input", [(None, str(number)) for number in range(inputs)])

        self.producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "counter",
                                                  "linger.ms": 0, "retry.backoff.ms": 10, "log_level": 0})
        consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "counter"})
        self.group = consumer.consumer_group_metadata()
        consumer.close()

    def patiently(self, call, *arguments):
        while not self.lost:
            try:
                return call(*arguments, self.call_timeout_s)
            except confluent_kafka.KafkaException as error:
                assert self.lost or self.expects_outage or error.args[0].retriable(), error
                self.lost |= not error.args[0].retriable()

    def run(self):
        self.patiently(self.producer.init_transactions)
        for attempt in range(self.inputs):
            if self.lost:
                return
            aborts, key = attempt % 5 == 4, self.done % KEYS
            self.producer.begin_transaction()
            self.producer.produce("counts", "aborted" if aborts else str(self.done // KEYS + 1), str(key), partition=key % 3)
            self.producer.flush(0.01)
            self.patiently(self.producer.send_offsets_to_transaction, [TopicPartition("input", 0, self.done + 1)], self.group)
            self.patiently(self.producer.abort_transaction if aborts else self.producer.commit_transaction)

            self.done += not aborts and not self.lost
            if attempt % 20 == 0 and not self.expects_outage:
                self.delete_input()

    def delete_input(self):
        with self.deletion_lock:
            if self.lost:
                return
            self.deletion = subprocess.Popen([CAIRN, *deletion_arguments(self.cluster, "input", self.done),
                                              "--bootstrap-server", self.cluster.bootstrap], stdout=subprocess.DEVNULL)

        self.deletion.wait()

    def stop(self):
        """Kills a running deletion, which would retry on the restored cluster with an offset from after the cut.

        It does not wait for the thread, as librdkafka may ignore a call's timeout while no broker runs.
        """
        with self.deletion_lock:
            self.lost = True

        if self.deletion:
            self.deletion.kill()
            self.deletion.wait()

    def check_restored(self):
        """The counts are exactly those of the input before the group's offset, and the rest is there. Returns the offset."""
        if self.is_alive():
            self.join(GUARD_S)

        offset, = offsets_of(self.cluster, "counter", ("input", 0))
        counts = {}
        for line in lines_of(self.cluster, "counts", "%k %s", isolation_level="read_committed", fetch_wait_max_ms=10):
            key, count = line.split()
            counts[int(key)] = int(count)

        assert counts == collections.Counter(number % KEYS for number in range(offset))
        assert start_of(self.cluster, "input") <= offset
        assert lines_of(self.cluster, "input", "%s", fetch_wait_max_ms=10)[offset - self.inputs:] == \
            [str(number) for number in range(offset, self.inputs)]
        return offset
