"""Disks fail under living brokers (bad_disk.c says how)."""
import glob
import itertools
import os
import shutil
from pathlib import Path

import confluent_kafka
import pytest

from support.bad_disk import break_disk, failing_disks, mend_disk
from support.clients import Writer, ask, check_complete, delete_records, describe_dirs, kcat, move_replica, packed, read_all
from support.cluster import GUARD_S, wait_for
from support.disks import home_of, layer, partitions_on, write_to_all  # noqa: F401
from support.power_failure import drop_journal

REPLICA_NOT_AVAILABLE, INVALID_REPLICA_ASSIGNMENT, KAFKA_STORAGE_ERROR = 9, 39, 56


@pytest.mark.parametrize("fault", ["eio", "sync"])
def test_a_broker_lives_on_without_one_of_its_disks(clusters, layer, fault):
    cluster = clusters(disks=2, environment=layer)
    cluster.create("t", partitions=6, flush_messages=1)
    cluster.wait_in_sync("t")
    node = cluster.nodes[1]
    lost = partitions_on(node.disks[1], "t")
    assert 0 < len(lost) < 6
    writer = Writer(cluster, "t")
    write_to_all(writer, 6, 600, "before")
    break_disk(node.disks[1], fault)
    write_to_all(writer, 6, 600, "after")
    writer.finish()

    def state():
        return {row["partition"]: (row["leader"] == 1, 1 in row["isr"], 1 in row["offline"])
                for row in cluster.ask("topic", "describe", "t")}

    wait_for(lambda: all(state()[p] == (False, False, True) for p in lost), "others to take over")
    assert all(in_isr and not offline for p, (_, in_isr, offline) in state().items() if p not in lost)
    assert node.process.poll() is None
    assert node.log().count("the log directory has failed; its replicas are offline") == 1
    assert "offline: %s" % node.disks[1] in node.get("/readyz?verbose")
    check_complete(cluster, "t", writer, 6)

    # It starts without that disk, too, and takes the replicas back once it is mended.
    node.stop()
    # The sync that failed can have been one of a log, or that of a checkpoint. Of a log without records it is no loss.
    notes = [Path(node.disks[1], "t-%d" % partition, ".syncing") for partition in lost]
    in_doubt = fault == "sync" and any(note.exists() and int.from_bytes(note.read_bytes(), "big") > 1 for note in notes)
    break_disk(node.disks[1], "eio")
    node.start()
    cluster.wait_ready()
    wait_for(lambda: all(in_isr != (p in lost) for p, (_, in_isr, _) in state().items()), "the other replicas")
    assert all(state()[p][2] for p in lost)
    node.stop()
    mend_disk(node.disks[1])
    node.start()
    cluster.wait_in_sync("t")
    assert not any(offline for _, _, offline in state().values())
    # What a sync failed to bring to the disk stands in the page cache as if nothing had happened.
    assert not in_doubt or "an earlier fsync was not confirmed" in node.log()
    check_complete(cluster, "t", writer, 6)


def test_a_disk_that_does_not_answer_holds_up_no_other(clusters, layer):
    cluster = clusters(1, disks=2, environment=layer)
    cluster.create("t", partitions=20, flush_messages=1)
    cluster.create("old", partitions=2)
    disk = cluster.nodes[1].disks[1]
    stuck = partitions_on(disk, "t")
    assert 4 < len(stuck) < 20
    break_disk(disk, "hang")
    waiting = Writer(cluster, "t", acks=1, enable_idempotence=False)
    for partition in stuck:  # Here, and not yet on the platter.
        waiting.write("hers", partition=partition)
    waiting.finish()
    others = Writer(cluster, "t")
    for partition in set(range(20)) - stuck:
        others.write("ours", partition=partition)
    others.finish()
    # The metadata is elsewhere, too, and a new name needs nothing from that disk.
    cluster.cairn("topic", "delete", "old")
    cluster.create("new", partitions=2)
    node = cluster.nodes[1]
    wait_for(lambda: 'msg="a log flush is stalled, and records are waiting for it; check the disk" dir=%s ' % disk in node.log(), "a word of it")
    mend_disk(disk)
    writer = Writer(cluster, "t")
    write_to_all(writer, 20, 20, "after")
    writer.finish()


