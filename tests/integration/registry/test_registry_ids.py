"""A schema id names one schema for ever, also when _schemas is taken over, deleted or loses records."""
import json
import shutil

from support.cluster import GUARD_S, wait_for
from support.schemas import call
from support.validation_tools import ask, avro, cairn_level, import_schema, register, rest, start_registry

TOPIC, MANAGED = "_schemas", "schema.registry.managed"
GAP_MIN, IMPORTED_ID = 100000, 1900000000


def release(cluster):
    cluster.cairn("config", "unset", "--topic", TOPIC, MANAGED)


def create_again(cluster):
    release(cluster)
    cluster.cairn("topic", "delete", TOPIC)
    cluster.nodes[1].kill()
    start_registry(cluster.start())


def start(clusters):
    cluster = start_registry(clusters(1))
    wait_for(lambda: cairn_level(cluster) == 9, "the level")
    return cluster, cluster.nodes[1]


def test_ids_go_on_after_each_deletion_of_the_topic(clusters):
    cluster, node = start(clusters)
    assert [register(node, subject, avro("Old")) for subject in ("a", ":.c:a")] == [1, 1]

    create_again(cluster)
    second = register(node, "a", avro("Second"))
    assert second > GAP_MIN and register(node, ":.c:a", avro("Second")) > GAP_MIN
    assert register(node, "b", avro("Next")) == second + 1
    import_schema(node, "imported", IMPORTED_ID)

    create_again(cluster)
    assert register(node, "a", avro("Third")) > IMPORTED_ID + GAP_MIN
    assert [rest(node, "GET", f"/schemas/ids/{old}")[0] for old in (1, second, IMPORTED_ID)] == [404] * 3


def test_ids_go_on_after_the_records_of_the_topic_are_deleted(clusters):
    cluster, node = start(clusters)
    import_schema(node, "imported", IMPORTED_ID)

    release(cluster)
    cluster.cairn("config", "set", "--topic", TOPIC, "cleanup.policy=delete")
    cut = call(node, "delete_records", 0, timeout_ms=GUARD_S * 1000, topics=[{"name": TOPIC, "partitions": [{"offset": -1}]}])
    assert cut["topics"][0]["partitions"][0]["error_code"] == 0
    cluster.cairn("config", "set", "--topic", TOPIC, "cleanup.policy=compact", MANAGED + "=true")

    assert ask(node, "GET", "/subjects") == []
    assert register(node, "a", avro("New")) > IMPORTED_ID + GAP_MIN


def test_ids_go_on_after_the_only_replica_is_lost(clusters):
    cluster = start_registry(clusters(3), "3")
    wait_for(lambda: cairn_level(cluster) == 9, "the level")
    assert register(cluster.nodes[1], "a", avro("Lost")) == 1

    cluster.nodes[3].kill()
    for disk in cluster.nodes[3].disks:
        shutil.rmtree(disk)
    cluster.nodes[3].start()
    cluster.accept_loss(TOPIC)

    assert register(cluster.nodes[1], "b", avro("New")) > GAP_MIN


def test_a_takeover_keeps_the_first_schema_of_an_id_and_repairs_the_topic(clusters):
    def line(subject, name):
        key = {"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1}
        return json.dumps(key) + "\t" + json.dumps({"id": 1, "schema": avro(name)}) + "\n"

    def surviving_values(of_copies):
        records = map(json.loads, cluster.cairn("consume", TOPIC, "--until-end", "-o", "json").splitlines())
        last = {record["key"]: record["value"] for record in records}
        return [value for key, value in last.items() if value and ("skipped" in key) == of_copies]

    cluster = clusters(1)
    cluster.create(TOPIC, cleanup_policy="compact")
    cluster.cairn("produce", TOPIC, "--key-separator", "\t", text=line("z", "First") + line("z", "Second") + line("a", "Third"))
    cluster.cairn("config", "set", "--topic", TOPIC, MANAGED + "=true")

    wait_for(lambda: len(values := surviving_values(False)) == 1 and "First" in values[0], "the repairs")
    assert sorted(json.loads(value)["schema"] for value in surviving_values(True)) == [avro("Second"), avro("Third")]
    assert "First" in ask(cluster.nodes[1], "GET", "/schemas/ids/1")["schema"]
    assert register(cluster.nodes[1], "a", avro("Third")) > GAP_MIN
    assert "subject a has the id 1, which names another schema" in cluster.nodes[1].log()


def test_a_takeover_skips_the_ids_that_the_topic_has_lost_before(clusters):
    cluster = clusters(1)
    cluster.create(TOPIC)
    key = {"keytype": "SCHEMA", "subject": "a", "version": 1, "magic": 1}
    cluster.cairn("produce", TOPIC, "--key-separator", "\t", text=json.dumps(key) + "\t" + json.dumps({"id": 1, "schema": avro("Lost")}) + "\n")
    cut = call(cluster.nodes[1], "delete_records", 0, timeout_ms=GUARD_S * 1000, topics=[{"name": TOPIC, "partitions": [{"offset": -1}]}])
    assert cut["topics"][0]["partitions"][0]["error_code"] == 0

    cluster.cairn("config", "set", "--topic", TOPIC, "cleanup.policy=compact", MANAGED + "=true")
    assert register(cluster.nodes[1], "b", avro("New")) > GAP_MIN


def test_a_second_schema_that_is_too_large_for_a_copy_is_not_replaced(clusters):
    def line(subject, schema):
        return json.dumps({"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1}) + "\t" + json.dumps({"id": 1, "schema": schema}) + "\n"

    cluster = clusters(1)
    cluster.create(TOPIC, cleanup_policy="compact")
    large = json.dumps({"type": "record", "name": "Second", "doc": "x" * 991000, "fields": []})
    cluster.cairn("produce", TOPIC, "--key-separator", "\t", text=line("a", avro("First")) + line("b", large))
    cluster.cairn("config", "set", "--topic", TOPIC, MANAGED + "=true")

    assert "too large to be kept" in rest(cluster.nodes[1], "POST", "/subjects/c/versions", {"schema": avro("New")})[1]["message"]
    assert len(cluster.cairn("consume", TOPIC, "--until-end", "--format", "%o\\n").split()) == 2
