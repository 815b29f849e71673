"""The configs topic.policy.* hold for every way of creating or changing a topic."""
from collections.abc import Callable
from typing import Any

import pytest
from support.clients import kcat
from support.cluster import PATIENT, Cluster, wait_for
from support.http_api import SASL_PORT, Api, password_of, start_secured
from support.listener_tools import Connection
from support.mirror_sync import mirror, problem
from support.schemas import call
from support.share_client import set_group
from support.share_dlq import configure, wait_for_failure

FACTOR, PARTITIONS, RETENTION = (f"topic.policy.{name}" for name in ("min.replication.factor", "max.partitions", "max.retention.ms"))
DAY = 86400000
HOUR = DAY // 24
AHEAD = "message.timestamp.after.max.ms"
POLICY_VIOLATION, TOPIC, GROUP = 44, 2, 32
SMALL = {"offsets_topic_num_partitions": 3, "share_coordinator_state_topic_num_partitions": 3}
Clusters = Callable[..., Cluster]


def limit(cluster: Cluster, *configs: str) -> None:
    cluster.cairn("config", "set", "--all-brokers", *configs)


def broken(result: dict[str, Any]) -> str | None:
    """The limit that a result names, or None if it is a success."""
    if result["error_code"] == 0:
        return None
    assert result["error_code"] == POLICY_VIOLATION, result
    name, = (name for name in (FACTOR, PARTITIONS, RETENTION) if name + "=" in result["error_message"])
    return name


def new_topic(name: str, partitions: int = -1, factor: int = -1, **configs: Any) -> list[dict[str, Any]]:
    return [{"name": name, "num_partitions": partitions, "replication_factor": factor,
             "configs": [{"name": key.replace("_", "."), "value": str(value)} for key, value in configs.items()]}]


def create(cluster: Cluster, topics: list[dict[str, Any]], validate_only: bool = False) -> str | None:
    return broken(call(cluster.nodes[1], "create_topics", 5, topics=topics, timeout_ms=30000, validate_only=validate_only)["topics"][0])


def alter(cluster: Cluster, topic: str, name: str, value: Any, operation: int = 0, kind: int = TOPIC) -> str | None:
    change = {"name": name, "config_operation": 1 if value is None else operation, "value": value and str(value)}
    resource = {"resource_type": kind, "resource_name": topic, "configs": [change]}
    return broken(call(cluster.nodes[1], "incremental_alter_configs", 0, resources=[resource])["responses"][0])


def reassign(cluster: Cluster, topic: str, partition: int, replicas: list[int]) -> str | None:
    topics = [{"name": topic, "partitions": [{"partition_index": partition, "replicas": replicas}]}]
    return broken(call(cluster.nodes[1], "alter_partition_reassignments", 0, timeout_ms=30000, topics=topics)["responses"][0]["partitions"][0])


def topics_of(cluster: Cluster) -> list[str]:
    return [topic["name"] for topic in call(cluster.nodes[1], "metadata", 1, topics=None)["topics"]]


@pytest.mark.parametrize("validate_only", [True, False])
def test_creation(clusters: Clusters, validate_only: bool) -> None:
    cluster = clusters(2, admin_access="full", num_partitions=5, default_replication_factor=1, **PATIENT)
    assert create(cluster, new_topic("before", 9, 1, retention_ms=-1)) is None
    limit(cluster, f"{FACTOR}=2", f"{PARTITIONS}=4", f"{RETENTION}={DAY}")

    def placed(count: int, *brokers: int) -> list[dict[str, Any]]:
        assignments = [{"partition_index": index, "broker_ids": brokers} for index in range(count)]
        return [new_topic("t", retention_ms=DAY)[0] | {"assignments": assignments}]

    for topics, expected in [(new_topic("t", 1, 1, retention_ms=DAY), FACTOR), (new_topic("t", 1, retention_ms=DAY), FACTOR),
                             (new_topic("t", 5, 2, retention_ms=DAY), PARTITIONS), (new_topic("t", -1, 2, retention_ms=DAY), PARTITIONS),
                             (placed(1, 1), FACTOR), (placed(5, 1, 2), PARTITIONS), (new_topic("t", 1, 2), RETENTION),
                             (new_topic("t", 1, 2, retention_ms=DAY + 1), RETENTION), (new_topic("t", 1, 2, retention_ms=-1), RETENTION),
                             (new_topic("t", 1, 2, retention_ms=DAY, cleanup_policy="compact"), RETENTION),
                             (new_topic("t", 1, 2, retention_ms=DAY, cleanup_policy=""), RETENTION),
                             (new_topic("t", 1, 2, retention_ms=-1, local_retention_ms=1000), RETENTION),
                             (new_topic("__mine", 1, 1), FACTOR), (new_topic("_schemas2", 1, 1), FACTOR),
                             (new_topic("t", 4, 2, retention_ms=DAY, cleanup_policy="compact,delete"), None)]:
        assert create(cluster, topics, validate_only) == expected, topics
    assert ("t" in topics_of(cluster)) != validate_only

    assert FACTOR in cluster.cairn("topic", "create", "u", status=1)
    error = Api(cluster.nodes[2]).request("POST", "/v1/topics", {"name": "u"}).json["error"]
    assert error["code"] == "POLICY_VIOLATION"
    assert FACTOR in error["message"]

    cluster.cairn("config", "unset", "--all-brokers", FACTOR, PARTITIONS, RETENTION, "--yes")
    assert create(cluster, new_topic("u")) is None


