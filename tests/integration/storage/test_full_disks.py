"""The ways out of a full disk."""
import contextlib
import glob
import os
import resource
import signal
import struct

import pytest

from support.bad_disk import break_disk, mend_disk, used_bytes
from support.clients import Writer, ask, check_complete, delete_records, kcat, metric, move_replica, produce, read_all, text
from support.cluster import GUARD_S, PATIENT, wait_for
from support.disks import home_of, layer, partitions_on, write_to_all  # noqa: F401
from support.raw_requests import batch_of


def fill_up(node, disk):
    break_disk(disk, "little")
    wait_for(lambda: "a disk is full" in node.log(), "the broker to look")


def with_small_disk(clusters, layer, limit="bounded", **settings):
    """The first node has 32 MiB, of which a twentieth is its reserve."""
    cluster = clusters(start=False, environment=layer, **settings)
    os.makedirs(cluster.nodes[1].directory)
    break_disk(cluster.nodes[1].disks[0], limit + " 32")
    return cluster.start()


@pytest.mark.parametrize("replicas", ["1:2:3", "2:1:3"])
@pytest.mark.parametrize("limit", ["bounded", "quota"])
def test_others_go_on_for_a_broker_that_has_filled_its_disk_itself(clusters, layer, replicas, limit):
    cluster = with_small_disk(clusters, layer, limit, replica_lag_time_max_ms=GUARD_S * 2000, **PATIENT)
    cluster.place("t", replicas)
    writer = Writer(cluster, "t")
    for number in range(40):
        writer.write("%0900000d" % number)
    check_complete(cluster, "t", writer)
    assert metric(cluster.nodes[1], "cairn_log_full_directories") == 1


@pytest.mark.parametrize("preallocate", ["false", "true"])
def test_records_leave_the_reserve_alone_and_to_delete_them_all_makes_room(clusters, layer, preallocate):
    cluster = with_small_disk(clusters, layer, nodes=1, log_retention_check_interval_ms=100, log_segment_delete_delay_ms=0)
    cluster.create("t", preallocate=preallocate)
    node, batch = cluster.nodes[1], batch_of(bytes(900000), 0)
    wait_for(lambda: produce(node, "t", batch, 7) == 56 and "a disk is full" in node.log(), "the disk to be full")
    assert 29 << 20 < os.stat(node.disks[0] + "/t-0/%020d.log" % 0).st_blocks * 512 < 0.95 * (32 << 20)
    assert delete_records(node, "t", -1)[0] == 0
    wait_for(lambda: produce(node, "t", batch, 7) == 0, "room")


def take_last_byte(disk):
    """Of 32 MiB, as another program would."""
    taken = used_bytes(disk)
    with open(disk + "/foreign", "wb") as file:
        os.posix_fallocate(file.fileno(), 0, (32 << 20) - taken)


@pytest.mark.parametrize("limit", ["bounded", "quota"])
@pytest.mark.parametrize("restart", [False, True])
def test_records_can_be_deleted_when_another_program_has_taken_the_last_byte(clusters, layer, limit, restart):
    cluster = with_small_disk(clusters, layer, limit, nodes=1, log_retention_check_interval_ms=100, log_segment_delete_delay_ms=0)
    cluster.create("t")
    node, batch = cluster.nodes[1], batch_of(bytes(900000), 0)
    for _ in range(20):
        assert produce(node, "t", batch, 7) == 0
    node.process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, node.process.pid, os.WSTOPPED | os.WNOWAIT)
    take_last_byte(node.disks[0])
    if restart:
        node.kill()
        cluster.start()
    node.process.send_signal(signal.SIGCONT)
    wait_for(lambda: produce(node, "t", batch, 7) == 56 and "a disk is full" in node.log(), "the disk to be full")
    wait_for(lambda: not os.path.exists(node.disks[0] + "/.ballast"), "the ballast to go")
    cluster.run("topic", "create", "new", "--partitions", 100)
    wait_for(lambda: delete_records(node, "t", -1) == (0, 20), "all to be deleted")
    wait_for(lambda: produce(node, "t", batch, 7) == 0, "room")
    assert os.stat(node.disks[0] + "/.ballast").st_blocks > 0
    wait_for(lambda: produce(node, "new", batch, 7) == 0, "the new topic to have its logs")


def test_a_log_opens_although_its_last_roll_found_no_room_for_the_indexes(clusters, layer):
    cluster = clusters(nodes=1, disks=2, environment=layer)
    cluster.create("t", partitions=2, segment_bytes=2000)
    node, writer = cluster.nodes[1], Writer(cluster, "t", batch_num_messages=10)
    full, = partitions_on(node.disks[1], "t")
    write_to_all(writer, 2, 200, "before")
    writer.finish()
    node.kill()

    folder = f"{node.disks[1]}/t-{full}/"
    for pattern in "*index", "*.digest", "*.snapshot", "../recovery-point-offset-checkpoint":
        for path in glob.glob(folder + pattern):
            os.remove(path)
    break_disk(node.disks[1], "full")
    cluster.start()
    check_complete(cluster, "t", writer, 2)

    mend_disk(node.disks[1])
    wait_for(lambda: os.path.exists(folder + "%020d.index" % 0), "the index")


