"""The operator drill's transactional producer. It is a process of its own, so that it can be killed like a node.

It appends a line to a journal before it requests a commit, and another one when that is acknowledged.
"""
import itertools
import json
import os
import pathlib
import select
import struct
import subprocess
import sys
import time

from confluent_kafka import KafkaException, Producer
from operator_history import PARTITIONS, History, Transaction, require, value_of

PAUSE_S = 0.4
TIMEOUT_S = 15
ABORT_EVERY = 5
NUMBERS_PER_PROCESS = 1000000


def now_ms():
    return time.time_ns() // 1000000


def timestamp_ms():
    """By the nodes' clock, if the drill turns it: see support/bad_clock.c."""
    path = os.environ.get("BAD_CLOCK")
    return now_ms() + (struct.unpack("qq", pathlib.Path(path).read_bytes())[1] * 1000 if path else 0)


class Load:
    def __init__(self, directory):
        self.path = directory / "journal"
        self.path.touch()
        self.history = History()
        self.process, self.environment = None, {}
        self.starts = self.pos = self.acknowledged = 0

    def start(self, config):
        self.starts += 1
        with open(self.path, "a") as journal, open(self.path.with_name("producer.log"), "a") as log:
            self.process = subprocess.Popen([sys.executable, "-B", __file__, str(self.starts), json.dumps(config)],
                                            stdin=subprocess.PIPE, stdout=journal, stderr=log, env={**os.environ, **self.environment})

    def stop(self):
        """Lets it end its transaction."""
        self.process.stdin.close()
        self.process.wait(TIMEOUT_S * 10)
        self.kill()

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process.stdin.close()
        self.process = None
        self.update()

    def update(self):
        """Returns the history, with all that the producer has been told so far."""
        require(not self.process or self.process.poll() is None, "the producer has exited: see producer.log")
        with open(self.path, "rb") as journal:
            journal.seek(self.pos)
            lines = journal.read().split(b"\n")[:-1]

        for line in lines:
            self.pos += len(line) + 1
            number, time_ms, offsets = json.loads(line)
            if offsets:
                self.history.transactions[number] = Transaction(dict(zip(PARTITIONS, offsets, strict=True)), time_ms)
            else:
                self.history.transactions[number].committed_ms = time_ms
                self.acknowledged += len(PARTITIONS)
        return self.history


def record(number, offsets=None):
    os.write(sys.stdout.fileno(), json.dumps([number, now_ms(), offsets]).encode() + b"\n")


def transact(producer, number):
    offsets = {}

    def on_delivery(error, message):
        if not error and message.offset() is not None:
            offsets[message.topic(), message.partition()] = message.offset()

    producer.begin_transaction()
    for topic, index in PARTITIONS:
        producer.produce(topic, value_of(number, (topic, index)), partition=index, timestamp=timestamp_ms(), on_delivery=on_delivery)
    producer.flush(TIMEOUT_S)
    if len(offsets) < len(PARTITIONS):
        raise KafkaException("not all records were acknowledged")

    time.sleep(PAUSE_S)  # Most kills then meet an open transaction.
    if number % ABORT_EVERY == 0:
        producer.abort_transaction(TIMEOUT_S)
        return
    record(number, [offsets[partition] for partition in PARTITIONS])
    producer.commit_transaction(TIMEOUT_S)
    record(number)


def produce(first, config):
    """Runs until standard input is closed. After an error, a new producer fences the old one."""
    producer = None
    for number in itertools.count(first):
        if select.select([sys.stdin], [], [], 0)[0]:
            return
        try:
            if producer is None:
                producer = Producer({**config, "transactional.id": "shop", "transaction.timeout.ms": TIMEOUT_S * 1000,
                                     "reconnect.backoff.max.ms": 1000, "topic.metadata.refresh.interval.ms": 2000})
                producer.list_topics(timeout=TIMEOUT_S)
                producer.init_transactions(TIMEOUT_S)
            transact(producer, number)
        except KafkaException as error:
            print(now_ms(), "transaction", number, error, file=sys.stderr)
            producer = None
            time.sleep(1)


if __name__ == "__main__":
    produce(int(sys.argv[1]) * NUMBERS_PER_PROCESS + 1, json.loads(sys.argv[2]))
