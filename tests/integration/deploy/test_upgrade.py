"""Stores, checkpoints and mirrors of the release in OTHER open and go on, and newer features wait for its last node.

tests/upgrade.sh runs these tests.
"""
import json
import os
import pathlib
import re
import shutil
import subprocess

import pytest
from support.backup_tools import lose_and_restore, wait_for_backup
from support.cluster import ADMIN_PORT, CAIRN, GUARD_S, wait_for
from support.feature_levels import UNSUPPORTED_VERSION, levels
from support.mirror_tools import Mirror
from support.power_failure import flushing
from support.registry_tools import RegistryNode
from support.released import OTHER, ReleasedNode
from support.restoring import lose, offsets_of, restore, wait_for_cut
from support.schemas import call
from support.tables import table_settings, wait_for_rows
from support.tiered_tools import EARLIEST, TieredCluster, wait_claims
from support.tls import Certificates

HAS_FEATURES = OTHER and "restore" in subprocess.run([OTHER, "help"], capture_output=True, text=True, check=False).stdout
pytestmark = pytest.mark.skipif(not HAS_FEATURES, reason="OTHER is not a release with tiered storage and mirrors")


class ReleasedCluster(TieredCluster):
    node_class = ReleasedNode

    def __init__(self, nodes, **settings):
        super().__init__(nodes, num_io_threads=4, **settings)

    def replace_binary(self, node, binary, topic):
        assert node.stop() == 0
        node.binary = binary
        node.start()
        self.wait_ready()
        self.wait_in_sync(topic)

    def level(self):
        return int(re.search(r"cairn.version.*FinalizedVersionLevel: (\d+)", self.cairn("kafka-features", "describe"))[1])

    def level_max(self):
        return int(re.search(r"cairn.version.*MaxVersion: (\d+)", self.cairn("kafka-features", "describe"))[1])

    def write(self, topic):
        """Returns the records as records() does."""
        return [(offset, value) for _, offset, value in self.fill(topic, idempotent=True).acknowledged]

    def wait_healthy(self):
        wait_for(lambda: self.run("doctor").returncode == 0, "doctor to find no problem")


@pytest.fixture
def cluster_class():
    return ReleasedCluster


def test_a_tiered_topic_goes_on_through_a_rolling_upgrade(clusters):
    cluster = clusters()
    cluster.tiered("t")
    written = cluster.write("t")
    cluster.wait_offloaded("t")
    released_objects = set(cluster.objects("t"))
    level = max(used for used in (2, 4, 8, 9) if used <= cluster.level_max())  # Of tiers, claims, node checks, journals.

    for number, binary in (1, CAIRN), (1, OTHER), (1, CAIRN), (2, CAIRN), (3, CAIRN):
        assert cluster.level() == level
        cluster.replace_binary(cluster.nodes[number], binary, "t")
        written += cluster.write("t")
        cluster.wait_offloaded("t", len(written) - 100)
        assert cluster.records("t") == written

    wait_for(lambda: cluster.level() == 9, "the store to be fenced")
    cluster.wait_healthy()

    cluster.configure("t", retention_ms=1, local_retention_ms=1)
    wait_for(lambda: cluster.offset("t", EARLIEST) == len(written), "retention")
    wait_for(lambda: not released_objects & set(cluster.objects("t")), "the release's objects to be deleted")


class ReleasedRegistryNode(RegistryNode, ReleasedNode):
    pass


class ReleasedRegistryCluster(ReleasedCluster):
    node_class = ReleasedRegistryNode