def test_configs_and_partitions(clusters: Clusters) -> None:
    cluster = clusters(1, log_retention_ms=-1)
    cluster.create("good", retention_ms=DAY)
    cluster.create("old", partitions=5)
    limit(cluster, f"{FACTOR}=2", f"{PARTITIONS}=4", f"{RETENTION}={DAY}")

    for value in (DAY + 1, -1, None):
        assert alter(cluster, "good", "retention.ms", value) == RETENTION
    assert alter(cluster, "good", "cleanup.policy", "compact", operation=2) is None
    assert alter(cluster, "good", "cleanup.policy", "delete", operation=3) == RETENTION
    replacing = {"resource_type": TOPIC, "resource_name": "good", "configs": [{"name": "segment.ms", "value": "60000"}]}
    assert broken(call(cluster.nodes[1], "alter_configs", 1, resources=[replacing])["responses"][0]) == RETENTION

    assert alter(cluster, "old", "segment.ms", 60000) is None
    assert alter(cluster, "old", "retention.ms", 3 * DAY) is None
    assert alter(cluster, "old", "retention.ms", 2 * DAY) is None
    assert alter(cluster, "old", "retention.ms", 3 * DAY) == RETENTION

    def grow(topic: str, count: int) -> str | None:
        topics = [{"name": topic, "count": count, "assignments": None}]
        return broken(call(cluster.nodes[1], "create_partitions", 1, topics=topics, timeout_ms=30000)["results"][0])

    assert [grow("good", 5), grow("good", 4), grow("old", 6)] == [PARTITIONS, None, PARTITIONS]

    def undelete(*configs: dict[str, str]) -> str | None:
        return broken(call(cluster.nodes[1], "alter_deleted_topic", 0, action=0, name="old", new_name="renamed", configs=configs))

    cluster.cairn("topic", "delete", "old")
    assert undelete({"name": "retention.ms", "value": "-1"}) == RETENTION
    assert undelete() is None


def test_each_partition_keeps_its_replicas(clusters: Clusters) -> None:
    cluster = clusters(3, **PATIENT)
    cluster.place("t", "1,2")
    assert reassign(cluster, "t", 1, [1, 2, 3]) is None
    wait_for(lambda: len(cluster.partition("t", 1)["isr"]) == 3, "the new replicas")
    limit(cluster, f"{FACTOR}=3")

    assert reassign(cluster, "t", 1, [1, 2]) == FACTOR
    assert reassign(cluster, "t", 0, [2]) is None
    assert reassign(cluster, "t", 0, [2, 3]) is None


def test_set_replication(clusters: Clusters) -> None:
    cluster = clusters(2, admin_access="full", **PATIENT)
    cluster.create("two", replicas=2)
    cluster.create("one", replicas=1)
    limit(cluster, f"{FACTOR}=3")

    assert FACTOR in cluster.cairn("topic", "set-replication", "two", 1, status=1)
    error = Api(cluster.nodes[2]).request("PUT", "/v1/topics/two/replication-factor", {"replicationFactor": 1}).json["error"]
    assert error["code"] == "POLICY_VIOLATION"
    cluster.cairn("topic", "set-replication", "one", 2)


def test_a_super_user_sets_any_replication(clusters: Clusters) -> None:
    cluster = clusters(2, super_users="User:ANONYMOUS", topic_policy_min_replication_factor=2, **PATIENT)
    cluster.create("t", replicas=2)
    cluster.cairn("topic", "set-replication", "t", 1)
    wait_for(lambda: len(cluster.partition("t", 0)["replicas"]) == 1, "one replica to go")