def test_a_follower_whose_disk_does_not_answer_goes_on_with_the_others(clusters, layer):
    # Nobody is taken out of the ISR for being late, so that each record needs all three.
    cluster = clusters(disks=2, environment=layer, replica_lag_time_max_ms=GUARD_S * 2000, min_insync_replicas=3)
    cluster.create("t", partitions=12, flush_messages=1)
    cluster.wait_in_sync("t")
    disk = cluster.nodes[1].disks[1]
    stuck = partitions_on(disk, "t")
    assert 0 < len(stuck) < 12
    break_disk(disk, "hang")
    waiting = Writer(cluster, "t")
    for partition in stuck:
        waiting.write("hers", partition=partition)
    for _ in range(3):  # After the first time it has those that it cannot flush.
        others = Writer(cluster, "t")
        for partition in set(range(12)) - stuck:
            others.write("ours", partition=partition)
        others.finish()
    assert not waiting.acknowledged
    mend_disk(disk)
    waiting.finish()


def test_a_node_ends_without_a_disk_that_does_not_answer(clusters, layer):
    cluster = clusters(1, disks=2, environment=layer)
    cluster.create("t", partitions=4)
    node = cluster.nodes[1]
    writer = Writer(cluster, "t")
    write_to_all(writer, 4, 40, "x")
    writer.finish()
    break_disk(node.disks[1], "hang")
    assert node.stop() == 0
    assert [os.path.exists(os.path.join(disk, ".kafka_cleanshutdown")) for disk in node.disks] == [True, False]
    told = [line for line in node.log().splitlines() if "stalled log directory" in line]
    assert len(told) == 1 and "dir=" + node.disks[1] in told[0], told
    mend_disk(node.disks[1])
    node.start()
    cluster.wait_ready()
    check_complete(cluster, "t", writer, 4)


def test_what_lies_on_a_failed_disk_is_not_begun_anew_elsewhere(clusters, layer):
    cluster = clusters(nodes=1, disks=2, environment=layer)
    cluster.create("t", partitions=2)
    node = cluster.nodes[1]
    lost, = partitions_on(node.disks[1], "t")
    writer = Writer(cluster, "t")
    write_to_all(writer, 2, 100, "x")
    expected = writer.finish()
    node.stop()
    break_disk(node.disks[1], "eio")
    node.start()
    cluster.wait_ready()
    assert len(kcat(cluster, "-C", "-t", "t", "-p", 1 - lost, "-e", "-q").splitlines()) == 50
    wait_for(lambda: cluster.partition("t", lost)["leader"] == -1, "the controller to know")
    assert partitions_on(node.disks[0], "t") == {1 - lost}
    node.stop()
    mend_disk(node.disks[1])
    node.start()
    cluster.wait_ready()
    wait_for(lambda: cluster.partition("t", lost)["leader"] == 1, "its return")
    assert sum(map(len, read_all(cluster, "t", 2).values())) == len(expected)


def test_a_broker_ends_with_the_disk_of_its_metadata(clusters, layer):
    cluster = clusters(disks=2, environment=layer)
    cluster.create("t", partitions=3)
    writer = Writer(cluster, "t")
    write_to_all(writer, 3, 300, "before")
    node = cluster.nodes[2]
    break_disk(node.disks[0], "eio")
    write_to_all(writer, 3, 300, "after")
    cluster.create("u")  # Whoever leads the quorum: there is metadata to be written.
    assert node.process.wait(GUARD_S) == 1
    ends = [line for line in node.log().splitlines() if "shutting down " in line]
    assert len(ends) == 1 and node.disks[0] in ends[0]
    mend_disk(node.disks[0])
    node.start()
    cluster.wait_in_sync("t")
    check_complete(cluster, "t", writer, 3)


