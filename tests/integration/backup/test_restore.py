"""`cairn restore` on the directory store."""
import glob
import json
import os
import shutil
import struct
import subprocess
import threading
import time

import confluent_kafka
import pytest
from confluent_kafka import TopicPartition
from support.clients import committed_offsets, lines_of
from support.cluster import ADMIN_PORT, CAIRN, GUARD_S, wait_for
from support.http_api import Api
from support.listener_tools import MAP, PLAIN, change, is_open, listeners, protocols, serves, tls_client
from support.restoring import (TIERED, accept, checkpoints, command, incomplete, lose, offsets_of, refusal, preview, restore, run, settings, values_of,
                               wait_for_cut, write)
from support.stores import Identity
from support.wire_numbers import crc32c


class Transactions(threading.Thread):
    """Transaction N writes to every partition of `orders`, and commits offset N + 1 of `input`. Each fifth aborts."""

    def __init__(self, cluster, name):
        super().__init__(name=name, daemon=True)
        self.producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": name,
                                                  "linger.ms": 0, "retry.backoff.ms": 10, "log_level": 0})
        consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": name})
        self.group = consumer.consumer_group_metadata()
        consumer.close()
        self.committed = {}  # Number -> when that was acknowledged.
        self.longest_s = 0
        self.lost = False

    def patiently(self, call, *arguments):
        while not self.lost:
            try:
                return call(*arguments, 0.5)
            except confluent_kafka.KafkaException as error:
                assert self.lost or error.args[0].retriable(), error

    def run(self):
        self.patiently(self.producer.init_transactions)
        for number in range(10000):
            if self.lost:
                return
            begun = time.time()
            self.producer.begin_transaction()
            for partition in range(3):
                self.producer.produce("orders", "%s %d %d" % (self.name, number, partition), partition=partition)
                self.producer.flush(0.01)
            self.patiently(self.producer.send_offsets_to_transaction, [TopicPartition("input", 0, number + 1)], self.group)
            self.patiently(self.producer.abort_transaction if number % 5 == 4 else self.producer.commit_transaction)
            if number > 0 and not self.lost:  # The first one waits for the internal topics, long before the loss.
                self.longest_s = max(self.longest_s, time.time() - begun)
            if number % 5 != 4 and not self.lost:
                self.committed[number] = time.time()


def describe(cluster):
    topics = [(row["topic"], row["partition"], row["replicas"]) for row in cluster.ask("topic", "describe")]
    return topics, cluster.ask("config", "list", "--topic", "plain"), cluster.ask("acl", "list"), cluster.ask("user", "list")


def test_a_lost_cluster_comes_back_with_whole_transactions(clusters, tmp_path, time_limit):
    interval_s = 1.5
    cluster = clusters(**settings(tmp_path, int(interval_s * 1000), super_users="User:ANONYMOUS",
                                  authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
    cluster.create("orders", 3, **TIERED)
    cluster.create("input", **TIERED)
    cluster.create("plain", retention_ms=12345678)
    cluster.cairn("user", "add", "alice", text="secret\n")
    cluster.cairn("acl", "add", "alice", "read", "--topic", "private")
    inputs = [str(number) for number in range(10000)]
    write(cluster, "input", inputs)
    write(cluster, "plain", ["lost"])
    reader = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "readers"})
    committed_offsets(reader, [TopicPartition("input", 0)])
    reader.commit(offsets=[TopicPartition("input", 0, 77), TopicPartition("plain", 0, 1)], asynchronous=False)
    reader.close()
    writers = [Transactions(cluster, name) for name in ("a", "b", "c")]
    for writer in writers:
        writer.start()
    wait_for(lambda: all(writer.committed for writer in writers), "commits")
    before = describe(cluster)
    asked_at = time.time()
    wait_for_cut(cluster.nodes[1])
    wait_for(lambda: time.time() - max(writer.committed[0] for writer in writers) > 2.2 * interval_s, "old commits")
    lost_at = time.time()
    for writer in writers:
        writer.lost = True
    lose(cluster)

    # All at once: they agree on one plan.
    runs = [subprocess.Popen(command(node, "-o", "json"), stdout=subprocess.PIPE) for node in cluster.nodes.values()]
    reports = [json.loads(process.communicate(timeout=GUARD_S)[0])[0] for process in runs]
    report = reports[0]
    assert len({(one["generation"], one["cut_ms"], one["aborted_transactions"]) for one in reports}) == 1, reports
    assert report["refusals"] == [] and report["empty_topics"] == ["plain"] and report["aborted_transactions"] > 0
    # Open transactions hold up both the upload and the cut. Half an interval is set aside for that; a busy machine can take more.
    overrun_s = max(0, 2 * max(writer.longest_s for writer in writers) - interval_s / 2)
    time_limit("age of the last checkpoint", lost_at - report["cut_ms"] / 1000, 2 * interval_s + overrun_s)
    assert asked_at < report["cut_ms"] / 1000 < lost_at < (report["cut_ms"] + report["cut_age_ms"]) / 1000
    cluster.start()
    assert describe(cluster) == before
    assert values_of(cluster, "input") == inputs and values_of(cluster, "plain") == []
    assert offsets_of(cluster, "readers", ("input", 0), ("plain", 0)) == [77, 0]
    found = [line.split() for line in values_of(cluster, "orders")]
    for writer in writers:
        writer.join()
        parts = [[int(number) for name, number, part in found if (name, part) == (writer.name, str(p))] for p in range(3)]
        assert parts[0] == parts[1] == parts[2] == [number for number in range(parts[0][-1] + 1) if number % 5 != 4]
        assert {number for number, at in writer.committed.items() if at < report["cut_ms"] / 1000} <= set(parts[0])
        assert offsets_of(cluster, writer.name, ("input", 0))[0] <= parts[0][-1] + 1
    assert not any("UNCLEAN" in node.log() for node in cluster.nodes.values())

    again = Transactions(cluster, "a")
    again.start()
    wait_for(lambda: len(again.committed) > 1, "a commit in the restored cluster")
    again.lost = True
    again.join()
    assert len(values_of(cluster, "orders")) >= len(found) + 3


