"""Kafka Connect in distributed mode against three brokers: a file goes into a topic and comes out as a file."""
import json
import os
import subprocess
import urllib.error
import urllib.request

import pytest

from clients import read_all
from cluster import GUARD_S, wait_for
from jvm import java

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


@pytest.fixture
def workers(cluster):
    workers = {worker.id: worker for worker in (Worker(cluster, number) for number in (1, 2))}
    yield workers
    for worker in workers.values():
        worker.kill()


def test_a_file_goes_through_a_topic_once_while_workers_are_bounced(cluster, workers):
    lines = Lines(cluster.directory)
    cluster.create("t")

    def places():
        """Where the tasks of source and sink run, once each worker has one."""
        some = next(iter(workers.values()))
        status = [some.ask("/connectors/%s/status" % name) for name in ("source", "sink")]
        tasks = [task for one in status if one for task in one["tasks"]]
        assert all(task["state"] != "FAILED" for task in tasks), tasks
        running = [task["worker_id"] for task in tasks if task["state"] == "RUNNING"]
        return running if len(running) == 2 and set(running) == set(workers) else None

    def bounce(end, which):
        """While much is under way."""
        victim = workers[wait_for(places, "a task for each worker")[which]]
        before = len(lines.all)
        lines.feed(50000)
        lines.wait_for(before + 1)
        end(victim)
        workers[victim.id] = Worker(cluster, victim.number)
        lines.wait_for_all()

    lines.feed(1000)
    first = next(iter(workers.values()))
    first.create("source", connector_class="FileStreamSource", file=lines.source, topic="t", exactly_once_support="required")
    first.create("sink", connector_class="FileStreamSink", file=lines.sink, topics="t")
    lines.wait_for_all()
    bounce(Worker.kill, 0)  # The source's transaction stays open, and its next task has to end it.
    bounce(Worker.stop, 1)  # A sink that is killed cannot know what it has written, and would write it again.
    bounce(Worker.stop, 0)
    for worker in list(workers.values()):
        # Or Connect hangs: a source that starts while its worker ends waits for a thread that has gone (verifyTaskGenerationAndOwnership).
        wait_for(places, "each worker to have a task")
        worker.stop()
        del workers[worker.id]
    assert lines.found() == lines.all
    records = read_all(cluster, "t", isolation_level="read_committed")[0]
    assert [value.decode() + "\n" for _, value in records] == lines.all
