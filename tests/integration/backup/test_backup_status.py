"""`cairn backup status`, and the same in `cairn doctor`, the HTTP API and the metrics."""
import json
import re
import subprocess

from support.backup_status import status_of
from support.backup_tools import backup_settings, holding, produce, segments_in, topic_id
from support.checked_api import CheckedApi
from support.cluster import CAIRN, GUARD_S, wait_for
from support.http_api import SASL_PORT, Api, allow, password_of, start_secured
from support.restoring import settings


def status_as(node, user, directory):
    path = directory / "client.properties"
    path.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config=org.apache.kafka.common.security."
                    f'scram.ScramLoginModule required username="{user}" password="{password_of(user)}";\n')
    return subprocess.run([CAIRN, "backup", "status", "--bootstrap-server", f"{node.host}:{SASL_PORT}", "--command-config", path],
                          capture_output=True, text=True, timeout=GUARD_S, check=False)


def wait_for_state(cluster, state, **expected):
    def matching():
        status = status_of(cluster)
        return status if status["state"] == state and all(status[key] == value for key, value in expected.items()) else None

    return wait_for(matching, f"the backup to be {state} with {expected}")


def gauges(node, prefix="cairn_backup_"):
    return {name: int(value) for name, value in re.findall(rf"^{prefix}(\S+) (\d+)$", node.get("/metrics"), re.MULTILINE)}


def findings_of(cluster):
    return {row["finding"]: row["cure"] for row in json.loads(cluster.run("doctor", "-o", "json").stdout)}


def test_a_current_backup_and_what_it_leaves_out(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path, admin_access="full"))
    node = cluster.nodes[1]
    cluster.create("orders")
    cluster.create("tiered", remote_storage_enable="true")
    cluster.create("scratch", remote_backup_enable="false")
    cluster.create("frozen", remote_storage_enable="true", remote_log_copy_disable="true")
    cluster.create("late", remote_storage_enable="true", remote_copy_lag_ms=3600000, remote_copy_lag_bytes=1000000,
                   remote_backup_enable="false")
    produce(cluster, "orders", [("k", "first")])
    stored, = wait_for(lambda: holding(segments_in(tmp_path), "first"), "the upload")

    status = wait_for_state(cluster, "current", bytes=stored.stat().st_size, uncovered_partitions=0)

    excluded = [{"name": "frozen", "reason": "copy_disabled"}, {"name": "late", "reason": "copy_lag"},
                {"name": "scratch", "reason": "not_enabled"}]
    assert (status["excluded"], status["included_count"], status["problem"], status["remedy"]) == (excluded, 2, None, None)
    assert status["since_ms"] < status["point_ms"] <= status["examined_ms"] and status["age_ms"] <= status["max_age_ms"] == 10000
    text = cluster.cairn("backup", "status")
    assert re.match(r"Backup +current\nRestorable point +\d{4}-\S+Z, \d+s ago\n", text) and "  - scratch: neither" in text

    answer = CheckedApi(node).get("/v1/backup")
    assert (answer["state"], answer["excluded"], answer["bytes"]) == ("current", excluded, status["bytes"])
    found = gauges(node)
    assert (found['state{state="current"}'], found["enabled"], found["excluded_topics"], found["size_bytes"]) == (1, 1, 3, status["bytes"])
    assert found["point_timestamp_seconds"] >= status["point_ms"] // 1000 and found["point_age_seconds"] <= 10
    assert "3 topics are not backed up, for example frozen" in cluster.run("doctor").stderr
    assert not [finding for finding in findings_of(cluster) if "backup" in finding]


def test_off_is_no_finding_and_no_success(clusters, tmp_path):
    cluster = clusters(1, **settings(tmp_path, admin_access="full"))
    cluster.create("orders")

    status = status_of(cluster)

    assert (status["state"], status["point_ms"], status["bytes"], status["excluded_count"]) == ("off", None, None, 1)
    assert CheckedApi(cluster.nodes[1]).get("/v1/backup")["state"] == "off"
    assert gauges(cluster.nodes[1])["enabled"] == 0 and "point_age_seconds" not in gauges(cluster.nodes[1])
    assert not [finding for finding in findings_of(cluster) if "backup" in finding]


