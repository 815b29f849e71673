"""`cairn quorum recover`: a lost majority, the only controller, and the nodes that return afterwards."""
import json
import os
import pathlib
import re
import shutil
import subprocess

import pytest

from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, OneController, wait_for
from support.registry_tools import RegistryCluster
from support.restoring import settings as store_settings
from support.sasl import guarded  # noqa: F401
from support.tables import start_table, table_settings

SETTINGS = {"num_io_threads": 3, "controller_quorum_fetch_timeout_ms": 1000}
RECORDS = [str(number) for number in range(50)]
OUTDATED = "the quorum was recovered without this node"


def config_of(node):
    return node.directory + "/server.properties"


def metadata_of(node):
    return pathlib.Path(node.disks[0], "__cluster_metadata-0")


def recover(node, *options, status=0):
    done = subprocess.run([CAIRN, "quorum", "recover", config_of(node), *options], capture_output=True, text=True,
                          timeout=GUARD_S)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stderr if status else done.stdout


def restart(node):
    """With its file as it is."""
    return node.launch(node.command(config_of(node)))


def files(path):
    return {file.relative_to(path): file.read_bytes() for file in pathlib.Path(path).rglob("*") if file.is_file()}


def lose(*nodes):
    for node in nodes:
        node.kill()
        for disk in node.disks:
            shutil.rmtree(disk)


def run_printed(command):
    """An operator would repeat it until the node that it names has started."""
    wait_for(lambda: subprocess.run(command, shell=True, env={"PATH": os.path.dirname(CAIRN)}).returncode == 0, command)


def voters(cluster):
    return {row["node"] for row in wait_for(cluster.quorum, "a quorum") if row["role"] != "observer"}


def topics(cluster):
    return {row["topic"] for row in cluster.ask("topic", "list")}


def records(cluster, topic="t"):
    return cluster.cairn("consume", topic, "--partition", 0, "--until-end").split()


def wait_same_metadata(cluster):
    wait_for(lambda: len({row["end"] for row in cluster.quorum()}) == 1, "all nodes to have the metadata")


def fill(cluster):
    cluster.create("t", partitions=3, retention_ms=123456789)
    cluster.cairn("produce", "t", "--partition", 0, text="\n".join(RECORDS) + "\n")
    cluster.cairn("consume", "t", "--group", "g", "--until-end")
    cluster.wait_in_sync("t")
    wait_same_metadata(cluster)


def assert_kept_out(node):
    """It exits by itself, and does not start again. Returns the command that it names."""
    assert node.process.wait(GUARD_S) == 1
    assert OUTDATED in node.log()
    said = node.log().count(OUTDATED)
    assert restart(node).process.wait(GUARD_S) == 1 and node.log().count(OUTDATED) == said + 1
    return re.findall(r"`(cairn quorum recover --join .*?)`", node.log())[-1]


@pytest.mark.parametrize("how", ["stopped", "killed", "bootstrap_servers"])
def test_the_survivor_of_three_serves_and_takes_in_replacements(clusters, how, tmp_path):
    cluster = clusters(start=False, disks=2, **SETTINGS)
    for node in cluster.nodes.values():
        node.start(controller_quorum_formation_marker_file=tmp_path / str(node.id))
    cluster.wait_ready()
    survivor, *lost = cluster.nodes.values()
    cluster.place("elsewhere", "2:3")
    fill(cluster)
    offsets = [row["committed"] for row in cluster.ask("group", "describe", "g")]
    lose(*lost)
    survivor.kill() if how == "killed" else survivor.stop()

    for node in cluster.nodes.values() if how == "bootstrap_servers" else []:
        text = pathlib.Path(config_of(node)).read_text()
        pathlib.Path(config_of(node)).write_text(re.sub(r"\d@", "", text.replace("quorum.voters", "quorum.bootstrap.servers")))

    before = files(survivor.directory), files(tmp_path)
    [report] = json.loads(recover(survivor, "--dry-run", "-o", "json"))
    assert (files(survivor.directory), files(tmp_path)) == before
    assert report["former_voters"] == [2, 3] and report["without_replica"] == report["offline"] == ["elsewhere-0"]
    assert not report["changed"] and report["not_in_sync"] == []

    printed = recover(survivor)
    assert "Metadata from offset %d on" % report["metadata_end_offset"] in printed and "elsewhere-0" in printed
    recovered = files(survivor.directory)
    assert "recovered already" in recover(survivor) and files(survivor.directory) == recovered

    wait_for(restart(survivor).answers, "the survivor")
    assert voters(cluster) == {1} and cluster.leader("t") is survivor
    assert "123456789" in cluster.cairn("config", "get", "retention.ms", "--topic", "t")
    assert records(cluster) == RECORDS
    assert [row["committed"] for row in cluster.ask("group", "describe", "g")] == offsets

    for node in lost:
        restart(node)
    for command in re.findall(r"^  (cairn (?:quorum|topic) .*)", printed, re.M):
        run_printed(command)
    assert voters(cluster) == {1, 2, 3} and cluster.leader("elsewhere")
    cluster.wait_in_sync("t")

    survivor.kill()
    cluster.cairn("produce", "t", "--partition", 0, text="later\n")
    assert records(cluster) == RECORDS + ["later"]


