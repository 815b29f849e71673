"""The ways out of a full disk."""
import glob
import struct

from bad_disk import break_disk, mend_disk
from clients import Writer, ask, check_complete, delete_records, move_replica, text
from cluster import PATIENT, wait_for
from test_disks import home_of, layer, partitions_on, write_to_all  # noqa: F401


def fill_up(node, disk):
    break_disk(disk, "little")
    wait_for(lambda: "a disk is full" in node.log(), "the broker to look")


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
    assert begin("new") == 15 and "starting anew" not in node.log()  # COORDINATOR_NOT_AVAILABLE
    mend_disk(node.disks[0])
    wait_for(lambda: begin("new") == 0, "it to go on")
