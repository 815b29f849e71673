"""The schema registry's default level, aliases in validation, metrics, and findings of `doctor`."""
import json

from support.cluster import wait_for
from support.registry_tools import REGISTRY_PORT
from support.validation_tools import INVALID_RECORD, accept, ask, avro, framed, register, reject, rest, send, start_registry

TOPIC, LEVEL = "_schemas", "schema.compatibility.level"


def test_the_default_level_is_that_of_the_brokers(clusters):
    cluster = start_registry(clusters(1, schema_compatibility_level="none"))
    node = cluster.nodes[1]
    assert ask(node, "GET", "/config") == {"compatibilityLevel": "NONE"}
    assert [register(node, "a", schema) for schema in ('"string"', '"int"')] == [1, 2]

    cluster.cairn("config", "set", LEVEL + "=FULL", "--all-brokers")
    wait_for(lambda: ask(node, "GET", "/config/a?defaultToGlobal=true") == {"compatibilityLevel": "FULL"}, "the level")
    assert rest(node, "POST", "/subjects/a/versions", {"schema": '"long"'})[0] == 409
    assert LEVEL in cluster.cairn("config", "set", LEVEL + "=SIDEWAYS", "--all-brokers", status=1)

    ask(node, "PUT", "/config", {"compatibility": "BACKWARD"})
    assert register(node, "a", '"long"') == 3


def test_validation_follows_an_alias_and_its_changes(clusters):
    cluster = start_registry(clusters(1))
    node = cluster.nodes[1]
    cluster.place("t", "1", "confluent.value.schema.validation=true")
    own, target = register(node, "t-value", avro("Own")), register(node, "target", avro("Target"))
    accept(cluster, "t", framed(own))

    ask(node, "PUT", "/config/t-value", {"alias": "target"})
    accept(cluster, "t", framed(target))
    reject(cluster, "t", framed(own))

    ask(node, "DELETE", "/config/t-value")
    wait_for(lambda: send(cluster, "t", framed(target))["error_code"] == INVALID_RECORD, "the end of the alias")
    accept(cluster, "t", framed(own))


def test_metrics_show_the_contents_and_the_calls(clusters):
    def metrics():
        lines = [line.removeprefix("cairn_schema_registry_") for line in node.get("/metrics").splitlines()
                 if line.startswith("cairn_schema_registry_")]
        return {name: int(value) for name, value in map(str.split, lines)}

    cluster = clusters(1)
    node = cluster.nodes[1]
    assert metrics() == {}

    start_registry(cluster)
    for subject in "a", "b":
        register(node, subject, avro(subject))
    ask(node, "DELETE", "/subjects/b")
    assert rest(node, "GET", "/schemas/ids/9")[0] == 404

    expected = {"subjects": 1, 'versions{state="live"}': 1, 'versions{state="soft_deleted"}': 1, 'schemas{type="AVRO"}': 2,
                "highest_id": 2, 'calls_total{result="success"}': 3, 'calls_total{result="client_error"}': 1,
                "loading": 0, "read_only": 0, "offset": 3, "skipped_records": 0, "memory_limit_bytes": 256 * 2 ** 20}
    assert expected.items() <= metrics().items()


def findings(cluster):
    lines = json.dumps(json.loads(cluster.run("doctor", "-o", "json").stdout)).split("registry's topic _schemas ")
    return sorted(line.partition('"')[0] for line in lines[1:])


def test_doctor_names_what_could_lose_schemas(clusters):
    cluster = clusters(3, start=False)
    for node in cluster.nodes.values():
        node.start(schema_registry_listeners=f"http://{node.host}:{REGISTRY_PORT}")
    cluster.wait_ready()

    cluster.place(TOPIC, "1", "unclean.leader.election.enable=true", "min.insync.replicas=1")
    weak = ["has a cleanup.policy with delete", "has only one replica", "has unclean.leader.election.enable=true"]
    wait_for(lambda: findings(cluster) == weak, "the findings of another registry's topic")

    cluster.move(TOPIC, 1, 2, 3)
    cluster.cairn("config", "set", "--topic", TOPIC, "cleanup.policy=compact", "unclean.leader.election.enable=false",
                  "schema.registry.managed=true")
    wait_for(lambda: findings(cluster) == ["has min.insync.replicas=1"], "the other finding")

    cluster.cairn("config", "set", "--topic", TOPIC, "min.insync.replicas=2")
    wait_for(lambda: findings(cluster) == [], "no finding")
