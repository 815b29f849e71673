"""Cairn under the names of Kafka's commands. tests/interop/test_names.py compares all that they print with Kafka's."""
import itertools
import json
import os
import re
import struct
import subprocess

import pytest
from confluent_kafka import Producer

from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, ROOT, Cluster, wait_for


@pytest.fixture(scope="module")
def on():
    """One node for all of them."""
    cluster = Cluster(1).start()
    yield cluster
    cluster.end(False)


def test_links_are_names(on, tmp_path):
    subprocess.run(["make", "-s", "install", "DESTDIR=%s" % tmp_path, "MODE=" + CAIRN.split(os.sep)[-2]], cwd=ROOT, check=True,
                   stdout=subprocess.DEVNULL)
    folder = tmp_path / "usr/local/bin"
    assert os.readlink(folder / "kafka-topics.sh") == "cairn"
    for name in "kafka-topics", "kafka-topics.sh":
        done = subprocess.run([folder / name, "--version"], capture_output=True, text=True)
        assert (done.returncode, done.stdout) == (0, "4.4.0\n")
    assert on.run("kafka-no-such-tool").returncode == 2


def test_topics(on):
    assert on.cairn("kafka-topics", "--create", "--topic", "t", "--partitions=2", "--config", "retention.ms=1000") == "Created topic t.\n"
    assert "already exists" in on.run("kafka-topics", "--create", "--topic", "t").stdout
    assert on.cairn("kafka-topics", "--list") == "t\n"
    said = on.cairn("kafka-topics", "--describe", "--topic", "t").splitlines()
    assert said[0].startswith("Topic: t\tTopicId: ") and said[0].endswith("\tPartitionCount: 2\tReplicationFactor: 1\tConfigs: min.insync.replicas=1,retention.ms=1000")
    assert said[1:] == ["\tTopic: t\tPartition: %d\tLeader: 1\tReplicas: 1\tIsr: 1\tElr: \tLastKnownElr: " % p for p in (0, 1)]
    assert on.cairn("kafka-topics", "--delete", "--topic", "t") == ""


def test_console(on):
    show = ["--formatter-property", "print.key=true", "--formatter-property", "print.headers=true"]
    on.cairn("kafka-topics", "--create", "--topic", "c")
    on.cairn("kafka-console-producer", "--topic", "c", "--reader-property", "parse.key=true", "--reader-property", "parse.headers=true",
             text="a:1,b:2\tk\tv\na:3\t\tw\n")
    done = on.run("kafka-console-consumer", "--topic", "c", "--from-beginning", "--max-messages", 2, *show)
    assert (done.stdout, done.stderr) == ("a:1,b:2\tk\tv\na:3\t\tw\n", "Processed a total of 2 messages\n")
    group = ["kafka-console-consumer", "--topic", "c", "--group", "g", "--from-beginning", "--max-messages", 1]
    assert [on.cairn(*group) for _ in range(2)] == ["v\n", "w\n"]
    assert "line number 1" in on.cairn("kafka-console-producer", "--topic", "c", "--reader-property", "parse.key=true", text="x\n", status=1)
    assert on.cairn("kafka-console-consumer", "--topic", "c", "--timeout-ms", 50) == ""


def test_what_was_taken_back_is_not_read(on):
    """A transaction was aborted between two that were committed."""
    on.cairn("kafka-topics", "--create", "--topic", "taken")
    producer = Producer({"bootstrap.servers": on.bootstrap, "transactional.id": "t"})
    producer.init_transactions()
    for value in "a", "b", "c":
        producer.begin_transaction()
        producer.produce("taken", value)
        producer.flush()
        (producer.abort_transaction if value == "b" else producer.commit_transaction)()
    read = ["kafka-console-consumer", "--topic", "taken", "--from-beginning"]
    assert on.cairn(*read, "--max-messages", 3) == "a\nb\nc\n"
    assert on.cairn(*read, "--max-messages", 2, "--isolation-level", "read_committed") == "a\nc\n"