@pytest.fixture
def single(clusters, tmp_path):
    cluster = clusters(nodes=1, **settings(tmp_path))
    cluster.create("events", **TIERED)
    write(cluster, "events", ["one"])
    wait_for_cut(cluster.nodes[1])
    return cluster


def test_a_drill_leaves_the_original_alone(single, clusters, tmp_path):
    original = wait_for_cut(single.nodes[1])["source_generation"]
    segments = set(glob.glob("%s/*/%s/*/0/*.log" % (tmp_path, original)))
    drill = clusters(nodes=2, disks=2, start=False, **settings(tmp_path))
    first = restore(drill.nodes[2], "--brokers", "1,2")
    write(single, "events", ["two"])
    wait_for_cut(single.nodes[1])
    assert "has another --brokers" in refusal(drill.nodes[1], "--brokers", "1")
    assert "warning: the source has written checkpoints" in run(drill.nodes[1], "--dry-run").stderr
    second = restore(drill.nodes[1])
    assert (second["generation"], second["cut_ms"]) == (first["generation"], first["cut_ms"])
    drill.start()
    write(drill, "events", ["drill"])
    assert values_of(drill, "events") == ["one", "drill"]
    wait_for(lambda: checkpoints(tmp_path, "metadata", first["generation"]), "the drill's checkpoint")
    own = "%s/*/%s/*/0/*.log" % (tmp_path, first["generation"])
    wait_for(lambda: glob.glob(own), "the drill's upload")
    drill.cairn("topic", "delete", "events", "--permanent")
    wait_for(lambda: not glob.glob(own), "the drill's segments to be deleted")
    assert segments and all(map(os.path.exists, segments))
    drill.close(keep=True)
    assert wait_for_cut(single.nodes[1])["source_generation"] == original


def test_a_restored_cluster_is_restored_and_an_empty_one_does_not_hide_it(single, tmp_path):
    node = single.nodes[1]
    lose(single)
    first = restore(node)
    single.start()
    write(single, "events", ["two"])
    assert wait_for_cut(node)["source_generation"] == first["generation"]
    lose(single)
    count = len(checkpoints(tmp_path, "metadata"))
    single.start().create("mistake", **TIERED)
    wait_for(lambda: len(checkpoints(tmp_path, "metadata")) > count, "the empty cluster's checkpoint")
    lose(single)
    assert restore(node)["source_generation"] == first["generation"]
    assert values_of(single.start(), "events") == ["one", "two"]


