"""What real workers need of a queue: a member's limit, long locks, visible lag, and dead letters that can be trusted."""
import json
import subprocess

import confluent_kafka
import pytest
from support import metrics
from support.checked_api import CheckedApi
from support.clients import delete_records, kcat
from support.cluster import CAIRN, GUARD_S, wait_for
from support.exporting import export_all, properties_of, target_of
from support.schemas import call
from support.share_client import ACCEPT, RELEASE, ShareConsumer, dead_letters, set_group
from support.share_dlq import configure
from support.tokens import STANDARD

SMALL = {"admin_access": "full", "offsets_topic_num_partitions": 1, "share_coordinator_state_topic_num_partitions": 1}
ENABLED = {"errors_deadletterqueue_group_enable": "true"}
END = [{"name": "t", "partitions": [{"partition_index": 0, "current_leader_epoch": -1, "timestamp": -1}]}]


class GreedyMember(ShareConsumer):
    """Asks for whole batches of several partitions on one broker."""

    def __init__(self, cluster, partitions):
        super().__init__(cluster, "t")
        self.partitions = partitions
        wait_for(lambda: self._connect() or self.connection, "the member to join")

    def fetch(self, acks=None, max_wait_ms=200):
        """Returns (partition, offset) of each acquired record. `acks` has the type for such pairs."""
        partitions = [{"partition_index": index, "acknowledgement_batches": [
            {"first_offset": offset, "last_offset": offset, "acknowledge_types": [kind]}
            for (partition, offset), kind in sorted((acks or {}).items()) if partition == index]} for index in range(self.partitions)]
        error, found = self._call("share_fetch", max_wait_ms=max_wait_ms, min_bytes=1, max_records=500, batch_size=500, partitions=partitions)
        assert not error and not any(one["acknowledge_error_code"] for one in found)
        return [(one["partition_index"], offset) for one in found for run in one["acquired_records"]
                for offset in range(run["first_offset"], run["last_offset"] + 1)]


def write(cluster, count, *flags):
    kcat(cluster, "-P", "-t", "t", *flags, text="".join(f"v{n}\n" for n in range(count)))


def write_open(cluster, value):
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "x", "log_level": 0})
    producer.init_transactions(GUARD_S)
    producer.begin_transaction()
    producer.produce("t", value, partition=0)
    producer.flush()
    return producer


def write_aborted(cluster, value):
    write_open(cluster, value).abort_transaction(GUARD_S)


def queue(clusters, nodes=1, **settings):
    cluster = clusters(nodes, **SMALL, **settings)
    cluster.create("t")
    cluster.create("dlq.g", **ENABLED)
    return cluster


def values(cluster, first):
    return cluster.cairn("consume", "t", "--until-end", "--from", first).split()


def send_back(cluster, *flags, status=0):
    done = cluster.run("group", "send-back", "g", "-o", "json", *flags)
    assert done.returncode == status, done.stderr
    return [(row["source_offset"], row["result"]) for row in json.loads(done.stdout)]


@pytest.mark.parametrize("loops", [1, 8])
def test_a_member_holds_no_more_than_its_limit_over_all_partitions(clusters, loops):
    cluster = clusters(1, **SMALL, num_io_threads=loops, group_share_min_record_lock_duration_ms=1000)
    cluster.create("t", partitions=8)
    write_aborted(cluster, "aborted")
    for partition in range(8):
        write(cluster, 5, "-p", partition, "-z", "zstd")
    set_group(cluster, share_auto_offset_reset="earliest", share_member_max_records=3, share_isolation_level="read_committed",
              share_record_lock_duration_ms=3600_000)

    member, held, done = GreedyMember(cluster, 8), [], []

    def fill():
        held.extend(member.fetch())
        return len(held) >= 3

    wait_for(fill, "three records")
    assert len(held) == 3 and member.fetch() == []

    # The fetch that carries an acknowledgement gets the room that this frees, without waiting for its timeout.
    while len(done) + len(held) < 40:
        done.append(held.pop())
        held += member.fetch({done[-1]: ACCEPT}, max_wait_ms=10 * GUARD_S * 1000)
        assert len(held) == 3
    assert sorted(done + held) == [(partition, offset + 2 * (partition == 0)) for partition in range(8) for offset in range(5)]

    # A lock that expires makes room too.
    set_group(cluster, share_member_max_records=1, share_record_lock_duration_ms=1000)
    wait_for(lambda: "1000" in json.dumps(CheckedApi(cluster.nodes[1]).get("/v1/groups/g/configs")), "the configs")
    assert len(member.fetch(dict.fromkeys(held, RELEASE), max_wait_ms=10 * GUARD_S * 1000)) == 1
    assert len(member.fetch(max_wait_ms=10 * GUARD_S * 1000)) == 1


