"""Workers of a share group with three stock clients, for test_share_waits.py and `make bench W=queues`.

Each takes SERVERS GROUP TOPIC FAIL_UNTIL_MS, and releases every record until that time. Afterwards it accepts them, except
that it releases a value that begins with "r" at its first delivery. confluent-kafka works for 2 s on one that begins with "s".
After each poll with records it commits, and prints:

    read OFFSET DELIVERY AT_MS TIMESTAMP COMMITTED    for each value that does not begin with "q"; COMMITTED is 0 or 1
    accepted TOTAL AT_MS
"""
import os
import subprocess
import threading
from typing import NamedTuple

from jvm import BUILT, FLAGS, class_path
from support.cluster import Cluster

HERE = os.path.dirname(os.path.abspath(__file__))
CLIENTS = ("java", "franz-go", "confluent-kafka")


class Read(NamedTuple):
    offset: int
    delivery: int
    at_ms: int
    timestamp: int
    is_committed: int


def command_of(client: str) -> list[str]:
    return {"java": ["java", *FLAGS, "-cp", class_path(hosted=False), "QueueWorker"],
            "franz-go": [os.path.join(BUILT, "franz", "worker")],
            "confluent-kafka": ["/usr/bin/python3", os.path.join(HERE, "members", "queue_worker.py")]}[client]


class Worker:
    def __init__(self, client: str, cluster: Cluster, group: str, topic: str, fail_until_ms: int = 0) -> None:
        self.reads: list[Read] = []
        self.totals: list[tuple[int, int]] = []  # The accepted records, and when.
        self.process = subprocess.Popen([*command_of(client), cluster.bootstrap, group, topic, str(fail_until_ms)], stdin=subprocess.DEVNULL,
                                        stdout=subprocess.PIPE, stderr=None if os.environ.get("V") else subprocess.DEVNULL, text=True,
                                        env={**os.environ, "PYTHONPATH": os.path.join(BUILT, "python")})
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self) -> None:
        for line in self.process.stdout or ():
            word, *numbers = line.split()
            if word == "read" and line.endswith("\n"):
                self.reads.append(Read(*map(int, numbers)))
            elif line.endswith("\n"):
                self.totals.append((int(numbers[0]), int(numbers[1])))

    @property
    def accepted(self) -> int:
        assert self.process.poll() is None, "the worker has ended; V=1 shows why"
        return self.totals[-1][0] if self.totals else 0

    def close(self) -> None:
        self.process.kill()
        self.process.wait()

    def early(self, backoff_ms: int) -> list[Read]:
        """Deliveries before their timestamp, or during the back-off after a committed release."""
        released: dict[int, int] = {}
        found = []
        for read in self.reads:
            if read.at_ms < read.timestamp or read.at_ms < released.get(read.offset, 0) + backoff_ms:
                found.append(read)
            if read.delivery == 1 and read.is_committed:
                released[read.offset] = read.at_ms
        return found
