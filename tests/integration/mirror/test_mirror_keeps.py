"""A mirror keeps what its source keeps, with the same outcomes, and `cairn mirror verify` tells if it has not.

The source is mock_source.py, whose records have their value as their key.
"""
import json
import re
import time

import pytest

from support.bad_disk import break_disk, failing_disks, mend_disk
from support.clients import delete_records
from support.cluster import Cluster, wait_for
from support.mirror_records import COMPACTED, SETTINGS, change_leader, read_committed, restart, shared, wait_for_copy, write
from support.mirror_tools import Mirror, header, leader, offsets, stored
from support.mock_source import CONTROL, TRANSACTIONAL, Log, MockSource, batch, marker

BRIEF = {**COMPACTED, "delete.retention.ms": "0"}  # Any delay is too long.
EAGER = {"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"}


@pytest.fixture(scope="module")
def target(request):
    yield from shared(request, Cluster(3, **SETTINGS, num_io_threads=3, log_retention_check_interval_ms=50, log_cleaner_backoff_ms=50))


class Case:
    """One topic at a source of its own, and its mirror."""

    def __init__(self, target, topic):
        self.target, self.topic, self.source, self.mirror = target, topic, MockSource(), None

    def copy(self, batches, configs=(), **more):
        self.source.logs[self.topic] = Log(batches, configs=configs, **more)
        self.mirror = Mirror(self.target, self.topic, self.source.bootstrap)
        if batches:
            wait_for_copy(self.target, self.topic, batches)

    @property
    def log(self):
        return self.source.logs[self.topic]

    def becomes(self, batches, end=0):
        """The source's log changes while the mirror is paused."""
        self.mirror.pause(self.topic)
        self.log.batches, self.log.least_end = batches, end
        self.mirror.run("resume")

    def wait_stable(self):
        wait_for(lambda: offsets(self.target, self.topic, isolation_level=1)[1] == self.log.end, "the last stable offset")

    def read(self):
        return read_committed(self.target, self.topic)

    def verify(self):
        """(result, what it says of that)"""
        done = self.target.run("mirror", "verify", self.topic, "-o", "json")
        (row,) = json.loads(done.stdout)
        assert done.returncode == (row["result"] != "equal")
        return row["result"], done.stderr


@pytest.fixture
def case(request, target):
    one = Case(target, re.sub(r"\W+", "-", request.node.name)[-50:].strip("-_"))
    yield one
    one.mirror.run("delete", "--force")
    one.source.close()


def plain(offset, *values, **how):
    return batch(values, offset, 0, **how)


def in_txn(offset, value, producer=7, sequence=0):
    return batch([value], offset, 0, (producer, 0, sequence), attributes=TRANSACTIONAL)


def counts(target, topic):
    """The records in each replica's files."""
    return [sum(header(one).count for one in stored(node, topic) or ()) for node in target.nodes.values()]


# ---- retention and compaction here ----

@pytest.mark.parametrize("limit", ["retention.ms", "retention.bytes"])
def test_retention_begins_with_the_promotion(case, target, limit):
    case.copy([plain(0, b"old", timestamp=1000)], {"retention.ms": "-1", limit: "0"})
    witness = case.topic + "-local"
    target.create(witness, retention_ms=0)
    write(target, witness, b"expires")
    wait_for(lambda: offsets(target, witness) == (1, 1), "retention to run")
    assert offsets(target, case.topic) == (0, 1) and counts(target, case.topic) == [1, 1, 1]
    case.mirror.run("promote")
    wait_for(lambda: offsets(target, case.topic) == (1, 1), "retention after the promotion")


