"""Commands that really change something. Each story is played twice, on a cluster each: by Kafka's tools and by ours.

Both have to bring the same about, and to say the same but for what said() leaves out.
"""
import base64
import hashlib
import json
import os
import re

import pytest

from support.bad_disk import break_disk, failing_disks
from support.clients import kcat, read_all
from support.cluster import CONTROLLER_PORT, PATIENT, wait_for
from support.interop_names import said
from support.interop_tools import file_of
from support.sasl import NODE, SCRAM, comes_in, doors
from transcript import RECORD, Transcript

pytestmark = pytest.mark.skipif(RECORD, reason="needs no referee")
REASSIGN = "kafka-reassign-partitions"
RECORDS = 4000  # Of a kilobyte: more than the first fetches bring, which no throttle holds back.


class Play(Transcript):
    def say(self, *words, status=0, shape=str, **how):
        """Yields what it printed, and notes what `shape` makes of that."""
        command = self.start(*words, **how)
        out = command.wait(status)
        _, parts, complaint = said(command, False)
        self.lines += ["$ " + words[0], *shape("".join(parts)).replace(self.cluster.directory, "DIR").split("\n"), *complaint]
        return out


@pytest.fixture
def twice(jvm, clusters):
    def play(story, **settings):
        plays = []
        for ours in False, True:
            plays.append(Play(jvm, clusters(**PATIENT, auto_leader_rebalance_enable="false", min_insync_replicas=1, **settings), ours))
            story(plays[-1])
        assert plays[0].lines and plays[1].lines == plays[0].lines

    return play


def create(cluster, topic, assignment, records=0):
    cluster.cairn("kafka-topics", "--create", "--topic", topic, "--replica-assignment", assignment)
    if records:
        kcat(cluster, "-P", "-t", topic, "-X", "acks=all", text=("x" * 1000 + "\n") * records)


def wait_until(cluster, topic, **wanted):
    wait_for(lambda: wanted.items() <= cluster.partition(topic).items(), "%s to have %s" % (topic, wanted))


def add_broker(cluster):
    """One without a vote: whether it lives changes nothing for the controllers."""
    node = cluster.node_class(cluster, len(cluster.nodes) + 1)
    cluster.settings.setdefault("controller.quorum.voters", "1@%s:%d" % (cluster.nodes[1].host, CONTROLLER_PORT))
    cluster.nodes[node.id] = node
    start_broker(node)
    cluster.wait_ready()
    return node


def start_broker(node):
    node.start(process_roles="broker", listeners="PLAINTEXT://" + node.address)


def serving(cluster, *flags):
    return [int(line.split()[0]) for line in cluster.cairn("kafka-cluster", "list-endpoints", *flags).splitlines()[1:]]


def plan(on, *topics, **where):
    return "--reassignment-json-file", file_of(on, "plan.json", {"partitions": [{"topic": topic, "partition": 0, **where} for topic in topics]})


def throttles(cluster):
    text = "".join(cluster.cairn("kafka-configs", "--describe", "--entity-type", kind) for kind in ("brokers", "topics"))
    return re.findall(r"(?m)^ +(\S*(?:throttled|per\.second)\S*)", text)


def log_dirs(on):
    """Those of the only broker, in the order of their names: in Kafka's text a hash of them decides."""
    def read(text):
        whole = json.loads(text.splitlines()[-1])
        whole["brokers"][0]["logDirs"].sort(key=lambda one: one["logDir"])
        return whole

    def shape(text):  # How records fell into batches, and how far a copy is, is another each time.
        return text[:text.index("{")] + re.sub(r'("size"|"offsetLag"): \d+', r"\1", json.dumps(read(text)))

    return read(on.say("kafka-log-dirs", "--describe", shape=shape))["brokers"][0]["logDirs"]


