"""The same command lines, once by Kafka's tool and once by ours: not a character may differ.

What changes a cluster is compared in test_tools.py and test_effects.py, each on a cluster of its own.
"""
import json
import os
import re
import shutil

import pytest

import names
from support.clients import kcat
from support.cluster import CONTROLLER_PORT, PATIENT, Cluster, wait_for
from support.interop_names import said, same, same_dump
from transcript import TOOLS


@pytest.fixture(scope="module")
def cluster():
    cluster = Cluster(**PATIENT).start()
    for topic, assignment in ("one", "1:2:3"), ("two", "2:3:1,3:1:2"), ("t.three", "3:1,1:2"):
        cluster.cairn("kafka-topics", "--create", "--topic", topic, "--replica-assignment", assignment, "--config", "retention.ms=-1")
    kcat(cluster, "-P", "-t", "two", "-p", 0, "-X", "acks=all", text="a\nb\n")
    yield cluster
    cluster.end(False)


@pytest.mark.parametrize("line", """
--list
-list
--list --exclude-internal
--list --topic t.*
--list --topic one,two
--list --topic=two
--describe
--describe --topic two
--describe --topic one|two
--describe --topic none
--describe --topic none --if-exists
--describe --if-exists
--describe --topics-with-overrides
--describe --under-replicated-partitions
--describe --unavailable-partitions
--describe --at-min-isr-partitions
--describe --under-min-isr-partitions
--describe --topic-id AAAAAAAAAAAAAAAAAAAAAQ
--list --what
--list --topic
--list --topic one --topic two
--list --create
--list --partitions 3
--create
--create --topic one
--create --topic one --if-not-exists
--create --topic new --partitions 0
--create --topic new --partitions x
--create --topic new --replication-factor 9
--create --topic new --replication-factor 99999
--create --topic new --replica-assignment 1:1
--create --topic new --replica-assignment 1:2,3
--create --topic new --replica-assignment 1 --partitions 1
--create --topic new --config flush
--create --topic new --config no.such.thing=1
--create --topic a/b
--alter --topic one --partitions 1
--alter --topic one
--alter --topic none --partitions 4
--delete --topic none
--delete --topic none --if-exists
--delete --topic one --exclude-internal
""".strip().splitlines())
def test_topics(jvm, cluster, line):
    same(jvm, cluster, "kafka-topics " + line, sort="--describe" in line)


def test_topics_without_a_cluster(jvm, cluster):
    same(jvm, cluster, "kafka-topics --list", bootstrap=False)
    same(jvm, cluster, "kafka-topics --version", bootstrap=False)
    same(jvm, cluster, "kafka-topics --list --bootstrap-server here", bootstrap=False)


@pytest.mark.parametrize("line", """
--topic two --from-beginning --max-messages 2
--topic two --from-beginning --max-messages 0
--topic two --partition 0 --offset 1 --max-messages 1
--topic two --partition 0 --offset latest --timeout-ms 300
--topic two --partition 0 --offset 2 --timeout-ms 300
--topic two --include two
--topic two --partition 0 --offset -4
--topic two --partition 0 --group g
--topic two --offset 0
--partition 0 --include two
--topic two --from-beginning --consumer-property auto.offset.reset=latest
--topic two --include two
--topic two --max-messages 1 --from-beginning --property print.key=true
--topic two --max-messages 2 --from-beginning --formatter org.apache.kafka.tools.consumer.NoOpMessageFormatter
--topic two --max-messages 2 --from-beginning --formatter-property print.value=false
--topic two --max-messages 2 --from-beginning --formatter-property print.value=false --formatter-property print.offset=true
""".strip().splitlines() + ["--topic two --max-messages 2 --from-beginning " + " ".join("--formatter-property " + word for word in (
    "print.timestamp=true", "print.key=true", "print.headers=true", "print.partition=true", "print.offset=true", "print.epoch=true",
    "print.delivery=true", "key.separator=|", "line.separator=;", "headers.separator=&", "null.literal=NIL"))])
def test_console_consumer(jvm, cluster, line):
    same(jvm, cluster, "kafka-console-consumer " + line)