@pytest.mark.parametrize("first", ["survivor", "old_majority"])
def test_the_old_majority_returns_with_a_longer_log(clusters, first):
    cluster = clusters(**SETTINGS)
    survivor, *old = cluster.nodes.values()
    fill(cluster)
    survivor.kill()
    cluster.place("newer", "2:3")
    cluster.cairn("produce", "newer", text="only-on-the-old\n")
    cluster.cairn("produce", "t", "--partition", 0, text="only-on-the-old\n")
    for node in old:
        node.kill()
    recover(survivor)

    restart(survivor)
    cluster.place("recovered", "1")
    if first == "old_majority":
        assert survivor.stop() == 0
    for node in old:
        restart(node)
    if first == "old_majority":
        assert voters(cluster) == {1, 2, 3}
        restart(survivor)

    commands = [assert_kept_out(node) for node in old]
    assert voters(cluster) == {1} and {"recovered", "newer"} & topics(cluster) == {"recovered"}
    assert all(b"only-on-the-old" in b"".join(files(node.disks[0] + "/t-0").values()) for node in old)

    kept = files(metadata_of(old[0]))
    for node, command in zip(old, commands, strict=True):
        run_printed(command)
        restart(node)
    assert [files(path) for path in pathlib.Path(old[0].disks[0]).glob("__cluster_metadata-0.*-stray")] == [kept]
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    assert voters(cluster) == {1} and records(cluster) == RECORDS
    listed = subprocess.run([CAIRN, "set-aside", "list", old[0].disks[0]], capture_output=True, text=True, check=True)
    assert " lost\n" in listed.stdout
    assert sorted(re.findall(r"/(\w+)-0\.\w+-stray .* the only copy", listed.stderr)) == ["__cluster_metadata", "newer"]


def test_two_of_five_survive_and_both_are_recovered_by_mistake(clusters):
    cluster = clusters(5, default_replication_factor=5, **SETTINGS)
    earlier, later, *lost = cluster.nodes.values()
    fill(cluster)
    lose(*lost)
    for node in earlier, later:
        node.kill()
    recover(earlier)
    recover(later)

    restart(later)
    run_printed(assert_kept_out(restart(earlier)))
    restart(earlier)
    run_printed("cairn quorum add 1@%s:%d --bootstrap-server %s" % (earlier.host, CONTROLLER_PORT, later.address))
    assert voters(cluster) == {1, 2}
    wait_for(lambda: sorted(cluster.partition("t")["isr"]) == [1, 2], "both replicas")
    cluster.cairn("produce", "t", "--partition", 0, text="later\n")
    assert records(cluster) == RECORDS + ["later"]


@pytest.mark.parametrize("cluster_class", [OneController])
def test_an_empty_controller_takes_the_metadata_from_a_broker(clusters):
    cluster = clusters(4, **SETTINGS)
    behind, source, ahead, controller = cluster.nodes.values()
    fill(cluster)
    assert behind.stop() == 0
    cluster.place("later", "2")
    for number in range(12):  # The snapshot then takes several chunks.
        cluster.cairn("kafka-configs", "--alter", "--entity-type", "client-metrics", "--entity-name", number,
                      "--add-config", "metrics=" + "x" * 30000)
    wait_for(lambda: len({row["end"] for row in cluster.quorum() if row["node"] != behind.id}) == 1, "the metadata")
    assert source.stop() == 0
    assert ahead.stop() == 0
    restart(ahead)
    wait_for(ahead.answers, "the broker to register again")
    lose(controller)
    restart(controller)

    assert "Then start controller 4 with empty directories" in recover(source)
    restart(source)
    restart(behind)
    run_printed(assert_kept_out(ahead))
    restart(ahead)
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    assert voters(cluster) == {4} and "later" in topics(cluster) and records(cluster) == RECORDS

    assert controller.stop() == 0
    assert "recovered already" in recover(controller)
    assert "no quorum to join" in recover(controller, "--join", status=1)
    restart(controller)
    cluster.wait_ready()
    cluster.cairn("produce", "t", "--partition", 0, text="later\n")


