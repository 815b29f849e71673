"""A broker whose file lacks remote.backup.encryption.key is the last one to shut down."""
import json

import pytest
from support.backup_keys import FIRST, KEY
from support.backup_tools import backup_settings, holding, lose_and_restore, produce, records_of, wait_for_backup
from support.cluster import OneController, wait_for

HOUR_MS = 3600000
TOPICS = {"plain-topic": [], "tiered-topic": ["remote.storage.enable=true"]}


@pytest.fixture
def cluster_class():
    return OneController


@pytest.fixture
def cluster(clusters, tmp_path):
    """Node 2, the controller, has no key and runs alone."""
    cluster = clusters(2, **backup_settings(tmp_path, offsets_topic_replication_factor=2), **{KEY: FIRST})
    keyed, keyless = cluster.nodes.values()
    for topic, config in TOPICS.items():
        cluster.place(topic, "1:2", "min.insync.replicas=1", *config)
    write(cluster, "early")
    wait_for_backup(cluster)

    assert keyless.stop() == 0
    del cluster.settings[KEY]
    keyless.start()
    cluster.settings[KEY] = FIRST
    wait_for(lambda: "this broker has no key" in keyless.log(), "an error")
    for topic in TOPICS:
        cluster.wait_in_sync(topic)

    wait_for(lambda: status(cluster) == (1, "store_error"), "the status to fail as doctor does")
    assert keyed.stop() == 0
    return cluster


def status(cluster):
    done = cluster.run("backup", "status", "-o", "json")
    return done.returncode, json.loads(done.stdout)[0]["state"]


def write(cluster, value):
    for topic in TOPICS:
        produce(cluster, topic, [("k", value)])


def segments(store):
    return list(store.glob("*/*/*/*/*.log"))


def stop_and_restore(cluster, store, *options):
    """Returns the restore's report, after it has compared the records."""
    keyless = cluster.nodes[2]
    write(cluster, "uploaded")
    wait_for(lambda: holding(segments(store), "uploaded"), "an upload that no metadata in the store names")
    cluster.cairn("config", "set", f"remote.log.upload.interval.ms={HOUR_MS}", "--broker", 2)
    write(cluster, "last")
    before = {topic: records_of(cluster, topic) for topic in TOPICS}

    assert keyless.stop() == 0
    assert "shutting down without writing the metadata" in keyless.log()
    assert not holding(list(store.glob("*/*/checkpoints/*/*")), "-topic")

    report = lose_and_restore(cluster, *options)
    assert {topic: records_of(cluster, topic) for topic in TOPICS} == before
    return report


def test_a_restore_has_all_records(cluster, tmp_path):
    report = stop_and_restore(cluster, tmp_path)
    assert report["shut_down"] and not report["missing"]


def test_a_later_topic_is_reported_and_keeps_the_cut_before_the_shutdown(cluster, tmp_path):
    cluster.place("later", "2")
    produce(cluster, "later", [("k", "v")])

    report = stop_and_restore(cluster, tmp_path, "--allow-incomplete")
    assert not report["shut_down"] and "partitions were added after the last broker" in str(report["differences"])
    assert "partitions 0 to 0 of the topic with id" in str(report["missing"])
