"""`cairn export` without a JVM: what it writes is imported again. Kafka itself starts on it in interop/test_export.py."""
import glob
import json
import os
import shutil
import subprocess

import pytest
from support.clients import kcat, lines_of
from support.cluster import CAIRN, CONTROLLER_PORT, Cluster, wait_for
from support.exporting import (SECURED, Contents, checksums, config_of, export_all, kafka_configs, log_files, properties_of,
                               run_export, start, start_at, target_of)
from support.reimport import import_and_start
from support.sasl import PLAIN, SCRAM
from support.tls import Certificates
from support.tokens import STANDARD


def test_export_then_import_keeps_everything(clusters, tmp_path):
    cluster = clusters(nodes=3, disks=2, start=False, **SECURED, controlled_shutdown_enable="false",
                       metadata_log_max_record_bytes_between_snapshots=2000)
    start(cluster)
    contents = Contents(cluster, tmp_path)
    cluster.nodes[1].kill()
    assert cluster.nodes[2].stop() == 0 and cluster.nodes[3].stop() == 0
    node = cluster.nodes[2]
    assert "plan files of these controllers are missing: 1, 3" in run_export(config_of(node), "--to", target_of(node), status=1)
    assert glob.glob(node.disks[0] + "/__cluster_metadata-0/*.checkpoint")
    reports = export_all(cluster)
    assert len({(report["metadata_offset"], report["metadata_epoch"]) for report in reports}) == 1
    assert [any("did not shut down cleanly" in line for line in report["differences"]) for report in reports] == [True, False, False]
    assert [marker_of(node, "data-1")["brokerEpoch"] > 0 for node in cluster.nodes.values()] == [False, True, True]
    import_and_start(cluster)
    contents.check()


def marker_of(node, directory="data"):
    with open(os.path.join(target_of(node), directory, ".kafka_cleanshutdown")) as file:
        return json.load(file)


@pytest.fixture(scope="module")
def original():
    """A stopped node that tests copy. Its export is for Kafka 4.3; test_export_44.py has what differs for 4.4."""
    cluster = start_at(Cluster(1, authorizer_class_name=STANDARD, super_users="User:ANONYMOUS"), "4.3")
    cluster.create("t", segment_bytes=300, compression_type="none", write_caching="false")
    kcat(cluster, "-P", "-t", "t", "-X", "acks=all", "-X", "batch.num.messages=1", text="".join("%d\n" % i for i in range(10)))
    cluster.cairn("config", "set", "log.scrub.on.read=all", "log.retention.ms=86400000", "--all-brokers")
    cluster.cairn("acl", "add", "bob", "read", "--topic", "t", "--host", "10.1.0.0/16", "--host", "::1")
    assert cluster.nodes[1].stop() == 0
    yield cluster.nodes[1]
    cluster.end(False)


@pytest.fixture
def node(original, clusters):
    node = clusters(nodes=1, start=False, **original.cluster.settings).nodes[1]
    node.host = original.host
    shutil.copytree(original.directory, node.directory)
    node.configure()
    return node


def export(node, *more, status=0, **how):
    return run_export(config_of(node), "--to", target_of(node), *more, status=status, **how)


def names_below(directory):
    return {name.lstrip("0123456789") for _, directories, files in os.walk(directory) for name in directories + files}


def test_kafka_gets_only_files_and_directories_that_it_knows(node):
    data = node.disks[0]
    for name in "t-0.%s-stray", "t-0.%s-future", "t-0.%s-delete", "backup-%s", "t-00%.0s", "t-1%.0s":
        shutil.copytree(os.path.join(data, "t-0"), os.path.join(data, name % ("0" * 32)))
    with open(os.path.join(data, "t-0", "notes.log"), "w") as file:
        file.write("Kafka would take this for a segment")
    before = checksums(node.directory)
    assert "Dry run" in export(node, "--dry-run") and checksums(node.directory) == before
    said = export(node)
    assert said.count("is not carried") == 5 and "kafka-server-start.sh " + target_of(node) in said
    assert names_below(target_of(node)) == {
        "server.properties", ".cairn-export", "data", "meta.properties", ".kafka_cleanshutdown", "recovery-point-offset-checkpoint",
        "log-start-offset-checkpoint", "replication-offset-checkpoint", "cleaner-offset-checkpoint", "__cluster_metadata-0",
        "-0000000001.checkpoint", "quorum-state", "t-0", "partition.metadata", "leader-epoch-checkpoint", ".log", ".index", ".timeindex", ".snapshot"}
    with open(os.path.join(target_of(node), "data", "replication-offset-checkpoint")) as file:
        assert file.read() == "0\n1\nt 0 10\n"