@pytest.mark.parametrize("cluster_class", [OneController])
def test_a_controller_that_was_rolled_back_returns_to_the_metadata_of_a_broker(clusters, tmp_path):
    cluster = clusters(2, controller_quorum_formation_marker_file=tmp_path / "cluster-id", **SETTINGS)
    broker, controller = cluster.nodes.values()
    assert controller.stop() == 0
    shutil.copytree(controller.disks[0], tmp_path / "older")
    restart(controller)
    cluster.wait_ready()
    fill(cluster)

    lose(controller)
    shutil.copytree(tmp_path / "older", controller.disks[0])
    assert restart(controller).process.wait(GUARD_S) == 1 and "is an older copy" in controller.log()
    broker.kill()
    recover(broker)
    recover(controller, "--join")
    assert sorted(path.name for path in tmp_path.iterdir()) == ["cluster-id", "older"]

    restart(controller)
    restart(broker)
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    assert records(cluster) == RECORDS


def test_a_join_without_a_recovery_is_undone_as_printed(clusters):
    cluster = clusters(**SETTINGS)
    fill(cluster)
    for node in cluster.nodes.values():
        node.kill()

    printed = [recover(node, "--join") for node in cluster.nodes.values()]
    printed[0] = recover(cluster.nodes[1], status=1)
    for node, text in zip(cluster.nodes.values(), printed, strict=True):
        subprocess.check_call(re.search(r"mv -T .*", text)[0], shell=True)
        restart(node)
    cluster.wait_ready()
    assert voters(cluster) == {1, 2, 3} and records(cluster) == RECORDS


def test_a_node_joins_a_running_recovered_quorum_before_its_first_contact(clusters):
    cluster = clusters(**SETTINGS)
    survivor, old, _ = cluster.nodes.values()
    for node in cluster.nodes.values():
        node.kill()
    recover(survivor)
    wait_for(restart(survivor).answers, "the survivor")

    recover(old, "--join")
    wait_for(restart(old).answers, "the node to join")


@pytest.mark.parametrize("cluster_class", [RegistryCluster])
def test_the_printed_election_includes_the_schemas(clusters):
    def register(node, name):
        schema = json.dumps({"type": "fixed", "name": name, "size": 1})
        return node.registry.register(name, schema)

    cluster = clusters(**SETTINGS)
    survivor, *lost = cluster.nodes.values()
    register(survivor, "kept")
    cluster.wait_in_sync("_schemas")
    assert survivor.stop() == 0
    lost_id = register(lost[0], "lost")
    lose(*lost)

    printed = recover(survivor)
    wait_for(restart(survivor).answers, "the survivor")
    run_printed(re.search(r"cairn topic elect-leaders .*", printed)[0])
    for node in lost:
        restart(node)
    cluster.wait_in_sync("_schemas")
    assert register(survivor, "kept") == 1 and register(survivor, "later") > lost_id