def test_only_configs_that_the_source_confirms_compact(case, target):
    case.copy([plain(n, b"same", timestamp=1000 * (n + 1)) for n in range(5)], {**EAGER, "min.compaction.lag.ms": str(10 ** 14)})
    case.log.append(b"next segment")
    wait_for_copy(target, case.topic, case.log.batches)
    case.mirror.pause(case.topic)
    target.cairn("config", "set", "min.compaction.lag.ms=0", "--topic", case.topic)
    witness = case.topic + "-local"
    target.create(witness, **EAGER)
    for n in range(3):
        write(target, witness, b"same", timestamp=1000 * (n + 1))
    wait_for(lambda: counts(target, witness) == [2, 2, 2], "the cleaners to run")
    assert counts(target, case.topic) == [6, 6, 6]
    case.log.configs["min.compaction.lag.ms"] = "0"
    case.mirror.run("resume")
    wait_for(lambda: counts(target, case.topic) == [2, 2, 2], "compaction")
    assert case.verify() == ("equal", "")


def test_a_truncation_is_noticed_when_the_source_begins_inside_a_batch_of_the_new_epoch(case, target):
    case.copy([batch([b"kept"], 0, 0), batch([b"lost"], 1, 0)])
    log = Log([batch([b"deleted", b"new"], 1, 1)], epoch=1, start=2)
    log.end_of_epoch = lambda epoch: {"leader_epoch": epoch, "end_offset": log.end if epoch else log.start}
    case.source.logs[case.topic] = log
    assert "it has lost offsets 1 to 1" in case.mirror.wait_for_state(case.topic, "FAILED")["problem"]
    assert offsets(target, case.topic) == (0, 2)

    case.mirror.run("alter", "--config", "mirror.unclean.leader.election.enable=true")
    case.mirror.run("resume")
    wait_for(lambda: offsets(target, case.topic) == (2, 3), "the new record")


def test_a_truncation_does_not_leave_a_compacted_key_without_its_value(case, target):
    kept = plain(0, b"same", timestamp=1000)
    case.copy([kept, plain(1, b"same", timestamp=2000)], {**EAGER, "min.compaction.lag.ms": str(10 ** 14)})
    case.mirror.run("alter", "--config", "mirror.unclean.leader.election.enable=true")
    case.log.append(b"next segment")
    wait_for_copy(target, case.topic, case.log.batches)
    case.log.configs["min.compaction.lag.ms"] = "0"
    wait_for(lambda: offsets(target, case.topic) == (0, 3) and counts(target, case.topic) == [2, 2, 2], "compaction")

    case.source.logs[case.topic] = Log([kept, batch([b"new"], 1, 1)], epoch=1, configs=EAGER)
    assert "compaction here" in case.mirror.wait_for_state(case.topic, "FAILED")["problem"]
    assert case.read() == [b"same", b"next segment"]


@pytest.mark.parametrize("loops", [1, 4])
def test_a_follower_that_has_compacted_the_lost_records_fetches_the_log_again(clusters, loops):
    target = clusters(start=False, **SETTINGS, num_io_threads=loops,
                      log_retention_check_interval_ms=50, log_cleaner_backoff_ms=50)
    for node in target.nodes.values():
        node.start(log_cleaner_enable=str(node.id != 1).lower())
    target.wait_ready()

    case, kept = Case(target, "t"), [plain(0, b"same", timestamp=1000), plain(1, b"other", timestamp=1000)]
    case.copy([*kept, plain(2, b"same", timestamp=2000)], {**EAGER, "min.compaction.lag.ms": str(10 ** 14)})
    while leader(target, "t")[0].id != 1:
        change_leader(target, "t")
    case.mirror.run("alter", "--config", "mirror.unclean.leader.election.enable=true")
    case.log.append(b"next segment")
    wait_for_copy(target, "t", case.log.batches)
    case.log.configs["min.compaction.lag.ms"] = "0"
    wait_for(lambda: counts(target, "t") == [4, 3, 3], "compaction on the followers")

    case.source.logs["t"] = Log([*kept, batch([b"new"], 2, 1)], epoch=1, configs=EAGER)
    wait_for_copy(target, "t", case.log.batches)
    target.wait_in_sync("t")
    change_leader(target, "t")
    assert case.read() == [b"same", b"other", b"new"]
    case.source.close()


def restored(count, gap):
    """A log of `count` batches, and one with the same epoch that differs in the last of them, before a gap."""
    common = [plain(offset, b"key %d" % offset) for offset in range(count - 1)]
    copied = [*common, plain(count - 1, b"lost"), plain(count + gap, b"also lost")]
    return copied, [*common, plain(count - 1, b"other"), plain(count + gap + 1, b"later")]


