"""What brokers are told while they run holds for the topics that they have already (KIP-226)."""
import collections
import itertools
import os
import pathlib
import re
import time

import pytest
from kafka.record import MemoryRecords, MemoryRecordsBuilder

from support.clients import produce, read_all
from support.cluster import PATIENT, OneController, wait_for
from support.segments import settled_segments

UNKNOWN_TOPIC, NOT_LEADER, MESSAGE_TOO_LARGE, NOT_ENOUGH_REPLICAS, INVALID_TIMESTAMP, INVALID_RECORD = 3, 6, 10, 19, 32, 87
HOUR_MS, MEGABYTE = 3600000, 1 << 20
ONE, ALL = ("--entity-name", 1), ("--entity-default",)
EAGER = {"log_cleaner_backoff_ms": 20}
COMPACTED = {"cleanup_policy": "compact", "segment_ms": 1}  # Each batch of write_versions() has a segment.


@pytest.fixture
def cluster_class():
    """Commands go to the last node."""
    return OneController


def alter(cluster, whom, **settings):
    """None deletes one. The controller answers before the brokers know, so they are asked until they do."""
    settings = {name.replace("_", "."): value for name, value in settings.items()}
    added = ",".join("%s=%s" % item for item in settings.items() if item[1] is not None)
    deleted = ",".join(name for name, value in settings.items() if value is None)
    cluster.cairn("kafka-configs", "--alter", "--entity-type", "brokers", *whom,
                  *(["--add-config", added] if added else []), *(["--delete-config", deleted] if deleted else []))
    source = "DYNAMIC_BROKER_CONFIG" if whom == ONE else "DYNAMIC_DEFAULT_BROKER_CONFIG"

    def knows(node):
        said = cluster.cairn("kafka-configs", "--describe", "--all", "--broker", node.id)
        known = dict(re.findall(source + r":([^=]+)=([^,}]*)", said))
        return all(known.get(name) == (None if value is None else str(value)) for name, value in settings.items())

    told = [node for node in cluster.nodes.values() if node.process.poll() is None and (whom == ALL or node.id == 1)]
    wait_for(lambda: all(map(knows, told)), "the brokers to know of %s" % settings)


def ago(ms):
    return int(time.time() * 1000) - ms


def offer(node, topic, value=b"x", keys=(None,), at=None, acks=1):
    """One batch; yields its error code, once the node knows that it leads."""
    batch = MemoryRecordsBuilder(2, 0, MEGABYTE)
    for key in keys:
        batch.append(at or ago(0), key, value)
    batch.close()

    def answer():
        error = produce(node, topic, bytes(batch.buffer()), 7, acks)
        return error not in (UNKNOWN_TOPIC, NOT_LEADER) and [error]

    return wait_for(answer, "the leader of " + topic)[0]


def write(node, topic, *what, **how):
    assert offer(node, topic, *what, **how) == 0


def segments(node, topic):
    return settled_segments(pathlib.Path(node.disks[0], topic + "-0"))


def bases(node, topic):
    return [int(path.stem) for path in segments(node, topic)]


def last_batch(node, topic):
    """As it is stored."""
    return list(iter(MemoryRecords(segments(node, topic)[-1].read_bytes()).next_batch, None))[-1]


def single(clusters, **settings):
    cluster = clusters(nodes=1, **PATIENT, **settings)
    return cluster, cluster.nodes[1]


# ---- what is taken in ----


def test_the_largest_batch_goes_by_the_topic_then_the_broker_then_the_cluster(clusters):
    cluster = clusters(nodes=2, **PATIENT)
    cluster.place("first", "1")
    cluster.place("second", "2")
    cluster.place("own", "1", "max.message.bytes=3000")

    def largest():
        return [max(size for size in (500, 1500, 2500, 3500) if fits(cluster.nodes[number], topic, size))
                for number, topic in ((1, "first"), (2, "second"), (1, "own"))]

    def fits(node, topic, size):
        error = offer(node, topic, bytes(size))
        assert error in (0, MESSAGE_TOO_LARGE)
        return not error

    assert largest() == [3500, 3500, 2500]
    alter(cluster, ONE, message_max_bytes=2000)
    assert largest() == [1500, 3500, 2500]
    alter(cluster, ALL, message_max_bytes=1000)
    assert largest() == [1500, 500, 2500]
    alter(cluster, ONE, message_max_bytes=None)
    assert largest() == [500, 500, 2500]
    alter(cluster, ALL, message_max_bytes=None)
    assert largest() == [3500, 3500, 2500]