def test_what_kafka_rejects_is_left_out_and_listed(node):
    said = export(node)
    for line in ("config segment.bytes of topic t is left out", "config log.scrub.on.read of all brokers is left out",
                 "config write.caching of topic t is left out", "Kafka acknowledges records before it flushes them",
                 "admin.listeners is left out", "from 10.1.0.0/16 allows nothing"):
        assert line in said
    import_and_start(node.cluster)
    configs = node.cluster.cairn("kafka-configs", "--describe", "--entity-type", "topics", "--entity-name", "t")
    assert "compression.type=uncompressed" in configs and "segment.bytes" not in configs
    assert {row["host"] for row in node.cluster.ask("acl", "list")} == {"0:0:0:0:0:0:0:1"}  # The import leaves out the subnet.


def test_only_configs_that_kafka_reads_are_written(clusters):
    """A config that is added to Cairn has to be added to export_configs.c."""
    theirs = kafka_configs()
    theirs |= {"super.users", "allow.everyone.if.no.acl.found", "leader.replication.throttled.rate",  # Read without a definition.
               "follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second"}
    rows = json.loads(subprocess.check_output([CAIRN, "config", "explain", "-o", "json"]))
    own = {row["name"]: row.get("default") or "" for row in rows if row["of"] == "brokers" and row["name"] not in theirs}
    node = clusters(nodes=1).nodes[1]
    assert node.stop() == 0
    node.configure(**own)
    said = export(node, "-o", "json")  # The text has only the first of the differences.
    assert [name for name in properties_of(target_of(node)) if name not in theirs] == []
    assert [name for name in own if name + " is left out" not in said] == ["cluster.id"]


def test_the_new_file_has_what_kafka_requires_and_no_resolved_secret(node, tmp_path):
    stores = Certificates(tmp_path, node.cluster)
    (tmp_path / "secrets").write_text("key=never written\n")
    reference = "${file:%s:key}" % (tmp_path / "secrets")
    node.configure(listeners="plaintext://%s,SASL_SSL://%s:9094,CONTROLLER://0.0.0.0:9093" % (node.address, node.host), process_roles="",
                   config_providers="file", config_providers_file_class="org.apache.kafka.common.config.provider.FileConfigProvider",
                   delegation_token_secret_key=reference, sasl_enabled_mechanisms="plain,SCRAM-SHA-256",
                   sasl_jaas_config=PLAIN + 'user_a="b";', ssl_keystore_location=stores["server.pem"], num_partitions="",
                   broker_rack="Zürich 🏔", background_threads=0, group_share_session_timeout_ms=6000)
    export(node, "--override", "log.retention.hours=1", environment={"KAFKA_NUM_IO_THREADS": "2"})
    written = properties_of(target_of(node))
    expected = {
        "process.roles": "broker,controller", "controller.listener.names": "CONTROLLER", "inter.broker.listener.name": "PLAINTEXT",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL",
        "advertised.listeners": "PLAINTEXT://%s,SASL_SSL://%s:9094,CONTROLLER://%s:9093" % (node.address, node.host, node.host),
        "controller.quorum.bootstrap.servers": "%s:%d" % (node.host, CONTROLLER_PORT), "controller.quorum.voters": None,
        "log.dirs": os.path.join(target_of(node), "data"), "offsets.topic.num.partitions": "50", "offsets.topic.replication.factor": "1",
        "transaction.state.log.min.isr": "1", "delegation.token.secret.key": reference, "ssl.keystore.type": "PEM",
        "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
        "listener.name.sasl_ssl.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
        "listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config": SCRAM + 'user_a="b";', "broker.rack": r"Z\u00fcrich \ud83c\udfd4",
        "num.partitions": None, "background.threads": None, "admin.listeners": None, "log.retention.hours": "1", "num.io.threads": "2",
        "group.share.min.session.timeout.ms": "6000"}
    assert {key: written.get(key) for key in expected} == expected
    assert os.stat(os.path.join(target_of(node), "server.properties")).st_mode & 0o077 == 0
    with open(config_of(node)) as file:
        piped = subprocess.run([CAIRN, "export", "/dev/stdin", "--to", target_of(node)], input=file.read(), capture_output=True, text=True)
    assert piped.returncode == 1 and "Name the regular file" in piped.stderr


def damage(path, position):
    with open(path, "r+b") as file:
        file.seek(position)
        file.write(b"\xff\xff\xff\xff")


