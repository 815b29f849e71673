"""Who makes a mistake, or finds nobody, hears in a line or two what to do, and his script hears it too."""
import os
import socket
import subprocess
import time

import pytest

from support.cluster import ADMIN_PORT, BROKER_PORT, CAIRN, CONTROLLER_PORT, GUARD_S, Cluster, Node, own_address, wait_for


@pytest.fixture(scope="module")
def node():
    cluster = Cluster(1).start()
    cluster.wait_ready()
    yield cluster.nodes[1]
    cluster.end(False)


def run(*words, before=(), **environment):
    done = subprocess.run([*before, CAIRN, *words], capture_output=True, text=True, stdin=subprocess.DEVNULL,
                          env={**os.environ, **environment})
    return done.returncode, done.stderr


@pytest.mark.parametrize("words, said", [
    ("no-such-thing", "unknown command no-such-thing"),
    ("docter", "did you mean doctor?"),
    ("topics list", "cairn topic list\n"),
    ("topic create", "NAME is missing"),
    ("acl add alice", "OPERATION is missing"),
    ("topic list one", "unexpected argument: one"),
    ("quorum remove first", "ID must be a number"),
    ("drill kill-leader --bootstrap-server there:1", "`drill` does not accept --bootstrap-server"),
    ("dev --stop --bootstrap-server there:1", "`dev` does not accept --bootstrap-server"),
    ("dev --stop --detach", "leave out"),
    ("completion bash -o json", "does not accept -o"),
    ("consume t --format %k -o json", "--format or -o json"),
    ("ready --self --brokers 3", "--self or --brokers"),
    ("rebalance --cancel --exclude-broker 1", "without --exclude-broker"),
    ("config set retention.ms=1 --topic a --topic b", "one of --topic"),
])
def test_a_wrong_command_is_explained(words, said):
    status, text = run(*words.split())
    assert status == 2 and said in text and len(text.splitlines()) < 10


def test_a_drill_does_not_guess_which_cluster_is_meant():
    status, text = run("drill", "kill-leader", CAIRN_BOOTSTRAP="there:1")
    assert status == 2 and "--dir" in text


def test_a_voter_that_is_not_there_is_not_taken_for_another(node):
    for words in ("add", "9@%s:1" % node.host), ("remove", "9"):
        status, text = run("quorum", *words, CAIRN_BOOTSTRAP=node.address)
        assert status == 1 and "quorum describe" in text


def test_silence_has_a_reason(node):
    for address, why in (
        ("%s:1" % own_address(), "connection refused"),
        ("%s:%d" % (node.host, ADMIN_PORT), "not a Kafka listener"),
        ("%s:%d" % (node.host, CONTROLLER_PORT), "controller"),
    ):
        for command in "doctor", "ready":
            status, text = run(command, CAIRN_BOOTSTRAP=address)
            assert status == 1 and why in text and len(text.splitlines()) == 1, address


def test_what_sends_no_answer_is_given_up():
    """Its queue of connections is full, so the kernel throws away what else comes."""
    with socket.socket() as deaf:
        deaf.bind((own_address(), 0))
        deaf.listen(0)
        crowd = [socket.socket() for _ in range(3)]
        for one in crowd:
            one.setblocking(False)
            one.connect_ex(deaf.getsockname())
        status, text = run("topic", "list", CAIRN_BOOTSTRAP="%s:%d" % deaf.getsockname())
        assert status == 1 and "connection timed out" in text
        for one in crowd:
            one.close()


def test_a_directory_of_somebody_else_is_named(tmp_path):
    """Root has to do without his privilege for it."""
    theirs = tmp_path / "data"
    theirs.mkdir(mode=0)
    before = () if os.geteuid() else ("setpriv", "--bounding-set", "-dac_override,-dac_read_search")
    status, text = run("server", "--override", "listeners=PLAINTEXT://:1,CONTROLLER://:2", before=before,
                       KAFKA_LOG_DIRS=str(theirs))
    assert status == 1 and "chown" in text and str(theirs) in text


def test_a_partition_without_a_leader_hides_no_other(clusters):
    """What is left can be read, measured and described while the only broker with a partition is down."""
    cluster = clusters(nodes=3)
    cluster.create("t", partitions=3, replicas=1)
    for partition in range(3):
        cluster.cairn("produce", "t", "--partition", partition, text="%d\n" % partition)
    cluster.cairn("consume", "t", "--group", "g", "--until-end")
    victim = cluster.leader("t", 0)
    del cluster.nodes[victim.id]
    victim.kill()
    wait_for(lambda: cluster.partition("t")["leader"] < 0, "the partition to be offline")
    known = [row["latest"] for row in cluster.ask("topic", "offsets", "t")]
    assert known == [None, 1, 1]
    assert [row["end"] for row in cluster.ask("group", "describe", "g")] == known
    assert cluster.cairn("consume", "t", "--partition", 1, "--until-end") == "1\n"
    done = cluster.run("consume", "t", "--until-end")
    assert done.returncode == 1 and sorted(done.stdout.split()) == ["1", "2"] and "skipping t-0" in done.stderr
    assert any("like=t-0" in node.log() for node in cluster.nodes.values())


