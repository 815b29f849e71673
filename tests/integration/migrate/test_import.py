"""`cairn import` on directories that Apache Kafka 4.3.0 wrote; tests/interop/kafka_data.py makes kafka_dirs/."""
import fcntl
import json
import os
import pty
import re
import resource
import shutil
import struct
import subprocess
import zlib
from pathlib import Path

import confluent_kafka
import pytest

from support.clients import kcat, packed
from support.cluster import ADMIN_PORT, CAIRN, GUARD_S, wait_for
from support.http_api import Api
from support.identity_provider import IdentityProvider
from support.imported import append, as_user, checksum, login, new_dir, records, run_import, start_imported, state, topic_records, unpack
from support.kafka_batches import batch
from support.strimzi_tools import VALIDATOR, jaas

MB = 1 << 20
NO_OP = b"\1\x14\0\0"
BEGIN, END, ABORT = b"\1\x17\0\0", b"\1\x18\0\0", b"\1\x19\0\0"


@pytest.fixture
def kafka(request):
    made = []

    def make(name="killed"):
        made.append(unpack(name))
        return made[-1]

    yield make
    for cluster in made:
        cluster.end(getattr(request.node, "failed", False))


@pytest.fixture
def node(kafka):
    return kafka().nodes[1]


def imported(node, *options, **how):
    return json.loads(run_import(node, "--to", new_dir(node), "-o", "json", *options, **how))[0]


def refusal(node, *options, to=None):
    """The import fails, and has written nothing."""
    before = checksum(node.cluster.directory)
    said = run_import(node, "--to", to or new_dir(node), *options, status=1)
    assert checksum(node.cluster.directory) == before
    return said


def config(kind, name, key, value):
    return b"\1\4\0" + bytes([kind]) + packed(name) + packed(key) + packed(value) + b"\0"


def feature(name, level):
    return b"\1\x0c\0" + packed(name) + struct.pack(">h", level) + b"\0"


def snapshot(node):
    return next(Path(new_dir(node)).glob("*/__cluster_metadata-0/*.checkpoint"))


def metadata_records(node):
    dump = subprocess.run([CAIRN, "kafka-dump-log", "--cluster-metadata-decoder", "--files", snapshot(node)], capture_output=True, text=True, check=True)
    found = [json.loads(line.split("payload: ")[1]) for line in dump.stdout.splitlines() if "payload: " in line]
    for record in found:  # Kafka's snapshots have them in the order of a hash table.
        record.get("broker", {}).get("endpoints", []).sort(key=str)
    return sorted(map(json.dumps, found))


def contents(directory):
    return {path.relative_to(directory): path.read_bytes() for path in Path(directory).rglob("*") if path.is_file()}


def check_serves_everything(cluster):
    expected, token = cluster.expected["state"], cluster.expected["token"]
    for node in cluster.nodes.values():
        start_imported(node)
    cluster.wait_ready()
    for name in "plain", "compacted", "txn", "__consumer_offsets":
        cluster.wait_in_sync(name)
    assert state(cluster) == expected
    assert {value.split()[0] for *_, value in expected["committed records"]} == {"committed"}
    assert "plain" in as_user(cluster, "alice", "topic", "list").stdout
    assert "TOPIC_AUTHORIZATION_FAILED" in as_user(cluster, "bob", "consume", "plain", "--count", "1").stderr
    assert login(cluster, "deleted", "x", "SCRAM-SHA-256", "topic", "list").returncode == 1
    assert "plain" in login(cluster, token["token"], token["password"], "SCRAM-SHA-512", "topic", "list", token=True).stdout
    assert {"readers", "by-pattern", "sharers"} <= {row["group"] for row in cluster.ask("group", "list")}
    assert sorted(cluster.cairn("consume", "plain", "--group", "readers", "--until-end").splitlines()) == ["unread 0", "unread 1", "unread 2"]

    kcat(cluster, "-P", "-t", "txn", "-p", 0, "-X", "enable.idempotence=true", text="later\n")
    assert records(cluster, "txn", "read_committed") == expected["committed records"]  # The open transaction holds it back.
    confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "writer"}).init_transactions(GUARD_S)
    wait_for(lambda: len(records(cluster, "txn", "read_committed")) > len(expected["committed records"]), "the open transaction to be aborted")
    assert {value.split()[0] for *_, value in records(cluster, "txn", "read_committed")} == {"committed", "later"}
    kcat(cluster, "-P", "-t", "plain", "-p", 0, text="new\n")
    shared = cluster.cairn("kafka-console-share-consumer", "--topic", "plain", "--group", "sharers", "--max-messages", 1)
    assert shared.splitlines()[0] == "new"
    for node in cluster.nodes.values():
        assert " ERROR " not in node.log()


