"""A deleted topic keeps its remote segments and its backup, and an export leaves it out."""
import os

import pytest
from support.backup_tools import backup_settings, lose_and_restore, wait_for_backup
from support.cluster import wait_for
from support.exporting import config_of, export_all, run_export, target_of
from support.restoring import offsets_of, values_of, write
from support.tiered_tools import TieredCluster
from support.undeleting import commit, delete, deleted, wait_directories


def test_a_restore_brings_a_deleted_topic_back_as_deleted(clusters, tmp_path):
    cluster = clusters(3, **backup_settings(tmp_path))
    cluster.create("t")
    write(cluster, "t", ["old-1", "old-2"])
    commit(cluster, "g", "t", 2)
    topic_id = delete(cluster, "t")
    cluster.create("t")
    write(cluster, "t", ["new"])
    wait_for_backup(cluster)

    lose_and_restore(cluster)
    assert deleted(cluster) == [("t", topic_id)] and values_of(cluster, "t") == ["new"]
    cluster.cairn("topic", "undelete", "t", "--as", "back")
    assert values_of(cluster, "back") == ["old-1", "old-2"] and offsets_of(cluster, "g", ("back", 0)) == [2]

    write(cluster, "back", ["more"])
    wait_for_backup(cluster)
    lose_and_restore(cluster)
    assert values_of(cluster, "back") == ["old-1", "old-2", "more"]


@pytest.mark.parametrize("cluster_class", [TieredCluster])
def test_a_tiered_topic_returns_with_its_remote_records(clusters):
    cluster = clusters(3)
    cluster.tiered("t")
    writer = cluster.fill("t")
    cluster.wait_offloaded("t")
    topic_id = delete(cluster, "t")
    cluster.restart()

    cluster.cairn("topic", "undelete", "t", "--as", "back")
    cluster.check_complete("back", writer)
    cluster.cairn("topic", "delete", "back", "--permanent")
    wait_for(lambda: not cluster.objects_of_id(topic_id, "log"), "the objects to be deleted")


def test_an_export_names_deleted_topics_and_waits_for_a_rename(clusters):
    cluster = clusters(1)
    node = cluster.nodes[1]
    cluster.create("t")
    old_id = delete(cluster, "t")
    new_id = cluster.ask("topic", "create", "t")[0]["id"]
    write(cluster, "t", ["new"])
    wait_directories(cluster, "t", ["t-0", f"t+{old_id}-0"])
    assert node.stop() == 0

    own, reserved = (os.path.join(node.disks[0], name) for name in ("t-0", f"t+{new_id}-0"))
    os.rename(own, reserved)
    assert "does not have its topic's name yet" in run_export(config_of(node), "--to", target_of(node), status=1)
    os.rename(reserved, own)

    report, = export_all(cluster)
    assert "the deleted topic t is not carried" in str(report)
    assert [name for _, names, _ in os.walk(target_of(node)) for name in names if name.startswith("t")] == ["t-0"]