@pytest.mark.parametrize("cluster_class", [ReleasedRegistryCluster])
def test_a_table_goes_on_through_a_rolling_upgrade(clusters, tmp_path):
    if "table" not in subprocess.run([OTHER, "help"], capture_output=True, text=True, check=False).stdout.split():
        pytest.skip("OTHER has no tables")

    cluster, rows = clusters(**table_settings(tmp_path)), 0
    cluster.create("t", iceberg_enable="true")

    def append(precision, scale):
        nonlocal rows
        amount = {"type": "bytes", "logicalType": "decimal", "precision": precision, "scale": scale}
        (tmp_path / "t.avsc").write_text(json.dumps({"type": "record", "name": "R", "fields": [{"name": "amount", "type": amount}]}))
        wait_for(lambda: cluster.run("schema", "register", "t-value", tmp_path / "t.avsc").returncode == 0, "the registry")
        cluster.cairn("produce", "t", "--value-subject", "t-value", text='{"amount": 1.25}\n')
        rows += 1
        return [(column["name"], column["type"]) for column in wait_for_rows(cluster, "t", rows)["columns"][9:]]

    writer = cluster.leader("t")
    others = [(node, CAIRN) for node in cluster.nodes.values() if node is not writer]
    for node, binary in (writer, CAIRN), (writer, OTHER), *others, (writer, CAIRN):
        assert append(10, 2) == [("amount", "decimal(10, 2)")]
        cluster.replace_binary(node, binary, "t")
        cluster.run("kafka-leader-election", "--election-type", "preferred", "--topic", "t", "--partition", 0)

    wait_for(lambda: cluster.level() == 9, "the new level")
    assert append(12, 3) == [("amount", "decimal(12, 3)")]
    cluster.wait_healthy()


def stopped_release(clusters, nodes):
    cluster = clusters(nodes)
    cluster.tiered("t")
    cluster.write("t")
    cluster.wait_offloaded("t")
    objects = set(cluster.objects("t"))

    for node in reversed(cluster.nodes.values()):
        assert node.stop() == 0
        node.binary = CAIRN
    return cluster, objects


def wait_until_gone(objects):
    wait_for(lambda: not any(path.exists() for path in objects), "the release's objects to be deleted")


def check_held_for_a_while(cluster, objects):
    cluster.wait_healthy()
    wait_claims(cluster.store, 24)
    assert "stay in the store" in cluster.run("doctor").stderr
    assert objects and all(path.exists() for path in objects)

    cluster.cairn("config", "set", "--all-brokers", "remote.move.delete.delay.ms=1000")
    wait_until_gone(objects)


@pytest.mark.parametrize("mistake", ["config", "file"])
def test_an_upgrade_of_a_copy_keeps_the_objects_of_the_release_for_a_while(clusters, mistake):
    original, objects = stopped_release(clusters, 1)
    copy = clusters(1, start=False, **({"log_retention_ms": 1000} if mistake == "file" else {}))
    copy.store, copy.settings["remote.log.storage.url"] = original.store, original.settings["remote.log.storage.url"]
    shutil.copytree(original.nodes[1].disks[0], copy.nodes[1].disks[0])
    copy.nodes[1].binary = CAIRN

    copy.start()
    if mistake == "config":
        copy.configure("t", retention_ms=1, local_retention_ms=1)
    wait_for(lambda: copy.offset("t", EARLIEST) > 0, "retention")
    check_held_for_a_while(copy, objects)


@pytest.mark.parametrize("nodes", [(1, 2), (1, 2, 3)])
def test_an_upgrade_in_place_frees_objects_with_or_without_its_last_node(clusters, nodes):
    cluster, objects = stopped_release(clusters, 3)
    for number in nodes:
        cluster.nodes[number].start()
    wait_for(lambda: cluster.run("consume", "t", "--count", "1").returncode == 0, "a leader")

    cluster.configure("t", retention_ms=1, local_retention_ms=1)
    wait_until_gone(objects)


@pytest.mark.parametrize("upgraded", [(), (1, 2)])
def test_both_releases_keep_held_objects_through_a_rolling_upgrade(clusters, upgraded):
    """The controller that notices the move is of the release, or is upgraded while the partition's leader is not."""
    cluster = clusters()
    if cluster.level_max() < 8:
        pytest.skip("OTHER holds no objects")
    cluster.place("t", "3", "remote.storage.enable=true", "local.retention.bytes=1", "segment.bytes=10000")
    cluster.write("t")
    cluster.wait_offloaded("t")
    objects = set(cluster.objects("t"))

    for number, node in cluster.nodes.items():
        node.kill()
        node.binary = CAIRN if number in upgraded else OTHER
        shutil.move(node.disks[0], f"{node.disks[0]}.old")
        shutil.copytree(f"{node.disks[0]}.old", node.disks[0])
    for number in 1, 2:
        cluster.nodes[number].start()
    wait_for(lambda: cluster.run("topic", "create", "other", "--replication-factor", "1").returncode == 0, "a controller")
    cluster.nodes[3].start()
    cluster.wait_ready()

    cluster.configure("t", retention_ms=1, local_retention_ms=1)
    wait_for(lambda: cluster.offset("t", EARLIEST) > 0, "retention")
    for node in cluster.nodes.values():
        wait_claims(cluster.store, 8)
        cluster.replace_binary(node, CAIRN, "t")
    check_held_for_a_while(cluster, objects)