def test_a_killed_node_is_imported_by_one_command(kafka):
    cluster = kafka()
    node = cluster.nodes[1]
    with open(Path(node.disks[0], "txn-1", "0" * 20 + ".log"), "ab") as log:
        log.write(batch(99, 99, {99: (b"", b"torn")})[:-3])
    append(node, NO_OP, config(2, "compacted", "retention.bytes", "1"))
    segment = max(node.metadata.glob("*.log"))
    segment.write_bytes(segment.read_bytes()[:-5])
    before = checksum(*node.sources)

    report = imported(node)
    assert (report["topics"], report["acls"], report["users"], report["quotas"], report["tokens"]) == (6, 4, 2, 3, 1)
    assert [line for line in report["differences"] if "unfinished write" in line]
    check_serves_everything(cluster)
    assert node.stop() == 0
    assert checksum(*node.sources) == before
    assert "has been used by Cairn" in refusal(node)


def write_plans(cluster, *controllers):
    plan = Path(cluster.directory, "plan")
    for number in controllers:
        assert "Wrote " in run_import(cluster.nodes[number], "--plan", plan)
    return plan


def test_a_cluster_is_imported_by_its_plan_files(kafka):
    cluster = kafka("stopped")
    sources = [path for node in cluster.nodes.values() for path in node.sources]
    before = checksum(*sources)
    for number, missing in (1, "2, 3"), (3, "1, 2"), (4, "1, 2, 3"):
        said = refusal(cluster.nodes[number])
        assert "missing: %s\n" % missing in said and "server.properties --plan plan\n" in said
    plan = write_plans(cluster, 1, 2)
    assert "missing: 3\n" in refusal(cluster.nodes[1], "--plan", plan)
    assert "only controllers" in run_import(cluster.nodes[4], "--plan", plan, status=1)
    write_plans(cluster, 3)

    for node in cluster.nodes.values():
        imported(node, "--plan", plan)
    assert len({(snapshot(node).name, snapshot(node).read_bytes()) for node in cluster.nodes.values()}) == 1
    check_serves_everything(cluster)
    for node in cluster.brokers:  # Each shut down cleanly, under the broker epoch that was carried.
        assert re.search(r"Registered broker.* broker=%d .*known=1 clean=1" % node.id, "".join(other.log() for other in cluster.nodes.values()))
    assert checksum(*sources) == before


def test_plan_files_that_do_not_fit_are_refused(kafka):
    cluster, other = kafka("stopped"), kafka()
    first, broker = cluster.nodes[1], cluster.nodes[4]
    plan = write_plans(cluster, 1, 2, 3)
    good = (plan / "controller-2.plan").read_bytes()
    for bad in good[:-1], good[:200] + b"?" + good[201:], b"", good[:12 + struct.unpack_from(">i", good, 8)[0]]:
        (plan / "controller-2.plan").write_bytes(bad)
        assert "controller-2.plan is corrupt or incomplete" in refusal(broker, "--plan", plan)
    shutil.copy(plan / "controller-3.plan", plan / "controller-2.plan")
    assert "is the plan file of controller 3" in refusal(broker, "--plan", plan)
    (plan / "controller-2.plan").write_bytes(good)
    assert "but this node is of cluster" in refusal(other.nodes[1], "--plan", plan)
    append(first, NO_OP)
    assert "Kafka has run since" in refusal(first, "--plan", plan)


def test_plan_files_of_a_rehearsal_are_refused(kafka):
    cluster = kafka("stopped")
    first, broker = cluster.nodes[1], cluster.nodes[4]
    plan = write_plans(cluster, 1, 2, 3)
    write_plans(cluster, 1)  # Its log has not changed.
    for node in cluster.nodes.values():
        append(node, NO_OP, new_epoch=100)
    assert "from before the election" in refusal(broker, "--plan", plan)
    assert "Delete them on all nodes" in run_import(first, "--plan", plan, status=1)
    (plan / "controller-1.plan").unlink()
    write_plans(cluster, 1)
    for node in first, broker:
        assert re.search(r"from before the election of epoch 100: 2, 3\.", refusal(node, "--plan", plan))
    shutil.rmtree(plan)
    imported(first, "--plan", write_plans(cluster, 1, 2, 3))


