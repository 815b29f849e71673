"""A deleted topic that is kept holds up nothing: no transaction, restorable point or disk, and no other topic."""
import os
import time

import pytest
from support.backup_tools import backup_settings, lose_and_restore, wait_for_backup
from support.bad_disk import break_disk, failing_disks, mend_disk
from support.cluster import GUARD_S, wait_for
from support.http_api import SASL_PORT, password_of, start_secured
from support.listener_tools import Connection
from support.restoring import values_of, write
from support.schemas import call
from support.tables import path_of, start_table, table_settings, tables
from support.txns import producer_of
from support.undeleting import RETENTION, commit, delete, deleted

SMALL = {"offsets_topic_num_partitions": 1, "transaction_state_log_num_partitions": 1, "auto_create_topics_enable": "false"}


def transact(producer, topic, value, commits=True):
    producer.begin_transaction()
    producer.produce(topic, value)
    assert producer.flush(GUARD_S) == 0
    (producer.commit_transaction if commits else producer.abort_transaction)(GUARD_S)


@pytest.mark.parametrize("replicas, commits", [("3", True), ("3", False), ("2:3", True)])
def test_a_transaction_ends_while_the_deleted_topic_is_unavailable_and_later_in_it(clusters, replicas, commits):
    cluster = clusters(3, **SMALL)
    cluster.place("t", replicas, "min.insync.replicas=2")
    cluster.place("other", "1")
    producer = producer_of(cluster, "txn")
    producer.begin_transaction()
    producer.produce("t", "first")
    assert producer.flush(GUARD_S) == 0

    cluster.nodes[3].kill()
    (producer.commit_transaction if commits else producer.abort_transaction)(GUARD_S)
    delete(cluster, "t")
    producer = producer_of(cluster, "txn")
    transact(producer, "other", "goes on", not commits)
    assert "deferred" not in cluster.cairn("kafka-transactions", "list")

    # The next coordinator knows only what the log has.
    cluster.cairn("topic", "undelete", "t")
    for node in cluster.nodes[1], cluster.nodes[2]:
        node.kill()
    cluster.start()
    transact(producer, "t", "second", not commits)
    transact(producer, "t", "last")
    expected = ["first" if commits else "second", "last"]
    wait_for(lambda: values_of(cluster, "t") == expected, "the markers")


def test_the_restorable_point_passes_a_deleted_topic_that_is_offline(clusters, tmp_path):
    cluster = clusters(3, **backup_settings(tmp_path))
    cluster.place("lost", "3")
    cluster.place("t", "1")
    write(cluster, "lost", ["old"])
    wait_for_backup(cluster)

    def wait_for_point():
        now_ms = time.time() * 1000
        wait_for(lambda: point_ms() > now_ms, "a later restorable point")

    def point_ms():
        line, = (line for line in cluster.nodes[1].get("/metrics").splitlines() if line.startswith("cairn_backup_point_timestamp"))
        return float(line.split()[-1]) * 1000

    cluster.nodes[3].kill()
    delete(cluster, "lost")
    write(cluster, "t", ["later"])
    wait_for_point()

    cluster.cairn("topic", "undelete", "lost")
    cluster.nodes[3].start()
    cluster.wait_ready()
    write(cluster, "lost", ["new"])
    wait_for_backup(cluster)
    lose_and_restore(cluster)
    assert (values_of(cluster, "t"), values_of(cluster, "lost")) == (["later"], ["old", "new"])


@pytest.mark.parametrize("fault", ["inodes", "little"])
def test_an_empty_deleted_topic_gives_way_on_a_full_disk(clusters, tmp_path, fault):
    cluster = clusters(1, environment=failing_disks(str(tmp_path)), **SMALL)
    cluster.create("empty", 3)
    delete(cluster, "empty")

    break_disk(cluster.nodes[1].disks[0], fault)
    wait_for(lambda: not deleted(cluster), "a permanent deletion")