@pytest.mark.parametrize("options, text", [
    ("", "plain\n\nlast"),
    ("--reader-property parse.key=true", "k\tv\nk2\t\n"),
    ("--reader-property parse.key=true", "k\tv\nno key\nk\tlost\n"),
    ("--reader-property parse.key=true --reader-property ignore.error=true --reader-property key.separator=::", "k::v\nno key\n"),
    ("--reader-property parse.headers=true --reader-property null.marker=NIL", "a:1,b:,c:NIL\tv\nNIL\tNIL\na:1,\tx\n"),
    ("--reader-property parse.headers=true", "a\tv\n"),
    ("--reader-property parse.key=true --reader-property null.marker=\t", "x\n"),
    ("--property parse.key=true --sync", "k\tv\n"),
    ("--compression-codec zstd --request-required-acks 1", "packed\n"),
    ("--compression-codec lzw", "x\n"),
])
def test_console_producer(jvm, cluster, options, text):
    """What was written is compared as well."""
    written = []
    for run in jvm.start, names.Command:
        topic = "written%d" % len(written)
        cluster.cairn("kafka-topics", "--create", "--topic", topic, "--partitions", 1, "--replication-factor", 1)
        name = "kafka-console-producer" if run is names.Command else TOOLS["kafka-console-producer"]
        words = ["--bootstrap-server", cluster.bootstrap, "--topic", topic, *options.split(" ")]
        result = said(run(name, *[word for word in words if word], text=text), False)
        records = kcat(cluster, "-C", "-t", topic, "-e", "-q", "-f", "%o %k %K %s %S %h\n")
        written.append((result, records))
        cluster.cairn("kafka-topics", "--delete", "--topic", topic)
    assert written[1] == written[0]


@pytest.fixture(scope="module")
def groups(jvm, cluster):
    """One that is away, one with a member of each protocol, and one that is nowhere yet."""
    for name in "away", "both":
        jvm.run(TOOLS["kafka-console-consumer"], "--bootstrap-server", cluster.bootstrap, "--topic", "two", "--group", name,
                "--from-beginning", "--max-messages", 2)
    read = ["--bootstrap-server", cluster.bootstrap, "--include", "one|two|t.three", "--group", "both"]
    members = [jvm.start(TOOLS["kafka-console-consumer"], *read, "--command-property", "group.protocol=" + protocol,
                         "--command-property", "group.instance.id=" + protocol) for protocol in ("consumer", "classic")]
    # With the consumer protocol Java may join before it has matched its pattern, and subscribes with the next heartbeat.
    # The group can be Stable in between.
    wait_for(lambda: len({row["member"] for row in cluster.ask("group", "describe", "both") if row["member"]}) == 2,
             "both members to have partitions")
    wait_for(lambda: state(cluster) == {"state": "Stable", "members": 2}, "both members")
    # They commit by themselves after a while, which shows.
    wait_for(lambda: [row["committed"] >= 0 for row in cluster.ask("group", "describe", "both")] == [True] * 5, "their first commits")
    yield
    for member in members:
        member.stop()


def state(cluster):
    row = cluster.cairn("kafka-consumer-groups", "--describe", "--group", "both", "--state").splitlines()[-1].split()
    return {"state": row[-2], "members": int(row[-1])}


@pytest.mark.parametrize("line", """
--list
--list --state
--list --state stable
--list --state --type
--list --type classic
--describe --group away
--describe --group away --verbose
--describe --group away --offsets
--describe --group away --members
--describe --group away --members --verbose
--describe --group away --state
--describe --group away --state --verbose
--describe --group both
--describe --group both --verbose
--describe --group both --members
--describe --group both --members --verbose
--describe --group both --state --verbose
--describe --all-groups --state
--describe --group none
--describe --group none --members
--describe
--describe --group away --members --state
--reset-offsets --group away --topic two --to-earliest --dry-run
--reset-offsets --group away --topic two:1 --to-latest --dry-run
--reset-offsets --group away --all-topics --to-latest --dry-run
--reset-offsets --group away --topic two:0 --shift-by -1 --dry-run
--reset-offsets --group away --topic two:0 --shift-by 7 --dry-run
--reset-offsets --group away --topic one --shift-by 1 --dry-run
--reset-offsets --group away --topic one --topic two --to-current --dry-run
--reset-offsets --group away --topic two:0 --to-offset 1 --dry-run --export
--reset-offsets --group away --topic two:0 --to-datetime 2020-01-01T00:00:00.000 --dry-run
--reset-offsets --group away --topic two:0 --to-datetime 2020-01-01T00:00:00.000+05:00 --dry-run
--reset-offsets --group away --topic two:0 --to-datetime 2020-01-01 --dry-run
--reset-offsets --group away --topic two --by-duration P1DT2H --dry-run
--reset-offsets --group away --topic two:7 --to-earliest --dry-run
--reset-offsets --group away --topic two:x --to-earliest --dry-run
--reset-offsets --group away --to-earliest --dry-run
--reset-offsets --group none --topic two:0 --to-earliest --dry-run
--reset-offsets --group both --topic two:0 --to-earliest --dry-run
--reset-offsets --group away --to-earliest --execute --dry-run
--delete --group none
--delete --group both
--delete --group away --topic two
--delete-offsets --group both --topic two
--delete-offsets --group away --topic two:1
--validate-regex a.*
--list --describe
--list --group away
""".strip().splitlines())
def test_consumer_groups(jvm, cluster, groups, line):
    same(jvm, cluster, "kafka-consumer-groups " + line, sort=True)


