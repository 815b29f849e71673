"""The life of a log, as stock clients see it."""
import os
import pathlib
import shutil
import signal
import struct
import time

import confluent_kafka
import pytest
from kafka.record import MemoryRecordsBuilder

from support.clients import Writer, ask, committed_offsets, delete_records, lines_of, read_all, text
from support.cluster import GUARD_S, PATIENT, wait_for
from support.compaction import QUICK, read_keyed, state_of, wait_compacted
from support.segments import settled_segments
from support.wire_numbers import crc32c


def test_a_compacted_topic_keeps_the_last_value_of_each_key(clusters):
    cluster = clusters(**QUICK)
    cluster.create("t", cleanup_policy="compact", segment_bytes=50000)
    writer = Writer(cluster, "t", batch_size=16000)
    last = {}
    for i in range(20000):
        key = "k%d" % (i * 7919 % 100)
        last[key] = None if i > 19900 and i % 3 == 0 else "%d" % i
        writer.write(last[key], key=key)
    offsets = {value.decode(): offset for _, offset, value in writer.finish() if value is not None}
    wait_compacted(cluster, "t", 15000)
    found = read_keyed(cluster, "t")
    assert len(found) < 20000 - 15000 + len(last) + 1
    assert all(value is None or offsets[value] == offset for offset, _, value in found)
    assert state_of(found) == last
    cluster.leader("t").stop()
    assert state_of(read_keyed(cluster, "t")) == last


def test_compaction_knows_which_transactions_were_aborted(clusters):
    cluster = clusters(**QUICK)
    cluster.create("t", cleanup_policy="compact", segment_bytes=10000)
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "x"})
    producer.init_transactions(GUARD_S)
    committed = {}
    for i in range(120):
        producer.begin_transaction()
        written = {"k%d" % (i * j % 50): "%d.%d" % (i, j) for j in range(20)}
        for key, value in written.items():
            producer.produce("t", value, key)
        producer.flush(GUARD_S)
        if i % 3:
            producer.commit_transaction(GUARD_S)
            committed.update(written)
        else:
            producer.abort_transaction(GUARD_S)
    wait_compacted(cluster, "t", 1000)

    def wait_committed():
        """A commit is answered when it is decided, and shows a moment later."""
        wait_for(lambda: state_of(read_keyed(cluster, "t", isolation_level="read_committed")) == committed, "what was committed")

    wait_committed()
    # What is compacted has no trace of the others, whoever reads it.
    last = {offset for offset, _, _ in read_keyed(cluster, "t", isolation_level="read_committed")}
    assert all(offset in last for offset, _, _ in read_keyed(cluster, "t", isolation_level="read_uncommitted")
               if offset < 1000)
    # Nor does a new leader forget the producer.
    cluster.leader("t").kill()
    producer.begin_transaction()
    producer.produce("t", "last", "k0")
    producer.commit_transaction(GUARD_S)
    committed["k0"] = "last"
    wait_committed()


def test_committed_offsets_survive_compaction_and_a_crash_of_all(clusters):
    cluster = clusters(**QUICK, offsets_topic_num_partitions=1, offsets_topic_segment_bytes=10000)
    cluster.create("t", partitions=4)
    consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "g"})
    committed_offsets(consumer, [confluent_kafka.TopicPartition("t", 0)])  # There is a coordinator now.
    for i in range(600):
        consumer.commit(offsets=[confluent_kafka.TopicPartition("t", i % 4, i)], asynchronous=False)
    wait_compacted(cluster, "__consumer_offsets", 300)
    for node in cluster.nodes.values():
        node.kill()
    for node in cluster.nodes.values():
        node.start()
    cluster.wait_ready()
    found = committed_offsets(consumer, [confluent_kafka.TopicPartition("t", p) for p in range(4)])
    assert [part.offset for part in found] == [596, 597, 598, 599]
    consumer.close()


REQUEST_TIMED_OUT, OFFSET_OUT_OF_RANGE, INVALID_TOPIC, POLICY_VIOLATION = 7, 1, 17, 44
INVALID_TIMESTAMP, HOUR_MS = 32, 3600000


def noted_on_disk(cluster, topic, checkpoint):
    """What a restart would find of each replica in this file, or nothing: it is written every now and then."""
    offsets = []
    for node in cluster.nodes.values():
        path = os.path.join(node.disks[0], checkpoint)
        if os.path.exists(path):
            with open(path) as file:
                offsets += [int(line.split()[2]) for line in file if line.split()[:1] == [topic]]
    return offsets


def starts_on_disk(cluster, topic):
    return noted_on_disk(cluster, topic, "log-start-offset-checkpoint")