@pytest.mark.parametrize("count, gap", [(1, 0), (3, 2), (40, 15), (300, 10 ** 6)])
def test_a_restored_source_is_noticed_although_it_has_compacted_the_last_batch(case, target, count, gap):
    copied, other = restored(count, gap)
    case.copy(copied, COMPACTED)
    case.becomes(other)
    assert f"other records at offset {count - 1}:" in case.mirror.wait_for_state(case.topic, "FAILED")["problem"]
    assert stored(leader(target, case.topic)[0], case.topic) == copied


@pytest.mark.parametrize("count, gap", [(1, 0), (300, 10 ** 6)])
def test_a_source_that_has_only_compacted_the_last_batch_is_followed(case, target, count, gap):
    copied, other = restored(count, gap)
    case.copy(copied, COMPACTED)
    case.becomes([*copied[:-1], other[-1]])
    wait_for_copy(target, case.topic, [*copied, other[-1]])


# ---- missed tombstones ----

def test_deleted_keys_go_from_all_replicas_before_a_planned_promotion(case, target):
    now = int(time.time() * 1000)
    case.copy([plain(0, b"a", b"deleted", b"b", timestamp=now), plain(3, b"deleted too")], BRIEF)
    case.becomes([plain(0, b"a", None, b"b", timestamp=now), plain(4, None, b"c", None)])
    case.mirror.run("promote")
    assert case.read() == [b"a", b"b", b"c"] and counts(target, case.topic) == [3, 3, 3]
    assert case.mirror.partitions()[case.topic, 0]["notes"] == {"recopied": "0-3"}
    assert case.verify() == ("equal", "")


def test_a_failover_during_the_second_reading_has_all_keys(case, target):
    case.copy([plain(n, b"%d" % n) for n in range(3)], BRIEF)
    read = case.log.read
    case.log.read = lambda offset, size: read(offset, size) if offset > 0 else {"error_code": 56}
    case.becomes([*case.log.batches[1:], plain(4, b"new")])
    assert case.mirror.wait_for_note(case.topic, "stale") == "0-2"
    case.wait_stable()
    assert "keys that the source has deleted" in target.run("doctor").stdout
    assert 'cairn_mirror_troubled_partitions{mirror="%s"} 1' % case.topic in leader(target, case.topic)[0].get("/metrics")
    promoted = target.run("mirror", "promote", case.mirror.name, "--force")
    assert promoted.returncode == 0 and "offsets 0-2 may have keys" in promoted.stderr
    assert case.read() == [b"0", b"1", b"2", b"new"]
    case.log.read = read
    assert "offset 0: this cluster has a key that the source has deleted" in case.verify()[1]


@pytest.mark.parametrize("reason", ["OFFSET_NOT_AVAILABLE", "STORAGE_ERROR"])
def test_the_second_reading_waits_for_a_source_that_serves_only_its_first_records(case, target, reason):
    """Neither a high watermark that lags nor an error is a final gap, in which the deleted key would stay."""
    first, last = plain(0, b"a"), plain(2, b"b")
    case.copy([first, plain(1, b"deleted"), last], BRIEF)
    read = case.log.read

    def read_partly(offset, size):
        if offset > 1:  # The copy goes on.
            return read(offset, size)
        if reason == "OFFSET_NOT_AVAILABLE":
            return Log([first]).read(offset, size)
        return {**Log([first], end=case.log.end).read(offset, size), "error_code": 56 if offset else 0}

    def has_retried():
        return any(re.search(f"cannot remove the keys.*topic={case.topic} .*{reason}", node.log()) for node in target.nodes.values())

    case.log.read = read_partly
    case.becomes([first, last, plain(4, b"new")])
    case.mirror.wait_for(case.topic, "a retry or the end of the reading", lambda row: has_retried() or "recopied" in row["notes"])

    case.log.read = read
    case.mirror.run("promote")
    assert case.read() == [b"a", b"b", b"new"] and counts(target, case.topic) == [3, 3, 3]