def test_a_confirmation_that_the_release_awaits_after_a_reboot_is_not_needed(clusters):
    cluster = clusters(nodes=1)
    node = cluster.nodes[1]
    if cluster.level_max() < 8:
        pytest.skip("OTHER asks for no confirmation")
    cluster.create("t")
    written = cluster.write("t")

    node.kill()
    directory = re.search(r"^directory.id=(.*)", pathlib.Path(node.disks[0], "meta.properties").read_text(), re.M)[1]
    pathlib.Path(f"/dev/shm/cairn-{os.getuid()}-{directory}").unlink()
    cluster.start()
    wait_for(lambda: "confirm-recovery" in cluster.run("doctor").stdout, "the release's finding")

    cluster.replace_binary(node, CAIRN, "t")
    cluster.wait_healthy()
    assert cluster.records("t") == written


def test_doctor_examines_the_release_and_a_partly_upgraded_cluster(clusters):
    cluster = clusters()
    if cluster.level_max() >= 6:
        pytest.skip("OTHER has the balancer")
    cluster.create("t")
    cluster.wait_healthy()
    assert "balancer" not in cluster.cairn("doctor")

    controller = cluster.controller()
    cluster.replace_binary(next(node for node in cluster.nodes.values() if node is not controller), CAIRN, "t")
    said = cluster.run("doctor").stdout
    assert "Not checked: the balancer" in said and "the balancer could not be checked" not in said


def test_doctor_passes_during_an_upgrade(clusters):
    cluster = clusters()
    if cluster.level_max() != 8:
        pytest.skip("OTHER is not release 1.2.0")
    cluster.create("t")
    cluster.wait_healthy()

    cluster.replace_binary(cluster.nodes[1], CAIRN, "t")
    wait_for(lambda: cluster.run("doctor").returncode == 0, "doctor to find no problem")
    done = cluster.run("doctor")
    assert "different versions" in done.stdout + done.stderr


def test_a_checkpoint_of_the_release_is_restored(clusters):
    cluster = clusters(nodes=1)
    node = cluster.nodes[1]
    cluster.tiered("t")
    written = cluster.write("t")
    cluster.cairn("consume", "t", "--group", "readers", "--until-end")
    cluster.wait_offloaded("t")
    wait_for_cut(node)
    lose(cluster)

    restore(node)
    node.binary = CAIRN
    cluster.start()
    assert offsets_of(cluster, "readers", ("t", 0)) == [len(written)]

    written += cluster.write("t")
    cluster.wait_offloaded("t", len(written) - 100)
    assert cluster.records("t") == written


def report_of(binary, *words):
    """The kill may interrupt a checkpoint, and up to 1.2.0 the note about that does not name the cut."""
    text = subprocess.check_output([binary, *words, "-o", "json"], timeout=GUARD_S, text=True)
    return json.loads(text.replace("interrupted, so group offsets", "interrupted, so the cut and group offsets"))[0]


def assert_reports_agree(*words, notes_interruptions=True):
    """Each run has its own time and draws its own generation. 1.0.0 has no note about an interrupted checkpoint."""
    released, current = report_of(OTHER, *words), report_of(CAIRN, *words)
    if not notes_interruptions:
        current["differences"] = [note for note in current["differences"] if "is missing its state, or was interrupted" not in note]

    differing = {key for key, value in released.items() if value != current[key]}
    differing -= {"cut_age_ms", "plan_ms", "generation"}
    assert {key: released[key] for key in differing} == {key: current[key] for key in differing}