@pytest.mark.parametrize("line", """
--describe --topic one
--describe --topic one --all
--describe --entity-type topics
--describe --entity-type topics --entity-name one
--describe --topic none
--describe --broker 1
--describe --broker 1 --all
--describe --broker 7
--describe --broker first
--describe --entity-type brokers
--describe --entity-type brokers --entity-default
--describe --broker-defaults
--describe --entity-type groups
--describe --entity-type client-metrics
--describe --entity-type clients
--describe --entity-type users --entity-type clients
--describe --entity-type users
--describe --user none
--describe --entity-type ips
--alter --topic one --add-config retention.ms=soon
--alter --topic one --add-config no.such.thing=1
--alter --topic one --add-config retention.ms
--alter --topic one --add-config re/tention.ms=1
--alter --topic none --add-config retention.ms=1
--alter --topic one
--alter --topic one --entity-type topics --add-config a=1
--alter --entity-type topics --add-config a=1
--alter --entity-type topics --entity-type brokers --entity-name 1 --add-config a=1
--alter --client c --delete-config producer_byte_rate
--alter --client c --add-config retention.ms=1
--alter --client c --add-config producer_byte_rate=much
--describe --broker-logger 2
--describe --entity-type broker-loggers
--describe --broker-logger x
--describe --broker-logger 9
--alter --broker-logger 1 --add-config root=INFO
--alter --broker-logger 1 --add-config root=LOUD
--alter --entity-type clients --add-config producer_byte_rate=1
--describe --topic one --add-config a=1
--describe
--topic one
""".strip().splitlines())
def test_configs(jvm, cluster, line):
    same(jvm, cluster, "kafka-configs " + line, sort=True)


def test_quotas(jvm, cluster):
    change = ["kafka-configs", "--alter", "--user-defaults", "--client", "c", "--add-config"]
    cluster.cairn(*change, "producer_byte_rate=10240000,request_percentage=0.0001")
    cluster.cairn("kafka-configs", "--alter", "--client", "d", "--add-config", "producer_byte_rate=1e5,request_percentage=1234567.891")
    for who in "--entity-type clients", "--client d", "--entity-type users --entity-type clients", "--user-defaults --client c", "--entity-type users":
        same(jvm, cluster, "kafka-configs --describe " + who, sort=True)


@pytest.mark.parametrize("line", """
kafka-get-offsets --time earliest
kafka-get-offsets --topic two
kafka-get-offsets --topic t.*
kafka-get-offsets --topic two --partitions 1,5
kafka-get-offsets --topic two --partitions x
kafka-get-offsets --topic none
kafka-get-offsets --topic two --time earliest
kafka-get-offsets --topic two --time -3
kafka-get-offsets --topic two --time 1000
kafka-get-offsets --topic two --time 9999999999999
kafka-get-offsets --topic two --time soon
kafka-get-offsets --topic-partitions two:1,one
kafka-get-offsets --topic-partitions two:0-1,t.*:1-
kafka-get-offsets --topic-partitions :0
kafka-get-offsets --topic-partitions two:a
kafka-get-offsets --topic-partitions two --topic one
kafka-get-offsets --exclude-internal-topics
kafka-get-offsets --what
kafka-delete-records
kafka-delete-records --offset-json-file none.json
kafka-leader-election
kafka-leader-election --election-type preferred
kafka-leader-election --election-type odd --topic two --partition 0
kafka-leader-election --election-type preferred --topic two
kafka-leader-election --election-type preferred --partition 2 --all-topic-partitions
kafka-leader-election --election-type preferred --topic two --partition 0
kafka-leader-election --election-type PREFERRED --topic two --partition 9
kafka-leader-election --election-type unclean --topic two --partition 0
kafka-leader-election --election-type preferred --all-topic-partitions
kafka-log-dirs
kafka-log-dirs --describe --broker-list 1,9
kafka-log-dirs --describe --broker-list 2 --topic-list one
kafka-log-dirs --describe --topic-list one,none
""".strip().splitlines())
def test_partitions(jvm, cluster, line):
    same(jvm, cluster, line)