def test_a_minority_of_controllers_may_be_lost(kafka):
    cluster = kafka("stopped")
    plan = write_plans(cluster, 1, 2)
    assert "needs a majority" in refusal(cluster.nodes[1], "--plan", plan, "--lost-controller", 2, "--lost-controller", 3)
    shutil.rmtree(cluster.nodes[4].metadata)  # That of a broker is not needed.
    for node in cluster.brokers:
        imported(node, "--plan", plan, "--lost-controller", 3)
        start_imported(node)
    wait_for(lambda: cluster.run("quorum", "remove", 3).returncode == 0, "the lost voter to be removed")
    cluster.wait_ready()
    assert records(cluster, "plain") == cluster.expected["state"]["records"]["plain"]


def test_the_log_gives_the_same_metadata_as_each_of_kafkas_snapshots(kafka):
    """Kafka's snapshots state the epochs that its log only implies."""
    cluster = kafka("stopped")
    node, results = cluster.nodes[3], []
    plan = write_plans(cluster, 1, 2)
    for checkpoint in [*sorted(node.metadata.glob("*.checkpoint"), reverse=True), None]:
        imported(node, "--plan", plan)
        results.append(metadata_records(node))
        if checkpoint:
            checkpoint.unlink()
    assert len(results) > 2 and len(results[0]) > 30
    for result in results:
        assert set(result) ^ set(results[0]) == set()


def test_a_dry_run_writes_nothing_and_works_beside_a_running_kafka(node):
    before = checksum(node.cluster.directory)
    said = run_import(node, "--dry-run", "--to", new_dir(node))
    assert "SCRAM users  2" in said and "nothing was written" in said
    with open(Path(node.disks[1], ".lock"), "r+") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        said = run_import(node, "--dry-run", status=1)
        assert "Kafka is running" in said and "SCRAM users  2" in said
        assert "Kafka is running" in run_import(node, "--to", new_dir(node), status=1)
    assert checksum(node.cluster.directory) == before


def acl(host, topic="plain", allow=False):
    return (b"\1\x12\0" + host.encode().ljust(16) + b"\2" + packed(topic) + b"\3" + packed("User:eve") + packed(host)
            + bytes([3, 3 if allow else 2, 0]))


def test_an_acl_with_a_subnet_gives_no_rights(node):
    append(node, acl("10.1.0.0/16", "shared", allow=True), acl("10.2.0.0/16", "shared"), acl("10.3.0.0/16", "alone", allow=True))
    differences = "\n".join(imported(node)["differences"])
    for message in "10.1.0.0/16 is not carried", "10.2.0.0/16 takes effect", '10.3.0.0/16 gets the host "none"':
        assert message in differences
    carried = [record for record in metadata_records(node) if "User:eve" in record]
    assert len(carried) == 2
    assert any('"shared"' in record and '"10.2.0.0/16"' in record for record in carried)
    assert any('"alone"' in record and '"none"' in record for record in carried)  # Or allow.everyone.if.no.acl.found would open it.


@pytest.mark.parametrize("key", ["principal.builder.class", "listener.name.sasl.principal.builder.class",
                                 "listener.name.sasl.scram-sha-256.sasl.server.callback.handler.class"])
def test_a_security_plugin_in_a_dynamic_config_is_refused(node, key):
    append(node, config(4, "1", key, "com.example.Plugin"))
    assert "--override %s=" % key in refusal(node)
    imported(node, "--override", key + "=")


def test_an_authorizer_is_to_be_replaced_and_not_dropped(node):
    said = refusal(node, "--override", "authorizer.class.name=io.strimzi.kafka.oauth.server.authorizer.KeycloakAuthorizer")
    assert "--override authorizer.class.name=CLASS" in said and "without it" not in said


def test_strimzis_validator_is_imported_unless_an_option_is_refused(node):
    def overrides(options):
        configs = {"sasl.enabled.mechanisms": "OAUTHBEARER,SCRAM-SHA-256",
                   "oauthbearer.sasl.jaas.config": jaas(provider.jwks_url, options)}
        return [word for name, value in configs.items() for word in ("--override", f"listener.name.sasl.{name}={value}")]

    append(node, config(4, "1", "listener.name.sasl.oauthbearer.sasl.server.callback.handler.class", VALIDATOR))
    with IdentityProvider() as provider:
        assert "oauth.custom.claim.check" in refusal(node, *overrides({"custom.claim.check": "@.a"}))
        imported(node, *overrides({}))
    assert VALIDATOR in Path(new_dir(node), "server.properties").read_text()