def test_records_are_deleted_on_all_replicas_or_not_yet(clusters):
    cluster = clusters(**PATIENT)
    cluster.create("t")
    cluster.create("compacted", cleanup_policy="compact")
    writer = Writer(cluster, "t")
    for i in range(100):
        writer.write("%d" % i)
    writer.finish()
    leader = cluster.leader("t")
    assert delete_records(leader, "t", 30) == (0, 30)
    assert read_all(cluster, "t")[0][0][0] == 30
    assert delete_records(leader, "t", 101)[0] == OFFSET_OUT_OF_RANGE
    assert delete_records(cluster.leader("compacted"), "compacted", 0)[0] == POLICY_VIOLATION
    follower = next(node for node in cluster.nodes.values() if node is not leader)
    follower.signal(signal.SIGSTOP)
    assert delete_records(leader, "t", 60, timeout_ms=300) == (REQUEST_TIMED_OUT, 30)
    assert read_all(cluster, "t")[0][0][0] == 60
    follower.signal(signal.SIGCONT)
    assert delete_records(leader, "t", -1) == (0, 100)
    wait_for(lambda: starts_on_disk(cluster, "t") == [100] * 3, "the checkpoints")
    # Whoever leads after a crash of all of them shows nothing of it.
    for node in cluster.nodes.values():
        node.kill()
    for node in cluster.nodes.values():
        node.start()
    cluster.wait_ready()
    writer = Writer(cluster, "t")
    writer.write("new")
    assert writer.finish() == [(0, 100, b"new")]
    assert read_all(cluster, "t")[0] == [(100, b"new")]


def test_a_wrong_digit_in_a_checkpoint_neither_deletes_records_nor_brings_any_back(cluster):
    cluster.create("t")
    writer = Writer(cluster, "t")
    for i in range(100):
        writer.write("%d" % i)
    kept = [(offset, value) for _, offset, value in writer.finish()][30:]
    assert delete_records(cluster.leader("t"), "t", 30) == (0, 30)
    for node in cluster.nodes.values():
        node.stop()
    for node in cluster.nodes.values():  # Whoever will lead.
        with open(os.path.join(node.disks[0], "log-start-offset-checkpoint"), "r+") as file:
            file.seek(file.read().index("\nt 0 30\n"))
            file.write("\nt 0 70\n")
        node.start()
    cluster.wait_ready()
    assert read_all(cluster, "t")[0] == kept
    assert all("checkpoint file is corrupt" in node.log() for node in cluster.nodes.values())


def test_old_records_go_everywhere_by_time_and_by_size(clusters):
    cluster = clusters(log_retention_check_interval_ms=100)
    cluster.create("by-time", retention_ms=3600000)
    cluster.create("by-size", retention_bytes=3000, segment_bytes=1000)
    now = int(time.time() * 1000)
    old = now - 3601000
    writer = Writer(cluster, "by-time")
    for i in range(10):
        writer.write("old", timestamp=old)
    writer.finish()
    wait_for(lambda: cluster.partition("by-time") and read_all(cluster, "by-time")[0] == [], "the time to come")
    writer.write("new", timestamp=now)
    assert writer.finish()[-1][1] == 10
    writer = Writer(cluster, "by-size", batch_num_messages=1)
    for i in range(100):
        writer.write("%0100d" % i)
    written = [(offset, value) for _, offset, value in writer.finish()]
    batch = 61 + 7 + 100  # What one record takes, a byte or two more or less. A segment has five of them.

    def left():
        """Once all replicas have let the first segments go."""
        found = read_all(cluster, "by-size")[0]
        return found if len(found) * batch < 4000 and starts_on_disk(cluster, "by-size") == [found[0][0]] * 3 else None

    # kcat jumps to the end when records go while it reads them.
    wait_for(lambda: (100 - cluster.ask("topic", "offsets", "by-size")[0]["earliest"]) * batch < 4000, "the leader to let them go")
    found = wait_for(left, "the first segments to go")
    assert found == written[found[0][0]:] and len(found) * (batch + 5) >= 3000
    wait_for(lambda: starts_on_disk(cluster, "by-time") == [10] * 3, "the old records to go everywhere")


def test_records_get_to_disk_by_number_and_by_time(cluster):
    cluster.create("by-number", write_caching="true", flush_messages=40)
    cluster.create("by-time", write_caching="true", flush_ms=100)
    cluster.create("neither", write_caching="true")
    for topic in ("neither", "by-number", "by-time"):
        writer = Writer(cluster, topic, batch_num_messages=1)
        for i in range(100):
            writer.write("%d" % i)
        writer.finish()

    def flushed(topic):
        return noted_on_disk(cluster, topic, "recovery-point-offset-checkpoint")

    wait_for(lambda: flushed("by-time") == [100] * 3 and min(flushed("by-number"), default=0) > 60, "the checkpoints")
    assert flushed("neither") == [0] * 3


