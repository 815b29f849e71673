"""Share groups after `cairn restore`."""
import os

import confluent_kafka
import pytest
from support.backup_tools import backup_settings, holding, lose_and_restore, produce, segments_in, wait_for_backup
from support.cluster import GUARD_S, wait_for
from support.restoring import checkpoints, lose, restore
from support.share_client import ACCEPT, ShareConsumer, set_group


def start(clusters, store, nodes=1, interval_ms=200):
    cluster = clusters(nodes, **backup_settings(store, interval_ms, share_coordinator_state_topic_num_partitions=3))
    cluster.create("jobs")
    produce(cluster, "jobs", [("k", str(number)) for number in range(10)])
    return cluster


def accept(cluster, topic, count, group="g", partition=0):
    """Returns the offsets."""
    consumer = ShareConsumer(cluster, topic, partition, group)
    offsets = consumer.acquire(count)
    consumer.acknowledge(dict.fromkeys(offsets, ACCEPT))
    consumer.close()
    return offsets


def last_round(store):
    return max(checkpoints(store, "state") + checkpoints(store, "renewal")).rpartition("-")[0]


def wait_for_rounds(store, count=2):
    """The first round may have begun earlier."""
    for _ in range(count):
        last = last_round(store)
        wait_for(lambda last=last: last_round(store) > last, "a round")


def hold_cut(cluster):
    """Leaves a transaction open in `results`."""
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "open", "log_level": 0})
    producer.init_transactions(GUARD_S)
    producer.begin_transaction()
    producer.produce("results", "holds the cut")
    assert producer.flush(GUARD_S) == 0


def start_offsets(cluster, group="g"):
    lines = cluster.cairn("kafka-share-groups", "--describe", "--offsets", "--group", group).splitlines()
    return {words[1]: words[3] for words in map(str.split, lines) if words and words[0] == group}


def begin_at_latest(cluster, group):
    consumer = ShareConsumer(cluster, "jobs", group=group)
    wait_for(lambda: not consumer.poll() and consumer.connection and start_offsets(cluster, group) == {"jobs": "10"}, "a start offset")
    consumer.close()


@pytest.mark.parametrize("nodes", [1, 3])
def test_share_consumers_resume_at_their_start_offsets(clusters, tmp_path, nodes):
    cluster = start(clusters, tmp_path, nodes)
    cluster.create("scratch", remote_backup_enable="false")
    produce(cluster, "scratch", [("k", "v")] * 3)
    for group, topic, count in ("g", "jobs", 4), ("g", "scratch", 2), ("other", "jobs", 7):
        set_group(cluster, group, share_auto_offset_reset="earliest")
        accept(cluster, topic, count, group)
    wait_for_backup(cluster)
    wait_for_backup(cluster)

    assert not [note for note in lose_and_restore(cluster)["differences"] if "share" in note]

    assert sorted(cluster.cairn("kafka-share-groups", "--list").split()) == ["g", "other"]
    assert (start_offsets(cluster), start_offsets(cluster, "other")) == ({"jobs": "4", "scratch": "0"}, {"jobs": "7"})
    assert accept(cluster, "jobs", 6) == [4, 5, 6, 7, 8, 9]
    assert accept(cluster, "jobs", 3, "other") == [7, 8, 9]
    assert start_offsets(cluster)["jobs"] == "10"


def test_records_that_were_accepted_after_the_cut_are_delivered_again(clusters, tmp_path):
    cluster = start(clusters, tmp_path)
    cluster.create("results")
    set_group(cluster, share_auto_offset_reset="earliest")
    accept(cluster, "jobs", 4)
    wait_for_backup(cluster)
    wait_for_backup(cluster)

    hold_cut(cluster)
    assert accept(cluster, "jobs", 3) == [4, 5, 6]
    wait_for_rounds(tmp_path)

    lose_and_restore(cluster)
    assert accept(cluster, "jobs", 6) == [4, 5, 6, 7, 8, 9]