PLANS = {
    "stay": {"partitions": [{"topic": "one", "partition": 0, "replicas": [1, 2, 3]}]},
    "odd": {"partitions": [{"topic": "two", "partition": 1, "replicas": [1]}, {"topic": "two", "partition": 9, "replicas": [1]}]},
    "dirs": {"partitions": [{"topic": "one", "partition": 0, "replicas": [1, 2, 3], "log_dirs": ["any", "/none", "any"]}]},
    "empty": {"partitions": []},
    "nowhere": {"partitions": [{"topic": "one", "partition": 0, "replicas": []}]},
    "twice": {"partitions": [{"topic": "one", "partition": 0, "replicas": [1]}, {"topic": "one", "partition": 0, "replicas": [2]}]},
    "double": {"partitions": [{"topic": "one", "partition": 0, "replicas": [1, 1]}]},
    "far": {"partitions": [{"topic": "one", "partition": 0, "replicas": [1, 8]}]},
}


@pytest.mark.parametrize("line", """
--list
--verify --reassignment-json-file stay
--verify --reassignment-json-file stay --preserve-throttles
--verify --reassignment-json-file odd --preserve-throttles
--verify --reassignment-json-file dirs --preserve-throttles
--execute --reassignment-json-file stay
--execute --reassignment-json-file stay --throttle 5000000
--execute --reassignment-json-file empty
--execute --reassignment-json-file nowhere
--execute --reassignment-json-file twice
--execute --reassignment-json-file double
--execute --reassignment-json-file far
--cancel --reassignment-json-file stay
--verify
--list --verify
--generate
""".strip().splitlines())
def test_reassign_partitions(jvm, cluster, tmp_path, line):
    for name, plan in PLANS.items():
        (tmp_path / name).write_text(json.dumps(plan))
    same(jvm, cluster, "kafka-reassign-partitions " + line.replace("file ", "file %s/" % tmp_path))


@pytest.mark.parametrize("text", [
    '{"partitions":[{"topic":"one","partition":0,"offset":0}],"version":1}',
    '{"partitions":[{"topic":"one","partition":0,"offset":9}]}', '{"partitions":[{"topic":"one","partition":0,"offset":1}',
    '{"partitions":[{"topic":"one","partition":0,"offset":1},{"topic":"one","partition":0,"offset":2}]}', '{}'])
def test_delete_records(jvm, cluster, tmp_path, text):
    (tmp_path / "offsets.json").write_text(text)
    same(jvm, cluster, "kafka-delete-records --offset-json-file %s/offsets.json" % tmp_path)