def test_http_requires_a_login_for_a_dynamic_listener_that_the_new_file_lacks(node):
    plain = f"PLAINTEXT://{node.address},CONTROLLER://{node.host}:9093"
    append(node, config(4, "1", "listeners", f"{plain},SASL://{node.host}:9094"))
    imported(node, "--override", "listeners=" + plain, "--override", "admin.access=full",
             "--override", f"admin.listeners=http://{node.host}:{ADMIN_PORT}")

    for _ in range(2):  # The first start still sees the listeners that Kafka has registered.
        start_imported(node)
        node.cluster.wait_ready()
        Api(node).get("/v1/topics/plain/records", status=401)
        assert node.stop() == 0


def test_an_override_wins_over_a_dynamic_config(node):
    append(node, config(4, "1", "ssl.client.auth", "requested"))
    assert "--override replaces it" in "\n".join(imported(node, "--override", "ssl.client.auth=required")["differences"])
    assert re.findall(r"ssl.client.auth=(.*)", Path(new_dir(node), "server.properties").read_text()) == ["required"]


@pytest.mark.parametrize("values, message", [
    ([b"\1\x1e\0\0"], "unknown metadata record (frame 1, type 30, version 0)"),
    ([b"\1\5\3\0"], "unknown metadata record (frame 1, type 5, version 3)"),
    ([b"\1\2\0\xff"], "(kafka_topic_record) is malformed"),
    ([b"\1\x09\0" + bytes(17)], "contradicts the records before it"),
    ([b"\1\x15\0\1\0"], "migrating from ZooKeeper"),
    ([config(2, "plain", "remote.storage.enable", "TRUE ")], "topic plain uses tiered storage"),
    ([config(2, "plain", "cleanup.policy", "shred")], "config cleanup.policy of topic plain"),
    ([acl("10.0.0.0/99")], "the ACL of User:eve from host 10.0.0.0/99"),
    (topic_records("wide", (0, range(1, 14))), "partition wide-0 has more than 12 replicas"),
    (topic_records("gap", (0, [1]), (2, [1])), "their indexes have a gap"),
], ids=lambda value: value[:24] if isinstance(value, str) else "")
def test_metadata_that_cannot_be_carried_is_refused_by_name(node, values, message):
    append(node, *values)
    assert message in refusal(node)


def test_only_the_final_state_counts_and_differences_are_listed(node):
    append(node, config(2, "plain", "remote.storage.enable", "true"), config(2, "plain", "remote.storage.enable", None),
           config(2, "plain", "message.format.version", "3.0"),
           config(4, "1", "ssl.client.auth", "required"), feature("metadata.version", 34), feature("future.version", 1),
           *topic_records("unordered", (1, [1]), (0, [1])))
    append(node, BEGIN, config(2, "plain", "retention.bytes", "111"))
    append(node, END, BEGIN, config(2, "plain", "retention.bytes", "222"), ABORT, BEGIN, config(2, "plain", "retention.bytes", "333"))
    differences = "\n".join(imported(node)["differences"])
    for message in ("message.format.version of topic plain is not carried",
                    "metadata.version is at level 33 instead of 34", "future.version is not carried", "unfinished transaction",
                    "replica unordered-1 is in none of the log directories", "set log.write.caching=true"):
        assert message in differences
    assert re.findall(r'"retention.bytes".*"(\d+)"', "\n".join(metadata_records(node))) == ["111"]
    assert "\nssl.client.auth=required\n" in Path(new_dir(node), "server.properties").read_text()


def test_a_broker_that_lacks_a_replica_does_not_claim_a_clean_shutdown(kafka):
    cluster = kafka("stopped")
    node, plan = cluster.nodes[2], write_plans(cluster, 1, 3)  # It stopped last, so it alone has everything.
    imported(node, "--plan", plan)
    assert Path(new_dir(node), "data", ".kafka_cleanshutdown").exists()
    shutil.rmtree(Path(node.disks[0], "plain-0"))
    imported(node, "--plan", plan)
    assert not Path(new_dir(node), "data", ".kafka_cleanshutdown").exists()