def test_deleted_segments_and_damaged_checkpoints(single, tmp_path):
    node = single.nodes[1]
    for value in "two", "three":
        write(single, "events", [value])
        wait_for_cut(node)
    lose(single)
    os.remove(min(glob.glob("%s/*/*/*/0/*.index" % tmp_path)))
    newest = [checkpoints(tmp_path, ending)[-1] for ending in ("metadata", "state")]
    for path in newest:
        with open(path, "r+b") as file:
            file.seek(os.path.getsize(path) // 2)
            file.write(b"damage")
    done = accept(run(node))
    assert done.returncode == 0 and " s ago" in done.stdout and "events-0 begins at offset 1 instead of 0" in done.stdout
    assert all(os.path.relpath(path, tmp_path) + " is damaged" in done.stdout for path in newest)
    assert done.stdout.index("Stop all clients") < done.stdout.index("Start the node")
    assert values_of(single.start(), "events") in (["two"], ["two", "three"])


def test_an_open_transaction_holds_the_cut_back(single, tmp_path):
    node = single.nodes[1]
    single.create("other", **TIERED)
    wait_for_cut(node)
    slow, quick = (confluent_kafka.Producer({"bootstrap.servers": single.bootstrap, "transactional.id": name, "log_level": 0,
                                             "retry.backoff.ms": 10}) for name in ("slow", "quick"))
    for producer, topic in (slow, "events"), (quick, "other"):
        producer.init_transactions(GUARD_S)
        producer.begin_transaction()
        producer.produce(topic, "late")
        assert producer.flush(GUARD_S) == 0
    quick.commit_transaction(GUARD_S)
    write(single, "other", ["plain"])
    wait_for(lambda: "events-0 holds the cut" in run(node, "--dry-run").stdout, "the report to name the partition")
    wait_for(lambda: "other:0:2" in single.cairn("kafka-get-offsets", "--topic", "other", "--time", -5), "the upload")
    segments = "%s/*/*/*/0/*.log" % tmp_path
    wait_for(lambda: preview(node)["bytes"] >= sum(map(os.path.getsize, glob.glob(segments))), "a checkpoint")
    lose(single)
    assert restore(node)["aborted_transactions"] == 1
    single.start()
    assert values_of(single, "events") == ["one"] and values_of(single, "other") == ["plain"]
    assert sorted(lines_of(single, "other", "%s", isolation_level="read_uncommitted", fetch_wait_max_ms=10)) == ["late", "plain"]


def write_state_without_topics(path, confirmed_ms):
    data = b"CRNK" + struct.pack(">hb4q3i", 1, 1, confirmed_ms, 1, confirmed_ms, 200, 0, 0, 0)
    with open(path, "wb") as file:
        file.write(data + struct.pack(">I", crc32c(data)))


def test_a_topic_that_never_caught_up_is_named_and_old_checkpoints_do_not_hold_the_cut(single, tmp_path):
    node = single.nodes[1]
    single.create("backlog")
    producer = confluent_kafka.Producer({"bootstrap.servers": single.bootstrap, "transactional.id": "open", "log_level": 0,
                                         "retry.backoff.ms": 10})
    producer.init_transactions(GUARD_S)
    producer.begin_transaction()
    producer.produce("backlog", "never covered")
    assert producer.flush(GUARD_S) == 0
    single.cairn("config", "set", "remote.storage.enable=true", "--topic", "backlog")
    tiered_ms = int(time.time() * 1000)
    wait_for(lambda: preview(node)["cut_ms"] > tiered_ms, "the last checkpoint without the topic to be old")
    lose(single)
    newest = checkpoints(tmp_path, "state")[-1]
    for confirmed_ms in tiered_ms - 30 * 86400 * 1000, int(time.time() * 1000):
        write_state_without_topics(newest[:-len("0123456789abcdef.state")] + "0123456789abcdef.state", confirmed_ms)
        report = incomplete(node, "--dry-run")
        assert report["cut_ms"] > tiered_ms and not any("damaged" in note for note in report["differences"])
        assert any("backlog-0 had not caught up" in note for note in report["differences"])


def test_a_single_node_does_not_reuse_a_plan_that_its_source_has_outrun(single, clusters, tmp_path):
    copy = clusters(nodes=1, start=False, **settings(tmp_path))
    first = restore(copy.nodes[1])
    shutil.rmtree(copy.nodes[1].disks[0])
    write(single, "events", ["two"])
    wait_for_cut(single.nodes[1])
    lose(single)
    assert restore(copy.nodes[1])["generation"] != first["generation"]
    assert values_of(copy.start(), "events") == ["one", "two"]


def test_a_plan_is_not_reused_once_its_cluster_has_made_a_claim(single, tmp_path):
    node = single.nodes[1]
    lose(single)
    first = restore(node)["generation"]
    single.start()
    wait_for(lambda: checkpoints(tmp_path, "metadata", first), "the restored cluster's checkpoint")
    lose(single)
    shutil.rmtree(next(tmp_path.glob("*/%s/checkpoints" % first)))

    assert restore(node)["generation"] != first


@pytest.mark.parametrize("was_started", [False, True])
def test_a_plan_is_not_reused_once_another_generation_has_gone_on(single, clusters, tmp_path, was_started):
    node = single.nodes[1]
    lose(single)
    first = restore(node)["generation"]
    if was_started:
        single.start()
        assert wait_for_cut(node)["source_generation"] == first
    lose(single)

    elsewhere = clusters(nodes=1, start=False, **settings(tmp_path))
    second = restore(elsewhere.nodes[1])["generation"]
    write(elsewhere.start(), "events", ["two"])
    wait_for_cut(elsewhere.nodes[1])
    lose(elsewhere)
    for directory in list(tmp_path.glob("*/" + first)):
        shutil.rmtree(directory)

    assert f"--from {second}" in refusal(node)  # The cluster elsewhere may have been a test.
    assert restore(node, "--from", second)["source_generation"] == second
    assert values_of(single.start(), "events") == ["one", "two"]


def test_the_report_names_a_dynamic_guard_that_is_not_applied(single):
    single.cairn("config", "set", "--broker", 1, "ssl.client.auth=required")
    wait_for(lambda: any("ssl.client.auth of broker 1 is not applied" in note for note in wait_for_cut(single.nodes[1])["differences"]), "the note")


WEAKER = "--allow-weaker-security"


def lose_with_configs(clusters, store, ports, file, *changes):
    """Returns a lost node whose file had the listeners `ports`."""
    cluster = clusters(nodes=1, start=False, **settings(store, num_io_threads=3))
    node = cluster.nodes[1]
    cluster.settings |= {"listeners": listeners(node, **ports), "advertised.listeners": "PLAINTEXT://" + node.address,
                         "admin.access": "full", "admin.listeners": f"http://{node.host}:{ADMIN_PORT}", **file}
    cluster.start()
    for configs in changes:
        change(node, {key: listeners(node, **value) if key == "listeners" else value for key, value in configs.items()})

    cluster.create("events", **TIERED)
    write(cluster, "events", ["one"])
    wait_for_cut(node, WEAKER)
    lose(cluster)
    return node


def test_a_file_that_protects_less_is_refused_until_it_has_the_named_lines(clusters, tmp_path, tmp_path_factory):
    identity = Identity(tmp_path_factory.mktemp("keys"), "broker")
    file = {MAP: protocols(TLS="SSL", USERS="SASL_PLAINTEXT"), "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512",
            "listener.name.users.plain.sasl.jaas.config": PLAIN % ("a", "b"),
            "ssl.keystore.location": identity.pem, "ssl.truststore.location": identity.crt}
    guards = {"ssl.client.auth": "required", "sasl.enabled.mechanisms": "SCRAM-SHA-512"}
    node = lose_with_configs(clusters, tmp_path, {"TLS": 9094, "USERS": 9095}, file, guards)

    objects = set(tmp_path.rglob("*"))
    said = refusal(node)
    assert all(f"{key}={value}\n" in said for key, value in guards.items()) and WEAKER in said
    other = clusters(nodes=2, start=False, **settings(tmp_path)).nodes[2]
    dropped = [line.split()[-1] for line in refusal(other, "--brokers", "2").splitlines() if "broker 1 is not restored" in line]
    assert "ssl.client.auth=required" in dropped and set(dropped) <= {f"{key}={value}" for key, value in guards.items()}
    assert set(tmp_path.rglob("*")) == objects and not os.path.exists(node.disks[0])

    generation = restore(node, WEAKER)["generation"]
    shutil.rmtree(node.disks[0])
    assert refusal(node) == said

    node.cluster.settings |= guards
    assert restore(node)["generation"] == generation
    node.cluster.start()
    assert serves(node, 9094, tls_client(identity)) and not serves(node, 9094, tls_client())


def test_a_removed_or_replaced_listener_does_not_return_as_the_file_has_it(clusters, tmp_path):
    replaced = {"listeners": {"USERS": 9096}, MAP: protocols(USERS="SASL_PLAINTEXT"),
                "listener.name.users.sasl.enabled.mechanisms": "SCRAM-SHA-512"}
    file = {MAP: protocols(OLD="PLAINTEXT", USERS="PLAINTEXT"), "sasl.enabled.mechanisms": "SCRAM-SHA-256"}
    node = lose_with_configs(clusters, tmp_path, {"OLD": 9094, "USERS": 9095}, file, {"listeners": {}}, replaced)

    said = refusal(node)
    assert "listener OLD would open" in said and f"{MAP}={replaced[MAP]}" in said
    node.cluster.settings |= {MAP: replaced[MAP], "listeners": listeners(node, USERS=9095)}
    assert "listener.name.users.sasl.enabled.mechanisms=SCRAM-SHA-512" in refusal(node)
    node.cluster.settings["listeners"] = listeners(node) + ",USERS://:9095"
    assert "listener USERS would open on all interfaces" in refusal(node)


def test_http_requires_a_login_until_the_restored_listener_is_deleted(clusters, tmp_path):
    added = {"listeners": {"USERS": 9094}, MAP: protocols(USERS="SASL_PLAINTEXT"),
             "listener.name.users.sasl.enabled.mechanisms": "SCRAM-SHA-512"}
    node = lose_with_configs(clusters, tmp_path, {}, {}, added)
    restore(node)
    node.cluster.start()
    assert not is_open(node, 9094)
    Api(node).get("/v1/topics/events/records", status=401)

    change(node, dict.fromkeys(added))
    assert node.stop() == 0
    node.cluster.start()
    Api(node).get("/v1/topics/events/records", status=200)


def test_refusals(single, clusters, tmp_path):
    node = single.nodes[1]
    assert "is running: a process holds" in refusal(node)
    assert "controller 1 is running" in refusal(node, "--override", "log.dirs=%s/other" % node.directory)
    assert node.stop() == 0
    assert "is not empty" in refusal(node)
    export = subprocess.run([CAIRN, "export", node.configure()[-1], "--dry-run"], capture_output=True, text=True)
    assert export.returncode == 1 and "topic events uses tiered storage" in export.stderr
    lose(single)
    os.mkdir(node.directory + "/store")
    assert "has no intact metadata checkpoint" in refusal(node, "--override", "remote.log.storage.url=file://%s/store" % node.directory)
    assert "--from " in refusal(node, "--from", "0123456789abcdef").splitlines()[1]
    other = clusters(nodes=2, start=False, **settings(tmp_path)).nodes[2]
    assert "had the brokers 1" in refusal(other)
    assert "would delete objects" in refusal(node, "--override", "remote.log.storage.delete.restored.enable=true")
    done = subprocess.run(command(node), capture_output=True, text=True, timeout=GUARD_S,
                          env={**os.environ, "KAFKA_REMOTE_LOG_STORAGE_DELETE_RESTORED_ENABLE": "true"})
    assert done.returncode == 1 and "would delete objects" in done.stderr
    assert run(node, "--brokers", "1,1").returncode == 2
    assert not os.path.exists(node.disks[0]) and not os.path.exists(tmp_path / "restores")

    generation = restore(node)["generation"]
    os.truncate(node.disks[0] + "/.cairn-restore", 0)  # As an interruption leaves it.
    start = subprocess.run(node.configure(), capture_output=True, text=True, timeout=GUARD_S)
    assert start.returncode != 0 and "has not finished" in start.stderr
    assert restore(node)["generation"] == generation
    assert values_of(single.start(), "events") == ["one"]


def test_a_node_of_another_restore_does_not_join(single, clusters, tmp_path):
    cluster = clusters(start=False, **settings(tmp_path))
    odd = cluster.nodes[3]
    first = restore(odd, "--brokers", "1,2,3")
    assert restore(cluster.nodes[1])["generation"] == first["generation"]
    second = [restore(cluster.nodes[node_id], "--new", "--brokers", "1,2,3")["generation"] for node_id in (1, 2)]
    assert second[0] == second[1] != first["generation"]
    for node in cluster.nodes.values():
        node.start()
    assert odd.process.wait(GUARD_S) != 0  # Which message depends on whose snapshot has the higher offset.
    assert "restored separately" in odd.log() or "log diverges from metadata" in odd.log()
    shutil.rmtree(odd.disks[0])
    odd.start(controller_quorum_auto_join_enable="true")
    cluster.wait_ready()
    assert values_of(cluster, "events") == ["one"]