def test_the_broker_compresses_as_hard_as_it_is_told(clusters):
    cluster = clusters(nodes=1)
    with open("/usr/share/dict/words") as file:
        words = file.read(50000).replace("\n", " ")
    for codec, quick, thorough in (("gzip", 1, 9), ("lz4", 9, 12), ("zstd", -5, 19)):
        size = {}
        for level in (quick, thorough):
            topic = "%s%d" % (codec, level)
            cluster.create(topic, compression_type=codec, **{"compression_%s_level" % codec: level})
            writer = Writer(cluster, topic)
            writer.write(words)
            writer.finish()
            size[level] = os.path.getsize("%s/%s-0/%020d.log" % (cluster.nodes[1].disks[0], topic, 0))
            assert read_all(cluster, topic)[0] == [(0, words.encode())]
        assert 0 < size[thorough] < size[quick] < 50000


def test_a_replica_may_have_to_begin_in_the_middle_of_a_batch(clusters):
    cluster = clusters(**PATIENT)
    cluster.create("t")
    writer = Writer(cluster, "t", linger_ms=500)
    for i in range(10):
        writer.write(b"%d" % i)
    writer.finish()
    leader = cluster.leader("t")
    assert delete_records(leader, "t", 5) == (0, 5)
    follower = next(node for node in cluster.nodes.values() if node is not leader)
    follower.kill()
    shutil.rmtree(os.path.join(follower.disks[0], "t-0"))
    follower.start()
    cluster.wait_in_sync("t")
    assert read_all(cluster, "t")[0] == [(i, b"%d" % i) for i in range(5, 10)]


def test_room_that_was_taken_ahead_is_given_back_with_the_segment(clusters):
    def spare(topic):
        """Of its first segment."""
        status = os.stat(os.path.join(cluster.nodes[1].disks[0], topic + "-0", "%020d.log" % 0))
        return status.st_blocks * 512 - status.st_size

    cluster = clusters(nodes=1)
    cluster.create("usual")
    cluster.create("ahead", preallocate="true", segment_ms=60000)
    now_ms, value = int(time.time() * 1000), b"x" * 500000
    writers = {topic: Writer(cluster, topic) for topic in ("usual", "ahead")}
    for writer in writers.values():
        writer.write(value, timestamp=now_ms)
        writer.finish()
    assert spare("usual") < 100000 and spare("ahead") > 400000
    writers["ahead"].write(b"next", timestamp=now_ms + 120000)
    writers["ahead"].finish()
    wait_for(lambda: spare("ahead") < 100000, "the room to be given back")
    assert read_all(cluster, "ahead")[0] == [(0, value), (1, b"next")]


def batch_at(timestamps, magic=2):
    batch = MemoryRecordsBuilder(magic, 0, 100000)
    for timestamp in timestamps:
        batch.append(timestamp, None, b"value")
    batch.close()
    return bytes(batch.buffer())


@pytest.mark.parametrize("magic", [0, 1, 2])
def test_a_log_of_an_old_format_is_refused_and_left_as_it_is(clusters, magic):
    """Format 2 shows that nothing else is wrong with what is put there."""
    cluster = clusters(nodes=1)
    node = cluster.nodes[1]
    for topic in "old", "other":
        cluster.create(topic)
        cluster.cairn("produce", topic, text="value\n" * 3)
    assert node.stop() == 0
    segment = pathlib.Path(node.disks[0], "old-0", "%020d.log" % 0)
    segment.write_bytes(batch_at([int(time.time() * 1000)] * 3, magic))

    def files():
        return {path.name: path.read_bytes() for path in segment.parent.iterdir()}

    before, records = files(), [(offset, b"value") for offset in range(3)]
    node.start()
    wait_for(node.answers, "it to let clients in")
    cluster.leader("other")
    assert read_all(cluster, "other")[0] == records
    if magic == 2:
        assert read_all(cluster, "old")[0] == records and "format v0 or v1" not in node.log()
        return
    wait_for(lambda: cluster.partition("old")["leader"] == -1, "it to be offline")
    assert node.stop() == 0
    line = next(line for line in node.log().splitlines() if "format v0 or v1" in line)
    assert str(segment) in line and "copy the records to a new topic" in line
    assert files() == before


def refusal(cluster, topic, value, timestamp=0, **settings):
    """What librdkafka says about a record; '' if it is taken."""
    writer = Writer(cluster, topic, **settings)
    writer.write(value, timestamp=timestamp)
    assert writer.producer.flush(GUARD_S) == 0
    return "".join(writer.failed)