def test_a_restore_that_the_release_began_is_finished(clusters):
    cluster = clusters()
    first, *others = cluster.nodes.values()
    has_backup = cluster.level_max() >= 7
    cluster.tiered("t")
    written = {"t": cluster.write("t")}
    cluster.wait_offloaded("t")

    if has_backup:
        cluster.settings["remote.backup.enable"] = "true"
        for node in cluster.nodes.values():
            cluster.replace_binary(node, OTHER, "t")
        cluster.create("plain")
        written["plain"] = cluster.write("plain")
        wait_for_backup(cluster)
    wait_for_cut(first)
    lose(cluster)

    path = first.configure()[-1]
    if has_backup:
        assert_reports_agree("backup", "verify", path)
    assert_reports_agree("restore", path, "--dry-run", notes_interruptions=has_backup)

    generation = report_of(OTHER, "restore", path)["generation"]
    assert [restore(node)["generation"] for node in others] == [generation] * 2

    for node in cluster.nodes.values():
        node.binary = CAIRN
    cluster.start()
    assert {topic: cluster.records(topic) for topic in written} == written


def test_checkpoints_are_encrypted_during_a_rolling_upgrade(clusters):
    cluster = clusters()
    if cluster.level_max() >= 7:
        pytest.skip("OTHER encrypts checkpoints")
    first, *others = cluster.nodes.values()
    key = "k" * 32

    def upgrade(node):
        assert node.stop() == 0
        node.binary = CAIRN
        node.start(remote_backup_encryption_key=key)
        cluster.wait_ready()
        cluster.wait_in_sync("t")

    def released_restore():
        return subprocess.run([OTHER, "restore", others[0].configure()[-1], "--dry-run"], capture_output=True, text=True, timeout=GUARD_S)

    cluster.tiered("t")
    cluster.write("t")
    upgrade(first)
    wait_for(lambda: "written by a later version of Cairn" in released_restore().stderr, "the release's restore to stop")
    cluster.wait_offloaded("t", len(cluster.write("t")))
    wait_for_cut(first, "--override", "remote.backup.encryption.key=" + key)
    assert cluster.level() < 7 and "others may write clear text" in first.log()

    for node in others:
        upgrade(node)
    wait_for(lambda: "all brokers encrypt their checkpoints" in first.log(), "the encryption")
    assert cluster.level() == 9


def test_a_mirror_goes_on_through_a_rolling_upgrade(clusters):
    source, target = clusters(nodes=1), clusters()
    source.create("t")
    written = source.write("t")
    mirror = Mirror(target, "m", source.bootstrap)
    mirror.wait_for_state("t", "MIRRORING")
    level = target.level_max() if target.level_max() >= 8 else 1

    for node in target.nodes.values():
        assert target.level() == level
        target.replace_binary(node, CAIRN, "t")
        written += source.write("t")
        source.cairn("consume", "t", "--group", "readers", "--until-end")
        wait_for(lambda end=written[-1][0] + 1: offsets_of(target, "readers", ("t", 0)) == [end], "the group's offset")
        assert target.records("t") == written

    row, = target.ask("mirror", "verify", "m")
    assert (row["result"], row["records"]) == ("equal", len(written))

    mirror.run("promote")
    written += target.write("t")
    assert target.records("t") == written
    target.wait_healthy()


def check_balancer_refused(cluster):
    """At an old broker, and at a new one with an old or a new controller."""
    for node in cluster.nodes.values():
        for line in "broker remove 3", "broker maintenance 3", "topic set-replication t 2":
            done = subprocess.run([CAIRN, *line.split(), "--bootstrap-server", node.address], capture_output=True, text=True,
                                  timeout=GUARD_S, check=False)
            assert done.returncode == 1 and re.search("upgrade", done.stderr, re.I), f"{line}: {done.stdout}{done.stderr}"
    assert cluster.level() == 0