def test_a_torn_write_is_cut_and_a_wrong_index_is_rebuilt(node):
    segments = log_files(node.disks[0], "t-0")
    expected = [checksums(node.disks[0])[path][0] for path in (segments[0][:-3] + "timeindex", segments[-1])]
    damage(segments[0][:-3] + "timeindex", 2)
    os.remove(os.path.join(node.disks[0], ".kafka_cleanshutdown"))
    for path in segments[-1], log_files(node.disks[0], "__cluster_metadata-0")[-1]:
        with open(path, "ab") as file:
            file.write(b"half a batch")
    for _ in range(2):  # An export can be repeated.
        export(node)
        copies = log_files(target_of(node), "t-0")
        assert [checksums(target_of(node))[path][0] for path in (copies[0][:-3] + "timeindex", copies[-1])] == expected
        assert marker_of(node)["brokerEpoch"] == -1


def test_a_replica_that_has_lost_flushed_records_is_refused(node):
    os.truncate(log_files(node.disks[0], "t-0")[-1], 0)
    assert "t-0 is corrupt" in export(node, status=1)
    assert not {"server.properties", "meta.properties"} & names_below(target_of(node))
    shutil.rmtree(os.path.join(node.disks[0], "t-0"))
    assert "replica t-0 is in none of the log directories" in export(node)
    assert marker_of(node)["brokerEpoch"] == -1


def test_corrupt_metadata_is_refused(node):
    damage(log_files(node.disks[0], "__cluster_metadata-0")[-1], 600)
    assert "but was flushed up to" in export(node, status=1) and not os.path.exists(target_of(node))


def test_a_plan_file_from_before_the_last_run_is_refused(node, tmp_path):
    run_export(config_of(node), "--plan", tmp_path / "plan")
    node.cluster.start().create("later")
    assert node.stop() == 0
    assert "Cairn has run since they were written" in export(node, "--plan", tmp_path / "plan", status=1)


def test_a_running_node_and_what_kafka_would_not_enforce_are_refused(node):
    node.start()
    node.cluster.wait_ready()
    assert "Cairn is running" in export(node, status=1)
    node.cluster.cairn("acl", "add", "bob", "write", "--topic", "t", "--host", "10.2.0.0/16", "--deny")
    assert node.stop() == 0
    node.configure(listener_security_protocol_map="PLAINTEXT:SASL_PLAINTEXT", inter_broker_listener_name="PLAINTEXT",
                   sasl_enabled_mechanisms="SCRAM-SHA-256", sasl_mechanism_inter_broker_protocol="SCRAM-SHA-256",
                   sasl_jaas_config=SCRAM + 'username="node" password="secret";')
    said = export(node, status=1)
    assert "from 10.2.0.0/16 would deny nothing" in said and "as node, a user without a stored SCRAM-SHA-256 credential" in said
    assert "secret" not in said and not os.path.exists(target_of(node))


def test_directories_that_are_in_use_are_not_overwritten(node):
    assert "never changes" in run_export(config_of(node), "--to", os.path.join(node.disks[0], "inside"), status=1)
    export(node)
    assert "is a directory of Apache Kafka" in run_export(os.path.join(target_of(node), "server.properties"), "--dry-run", status=1)
    os.remove(os.path.join(target_of(node), "data", ".kafka_cleanshutdown"))  # As Kafka does when it starts.
    before = checksums(target_of(node))
    assert "has been used by Kafka" in export(node, status=1) and checksums(target_of(node)) == before


def test_a_topic_is_exported_only_once_it_is_promoted(node, clusters):
    source = clusters(nodes=1)
    source.create("copied")
    kcat(source, "-P", "-t", "copied", "-X", "enable.idempotence=true", text="a\n")
    cluster = node.cluster.start()
    cluster.cairn("mirror", "create", "old", "--source", source.bootstrap, "--topics", "copied")
    wait_for(lambda: cluster.run("consume", "copied", "--until-end").stdout == "a\n", "the copy")
    assert node.stop() == 0
    assert "topic copied is still mirrored" in export(node, status=1)
    cluster.start().cairn("mirror", "promote", "old")
    assert node.stop() == 0
    assert "mirror old is not carried" in export(node)
    import_and_start(cluster)
    assert len(cluster.cairn("kafka-transactions", "describe-producers", "--topic", "copied", "--partition", 0).splitlines()) == 1
    kcat(cluster, "-P", "-t", "copied", "-X", "enable.idempotence=true", text="b\n")
    assert lines_of(cluster, "copied", "%o %s") == ["0 a", "1 b"]
