"""Apache Kafka starts on what `cairn export` wrote, and goes on where Cairn stopped."""
import os
import subprocess
import warnings

import pytest
from jvm import BUILT, FLAGS, class_path
from only_long import ONLY_LONG
from support.clients import kcat, lines_of
from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, wait_for
from support.exporting import SECURED, Contents, config_of, export_all, properties_of, run_export, start, target_of
from support.sasl import guarded  # noqa: F401
from support.tokens import Person
from transcript import RECORD

pytestmark = [ONLY_LONG, pytest.mark.skipif(RECORD, reason="needs no referee")]


def start_kafka(cluster, brokers=None, path=None):
    """On the same addresses, and with nothing but the file that the export wrote."""
    for node in cluster.nodes.values():
        node.launch(["java", *FLAGS, "-cp", path or class_path(hosted=False), "kafka.Kafka", os.path.join(target_of(node), "server.properties")])
    for node in brokers or cluster.nodes.values():
        wait_for(node.answers, "Kafka's node %d" % node.id)
    cluster.cairn("ready", "--wait", GUARD_S, "--brokers", len(brokers or cluster.nodes))


def kafka_errors(cluster):
    """A slow JVM gives up its controller's first registration before sending it, and repeats it."""
    errors = [line for node in cluster.nodes.values() for line in node.log().splitlines() if "] ERROR " in line]
    unsent = [line for line in errors if "RegistrationResponseHandler: channel manager timed out before sending" in line]
    if unsent:
        warnings.warn("Kafka repeated %d controller registrations" % len(unsent), stacklevel=1)
    return [line for line in errors if line not in unsent] if len(unsent) <= len(cluster.nodes) else errors


def counts(cluster):
    out = kcat(cluster, "-C", "-t", "counts", "-e", "-q", "-f", "%k %s\n", "-X", "isolation.level=read_committed")
    return dict(map(str.split, out.splitlines()))


def use_groups(jvm, cluster, word, count):
    """A consumer, a share and a streams group each read one more record, and so none that they have read before."""
    kcat(cluster, "-P", "-t", "lines", "-X", "acks=all", text=word + " again\n")
    read = ["--bootstrap-server", cluster.bootstrap, "--topic", "lines", "--max-messages", 1, "--group"]
    assert jvm.run("org.apache.kafka.tools.consumer.ConsoleConsumer", *read, "modern", "--from-beginning",
                   "--command-property", "group.protocol=consumer") == word + " again\n"
    assert jvm.run("org.apache.kafka.tools.consumer.ConsoleShareConsumer", *read, "queue") == word + " again\n"
    streams = jvm.start("Streams", "words", cluster.bootstrap, "lines", "counts", os.path.join(cluster.directory, "streams"),
                        "group.protocol=streams")
    wait_for(lambda: streams.status is not None or counts(cluster).get(word), "the streams group")
    streams.stop()
    streams.wait()
    assert counts(cluster)["again"] == str(count)


def test_one_node(clusters, jvm, tmp_path):
    """Its file has what Cairn needs and no more: no roles, no quorum, no JAAS line, and values that Kafka rejects."""
    cluster = clusters(nodes=1, start=False, **SECURED, process_roles="", controller_quorum_voters="", compression_type="none",
                       group_streams_initial_rebalance_delay_ms=0, group_consumer_heartbeat_interval_ms=500,
                       group_share_heartbeat_interval_ms=500, group_streams_heartbeat_interval_ms=500, queued_max_request_bytes=1 << 26)
    start(cluster)
    contents = Contents(cluster, tmp_path)
    for topic in "lines", "counts":
        cluster.create(topic)
    use_groups(jvm, cluster, "before", 1)
    groups = sorted((row["group"], row["type"]) for row in cluster.ask("group", "list"))
    assert cluster.nodes[1].stop() == 0
    export_all(cluster)
    start_kafka(cluster)
    contents.check()
    assert sorted((row["group"], row["type"]) for row in cluster.ask("group", "list")) == groups
    use_groups(jvm, cluster, "after", 2)
    assert not kafka_errors(cluster)


