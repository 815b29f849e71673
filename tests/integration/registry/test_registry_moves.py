"""The schema registry goes along with `cairn restore`, `cairn import`, `cairn export` and mirrors."""
import json
import shutil
import struct
import subprocess
import time
import types
from pathlib import Path

import pytest
from confluent_kafka import Producer
from support.clients import packed
from support.cluster import CAIRN, GUARD_S, wait_for
from support.exporting import export_all, target_of
from support.imported import new_dir, run_import, start_imported
from support.mirror_tools import Mirror, fetched, offsets
from support.registry_tools import REGISTRY_PORT
from support.schemas import call
from support.tiered_tools import SMALL, claims_in, objects_in
from support.validation_tools import accept, ask, avro, cairn_level, framed, import_schema, record_batch, register, reject, rest, start_registry, strategy

MANAGED, TIERED = "schema.registry.managed", "remote.storage.enable=true"
READ_ONLY, ID_GAP, LEADER_GAP_MIN = 42205, 1000000, 100000


def after_gap(last_id):
    """The ids with which a context may continue after a restore or a promotion."""
    first = last_id + LEADER_GAP_MIN + 1
    return range(first, first + (2 ** 31 - 1 - last_id) // 16 + 1)


def fill(cluster, *config):
    """Returns the ids of orders-value, and the highest id, whose schema is gone."""
    node = cluster.nodes[1]
    start_registry(cluster, ":".join(map(str, cluster.nodes)))
    cluster.place("orders", "1", "confluent.value.schema.validation=true", *config)
    ids = [register(node, "orders-value", avro("Order", *fields)) for fields in ("", "a")]
    highest = register(node, "gone", avro("Gone"))

    ask(node, "PUT", "/config/orders-value", {"compatibility": "FULL"})
    ask(node, "DELETE", "/subjects/gone")
    ask(node, "DELETE", "/subjects/gone?permanent=true")
    accept(cluster, "orders", *map(framed, ids))
    return ids, highest


def contents(node):
    return ask(node, "GET", "/schemas?deleted=true"), ask(node, "GET", "/config/orders-value")


def own_configs(cluster, topic):
    result, = call(cluster.nodes[1], "describe_configs", 2, resources=[{"resource_type": 2, "resource_name": topic, "configuration_keys": None}])["results"]
    return {config["name"]: config["value"] for config in result["configs"] if config["config_source"] == 1}


def take_over(cluster):
    cluster.cairn("config", "set", "--topic", "_schemas", MANAGED + "=true")


# ---- cairn restore ----

def restore(node, *options):
    done = subprocess.run([CAIRN, "restore", node.configure()[-1], "-o", "json", *options], capture_output=True, text=True, timeout=GUARD_S)
    return json.loads(done.stdout)[0]


def wait_until_stored(cluster):
    now_ms = time.time() * 1000

    def is_stored():
        report = restore(cluster.nodes[1], "--dry-run")
        return (report["cut_ms"] or 0) > now_ms and report["bytes"] and "caught up" not in str(report["differences"])

    wait_for(is_stored, "a checkpoint")


def lose(cluster):
    """Once the store has all that was done so far."""
    wait_until_stored(cluster)
    for node in cluster.nodes.values():
        node.kill()
    for node in cluster.nodes.values():
        shutil.rmtree(node.disks[0])


def tiered_cluster(clusters, nodes, store):
    return clusters(nodes, **{**SMALL, "remote.log.storage.url": f"file://{store}", "remote.log.upload.interval.ms": 800})


def test_a_restore_brings_the_schemas_back(clusters, tmp_path):
    cluster = tiered_cluster(clusters, 3, tmp_path)
    ids, highest = fill(cluster, TIERED)
    before = contents(cluster.nodes[1])
    lose(cluster)

    for node in cluster.nodes.values():
        report = restore(node)
        assert (report["empty_topics"], report["missing"], report["refusals"]) == ([], [], [])
        assert [note for note in report["differences"] if "schema registry has 2 versions" in note]
    cluster.start()

    assert [contents(node) for node in cluster.nodes.values()] == [before] * 3
    assert own_configs(cluster, "_schemas")[MANAGED] == "true"
    assert register(cluster.nodes[2], "orders-value", avro("Order")) == ids[0]
    assert register(cluster.nodes[2], "new", avro("New")) in after_gap(highest + ID_GAP)
    assert ".__GLOBAL" not in ask(cluster.nodes[2], "GET", "/contexts")
    assert register(cluster.nodes[2], ":.later:new", avro("New")) in after_gap(ID_GAP)
    assert accept(cluster, "orders", framed(ids[1])) == 2
    assert reject(cluster, "orders", framed(highest))[0] == [0]


def test_unchanged_schemas_are_renewed_and_lost_ones_are_reported(clusters, tmp_path):
    def rounds(ending):
        return sorted(int(path.name[:20]) for path in objects_in(tmp_path, "*/*/checkpoints/1/*." + ending))

    cluster = tiered_cluster(clusters, 1, tmp_path)
    node = cluster.nodes[1]
    fill(cluster, TIERED)
    wait_until_stored(cluster)
    wait_for(lambda: rounds("schemas")[-1:] < rounds("renewal")[-1:], "a round that only renews the schemas")
    lose(cluster)
    assert restore(node, "--dry-run")["missing"] == []

    max(tmp_path.glob("*/*/checkpoints/1/*.schemas")).unlink()
    assert "schema" in restore(node, "--dry-run")["missing"][0]
    for path in tmp_path.glob("*/*/checkpoints/1/*.schemas"):
        path.unlink()
    assert "no checkpoint has the schema registry" in restore(node, "--allow-incomplete")["missing"][0]

    cluster.start()
    assert ask(node, "GET", "/subjects") == []
    assert register(node, "new", avro("New")) > 1000 * ID_GAP


def test_a_round_that_ends_before_its_renewal_lacks_no_schemas(clusters, tmp_path):
    cluster = tiered_cluster(clusters, 1, tmp_path)
    node = cluster.nodes[1]
    ids, _ = fill(cluster, TIERED)
    wait_until_stored(cluster)
    accept(cluster, "orders", framed(ids[0]))
    lose(cluster)

    for path in tmp_path.glob("*/*/checkpoints/1/*.renewal"):
        path.unlink()
    assert restore(node, "--dry-run")["missing"] == []


def test_lost_schemas_from_after_the_cut_are_reported(clusters, tmp_path):
    cluster = tiered_cluster(clusters, 1, tmp_path)
    node = cluster.nodes[1]
    fill(cluster, TIERED)
    cluster.place("held", "1", TIERED)
    wait_until_stored(cluster)

    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "open", "transaction.timeout.ms": 600000})
    producer.init_transactions(GUARD_S)
    producer.begin_transaction()
    producer.produce("held", "holds the cut")
    assert producer.flush(GUARD_S) == 0

    # A broker keeps two, so the older one is from after the cut too.
    for count in 3, 4:
        register(node, f"late{count}", avro("Late"))
        wait_for(lambda count=count: f"has {count} versions" in str(restore(node, "--dry-run")), "a checkpoint")
    assert node.stop() == 0

    max(tmp_path.glob("*/*/checkpoints/1/*.schemas")).unlink()
    assert "schema" in restore(node, "--dry-run")["missing"][0]


