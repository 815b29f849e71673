"""What a mirror must get right about records: epochs, truncation, producers, transactions, compaction and retention.

The source is a second cluster, or mock_source.py where an old Kafka or an exact log is needed. All tests share
the clusters, and each has a mirror of its own that copies the topic with the test's name.
"""
import os
import re
import subprocess
import time

import confluent_kafka
import pytest

from support.clients import read_all
from support.cluster import CAIRN, GUARD_S, Cluster, OneController, wait_for
from support.mirror_records import COMPACTED, SETTINGS, change_leader, mock, read_committed, restart, send, shared, wait_for_copy, write  # noqa: F401
from support.mirror_tools import Mirror, ask_leader, fetched, header, leader, offsets, stored
from support.mock_source import Log, MockSource, batch, message_v1
from support.schemas import call

MESSAGE_TOO_LARGE, INVALID_TIMESTAMP, POLICY_VIOLATION = 10, 32, 44


@pytest.fixture(scope="module")
def source(request):
    yield from shared(request, OneController(3, **SETTINGS, min_insync_replicas=1, log_cleaner_backoff_ms=50))


@pytest.fixture(scope="module")
def target(request):
    yield from shared(request, Cluster(3, **SETTINGS))


@pytest.fixture
def topic(request):
    return re.sub(r"\W+", "-", request.node.name.removeprefix("test_"))[-60:].strip("-_")


@pytest.fixture
def mirror_of(target, topic):
    made = []

    def create(origin, *options, **config):
        made.append(Mirror(target, topic, origin.bootstrap, "--topics", topic, *options, **config))
        return made[-1]

    yield create
    for mirror in made:
        mirror.run("delete", "--force")


def delete_records(cluster, topic, offset):
    return ask_leader(cluster, "delete_records", 1, topic, request={"timeout_ms": GUARD_S * 1000}, offset=offset)["error_code"]


def ask_coordinator(cluster, api, version, group, topic, **fields):
    """The answer for the topic's first partition."""
    def attempt():
        found = call(cluster.nodes[3], "find_coordinator", 0, key=group)
        response = found["error_code"] == 0 and call(cluster.nodes[found["node_id"]], api, version, group_id=group,
                                                     topics=[{"name": topic, **fields}])
        answers = response and response["topics"] and response["topics"][0]["partitions"]
        return answers and answers[0]["error_code"] == 0 and answers[0]

    return wait_for(attempt, "the group coordinator")


def commit(cluster, group, topic, offset):
    ask_coordinator(cluster, "offset_commit", 7, group, topic, partitions=[{"committed_offset": offset}])


def committed(cluster, group, topic):
    return ask_coordinator(cluster, "offset_fetch", 5, group, topic, partition_indexes=[0])["committed_offset"]


def transactional(cluster, name):
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": name, "retry.backoff.ms": 10})
    producer.list_topics(timeout=GUARD_S)
    producer.init_transactions(GUARD_S)
    return producer


def begin(producer, topic, value, partitions=(0,)):
    producer.list_topics(topic, GUARD_S)
    producer.begin_transaction()
    for partition in partitions:
        producer.produce(topic, value, partition=partition)
    assert producer.flush(GUARD_S) == 0


# ---- leader epochs ----

def test_leader_epochs_are_the_sources_until_the_promotion(source, target, topic, mirror_of):
    source.place(topic, "1:2")
    write(source, topic, b"first")
    mirror = mirror_of(source)
    for number in range(3):
        change_leader(source, topic)
        write(source, topic, b"%d" % number)
        wait_for_copy(target, topic, fetched(source, topic))
        change_leader(target, topic)
    batches = fetched(source, topic)
    epochs = [header(one).epoch for one in batches]
    assert len(set(epochs)) == 4 and leader(target, topic)[1] >= leader(source, topic)[1]
    mirror.run("promote")
    assert write(target, topic, b"own") == 4
    *copied, own = fetched(target, topic)
    assert copied == batches and header(own).epoch > epochs[-1]
    for end, epoch in enumerate(epochs, 1):  # As a consumer checks a position that it committed at the source.
        answer = ask_leader(target, "offset_for_leader_epoch", 3, topic, request={"replica_id": -1}, leader_epoch=epoch)
        assert (answer["leader_epoch"], answer["end_offset"]) == (epoch, end)