@pytest.mark.parametrize("is_first_group", [True, False])
def test_a_group_that_first_reads_after_the_cut_skips_nothing(clusters, tmp_path, is_first_group):
    cluster = start(clusters, tmp_path, interval_ms=1000)
    cluster.create("results")
    for group, reset in {"old": "earliest", "earliest": "earliest", "recent": "by_duration:PT1H"}.items():
        set_group(cluster, group, share_auto_offset_reset=reset)
    if not is_first_group:
        accept(cluster, "jobs", 4, "old")
    first_cut_ms = wait_for_backup(cluster)["cut_ms"]
    wait_for(lambda: wait_for_backup(cluster)["cut_ms"] > first_cut_ms + 1000, "an interval of checkpoints")
    wait_for_backup(cluster)

    hold_cut(cluster)
    accept(cluster, "jobs", 10, "earliest")
    accept(cluster, "jobs", 10, "recent")
    begin_at_latest(cluster, "latest")
    produce(cluster, "jobs", [("k", "after-the-cut")])
    assert accept(cluster, "jobs", 1, "latest") == [10]
    wait_for(lambda: holding(segments_in(tmp_path), "after-the-cut"), "the upload")
    wait_for_rounds(tmp_path, 3)

    lose_and_restore(cluster)
    assert [start_offsets(cluster, group)["jobs"] for group in ("earliest", "recent", "latest")] == ["0", "0", "10"]
    assert accept(cluster, "jobs", 11, "earliest") == list(range(11))


def test_an_added_partition_that_is_first_read_after_the_cut_is_read_from_its_start(clusters, tmp_path):
    cluster = start(clusters, tmp_path, interval_ms=1000)
    cluster.create("results")
    cluster.cairn("kafka-share-groups", "--reset-offsets", "--group", "g", "--topic", "jobs", "--to-latest", "--execute")
    cluster.cairn("kafka-topics", "--alter", "--topic", "jobs", "--partitions", 2)
    cluster.cairn("produce", "jobs", "--partition", 1, text="a\nb\nc\n")
    wait_for_backup(cluster)
    wait_for_backup(cluster)

    hold_cut(cluster)
    earlier = set(checkpoints(tmp_path, "state"))
    assert accept(cluster, "jobs", 2, partition=1) == [0, 1]
    wait_for_rounds(tmp_path)
    cluster.nodes[1].kill()
    for path in set(checkpoints(tmp_path, "state")[:-1]) - earlier:  # One of them may show where the group began.
        os.unlink(path)

    notes = lose_and_restore(cluster)["differences"]
    assert accept(cluster, "jobs", 1, partition=1) == [0]
    assert any("share group g" in note and "jobs-1" in note for note in notes)


@pytest.mark.parametrize("nodes", [1, 3])
def test_a_controlled_shutdown_keeps_the_last_start_offsets(clusters, tmp_path, nodes):
    cluster = start(clusters, tmp_path, nodes, 4000)
    set_group(cluster, share_auto_offset_reset="earliest")
    accept(cluster, "jobs", 4)
    wait_for_backup(cluster)
    accept(cluster, "jobs", 3)

    for node in cluster.nodes.values():
        node.process.terminate()
    assert [node.process.wait(GUARD_S) for node in cluster.nodes.values()] == [0] * nodes
    lose(cluster)
    for node in cluster.nodes.values():
        restore(node)

    assert start_offsets(cluster.start()) == {"jobs": "7"}


def test_a_cut_before_all_checkpoints_keeps_the_oldest_start_offsets(clusters, tmp_path):
    cluster = start(clusters, tmp_path)
    cluster.create("results")
    set_group(cluster, share_auto_offset_reset="earliest")
    accept(cluster, "jobs", 4)
    wait_for_backup(cluster)

    hold_cut(cluster)
    wait_for_rounds(tmp_path, 3)
    cluster.create("changes-the-state")
    wait_for_rounds(tmp_path, 3)
    cluster.nodes[1].kill()
    for path in checkpoints(tmp_path, "state")[:-1]:  # A new backup has no earlier ones either.
        os.unlink(path)

    notes = lose_and_restore(cluster)["differences"]
    assert start_offsets(cluster) == {"jobs": "4"}
    assert any("share groups are in no checkpoint from before the cut" in note for note in notes)
