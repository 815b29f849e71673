"""Cairn and Kafka get the same random history, and stock clients read the compacted logs of both.

HISTORIES="7 8" chooses other seeds. A client may fail on Kafka, which sends empty markers, but never on Cairn.
"""
import os
import subprocess

import pytest
from jvm import BUILT
from only_long import ONLY_LONG
from programs import HERE, PYTHON
from referee import KafkaCluster
from support.cluster import GUARD_S, PATIENT, Cluster
from support.histories import SETTINGS, History
from support.share_client import set_group

SEEDS = [int(seed) for seed in os.environ.get("HISTORIES", "1 2 3").split()]
READERS = [(client, isolation) for client in ("kcat", "share", "kafka-python", "aiokafka") for isolation in ("read_committed", "read_uncommitted")]


def running(cluster_class, request):
    cluster, failed = cluster_class(2, **SETTINGS, **PATIENT), request.session.testsfailed
    try:
        yield cluster.start()
    finally:
        cluster.end(request.session.testsfailed > failed)


@pytest.fixture(scope="module")
def cairn(request):
    yield from running(Cluster, request)


@pytest.fixture(scope="module")
def kafka(request):
    yield from running(KafkaCluster, request)


def stages(history):
    """Stops after one compaction of a long log, and when markers have expired and uncompacted records follow."""
    history.run(150)
    history.compact()
    yield
    for steps in 60, 10, 0, 0:
        history.run(steps)
        history.compact()
    history.run(25)
    history.roll()
    yield


def read(history, client, isolation):
    """The (key, value) of what the client gets, which must be the beginning of what the history has left; and its error."""
    cluster, topic, end = history.cluster, history.topic, history.end_offset()
    fetch_bytes = history.random.choice([1, 300, 1 << 20, 1 << 20])
    if (client, isolation) == ("kcat", "read_committed"):
        fetch_bytes = 64 << 20  # librdkafka doubles it after each response without a record, and fails at 1 GiB.
    command = [PYTHON, "members/read_to_end.py", client, cluster.bootstrap, topic, isolation, str(fetch_bytes), str(end)]
    if client == "kcat":
        command = ["kcat", "-b", cluster.bootstrap, "-m", str(GUARD_S), "-C", "-t", topic, "-e", "-q", "-f", "%o %k %s\n",
                   "-X", f"isolation.level={isolation}", "-X", f"max.partition.fetch.bytes={fetch_bytes}"]
    if client == "share":
        set_group(cluster, f"{topic}-{isolation}-{end}", share_auto_offset_reset="earliest", share_isolation_level=isolation)
    done = subprocess.run(command, cwd=HERE, env={**os.environ, "PYTHONPATH": os.path.join(BUILT, "python")}, capture_output=True,
                          text=True, timeout=GUARD_S, check=False)

    got = [(int(row[0]), *row[1:]) for row in map(str.split, done.stdout.splitlines()) if len(row) == 3]
    expected = history.expected(committed=isolation == "read_committed")
    assert got == (expected[:len(got)] if done.returncode else expected), command
    return [row[1:] for row in got], done.returncode and f"{command}: {done.stderr[-1000:]}"


def test_clients_read_what_a_history_leaves(cairn):
    history = History(cairn, "alone", 0)
    for _ in stages(history):
        for reader in READERS:
            records, error = read(history, *reader)
            assert records and not error, error


@ONLY_LONG
@pytest.mark.parametrize("seed", SEEDS)
def test_clients_read_all_that_they_read_from_kafka(cairn, kafka, seed):
    ours, theirs = (History(cluster, f"seed{seed}", seed) for cluster in (cairn, kafka))
    for _ in zip(stages(ours), stages(theirs), strict=True):
        complete = 0
        for reader in READERS:
            (records, error), (reference, kafka_error) = read(ours, *reader), read(theirs, *reader)
            assert not error, error
            assert reference == (records[:len(reference)] if kafka_error else records), reader
            complete += not kafka_error
            print(*reader, "reads", len(records), "records; from Kafka", len(reference), kafka_error or "")
        assert complete >= len(READERS) // 2, "too few clients could read Kafka's log for a comparison"