# A wrong command line of kafka-cluster ends the JVM, so there is none here.
@pytest.mark.parametrize("line", """
kafka-cluster cluster-id
kafka-cluster list-endpoints
kafka-cluster list-endpoints --include-fenced-brokers
kafka-cluster unregister --id 9
kafka-metadata-quorum describe --status
kafka-metadata-quorum describe --replication
kafka-metadata-quorum describe --replication --human-readable
kafka-metadata-quorum describe
kafka-metadata-quorum describe --status --replication
kafka-metadata-quorum add-controller
kafka-metadata-quorum remove-controller -i 7 -d AAAAAAAAAAAAAAAAAAAAAQ
kafka-metadata-quorum remove-controller --controller-id 2 --controller-directory-id AAAAAAAAAAAAAAAAAAAAAQ --dry-run
kafka-metadata-quorum remove-controller -i 2 -d AAAAAAAAAAAAAAAAAAAAAQ --dry-run --unregister
kafka-features describe
kafka-features upgrade
kafka-features upgrade --feature transaction.version=2 --dry-run
kafka-features upgrade --feature metadata.version=99
kafka-features upgrade --feature metadata.version
kafka-features upgrade --feature metadata.version=new
kafka-features upgrade --metadata 4.3
kafka-features upgrade --release-version 9.9
kafka-features disable --feature group.version --dry-run
kafka-features version-mapping
kafka-features version-mapping --release-version 3.9
kafka-features version-mapping --release-version 4.3
kafka-features version-mapping --release-version 4.4-IV0
kafka-features version-mapping --release-version 4.1-IV0
kafka-features feature-dependencies --feature group.version=1 --feature metadata.version=22 --feature eligible.leader.replicas.version=1
kafka-features feature-dependencies --feature none=1
kafka-broker-api-versions
kafka-transactions list
kafka-transactions list --duration-filter 1000
kafka-transactions list --transactional-id-pattern t.*
kafka-transactions describe --transactional-id none
kafka-transactions describe-producers --topic two --partition 0
kafka-transactions describe-producers --topic two --partition 0 --broker-id 1
kafka-transactions abort --topic two --partition 0 --start-offset 0
kafka-transactions abort --topic two --partition 0
kafka-transactions find-hanging
kafka-transactions find-hanging --topic two
kafka-transactions find-hanging --broker-id 1
kafka-transactions find-hanging --broker-id 1 --partition 2
""".strip().splitlines())
def test_the_cluster(jvm, cluster, line):
    name, *words = line.split()
    if name == "kafka-cluster":
        line = " ".join([name, words[0], "--bootstrap-server", cluster.bootstrap, *words[1:]])
    same(jvm, cluster, line, bootstrap=name != "kafka-cluster", sort=True)


@pytest.mark.parametrize("line", """
kafka-metadata-quorum --bootstrap-controller ADDRESS describe --replication
kafka-features --bootstrap-controller ADDRESS describe
kafka-features --bootstrap-controller ADDRESS upgrade --feature group.version=1
kafka-cluster cluster-id --bootstrap-controller ADDRESS
kafka-cluster list-endpoints -C ADDRESS
kafka-cluster list-endpoints -C ADDRESS --include-fenced-brokers
kafka-configs --bootstrap-controller ADDRESS --describe --entity-type brokers --entity-name 1
kafka-configs --bootstrap-controller ADDRESS --describe --entity-type brokers --entity-name 2 --all
kafka-configs --bootstrap-controller ADDRESS --alter --entity-type brokers --entity-default --add-config log.cleaner.threads=1
kafka-configs --bootstrap-controller ADDRESS --bootstrap-server ADDRESS --describe --entity-type brokers
kafka-reassign-partitions --bootstrap-controller ADDRESS --bootstrap-server ADDRESS --list
kafka-reassign-partitions --bootstrap-controller ADDRESS --verify --reassignment-json-file none
kafka-reassign-partitions --bootstrap-controller ADDRESS --execute --reassignment-json-file none
kafka-reassign-partitions --bootstrap-controller ADDRESS --generate --topics-to-move-json-file none --broker-list 1
""".strip().splitlines())
def test_controllers(jvm, cluster, line):
    for node in list(cluster.nodes.values())[:2]:
        same(jvm, cluster, line.replace("ADDRESS", "%s:%d" % (node.host, CONTROLLER_PORT)), bootstrap=False, sort=True)


def test_dump_log(jvm, cluster):
    """All files of a partition with every kind of batch in it."""
    cluster.cairn("kafka-topics", "--create", "--topic", "files", "--replica-assignment", "1", "--config", "segment.bytes=1048576",
                  "--config", "index.interval.bytes=100")
    for codec in "none", "lz4", "zstd":
        kcat(cluster, "-P", "-t", "files", "-X", "acks=all", "-K", ":", "-H", "a=1", "-H", "b=2", "-z", codec, text="k:v\n" * 20 + "null:\n")
    jvm.run("Clients", "commit", cluster.bootstrap, "files")
    cluster.cairn("kafka-producer-perf-test", "--topic", "files", "--num-records", 3000, "--record-size", 1000, "--throughput", -1)
    folder = os.path.join(cluster.nodes[1].directory, "data/files-0")
    cluster.nodes[1].stop()  # It writes what it knows of producers.
    names = [os.path.join(folder, name) for name in sorted(os.listdir(folder))]
    assert len([name for name in names if name.endswith(".log")]) > 2 and len([name for name in names if name.endswith(".snapshot")]) > 1
    for options in "", "--deep-iteration", "--print-data-log", "--print-data-log --skip-record-metadata", "--verify-index-only", "--index-sanity-check":
        same(jvm, cluster, "kafka-dump-log --files %s %s" % (",".join(name for name in names if re.search(r"\.(log|index|timeindex)$", name)), options),
             bootstrap=False)
    same(jvm, cluster, "kafka-dump-log --files %s" % ",".join(name for name in names if name.endswith((".snapshot", ".txnindex"))), bootstrap=False)
    same(jvm, cluster, "kafka-dump-log --files %s --max-bytes 5000" % next(name for name in names if name.endswith(".log")), bootstrap=False)
    cluster.nodes[1].start()
    cluster.wait_ready()


