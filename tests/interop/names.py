"""Kafka's commands as Cairn answers to their names, in the place of those in the JVM (jvm.py)."""
import signal
import subprocess
import tempfile

from support.cluster import CAIRN, GUARD_S

SERVED = {"kafka-acls", "kafka-broker-api-versions", "kafka-client-metrics", "kafka-cluster", "kafka-e2e-latency", "kafka-groups", "kafka-configs", "kafka-console-consumer", "kafka-console-producer",
          "kafka-console-share-consumer", "kafka-share-groups",
          "kafka-consumer-groups", "kafka-consumer-perf-test", "kafka-delegation-tokens", "kafka-delete-records", "kafka-dump-log", "kafka-features", "kafka-get-offsets", "kafka-leader-election",
          "kafka-log-dirs", "kafka-metadata-quorum", "kafka-producer-perf-test", "kafka-reassign-partitions", "kafka-storage", "kafka-topics",
          "kafka-transactions", "kafka-replica-verification"}


class Command:
    """Looks like one of the shared JVM."""

    def __init__(self, name, *arguments, text=""):
        self.files = [tempfile.TemporaryFile("w+") for _ in range(3)]
        self.files[0].write(text)
        self.files[0].seek(0)
        self.name, self.status, self.stopped = name, None, False
        self.process = subprocess.Popen([CAIRN, name, *map(str, arguments)], stdin=self.files[0], stdout=self.files[1],
                                        stderr=self.files[2])

    def _read(self, number):
        self.files[number].seek(0)
        return self.files[number].read()

    @property
    def out(self):
        return self._read(1)

    @property
    def err(self):
        return self._read(2)

    def wait(self, status=0):
        self.status = self.process.wait(GUARD_S * 2)
        if self.stopped and self.status == 128 + signal.SIGTERM:
            self.status = 0  # What that signal makes of any JVM; the shared one has none to tell.
        assert status is None or self.status == status, "%s: status %d\n%s\n%s" % (self.name, self.status, self.out[-3000:], self.err[-6000:])
        return self.out

    def stop(self):
        self.stopped = True
        self.process.terminate()