def test_consumer_groups(on):
    on.cairn("kafka-topics", "--create", "--topic", "read")
    on.cairn("kafka-console-producer", "--topic", "read", text="a\nb\nc\n")
    on.cairn("kafka-console-consumer", "--topic", "read", "--group", "readers", "--from-beginning", "--max-messages", 2)
    groups = ["kafka-consumer-groups", "--group", "readers"]
    row = on.cairn(*groups, "--describe").splitlines()[-1].split()
    assert row == ["readers", "read", "0", "2", "3", "1", "-", "-", "-"]
    assert on.cairn(*groups, "--reset-offsets", "--all-topics", "--shift-by", -1, "--export", "--dry-run") == "read,0,1\n\n"
    assert on.cairn(*groups, "--reset-offsets", "--topic", "read:0", "--to-latest", "--execute").split()[-4:] == ["readers", "read", "0", "3"]
    assert "Empty" in on.cairn("kafka-consumer-groups", "--list", "--state")
    assert on.cairn(*groups, "--delete") == "Deletion of requested consumer groups ('readers') was successful.\n"
    assert "GroupIdNotFoundException" in on.cairn(*groups, "--describe")  # Kafka's command succeeds as well.


def test_configs(on):
    on.cairn("kafka-topics", "--create", "--topic", "set")
    topic = ["kafka-configs", "--entity-type", "topics", "--entity-name", "set"]
    assert on.cairn(*topic, "--alter", "--add-config", "retention.ms=5,cleanup.policy=[compact,delete]") == "Completed updating config for topic set.\n"
    said = on.cairn(*topic, "--describe").splitlines()
    assert said[0] == "Dynamic configs for topic set are:" and said[1].startswith("  cleanup.policy=compact,delete sensitive=false synonyms={DYNAMIC_TOPIC")
    on.cairn(*topic, "--alter", "--delete-config", "retention.ms,cleanup.policy")
    assert on.cairn(*topic, "--describe") == said[0] + "\n"
    on.cairn("kafka-configs", "--alter", "--client", "c", "--add-config", "producer_byte_rate=1024")
    assert on.cairn("kafka-configs", "--describe", "--client", "c") == "Quota configs for client-id 'c' are producer_byte_rate=1024.0\n"


def test_partitions(on, tmp_path):
    on.cairn("kafka-topics", "--create", "--topic", "parts", "--partitions", 2)
    on.cairn("kafka-console-producer", "--topic", "parts", "--sync", text="a\nb\nc\n")
    ends = dict(line.rsplit(":", 1) for line in on.cairn("kafka-get-offsets", "--topic", "parts").splitlines())
    assert sorted(ends) == ["parts:0", "parts:1"] and sum(map(int, ends.values())) == 3
    plan = tmp_path / "plan.json"
    plan.write_text(json.dumps({"partitions": [{"topic": "parts", "partition": p, "offset": -1} for p in (0, 1)]}))
    said = on.cairn("kafka-delete-records", "--offset-json-file", plan).splitlines()
    assert said[2:] == ["partition: parts-%d\tlow_watermark: %s" % (p, ends["parts:%d" % p]) for p in (0, 1)]
    assert on.cairn("kafka-get-offsets", "--topic", "parts", "--time", "earliest") == on.cairn("kafka-get-offsets", "--topic", "parts")
    led = ["kafka-leader-election", "--election-type", "preferred", "--topic", "parts", "--partition"]
    assert on.cairn(*led, 0) == "Valid replica already elected for partitions parts-0\n"
    assert on.cairn(*led, 7, status=1) == "1 replica(s) could not be elected\n"
    dirs = json.loads(on.cairn("kafka-log-dirs", "--describe", "--topic-list", "parts").splitlines()[2])
    assert [found["partition"] for found in dirs["brokers"][0]["logDirs"][0]["partitions"]] == ["parts-0", "parts-1"]


