"""Disks that cannot be read, or are not there any more."""
import concurrent.futures
import contextlib
import glob
import os
import resource
import shutil
import signal
import socket
import struct
import time

import pytest
from kafka.protocol.fetch import FetchResponse

from support.bad_disk import break_disk, mend_disk
from support.clients import Writer, ask, check_complete, commit, delete_records, kcat, metric, move_replica, text
from support.cluster import GUARD_S, PATIENT, wait_for
from support.disks import home_of, layer, write_to_all  # noqa: F401
from support.segments import settle_replicas

STORAGE_ERROR = 56


def begin(clusters, layer, replicas, **settings):
    """On the first node "t" has the second disk to itself."""
    cluster = clusters(disks=2, environment=layer, log_scrub_interval_ms=-1, **PATIENT, **settings)
    cluster.place("other", "1", "min.insync.replicas=1")
    cluster.place("t", replicas, "segment.bytes=10000")
    writer = Writer(cluster, "t", batch_num_messages=20)
    write_to_all(writer, 1, 2000, "before")
    writer.finish()
    settle_replicas(cluster, "t")
    assert os.path.isdir(cluster.nodes[1].disks[1] + "/t-0")
    return cluster, cluster.nodes[1], writer


def forget_all(cluster, node):
    assert node.stop() == 0
    node.start()
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    cluster.cairn("kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions")
    wait_for(lambda: cluster.leader("t") is node, "it to lead again")


def alone(cluster, node, read):
    """What `read` yields when the disk has hung under it, while the node has served somebody else."""
    break_disk(node.disks[1], "cold")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            reader = pool.submit(read)
            wait_for(lambda: os.path.exists(node.disks[1] + ".fault.waits"), "the read")
            other = Writer(cluster, "other")
            other.write("meanwhile")
            check_complete(cluster, "other", other)
            assert not reader.done()
        finally:
            mend_disk(node.disks[1])
        return reader.result()


@pytest.fixture
def settings():
    return {}


@pytest.fixture(params=["unindexed", "indexed"])
def old(clusters, layer, request, settings):
    """A cluster and its node that has not written "t" in this life."""
    cluster, node, writer = begin(clusters, layer, "1:2:3", offsets_topic_num_partitions=1, share_coordinator_state_topic_num_partitions=1,
                                  **settings)
    forget_all(cluster, node)
    if request.param == "indexed":
        check_complete(cluster, "t", writer)
    return cluster, node


def test_a_consumer_waits_alone_for_a_read_that_hangs(old):
    said = alone(*old, lambda: kcat(old[0], "-C", "-t", "t", "-o", 300, "-e", "-q"))
    assert said.split() == ["before-%d" % number for number in range(300, 2000)]


@pytest.mark.parametrize("when", [1, -3])
def test_who_looks_for_a_time_waits_alone(old, when):
    cluster, node = old
    said = alone(cluster, node, lambda: cluster.cairn("kafka-get-offsets", "--topic", "t", "--time", when))
    times = [int(word) for word in kcat(cluster, "-C", "-t", "t", "-e", "-q", "-f", "%T ").split()]
    assert said.split() == ["t:0:%d" % (0 if when > 0 else times.index(max(times)))]


@pytest.mark.parametrize("reset", ["earliest", "by_duration:P1D"])
def test_a_share_group_waits_alone(old, reset):
    cluster, node = old
    cluster.cairn("config", "set", "cordoned.log.dirs=" + node.disks[1], "--broker", 1)  # For what coordinators write.
    cluster.cairn("config", "set", "share.auto.offset.reset=" + reset, "--group", "g")
    said = alone(cluster, node, lambda: cluster.cairn("kafka-console-share-consumer", "--topic", "t", "--group", "g", "--max-messages", 2000))
    assert said.split() == ["before-%d" % number for number in range(2000)]


@pytest.mark.parametrize("settings", [{"log_retention_ms": -1, "log_retention_check_interval_ms": 100}])
def test_retention_waits_alone(old):
    cluster, node = old

    def expire():
        cluster.cairn("config", "set", "retention.ms=1", "--topic", "t")
        wait_for(lambda: not os.path.exists(node.disks[1] + "/t-0/%020d.log" % 0), "retention")

    alone(cluster, node, expire)
    wait_for(lambda: cluster.cairn("kafka-get-offsets", "--topic", "t", "--time", -2).split() == ["t:0:2000"], "the last segment to roll")