def test_leader_epochs_far_above_ours_raise_ours(mock, target, topic, mirror_of):  # noqa: F811
    log = mock.logs[topic] = Log([batch([b"a"], 0, 3), batch([b"b"], 1, 700)], epoch=700)
    mirror_of(mock)
    wait_for_copy(target, topic, log.batches)
    log.epoch = 90000
    log.append(b"c")
    wait_for_copy(target, topic, log.batches)
    assert leader(target, topic)[1] >= 90000


# ---- the source was truncated ----

def test_source_truncated_stops_the_partition_and_cuts_it_on_request(source, target, topic, mirror_of):
    source.place(topic, "1:2", "unclean.leader.election.enable=true")
    write(source, topic, b"kept 0", b"kept 1")
    assert source.nodes[2].stop() == 0
    write(source, topic, b"lost 2", b"lost 3", b"lost 4")
    commit(source, topic, topic, 5)
    mirror, before = mirror_of(source), fetched(source, topic)
    wait_for_copy(target, topic, before)
    wait_for(lambda: committed(target, topic, topic) == 5, "the group's offset")
    source.nodes[1].kill()
    source.nodes[2].start()
    wait_for(source.nodes[2].answers, "the stale replica")
    assert write(source, topic, b"new 2") == 2
    source.nodes[1].start()
    assert "has lost offsets 2 to 4" in mirror.wait_for_state(topic, "FAILED")["problem"]
    wait_for_copy(target, topic, before)

    away = next(node for node in target.nodes.values() if node is not leader(target, topic)[0])
    away.kill()  # It truncates when it is back.
    mirror.run("alter", "--config", "mirror.unclean.leader.election.enable=true")
    mirror.run("resume")
    assert mirror.wait_for_note(topic, "truncated") == "2-4"
    wait_for(lambda: committed(target, topic, topic) in (2, 3), "the group's offset to be lowered")
    write(source, topic, b"new 3", b"new 4", b"new 5")
    wait_for(lambda: offsets(target, topic) == (0, 6), "the new records")
    away.start()
    target.wait_ready()
    wait_for_copy(target, topic, fetched(source, topic))
    source.wait_ready()


def test_a_truncation_lowers_the_checkpointed_high_watermark(mock, clusters, topic):  # noqa: F811
    """After a crash, the old one would pass the next records at these offsets for committed."""
    def checkpointed(node):
        with open(os.path.join(node.disks[0], "replication-offset-checkpoint")) as file:
            return next(int(line.split()[2]) for line in file if line.startswith(topic + " "))

    target = clusters(3, **SETTINGS, replica_high_watermark_checkpoint_interval_ms=3600000)
    old = [batch([b"old"], offset, 0) for offset in range(5)]
    mock.logs[topic] = Log(old, 0)
    Mirror(target, "link", mock.bootstrap, mirror_unclean_leader_election_enable="true")
    wait_for_copy(target, topic, old)
    follower = next(node for node in target.nodes.values() if node is not leader(target, topic)[0])
    assert follower.stop() == 0
    follower.start()
    target.wait_ready()

    new = old[:2] + [batch([b"new"], 2, 1)]
    mock.logs[topic] = Log(new, 1)
    wait_for_copy(target, topic, new)
    assert max(checkpointed(node) for node in (follower, leader(target, topic)[0])) <= 3


def test_source_truncated_without_epochs_is_found_by_the_crc(mock, target, topic, mirror_of):  # noqa: F811
    first, second = batch([b"a"], 0, 0), batch([b"b"], 1, 0, timestamp=1000)
    mock.logs[topic] = Log([first, second], epoch=-1, configs={"retention.ms": "-1"})
    mirror = mirror_of(mock)
    wait_for_copy(target, topic, [first, second])
    mirror.pause(topic)
    mock.logs[topic].batches = [first, batch([b"B"], 1, 0, timestamp=1000), batch([b"c"], 2, 0)]
    mirror.run("resume")
    assert "other records at offset 1" in mirror.wait_for_state(topic, "FAILED")["problem"]
    wait_for_copy(target, topic, [first, second])


def test_source_that_lost_only_its_last_record_is_noticed_without_epochs(mock, target, topic, mirror_of):  # noqa: F811
    batches = [batch([b"a"], 0, 0), batch([b"b"], 1, 0)]
    mock.logs[topic] = Log(batches, epoch=-1)
    mirror = mirror_of(mock)
    wait_for_copy(target, topic, batches)
    mirror.pause(topic)
    mock.logs[topic] = Log(batches[:1], epoch=-1)
    mirror.run("resume")
    assert "ends at 1, before this one (2)" in mirror.wait_for_state(topic, "FAILED")["problem"]


# ---- producers and transactions ----