def test_damaged_and_foreign_files_are_refused_by_name(node):
    def with_file(path, change):
        good = path.read_bytes()
        path.write_bytes(change(good))
        said = refusal(node)
        path.write_bytes(good)
        return said

    meta, properties = Path(node.disks[1], "meta.properties"), Path(node.directory, "server.properties")
    assert "corrupt or truncated" in with_file(max(node.metadata.glob("*.checkpoint")), lambda data: data[:-75])
    append(node, config(2, "plain", "retention.bytes", "123456"))
    append(node, NO_OP)
    assert "metadata log is corrupt at byte" in with_file(max(node.metadata.glob("*.log")), lambda data: data.replace(b"123456", b"123457"))
    assert "ZooKeeper mode" in with_file(meta, lambda data: data.replace(b"version=1", b"version=0"))
    assert "belongs to node 7" in with_file(meta, lambda data: data.replace(b"node.id=1", b"node.id=7"))
    assert "but another directory has" in with_file(meta, lambda data: data.replace(b"cluster.id=", b"cluster.id=x"))
    assert "ZooKeeper mode" in with_file(properties, lambda data: b"broker.id=1\nzookeeper.connect=zk:2181\n")
    assert "--override principal.builder.class=" in with_file(properties, lambda data: data + b"principal.builder.class=com.example.Builder\n")
    message = b"\1\0" + struct.pack(">qii", 0, -1, 3) + b"old"
    legacy = struct.pack(">qiI", 0, len(message) + 4, zlib.crc32(message)) + message
    assert re.search(r"plain-\d/0+\.log has messages of format v0 or v1", with_file(next(Path(node.disks[0]).glob("plain-*/*.log")), lambda data: legacy))
    meta.unlink()
    assert "meta.properties is missing" in refusal(node)


def test_the_new_directory_is_outside_of_kafkas_and_holds_nothing_else(kafka, node):
    top = Path(node.directory)
    (top / "link").symlink_to(node.disks[1])
    for inside in node.disks[0], top / "metadata" / "new", top / "link" / "new", top / "missing" / ".." / "data" / "new":
        assert "Kafka's directory" in refusal(node, to=inside)
    assert "is not empty" in refusal(node, to=top)
    assert "has a comma" in refusal(node, to=top / "a,b")
    assert "Kafka's directory" in refusal(node, "--log-dir", "%s=%s/new" % tuple(node.disks))
    assert "overlaps" in refusal(node, "--log-dir", "%s=%s/data-2" % (node.disks[0], new_dir(node)))
    assert "is not in log.dirs" in refusal(node, "--log-dir", "%s=%s/new" % (top, top))

    mapping = "--log-dir", "%s=%s/disk2" % (node.disks[1], top)
    imported(node, *mapping)
    assert "\nlog.dirs=%s/data-1,%s/disk2\n" % (new_dir(node), top) in Path(new_dir(node), "server.properties").read_text()
    cluster = kafka("stopped")
    assert "another node or cluster" in refusal(cluster.nodes[1], "--plan", write_plans(cluster, 2, 3), to=new_dir(node))
    (top / "disk2" / ".lock").touch()
    assert "disk2 has been used by Cairn" in refusal(node, *mapping, to=top / "again")


def test_a_used_directory_is_found_through_the_earlier_server_properties(node):
    moved = {source: Path(node.directory, "moved-" + source.name) for source in node.sources}
    imported(node, *(word for pair in moved.items() for word in ("--log-dir", "%s=%s" % pair)))
    for target in moved.values():
        (target / ".lock").touch()
        assert "has been used by Cairn" in refusal(node)
        (target / ".lock").unlink()
    imported(node)


def test_every_edited_server_properties_is_kept(node):
    for edit in "first", None, "second", None:
        imported(node)
        if edit:
            Path(new_dir(node), "server.properties").write_text(edit)
    kept = {path.name: path.read_text() for path in Path(new_dir(node)).glob("server.properties.*")}
    assert kept == {"server.properties.previous": "first", "server.properties.previous.2": "second"}


