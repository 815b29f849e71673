"""Kafka Connect in distributed mode against three brokers: a file goes into a topic and comes out as a file."""

import pytest

from support.clients import read_all
from support.cluster import wait_for
from support.interop_connect import Lines, Worker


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