def test_two_restores_from_one_checkpoint_give_different_ids(clusters, tmp_path):
    cluster = tiered_cluster(clusters, 1, tmp_path)
    node = cluster.nodes[1]
    _, highest = fill(cluster, TIERED)
    lose(cluster)

    for count in 1, 2:
        report = restore(node)
        generation = report["generation"]
        assert f"continue at least {count * ID_GAP} higher" in str(report["differences"])
        cluster.start()
        assert register(node, "new", avro(f"New{count}")) in after_gap(highest + count * ID_GAP)

        wait_for(lambda generation=generation: claims_in(tmp_path, generation), "a claim")
        node.kill()
        for lost in node.disks[0], *tmp_path.glob(f"*/{generation}/checkpoints"):
            shutil.rmtree(lost)


def test_restores_from_separate_copies_repeat_no_id_of_each_other_or_of_a_lost_import(clusters, tmp_path):
    store, copy = tmp_path / "store", tmp_path / "copy"
    store.mkdir()
    cluster = tiered_cluster(clusters, 1, store)
    node = cluster.nodes[1]
    _, highest = fill(cluster, TIERED)
    wait_until_stored(cluster)
    assert node.stop() == 0
    shutil.copytree(store, copy)

    cluster.start()
    ids = [highest + ID_GAP + 1, highest + ID_GAP + LEADER_GAP_MIN + 1]
    for lost_id in ids:
        import_schema(node, f"lost{lost_id}", lost_id)

    for count in 1, 2:
        node.kill()
        for lost in node.disks[0], store:
            shutil.rmtree(lost)
        shutil.copytree(copy, store)

        assert restore(node)["refusals"] == []
        cluster.start()
        ids.append(register(node, "new", avro(f"New{count}")))
        assert ids[-1] in after_gap(highest + ID_GAP)
    assert len(set(ids)) == 4