def test_dump_log_of_coordinators(jvm, cluster):
    cluster.create("decoded")
    jvm.run("Clients", "commit", cluster.bootstrap, "decoded")
    for protocol in "classic", "consumer":
        jvm.run(TOOLS["kafka-console-consumer"], "--bootstrap-server", cluster.bootstrap, "--topic", "decoded", "--from-beginning",
                "--max-messages", 1, "--group", "decoded-" + protocol, "--command-property", "group.protocol=" + protocol)
        cluster.cairn("group", "delete", "decoded-" + protocol)
    text = same_dump(jvm, cluster, "__consumer_offsets", "--offsets-decoder")
    assert all(part in text for part in ('"subscription":{"topics":["decoded"]', '"type":"8"', "<DELETE>"))
    assert '"transactionalId"' in same_dump(jvm, cluster, "__transaction_state", "--transaction-log-decoder --skip-record-metadata")


@pytest.mark.parametrize("lines", """
info -c FIXED
version-mapping
version-mapping -r 4.0
version-mapping --release-version x
feature-dependencies -f group.version=1 -f eligible.leader.replicas.version=1 -f metadata.version=30
feature-dependencies -f group.version
feature-dependencies -f group.version=8
feature-dependencies -f none.version=8
format -c FIXED -t abc; info -c FIXED; format -c FIXED -t abc; format -c FIXED -t abc -g; format -c FIXED -t other
format -c FIXED -t abc -r 3.9
format -c FIXED -t abc --release-version 4.0 -f group.version=0
format -c FIXED -t abc -r 4.4
format -c FIXED -t abc -r 4.4-IV0
format -c FIXED -t abc -r 3.3-IV3 -f eligible.leader.replicas.version=1
format -c FIXED -t abc -f none=1
format -c FIXED -t abc -f none
format -c FIXED -t abc -f group.version=7
format -c FIXED -t abc -f metadata.version=1
format -c FIXED -t abc -f metadata.version=31
format -c FIXED -t abc -f metadata.version=34
format -c FIXED -t abc -r 4.3
format -c FIXED -t abc -r 4.5-IV0
format -c FIXED -t abc -f metadata.version=29 -r 4.0
format -c FIXED -t abc -S none
format -c FIXED -t abc -S PLAIN=[name=a,password=b]
format -c FIXED -t abc -S SCRAM-SHA-256=
format -c FIXED -t abc -S SCRAM-SHA-256=[
format -c FIXED -t abc -S SCRAM-SHA-256=[password=b]
format -c FIXED -t abc -S SCRAM-SHA-256=[name=a]
format -c FIXED -t abc -S SCRAM-SHA-256=[name=a,saltedpassword=YWJj]
format -c FIXED -t abc -S SCRAM-SHA-256=[name=a,password=b,salt=?]
format -c FIXED -t abc -S SCRAM-SHA-256=[name=a,password=b,iterations=x]
format -c FIXED -t abc -S SCRAM-SHA-256=[name=a,password=b,iterations=4095]
format -c FIXED -t abc -S SCRAM-SHA-256=[name=a,password=b,iterations=16385]
format -c FIXED -t abc -S SCRAM-SHA-256=[name=a,password=b] -r 3.5-IV1
format -c FIXED -t abc --standalone
format -c FREE -t abc
format -c FREE -t abc -s; info -c FREE
format -c FREE -t abc --no-initial-controllers
format -c FREE -t abc -I 1@localhost:9:JEXY6aqzQY-32P5TStzaFg,2@localhost:8:MvDxzVmcRsaTz33bUuRU6A
format -c FREE -t abc -I 3@localhost:9:JEXY6aqzQY-32P5TStzaFg
""".strip().splitlines())
def test_storage(jvm, tmp_path, lines):
    common = """node.id=1
process.roles=broker,controller
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://:1,CONTROLLER://:9
log.dirs=%s/data/b,%s/data/a
""" % (tmp_path, tmp_path)
    (tmp_path / "FIXED").write_text(common + "controller.quorum.voters=1@localhost:9\n")
    (tmp_path / "FREE").write_text(common + "controller.quorum.bootstrap.servers=localhost:9\n")
    answers = []
    for start in (lambda *words: jvm.start(TOOLS["kafka-storage"], *words), lambda *words: names.Command("kafka-storage", *words)):
        shutil.rmtree(tmp_path / "data", ignore_errors=True)
        answers.append([])
        for line in lines.split("; "):
            words = [str(tmp_path / word) if word in ("FIXED", "FREE") else word for word in line.split()]
            answers[-1].append(re.sub("directory.id=[^,]+|. is already", "", str(said(start(*words), True))))
    assert answers[0] == answers[1]