def test_the_balancer_is_refused_until_the_last_node_is_upgraded(clusters):
    cluster = clusters(balancer_disk_max_load=1)
    if cluster.level_max() >= 6:
        pytest.skip("OTHER has the balancer")
    cluster.create("t")
    written, replicas = cluster.write("t"), cluster.partition("t")["replicas"]

    # An old controller stays in office for the first two restarts. Then it rolls once more, under a new one.
    last = cluster.controller()
    for node in cluster.nodes.values():
        if node is not last:
            cluster.replace_binary(node, CAIRN, "t")
    check_balancer_refused(cluster)
    cluster.replace_binary(last, OTHER, "t")
    check_balancer_refused(cluster)

    cluster.replace_binary(last, CAIRN, "t")
    assert (cluster.level(), cluster.partition("t")["replicas"]) == (9, replicas)
    assert call(last, "describe_balancer", 0)["state"] == "off"

    cluster.cairn("topic", "set-replication", "t", 2)
    wait_for(lambda: len(cluster.partition("t")["replicas"]) == 2, "two replicas")
    assert cluster.records("t") == written


def test_the_levels_of_kafka_4_4_wait_for_the_last_node_to_upgrade(clusters):
    cluster = clusters()
    if levels(cluster)[0] != "4.3-IV0":
        pytest.skip("OTHER has the levels of Kafka 4.4")
    cluster.create("t")
    written = cluster.write("t")
    upgrade = "kafka-features", "upgrade", "--release-version", "4.4"

    # The refusal comes first from an old controller, and then from a new one.
    last = cluster.controller()
    for node in cluster.nodes.values():
        if node is not last:
            cluster.replace_binary(node, CAIRN, "t")
            assert call(node, "unregister_controller", 0, controller_id=9)["error_code"] == UNSUPPORTED_VERSION
    assert "only supports versions 7-30" in cluster.run(*upgrade).stdout
    cluster.replace_binary(last, OTHER, "t")
    assert "only supports versions 7-30" in cluster.run(*upgrade).stdout

    cluster.replace_binary(last, CAIRN, "t")
    assert levels(cluster) == ("4.3-IV0", "1")
    cluster.cairn(*upgrade)
    assert levels(cluster) == ("4.4-IV2", "2") and cluster.records("t") == written


def test_an_upgrade_applies_confluents_switch_which_the_release_only_stored(clusters):
    cluster = clusters(nodes=1)
    node = cluster.nodes[1]
    cluster.create("t")
    cluster.cairn("kafka-configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config", "confluent.balancer.enable=true")

    cluster.replace_binary(node, CAIRN, "t")
    assert call(node, "describe_balancer", 0)["is_enabled"]


def test_the_backup_waits_for_the_last_node_of_an_upgrade(clusters):
    cluster = clusters()
    if cluster.level_max() >= 7:
        pytest.skip("OTHER has the backup")
    cluster.create("t")
    written = cluster.write("t")
    cluster.settings["remote.backup.enable"] = "true"

    for node in cluster.nodes.values():
        assert cluster.level() < 7 and not list(cluster.store.glob("*/*/*/0/*.log"))
        cluster.replace_binary(node, CAIRN, "t")
        written += cluster.write("t")

    wait_for_backup(cluster)
    lose_and_restore(cluster)
    assert cluster.level() == 9 and cluster.records("t") == written


def test_backup_status_tells_a_release_without_backups_from_one_that_is_off(clusters):
    cluster = clusters()
    cluster.create("t")
    expected = "Backup            OFF" if cluster.level_max() >= 7 else "a Cairn from before cairn.version 7"

    done = cluster.run("backup", "status")

    assert done.returncode == 1 and expected in done.stdout + done.stderr
    cluster.replace_binary(cluster.nodes[1], CAIRN, "t")
    assert "Backup            OFF" in cluster.run("backup", "status").stdout


def test_replicas_are_known_by_their_directories_once_the_last_node_is_upgraded(clusters):
    cluster = clusters()
    node = cluster.nodes[1]
    cluster.create("t")
    cluster.place("alone", "1", "min.insync.replicas=1")
    written, had_level = cluster.write("alone"), cluster.level_max() >= 8

    for one in cluster.nodes.values():
        assert (cluster.level() >= 8) == had_level
        cluster.replace_binary(one, CAIRN, "t")
    wait_for(lambda: cluster.level() == 9, "the level")
    cluster.wait_healthy()

    assert node.stop() == 0
    kept = shutil.move(node.disks[0] + "/alone-0", node.directory)
    node.start()
    wait_for(lambda: "broker 1 has blank replicas" in cluster.run("doctor").stdout, "doctor's finding")

    assert node.stop() == 0
    shutil.move(kept, node.disks[0])
    node.start()
    cluster.wait_in_sync("alone")
    assert cluster.records("alone") == written