# ---- missed markers ----

@pytest.mark.parametrize("kept, later, visible", [
    (False, [plain(2, b"plain")], [b"plain"]),
    (False, [in_txn(2, b"second", sequence=1), marker(3, 7, True)], [b"second"]),
    (False, [marker(3, 7, True), plain(4, b"plain")], [b"plain"]),
    (False, [batch([None], 1, 0, (7, 0, -1), attributes=TRANSACTIONAL | CONTROL), plain(2, b"plain")], [b"plain"]),
    (True, [plain(5, b"plain"), marker(9, 7, True)], [b"first", b"plain"]),
    (True, [in_txn(2, b"second", sequence=1), marker(3, 7, False), plain(4, b"plain")], [b"first", b"plain"]),
], ids=["no later one", "later commit", "only a later marker", "emptied", "marker after gaps", "later abort"])
def test_outcome_is_the_sources(case, target, kept, later, visible):
    first = in_txn(0, b"first")
    case.copy([first], COMPACTED)
    case.becomes([first] * kept + later)
    case.wait_stable()
    assert case.read() == visible and case.verify()[0] == "equal"
    change_leader(target, case.topic)
    case.wait_stable()
    assert case.read() == visible


@pytest.mark.parametrize("later, visible", [
    ([marker(1, 7, True)], [b"first"]),
    ([in_txn(1, b"second", sequence=1), marker(2, 7, True)], [b"first", b"second"]),
], ids=["marker", "record"])
def test_a_later_gap_does_not_end_an_open_transaction(case, later, visible):
    first = in_txn(0, b"first")
    case.copy([first], COMPACTED)
    case.becomes([first, *later, plain(5, b"plain")])
    case.wait_stable()
    assert case.read() == [*visible, b"plain"]


def test_outcomes_of_several_producers_outlast_a_restart(case, target):
    case.copy([in_txn(0, b"aborted", 1), in_txn(1, b"aborted too", 2), in_txn(2, b"committed", 3), in_txn(3, b"listed", 4)], COMPACTED)
    case.log.aborted = [(4, 3, 9)]
    case.becomes([*case.log.batches[2:], in_txn(5, b"later", 2, 1), marker(6, 2, True), marker(8, 3, True), plain(10, b"plain")])
    case.wait_stable()
    restart(target, case.topic, *target.nodes.values())
    case.wait_stable()
    assert case.read() == [b"committed", b"later", b"plain"]


def test_outcomes_that_cannot_be_told_stop_the_partition(case, target):
    before = [plain(0, b"kept"), in_txn(1, b"one", 1), in_txn(2, b"other", 2)]
    case.copy(before, BRIEF)
    case.becomes([before[0], marker(4, 1, True), marker(5, 2, True), plain(6, b"plain")])
    assert "from offset 1 on" in case.mirror.wait_for_state(case.topic, "FAILED")["problem"]
    wait_for_copy(target, case.topic, before)
    case.mirror.run("alter", "--config", "mirror.unclean.leader.election.enable=true")
    case.mirror.run("resume")
    case.wait_stable()
    assert case.read() == [b"kept", b"plain"]


# ---- a final gap ----

@pytest.mark.parametrize("how", [(), ("--force",)], ids=["planned", "forced"])
def test_final_gap_ends_a_transaction_and_is_not_reused(case, target, how):
    case.copy([plain(0, b"kept"), in_txn(1, b"aborted")], COMPACTED)
    case.becomes(case.log.batches[:1], end=9)
    case.mirror.wait_for(case.topic, "no lag", lambda row: (row["end"], row["lag"]) == (3, 0))
    case.mirror.run("promote", *how)
    assert case.mirror.partitions()[case.topic, 0]["notes"]["missing"] == "3-8"
    assert write(target, case.topic, b"own") == 9
    assert case.read() == [b"kept", b"own"]