def test_what_adds_to_retention(clusters: Clusters) -> None:
    cluster = clusters(1, errors_deadletterqueue_auto_create_topics_enable="true")
    assert alter(cluster, "old", "share.delivery.delay.ms", 3 * DAY, kind=GROUP) is None
    limit(cluster, f"{RETENTION}=1000")
    cluster.create("t", retention_ms=1000)

    for name, most in ((AHEAD, HOUR), ("file.delete.delay.ms", HOUR), ("segment.ms", 7 * DAY)):
        assert [alter(cluster, "t", name, value) for value in (most + 1, most)] == [RETENTION, None]
        assert create(cluster, new_topic("u", retention_ms=1000, **{name: 2**63 - 1})) == RETENTION
    assert alter(cluster, "t", "message.timestamp.type", "LogAppendTime") is None
    assert alter(cluster, "t", AHEAD, 2**63 - 1) is None
    assert alter(cluster, "t", "message.timestamp.type", None) == RETENTION

    assert [alter(cluster, "g", "share.delivery.delay.ms", value, kind=GROUP) for value in (HOUR + 1, HOUR)] == [RETENTION, None]
    assert [alter(cluster, "g", "share.retry.backoff.ms", value, kind=GROUP) for value in (HOUR, 1000)] == [RETENTION, None]
    assert alter(cluster, "g", "share.record.lock.duration.ms", HOUR, kind=GROUP) == RETENTION
    assert [alter(cluster, "old", "share.delivery.delay.ms", days * DAY, kind=GROUP) for days in (2, 3)] == [None, RETENTION]

    assert alter(cluster, "g", "errors.deadletterqueue.topic.name", "dlq.g", kind=GROUP) == RETENTION
    cluster.create("dlq.g", retention_ms=1000, errors_deadletterqueue_group_enable="true")
    assert alter(cluster, "g", "errors.deadletterqueue.topic.name", "dlq.g", kind=GROUP) is None

    limit(cluster, f"{RETENTION}={DAY}")
    assert [alter(cluster, "g", "share.delivery.delay.ms", value, kind=GROUP) for value in (DAY + 1, DAY)] == [RETENTION, None]


def test_doctor_finds_limits_that_cannot_work(clusters: Clusters) -> None:
    cluster = clusters(2, start=False, **PATIENT)
    cluster.nodes[1].start(topic_policy_max_partitions=4)
    cluster.nodes[2].start()
    cluster.wait_ready()

    def expect(*texts: str) -> None:
        def is_all_found() -> bool:
            done = cluster.run("doctor")
            return (done.returncode != 0) == bool(texts) and all(text in done.stdout for text in texts)
        wait_for(is_all_found, f"doctor to report {texts}")

    expect(f"{PARTITIONS} differs between nodes: 4 on node 1; none on node 2")
    limit(cluster, f"{PARTITIONS}=4", f"{FACTOR}=2", f"{RETENTION}={7 * DAY}")
    expect()
    limit(cluster, f"{FACTOR}=3", f"{RETENTION}={DAY}")
    expect(f"{FACTOR}=3 is above the number of brokers, 2", f"defaults break a limit for topics: The default retention.ms={7 * DAY}")


def test_topics_that_brokers_create(clusters: Clusters) -> None:
    """The broker is a super user, which must not help those who make it create a topic."""
    cluster = clusters(1, super_users="User:ANONYMOUS", num_partitions=3, errors_deadletterqueue_auto_create_topics_enable="true", **SMALL)
    set_group(cluster, errors_deadletterqueue_topic_name="dlq.g")
    limit(cluster, f"{PARTITIONS}=2", f"{RETENTION}={DAY}")
    assert alter(cluster, "other", "errors.deadletterqueue.topic.name", "dlq.other", kind=GROUP) == PARTITIONS
    cluster.create("t", retention_ms=-1)
    kcat(cluster, "-P", "-t", "t", text="job\n")

    configure(cluster).reject(1)
    wait_for_failure(cluster.nodes[1])
    assert f"it cannot be created: 3 partitions are more than {PARTITIONS}=2" in cluster.nodes[1].log()
    assert set(topics_of(cluster)) == {"t", "__consumer_offsets", "__share_group_state"}

    source = clusters(1)
    source.create("wide", partitions=3)
    assert mirror(cluster, source, "wide").returncode == 0
    problem(cluster, "wide", PARTITIONS)


def test_only_super_users_are_exempt(clusters: Clusters) -> None:
    users = " ".join(f'user_{user}="{password_of(user)}"' for user in ("admin", "alice"))
    cluster = start_secured(clusters(1, start=False), (), sasl_enabled_mechanisms="PLAIN", allow_everyone_if_no_acl_found="true",
                            sasl_jaas_config=f"org.apache.kafka.common.security.plain.PlainLoginModule required {users};")
    limit(cluster, f"{FACTOR}=2")

    for user, expected in (("alice", FACTOR), ("admin", None)):
        connection = Connection(cluster.nodes[1], SASL_PORT)
        assert connection.logs_in(user, password_of(user))
        assert broken(connection.call("create_topics", 5, topics=new_topic(user), timeout_ms=30000)["topics"][0]) == expected
        connection.call("metadata", 4, topics=[{"name": "auto-" + user}], allow_auto_topic_creation=True)

    wait_for(lambda: set(topics_of(cluster)) == {"admin", "auto-admin"}, "the topics of the super user")
    wait_for(lambda: FACTOR + "=2" in cluster.nodes[1].log().split("automatic topic creation failed")[-1], "the reason in the log")
