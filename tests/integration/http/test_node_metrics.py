"""The quorum's and the disks' metrics, and the readiness check that paces a rolling restart."""
import os
import signal
import subprocess

import pytest

from support.cluster import CAIRN, GUARD_S, PATIENT, wait_for
from support.metrics import parse


def values(node, prefix):
    return {name.removeprefix(prefix): series.get(()) for name, series in parse(node.get("/metrics")).items()
            if name.startswith(prefix)}


def test_quorum_and_disk_metrics_follow_what_happens(clusters):
    cluster = clusters(**PATIENT)
    leader = cluster.controller()
    follower = next(node for node in cluster.nodes.values() if node is not leader)
    before = values(follower, "kafka_server_raftchannelmetrics_")
    cluster.create("t", partitions=60)

    led, followed = (values(node, "kafka_server_raftmetrics_") for node in (leader, follower))
    assert 61 / 60 < led["append_records_rate"] <= led["log_end_offset"] / 30 + 1e-6
    assert 61 / 60 < followed["fetch_records_rate"] <= followed["log_end_offset"] / 30 + 1e-6
    assert 0 < led["commit_latency_avg"] < 60000
    after = values(follower, "kafka_server_raftchannelmetrics_")
    assert all(after[name] > before[name] for name in before) and len(before) == 4
    assert after["incoming_byte_total"] - before["incoming_byte_total"] > 60 * 16  # Each record has the topic id.
    assert after["response_total"] <= after["request_total"] < after["outgoing_byte_total"]

    samples, disk, path = parse(leader.get("/metrics")), os.statvfs(leader.disks[0]), (("path", leader.disks[0]),)
    assert samples["cairn_log_directory_size_bytes"] == {path: pytest.approx(disk.f_blocks * disk.f_frsize)}
    assert 0 < samples["cairn_log_directory_available_bytes"][path] < disk.f_blocks * disk.f_frsize


def test_a_restarted_broker_is_ready_for_the_next_restart_once_it_is_in_sync(clusters):
    cluster = clusters(replica_fetch_max_bytes=20000)
    node = next(node for node in cluster.nodes.values() if node is not cluster.controller())
    others = [other for other in cluster.nodes.values() if other is not node]
    cluster.place("t", f"{others[0].id}:{others[1].id}:{node.id}", "leader.replication.throttled.replicas=*")

    def fall_behind():
        for arguments in (("config", "set", "leader.replication.throttled.rate=1", "--broker", str(others[0].id)),
                          *[("produce", "t")] * 4):
            subprocess.run([CAIRN, *arguments, "--bootstrap-server", others[0].address], input=b"x" * 50000 + b"\n",
                           check=True, timeout=GUARD_S)

    node.stop()
    fall_behind()
    node.start()
    wait_for(lambda: node.answers() and node.get("/readyz", None) == "ok\n", "the broker to be unfenced")
    assert node.get("/readyz?isr", 503) == "isr: replicas that have not rejoined the ISR since the start: 1\n"
    cluster.cairn("config", "unset", "leader.replication.throttled.rate", "--broker", others[0].id)
    wait_for(lambda: node.get("/readyz?isr", None) == "ok\n", "the broker to catch up")
    assert node.id in cluster.partition("t")["isr"]

    node.signal(signal.SIGSTOP)
    wait_for(lambda: '"underReplicated":1' in others[0].get("/v1/cluster"), "the ISR to shrink")
    fall_behind()
    node.signal(signal.SIGCONT)
    wait_for(lambda: '"underReplicated":1' in node.get("/v1/cluster") and node.get("/readyz?isr", None) == "ok\n",
             "the lagging broker to be ready, as it has been in sync since its start")
    assert node.id not in cluster.partition("t")["isr"]