def test_compaction_makes_room_under_a_quota(clusters, layer):
    cluster = with_small_disk(clusters, layer, "quota", nodes=1, log_cleaner_backoff_ms=100, log_segment_delete_delay_ms=0)
    cluster.create("t", segment_bytes=100000)
    node = cluster.nodes[1]
    for _ in range(60):  # More than the ballast: there is room when that fits twice.
        kcat(cluster, "-P", "-t", "t", "-k", "key", text="x" * 90000)
    node.stop()
    take_last_byte(node.disks[0])
    cluster.start()
    assert "a disk is full" in node.log()
    cluster.cairn("config", "set", "cleanup.policy=compact", "--topic", "t")
    wait_for(lambda: "disk space is available again" in node.log(), "room")


def test_a_leader_that_runs_out_of_inodes_hands_over(clusters, layer):
    cluster = clusters(environment=layer, **PATIENT)
    cluster.place("t", "1:2:3")
    break_disk(cluster.nodes[1].disks[0], "inodes")
    wait_for(lambda: cluster.leader("t").id != 1, "another one to lead")
    mend_disk(cluster.nodes[1].disks[0])
    cluster.wait_in_sync("t")


def test_a_full_follower_deletes_what_its_leader_has_deleted(clusters, layer):
    cluster = clusters(environment=layer, **PATIENT)
    cluster.place("t", "1:2:3", "segment.bytes=1000")
    writer = Writer(cluster, "t", batch_num_messages=10)
    write_to_all(writer, 1, 300, "before")
    writer.finish()
    follower = cluster.nodes[2]
    fill_up(follower, follower.disks[0])
    wait_for(lambda: 2 not in cluster.partition("t")["isr"], "it to leave those in sync")
    for offset, more in (200, 100), (350, 0):  # The second is behind all that it has.
        assert delete_records(cluster.nodes[1], "t", offset) == (0, offset)
        assert int(min(glob.glob(follower.disks[0] + "/t-0/*.log"))[-24:-4]) > offset - 100
        assert 2 not in cluster.partition("t")["isr"]
        write_to_all(writer, 1, more, "after")
        writer.finish()
    mend_disk(follower.disks[0])
    cluster.wait_in_sync("t")


def test_replicas_leave_a_disk_without_any_room_and_no_new_ones_come(clusters, layer):
    cluster = clusters(nodes=1, disks=2, environment=layer)
    node = cluster.nodes[1]
    cluster.create("t", partitions=2)
    writer = Writer(cluster, "t")
    write_to_all(writer, 2, 100, "before")
    writer.finish()
    partition, = partitions_on(node.disks[1], "t")
    break_disk(node.disks[1], "full")
    move_replica(node, "t", node.disks[0], partition)
    wait_for(lambda: home_of(node, "t", partition) == node.disks[0], "the move")
    check_complete(cluster, "t", writer, 2)
    fill_up(node, node.disks[1])
    cluster.create("u", partitions=4)
    assert len(partitions_on(node.disks[0], "u")) == 4
    mend_disk(node.disks[1])


def test_a_coordinator_waits_for_room(clusters, layer):
    cluster = clusters(nodes=1, environment=layer, transaction_state_log_num_partitions=1, transactional_id_expiration_ms=1)
    node = cluster.nodes[1]

    def begin(name):
        ask(node, 10, 1, text(name) + b"\1")
        return struct.unpack_from(">h", ask(node, 22, 0, text(name) + struct.pack(">i", 60000)), 4)[0]

    wait_for(lambda: begin("expired") == 0, "the coordinator")
    fill_up(node, node.disks[0])
    assert begin("new") == 15 and "reloading the state from the log" not in node.log()  # COORDINATOR_NOT_AVAILABLE
    mend_disk(node.disks[0])
    wait_for(lambda: begin("new") == 0, "it to go on")


@pytest.mark.parametrize("with_metadata", [False, True])
def test_a_limit_on_the_size_of_files_fails_the_directory_and_loses_nothing(clusters, with_metadata):
    """`ulimit -f`: the kernel writes the part of a batch that fits, and sends SIGXFSZ for the rest."""
    cluster = clusters(nodes=1, disks=2, **PATIENT)
    node, disk = cluster.nodes[1], cluster.nodes[1].disks[0 if with_metadata else 1]
    for topic in "ab":
        cluster.create(topic)
        cluster.cairn("produce", topic, text="first\n")
    topic, other = "ab" if partitions_on(disk, "a") else "ba"
    values = [b"%0300000d" % number for number in range(4)]
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (1 << 20, 1 << 20))
    assert [produce(node, topic, batch_of(value, 0), 7) for value in values[:3]] == [0] * 3
    if with_metadata:
        with contextlib.suppress(struct.error, ConnectionError):  # It may end before it answers.
            assert produce(node, topic, batch_of(values[3], 0), 7) == 56
        assert node.process.wait(GUARD_S) == 1
        assert any("shutting down " in line and disk in line for line in node.log().splitlines())
    else:
        assert produce(node, topic, batch_of(values[3], 0), 7) == 56
        wait_for(lambda: "offline: " + disk in node.get("/readyz?verbose", None), "it to say so")
        cluster.cairn("produce", other, text="second\n")
        assert node.stop() == 0
    cluster.start()
    cluster.cairn("produce", topic, text="last\n")
    assert read_all(cluster, topic)[0] == list(enumerate([b"first", *values[:3], b"last"]))


def test_a_disk_that_tells_no_size_is_not_full(clusters, layer):
    cluster = clusters(nodes=1, environment=layer, start=False)
    os.makedirs(cluster.nodes[1].directory)
    break_disk(cluster.nodes[1].disks[0], "zero")
    cluster.start().create("t")
    writer = Writer(cluster, "t")
    writer.write("x")
    check_complete(cluster, "t", writer)