@pytest.mark.parametrize("cluster_class", [OneController])
def test_a_broker_with_newer_metadata_keeps_its_tiered_records(clusters, tmp_path):
    def upload(start, end):
        cluster.cairn("produce", "t", text="\n".join(RECORDS[start:end]) + "\n")
        wait_for(lambda: cluster.cairn("kafka-get-offsets", "--topic", "t", "--time", "earliest-local").strip() == f"t:0:{end}",
                 "the local records to go")

    settings = store_settings(tmp_path / "store", log_retention_check_interval_ms=50, log_initial_task_delay_ms=0)
    cluster = clusters(2, **{**settings, **table_settings(tmp_path), **SETTINGS})
    broker, controller = cluster.nodes.values()
    cluster.place("t", "1", "remote.storage.enable=true", "local.retention.ms=1")
    start_table(cluster, "table")
    upload(0, 10)
    controller.kill()
    shutil.copytree(controller.disks[0], tmp_path / "older")
    restart(controller)
    upload(10, 20)
    upload(20, 30)
    claims = set(tmp_path.glob("tables/_claims/*/*"))
    wait_for(lambda: claims.isdisjoint(tmp_path.glob("tables/_claims/*/*")), "a later claim on the tables")

    lose(controller)
    shutil.copytree(tmp_path / "older", controller.disks[0])
    printed = recover(controller)
    assert "a new generation" in printed and "before-restore" in printed
    restart(controller)
    run_printed(assert_kept_out(broker))
    restart(broker)
    cluster.wait_ready()
    assert records(cluster) == RECORDS[:30] and "adding remote segments" in broker.log()

    upload(30, 50)
    assert records(cluster) == RECORDS and not list(pathlib.Path(broker.disks[0]).glob("t-0/former-*"))
    assert "is ahead of the metadata" in broker.log() and "Stop one of the two" not in broker.log()
    wait_for(lambda: "before-restore" in cluster.cairn("table", "list"), "a new table")
    assert "another copy" not in cluster.run("doctor").stdout


def test_it_refuses_and_changes_nothing(clusters):
    cluster = clusters(**SETTINGS)
    node, other, _ = cluster.nodes.values()
    assert "Cairn is running" in recover(node, status=1)
    assert "Cairn is running" in recover(node, "--join", status=1)

    assert node.stop() == 0
    before = files(node.directory)
    assert "the quorum is not lost" in recover(node, status=1)
    assert "no recovered one to join" in recover(node, "--join", status=1)
    assert "belongs to node 1, but node.id is 2" in recover(node, "--override", "node.id=2", status=1)
    assert "but cluster.id is" in recover(node, "--override", "cluster.id=MkU3OEVBNTcwNTJENDM2Qk", status=1)
    assert files(node.directory) == before

    (metadata_of(node) / "second-cluster").touch()
    assert "Start it with empty ones" in recover(node, "--join", status=1)

    other.kill()
    [segment] = metadata_of(node).glob("*.log")
    damaged = bytearray(segment.read_bytes())
    damaged[len(damaged) // 2] ^= 0xFF
    segment.write_bytes(damaged)
    assert "is corrupt or incomplete" in recover(node, status=1)

    shutil.rmtree(metadata_of(node))
    assert "has no cluster metadata" in recover(node, status=1)
    os.remove(node.disks[0] + "/meta.properties")
    assert "meta.properties is missing" in recover(node, status=1)


def test_it_finds_the_leader_with_the_keys_and_the_login_of_the_node(guarded):  # noqa: F811
    node = guarded(3, "SASL_SSL", **SETTINGS).nodes[1]
    assert node.stop() == 0
    assert "the quorum is not lost" in recover(node, status=1)


@pytest.mark.parametrize("is_repeated", [False, True])
def test_an_interruption_after_the_snapshot_does_no_harm(clusters, is_repeated):
    cluster = clusters(**SETTINGS)
    survivor, *lost = cluster.nodes.values()
    cluster.place("t", "1")
    wait_same_metadata(cluster)
    lose(*lost)
    survivor.kill()

    before = files(metadata_of(survivor))
    recover(survivor)
    for name, content in {**before, "recovery.checkpoint.part": b"half"}.items():
        (metadata_of(survivor) / name).write_bytes(content)
    if is_repeated:
        assert "recovered already" in recover(survivor)

    restart(survivor)
    assert voters(cluster) == {1} and cluster.leader("t") is survivor


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can write another user's files")
@pytest.mark.parametrize("options", [[], ["--join"]])
def test_root_leaves_the_files_to_their_owner(clusters, options):
    cluster = clusters(**SETTINGS)
    node = cluster.nodes[1]
    for each in cluster.nodes.values():
        each.kill()
    subprocess.check_call(["chown", "-R", "4321:4322", node.disks[0]])

    recover(node, *options)
    assert {(path.stat().st_uid, path.stat().st_gid) for path in pathlib.Path(node.disks[0]).rglob("*")} == {(4321, 4322)}
    assert not any(path.stat().st_mode & 0o077 for path in metadata_of(node).iterdir())