def test_a_batch_has_to_fit_after_it_was_packed_anew(clusters):
    cluster = clusters(nodes=1)
    value = os.urandom(10000).hex()  # gzip and zstd make about half of it; lz4 finds nothing that repeats.
    for codec, fits in ("producer", True), ("zstd", True), ("lz4", False), ("uncompressed", False):
        cluster.create(codec, compression_type=codec, max_message_bytes=15000)
        said = refusal(cluster, codec, value, compression_type="gzip")
        assert said == "" if fits else "MSG_SIZE_TOO_LARGE" in said
        assert read_all(cluster, codec)[0] == ([(0, value.encode())] if fits else [])


def test_records_that_are_too_old_are_named_and_their_batch_is_refused(clusters):
    cluster = clusters(nodes=1)
    cluster.create("usual")
    cluster.create("t", message_timestamp_before_max_ms=2 * HOUR_MS)
    recent, old = (int(time.time() * 1000) - hours * HOUR_MS for hours in (1, 3))
    assert refusal(cluster, "usual", "old", old) == refusal(cluster, "t", "recent", recent) == ""
    assert "INVALID_TIMESTAMP" in refusal(cluster, "t", "old", old)
    # KIP-467 takes version 8, which the clients at hand do not send.
    batch = batch_at([recent, old, recent, old, recent])
    head = struct.pack(">i", 1) + text("t") + struct.pack(">ii", 1, 0)
    answer = ask(cluster.nodes[1], 0, 8, struct.pack(">hhi", -1, 1, GUARD_S * 1000) + head + struct.pack(">i", len(batch)) + batch)
    why = text("the timestamp is out of range; see message.timestamp.before.max.ms and message.timestamp.after.max.ms")
    assert answer.startswith(head + struct.pack(">h", INVALID_TIMESTAMP))
    assert answer.endswith(struct.pack(">ii", 2, 1) + why + struct.pack(">i", 3) + why + why + bytes(4))
    assert read_all(cluster, "t")[0] == [(0, b"recent")]


def test_jitter_lets_partitions_begin_new_segments_at_different_times(clusters):
    cluster = clusters(nodes=1)
    begin_ms = int(time.time() * 1000) - 24 * HOUR_MS

    def second_segments(topic, **config):
        """Their first offsets, which count hours: the age of a segment goes by the times of records."""
        cluster.create(topic, partitions=12, segment_ms=20 * HOUR_MS, **config)
        writer = Writer(cluster, topic, batch_num_messages=1)
        for hour in range(22):
            for partition in range(12):
                writer.write("x", partition=partition, timestamp=begin_ms + hour * HOUR_MS)
        writer.finish()
        return {int(settled_segments("%s/%s-%d" % (cluster.nodes[1].disks[0], topic, partition))[1].stem)
                for partition in range(12)}

    assert second_segments("usual") == {21}
    hours = second_segments("jitter", segment_jitter_ms=10 * HOUR_MS)
    assert len(hours) > 1 and hours <= set(range(11, 22))


def test_all_replicas_store_the_time_of_the_leader_and_the_codec_of_the_topic(clusters):
    cluster = clusters(min_insync_replicas=3, **PATIENT)
    append_time, value = 8, b"x" * 1000
    stored = {"producer": [0, 1], "uncompressed": [0, 0], "gzip": [1, 1], "snappy": [2, 2], "lz4": [3, 3], "zstd": [4, 4]}
    for topic in stored:
        cluster.create(topic, compression_type=topic, message_timestamp_type="LogAppendTime")
    writers = {topic: [Writer(cluster, topic, compression_type=sent) for sent in ("none", "gzip")] for topic in stored}
    for topic, codecs in stored.items():
        began = int(time.time() * 1000)
        for writer in writers[topic]:
            writer.producer.list_topics(topic, GUARD_S)  # By itself it asks once a second.
            writer.write(value, timestamp=5)
            writer.finish()
        ended, times = time.time() * 1000, []
        rest, *others = (pathlib.Path(node.disks[0], topic + "-0", "%020d.log" % 0).read_bytes() for node in cluster.nodes.values())
        assert others == [rest, rest]
        for codec in codecs:
            size, checksum, attributes, latest = struct.unpack_from(">8xi5xIh12xq", rest)
            batch, rest = rest[:12 + size], rest[12 + size:]
            assert attributes == append_time | codec and began <= latest <= ended
            assert checksum == crc32c(batch[21:]) and (value in batch) == (codec == 0)
            times.append(latest)
        assert not rest
        assert lines_of(cluster, topic, "%T %s", fetch_wait_max_ms=10) == ["%d %s" % (ms, value.decode()) for ms in times]