def test_the_replicas_that_a_write_needs(clusters):
    cluster = clusters(nodes=2, **PATIENT)
    leader = cluster.nodes[2]
    cluster.place("t", "2:1")
    assert cluster.nodes[1].stop() == 0
    wait_for(lambda: cluster.partition("t")["isr"] == [2], "the leader to be alone")
    write(leader, "t", acks=-1)
    alter(cluster, ALL, min_insync_replicas=2)
    assert offer(leader, "t", acks=-1) == NOT_ENOUGH_REPLICAS
    alter(cluster, ALL, min_insync_replicas=1)
    write(leader, "t", acks=-1)


def test_which_times_are_taken_and_whose(clusters):
    cluster, node = single(clusters)
    cluster.create("t")

    def errors():
        return [offer(node, "t", at=ago(hours * HOUR_MS)) for hours in (3, 0, -3)]

    assert errors() == [0, 0, INVALID_TIMESTAMP]
    alter(cluster, ALL, log_message_timestamp_before_max_ms=2 * HOUR_MS)
    assert errors() == [INVALID_TIMESTAMP, 0, INVALID_TIMESTAMP]
    alter(cluster, ONE, log_message_timestamp_after_max_ms=4 * HOUR_MS)
    assert errors() == [INVALID_TIMESTAMP, 0, 0]
    sent = ago(HOUR_MS)
    write(node, "t", at=sent)
    assert (last_batch(node, "t").timestamp_type, last_batch(node, "t").max_timestamp) == (0, sent)
    alter(cluster, ALL, log_message_timestamp_type="LogAppendTime")
    write(node, "t", at=sent)
    assert last_batch(node, "t").timestamp_type == 1 and last_batch(node, "t").max_timestamp > ago(HOUR_MS // 2)


def test_how_batches_are_packed(clusters):
    cluster, node = single(clusters)
    cluster.create("t")
    words = pathlib.Path("/usr/share/dict/words").read_bytes()[:50000]

    def stored():
        """(codec, size)"""
        before = segments(node, "t")[0].stat().st_size
        write(node, "t", words)
        return last_batch(node, "t").compression_type, segments(node, "t")[0].stat().st_size - before

    write(node, "t")
    assert stored()[0] == 0
    for whom, codec, number, quick, thorough in (ALL, "gzip", 1, 1, 9), (ALL, "lz4", 3, 9, 12), (ONE, "zstd", 4, -5, 9):
        level = "compression_%s_level" % codec
        alter(cluster, whom, compression_type=codec, **{level: quick})
        loose = stored()
        alter(cluster, whom, **{level: thorough})
        tight = stored()
        assert loose[0] == tight[0] == number and tight[1] < loose[1]


# ---- segments ----


def test_segments_end_by_size_and_go_by_size(clusters):
    cluster, node = single(clusters, log_retention_check_interval_ms=20)
    cluster.create("t")
    cluster.create("witness", retention_bytes=0)
    for _ in range(2):
        write(node, "t", bytes(600000))
    assert bases(node, "t") == [0]
    alter(cluster, ONE, log_segment_bytes=MEGABYTE)
    for _ in range(3):
        write(node, "t", bytes(600000))
    write(node, "witness")
    wait_for(lambda: bases(node, "witness") == [1], "retention to have had its turn")
    assert bases(node, "t") == [0, 2, 3, 4]
    alter(cluster, ALL, log_retention_bytes=MEGABYTE)
    wait_for(lambda: bases(node, "t") == [3, 4], "the first segments to go")


def test_segments_end_by_time(clusters):
    """The age of a segment goes by the times of its records."""
    cluster, node = single(clusters)
    cluster.create("t")
    begin = ago(24 * HOUR_MS)
    for hour in 0, 2:
        write(node, "t", at=begin + hour * HOUR_MS)
    assert bases(node, "t") == [0]
    alter(cluster, ALL, log_roll_ms=3 * HOUR_MS)
    for hour in 3, 4, 5, 8:
        write(node, "t", at=begin + hour * HOUR_MS)
    assert bases(node, "t") == [0, 3, 5]
    alter(cluster, ONE, log_roll_jitter_ms=3 * HOUR_MS)  # A millisecond of it is enough.
    write(node, "t", at=begin + 11 * HOUR_MS)
    assert bases(node, "t") == [0, 3, 5, 6]


def test_how_dense_an_index_is_and_how_large(clusters):
    """Only a full index shows here: it ends its segment."""
    cluster, node = single(clusters)
    cluster.create("t")

    def new_segments():
        before = len(segments(node, "t"))
        for _ in range(20):
            write(node, "t")
        return len(segments(node, "t")) - before

    write(node, "t")
    alter(cluster, ALL, log_index_size_max_bytes=4 * 8)
    assert new_segments() == 0
    alter(cluster, ONE, log_index_interval_bytes=1)
    assert new_segments() == 4
    alter(cluster, ALL, log_index_size_max_bytes=None)
    assert new_segments() == 0


def test_room_is_taken_ahead(clusters):
    cluster, node = single(clusters)
    cluster.create("t")

    def spare():
        write(node, "t", bytes(500000))
        status = os.stat(segments(node, "t")[0])
        return status.st_blocks * 512 - status.st_size

    assert spare() < 100000
    alter(cluster, ONE, log_preallocate="true")
    assert spare() > 900000


def test_how_long_deleted_files_stay(clusters):
    cluster, node = single(clusters, log_retention_check_interval_ms=20, log_segment_delete_delay_ms=HOUR_MS)
    for topic in "before", "after":
        cluster.create(topic, retention_bytes=0)
    cluster.create("witness", retention_bytes=0, file_delete_delay_ms=0)

    def delete(topic):
        write(node, topic)
        wait_for(lambda: bases(node, topic) == [1], "the segment to be deleted")

    def is_there(topic):
        return pathlib.Path(node.disks[0], topic + "-0", "%020d.log.deleted" % 0).exists()

    delete("before")
    delete("witness")  # Once a second all deleted files get their time.
    wait_for(lambda: not is_there("witness"), "the file of the witness to go")
    alter(cluster, ALL, log_segment_delete_delay_ms=0)
    delete("after")
    wait_for(lambda: not is_there("after"), "the file to go")
    assert is_there("before")


@pytest.mark.parametrize("whom, setting", [(ONE, "log_flush_interval_messages"), (ALL, "log_flush_interval_ms")],
                         ids=["messages", "ms"])
def test_when_records_get_to_disk(clusters, whom, setting):
    cluster, node = single(clusters, log_write_caching="true", replica_high_watermark_checkpoint_interval_ms=20)
    cluster.create("t")
    cluster.create("witness", flush_messages=2)
    checkpoint = pathlib.Path(node.disks[0], "recovery-point-offset-checkpoint")

    def is_flushed(topic, end):
        return checkpoint.exists() and "\n%s 0 %d\n" % (topic, end) in checkpoint.read_text()

    write(node, "t", keys=[None] * 3)
    write(node, "witness", keys=[None] * 2)
    wait_for(lambda: is_flushed("witness", 2), "a checkpoint")
    assert is_flushed("t", 0)
    alter(cluster, whom, **{setting: 2})
    write(node, "t", keys=[None] * 3)
    wait_for(lambda: is_flushed("t", 6), "the records to be flushed")


# ---- compaction ----

_ticks = itertools.count()


def write_versions(node, topic, count=3, value=b"x", keys=(b"k",)):
    """Batches of two hours ago, each later than all before."""
    for _ in range(count):
        write(node, topic, value, keys, at=ago(2 * HOUR_MS) + 10 * next(_ticks))


Pass = collections.namedtuple("Pass", "to ms")


def passes(node, topic):
    return [Pass(int(to), int(ms)) for to, ms in re.findall(r'compacted a partition" topic=%s .* to=(\d+) .* ms=(\d+) ' % topic, node.log())]


def wait_compacted(node, topic):
    """Up to the segment that is written to."""
    end = bases(node, topic)[-1]
    wait_for(lambda: any(done.to == end for done in passes(node, topic)), "the compaction of " + topic)


def with_witness(clusters, **settings):
    cluster, node = single(clusters, **EAGER, **settings)
    cluster.create("witness", **COMPACTED, min_cleanable_dirty_ratio=0, min_compaction_lag_ms=0)
    return cluster, node


def is_passed_over(node, topic):
    """The witness is compacted twice, since it may have come first."""
    for _ in range(2):
        write_versions(node, "witness")
        wait_compacted(node, "witness")
    return not passes(node, topic)


def offsets(cluster, topic):
    return [offset for offset, _ in read_all(cluster, topic, fetch_wait_max_ms=10)[0]]


def test_topics_begin_to_be_compacted(clusters):
    cluster, node = with_witness(clusters)
    cluster.create("t", segment_ms=1)
    cluster.create("keyless")
    write(node, "keyless")
    write_versions(node, "t", 4)
    assert is_passed_over(node, "t")
    alter(cluster, ALL, log_cleanup_policy="compact")
    assert offer(node, "keyless") == INVALID_RECORD
    wait_compacted(node, "t")
    assert offsets(cluster, "t") == [2, 3]


@pytest.mark.parametrize("whom, before, after", [
    (ONE, {"log_cleaner_min_cleanable_ratio": 1}, {"log_cleaner_min_cleanable_ratio": 0.5}),
    (ALL, {"log_cleaner_min_cleanable_ratio": 1}, {"log_cleaner_max_compaction_lag_ms": HOUR_MS}),
    (ALL, {"log_cleaner_min_compaction_lag_ms": 3 * HOUR_MS}, {"log_cleaner_min_compaction_lag_ms": HOUR_MS}),
], ids=["ratio", "max-lag", "min-lag"])
def test_when_a_log_is_due(clusters, whom, before, after):
    cluster, node = with_witness(clusters, **before)
    cluster.create("t", **COMPACTED)
    write_versions(node, "t", 4)
    assert is_passed_over(node, "t")
    alter(cluster, whom, **after)
    wait_compacted(node, "t")
    assert offsets(cluster, "t") == [2, 3]


def test_how_long_tombstones_stay(clusters):
    """The pass that first sees one decides."""
    cluster, node = single(clusters, **EAGER)
    for topic in "before", "after":
        cluster.create(topic, **COMPACTED, min_cleanable_dirty_ratio=0)

    def is_gone(topic):
        write_versions(node, topic, 2)
        wait_compacted(node, topic)
        return 0 not in offsets(cluster, topic)

    write_versions(node, "before", 1, None, [b"deleted"])
    assert not is_gone("before") and not is_gone("before")
    alter(cluster, ALL, log_cleaner_delete_retention_ms=0)
    write_versions(node, "after", 1, None, [b"deleted"])
    wait_for(lambda: is_gone("after"), "the tombstone to go")


@pytest.mark.parametrize("whom, before, after", [
    (ONE, {**EAGER, "log_cleaner_threads": 0}, {"log_cleaner_threads": 1}),
    (ALL, {"log_cleaner_backoff_ms": HOUR_MS}, EAGER),
], ids=["threads", "backoff"])
def test_a_cleaner_that_rests_is_woken(clusters, whom, before, after):
    cluster, node = single(clusters, **before)
    cluster.create("t", **COMPACTED, min_cleanable_dirty_ratio=0)
    write_versions(node, "t", 4)
    assert offsets(cluster, "t") == [0, 1, 2, 3]
    alter(cluster, whom, **after)
    wait_compacted(node, "t")
    write_versions(node, "t")  # Any change makes it look once.
    wait_compacted(node, "t")
    assert offsets(cluster, "t") == [5, 6]


def test_how_many_keys_a_pass_takes_on(clusters):
    cluster, node = single(clusters, **EAGER, log_cleaner_threads=0)
    topics = ["t%d" % number for number in range(3)]
    for topic in topics:
        cluster.create(topic, **COMPACTED, min_cleanable_dirty_ratio=0)

    def passes_needed(topic, **settings):
        """For 200 keys, all of which are there before the cleaner begins."""
        for batch in range(11):
            write_versions(node, topic, 1, keys=[b"%d.%d" % (batch, key) for key in range(20)])
        alter(cluster, ONE, **settings)
        alter(cluster, ONE, log_cleaner_threads=1)
        wait_compacted(node, topic)
        alter(cluster, ONE, log_cleaner_threads=None)
        return len(passes(node, topic))

    assert passes_needed(topics[0], log_cleaner_dedupe_buffer_size=MEGABYTE) == 1
    assert passes_needed(topics[1], log_cleaner_io_buffer_load_factor=0.002) > 1
    assert passes_needed(topics[2], log_cleaner_dedupe_buffer_size=None) == 1


def test_how_fast_a_pass_may_be(clusters):
    """A quarter of a second for reading one batch. How fast it is without a limit depends on the machine."""
    cluster, node = single(clusters, **EAGER)
    cluster.create("t", **COMPACTED)
    alter(cluster, ALL, log_cleaner_io_max_bytes_per_second=200000)
    write_versions(node, "t", 2, bytes(50000))
    wait_compacted(node, "t")
    assert passes(node, "t")[0].ms >= 240
