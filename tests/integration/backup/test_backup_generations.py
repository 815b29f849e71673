"""A restore takes the generation and the cut that have the records, or asks."""
import time

from support.backup_status import status_of
from support.backup_tools import (Counter, backup_settings, delete_records, lose_and_restore, produce, records_of, start_of, topic_id,
                                  wait_for_backup)
from support.backup_waits import wait_for_status
from support.cluster import wait_for
from support.restoring import checkpoints, lose, refusal, restore


def restored_cluster(clusters, store, **settings):
    """Returns it, and the report of its restore."""
    cluster = clusters(1, **backup_settings(store))
    cluster.create("orders")
    produce(cluster, "orders", [("k", "original")])
    wait_for_backup(cluster)

    cluster.settings.update(settings)
    return cluster, lose_and_restore(cluster)


def wait_for_examinations(cluster):
    """For five upload intervals. Returns the restore point."""
    until_ms = time.time() * 1000 + 1000
    return wait_for(lambda: (status := status_of(cluster))["examined_ms"] > until_ms and status, "later examinations")["point_ms"]


def test_deletions_that_overtake_the_uploads_leave_the_restore_point_whole(clusters, tmp_path):
    store = tmp_path / "store"
    cluster, first = restored_cluster(clusters, store, **{"remote.backup.delete.delay.ms": 0})
    counter = Counter(cluster, inputs=20)
    cluster.create("queue")
    counter.run()
    wait_for_status(cluster)

    generation, = store.glob("*/" + first["generation"])
    blocker = generation / topic_id(cluster, "queue")
    blocker.write_text("a file, so that no directory is made here")
    produce(cluster, "queue", [("k", "deleted"), ("k", "deleted")])
    wait_for_examinations(cluster)

    # An open transaction holds the cut between the last upload and the deletion.
    counter.producer.begin_transaction()
    counter.producer.produce("counts", "open", "0", partition=0)
    counter.producer.flush()

    assert delete_records(cluster, "queue", 2).returncode == 0
    blocker.unlink()
    wait_for(lambda: status_of(cluster)["limit"] == "restarted", "the status to say so")
    point_ms = wait_for_examinations(cluster)

    latest = restore(cluster.nodes[1], "--dry-run", "--new", "--latest-cut")
    assert latest["cut_ms"] > point_ms + 600 and any("queue-0 has no complete backup" in note for note in latest["differences"])

    report = lose_and_restore(cluster)
    assert report["source_generation"] == first["generation"]  # Its backup has been whole, so it replaces its source.
    assert point_ms <= report["cut_ms"] < latest["cut_ms"] and report["missing"] == []
    assert any("queue-0 had begun again" in note and "--latest-cut" in note for note in report["differences"])
    assert start_of(cluster, "queue") == 0 and counter.check_restored() == counter.done


def test_a_restored_cluster_without_a_backup_does_not_replace_its_source(clusters, tmp_path):
    cluster, first = restored_cluster(clusters, tmp_path, **{"remote.backup.enable": "false"})
    wait_for(lambda: "the backup to the remote store ends" in cluster.nodes[1].log(), "the end of the backup")
    earlier = set(checkpoints(tmp_path, "metadata", first["generation"]))
    cluster.create("later")
    wait_for(lambda: len(set(checkpoints(tmp_path, "metadata", first["generation"])) - earlier) > 1, "checkpoints")
    lose(cluster)
    cluster.settings["remote.backup.enable"] = "true"

    choices = {line.split()[2].rstrip(":"): line for line in refusal(cluster.nodes[1]).splitlines()[1:]}
    assert "INCOMPLETE: restored from " + first["source_generation"] in choices[first["generation"]]
    assert "INCOMPLETE" not in choices[first["source_generation"]]

    restore(cluster.nodes[1], "--from", first["source_generation"])
    assert records_of(cluster.start(), "orders") == ["0 0 k original"]