@pytest.mark.parametrize("copied", [0, 2])
@pytest.mark.parametrize("restarts", [False, True], ids=["copying", "comparing"])
def test_a_source_that_sends_nothing_has_no_final_gap(case, target, copied, restarts):
    batches = [plain(n, b"%d" % n) for n in range(4)]
    case.copy(batches[:copied], COMPACTED)
    case.mirror.wait_for_state(case.topic, "MIRRORING")
    read = case.log.read
    case.log.read = lambda offset, size: {**read(offset, size), "records": b""}
    case.log.batches = batches
    if restarts:
        change_leader(target, case.topic)

    case.mirror.run("promote", "--timeout", 0, status=1)
    row = case.mirror.wait_for(case.topic, "a problem or a skip", lambda row: row["end"] > copied or "sends no records" in (row["problem"] or ""))
    assert (row["end"], row["lag"]) == (copied, 4 - copied)

    case.log.read = read
    case.mirror.wait_for_state(case.topic, "STOPPED")
    assert case.read() == [b"0", b"1", b"2", b"3"]


def test_a_source_that_waits_for_its_disk_has_no_final_gap(clusters, tmp_path):
    source = clusters(1, disks=2, environment=failing_disks(str(tmp_path)), log_scrub_interval_ms=-1, num_io_threads=3)
    target, node = clusters(1, num_io_threads=3), source.nodes[1]
    source.place("first-disk", "1")
    source.place("t", "1", "cleanup.policy=compact")
    write(source, "t", b"a", b"b")
    restart(source, "t", node)
    break_disk(node.disks[1], "cold")
    try:
        mirror = Mirror(target, "m", source.bootstrap, "--topics", "t")
        mirror.wait_for_state("t", "MIRRORING")
        mirror.run("promote", "t", "--timeout", 0, status=1)
        row = mirror.wait_for("t", "a problem or a skip", lambda row: row["end"] or "check its disks" in (row["problem"] or ""))
        assert (row["end"], row["lag"]) == (0, 2)
    finally:
        mend_disk(node.disks[1])
    mirror.wait_for_state("t", "STOPPED")
    assert read_committed(target, "t") == [b"a", b"b"]


def test_verify_does_not_take_withheld_records_for_a_final_gap(case):
    case.copy([plain(0, b"kept")], COMPACTED, end=4)
    case.mirror.run("promote")
    assert case.verify()[0] == "equal"
    fetch = case.source.fetch
    case.source.fetch = lambda request: {**fetch(request), "throttle_time_ms": 1}
    assert "unknown" in case.target.run("mirror", "verify", case.topic, "--timeout", 1).stdout


# ---- verify ----

def test_verify_notices_records_below_this_logs_start(case, target):
    case.copy([plain(0, b"a", b"b"), plain(2, b"c")])
    case.mirror.run("promote")
    assert delete_records(leader(target, case.topic)[0], case.topic, 2) == (0, 2)
    result, why = case.verify()
    assert result == "different" and "offset 0: the source has records that were deleted here" in why
    case.log.start = 2
    assert case.verify() == ("equal", "")


def test_verify_names_what_it_could_not_compare(case):
    case.copy([plain(0, b"a", b"b"), plain(2, b"c")])
    case.mirror.pause(case.topic)
    case.log.start = 1
    case.log.append(b"d")
    result, why = case.verify()
    assert result == "equal" and "1 offsets were not compared" in why and "offsets 3-3 were not compared" in why
    case.log.start = 3
    assert case.verify()[0] == "unknown"


def test_verify_does_not_call_an_empty_copy_equal(case):
    case.copy([])
    case.mirror.wait_for_state(case.topic, "MIRRORING")
    case.mirror.pause(case.topic)
    assert case.verify() == ("equal", "")
    case.log.append(b"a")
    assert case.verify()[0] == "unknown"


def test_verify_tells_a_lost_key_from_a_compacted_one(case):
    case.copy([plain(n, b"%d" % n * 500) for n in range(2, 8)], COMPACTED)
    case.mirror.run("alter", "--throttle", 8000)  # Several chunks.
    case.log.batches.insert(0, plain(0, b"7" * 500))
    assert case.verify() == ("equal", "")
    case.log.batches.insert(1, plain(1, b"only there"))
    result, why = case.verify()
    assert result == "different" and "offset 1: the source has the last value of a key" in why