def test_three_nodes_with_two_disks_of_which_one_was_killed(clusters, tmp_path):
    cluster = clusters(nodes=3, disks=2, start=False, **SECURED)
    start(cluster)
    contents = Contents(cluster, tmp_path)
    cluster.nodes[1].kill()
    assert cluster.nodes[2].stop() == 0 and cluster.nodes[3].stop() == 0
    export_all(cluster)
    start_kafka(cluster)
    contents.check()
    assert sorted(row["node"] for row in cluster.quorum() if row["role"] != "observer") == [1, 2, 3]


@pytest.mark.parametrize("release, kafka", [("3.6", "jars"), ("4.3", "kafka43"), ("4.3", "jars"), ("4.4", "jars")])
def test_a_controller_apart_and_a_broker_that_were_killed(clusters, release, kafka):
    """Below 3.9 the voters are in the file, and the records have older versions. `kafka` is the folder of its jars."""
    cluster = clusters(nodes=2, start=False, default_replication_factor=1, controller_listener_names="QUORUM")
    broker, controller = cluster.nodes.values()
    cluster.settings["controller.quorum.voters"] = "2@%s:%d" % (controller.host, CONTROLLER_PORT)
    for node, role, listener in (broker, "broker", "PLAINTEXT://" + broker.address), \
                                (controller, "controller", "QUORUM://%s:%d" % (controller.host, CONTROLLER_PORT)):
        command = node.configure(process_roles=role, listeners=listener)
        subprocess.run([CAIRN, "kafka-storage", "format", "-c", config_of(node), "-t", "q1Sh-9_ISia_zwGINzRvyQ", "-r", release],
                       check=True, stdout=subprocess.DEVNULL)
        node.launch(command)
    cluster.cairn("ready", "--wait", GUARD_S)
    cluster.create("t")
    kcat(cluster, "-P", "-t", "t", "-X", "acks=all", text="a\nb\n")
    controller.kill()
    broker.kill()
    export_all(cluster, controllers=[controller])
    assert ("controller.quorum.voters" in properties_of(target_of(broker))) == (release == "3.6")
    start_kafka(cluster, brokers=[broker], path=os.path.join(BUILT, kafka, "*"))
    kcat(cluster, "-P", "-t", "t", "-X", "acks=all", text="c\n")
    assert lines_of(cluster, "t", "%o %s") == ["0 a", "1 b", "2 c"]
    assert "FinalizedVersionLevel: " + release in cluster.cairn("kafka-features", "describe")


def test_tls_and_sasl_between_the_nodes_and_no_second_export_over_kafkas_records(guarded, tmp_path):  # noqa: F811
    """PEM stores without a type, and one JAAS line for all SCRAM mechanisms: Kafka takes neither as it is."""
    cluster = guarded(security="SASL_SSL")
    node = cluster.nodes[1]
    cluster.cairn("user", "add", "node", "--mechanism", "SCRAM-SHA-512", text="n\n")
    cluster.create("t")
    assert node.stop() == 0
    export_all(cluster)
    start_kafka(cluster)
    for user in ("alice", "a", "PLAIN"), ("node", "n", "SCRAM-SHA-512"):
        person = Person(cluster, tmp_path, *user)
        person.path.write_text(person.path.read_text().replace("SASL_PLAINTEXT", "SASL_SSL") +
                               "ssl.truststore.location=%s\n" % cluster.certificates["ca.crt"])
        assert [row["topic"] for row in person.rows("topic", "list")] == ["t"]
    kcat(cluster, "-P", "-t", "t", "-X", "acks=all", text="a\n")
    assert lines_of(cluster, "t", "%s") == ["a"] and not kafka_errors(cluster)
    assert node.stop() in (0, 143)
    assert "has been used by Kafka" in run_export(config_of(node), "--to", target_of(node), status=1)
