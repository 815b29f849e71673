"""Test helpers for Kafka Connect in tests/interop."""
import json
import os
import subprocess
import urllib.error
import urllib.request

from jvm import java
from support.cluster import GUARD_S, wait_for

WORKER = {
    "group.id": "connect",
    "config.storage.topic": "connect-configs",
    "offset.storage.topic": "connect-offsets",
    "status.storage.topic": "connect-status",
    "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    "value.converter": "org.apache.kafka.connect.storage.StringConverter",
    "exactly.once.source.support": "enabled",
    "consumer.isolation.level": "read_committed",
    "offset.flush.interval.ms": 200,
    "heartbeat.interval.ms": 500,
    "scheduled.rebalance.max.delay.ms": 0,
    # Or a sink that is slow to stop does not commit what it has written.
    "task.shutdown.graceful.timeout.ms": GUARD_S * 1000,
    "offset.flush.timeout.ms": GUARD_S * 1000,
    "plugin.discovery": "service_load",
}


class Worker:
    def __init__(self, cluster, number, settings=()):
        self.number, self.id = number, "%s:8083" % cluster.nodes[number].host
        path = os.path.join(cluster.directory, "connect%d.properties" % number)
        with open(path, "w") as file:
            for item in {**WORKER, **dict(settings), "bootstrap.servers": cluster.bootstrap, "listeners": "http://" + self.id}.items():
                file.write("%s=%s\n" % item)
        self.process = java("ConnectWorker", path)

    def ask(self, path, body=None):
        """The answer; nothing while the worker starts or its group is being balanced."""
        request = urllib.request.Request("http://" + self.id + path, body and json.dumps(body).encode(), {"Content-Type": "application/json"},
                                         method="PUT" if body else "GET")
        try:
            with urllib.request.urlopen(request, timeout=GUARD_S) as answer:
                return json.load(answer)
        except urllib.error.HTTPError as e:
            said = e.read()  # A worker that is about to rebalance responds with 500.
            assert e.code in (404, 409, 503) or b"a rebalance is expected" in said, "%s: %s" % (path, said)
        except OSError:
            assert self.process.poll() is None, "the worker has ended"

    def create(self, name, **config):
        config = {key.replace("_", "."): value for key, value in config.items()}
        wait_for(lambda: self.ask("/connectors/%s/config" % name, config), "connector %s to be created" % name)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self):
        self.process.terminate()
        try:
            self.process.wait(GUARD_S)
        except subprocess.TimeoutExpired:
            subprocess.run(["jstack", str(self.process.pid)], timeout=GUARD_S)  # Does it wait for us, or for itself?
            raise


class Lines:
    """What went in, and has to come out once."""

    def __init__(self, directory):
        self.source, self.sink = (os.path.join(directory, name) for name in ("source", "sink"))
        self.all = []

    def feed(self, count):
        more = ["line %d\n" % i for i in range(len(self.all), len(self.all) + count)]
        self.all.extend(more)
        with open(self.source, "a") as file:
            file.writelines(more)

    def found(self):
        if not os.path.exists(self.sink):
            return []
        with open(self.sink) as file:
            text = file.read()
        found = text[:text.rfind("\n") + 1].splitlines(keepends=True)
        assert found == self.all[:len(found)], next("%s came instead of %s" % pair for pair in zip(found, self.all + ["nothing"]) if pair[0] != pair[1])
        return found

    def wait_for(self, count):
        wait_for(lambda: len(self.found()) >= count, "%d lines" % count)

    def wait_for_all(self):
        """The source takes 2000 lines at a time, and may keep the last few to itself until there is another one."""
        self.wait_for(len(self.all) - 1000)
        self.feed(1)
        self.wait_for(len(self.all))