@pytest.fixture(scope="module")
def guarded():
    """Two clusters that ask for rights: Kafka's command changes the one, ours the other."""
    settings = {"authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "super_users": "User:ANONYMOUS"}
    both = [Cluster(nodes=1, **settings).start() for _ in range(2)]
    yield both
    for one in both:
        one.end(False)


# Which operations a resource has, and in which order entries stand, is left to a hash.
@pytest.mark.parametrize("line", """
--list
--add --allow-principal User:alice --operation Read --operation describeconfigs --topic t
--add --allow-principal User:alice --operation READ --topic t --topic u
--add --allow-principal User:alice --deny-principal User:bob --deny-host 10.0.0.1 --deny-host 10.0.0.2 --group g
--add --allow-principal User:alice --producer --topic p- --resource-pattern-type prefixed --transactional-id x
--add --allow-principal User:CN=a,O=b --producer --idempotent --topic p --consumer --group *
--add --allow-principal User:alice --operation ClusterAction --cluster
--add --allow-principal User:alice --operation CreateTokens --user-principal User:bob
--add --allow-principal User:alice --topic t --resource-pattern-type match
--add --allow-principal User:alice --topic t --resource-pattern-type odd
--add --allow-principal alice --topic t
--add --allow-principal User:alice
--add --topic t
--add --allow-principal User:alice --consumer --topic t
--add --allow-principal User:alice --producer --group g
--add --allow-principal User:alice --idempotent --topic t
--add --allow-principal User:alice --producer --topic t --operation Read
--add --remove --topic t
--list --producer
--add --principal User:alice --topic t
--topic t
--list
--list --topic t
--list --topic p-1 --resource-pattern-type match
--list --topic p- --resource-pattern-type any
--list --principal User:alice
--list --principal User:alice --principal User:bob --group g
--remove --allow-principal User:alice --operation Read --topic t --force
--remove --topic p-1 --resource-pattern-type match --force
--remove --cluster --force
--list
""".strip().splitlines())
def test_acls(jvm, guarded, line):
    results = []
    for cluster, run in zip(guarded, (lambda *words: jvm.start(TOOLS["kafka-acls"], *words), lambda *words: names.Command("kafka-acls", *words))):
        status, out, complaint = said(run("--bootstrap-server", cluster.bootstrap, *line.split()), True)
        results.append((status, sorted(part.strip() for part in "".join(out).splitlines()), complaint))
    assert results[1] == results[0], line


def test_dump_of_the_quorum(jvm, clusters):
    """Its control records are Kafka's, in the log and in snapshots."""
    cluster = clusters(nodes=1, metadata_log_max_record_bytes_between_snapshots=1000)
    cluster.create("t", partitions=50)
    folder = cluster.nodes[1].disks[0] + "/__cluster_metadata-0/"
    wait_for(lambda: any(name.endswith(".checkpoint") for name in os.listdir(folder)), "a snapshot")
    cluster.nodes[1].stop()
    cluster.nodes[1].start(metadata_log_max_record_bytes_between_snapshots=1 << 30)  # So that a change of leader stays in the log.
    cluster.wait_ready()
    cluster.nodes[1].stop()
    names = [folder + name for name in sorted(os.listdir(folder)) if name.endswith((".log", ".checkpoint"))]
    same(jvm, cluster, "kafka-dump-log --deep-iteration --files " + ",".join(names), bootstrap=False)