def test_reassign_partitions(on, tmp_path):
    """One node has no other place: the proposal is what there is."""
    on.cairn("kafka-topics", "--create", "--topic", "stay", "--partitions", 2)
    (tmp_path / "topics").write_text('{"topics":[{"topic":"stay"}],"version":1}')
    said = on.cairn("kafka-reassign-partitions", "--generate", "--topics-to-move-json-file", tmp_path / "topics", "--broker-list", 1).splitlines()
    plan = json.loads(said[-1])
    assert [(part["partition"], part["replicas"], part["log_dirs"]) for part in plan["partitions"]] == [(0, [1], ["any"]), (1, [1], ["any"])]
    (tmp_path / "plan").write_text(said[-1])
    done = on.cairn("kafka-reassign-partitions", "--execute", "--reassignment-json-file", tmp_path / "plan")
    assert done.endswith("\nSuccessfully started partition reassignments for stay-0,stay-1\n")
    said = on.cairn("kafka-reassign-partitions", "--verify", "--reassignment-json-file", tmp_path / "plan")
    assert "Reassignment of partition stay-1 is completed.\n" in said


def test_the_cluster(on):
    assert on.cairn("kafka-cluster", "cluster-id").startswith("Cluster ID: ")
    assert on.cairn("kafka-cluster", "list-endpoints").splitlines()[1].split() == ["1", on.nodes[1].host, "9092", "null", "unfenced", "broker"]
    assert on.cairn("kafka-metadata-quorum", "describe", "--status").splitlines()[1] == "LeaderId:               1"
    controller = "%s:%d" % (on.nodes[1].host, CONTROLLER_PORT)
    said = subprocess.check_output([CAIRN, "kafka-metadata-quorum", "--bootstrap-controller", controller, "describe", "--status"], text=True)
    assert said.splitlines()[1] == "LeaderId:               1"
    assert on.cairn("kafka-metadata-quorum", "describe", "--replication").splitlines()[1].split()[-1] == "Leader"
    assert re.search(r"Feature: transaction.version .*FinalizedVersionLevel: 2 ", on.cairn("kafka-features", "describe"))
    assert "\n\tMetadata(3): 0 to 13 [usable: 13],\n" in on.cairn("kafka-broker-api-versions")


def test_transactions(on):
    on.cairn("kafka-topics", "--create", "--topic", "open")
    producer = Producer({"bootstrap.servers": on.bootstrap, "transactional.id": "hangs"})
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce("open", "x")
    producer.flush()
    described = ["kafka-transactions", "describe", "--transactional-id", "hangs"]
    assert on.cairn(*described).splitlines()[1].split()[4::4] == ["Ongoing", "open-0"]
    on.cairn("kafka-transactions", "forceTerminateTransaction", "--transactionalId", "hangs")
    assert on.cairn(*described).splitlines()[1].split()[4] == "Empty"


def test_load_generators(on):
    on.cairn("kafka-topics", "--create", "--topic", "load", "--partitions", 3)
    said = on.cairn("kafka-producer-perf-test", "--topic", "load", "--num-records", 30000, "--record-size", 100, "--throughput", -1,
                    "--command-property", "acks=all", "compression.type=lz4", "--warmup-records", 10000).splitlines()
    assert re.match(r"30000 records sent, [\d.]+ records/sec \([\d.]+ MB/sec\), .* ms 99\.9th\.$", said[-2])
    assert said[-1].startswith("20000 steady state records sent, ")
    said = on.cairn("kafka-consumer-perf-test", "--topic", "load", "--num-records", 30000, "--hide-header")
    assert said.split(", ")[2:5:2] == ["2.8610", "30000"]
    assert "WARNING" in on.cairn("kafka-consumer-perf-test", "--topic", "load", "--num-records", 30001, "--timeout", 100)
    on.cairn("kafka-producer-perf-test", "--topic", "load", "--num-records", 300, "--record-size", 1, "--throughput", 3000, "--transactional-id", "load",
             "--transaction-duration-ms", 10)
    read = on.cairn("kafka-console-consumer", "--topic", "load", "--from-beginning", "--isolation-level", "read_committed", "--max-messages", 30300)
    ends = on.cairn("kafka-get-offsets", "--topic", "load").split()
    assert read.count("\n") == 30300 and sum(int(end.split(":")[2]) for end in ends) > 30300  # Each commit leaves a marker.


