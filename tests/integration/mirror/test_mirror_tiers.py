"""A mirror into a tiered topic."""
import threading

import pytest

from support.cluster import GUARD_S, wait_for
from support.mirror_records import mock  # noqa: F401
from support.mirror_sync import own_configs, problem
from support.mirror_tools import Mirror, offsets
from support.mock_source import Log, batch, marker
from support.s3_mock import isolated
from support.tiered_tools import EARLIEST, PENDING, SMALL, shared

TRANSACTIONAL = 0x10


@pytest.fixture
def source(request):
    yield from shared(request)


@pytest.fixture
def target(request):
    yield from shared(request)


def test_remote_records_are_kept_and_compared_before_and_after_the_promotion(source, target):
    def verified():
        (row,) = target.ask("mirror", "verify", "m")
        return row["result"], row["from"], row["to"], row["records"]

    source.tiered("t")
    source.fill("t")
    source.wait_offloaded("t")
    mirror = Mirror(target, "m", source.bootstrap)
    mirror.wait_for("t", "the records", lambda row: row["end"] == 300)
    mirror.pause("t")
    target.configure("t", remote_storage_enable="true", local_retention_ms=1, retention_ms=1)
    target.wait_offloaded("t", 300)
    assert verified() == ("equal", 0, 300, 300) and target.offset("t", EARLIEST) == 0

    mirror.run("resume")
    mirror.run("promote")
    target.fill("t")
    target.wait_offloaded("t", 600)
    assert verified() == ("equal", 0, 300, 300)


def test_a_planned_promotion_waits_for_configs_that_a_tiered_topic_refuses(source, target):
    source.create("t")
    mirror = Mirror(target, "m", source.bootstrap)
    mirror.wait_for_state("t", "MIRRORING")
    target.configure("t", remote_storage_enable="true")
    source.configure("t", cleanup_policy="compact")
    mirror.run("promote", "t", "--timeout", "0", status=1)
    problem(target, "waits for its configs")

    target.configure("t", remote_storage_enable="false", remote_log_delete_on_disable="true")
    mirror.run("promote", "t")
    assert own_configs(target, "t")["cleanup.policy"] == "compact"


def tiered_copy(target, source, log):
    """Mirrors the log, and then turns tiered storage on for the copy."""
    source.logs["t"] = log
    mirror = Mirror(target, "m", source.bootstrap, mirror_unclean_leader_election_enable="true")
    mirror.wait_for("t", "the records", lambda row: row["end"] == log.end)
    target.cairn("config", "set", "remote.storage.enable=true", "local.retention.ms=1", "--topic", "t")
    return mirror


def test_a_log_that_is_only_in_the_store_is_compared_with_the_source(mock, target):  # noqa: F811
    mirror = tiered_copy(target, mock, Log([batch([b"old 0", b"old 1"], 0, 0, timestamp=1000)]))
    target.wait_offloaded("t", 2)
    mirror.pause("t")

    mock.logs["t"] = Log([batch([b"new 0", b"new 1", b"new 2"], 0, 0)])
    mirror.run("resume")
    mirror.wait_for_state("t", "FAILED")
    assert target.records("t") == [(0, b"old 0"), (1, b"old 1")]


def test_a_truncation_does_not_remove_the_marker_of_an_uploaded_transaction(mock, target):  # noqa: F811
    uploaded = batch([b"uploaded"], 0, 0, producer=(7, 0, 0), attributes=TRANSACTIONAL)
    undecided = batch([b"open"], 1, 0, producer=(8, 0, 0), attributes=TRANSACTIONAL)
    mirror = tiered_copy(target, mock, Log([uploaded, undecided, marker(2, 7, True)]))
    wait_for(lambda: target.offset("t", PENDING) == 1, "the upload of the committed transaction")

    mock.logs["t"] = Log([uploaded, undecided, batch([b"new"], 2, 1)], epoch=1)
    assert "end a transaction" in mirror.wait_for_state("t", "FAILED")["problem"]
    assert offsets(target, "t") == (0, 3)


def test_a_truncation_waits_for_an_upload_of_the_lost_records(mock, s3, clusters, tmp_path):  # noqa: F811
    uploading, may_end = threading.Event(), threading.Event()

    def hold(key):
        if key.endswith(".log"):
            uploading.set()
            may_end.wait(GUARD_S)

    s3.on_put = hold
    target = clusters(1, environment=isolated(tmp_path), **{**SMALL, **s3.settings()})
    kept = batch([b"kept"], 0, 0)
    mirror = tiered_copy(target, mock, Log([kept, batch([b"lost"], 1, 0)]))
    assert uploading.wait(GUARD_S)

    # A second request for the source's offsets shows that the mirror has acted on the first responses.
    checks, answer = [], mock.list_offsets
    mock.logs["t"] = Log([kept, batch([b"new"], 1, 1)], epoch=1)
    mock.list_offsets = lambda request: checks.append(request) or answer(request)
    wait_for(lambda: len(checks) > 2, "the mirror to compare the logs")
    may_end.set()

    row = mirror.wait_for_state("t", "FAILED")
    assert "in the remote store" in row["problem"] and "truncated" not in row["notes"]


@pytest.fixture
def replicated(request):
    yield from shared(request, 3, **{"default.replication.factor": 3})


def test_a_follower_that_was_away_goes_on_after_the_remote_segments(source, replicated):
    source.create("t")
    source.fill("t")
    mirror = Mirror(replicated, "m", source.bootstrap)
    mirror.wait_for("t", "the records", lambda row: row["end"] == 300)
    replicated.configure("t", remote_storage_enable="true", local_retention_ms=1)
    replicated.wait_in_sync("t")

    away = replicated.leader("t")
    away.kill()
    source.fill("t")
    replicated.wait_offloaded("t", 600)

    away.start()
    replicated.wait_in_sync("t")
    assert len(replicated.partition("t")["isr"]) == 3
    assert replicated.records("t") == source.records("t")
