"""A controlled shutdown of the whole cluster leaves nothing out of the backup."""
import os
import re
import subprocess

import confluent_kafka
import pytest
import requests
from confluent_kafka.admin import AdminClient, NewTopic
from support.backup_tools import (COMPACTED, Counter, backup_settings, holding, lose_and_restore, produce, records_of, segments_in,
                                  wait_for_backup)
from support.cluster import CAIRN, GUARD_S, wait_for
from support.restoring import TIERED, checkpoints, incomplete, restore, wait_for_cut
from support.tiered_tools import claims_in

HOUR_MS, REGISTRY_PORT = 3600000, 8081
INTERVAL = "remote.log.upload.interval.ms"
LAST_UPLOADS = "uploaded the last records"


def stop_at_once(cluster):
    for node in cluster.nodes.values():
        node.process.terminate()
    assert [node.process.wait(2 * GUARD_S) for node in cluster.nodes.values()] == [0] * len(cluster.nodes)


def stop_in_turn(cluster):
    for node in cluster.nodes.values():
        assert node.stop() == 0


def wait_for_claim(cluster, store):
    wait_for(lambda: any("the backup to the remote store begins" in node.log() for node in cluster.nodes.values()), "the backup")
    wait_for(lambda: claims_in(store), "a claim")


def delay_uploads(cluster):
    """A leader's first upload never waits, so the long interval begins after that."""
    wait_for_backup(cluster)
    cluster.cairn("config", "set", f"{INTERVAL}={HOUR_MS}", "--broker", 1)


@pytest.mark.parametrize("nodes, stop", [(1, stop_at_once), (3, stop_at_once), (3, stop_in_turn)])
def test_nothing_is_left_out(clusters, tmp_path, nodes, stop):
    cluster = clusters(nodes, **backup_settings(tmp_path, HOUR_MS))
    topics = {"plain": {}, "single": {"replicas": 1}, "archive": TIERED}
    for topic, config in topics.items():
        cluster.create(topic, **config)
    counter = Counter(cluster)
    counter.start()
    wait_for_claim(cluster, tmp_path)
    for round_ in range(3):
        wait_for(lambda round_=round_: counter.done > 15 * round_, "transactions")
        for topic in topics:
            produce(cluster, topic, [("k", f"{round_}-{number}") for number in range(10)])
    before = {topic: records_of(cluster, topic) for topic in topics}

    counter.expects_outage = True
    done = counter.done
    wait_for(lambda: counter.done > done + 1, "the end of its deletions")
    stop(cluster)
    counter.stop()
    report = lose_and_restore(cluster)

    assert report["shut_down"] and report["differences"] == []
    assert {topic: records_of(cluster, topic) for topic in topics} == before
    assert counter.done <= counter.check_restored() <= counter.done + 1


def test_a_commit_without_its_markers_is_completed_and_an_open_transaction_aborted(clusters, tmp_path):
    cluster = clusters(3, **backup_settings(tmp_path, HOUR_MS))
    cluster.create("replicated")
    cluster.place("alone", "3", "min.insync.replicas=1")
    wait_for_claim(cluster, tmp_path)
    producers = {}
    for name in ("decided", "open"):
        producer = producers[name] = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": name,
                                                               "log_level": 0})
        producer.init_transactions(GUARD_S)
        producer.begin_transaction()
        for topic in ("replicated", "alone"):
            producer.produce(topic, name, "k", partition=0)
        assert producer.flush(GUARD_S) == 0

    assert cluster.nodes[3].stop() == 0
    producers["decided"].commit_transaction(GUARD_S)
    stop_in_turn(cluster)

    assert lose_and_restore(cluster)["shut_down"]
    assert records_of(cluster, "replicated") == records_of(cluster, "alone") == ["0 0 k decided"]


@pytest.mark.parametrize("nodes", [1, 3])
def test_the_schemas_are_complete(clusters, tmp_path, nodes):
    cluster = clusters(nodes, start=False, **backup_settings(tmp_path, HOUR_MS))
    for node in cluster.nodes.values():
        node.start(schema_registry_listeners=f"http://{node.host}:{REGISTRY_PORT}")
    cluster.wait_ready()
    cluster.create("orders")
    wait_for_claim(cluster, tmp_path)
    url = f"http://{cluster.nodes[1].host}:{REGISTRY_PORT}/subjects/orders-value/versions"
    wait_for(lambda: requests.post(url, json={"schema": '"string"'}, timeout=GUARD_S).ok, "a schema")

    stop_at_once(cluster)

    report = restore(cluster.nodes[1], "--dry-run")
    assert report["shut_down"] and report["missing"] == []
    assert any("the schema registry has 1 versions" in note for note in report["differences"])


def test_the_last_broker_may_have_nothing_to_upload(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path))
    wait_for_cut(cluster.nodes[1])
    stop_at_once(cluster)

    assert restore(cluster.nodes[1], "--dry-run")["shut_down"]