@pytest.mark.skipif("/tsan/" in CAIRN, reason="ThreadSanitizer writes a file of its own at the start")
def test_an_interrupted_import_is_repeated(node):
    """A limit on the size of files stops it at the first file that is larger."""
    partition = Path(node.disks[1], "plain-0")
    for base, size in (100, 17 * MB), (200, 18 * MB):
        with open(partition / ("%020d.log" % base), "wb") as file:
            file.write(b"\2" * 100)
            file.seek(size)
            file.write(b"end")
    first = imported(node)
    complete = contents(new_dir(node))
    assert first["cloned_bytes"] + first["copied_bytes"] == first["bytes"]
    shutil.rmtree(new_dir(node))
    for limit in 0, 50, 200, 2000, 17 * MB + 3 if first["copied_bytes"] else 2000:
        said = run_import(node, "--to", new_dir(node), status=1, preexec_fn=lambda most=limit: resource.setrlimit(resource.RLIMIT_FSIZE, (most, most)))
        assert "run the import again" in said
        assert not list(Path(new_dir(node)).glob("server.properties")) + list(Path(new_dir(node)).glob("*/meta.properties"))
    imported(node)
    assert contents(new_dir(node)) == complete

    # Kafka has run again: only what has changed is copied, and what it has deleted goes.
    (partition / ("%020d.log" % 100)).unlink()
    shutil.rmtree(Path(node.disks[0], "plain-1"))
    append(node, NO_OP)
    Path(new_dir(node), "server.properties").write_text("edited")
    assert imported(node)["kept_bytes"] == 18 * MB + 3
    again = contents(new_dir(node))
    assert again.pop(Path("server.properties.previous")) == b"edited"
    shutil.rmtree(new_dir(node))
    imported(node)
    assert contents(new_dir(node)) == again


def test_free_space_is_checked_first(node):
    size = shutil.disk_usage(node.directory).total + (1 << 30)
    with open(Path(node.disks[1], "plain-0", "%020d.log" % 100), "wb") as file:
        file.truncate(size)
    if subprocess.run(["cp", "--reflink=always", file.name, Path(node.directory, "clone")], capture_output=True).returncode == 0:
        assert imported(node)["cloned_bytes"] > size
    else:
        assert "not enough free space" in run_import(node, "--to", new_dir(node), status=1)
        with open(Path(node.disks[1], ".lock"), "r+") as lock:
            fcntl.lockf(lock, fcntl.LOCK_EX)
            said = run_import(node, "--dry-run", "--to", new_dir(node), status=1)
        assert "Kafka is running" in said and "not enough free space" in said
        assert not os.path.exists(new_dir(node))


def test_the_new_file_keeps_comments_references_and_relative_paths(node, tmp_path):
    top = Path(node.directory)
    (top / "keys").mkdir()
    (top / "keys" / "store.jks").touch()
    (top / "keys" / "secrets").write_text("password=hidden\n")
    text = re.sub(r"(?m)^log.dirs=.*", lambda _: "# Two disks\nlog.dirs : data,\\\n   data1/", (top / "server.properties").read_text())
    text += ("config.providers=file\nconfig.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n"
             "ssl.keystore.location=keys/store.jks\nssl.keystore.password=${file:keys/secrets:password}\ncordoned.log.dirs=data1\nnum.partitions=1\\")
    (top / "server.properties").write_bytes(text.replace("\n", "\r\n").encode("utf-16"))
    imported(node, "--override", "broker.rack=a\\b", cwd=tmp_path)
    written = Path(new_dir(node), "server.properties")
    assert written.stat().st_mode & 0o077 == 0 and "hidden" not in written.read_text()
    for line in ("# Two disks", "log.dirs={0}/cairn/data-1,{0}/cairn/data-2", "ssl.keystore.location={0}/keys/store.jks",
                 "ssl.keystore.password=${{file:{0}/keys/secrets:password}}", "cordoned.log.dirs={0}/cairn/data-2", "broker.rack=a\\\\b"):
        assert line.format(top) in written.read_text().splitlines()
    start_imported(node)
    node.cluster.wait_ready()


def test_text_files_may_have_the_line_ends_of_windows(node):
    for pattern in "*/meta.properties", "*/*-checkpoint", "*/*/leader-epoch-checkpoint", "*/*/partition.metadata":
        for path in Path(node.directory).glob(pattern):
            path.write_bytes(path.read_bytes().replace(b"\n", b"\r\n"))
    imported(node)
    start_imported(node)
    node.cluster.wait_ready()
    assert records(node.cluster, "plain") == node.cluster.expected["state"]["records"]["plain"]  # Deleted records stay deleted.


def test_a_terminal_gets_a_progress_bar(node):
    ours, theirs = pty.openpty()
    subprocess.run([CAIRN, "import", Path(node.directory, "server.properties"), "--to", new_dir(node)], stdout=subprocess.DEVNULL, stderr=theirs,
                   check=True, timeout=GUARD_S)
    os.close(theirs)
    assert re.search(rb"\[[# ]{30}\] +\d+%", os.read(ours, 4096))
    os.close(ours)
