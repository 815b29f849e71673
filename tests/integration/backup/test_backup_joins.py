"""A topic that the restore point has passed over does not take the cut back when it begins to count."""

import pytest
from support.backup_tools import Counter, backup_settings, holding, lose_and_restore, produce, records_of, segments_in, topic_id
from support.backup_waits import wait_for_status
from support.cluster import wait_for
from support.mirror_tools import Mirror
from support.restoring import TIERED

HOUR_MS = 3600000


def block_uploads(cluster, store, topic):
    produce(cluster, "marker", [("k", "in-the-store")])
    stored, = wait_for(lambda: holding(segments_in(store), "in-the-store"), "an upload")
    wait_for_status(cluster)

    path = stored.parents[2] / topic_id(cluster, topic) / "0"
    path.parent.mkdir()
    path.write_text("a file, so that no directory is made here")
    return path


def check_join(cluster, blocker, join):
    counter = Counter(cluster, inputs=20)
    counter.run()
    point_ms = wait_for_status(cluster)

    join()
    wait_for_status(cluster, "examined_ms")
    assert wait_for_status(cluster, "examined_ms") >= point_ms
    cluster.nodes[1].kill()
    blocker.unlink()
    report = lose_and_restore(cluster, "--allow-incomplete")

    assert report["cut_ms"] >= point_ms and counter.check_restored() == counter.done
    assert [note for note in report["missing"] if "the uploads of late-0 had not caught up" in note]


def test_a_promoted_topic(clusters, tmp_path):
    source, cluster = clusters(1), clusters(1, **backup_settings(tmp_path))
    source.create("late")
    cluster.create("marker")
    mirror = Mirror(cluster, "m", source.bootstrap)
    mirror.wait_for_state("late", "MIRRORING")
    blocker = block_uploads(cluster, tmp_path, "late")
    produce(source, "late", [("k", "mirrored")])
    wait_for(lambda: records_of(cluster, "late"), "the mirror")

    def promote():
        mirror.run("promote", "--force")
        mirror.wait_for_state("late", "STOPPED")

    check_join(cluster, blocker, promote)


@pytest.mark.parametrize("config, change", [
    ({"remote_log_copy_disable": "true"}, "remote.log.copy.disable=false"),
    ({"remote_copy_lag_ms": HOUR_MS, "remote_copy_lag_bytes": 1000000, "remote_backup_enable": "false"}, "remote.backup.enable=true")])
def test_a_tiered_topic_whose_uploads_go_on(clusters, tmp_path, config, change):
    cluster = clusters(1, **backup_settings(tmp_path))
    cluster.create("late", **TIERED, **config)
    cluster.create("marker")
    blocker = block_uploads(cluster, tmp_path, "late")
    produce(cluster, "late", [("k", "waiting")])

    check_join(cluster, blocker, lambda: cluster.cairn("config", "set", change, "--topic", "late"))


@pytest.mark.parametrize("brokers", [["--all-brokers"], ["--broker", 1]], ids=["all", "one"])
def test_a_copy_lag_of_the_brokers_ends(clusters, tmp_path, brokers):
    cluster = clusters(1, **backup_settings(tmp_path))
    cluster.cairn("config", "set", f"log.remote.copy.lag.ms={HOUR_MS}", *brokers)
    cluster.create("late", **TIERED, remote_backup_enable="false")
    cluster.create("marker")
    blocker = block_uploads(cluster, tmp_path, "late")
    produce(cluster, "late", [("k", "waiting")])

    check_join(cluster, blocker, lambda: cluster.cairn("config", "unset", "log.remote.copy.lag.ms", *brokers))