def test_producer_ids_of_the_source_are_forgotten(source, target, topic, mirror_of):
    source.create(topic)
    for producer in range(4):
        write(source, topic, b"theirs", producer=(producer, 5 if producer == 3 else 0, 0))
    mirror = mirror_of(source)
    wait_for_copy(target, topic, fetched(source, topic))
    restart(target, topic, *target.nodes.values())  # With the source's producers in its state.
    mirror.run("promote")
    changes = [lambda: None, lambda: change_leader(target, topic), lambda: restart(target, topic, *target.nodes.values()), lambda: None]
    for producer, change in enumerate(changes):
        change()
        assert write(target, topic, b"ours", producer=(producer, 0, 0)) == 4 + producer  # Neither a duplicate nor fenced.
        assert write(target, topic, b"ours", producer=(0, 0, 0)) == 4  # A real duplicate.
    assert offsets(target, topic) == (0, 8)


def test_open_transactions_hold_up_a_planned_promotion(source, target, topic, mirror_of):
    source.create(topic)
    producer = transactional(source, topic)
    begin(producer, topic, b"open")
    mirror = mirror_of(source)
    wait_for_copy(target, topic, fetched(source, topic))
    with subprocess.Popen([CAIRN, "mirror", "promote", topic, "--bootstrap-server", target.bootstrap]) as promotion:
        try:
            mirror.wait_for_state(topic, "STOPPING")
            for number in range(3):  # It goes on copying.
                write(source, topic, b"%d" % number)
                wait_for_copy(target, topic, fetched(source, topic))
            assert send(target, topic, batch([b"early"]))[0] == POLICY_VIOLATION
            assert promotion.poll() is None and offsets(target, topic, isolation_level=1) == (0, 0)
            producer.commit_transaction(GUARD_S)
            assert promotion.wait(GUARD_S) == 0
        finally:
            promotion.kill()
    assert fetched(target, topic) == fetched(source, topic)
    assert read_committed(target, topic) == [b"open", b"0", b"1", b"2"]


def test_open_transactions_are_aborted_and_listed_by_a_forced_promotion(source, target, topic, mirror_of):
    source.create(topic)
    producer = transactional(source, topic)
    begin(producer, topic, b"committed")
    producer.commit_transaction(GUARD_S)
    begin(producer, topic, b"open")
    write(source, topic, b"plain")
    mirror, batches = mirror_of(source), fetched(source, topic)
    wait_for_copy(target, topic, batches)
    listed = "%d@2" % int.from_bytes(batches[2][43:51], "big")
    mirror.run("promote", "--force")
    assert mirror.wait_for_note(topic, "aborted") == listed
    assert write(target, topic, b"own") == 5
    assert read_committed(target, topic) == [b"committed", b"plain", b"own"]
    change_leader(target, topic)
    assert read_committed(target, topic) == [b"committed", b"plain", b"own"]
    producer.abort_transaction(GUARD_S)


# ---- compaction ----



def test_compaction_leaves_gaps_and_empty_batches(mock, target, topic, mirror_of):  # noqa: F811
    log = mock.logs[topic] = Log([batch([None, b"a", None], 5, 0), batch([None, None], 20, 0, producer=(7, 0, 0)),
                                  batch([b"b"], 1000, 0)], configs=COMPACTED)
    mirror = mirror_of(mock)
    wait_for_copy(target, topic, log.batches)
    change_leader(target, topic)
    log.batches.append(batch([b"c"], 5 << 31, 0))  # Further than a segment's index reaches.
    wait_for(lambda: offsets(target, topic)[1] == log.end, "the record after the gap")
    restart(target, topic, *target.nodes.values())
    assert read_all(target, topic, fetch_wait_max_ms=10)[0] == [(6, b"a"), (1000, b"b"), (5 << 31, b"c")]
    assert mirror.wait_for_state(topic, "MIRRORING")["notes"] == {}


def test_compaction_of_the_last_batch_is_no_truncation(mock, target, topic, mirror_of):  # noqa: F811
    first = batch([b"a", b"b", b"c"], 0, 0)
    log = mock.logs[topic] = Log([first], configs=COMPACTED)
    mirror = mirror_of(mock)
    wait_for_copy(target, topic, [first])
    mirror.pause(topic)
    log.batches = [batch([b"a", None, None], 0, 0), batch([b"b", b"c"], 3, 0)]  # A fetch at offset 2 begins with offset 0.
    change_leader(target, topic)
    mirror.run("resume")
    wait_for_copy(target, topic, [first, log.batches[1]])