def refused(cluster, topic, partition=0):
    """The error with which a write comes to nothing for now."""
    errors = []
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "retries": 0})
    producer.produce(topic, "refused", partition=partition, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(GUARD_S) == 0
    return errors[0] and errors[0].name()


def test_a_full_disk_refuses_records_and_nothing_else(clusters, layer):
    cluster = clusters(nodes=1, environment=layer)
    cluster.create("t", segment_bytes=1000, file_delete_delay_ms=0)
    node = cluster.nodes[1]
    writer = Writer(cluster, "t", batch_num_messages=10)
    write_to_all(writer, 1, 100, "before")
    writer.finish()
    break_disk(node.disks[0], "little")
    wait_for(lambda: "a disk is full" in node.log(), "the broker to look")
    assert refused(cluster, "t") == "KAFKA_STORAGE_ERROR"
    check_complete(cluster, "t", writer)
    cluster.create("u")  # There is room for metadata.
    assert delete_records(node, "t", 50) == (0, 50)
    write_to_all(writer, 1, 100, "after")  # They wait in the producer.
    mend_disk(node.disks[0])
    expected = [(offset, value) for _, offset, value in writer.finish()]
    assert read_all(cluster, "t")[0] == expected[50:]


def test_others_take_over_what_is_on_a_full_disk(clusters, layer):
    cluster = clusters(environment=layer)
    cluster.create("t", partitions=3)
    cluster.wait_in_sync("t")
    writer = Writer(cluster, "t")
    node = cluster.nodes[1]
    write_to_all(writer, 3, 300, "before")
    break_disk(node.disks[0], "little")
    wait_for(lambda: all(1 not in row["isr"] for row in cluster.ask("topic", "describe", "t")), "others to take over")
    assert all(row["offline"] == [] for row in cluster.ask("topic", "describe", "t")), "it can still be read"
    write_to_all(writer, 3, 300, "after")
    writer.finish()  # Nobody waits for room.
    mend_disk(node.disks[0])
    cluster.wait_in_sync("t")
    check_complete(cluster, "t", writer, 3)


def test_a_disk_without_any_room(clusters, layer):
    cluster = clusters(nodes=1, disks=2, environment=layer)
    cluster.create("t", partitions=2, segment_bytes=2000)
    node = cluster.nodes[1]
    full, = partitions_on(node.disks[1], "t")
    writer = Writer(cluster, "t", batch_num_messages=10)
    write_to_all(writer, 2, 200, "before")
    writer.finish()
    break_disk(node.disks[1], "full")
    assert refused(cluster, "t", full) == "KAFKA_STORAGE_ERROR"
    assert refused(cluster, "t", full) == "KAFKA_STORAGE_ERROR"  # Half of it fits, or nothing.
    for end in (node.stop, node.kill):
        check_complete(cluster, "t", writer, 2)
        end()
        node.start()
        cluster.wait_ready()
    cluster.cairn("config", "set", "cordoned.log.dirs=" + node.disks[0], "--broker", 1)
    cluster.create("v", partitions=2)  # They have no place yet.
    mend_disk(node.disks[1])
    write_to_all(writer, 2, 200, "after")
    check_complete(cluster, "t", writer, 2)
    newcomer = Writer(cluster, "v")
    write_to_all(newcomer, 2, 20, "new")
    check_complete(cluster, "v", newcomer, 2)


LOG_DIR_NOT_FOUND, UNKNOWN_TOPIC_OR_PARTITION = 57, 3


def test_replicas_move_between_disks_under_load(clusters):
    cluster = clusters(disks=2, log_segment_delete_delay_ms=0)
    cluster.create("t", segment_bytes=100000)
    writer = Writer(cluster, "t", batch_size=50000)
    write_to_all(writer, 1, 20000, "x" * 100)
    assert move_replica(cluster.nodes[1], "t", "/nowhere") == LOG_DIR_NOT_FOUND
    assert move_replica(cluster.nodes[1], "nothing", cluster.nodes[1].disks[0]) == UNKNOWN_TOPIC_OR_PARTITION
    for turn in range(3):
        for node in cluster.nodes.values():
            home = home_of(node, "t")
            other = next(disk for disk in node.disks if disk != home)
            assert move_replica(node, "t", other) == 0
            for i in range(200):
                writer.write("%d-%d-%d" % (turn, node.id, i))
            if turn == 1:
                node.kill()  # At whatever point it is; the move goes on afterwards.
                node.start()
                cluster.wait_ready()
            wait_for(lambda: list(describe_dirs(node, "t")) == [other] and partitions_on(other, "t") and not partitions_on(home, "t"),
                     "the move")
            assert not describe_dirs(node, "t")[other][2]
    cluster.wait_in_sync("t")
    for node in cluster.nodes.values():  # Each of them has it all.
        check_complete(cluster, "t", writer)
        cluster.leader("t").stop()
        for other in cluster.nodes.values():
            if other.process.poll() is not None:
                other.start()
        cluster.wait_ready()
        cluster.wait_in_sync("t")


def test_a_move_that_is_under_way_shows_and_can_be_called_back(clusters):
    rate = "replica.alter.log.dirs.io.max.bytes.per.second"
    cluster = clusters(nodes=1, disks=2)
    cluster.create("t", segment_bytes=2000)
    node = cluster.nodes[1]
    writer = Writer(cluster, "t", batch_num_messages=10)
    write_to_all(writer, 1, 1000, "x")
    writer.finish()
    home = home_of(node, "t")
    other = next(disk for disk in node.disks if disk != home)
    size = describe_dirs(node, "t")[home][0]
    cluster.cairn("config", "set", rate + "=1", "--broker", 1)  # One piece is copied, and no more for half an hour.
    assert move_replica(node, "t", other) == 0
    wait_for(lambda: describe_dirs(node, "t")[other][0] > 0, "the first piece")
    there = describe_dirs(node, "t")
    assert there[home] == (size, 0, False) and there[other][0] <= 2000 and 0 < there[other][1] < 1000 and there[other][2]
    assert move_replica(node, "t", home) == 0
    assert describe_dirs(node, "t") == {home: (size, 0, False)}
    assert move_replica(node, "t", other) == 0
    assert describe_dirs(node, "t") == {home: (size, 0, False), other: (0, 1000, True)}
    cluster.cairn("config", "unset", rate, "--broker", 1)
    wait_for(lambda: describe_dirs(node, "t") == {other: (size, 0, False)}, "the move")
    check_complete(cluster, "t", writer)


def test_a_move_to_a_full_disk_is_given_up(clusters, layer):
    cluster = clusters(nodes=1, disks=2, environment=layer)
    cluster.create("t")
    node = cluster.nodes[1]
    writer = Writer(cluster, "t")
    write_to_all(writer, 1, 1000, "x")
    writer.finish()
    before = describe_dirs(node, "t")
    other = next(disk for disk in node.disks if disk != home_of(node, "t"))
    break_disk(other, "little")
    wait_for(lambda: "a disk is full" in node.log(), "the broker to look")
    assert move_replica(node, "t", other) == 0
    wait_for(lambda: "cannot move a replica to another log directory; it stays in the current one" in node.log(), "the move to end")
    assert describe_dirs(node, "t") == before
    check_complete(cluster, "t", writer)


def test_of_two_logs_the_one_that_knows_more_stays(clusters):
    """A crash at the end of a move leaves both, and an old disk that comes back has its own."""
    cluster = clusters(nodes=1, disks=2)
    cluster.create("t")
    node = cluster.nodes[1]
    writer = Writer(cluster, "t")
    for old_one in node.disks:
        write_to_all(writer, 1, 50, "x")
        writer.finish()
        node.kill()
        home = home_of(node, "t")
        spare = os.path.join(node.directory, "spare")
        shutil.copytree(os.path.join(home, "t-0"), spare)
        node.start()
        cluster.wait_ready()
        write_to_all(writer, 1, 50, "y")
        writer.finish()
        node.kill()
        if home == old_one:  # Whichever of them is found first.
            os.rename(os.path.join(home, "t-0"), os.path.join(node.disks[home == node.disks[0]], "t-0"))
        os.rename(spare, os.path.join(old_one, "t-0"))
        drop_journal(node)  # It would give the old log the records that it lacks.
        node.start()
        cluster.wait_ready()
        check_complete(cluster, "t", writer)
        assert partitions_on(old_one, "t") == set()


def test_an_old_duplicate_does_not_replace_a_log_that_was_found_after_a_renamed_copy(clusters):
    cluster = clusters(nodes=1, disks=3)
    node = cluster.nodes[1]
    first, home, last = map(Path, node.disks)
    cluster.create("t", partitions=3)
    cluster.cairn("topic", "offsets", "t")
    log, = home.glob("t-?")
    index = log.name[-1]
    cluster.cairn("produce", "t", "--partition", index, text="one\n")
    old = shutil.copytree(log, Path(node.directory, "old"))
    cluster.cairn("produce", "t", "--partition", index, text="two\n")
    assert node.stop() == 0

    shutil.copytree(old, first / f"copy-{index}")
    shutil.copytree(old, last / log.name)
    node.start()
    cluster.wait_ready()

    assert log.exists() and not (last / log.name).exists()
    assert cluster.cairn("consume", "t", "--until-end").split() == ["one", "two"]


def test_a_replica_that_is_gone_after_a_clean_shutdown_is_named_in_the_log(clusters):
    cluster = clusters(nodes=1)
    node = cluster.nodes[1]
    for topic in "gone", "kept":
        cluster.create(topic)
        cluster.cairn("produce", topic, text="one\n")
    assert node.stop() == 0

    shutil.rmtree(Path(node.disks[0], "gone-0"))
    node.start()
    cluster.wait_ready()

    line, = (line for line in node.log().splitlines() if "had records at the last shutdown is missing" in line)
    assert "level=error" in line and "replica=gone-0" in line


@pytest.mark.parametrize("lost", [True, False])
def test_a_new_disk_takes_nothing_from_the_others(clusters, lost):
    """Its broker was the last one in sync. If it led, the others would cut their logs to nothing."""
    cluster = clusters(min_insync_replicas=1, controller_quorum_auto_join_enable="true")
    cluster.create("t", replicas=2)
    last = cluster.leader("t")
    other = cluster.nodes[next(id for id in cluster.partition("t")["replicas"] if id != last.id)]
    writer = Writer(cluster, "t")
    write_to_all(writer, 1, 100, "before")
    writer.finish()
    other.kill()
    wait_for(lambda: cluster.partition("t")["isr"] == [last.id], "the other one to be missed")
    write_to_all(writer, 1, 0 if lost else 100, "after")
    writer.finish()
    last.kill()
    os.rename(last.disks[0], last.disks[0] + ".away")
    last.start()
    other.start()
    cluster.wait_ready()
    assert cluster.partition("t")["leader"] == -1
    if lost:
        cluster.cairn("kafka-leader-election", "--election-type", "unclean", "--topic", "t", "--partition", 0)
    else:  # It was not mounted.
        last.kill()
        shutil.rmtree(last.disks[0])
        os.rename(last.disks[0] + ".away", last.disks[0])
        last.start()
    assert cluster.leader("t") is (other if lost else last)
    check_complete(cluster, "t", writer)
    cluster.wait_in_sync("t")


def test_cordoned_directories_get_no_new_replicas(clusters):
    """KIP-1066: first one directory, then the whole broker; what is there stays where it is."""
    cluster = clusters(disks=2)
    cluster.create("old", partitions=4, replicas=3)
    node = cluster.nodes[1]
    kept, closed = node.disks
    broker = ["--broker", 1]
    before = partitions_on(closed, "old")
    assert len(before) == 2
    complaint = cluster.cairn("config", "set", "cordoned.log.dirs=/nowhere", *broker, status=1)
    assert "must be entries of log.dirs" in complaint, complaint

    cluster.cairn("config", "set", "cordoned.log.dirs=" + closed, *broker)
    cluster.create("new", partitions=6, replicas=3)
    assert partitions_on(kept, "new") == set(range(6)) and partitions_on(closed, "new") == set()
    assert partitions_on(closed, "old") == before
    assert move_replica(node, "new", closed) == INVALID_REPLICA_ASSIGNMENT

    names = ("try-%d" % i for i in itertools.count())

    def finds_three():
        return cluster.run("topic", "create", next(names), "--replication-factor", 3).returncode == 0

    cluster.cairn("config", "set", "cordoned.log.dirs=*", *broker)
    wait_for(lambda: not finds_three(), "the controller to know")
    for life in range(2):
        cluster.create("two-%d" % life, partitions=4, replicas=2)
        assert all(1 not in row["replicas"] for row in cluster.ask("topic", "describe", "two-%d" % life))
        node.stop()
        node.start()
        cluster.wait_ready()

    cluster.cairn("config", "set", "cordoned.log.dirs=", *broker)
    wait_for(finds_three, "it to be open again")
    assert move_replica(node, "new", closed) == 0


def cordon(cluster, node, disk):
    cluster.cairn("config", "set", "cordoned.log.dirs=" + disk, "--broker", node.id)
    wait_for(lambda: move_replica(node, "none", disk) == INVALID_REPLICA_ASSIGNMENT, "the cordon")


def too_large_to_move_soon(cluster, node):
    """The topic "t", on that node only. Yields the disk where it lies, and the other one."""
    cluster.cairn("config", "set", "replica.alter.log.dirs.io.max.bytes.per.second=1000", "--broker", node.id)
    cluster.place("t", str(node.id))
    cluster.cairn("produce", "t", text=("x" * 100000 + "\n") * 50)
    home = home_of(node, "t")
    other, = set(node.disks) - {home}
    return home, other


@pytest.mark.parametrize("before", ["nothing", "cordon", "restart"])
def test_a_move_that_is_called_off_stays_so_after_a_restart(clusters, before):
    cluster = clusters(nodes=1, disks=2)
    node = cluster.nodes[1]
    home, other = too_large_to_move_soon(cluster, node)
    assert move_replica(node, "t", other) == 0 and other in describe_dirs(node, "t")
    if before == "cordon":
        cordon(cluster, node, home)
    if before == "restart":
        node.kill()
        cluster.start()
        assert other in describe_dirs(node, "t")
    assert move_replica(node, "t", home) == 0
    node.kill()
    cluster.start()
    assert list(describe_dirs(node, "t")) == [home]


def test_a_move_outlasts_a_start_that_finds_no_quorum(clusters):
    cluster = clusters(nodes=2, disks=2)
    node = cluster.nodes[1]
    _, other = too_large_to_move_soon(cluster, node)
    assert move_replica(node, "t", other) == 0
    for each in cluster.nodes.values():
        each.kill()
    half, = glob.glob(other + "/t-0.*-future")
    node.start()
    wait_for(lambda: not glob.glob(half + "/*") and not glob.glob(other + "/*-delete"), "the room to be given back")
    node.stop()
    cluster.start()
    assert other in describe_dirs(node, "t")


def test_a_move_that_cannot_begin_is_no_success(clusters, layer):
    cluster = clusters(nodes=1, disks=2, environment=layer)
    node = cluster.nodes[1]
    home, other = too_large_to_move_soon(cluster, node)
    break_disk(other, "full")
    assert move_replica(node, "t", other) == KAFKA_STORAGE_ERROR
    assert list(describe_dirs(node, "t")) == [home]


def test_a_cordon_goes_before_an_older_wish_for_a_directory(clusters):
    cluster = clusters(nodes=2, disks=2)
    node = cluster.nodes[2]
    cluster.place("t", "1")
    wait_for(lambda: move_replica(node, "t", node.disks[1]) == REPLICA_NOT_AVAILABLE, "the wish to be noted")
    cordon(cluster, node, node.disks[1])
    cluster.move("t", 2)
    assert list(wait_for(lambda: describe_dirs(node, "t"), "the replica")) == [node.disks[0]]


def test_cordoned_directories_are_described_as_such(clusters):
    cluster = clusters(nodes=1, disks=2)
    node = cluster.nodes[1]

    def cordoned():
        """DescribeLogDirs 5 for no topics: the flag stands behind a directory's name, an empty list and two sizes."""
        answer = ask(node, 35, 5, b"\0" + packed([]) + b"\0")
        return [answer.split(disk.encode() + packed([]))[1][16] for disk in node.disks]

    assert cordoned() == [0, 0]
    for value, flags in (node.disks[1], [0, 1]), ("*", [1, 1]), ("", [0, 0]):
        cluster.cairn("config", "set", "cordoned.log.dirs=" + value, "--broker", 1)
        wait_for(lambda: cordoned() == flags, "the flags %s" % flags)


def test_who_gets_one_new_disk_of_two_takes_nothing_from_the_others(clusters, tmp_path):
    cluster = clusters(disks=2, environment=failing_disks(str(tmp_path)), min_insync_replicas=1)
    first, second = cluster.nodes[1], cluster.nodes[2]
    cluster.cairn("kafka-topics", "--create", "--topic", "t", "--replica-assignment", "1:2,1:2")
    number = wait_for(lambda: [n for n in range(2) if os.path.exists(os.path.join(first.disks[1], "t-%d" % n))], "a replica there")[0]
    cluster.cairn("produce", "t", "--partition", number, text="both have it\n")
    cluster.cairn("quorum", "remove", 2)
    second.stop()
    break_disk(first.disks[1], "eio")
    writer = Writer(cluster, "t", message_timeout_ms=500)
    writer.write("finds it out", partition=number)
    writer.producer.flush(GUARD_S)
    wait_for(lambda: cluster.partition("t", number)["leader"] < 0, "the disk to fail")
    first.stop()
    mend_disk(first.disks[1])
    shutil.rmtree(first.disks[1])
    first.start()
    second.start()
    cluster.wait_ready()
    wait_for(lambda: "online=1" in first.log(), "it to have an empty log")
    cluster.cairn("kafka-leader-election", "--election-type", "unclean", "--topic", "t", "--partition", number)
    assert cluster.leader("t", number) is second
    assert read_all(cluster, "t", 2)[number] == [(0, b"both have it")]