def test_an_address_that_leads_nowhere_is_named():
    """The bootstrap server answers, and sends everybody to a place where nobody is."""
    cluster = Cluster(1)
    node = cluster.nodes[1]
    nowhere = "%s:1" % own_address()
    try:
        node.start(advertised_listeners="PLAINTEXT://" + nowhere)
        wait_for(node.answers, "the node")
        wait_for(lambda: cluster.run("topic", "create", "t").returncode == 0, "a topic")
        with subprocess.Popen([CAIRN, "consume", "t", "--group", "g", "--bootstrap-server", node.address],
                              stderr=subprocess.PIPE, text=True) as consumer:
            said = consumer.stderr.readline()
            consumer.kill()
        assert "broker 1 cannot be reached at its advertised address " + nowhere in said and "advertised.listeners" in said
    finally:
        cluster.close()


def test_a_cluster_is_not_taken_for_another(tmp_path):
    """Neither where somebody else listens, nor because of what the shell tells clients and other nodes."""
    host = own_address()

    def dev(name, *words):
        return run("dev", "--host", host, "--nodes", "1", "--dir", str(tmp_path / name), *words,
                   KAFKA_LOG_DIRS=str(tmp_path / "elsewhere"), KAFKA_NODE_ID="7", KAFKA_ADVERTISED_LISTENERS="PLAINTEXT://x:1")
    try:
        assert dev("one", "--detach") == (0, "")
        assert os.path.exists(tmp_path / "one/1/data/meta.properties")
        status, text = dev("two", "--detach")
        assert status == 1 and "%s:9092: Address already in use" % host in text and "--port" in text
        status, text = dev("one", "--detach", "--port", "9292")
        assert status == 1 and "is at %s:9092" % host in text
        for words in ("--stop", "--port", "9292"), ("--stop", "--host", "there"), ("--detach", "--host", "there"):
            status, text = dev("one", *words)
            assert status == 1 and "is at %s:9092" % host in text
        assert run("dev", "--detach", "--nodes", "1", "--dir", str(tmp_path / "one")) == (0, ""), "the directory knows its host"
    finally:
        assert dev("one", "--stop") == (0, "")
    assert not os.path.exists(tmp_path / "elsewhere")


def test_who_writes_to_no_topic_waits_as_long_as_he_said(clusters, time_limit):
    cluster = clusters(nodes=1, auto_create_topics_enable="false")
    begun = time.monotonic()
    assert "absent" in cluster.cairn("produce", "absent", "--timeout", 1, text="a\n", status=1)
    time_limit("produce --timeout 1", time.monotonic() - begun, 25)  # Other commands wait for 30 s.


def test_a_second_broker_with_the_same_number_hears_of_the_first(clusters):
    cluster = clusters(nodes=1)
    settings = {"process_roles": "broker", "controller_quorum_voters": "1@%s:%d" % (cluster.nodes[1].host, CONTROLLER_PORT)}
    twins = [Node(cluster, 7), Node(cluster, 7)]
    twins[1].directory += "b"
    twins[1].disks = [twins[1].directory]
    try:
        for twin, sign in zip(twins, ("RECOVERY to RUNNING", "another active broker has the same node.id")):
            twin.start(listeners="PLAINTEXT://%s:%d" % (twin.host, BROKER_PORT), **settings)
            wait_for(lambda: sign in twin.log(), sign)
    finally:
        for twin in twins:
            if twin.process:
                twin.kill()


def test_a_directory_that_is_named_twice_is_not_blamed_on_another_process(clusters):
    cluster = clusters(nodes=1, start=False)
    node = cluster.nodes[1]
    data = node.disks[0]
    for again in data + "/.", data + "/":
        assert node.start(log_dirs=data + "," + again).process.wait(GUARD_S) == 1
        assert "are the same directory" in node.log().splitlines()[-1]
    node.start(log_dirs=data + "," + data)  # Kafka drops an exact duplicate.
    cluster.wait_ready()


def test_the_metadata_may_be_in_a_log_directory_by_another_spelling(clusters):
    cluster = clusters(nodes=1, start=False)
    cluster.nodes[1].start(metadata_log_dir=cluster.nodes[1].disks[0] + "/")
    cluster.wait_ready()


def test_records_cannot_be_due_for_compaction_before_they_may_be_compacted(clusters):
    cluster = clusters(nodes=1)
    least, most = "min.compaction.lag.ms=2000", "max.compaction.lag.ms=1000"
    assert "INVALID_CONFIG" in cluster.cairn("topic", "create", "t", "--config", least, "--config", most, status=1)
    cluster.cairn("topic", "create", "t", "--config", least)
    assert "INVALID_CONFIG" in cluster.cairn("config", "set", most, "--topic", "t", status=1)
    cluster.cairn("config", "set", most, "min.compaction.lag.ms=1000", "--topic", "t")


def test_a_retention_of_nothing_is_not_taken_for_all_topics(clusters):
    cluster = clusters(nodes=1, start=False, log_retention_hours=0)
    node = cluster.nodes[1]
    assert node.start().process.wait(GUARD_S) == 1 and "use -1 for unlimited retention" in node.log()
    node.start(log_retention_minutes=5)
    cluster.wait_ready()
    assert "use -1 for unlimited retention" in cluster.cairn("config", "set", "log.retention.ms=0", "--broker", 1, status=1)
    cluster.create("t", retention_ms=0)


def test_the_topic_of_offsets_gets_no_more_partitions(node):
    node.cluster.cairn("produce", "read", text="a\n")
    node.cluster.cairn("consume", "read", "--group", "g", "--until-end")
    assert "would be lost" in node.cluster.cairn("topic", "add-partitions", "__consumer_offsets", status=1)