def test_a_broker_without_a_store_is_not_in_force(clusters):
    cluster = clusters(1, admin_access="full")
    node = cluster.nodes[1]
    cluster.cairn("config", "set", "remote.backup.enable=true", "--all-brokers")

    status = wait_for_state(cluster, "not_in_force")

    assert "remote.log.storage.url" in status["remedy"]
    assert "store: this broker has a backup to upload and no remote store" in node.get("/readyz")
    assert gauges(node, "cairn_remote_store_")['problem{reason="not_configured"}'] == 1
    assert "no remote store" in Api(node).get("/v1/tiered-storage")["brokers"][0]["problem"]
    assert any(row["finding"].startswith("the backup is not in force: broker 1") for row in Api(node).get("/v1/doctor")["findings"])


def test_failing_uploads_hold_the_point_back_and_are_named(clusters, tmp_path):
    cluster = clusters(1, start=False, **backup_settings(tmp_path, remote_log_manager_task_retry_backoff_max_ms=200))
    start_secured(cluster, users=("alice",))
    node = cluster.nodes[1]
    cluster.create("orders")
    cluster.create("other")
    cluster.create("scratch", remote_backup_enable="false")
    produce(cluster, "other", [("k", "first")])
    stored, = wait_for(lambda: holding(segments_in(tmp_path), "first"), "the upload")
    wait_for_state(cluster, "current", bytes=stored.stat().st_size, uncovered_partitions=0)

    # The partition has no object yet, as a backup that loses one begins again.
    directory = stored.parents[2] / topic_id(cluster, "orders") / "0"
    directory.parent.mkdir()
    directory.write_text("a file, so that no directory is made here")
    produce(cluster, "orders", [("k", "second")])
    status = wait_for_state(cluster, "behind")

    assert (status["topic"], status["partition"]) == ("orders", 0) and status["age_ms"] > 10000
    assert status["reason"].startswith("orders-0, led by broker 1, ")
    assert status["problem"].startswith("broker 1 cannot upload orders-0: ") and str(directory) in status["problem"]
    findings = findings_of(cluster)
    assert "uploads to the remote store are stuck: partition orders-0 on broker 1" in findings
    assert [cure for finding, cure in findings.items() if re.match(r"the backup is \d+ s behind: orders-0", finding) and str(directory) in cure]
    stuck = gauges(node, "cairn_remote_upload_stuck_")
    assert stuck == {"partitions": 1, 'partitions{topic="orders"}': 1}
    assert gauges(node)['state{state="behind"}'] == gauges(node)['limit{reason="%s"}' % status["limit"]] == 1

    alice = Api(node).login("alice")
    alice.get("/v1/backup", 403)
    assert "CLUSTER_AUTHORIZATION_FAILED" in status_as(node, "alice", tmp_path).stderr
    allow(cluster, "alice", "Describe", "--cluster")
    hidden = wait_for(lambda: (answer := alice.request("GET", "/v1/backup")).status == 200 and answer, "the ACL")
    assert (hidden.json["state"], hidden.json["excludedCount"]) == ("behind", 1)
    assert b"orders" not in hidden.body and b"scratch" not in hidden.body
    text = status_as(node, "alice", tmp_path).stdout
    assert "a partition, led by broker 1, " in text and "orders" not in text and "scratch" not in text

    directory.unlink()
    wait_for_state(cluster, "current", problem=None)
    assert gauges(node, "cairn_remote_upload_stuck_") == {"partitions": 0}


def test_without_the_store_nothing_is_examined(clusters, tmp_path):
    store = tmp_path / "store"
    cluster = clusters(1, **backup_settings(store))
    cluster.create("orders")
    wait_for_state(cluster, "current")

    store.rename(tmp_path / "away")
    store.write_text("a file, so that no directory is made here")
    status = wait_for_state(cluster, "not_examined")

    assert status["point_ms"] and status["problem"].startswith("broker 1 cannot use the remote store: ")
    assert [finding for finding in findings_of(cluster) if finding.startswith("the backup has not been examined")]


def test_a_partition_without_a_leader_is_named_by_every_broker(clusters, tmp_path):
    cluster = clusters(3, **backup_settings(tmp_path))
    cluster.place("lonely", "3", "min.insync.replicas=1")
    produce(cluster, "lonely", [("k", "v")])
    wait_for_state(cluster, "current", uncovered_partitions=0)

    cluster.nodes[3].kill()
    status = wait_for_state(cluster, "behind", limit="no_leader")

    assert status["reason"] == "lonely-0 has no leader"
    for node in cluster.nodes[1], cluster.nodes[2]:
        wait_for(lambda node=node: gauges(node)['limit{reason="no_leader"}'], "the metadata")