def test_compaction_during_an_absence_longer_than_delete_retention_ms_copies_again(mock, target, topic, mirror_of):  # noqa: F811
    log = mock.logs[topic] = Log([batch([b"deleted"], 0, 0), batch([b"kept"], 1, 0)], configs={**COMPACTED, "delete.retention.ms": "100"})
    mirror = mirror_of(mock)
    wait_for_copy(target, topic, log.batches)
    mirror.pause(topic)
    log.batches = [log.batches[1], batch([b"new"], 3, 0)]  # Offset 2 was the tombstone.
    time.sleep(0.2)  # The absence.
    mirror.run("resume")
    wait_for_copy(target, topic, log.batches)
    assert mirror.wait_for_note(topic, "recopied") == "0-1"


# ---- retention ----

def test_retention_is_followed_when_idle_and_inside_a_batch(source, target, topic, mirror_of):
    source.create(topic)
    write(source, topic, b"0", b"1", b"2", b"3")
    write(source, topic, b"4", b"5")
    assert delete_records(source, topic, 1) == 0
    mirror = mirror_of(source)
    wait_for_copy(target, topic, fetched(source, topic))
    assert offsets(target, topic) == (1, 6)
    for start in 5, 6:
        assert delete_records(source, topic, start) == 0
        wait_for(lambda start=start: offsets(target, topic) == (start, 6), "the source's start offset")
        change_leader(target, topic)
        wait_for(lambda start=start: offsets(target, topic) == (start, 6), "that offset on the new leader")
    write(source, topic, b"6")
    wait_for(lambda: fetched(target, topic) == fetched(source, topic), "the next record")
    assert mirror.wait_for_state(topic, "MIRRORING")["notes"] == {}


def test_retention_past_our_end_is_reported_as_a_gap(source, target, topic, mirror_of):
    source.create(topic)
    write(source, topic, b"0", b"1")
    mirror = mirror_of(source)
    wait_for_copy(target, topic, fetched(source, topic))
    mirror.pause(topic)
    write(source, topic, b"2", b"3")
    write(source, topic, b"4", b"5", b"6")
    assert delete_records(source, topic, 5) == 0
    mirror.run("resume")
    wait_for_copy(target, topic, fetched(source, topic))
    assert offsets(target, topic) == (5, 7)
    assert mirror.wait_for_note(topic, "gap") == "2-4"


# ---- a topic that is created again ----

def test_topic_recreated_fails_and_deletes_nothing(source, target, topic, mirror_of):
    source.create(topic)
    write(source, topic, b"old")
    mirror, old = mirror_of(source), fetched(source, topic)
    wait_for_copy(target, topic, old)
    source.cairn("topic", "delete", topic)
    source.create(topic)
    write(source, topic, b"new 0")
    write(source, topic, b"new 1")
    assert "created again" in mirror.wait_for_state(topic, "FAILED")["problem"]
    mirror.run("promote", "--force")
    wait_for_copy(target, topic, old)
    assert write(target, topic, b"own") == 1


@pytest.mark.parametrize("old_epoch, count", [(4, 5), (0, 1), (0, 5)], ids=["epoch falls", "offsets fall", "neither"])
def test_topic_recreated_without_ids(mock, target, topic, mirror_of, old_epoch, count):  # noqa: F811
    old = [batch([b"old"], offset, old_epoch) for offset in range(3)]
    mock.logs[topic] = Log(old, old_epoch)
    mirror = mirror_of(mock, mirror_unclean_leader_election_enable="true")
    wait_for_copy(target, topic, old)
    del mock.logs[topic]
    mirror.wait_for(topic, "the deletion to show", lambda row: "UNKNOWN_TOPIC" in (row["problem"] or ""))
    mock.logs[topic] = Log(batch([b"new"], offset, 0) for offset in range(count))
    assert "created again" in mirror.wait_for_state(topic, "FAILED")["problem"]
    wait_for_copy(target, topic, old)


# ---- what the copy accepts ----

def test_size_and_timestamp_limits_do_not_refuse_old_batches(source, target, topic, mirror_of):
    source.create(topic, retention_ms=-1, max_message_bytes=4 << 20, segment_bytes=8 << 20)
    large, old = batch([os.urandom(600000)]), batch([b"old"], timestamp=1000)
    assert (send(source, topic, large), send(source, topic, old)) == ((0, 0), (0, 1))
    source.cairn("config", "set", "max.message.bytes=1000", "segment.bytes=1048576", "message.timestamp.before.max.ms=60000",
                 "compression.type=gzip", "--topic", topic)
    mirror = mirror_of(source, fetch_max_bytes=1024)
    wait_for_copy(target, topic, fetched(source, topic))
    mirror.run("promote")
    assert (send(target, topic, large)[0], send(target, topic, old)[0]) == (MESSAGE_TOO_LARGE, INVALID_TIMESTAMP)