def test_records_travel(on):
    said = on.cairn("kafka-e2e-latency", "--topic", "far", "--num-records", 20, "--producer-acks", "all", "--record-size", 100,
                    "--record-key-size", 5, "--num-headers", 2, "--record-header-key-size", 3, "--record-header-size", -1).splitlines()
    assert said[0].startswith('Topic "far" does not exist.') and said[1].startswith("0\t"), said
    assert re.fullmatch(r"Avg latency: [\d.]+ ms", said[2]) and re.fullmatch(r"Percentiles: 50th = \d+, 99th = \d+, 99.9th = \d+", said[3]), said
    assert on.cairn("kafka-get-offsets", "--topic", "far") == "far:0:20\n"
    assert "'1' or 'all'" in on.run("kafka-e2e-latency", "--topic", "far", "--num-records", 1, "--producer-acks", 0, "--record-size", 1).stderr


def test_groups_of_all_kinds(on):
    on.cairn("kafka-topics", "--create", "--topic", "several")
    on.cairn("kafka-console-producer", "--topic", "several", text="a\n")
    on.cairn("kafka-configs", "--alter", "--group", "lent", "--add-config", "share.auto.offset.reset=earliest")
    on.cairn("kafka-console-consumer", "--topic", "several", "--group", "old", "--from-beginning", "--max-messages", 1)
    on.cairn("kafka-console-share-consumer", "--topic", "several", "--group", "lent", "--max-messages", 1)

    def named(*which):
        return {tuple(line.split()) for line in on.cairn("kafka-groups", "--list", *which).splitlines()[1:]}

    lent, old = ("lent", "Share", "share"), ("old", "Consumer", "consumer")
    assert {lent, old} <= named()
    assert lent in named("--share") and old not in named("--share") and named("--share") == named("--group-type", "share")
    assert old in named("--consumer") and lent not in named("--group-type", "Consumer") and named("--streams") == set()


def test_metrics_of_clients(on):
    name = on.cairn("kafka-client-metrics", "--alter", "--generate-name", "--interval", 1000, "--metrics", "a.,b.").split()[-1][:-1]
    assert on.cairn("kafka-client-metrics", "--list") == name + "\n"
    assert set(on.cairn("kafka-client-metrics", "--describe").splitlines()[1:]) == {"  interval.ms=1000", "  metrics=a.,b.", "  match="}
    assert "between 100 and" in on.run("kafka-client-metrics", "--alter", "--name", name, "--interval", 1).stdout
    on.cairn("kafka-client-metrics", "--alter", "--name", name, "--interval", "")
    assert "  interval.ms=300000" in on.cairn("kafka-client-metrics", "--describe", "--name", name)
    on.cairn("kafka-client-metrics", "--delete", "--name", name)
    assert on.cairn("kafka-client-metrics", "--list") == "\n"


def test_dump_log(on):
    on.cairn("kafka-topics", "--create", "--topic", "dumped")
    on.cairn("kafka-console-producer", "--topic", "dumped", text="a\nb\n")
    path = on.nodes[1].directory + "/data/dumped-0/00000000000000000000"
    said = subprocess.run([CAIRN, "kafka-dump-log", "--print-data-log", "--files", path + ".log"], capture_output=True, text=True, check=True)
    lines = said.stdout.splitlines()
    assert lines[:2] == ["Dumping " + path + ".log", "Log starting offset: 0"] and " isvalid: true" in lines[2]
    assert [line.split()[-1] for line in lines[3:]] == ["a", "b"]


def test_dump_log_shows_the_metadata(on):
    on.cairn("kafka-topics", "--create", "--topic", "decoded", "--replica-assignment", "1")
    topic_id = re.search(r"TopicId: (\S+)", on.cairn("kafka-topics", "--describe", "--topic", "decoded"))[1]
    path = on.controller().disks[0] + "/__cluster_metadata-0/00000000000000000000.log"
    said = subprocess.run([CAIRN, "kafka-dump-log", "--cluster-metadata-decoder", "--files", path], capture_output=True, text=True, check=True).stdout
    records = [json.loads(text) for text in re.findall(" payload: (.*)", said)]
    assert {"topic": {"id": topic_id, "name": "decoded"}} in records
    assert next(each["partition"] for each in records if each.get("partition", {}).get("topic_id") == topic_id)["replicas"] == [1]
    assert {each["broker"]["endpoints"][0]["host"] for each in records if "broker" in each} == {node.host for node in on.nodes.values()}
    assert ' LeaderChange: {"version":' in said