@pytest.mark.parametrize("nodes", [1, 3])
def test_a_registry_that_no_checkpoint_knows_repeats_no_id(clusters, tmp_path, nodes):
    cluster = tiered_cluster(clusters, nodes, tmp_path)
    node = cluster.nodes[1]
    cluster.place("orders", "1", TIERED)
    accept(cluster, "orders", framed(1))
    lose(cluster)
    assert "schema" not in str(restore(node, "--dry-run")["differences"])

    for each in cluster.nodes.values():
        report = restore(each, "--override", f"schema.registry.listeners=http://{each.host}:{REGISTRY_PORT}")
        assert report["missing"] == [] and "registry was empty" in str(report["differences"])
    cluster.start()

    assert all(register(node, subject, avro("New")) in after_gap(ID_GAP) for subject in ("new", ":.later:new"))
    assert len(cluster.partition("_schemas")["replicas"]) == nodes
    assert own_configs(cluster, "_schemas")["flush.messages"] == "1"
    assert cairn_level(cluster) == 9


# ---- cairn export and cairn import ----

def set_in_kafka(metadata, topic, configs):
    """Writes Kafka's ConfigRecords after the snapshot."""
    offset, epoch = map(int, next(metadata.glob("*.checkpoint")).stem.split("-"))
    batch = record_batch(*(b"\1\4\0\2" + packed(topic) + packed(key) + packed(value) + b"\0" for key, value in configs.items()))
    (metadata / f"{offset:020d}.log").write_bytes(struct.pack(">q", offset) + batch[8:12] + struct.pack(">i", epoch) + batch[16:])


def test_export_leaves_out_what_kafka_lacks_and_import_carries_confluents_configs(clusters):
    cluster = clusters(1)
    node = cluster.nodes[1]
    ids, highest = fill(cluster, "confluent.key.subject.name.strategy=" + strategy("RecordName"))
    before = contents(node)
    assert node.stop() == 0

    report, = export_all(cluster)
    left_out = {line.split()[1] for line in report["differences"] if line.startswith("config ") and "is left out" in line}
    assert left_out == {MANAGED, "confluent.value.schema.validation", "confluent.key.subject.name.strategy"}
    metadata = next(Path(target_of(node)).glob("*/__cluster_metadata-0"))
    assert not [path for path in metadata.iterdir() if b"confluent." in path.read_bytes() or MANAGED.encode() in path.read_bytes()]

    # The exported directories stand in for those of a Confluent cluster.
    set_in_kafka(metadata, "orders", {"confluent.value.schema.validation": "true", "confluent.tier.enable": "false"})
    kafka = types.SimpleNamespace(directory=target_of(node))
    notes = "\n".join(json.loads(run_import(kafka, "--to", new_dir(node), "-o", "json"))[0]["differences"])
    assert MANAGED + "=true" in notes and "confluent.tier.enable of topic orders is not carried" in notes
    start_imported(node)
    cluster.wait_ready()

    assert cairn_level(cluster) == 9
    assert accept(cluster, "orders", framed(ids[0])) == 2
    assert reject(cluster, "orders", framed(highest))[0] == [0]

    take_over(cluster)
    assert contents(node) == before
    assert register(node, "new", avro("New")) in after_gap(highest)