def test_message_format_v1_stops_the_partition_until_it_is_deleted(mock, target, topic, mirror_of):  # noqa: F811
    log = mock.logs[topic] = Log([message_v1(b"old", 0), batch([b"new"], 1, 0)])
    mirror = mirror_of(mock)
    assert "message format v0 or v1 at offset 0" in mirror.wait_for_state(topic, "FAILED")["problem"]
    assert offsets(target, topic) == (0, 0)
    log.start = 1
    mirror.run("resume")
    wait_for_copy(target, topic, log.batches[1:])


def test_read_only_until_promoted(source, target, topic, mirror_of):
    source.create(topic)
    write(source, topic, b"theirs")
    mirror, batches = mirror_of(source), fetched(source, topic)
    wait_for_copy(target, topic, batches)
    assert send(target, topic, batch([b"ours"]))[0] == POLICY_VIOLATION
    assert delete_records(target, topic, 1) == POLICY_VIOLATION
    producer = transactional(target, topic)
    begin(producer, topic, b"refused")
    with pytest.raises(confluent_kafka.KafkaException, match="Policy violation"):
        producer.commit_transaction(GUARD_S)
    producer.abort_transaction(GUARD_S)
    target.create(topic + "-local")
    begin(producer, topic + "-local", b"next")  # The coordinator has finished the aborted one.
    producer.commit_transaction(GUARD_S)
    assert offsets(target, topic) == (0, 1)
    wait_for_copy(target, topic, batches)
    mirror.run("promote")
    begin(producer, topic, b"ours")
    producer.commit_transaction(GUARD_S)
    wait_for(lambda: read_committed(target, topic) == [b"theirs", b"ours"], "the commit")
    assert delete_records(target, topic, 1) == 0


# ---- throttle, pause and lag ----

def test_copying_begins_while_the_only_bootstrap_server_refuses_connections(mock, clusters, topic):  # noqa: F811
    """Only the connection that asks for new topics has heard of the other broker."""
    target, first = clusters(1), MockSource()
    first.logs, first.metadata = mock.logs, mock.metadata
    try:
        mirror = Mirror(target, "m", first.bootstrap)
        wait_for(lambda: mirror.describe()["synced"], "the first sync")
    finally:
        first.close()

    mock.logs[topic] = Log([batch([b"a", b"b"], epoch=0)])
    wait_for(lambda: stored(target.nodes[1], topic) == mock.logs[topic].batches, "the records")


def test_throttle_limits_the_rate(mock, target, topic, mirror_of):  # noqa: F811
    rate, begun = 20000, time.monotonic()
    log = mock.logs[topic] = Log(batch([bytes(500)], offset, 0) for offset in range(400))
    mirror = mirror_of(mock, "--throttle", rate)
    wait_for(lambda: offsets(target, topic)[1] >= 25, "some records")
    copied = sum(map(len, fetched(target, topic)))
    assert copied <= rate * (time.monotonic() - begun + 2)  # An upper bound, which a slow machine keeps too.
    mirror.run("alter", "--config", "mirror.replication.throttled.rate=-1")
    wait_for_copy(target, topic, log.batches)


def test_pause_holds_the_copy_and_lag_shows_it(source, target, topic, mirror_of):
    source.create(topic)
    write(source, topic, b"0")
    mirror, before = mirror_of(source), fetched(source, topic)
    wait_for_copy(target, topic, before)
    mirror.wait_for(topic, "no lag", lambda row: (row["lag"], row["lag_seconds"]) == (0, 0))
    mirror.pause(topic)
    write(source, topic, b"1", b"2", b"3")
    first = mirror.wait_for(topic, "the lag", lambda row: row["lag"] == 3 and row["lag_seconds"] > 0)
    mirror.wait_for(topic, "the lag to grow", lambda row: row["lag_seconds"] > first["lag_seconds"])
    change_leader(target, topic)
    mirror.wait_for(topic, "the lag on the new leader", lambda row: (row["state"], row["lag"]) == ("PAUSED", 3))
    assert fetched(target, topic) == before
    mirror.run("resume")
    wait_for_copy(target, topic, fetched(source, topic))
    mirror.wait_for(topic, "no lag", lambda row: (row["lag"], row["lag_seconds"]) == (0, 0))
