"""Commands and requests with many names scan no list for each of them. The tests count comparisons and moved bytes."""
import json
import subprocess

import pytest

from support.cluster import CAIRN, GUARD_S, Cluster, wait_for
from support.counted_calls import CountedCalls
from support.http_api import SASL_PORT, password_of, start_secured
from support.listener_tools import Connection
from support.sasl import PLAIN
from support.schemas import call
from support.tokens import Person

# With one scan for each name, MANY names would take at least 250 comparisons each, or move 4,000 bytes each.
MANY, COMPARISONS_A_NAME, MOVED_BYTES_A_NAME = 500, 125, 2000
CLIENT_METRICS = 16
TOPICS = [f"t{number:04}" for number in range(MANY)]
NEW_TOPICS = [f"n{number:04}" for number in range(MANY)]


@pytest.fixture(scope="module")
def counted(tmp_path_factory):
    return CountedCalls(tmp_path_factory.mktemp("counted"))


@pytest.fixture(scope="module")
def node_counted(tmp_path_factory):
    return CountedCalls(tmp_path_factory.mktemp("counted"))


@pytest.fixture(scope="module")
def cluster(node_counted):
    cluster = Cluster(1, environment=node_counted.environment)
    cluster.settings["listener.name.sasl_plaintext.plain.sasl.jaas.config"] = PLAIN + f'user_admin="{password_of("admin")}";'
    try:
        start_secured(cluster, (), sasl_enabled_mechanisms="PLAIN,SCRAM-SHA-256", delegation_token_secret_key="secret")
        cluster.cairn("topic", "create", *TOPICS)
        yield cluster
    finally:
        cluster.end(False)


def run_counted(counted, *words):
    """Returns the output of a command that has made few comparisons."""
    runs = []
    counts = counted.during(lambda: runs.append(subprocess.run([CAIRN, *words], env=counted.environment, capture_output=True, text=True,
                                                               timeout=GUARD_S, check=False)))
    assert runs[0].returncode == 0, runs[0].stderr
    assert 0 < counts.comparisons < MANY * COMPARISONS_A_NAME
    return runs[0].stdout


COMMANDS = {
    "topic create": (["topic", "create", *NEW_TOPICS, "--config", "segment.ms=3600000"], NEW_TOPICS[-1]),
    "topic add-partitions": (["topic", "add-partitions", *TOPICS, "-o", "json"], TOPICS[-1]),
    "topic elect-leaders": (["topic", "elect-leaders", *TOPICS, "-o", "json"], "["),
    "kafka-log-dirs": (["kafka-log-dirs", "--describe", "--topic-list", ",".join(TOPICS)], TOPICS[-1] + "-0"),
}


@pytest.mark.parametrize("name", COMMANDS)
def test_a_command_does_not_scan_for_each_name(cluster, counted, name):
    words, expected = COMMANDS[name]
    assert expected in run_counted(counted, *words, "--bootstrap-server", cluster.bootstrap)


def test_config_resources_are_listed_without_a_scan_for_each(cluster, counted):
    resources = [{"resource_type": CLIENT_METRICS, "resource_name": name, "configs": [{"name": "interval.ms", "value": "1000"}]}
                 for name in TOPICS]
    call(cluster.nodes[1], "incremental_alter_configs", 1, resources=resources)
    words = "kafka-configs", "--describe", "--entity-type", "client-metrics"
    wait_for(lambda: TOPICS[-1] in cluster.cairn(*words), "the configs")

    assert run_counted(counted, *words, "--bootstrap-server", cluster.bootstrap).count("  interval.ms=1000") == MANY


def test_tokens_are_renewed_without_a_scan_for_each(cluster, counted, tmp_path):
    node = cluster.nodes[1]
    connection = Connection(node, SASL_PORT)
    with connection.socket:
        assert connection.logs_in("admin", password_of("admin"))
        tokens = [connection.call("create_delegation_token", 2, max_lifetime_ms=-1)["token_id"] for _ in range(MANY)]

    admin = Person(cluster, tmp_path, "admin", password_of("admin"))
    wait_for(lambda: len(admin.rows("token", "list")) == MANY, "the tokens")
    renewed = run_counted(counted, "token", "renew", "-o", "json", "--bootstrap-server", f"{node.host}:{SASL_PORT}",
                          "--command-config", admin.path, "--", *tokens)
    assert [row["token"] for row in json.loads(renewed)] == tokens


def test_a_share_groups_offsets_change_without_shifting_a_list_for_each(cluster, node_counted):
    node = cluster.nodes[1]
    topics = [{"topic_name": name, "partitions": [{"start_offset": 0}]} for name in TOPICS]

    def alter():
        response = call(node, "alter_share_group_offsets", 0, group_id="g", topics=topics)
        return not response["error_code"] and not any(topic["partitions"][0]["error_code"] for topic in response["responses"])

    def delete():
        response = call(node, "delete_share_group_offsets", 0, group_id="g", topics=topics)
        assert [topic["error_code"] for topic in response["responses"]] == [0] * MANY

    wait_for(lambda: call(node, "find_coordinator", 1, key="g")["error_code"] == 0, "a coordinator")
    wait_for(alter, "the group's offsets")

    assert node_counted.during(delete).moved_bytes < MANY * MOVED_BYTES_A_NAME
    assert node_counted.during(lambda: wait_for(alter, "the offsets again")).moved_bytes < MANY * MOVED_BYTES_A_NAME