@pytest.mark.parametrize("nodes", [1, 3])
def test_a_restore_fails_without_the_last_state_of_a_shutdown(clusters, tmp_path, nodes):
    cluster = clusters(nodes, **backup_settings(tmp_path))
    cluster.create("orders", 3)
    produce(cluster, "orders", [("k", "first")])
    wait_for_backup(cluster)
    stop_at_once(cluster)

    for node in cluster.nodes.values():
        newest = [path for path in checkpoints(tmp_path, "state") if f"/checkpoints/{node.id}/" in path][-1]
        os.rename(newest, tmp_path / "away")
        assert f"broker {node.id}" in str(incomplete(cluster.nodes[1], "--dry-run")["missing"])
        verified = subprocess.run([CAIRN, "backup", "verify", node.configure()[-1]], capture_output=True, timeout=GUARD_S, check=False)
        assert verified.returncode == 1 and b"missing its state" in verified.stdout + verified.stderr
        os.rename(tmp_path / "away", newest)
    assert restore(cluster.nodes[1], "--dry-run")["missing"] == []


def test_a_shutdown_waits_for_the_backup_to_begin(clusters, tmp_path):
    """The wait is limited, so on a slow machine a broker may give up, which it has to say."""
    for attempt in range(3):
        cluster = clusters(1, **backup_settings(tmp_path / str(attempt), HOUR_MS))
        cluster.create("orders")
        produce(cluster, "orders", [("k", "first")])
        stop_at_once(cluster)
        if not re.search("shutting down (before the backup|without)", cluster.nodes[1].log()):
            break

    assert lose_and_restore(cluster)["shut_down"]
    assert records_of(cluster, "orders") == ["0 0 k first"]


def test_a_rolling_restart_uploads_nothing_and_is_no_shutdown(clusters, tmp_path):
    cluster = clusters(3, **backup_settings(tmp_path))
    cluster.create("orders", 3)
    produce(cluster, "orders", [("k", "first")])
    wait_for_backup(cluster)

    assert cluster.nodes[1].stop() == 0

    assert "last uploads" not in cluster.nodes[1].log() and LAST_UPLOADS not in cluster.nodes[1].log()
    assert not restore(cluster.nodes[1], "--dry-run")["shut_down"]


def test_a_cluster_that_starts_again_deletes_its_last_uploads(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path))
    cluster.create("table", **{**COMPACTED, "segment_ms": HOUR_MS})
    produce(cluster, "table", [("a", "early")])
    delay_uploads(cluster)
    produce(cluster, "table", [("b", "last-record")])
    stop_at_once(cluster)
    tail, = holding(segments_in(tmp_path), "last-record")

    cluster.start()
    cluster.cairn("config", "unset", INTERVAL, "--broker", 1)
    produce(cluster, "table", [("c", "later")])
    wait_for(lambda: not tail.exists(), "the tail to be deleted")
    wait_for_backup(cluster)

    assert not lose_and_restore(cluster)["shut_down"]
    assert records_of(cluster, "table") == ["0 0 a early", "0 1 b last-record", "0 2 c later"]


def test_a_lost_tail_moves_the_cut_before_the_shutdown(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path))
    cluster.create("orders")
    produce(cluster, "orders", [("k", "first")])
    delay_uploads(cluster)
    produce(cluster, "orders", [("k", "last-record")])
    stop_at_once(cluster)
    for path in holding(segments_in(tmp_path), "last-record"):
        path.unlink()

    report = lose_and_restore(cluster, "--allow-incomplete")

    assert not report["shut_down"] and any("orders-0" in note for note in report["missing"])
    assert records_of(cluster, "orders") == ["0 0 k first"]


def test_a_partition_that_never_had_a_leader_does_not_hold_the_cut_back(clusters, tmp_path):
    cluster = clusters(3, **backup_settings(tmp_path, HOUR_MS))
    counter = Counter(cluster, inputs=20)
    wait_for_claim(cluster, tmp_path)
    counter.run()

    assert cluster.nodes[3].stop() == 0
    cluster.cairn("kafka-topics", "--create", "--topic", "new", "--replica-assignment", "3")
    assert [cluster.nodes[number].stop() for number in (1, 2)] == [0, 0]

    assert lose_and_restore(cluster)["shut_down"] and counter.check_restored() == counter.done
    assert records_of(cluster, "new") == []


def test_nor_do_replicas_that_are_not_created_yet(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path, HOUR_MS))
    wait_for_claim(cluster, tmp_path)

    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    admin.create_topics([NewTopic("new", 10000, 1)])  # Its response would wait for the replicas.
    wait_for(lambda: 'created a topic" topic=new ' in cluster.nodes[1].log(), "the topic")
    stop_at_once(cluster)

    report = restore(cluster.nodes[1], "--dry-run")
    assert report["shut_down"] and report["backed_up_topics"]