def test_leaders_are_elected_and_a_broker_is_unregistered(twice):
    def story(on):
        cluster = on.cluster
        first, second = add_broker(cluster), add_broker(cluster)
        elect = ["kafka-leader-election", "--topic", "t", "--partition", 0, "--election-type"]
        create(cluster, "t", "2:3", 1)
        first.stop()
        wait_until(cluster, "t", leader=3)
        start_broker(first)
        cluster.wait_ready()
        cluster.wait_in_sync("t")
        assert cluster.leader("t") is second
        assert on.say(*elect, "preferred") == "Successfully completed leader election (PREFERRED) for partitions t-0\n"
        wait_until(cluster, "t", leader=2)

        second.stop()
        wait_until(cluster, "t", isr=[2])
        kcat(cluster, "-P", "-t", "t", "-X", "acks=all", text="lost\n")
        first.stop()
        wait_for(lambda: serving(cluster) == [1], "both to be gone")
        on.say(*elect, "unclean", status=1)
        start_broker(second)
        wait_for(lambda: second.answers() and serving(cluster) == [1, 3], "the one that lacks a record")
        assert cluster.partition("t")["leader"] == -1
        assert on.say(*elect, "unclean") == "Successfully completed leader election (UNCLEAN) for partitions t-0\n"
        wait_until(cluster, "t", leader=3, isr=[3])
        assert [value for _, value in read_all(cluster, "t")[0]] == [b"x" * 1000]

        assert serving(cluster, "--include-fenced-brokers") == [1, 2, 3]
        assert on.say("kafka-cluster", "unregister", "--id", 2) == "Broker 2 is no longer registered.\n"
        wait_for(lambda: serving(cluster, "--include-fenced-brokers") == [1, 3], "it to be forgotten")

    twice(story, nodes=1)


@pytest.mark.parametrize("by", ["brokers", "controllers"])
def test_a_throttled_move_is_listed_and_cancelled(twice, by):
    def story(on):
        cluster, topics = on.cluster, "cadb"

        def reassign(*words):
            if by == "brokers":
                return on.say(REASSIGN, *words)
            idle = cluster.nodes[cluster.controller().id % 3 + 1]
            return on.say(REASSIGN, "--bootstrap-controller", "%s:%d" % (idle.host, CONTROLLER_PORT), *words, bootstrap=False)

        for topic in topics:
            create(cluster, topic, "1", RECORDS)
        move = plan(on, *topics, replicas=[2])
        on.say(REASSIGN, *move, "--execute", "--throttle", 1)
        wait_for(lambda: len(throttles(cluster)) == 12, "two throttles of each topic and of both brokers")
        listed = reassign("--list")
        assert on.say(REASSIGN, *move, "--verify").count("still in progress") == 4
        on.say(REASSIGN, *move, "--execute", status=1)
        assert listed.splitlines()[1:] == ["%s-0: replicas: 2,1. adding: 2. removing: 1." % topic for topic in sorted(topics)]
        assert "Successfully cancelled" in reassign(*move, "--cancel")
        assert reassign("--list") == "No partition reassignments found.\n"
        for topic in topics:
            wait_until(cluster, topic, replicas=[1], leader=1)
        wait_for(lambda: not throttles(cluster), "the throttles to be lifted")
        assert len(read_all(cluster, "a")[0]) == RECORDS

    twice(story)