def test_compaction_waits_alone(clusters, layer):
    cluster, node, _ = begin(clusters, layer, "1:2:3", log_retention_ms=-1, log_cleaner_backoff_ms=100)
    forget_all(cluster, node)

    def compact():
        cluster.cairn("config", "set", "cleanup.policy=compact", "min.compaction.lag.ms=1", "--topic", "t")
        wait_for(lambda: "compacted a partition" in node.log(), "compaction")

    alone(cluster, node, compact)


def test_scrubbing_waits_alone_for_where_a_log_starts(clusters, layer):
    cluster, node, _ = begin(clusters, layer, "1:2:3")
    assert delete_records(node, "t", 100) == (0, 100)
    forget_all(cluster, node)

    def scrub():
        cluster.cairn("config", "set", "log.scrub.interval.ms=3600000", "--broker", 1)
        cluster.place("new", "1")  # It would look at its settings within a minute.
        wait_for(lambda: metric(node, "cairn_log_scrubbed_bytes_total") > 20000, "scrubbing")

    alone(cluster, node, scrub)


def offset_at(node, timestamp):
    """ListOffsets: error and offset."""
    answer = ask(node, 2, 1, struct.pack(">ii", -1, 1) + text("t") + struct.pack(">iiq", 1, 0, timestamp))
    return struct.unpack(">h8xq", answer[-18:])


def test_a_search_gives_up_on_a_disk_that_hangs(clusters, layer):
    cluster, node, _ = begin(clusters, layer, "1:2:3")
    forget_all(cluster, node)
    break_disk(node.disks[1], "cold")
    assert offset_at(node, 1) == (STORAGE_ERROR, -1)
    mend_disk(node.disks[1])
    wait_for(lambda: offset_at(node, 1) == (0, 0), "the disk to answer")


def test_a_search_waits_alone_although_one_has_lacked_descriptors(clusters, layer):
    cluster, node, _ = begin(clusters, layer, "1:2:3")
    forget_all(cluster, node)
    search = struct.pack(">hhihii", 2, 1, 7, -1, -1, 1) + text("t") + struct.pack(">iiq", 1, 0, 1)
    with socket.create_connection((node.host, node.port), GUARD_S) as connection:
        ask(node, 18, 0, b"")  # Who came before has been let in then.
        limits = resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        connection.sendall(struct.pack(">i", len(search)) + search)
        assert struct.unpack(">h16x", connection.recv(100)[-18:]) == (STORAGE_ERROR,)
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, limits)
    time.sleep(1.1)  # For a second it sends no other helper.
    assert alone(cluster, node, lambda: cluster.cairn("kafka-get-offsets", "--topic", "t", "--time", 1)).split() == ["t:0:0"]


@pytest.fixture
def lone(clusters):
    """A node with the only replica of "t", unread as yet, and its first segment. The records have the times 10, 20, ..."""
    cluster = clusters(nodes=1, log_scrub_interval_ms=-1, log_retention_ms=-1, **PATIENT)
    cluster.create("t", segment_bytes=100000)
    writer = Writer(cluster, "t", batch_num_messages=1)
    for offset in range(200):
        writer.write(bytes(1000), timestamp=10 * offset + 10)
    writer.finish()
    forget_all(cluster, cluster.nodes[1])
    return cluster.nodes[1], "%s/t-0/%020d" % (cluster.nodes[1].disks[0], 0)


def test_many_who_look_into_a_segment_that_is_gone_are_all_answered(lone):
    node, segment = lone
    os.remove(segment + ".log")
    with concurrent.futures.ThreadPoolExecutor(500) as pool:
        node.signal(signal.SIGSTOP)  # So that they come at once.
        answers = pool.map(lambda timestamp: offset_at(node, timestamp), range(500))
        node.signal(signal.SIGCONT)
        assert set(answers) == {(STORAGE_ERROR, -1)}
    assert wait_for(lambda: node.log().count("cannot scan a log for corrupt records"), "a complaint") == 1


def test_no_search_passes_over_damage_when_the_index_is_lost_too(lone):
    node, segment = lone
    with open(segment + ".log", "r+b") as file:
        file.seek(30000)
        file.write(bytes(2000))
    os.remove(segment + ".timeindex")
    assert [offset_at(node, 600) for _ in range(3)] == [(STORAGE_ERROR, -1)] * 3
    assert offset_at(node, 100) == (0, 9) and offset_at(node, 1500) == (0, 149)