def test_the_limit_needs_and_keeps_its_level(clusters):
    cluster = clusters(1, **SMALL)
    downgrade = ["kafka-features", "downgrade", "--feature", "cairn.version=8"]
    set_group(cluster, share_member_max_records=1)
    cluster.cairn(*downgrade, status=1)

    cluster.cairn("config", "unset", "--group", "g", "share.member.max.records")
    cluster.cairn(*downgrade)
    assert "needs cairn.version 9" in cluster.cairn("config", "set", "--group", "g", "share.member.max.records=1", status=1)


def test_an_export_keeps_long_locks_and_drops_the_limit(clusters):
    cluster = clusters(1, **SMALL)
    set_group(cluster, share_member_max_records=1, share_record_lock_duration_ms=600_000)
    cluster.nodes[1].stop()

    assert "Kafka leaves it to the client" in " ".join(str(export_all(cluster)).split())
    assert properties_of(target_of(cluster.nodes[1]))["group.share.max.record.lock.duration.ms"] == "600000"


def test_lag_and_age_are_known_without_a_worker_also_after_a_restart(clusters):
    cluster = queue(clusters, 3)
    cluster.cairn("produce", "t", "--timestamp", "-30m", text="job\n" * 51)
    set_group(cluster, "delayed", share_delivery_delay_ms=20 * 60_000)
    for group in "g", "delayed":
        consumer = ShareConsumer(cluster, "t", group=group)
        wait_for(lambda consumer=consumer: consumer._connect() or consumer.connection, "the member to join")
        consumer.leave()
        cluster.cairn("group", "reset-offsets", group, "--topic", "t", "--to", "earliest", "--execute")

    def figures(group):
        series = metrics.read(cluster)
        assert not series["kafka_consumergroup_lag_sum"]
        return (metrics.total(series, "cairn_share_lag_records", group=group, topic="t"),
                metrics.total(series, "cairn_share_lag_seconds", group=group, topic="t") // 600)

    wait_for(lambda: figures("g") == (51, 3) and figures("delayed") == (51, 1), "the lag")
    for node in cluster.nodes.values():
        node.stop()
    cluster.start()
    wait_for(lambda: figures("g") == (51, 3), "the lag after a restart")

    consumer = ShareConsumer(cluster, "t")
    consumer.acknowledge(dict.fromkeys(consumer.acquire(51), ACCEPT))
    wait_for(lambda: figures("g") == (0, 0), "no lag")


@pytest.mark.parametrize("front_end", ["command", "http"])
def test_a_reset_creates_a_share_group_if_its_configs_say_so(clusters, front_end):
    cluster = queue(clusters)
    write(cluster, 2)
    set_group(cluster, share_delivery_count_limit=3)
    set_group(cluster, "plain", consumer_session_timeout_ms=50_000)
    api = CheckedApi(cluster.nodes[1])

    for group in "g", "plain":
        if front_end == "http":
            api.post(f"/v1/groups/{group}/reset-offsets", {"topic": "t", "to": "earliest"})
        else:
            cluster.cairn("group", "reset-offsets", group, "--topic", "t", "--to", "earliest", "--execute")
    assert [api.get("/v1/groups/" + group)["type"] for group in ("g", "plain")] == ["share", "classic"]
    assert ShareConsumer(cluster, "t").acquire(2) == [0, 1]


def test_lag_without_a_worker_looks_past_a_future_timestamp_and_follows_deletions(clusters):
    cluster = queue(clusters)
    cluster.cairn("produce", "t", "--timestamp", "+50m", text="early\n")
    cluster.cairn("produce", "t", "--timestamp", "-10m", text="job\n")
    cluster.cairn("produce", "t", "--timestamp", "-30m", text="job\n" * 49)
    set_group(cluster, share_delivery_count_limit=3)
    set_group(cluster, "delayed", share_delivery_delay_ms=0)
    for group in "g", "delayed":
        cluster.cairn("group", "reset-offsets", group, "--topic", "t", "--to", "earliest", "--execute")

    def figure(name, group="g"):
        return metrics.total(metrics.read(cluster), "cairn_share_lag_" + name, group=group, topic="t")

    wait_for(lambda: (figure("records"), figure("seconds") // 600, figure("seconds", "delayed") // 600) == (51, 3, 1), "the lag")
    assert delete_records(cluster.nodes[1], "t", 48) == (0, 48)
    assert [row["lag"] for row in cluster.ask("group", "describe", "g")] == [3]
    wait_for(lambda: figure("records") == 3, "the lag of what is left")


def test_a_topic_that_cannot_work_is_refused(clusters):
    cluster = queue(clusters)
    cluster.create("dlq.closed")
    cluster.create("dlq.compact", cleanup_policy="compact", **ENABLED)
    cluster.create("dlq.tiny", max_message_bytes=100, **ENABLED)
    causes = {"dlq.jbos": "does not exist", "t": "name.prefix", "dlq.a b": "not a valid topic name", "dlq.closed": "group.enable=true",
              "dlq.compact": "compacted", "dlq.tiny": "max.message.bytes"}
    for name, cause in causes.items():
        assert cause in cluster.cairn("config", "set", "--group", "g", "errors.deadletterqueue.topic.name=" + name, status=1)

    # A topic that breaks later does not block other changes.
    configure(cluster)
    cluster.cairn("topic", "delete", "dlq.g")
    configure(cluster, share_delivery_count_limit=3)


ACL = ["--deny-principal", "User:ANONYMOUS", "--operation", "Write", "--topic", "dlq.g"]
BREAKS = {
    "it does not exist": (["topic", "delete", "dlq.g", "--permanent"],
                          ["topic", "create", "dlq.g", "--config", "errors.deadletterqueue.group.enable=true"]),
    "MESSAGE_TOO_LARGE": (["config", "set", "--topic", "dlq.g", "max.message.bytes=256"], ["config", "unset", "--topic", "dlq.g", "max.message.bytes"]),
    "TOPIC_AUTHORIZATION_FAILED": (["kafka-acls", "--add", *ACL], ["kafka-acls", "--remove", "--force", *ACL]),
}


@pytest.mark.parametrize("cause", BREAKS)
def test_a_topic_that_stops_working_is_reported_and_loses_nothing(clusters, cause):
    if cause == "TOPIC_AUTHORIZATION_FAILED":
        cluster = queue(clusters, authorizer_class_name=STANDARD, allow_everyone_if_no_acl_found="true")
        cluster.cairn("kafka-acls", "--add", "--allow-principal", "User:ANONYMOUS", "--operation", "All", "--topic", "dlq.g")
    else:
        cluster = queue(clusters, 3, num_io_threads=8)
    group = "a-group-with-a-name-that-is-long"
    consumer = configure(cluster, group=group)
    write(cluster, 2)

    def reports():
        faults = [dict(labels) for labels, value in metrics.read(cluster)["cairn_share_dead_letter_fault"].items() if value]
        return [cause in text for text in (str(faults), cluster.run("doctor").stdout, cluster.run("group", "describe", group).stderr)]

    cluster.cairn(*BREAKS[cause][0])
    consumer.reject(2)
    wait_for(lambda: all(reports()), "the reports")

    cluster.cairn(*BREAKS[cause][1])
    assert len(dead_letters(cluster, "dlq.g", 2)) == 2
    wait_for(lambda: not any(reports()), "the reports to end")


def test_describe_says_what_a_new_group_will_skip(clusters):
    cluster = queue(clusters)
    write(cluster, 5)
    assert delete_records(cluster.nodes[1], "t", 1) == (0, 1)
    assert "share.auto.offset.reset=earliest" in cluster.run("group", "describe", "g").stderr

    consumer = ShareConsumer(cluster, "t")
    wait_for(lambda: consumer._connect() or "will skip 4 records already in t" in cluster.run("group", "describe", "g").stderr, "the warning")
    set_group(cluster, share_auto_offset_reset="earliest")
    wait_for(lambda: "skip" not in cluster.run("group", "describe", "g").stderr, "no warning")


def test_send_back_sends_each_dead_letter_of_its_group_once(clusters):
    cluster = queue(clusters, 3)
    write(cluster, 3, "-z", "lz4", "-H", "own=header")
    configure(cluster, group="other").reject(2)
    consumer = configure(cluster)
    consumer.reject(3)
    dead_letters(cluster, "dlq.g", 5)

    assert send_back(cluster) == [(0, "send"), (1, "send"), (2, "send")] and values(cluster, 3) == []
    assert send_back(cluster, "--execute") == [(0, "sent"), (1, "sent"), (2, "sent")]
    assert send_back(cluster, "--execute") == []
    assert kcat(cluster, "-C", "-t", "t", "-o", 3, "-e", "-f", "%s:%h ").split() == [f"v{n}:own=header" for n in range(3)]
    assert consumer.acquire(3) == [3, 4, 5] and len(dead_letters(cluster, "dlq.g", 5)) == 5


def test_a_send_back_that_is_killed_loses_nothing_and_doubles_one_at_most(clusters):
    cluster = queue(clusters)
    write(cluster, 500)
    configure(cluster).reject(500)
    dead_letters(cluster, "dlq.g", 500)

    with subprocess.Popen([CAIRN, "group", "send-back", "g", "--execute", "--bootstrap-server", cluster.bootstrap], stdout=subprocess.DEVNULL) as first:
        wait_for(lambda: values(cluster, 500), "the first record")
        first.kill()
    send_back(cluster, "--execute")

    sent = values(cluster, 500)
    assert set(sent) == {f"v{n}" for n in range(500)} and len(sent) <= 501


def test_send_back_says_how_far_it_got_when_the_brokers_die(clusters):
    cluster = queue(clusters)
    write(cluster, 2000)
    configure(cluster).reject(2000)
    dead_letters(cluster, "dlq.g", 2000)

    command = [CAIRN, "group", "send-back", "g", "--execute", "-o", "json", "--bootstrap-server", cluster.bootstrap]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as run:
        wait_for(lambda: call(cluster.nodes[1], "list_offsets", 7, replica_id=-1, topics=END)["topics"][0]["partitions"][0]["offset"] > 2002, "three records")
        cluster.nodes[1].kill()
        rows, errors = run.communicate()
    assert run.returncode == 1 and f"sent {len(json.loads(rows))} records. Run the command again" in errors


def test_send_back_never_skips_for_a_cause_that_passes(clusters):
    cluster = queue(clusters, authorizer_class_name=STANDARD, allow_everyone_if_no_acl_found="true")
    producer = write_open(cluster, "open")
    write(cluster, 1)
    configure(cluster).reject(2)
    dead_letters(cluster, "dlq.g", 2)

    assert send_back(cluster, "--execute", "--skip", status=1) == [(0, "stop")]
    assert "--skip" not in cluster.run("group", "send-back", "g").stderr
    producer.abort_transaction(GUARD_S)
    wait_for(lambda: cluster.run("group", "send-back", "g", "--skip").returncode == 0, "the marker")

    def allow(operation):
        cluster.cairn("kafka-acls", "--add", "--allow-principal", "User:ANONYMOUS", "--operation", operation, "--topic", "t")

    for operation in "DescribeConfigs", "Describe":
        allow(operation)
        assert send_back(cluster, "--execute", "--skip", status=1) == [(0, "stop")]
    allow("Read")
    errors = cluster.run("group", "send-back", "g", "--execute", "--skip").stderr
    assert "TOPIC_AUTHORIZATION_FAILED" in errors and "sent 0 records" in errors and "doubled" not in errors
    allow("Write")
    assert send_back(cluster, "--execute") == [(1, "sent")]


def test_a_dry_run_warns_of_a_compacted_source(clusters):
    cluster = queue(clusters)
    write(cluster, 2, "-k", "key")
    configure(cluster).reject(2)
    dead_letters(cluster, "dlq.g", 2)

    assert "compacted" not in cluster.run("group", "send-back", "g").stderr
    cluster.cairn("config", "set", "--topic", "t", "cleanup.policy=compact")
    wait_for(lambda: cluster.run("group", "send-back", "g").stderr.count("topic t is compacted") == 1, "the warning")


def test_send_back_passes_no_dead_letter_unasked(clusters):
    cluster = queue(clusters)
    write(cluster, 2)
    write_aborted(cluster, "aborted")
    kcat(cluster, "-P", "-t", "t", text="x" * 2000 + "\n")
    assert configure(cluster).reject(4) == [0, 1, 2, 4]
    dead_letters(cluster, "dlq.g", 4)
    assert delete_records(cluster.nodes[1], "t", 1) == (0, 1)

    assert send_back(cluster, "--execute", status=1) == [(0, "stop")]
    assert send_back(cluster, "--execute", "--unverified", status=1) == [(0, "sent"), (1, "sent"), (2, "stop")]

    # The run ends at a write that fails, and the next one begins with it.
    cluster.cairn("config", "set", "--topic", "t", "max.message.bytes=1000")
    api = CheckedApi(cluster.nodes[1])
    wait_for(lambda: '"1000"' in json.dumps(api.get("/v1/topics/t/configs")), "the config")
    assert send_back(cluster, "--execute", "--skip", status=1) == [(2, "skip")]
    cluster.cairn("config", "unset", "--topic", "t", "max.message.bytes")
    wait_for(lambda: '"1000"' not in json.dumps(api.get("/v1/topics/t/configs")), "the config")
    assert send_back(cluster, "--execute") == [(4, "sent")]
    assert values(cluster, 5) == ["v0", "v1", "x" * 2000]

    path = "/v1/topics/dlq.g/send-back"
    assert "not committed" in api.post(path, {"partition": 0, "offset": 2, "unverified": True})["note"]
    assert api.post(path, {"partition": 0, "offset": 1, "dryRun": True})["state"] == "ready"
    assert api.post(path, {"partition": 0, "offset": 1, "timestamp": 1})["state"] == "skipped"
    assert api.post(path, {"partition": 0, "offset": 9})["state"] == "skipped"
    assert api.post(path, {"partition": 0, "offset": 1})["offset"] == 8
    assert api.error("POST", path, {"partition": 1, "offset": 0}) == (404, "UNKNOWN_TOPIC_OR_PARTITION")
    assert api.error("POST", path, {"partition": 0}) == (400, "INVALID_REQUEST")
