"""Clients of every language: members of groups (members/confluent.py tells what they do) and writers (writers/confluent.py)."""
import collections
import os
import subprocess
import threading

from jvm import BUILT, NEW, OLD
from support.cluster import GUARD_S

HERE = os.path.dirname(os.path.abspath(__file__))
PYTHON = "/usr/bin/python3"
CLASSIC = ["session.timeout.ms=6000", "heartbeat.interval.ms=500"]
EAGER = [*CLASSIC, "partition.assignment.strategy=org.apache.kafka.clients.consumer.RangeAssignor"]
COOPERATIVE = [*CLASSIC, "partition.assignment.strategy=org.apache.kafka.clients.consumer.CooperativeStickyAssignor"]

Java = collections.namedtuple("Java", "version name settings", defaults=((),))

MEMBERS = {
    "confluent-kafka": [PYTHON, "members/confluent.py"],
    "confluent-kafka consumer": [PYTHON, "members/confluent.py", "group.protocol=consumer"],
    "kafka-python": [PYTHON, "members/kafka_python.py"],
    "kafkajs": ["node", "members/kafkajs.js"],
    "franz-go": [os.path.join(BUILT, "franz", "member")],
    "java eager": Java(NEW, "Member", EAGER),
    "java cooperative": Java(NEW, "Member", COOPERATIVE),
    "java consumer": Java(NEW, "Member", ["group.protocol=consumer"]),
    **{"java " + version: Java(version, "Member", EAGER) for version in OLD},
}
# Each with the member that reads what it wrote.
WRITERS = {
    "confluent-kafka": ([PYTHON, "writers/confluent.py"], MEMBERS["confluent-kafka"]),
    "kafka-python": ([PYTHON, "writers/kafka_python.py"], MEMBERS["kafka-python"]),
    "kafkajs": (["node", "writers/kafkajs.js"], MEMBERS["kafkajs"]),
    "franz-go": ([os.path.join(BUILT, "franz", "writer")], MEMBERS["franz-go"]),
    "kcat": ([PYTHON, "writers/kcat.py"], ["members/kcat.sh"]),
    **{"java " + version: (Java(version, "Writer"), Java(version, "Member", EAGER)) for version in (NEW, *OLD)},
}


class Process:
    """A program that looks like a command of the shared JVM."""

    def __init__(self, command):
        paths = {"PYTHONPATH": os.path.join(BUILT, "python"), "NODE_PATH": os.path.join(BUILT, "node", "node_modules")}
        self.process = subprocess.Popen(command, cwd=HERE, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                        env={**os.environ, **paths})
        self.out = ""
        self.listener = threading.Thread(target=self._listen, daemon=True)
        self.listener.start()

    def _listen(self):
        for line in self.process.stdout:
            self.out += line

    def write(self, text):
        self.process.stdin.write(text)
        self.process.stdin.flush()

    def write_end(self):
        self.process.stdin.close()

    def stop(self):
        self.process.terminate()

    def kill(self):
        self.process.kill()
        self.process.wait()

    def wait(self, status=0):
        ended = self.process.wait(GUARD_S)
        self.listener.join(GUARD_S)
        assert status in (ended, None), "status %d\n%s" % (ended, self.out[-3000:])