def test_a_move_waits_alone(old):
    cluster, node = old

    def move():
        move_replica(node, "t", node.disks[0])
        wait_for(lambda: not os.path.exists(node.disks[1] + "/t-0"), "the move")

    alone(cluster, node, move)
    assert home_of(node, "t") == node.disks[0] and bytes_of(node) == bytes_of(cluster.nodes[2])


def test_a_coordinator_that_loads_waits_alone(clusters, layer):
    cluster = clusters(disks=2, environment=layer, log_scrub_interval_ms=-1, **PATIENT)
    node = cluster.nodes[1]
    cluster.place("other", "1", "min.insync.replicas=1")
    cluster.place("__consumer_offsets", "1:2:3", "cleanup.policy=compact")
    wait_for(lambda: commit(node, "g", "", -1, "other") == 0, "a commit")
    assert node.stop() == 0
    node.start()
    cluster.wait_ready()
    cluster.wait_in_sync("__consumer_offsets")

    def take_over():
        cluster.cairn("kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions")
        wait_for(lambda: commit(node, "g", "", -1, "other") == 0, "it to have loaded")

    alone(cluster, node, take_over)


def test_a_disk_that_removes_nothing_holds_up_no_other(clusters, layer):
    cluster = clusters(nodes=1, disks=2, environment=layer, log_segment_delete_delay_ms=0)
    good, bad = cluster.nodes[1].disks
    cluster.create("t", partitions=40)  # More than there are helpers.
    break_disk(bad, "remove")
    cluster.cairn("topic", "delete", "t", "--permanent")
    wait_for(lambda: os.path.exists(bad + ".fault.waits") and not glob.glob(good + "/t-*"), "the good one to be empty")
    mend_disk(bad)


def test_an_answer_that_has_waited_for_the_disk_keeps_its_order(clusters):
    """Sarama forgets the first part of a topic that stands in it twice."""
    cluster = clusters(nodes=1)
    for topic in "ab":
        cluster.create(topic, partitions=2, segment_bytes=10000)
        writer = Writer(cluster, topic, batch_num_messages=20)
        write_to_all(writer, 1, 2000, "old")
        writer.finish()
    assert cluster.nodes[1].stop() == 0
    cluster.start()
    topics = b"".join(text(topic) + struct.pack(">iiqiiqi", 2, 0, 0, 1000, 1, 0, 1000) for topic in "ab")
    answer = FetchResponse[4].decode(ask(cluster.nodes[1], 1, 4, struct.pack(">iiiibi", -1, 0, 1, 10000, 0, 2) + topics))
    assert [(topic, [part[0] for part in parts]) for topic, parts in answer.topics] == [("a", [0, 1]), ("b", [0, 1])]


def test_a_consumer_gets_from_another_replica_what_cannot_be_read(clusters, layer):
    cluster, node, writer = begin(clusters, layer, "1:2:3")
    forget_all(cluster, node)
    break_disk(node.disks[1], "unreadable")
    assert len(kcat(cluster, "-C", "-t", "t", "-c", 2000, "-q").split()) == 2000
    assert "the log directory has failed" in node.log()
    check_complete(cluster, "t", writer)


@pytest.mark.parametrize("replicas", ["1:2:3", "2:1:3"])
def test_a_disk_that_is_unmounted_has_failed(clusters, layer, replicas):
    cluster, node, writer = begin(clusters, layer, replicas)
    os.rename(node.disks[1], node.disks[1] + ".away")
    os.mkdir(node.disks[1])
    write_to_all(writer, 1, 2000, "after")
    wait_for(lambda: cluster.partition("t")["offline"] == [1], "its replica to be offline")
    check_complete(cluster, "t", writer)


def test_records_that_cannot_be_sent_come_from_another_replica(clusters, layer):
    cluster, node, _ = begin(clusters, layer, "1:2:3")
    cluster.cairn("config", "set", "segment.bytes=10000000", "--topic", "t")
    cluster.cairn("produce", "t", text="x" * 500000 + "\n")  # What is small is not sent from its file.
    break_disk(node.disks[1], "mute")
    assert len(kcat(cluster, "-C", "-t", "t", "-c", 2001, "-q").split()) == 2001
    assert "the log directory has failed" in node.log()


def test_that_a_disk_is_gone_is_seen_while_nothing_is_written(clusters, layer):
    cluster, node, _ = begin(clusters, layer, "1:2:3")
    os.rename(node.disks[1], node.disks[1] + ".away")
    wait_for(lambda: cluster.partition("t")["offline"] == [1], "its replica to be offline")