def test_no_topic_is_replaced_that_a_full_disk_would_take(clusters, tmp_path):
    cluster = clusters(3, environment=failing_disks(str(tmp_path)), **SMALL)
    for topic, replicas in ("old", "1"), ("new", "1:2"), ("canary", "2"):
        cluster.place(topic, replicas)
    cluster.cairn("topic", "delete", "old", "canary")
    disk = cluster.nodes[2].disks[0]
    break_disk(disk, "inodes")
    wait_for(lambda: len(deleted(cluster)) == 1, "the controller to hear of the disk")

    replace = "topic", "undelete", "old", "--as", "new", "--replace"
    assert "a disk of broker 2 is over 85 % full" in cluster.cairn(*replace, status=1)
    mend_disk(disk)
    wait_for(lambda: cluster.run(*replace).returncode == 0, "room for the replaced topic")
    assert [name for name, _ in deleted(cluster)] == ["new"]


def test_only_a_permanent_deletion_on_request_drops_the_table(clusters, tmp_path):
    cluster = clusters(1, auto_create_topics_enable="false", **table_settings(tmp_path))
    folders = {topic: path_of(start_table(cluster, topic)["location"]) for topic in ("in-use", "kept", "expired", "never-kept")}
    cluster.cairn("topic", "delete", "kept", "expired")

    for topic in "in-use", "kept":
        assert f"The table of '{topic}' is dropped too" in cluster.run("topic", "delete", topic, "--permanent").stderr
        wait_for(lambda topic=topic: not tables(cluster, topic), "the drop")
        assert not list(folders[topic].rglob("*.parquet"))

    cluster.cairn("config", "set", "--all-brokers", f"{RETENTION}=0")
    wait_for(lambda: not deleted(cluster), "the expiry")
    cluster.cairn("kafka-topics", "--delete", "--topic", "never-kept")
    assert [table["status"] for table in tables(cluster)] == ["topic-deleted"] * 2
    assert list(folders["expired"].rglob("*.parquet")) and list(folders["never-kept"].rglob("*.parquet"))


def test_dropping_the_table_needs_the_right_on_the_topic_and_is_audited(clusters, tmp_path):
    plain = f'org.apache.kafka.common.security.plain.PlainLoginModule required user_eve="{password_of("eve")}";'
    cluster = start_secured(clusters(1, start=False, audit_log_enable="true", **table_settings(tmp_path)), (),
                            sasl_enabled_mechanisms="PLAIN", sasl_jaas_config=plain)
    start_table(cluster)
    connection = Connection(cluster.nodes[1], SASL_PORT)
    assert connection.logs_in("eve", password_of("eve"))

    def is_deleted():
        return not connection.call("alter_deleted_topic", 0, action=1, name="t", new_name=None)["error_code"]

    cluster.cairn("acl", "add", "eve", "delete", "--cluster")
    assert not is_deleted() and tables(cluster)[0]["status"] == "active"
    cluster.cairn("acl", "add", "eve", "delete", "--topic", "t")
    wait_for(is_deleted, "the ACL")
    wait_for(lambda: "table dropped" in cluster.nodes[1].log(), "the audit line")


def cpu_ticks(node):
    with open(f"/proc/{node.process.pid}/stat") as file:
        return int(file.read().rpartition(")")[2].split()[11])


@pytest.mark.parametrize("retention_ms", [0, 3600000])
def test_groups_add_little_to_the_cost_of_deleting_many_topics(clusters, retention_ms):
    """If each deletion looked at all offsets, it would take over 50 times as long with them."""
    cluster = clusters(1, **SMALL, deleted_topic_retention_ms=retention_ms)
    node = cluster.nodes[1]

    def cost_of(prefix, groups):
        names = [f"{prefix}-{number}" for number in range(1500)]
        call(node, "create_topics", 4, timeout_ms=60000,
             topics=[{"name": name, "num_partitions": 1, "replication_factor": 1} for name in names])
        commit(cluster, "g-0", names[-1], 0)
        for group in range(groups):
            response = call(node, "offset_commit", 2, group_id=f"g-{group}", generation_id_or_member_epoch=-1, retention_time_ms=-1,
                            topics=[{"name": name, "partitions": [{"committed_offset": 1}]} for name in names])
            assert not response["topics"][0]["partitions"][0]["error_code"]

        before = cpu_ticks(node)
        call(node, "delete_topics", 1, topic_names=names, timeout_ms=60000)
        assert prefix not in cluster.cairn("topic", "list")
        return cpu_ticks(node) - before

    alone = cost_of("alone", 0)
    assert cost_of("read", 40) < 10 * alone + os.sysconf("SC_CLK_TCK")