def test_an_upgrade_stops_no_node_whose_https_listener_differs(clusters, tmp_path):
    if clusters(nodes=1).level_max() >= 8:
        pytest.skip("OTHER refuses such a node itself")
    cluster = clusters(start=False)
    certificates = Certificates(tmp_path, cluster)

    def start(node):
        line = {} if node.id == 1 else {"listener.name.admin.ssl.client.auth": "required"}
        node.start(admin_listeners=f"https://{node.host}:{ADMIN_PORT}", ssl_keystore_location=certificates["server.pem"],
                   ssl_truststore_location=certificates["ca.crt"], **line)

    for node in cluster.nodes.values():
        start(node)
    for node in [*cluster.nodes.values()] * 2:
        cluster.wait_ready()
        assert node.stop() == 0
        node.binary = CAIRN
        start(node)

    cluster.wait_ready()
    assert cluster.level() == 9
    assert not any("has to shut down" in node.log() for node in cluster.nodes.values())


def test_an_upgrade_can_be_rolled_back_after_the_level_is_lowered(clusters):
    cluster = clusters()
    cluster.create("t")
    written, level = cluster.write("t"), cluster.level_max()
    if level < 7:
        pytest.skip("the manual describes a rollback to 1.1.0 and later")

    for binary in CAIRN, OTHER, CAIRN:
        if binary == OTHER and level < 9:
            cluster.cairn("kafka-features", "downgrade", "--feature", f"cairn.version={level}")
        for node in cluster.nodes.values():
            cluster.replace_binary(node, binary, "t")
            written += cluster.write("t")
        wait_for(lambda binary=binary: cluster.level() == (level if binary == OTHER else 9), "the level")
        cluster.wait_healthy()
    assert cluster.records("t") == written


def test_a_broker_that_cannot_list_its_connections_is_named(clusters):
    cluster = clusters(admin_access="full")
    cluster.create("t")
    if cluster.level_max() != 8:
        pytest.skip("OTHER is not the last release without `cairn connection`")

    for number in 1, 2:
        cluster.replace_binary(cluster.nodes[number], CAIRN, "t")
    complaint, = cluster.cairn("connection", "list", status=1).splitlines()
    assert "broker 3 runs an older release" in complaint
    assert "broker 3 runs an older release" in cluster.nodes[1].get("/v1/connections")

    cluster.cairn("user", "add", "alice", text="secret\n")
    removal = cluster.run("user", "remove", "alice")
    assert removal.returncode == 0 and "warning" in removal.stderr


def test_write_caching_can_be_set_during_a_rolling_upgrade(clusters):
    cluster = clusters(log_write_caching="true")
    cluster.create("t")
    written, released = cluster.write("t"), cluster.nodes[1]
    if cluster.level_max() != 8:
        pytest.skip("OTHER is not the last release without write.caching")

    for number in 3, 2:
        cluster.replace_binary(cluster.nodes[number], CAIRN, "t")
    if cluster.controller() is released:
        cluster.replace_binary(released, OTHER, "t")
    cluster.create("durable", write_caching="false")
    cluster.write("durable")

    # The released node restarts with the config in its metadata, and changes that topic as the active controller.
    cluster.replace_binary(released, OTHER, "durable")
    wait_for(lambda: cluster.controller() is released or cluster.replace_binary(cluster.controller(), CAIRN, "t"), "its election")
    cluster.cairn("config", "set", "retention.ms=-1", "--topic", "durable")

    cluster.replace_binary(released, CAIRN, "t")
    wait_for(lambda: cluster.level() == 9, "the level")
    wait_for(lambda: flushing(cluster, "durable") == [True] * 3 and flushing(cluster, "t") == [False] * 3, "the configs to apply")
    cluster.wait_healthy()
    assert cluster.records("t") == written