@pytest.mark.parametrize("replicas, whole", [("1:2:3", True), ("1:2:3", False), ("2:1:3", True)])
def test_a_log_that_is_removed_while_it_is_open_is_fetched_anew_after_a_restart(clusters, layer, replicas, whole):
    cluster, node, writer = begin(clusters, layer, replicas)
    cluster.cairn("config", "set", "segment.bytes=10000000", "--topic", "t")  # No roll is to find it out.
    if whole:
        os.rename(node.disks[1] + "/t-0", cluster.directory + "/t-0")
        shutil.rmtree(cluster.directory + "/t-0")
    else:
        os.remove(max(glob.glob(node.disks[1] + "/t-0/*.log")))
    writer.write("after")
    wait_for(lambda: cluster.partition("t")["offline"] == [1], "its replica to be offline")
    assert "a log segment in use was deleted externally" in node.log()
    node.stop()
    node.start()
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    check_complete(cluster, "t", writer)
    settle_replicas(cluster, "t")
    assert bytes_of(node) == bytes_of(cluster.nodes[2])


def bytes_of(node):
    return b"".join(open(path, "rb").read() for disk in node.disks for path in sorted(glob.glob(disk + "/t-0/*.log")))


@pytest.mark.parametrize("files", ["log", "*"])
def test_an_old_segment_that_is_removed_under_a_broker_comes_back(clusters, layer, files):
    cluster, node, writer = begin(clusters, layer, "1:2:3")
    forget_all(cluster, node)
    for path in glob.glob(sorted(glob.glob(node.disks[1] + "/t-0/*.log"))[1][:-3] + files):
        os.remove(path)
    assert len(kcat(cluster, "-C", "-t", "t", "-c", 2000, "-q").split()) == 2000
    check_complete(cluster, "t", writer)
    assert bytes_of(node) == bytes_of(cluster.nodes[2])


def test_who_looks_for_a_time_gets_what_was_removed(clusters, layer):
    cluster, node, _ = begin(clusters, layer, "1:2:3", offsets_topic_num_partitions=1, share_coordinator_state_topic_num_partitions=1)
    forget_all(cluster, node)
    for path in glob.glob(node.disks[1] + "/t-0/%020d.*" % 0):
        os.remove(path)
    cluster.cairn("config", "set", "share.auto.offset.reset=by_duration:P1D", "--group", "g")
    assert cluster.cairn("kafka-console-share-consumer", "--topic", "t", "--group", "g", "--max-messages", 1).split() == ["before-0"]


