"""The assignor, the rack tags and the other configs that Kafka 4.4 has added for streams groups."""
import pytest
from support.cluster import Cluster, wait_for
from support.schemas import call
from support.streams_groups import SETTINGS, Group

GROUP, INVALID_CONFIG, MISSING_CLIENT_TAGS = 32, 40, 6
STICKY = "org.apache.kafka.coordinator.group.streams.assignor.StickyTaskAssignor"
TAGS = "streams.rack.aware.assignment.tags"


@pytest.fixture(scope="module")
def cluster():
    cluster = Cluster(1, **SETTINGS, group_streams_assignors=STICKY,
                      group_streams_rack_aware_assignment_tags="zone", group_streams_acceptable_recovery_lag=7).start()
    cluster.create("in", partitions=2)
    yield cluster
    cluster.end(False)


def alter(cluster, group, name, value):
    resource = {"resource_type": GROUP, "resource_name": group, "configs": [{"name": name, "config_operation": 0, "value": str(value)}]}
    answer, = call(cluster.nodes[1], "incremental_alter_configs", 1, resources=[resource])["responses"]
    return answer["error_code"], answer["error_message"]


def described(cluster, group):
    resource = {"resource_type": GROUP, "resource_name": group, "configuration_keys": None}
    result, = call(cluster.nodes[1], "describe_configs", 4, resources=[resource])["results"]
    return {config["name"]: config["value"] for config in result["configs"]}


def missing(answer):
    assert answer["error_code"] == 0, answer
    return [status["status_detail"] for status in answer["status"] if status["status_code"] == MISSING_CLIENT_TAGS]


def test_a_member_hears_which_of_the_groups_tags_it_lacks(cluster):
    group, zone = Group(cluster, "tagged"), [{"key": "zone", "value": "a"}]
    assert "assignment: [zone]. Configure" in missing(group.join("bare"))[0]
    assert missing(group.join("old", version=0)) == missing(group.join("zoned", client_tags=zone)) == []

    assert alter(cluster, "tagged", TAGS, "rack, zone,cell")[0] == 0
    assert "[rack, cell]" in wait_for(lambda: missing(group.join("zoned", client_tags=zone)), "the group's tags")[0]
    assert alter(cluster, "tagged", TAGS, "")[0] == 0
    wait_for(lambda: not missing(group.join("bare")), "no tags")


def test_members_get_the_recovery_lag_and_the_offset_interval(cluster):
    group = Group(cluster, "told")

    def told():
        answer = group.join("m")
        return answer["acceptable_recovery_lag"], answer["task_offset_interval_ms"]

    assert told() == (7, 60000)
    for name, value in ("streams.acceptable.recovery.lag", 1 << 40), ("streams.task.offset.interval.ms", 15000):
        assert name not in described(cluster, "told") and alter(cluster, "told", name, value)[0] == 0
    wait_for(lambda: told() == (1 << 40, 15000), "the group's configs")
    assert described(cluster, "told")["streams.task.offset.interval.ms"] == "15000"


@pytest.mark.parametrize("name, value, reason", [
    ("streams.assignor.name", "example.Mine", "is not one of sticky"),
    (TAGS, "zone, rack,zone", "must not contain duplicate tag keys"),
    ("streams.task.offset.interval.ms", 14999, "group.streams.min.task.offset.interval.ms"),
    ("streams.num.warmup.replicas", 21, "group.streams.max.warmup.replicas")])
def test_what_kafka_rejects_is_rejected(cluster, name, value, reason):
    code, message = alter(cluster, "g", name, value)
    assert code == INVALID_CONFIG and reason in message


def test_the_sticky_assignor_can_be_named_and_configs_without_effect_are_logged(cluster):
    assert described(cluster, "named")["streams.assignor.name"] is None
    assert alter(cluster, "named", "streams.assignor.name", "sticky")[0] == 0
    assert Group(cluster, "named").join("m")["active_tasks"]

    for name, value in ("streams.num.warmup.replicas", 1), ("consumer.assignor.offload.enable", "false"):
        assert alter(cluster, "named", name, value)[0] == 0
        wait_for(lambda name=name: f'no effect in Cairn" setting={name}' in cluster.nodes[1].log(), "the log line")


def test_a_file_with_a_java_assignor_starts_with_a_warning(clusters):
    log = clusters(nodes=1, group_streams_assignors="sticky,example.Mine").nodes[1].log()
    assert "cannot load the Java class example.Mine; streams groups use the sticky assignor" in log