def test_a_replica_moves_to_another_directory(twice):
    def story(on):
        cluster = on.cluster
        here, there = cluster.nodes[1].disks

        def futures():
            return [[partition["isFuture"] for partition in one["partitions"]] for one in log_dirs(on)]

        def wait_verified(text):
            wait_for(lambda: text in cluster.cairn(*move, "--verify", "--preserve-throttles"), text)
            assert text in on.say(*move, "--verify")

        cluster.cairn("config", "set", "cordoned.log.dirs=" + there, "--broker", 1)
        create(cluster, "t", "1", RECORDS)
        move = REASSIGN, *plan(on, "t", replicas=[1], log_dirs=[there])
        # Kafka's has the cause in a stack trace.
        refusal = on.say(*move, "--execute", status=1, shape=lambda text: text.partition("Caused by: ")[0])
        assert "InvalidReplicaAssignmentException" in refusal
        assert futures() == [[False], []]
        cluster.cairn("kafka-configs", "--alter", "--broker", 1, "--delete-config", "cordoned.log.dirs")

        on.say(*move, "--execute", "--replica-alter-log-dirs-throttle", 1)
        wait_verified("t-0-1 is still in progress")
        assert futures() == [[False], [True]] and throttles(cluster)
        if on.ours:
            controller = "%s:%d" % (cluster.nodes[1].host, CONTROLLER_PORT)
            assert "Ask a broker" in on.ask(*move, "--cancel", "--bootstrap-controller", controller, bootstrap=False, status=1)
        on.say(*move, "--cancel")
        wait_verified("is not being moved")
        assert futures() == [[False], []] and not throttles(cluster)

        on.say(*move, "--execute")
        wait_verified("t-0-1 completed successfully")
        assert futures() == [[], [False]]
        wait_for(lambda: os.path.isdir(there + "/t-0") and not os.path.exists(here + "/t-0"), "the files")
        assert len(read_all(cluster, "t")[0]) == RECORDS

    twice(story, nodes=1, disks=2)


def test_a_failed_directory_is_shown(twice, tmp_path):
    def story(on):
        node = on.cluster.nodes[1]
        node.stop()
        break_disk(node.disks[1], "eio")
        on.cluster.start()
        create(on.cluster, "t", "1", 1)
        assert [(one["error"], len(one["partitions"])) for one in log_dirs(on)] == [
            (None, 1), ("org.apache.kafka.common.errors.KafkaStorageException", 0)]

    twice(story, nodes=1, disks=2, environment=failing_disks(str(tmp_path)))


def test_a_cluster_begins_with_the_users_of_its_format(twice):
    salted = base64.b64encode(hashlib.pbkdf2_hmac("sha512", b"b", b"abc", 8192)).decode()

    def story(on):
        cluster, node = on.cluster, on.cluster.nodes[1]
        command = node.configure(listeners=doors(node), controller_listener_names="CONTROLLER", sasl_jaas_config=SCRAM + NODE + ";",
                                 listener_security_protocol_map="CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
                                 sasl_enabled_mechanisms="SCRAM-SHA-256,SCRAM-SHA-512")
        form = ["kafka-storage", "format", "-t", "abc", "-c", command[-1]]
        on.ask(*form, "-S", "SCRAM-SHA-256=[name=alice,password=a,b]", bootstrap=False, status=1)
        # Kafka's also takes a salt that is longer than any here.
        odd = [] if on.ours else ["-S", "SCRAM-SHA-256=[name=odd,password=o,salt=%s]" % ("YWJj" * 43)]

        def shape(text):  # Ours keeps the keys to itself.
            return text if on.ours else re.sub(r"\[[-\d, ]+\]", "[hidden]", re.sub(r", \w+\(\w+\(name='odd'.*? at version 0\)", "", text))

        on.say(*form, *odd, "--add-scram", "SCRAM-SHA-256=[name=alice,password=a= z]",
               "-S", 'SCRAM-SHA-512=[name="bob",iterations=8192,salt="YWJj",saltedpassword="%s"]' % salted, bootstrap=False, shape=shape)
        node.launch(command)
        cluster.wait_ready()
        assert ('create it with kafka-configs" user="odd"' in node.log()) == bool(odd)
        assert comes_in(cluster, "alice", "a= z", "SCRAM-SHA-256") == comes_in(cluster, "bob", "b", "SCRAM-SHA-512") == ""
        assert "invalid credentials" in comes_in(cluster, "alice", "b", "SCRAM-SHA-256")

        # The file counts once: who was deleted does not come back.
        cluster.cairn("kafka-configs", "--alter", "--user", "alice", "--delete-config", "SCRAM-SHA-256")
        node.stop()
        node.launch(command)
        cluster.wait_ready()
        assert re.findall(r"'(\w+)'", on.say("kafka-configs", "--describe", "--entity-type", "users")) == ["bob"]

    twice(story, nodes=1, start=False)