def test_a_segment_that_was_removed_does_not_pass_for_compacted_after_a_restart(clusters):
    cluster = clusters(log_cleaner_backoff_ms=100, log_scrub_interval_ms=-1, **PATIENT)
    cluster.place("t", "1:2:3", "segment.bytes=2000", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01")
    node, writer = cluster.nodes[1], Writer(cluster, "t")
    for key in range(10):
        writer.write("%0800d" % key, key=str(key))
        writer.finish()
    wait_for(lambda: " to=8 " in node.log(), "compaction")
    forget_all(cluster, node)
    assert cluster.nodes[3].stop() == 0  # Too few are left for it to be fetched anew at once.
    for path in glob.glob(node.disks[0] + "/t-0/%020d.*" % 2):
        os.remove(path)
    assert kcat(cluster, "-C", "-t", "t", "-c", 10, "-q", "-f", "%k") == "0123456789"
    node.stop()
    cluster.nodes[3].start()
    node.start(log_scrub_interval_ms=100)
    cluster.wait_ready()
    wait_for(lambda: "fetching a corrupt replica again" in node.log(), "it to begin anew")
    cluster.wait_in_sync("t")
    wait_for(lambda: b"%0800d" % 2 in bytes_of(node), "the records to be back")


def test_who_mends_his_log_waits_for_the_disks_of_the_others(clusters, layer):
    cluster, node, _ = begin(clusters, layer, "1:2:3")
    for other in cluster.nodes[2], cluster.nodes[3]:
        assert other.stop() == 0
        other.start()
        cluster.wait_ready()
        cluster.wait_in_sync("t")
    forget_all(cluster, node)
    os.remove(sorted(glob.glob(node.disks[1] + "/t-0/*.log"))[1])
    assert len(kcat(cluster, "-C", "-t", "t", "-c", 2000, "-q").split()) == 2000
    assert "no other replica can supply" not in node.log()


def test_a_node_does_not_end_in_order_when_a_log_has_gone_that_it_has_written(clusters):
    cluster = clusters(nodes=1)
    cluster.create("t")
    node = cluster.nodes[1]
    kcat(cluster, "-P", "-t", "t", text="lost")
    os.rename(node.disks[0] + "/t-0", cluster.directory + "/t-0")
    assert node.stop() == 1 and "level=error" in node.log()
    cluster.start()


def test_a_roll_does_not_hide_that_a_log_was_removed(clusters, layer):
    cluster, node, writer = begin(clusters, layer, "1:2:3")
    os.remove(max(glob.glob(node.disks[1] + "/t-0/*.log")))
    write_to_all(writer, 1, 2000, "after")
    wait_for(lambda: cluster.partition("t")["offline"] == [1], "its replica to be offline")
    check_complete(cluster, "t", writer)


@pytest.mark.parametrize("files", ["log", "*"])
def test_retention_gets_past_a_segment_that_was_removed(clusters, layer, files):
    cluster, node, _ = begin(clusters, layer, "1:2:3", log_retention_ms=-1, log_retention_check_interval_ms=100)
    forget_all(cluster, node)
    for path in glob.glob(sorted(glob.glob(node.disks[1] + "/t-0/*.log"))[1][:-3] + files):
        os.remove(path)
    cluster.cairn("config", "set", "retention.ms=1", "--topic", "t")
    wait_for(lambda: [path[-8:] for path in glob.glob(node.directory + "/*/t-0/*.log")] == ["2000.log"], "retention")


def metadata_files(node, ending):
    return glob.glob("%s/__cluster_metadata-0/*.%s" % (node.disks[0], ending))


def tidy_up(cluster, ending):
    """As a job does that takes them for the logs of some program."""
    for node in cluster.nodes.values():
        for path in metadata_files(node, ending):
            with contextlib.suppress(FileNotFoundError):
                os.remove(path)


def topics_of(cluster):
    return {row["topic"] for row in cluster.ask("topic", "list")}


@pytest.mark.parametrize("crash", [False, True])
def test_the_metadata_log_is_put_back_when_it_is_removed_on_all_nodes(clusters, crash):
    cluster = clusters(**PATIENT)
    cluster.create("before")
    tidy_up(cluster, "log")
    cluster.create("after")
    for node in cluster.nodes.values():
        if crash:
            wait_for(lambda: "restored it from the open file" in node.log(), "it to be missed")
            node.kill()
        else:
            node.process.terminate()
    assert crash or [node.process.wait() for node in cluster.nodes.values()] == [0] * 3
    assert topics_of(cluster.start()) == {"before", "after"}


@pytest.mark.parametrize("ending", ["log", "checkpoint"])
def test_a_snapshot_and_the_empty_log_behind_it_come_back(clusters, ending):
    cluster = clusters(nodes=1, metadata_log_max_record_bytes_between_snapshots=1, **PATIENT)
    node = cluster.nodes[1]
    cluster.create("t")
    wait_for(lambda: len(metadata_files(node, "log")) == len(metadata_files(node, "checkpoint")) == 1, "a snapshot")
    tidy_up(cluster, ending)
    wait_for(lambda: metadata_files(node, ending), "it to be back")
    wait_for(lambda: all(os.path.exists(path[:-5] + "log") for path in metadata_files(node, "index")), "the rest of its segment to go")
    node.kill()
    assert topics_of(cluster.start()) == {"t"}


def test_a_snapshot_stands_in_for_a_removed_log_that_has_no_room(clusters, layer):
    cluster = clusters(nodes=1, environment=layer, **PATIENT)
    node = cluster.nodes[1]
    cluster.create("t")
    for number in range(100):
        cluster.cairn("config", "set", "leader.replication.throttled.replicas=" + ",".join("%d:%d" % (at, number) for at in range(3000)), "--topic", "t")
    break_disk(node.disks[0], "bounded 1")
    wait_for(lambda: "a disk is full" in node.log(), "the ballast to go")
    tidy_up(cluster, "log")
    wait_for(lambda: "repaired corrupt metadata" in node.log(), "a snapshot")
    mend_disk(node.disks[0])
    tidy_up(cluster, "checkpoint")  # That too, in the last moment.
    assert node.stop() == 0
    assert topics_of(cluster.start()) == {"t"}


def test_a_node_ends_when_the_directory_of_its_metadata_is_removed(clusters):
    node = clusters(nodes=1).nodes[1]
    os.rename(node.disks[0] + "/__cluster_metadata-0", node.directory + "/away")
    assert wait_for(node.process.poll, "its end") == 1 and "level=error" in node.log()
    node.process = None