# ---- mirrors ----

def test_a_mirror_carries_the_registry_and_the_validation(clusters):
    source, target = clusters(1), clusters(1, start=False)
    target.settings["schema.registry.listeners"] = f"http://{target.nodes[1].host}:{REGISTRY_PORT}"
    target.start()
    ids, highest = fill(source)
    source.cairn("config", "set", "--topic", "orders", "confluent.value.schema.validation=false")
    accept(source, "orders", b"from before the validation")
    source.cairn("config", "set", "--topic", "orders", "confluent.value.schema.validation=true")
    node = target.nodes[1]

    mirror = Mirror(target, "m", source.bootstrap, mirror_topics_include="orders")
    wait_for(lambda: "will reject producers after its promotion" in str(mirror.describe()["problems"]), "a warning")
    mirror.run("alter", "--config", "mirror.topics.include=.*")
    for topic in "orders", "_schemas":
        mirror.wait_for_state(topic, "MIRRORING")
        wait_for(lambda topic=topic: offsets(target, topic) == offsets(source, topic), "the records of " + topic)
    wait_for(lambda: not mirror.describe()["problems"], "the warning to end")

    assert len(fetched(target, "orders")) == 2
    assert MANAGED not in own_configs(target, "_schemas")
    assert contents(node) == contents(source.nodes[1])
    assert rest(node, "POST", "/subjects/new/versions", {"schema": '"int"'})[1]["error_code"] == READ_ONLY

    mirror.run("promote", "--force")
    assert accept(target, "orders", framed(ids[1])) == 3
    assert reject(target, "orders", b"plain")[0] == [0]
    take_over(target)
    assert register(node, "orders-value", avro("Order")) == ids[0]
    assert register(node, "new", avro("New")) in after_gap(highest)


def test_a_promotion_skips_the_ids_that_its_source_may_give_and_only_once(clusters):
    source, target = clusters(1), clusters(1)
    node = target.nodes[1]
    _, highest = fill(source)
    mirror = Mirror(target, "m", source.bootstrap)
    mirror.wait_for_state("_schemas", "MIRRORING")
    wait_for(lambda: offsets(target, "_schemas") == offsets(source, "_schemas"), "the schemas")
    mirror.run("promote", "_schemas")
    take_over(target)

    assert register(source.nodes[1], "late", avro("Late")) == highest + 1
    first = register(node, "new", avro("New"))
    assert first in after_gap(highest)
    assert register(node, ":.later:new", avro("New")) in after_gap(0)

    ask(node, "DELETE", "/subjects/new")
    ask(node, "DELETE", "/subjects/new?permanent=true")
    node.kill()
    target.start()
    assert register(node, "next", avro("Next")) == first + 1


def test_two_promotions_of_the_same_records_give_different_ids(clusters):
    source = clusters(1)
    _, highest = fill(source)

    ids = []
    for target in clusters(1), clusters(1):
        mirror = Mirror(target, "m", source.bootstrap)
        mirror.wait_for_state("_schemas", "MIRRORING")
        wait_for(lambda target=target: offsets(target, "_schemas") == offsets(source, "_schemas"), "the schemas")
        mirror.run("promote", "_schemas")
        take_over(target)
        ids.append(register(target.nodes[1], "new", avro(f"New{len(ids)}")))
    assert ids[0] != ids[1] and all(new in after_gap(highest) for new in ids)