def test_storage(tmp_path):
    """A cluster begins as its directory was formatted."""
    from support.cluster import Cluster

    cluster = Cluster(1)
    node = cluster.nodes[1]
    os.makedirs(node.directory)
    (tmp_path / "node").write_text("node.id=1\nlisteners=PLAINTEXT://:1,CONTROLLER://:2\ncontroller.quorum.voters=1@localhost:1\nlog.dirs=%s\n" % node.disks[0])

    def storage(*arguments):
        return subprocess.run([CAIRN, "kafka-storage", *arguments, "-c", tmp_path / "node"], capture_output=True, text=True)

    missing, formatted, again, found = storage("info"), storage("format", "-t", "mine", "-r", "4.0"), storage("format", "-t", "mine"), storage("info")
    assert storage("format").stderr.endswith("kafka-storage: error: argument --cluster-id/-t is required\n")
    assert missing.returncode == 1 and missing.stdout == "Found problem:\n  %s does not exist\n\n" % node.disks[0]
    assert formatted.returncode == 0 and formatted.stdout.splitlines()[1] == "Formatting metadata directory %s with metadata.version 4.0-IV3." % node.disks[0]
    assert again.returncode == 1 and "already formatted" in again.stderr
    assert found.returncode == 0 and "{cluster.id=mine, directory.id=" in found.stdout
    cluster.start()
    assert cluster.cairn("kafka-cluster", "cluster-id") == "Cluster ID: mine\n"
    assert "FinalizedVersionLevel: 4.0-IV3" in cluster.cairn("kafka-features", "describe")
    cluster.end(False)


def test_a_wrong_command_line_is_said(on):
    done = on.run("kafka-topics", "--what")
    assert done.returncode == 1 and done.stderr.startswith("what is not a recognized option\n") and not done.stdout


def test_formatters_print_what_coordinators_know(on):
    on.cairn("kafka-topics", "--create", "--topic", "known")
    on.cairn("produce", "known", text="a\nb\n")
    on.cairn("consume", "known", "--group", "knows", "--until-end")

    def told():
        """Nothing, if it takes longer until the first record comes than the command waits."""
        said = on.cairn("kafka-console-consumer", "--topic", "__consumer_offsets", "--from-beginning", "--timeout-ms", 500,
                        "--formatter", "org.apache.kafka.tools.consumer.OffsetsMessageFormatter")
        return [record for record in json.loads("[%s]" % said.replace("}{", "},{")) if record["key"]["data"]["group"] == "knows"]

    records = wait_for(told, "its commits")
    assert records[-1]["key"] == {"type": 1, "data": {"group": "knows", "topic": "known", "partition": 0}}
    assert records[-1]["value"]["data"]["offset"] == 2 and len(records[-1]["value"]["data"]["topicId"]) == 22


def test_replicas_that_differ_are_found(clusters):
    cluster = clusters()
    cluster.cairn("kafka-topics", "--create", "--topic", "twins", "--replica-assignment", "1:2:3")
    cluster.cairn("kafka-console-producer", "--topic", "twins", text="a\n")
    path = os.path.join(cluster.nodes[3].disks[0], "twins-0", "0" * 20 + ".log")
    wait_for(lambda: os.path.getsize(path), "the copy")
    with open(path, "r+b") as file:
        file.seek(17)
        file.write(struct.pack(">I", 12345))
    command = ["timeout", str(GUARD_S), CAIRN, "kafka-replica-verification", "--fetch-size", "1000", "--broker-list", cluster.bootstrap, "--time", "-2", "--max-wait-ms", "50", "--report-interval-ms", "0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as verifier:
        said = list(itertools.takewhile(lambda line: "max lag is 0 for partition twins-0 at offset 1 " not in line, verifier.stdout))
        verifier.terminate()
    complaints = [line for line in said if "unmatched" in line]
    assert len(complaints) == 1 and re.search(r"twins-0 has unmatched checksum at offset 0; .* replica 3's checksum 12345$", complaints[0]), said
