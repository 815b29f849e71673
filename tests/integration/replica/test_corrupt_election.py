"""The election of a corrupt log erases none of its intact segments."""
import pathlib

from support.cluster import wait_for
from support.segments import settle_replicas


def elected_without_a_segment(clusters, **settings):
    cluster = clusters(1, **settings)
    node = cluster.nodes[1]
    cluster.create("t", segment_bytes=100)
    for number in range(5):
        cluster.cairn("produce", "t", text=f"value-{number}\n")
    settle_replicas(cluster, "t")
    node.kill()
    disk = pathlib.Path(node.disks[0])
    (disk / "recovery-point-offset-checkpoint").unlink(missing_ok=True)
    for path in disk.glob("t-0/00000000000000000002.*"):
        path.unlink()

    cluster.start()
    wait_for(lambda: "1 partition is offline" in cluster.run("doctor").stdout, "the finding")
    cluster.accept_loss("t")
    return cluster, disk


def test_records_that_the_journal_has_come_back_and_are_not_called_lost(clusters):
    cluster, disk = elected_without_a_segment(clusters)

    assert cluster.leader("t") and cluster.cairn("consume", "t", "--until-end").split() == [f"value-{n}" for n in range(5)]
    assert not list(disk.glob("t-0.*-stray")) and "set aside" not in cluster.run("doctor").stdout


def test_the_segments_after_a_missing_one_are_set_aside(clusters):
    cluster, disk = elected_without_a_segment(clusters, log_write_caching="true")

    assert cluster.leader("t") and cluster.cairn("consume", "t", "--until-end") == "value-0\nvalue-1\n"
    kept = sorted(disk.glob("t-0.*-stray/*.log"))
    assert [int(path.stem) for path in kept] == [3, 4] and b"value-4" in kept[1].read_bytes()
    assert "set aside offsets from 3 on of t-0" in cluster.run("doctor").stdout
