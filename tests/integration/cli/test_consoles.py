"""Our own consumers and producers, left running while topics and groups change around them."""
import signal
import subprocess
import time

import pytest

from support.clients import coordinator_of, kcat, read_all
from support.cluster import CAIRN, GUARD_S, wait_for
from support.groups import Member

CLASSIC = ["--group", "g", "--command-property", "group.protocol=classic"]
CONSOLE = ["kafka-console-consumer", "--from-beginning", "--command-property", "metadata.max.age.ms=100"]


@pytest.fixture
def begin(tmp_path):
    """Starts a command; said() yields the words that it has printed."""
    processes = []

    def start(cluster, *words):
        path = tmp_path / str(len(processes))
        with path.open("w") as out:
            process = subprocess.Popen([CAIRN, *map(str, words), "--bootstrap-server", cluster.bootstrap],
                                       stdin=subprocess.PIPE, stdout=out, bufsize=0)
        process.said = lambda: path.read_text(errors="replace").split()
        processes.append(process)
        return process

    yield start
    for process in processes:
        process.kill()
        process.wait()


def end(process):
    process.terminate()
    assert process.wait(GUARD_S) == 128 + signal.SIGTERM


def write(cluster, topic, *partitions):
    for partition in partitions:
        kcat(cluster, "-P", "-t", topic, "-p", partition, text="%s%d\n" % (topic, partition))


def grow(cluster, topic, partitions):
    cluster.cairn("kafka-topics", "--alter", "--topic", topic, "--partitions", partitions)


def hear(process, words):
    wait_for(lambda: len(process.said()) >= len(words.split()) or process.poll() is not None, words)
    assert sorted(process.said()) == sorted(words.split())


def state(cluster):
    """Of the group g, and how many members it has."""
    return cluster.run("kafka-consumer-groups", "--describe", "--state", "--group", "g").stdout.split()[-2:]


@pytest.mark.parametrize("group", [[], ["--group", "g"], CLASSIC], ids=["alone", "consumer", "classic"])
def test_new_partitions_and_topics_are_read(clusters, begin, group):
    cluster = clusters(1, group_consumer_heartbeat_interval_ms=200, group_consumer_min_heartbeat_interval_ms=200)
    write(cluster, "a", 0)
    reader = begin(cluster, *CONSOLE, "--include", "[^x]*", *group)  # Nor does it mean __consumer_offsets.
    hear(reader, "a0")
    grow(cluster, "a", 3)
    write(cluster, "a", 2)
    hear(reader, "a0 a2")
    for topic in "xb":
        write(cluster, topic, 0)
    hear(reader, "a0 a2 b0")
    cluster.cairn("topic", "delete", "a")
    write(cluster, "c", 0)
    hear(reader, "a0 a2 b0 c0")
    end(reader)


@pytest.mark.parametrize("group", [[], ["--group", "g"], CLASSIC], ids=["alone", "consumer", "classic"])
def test_a_pattern_means_internal_topics_for_who_asks_for_them(clusters, begin, group):
    """One is there when the reader begins, the other comes later. Their keys hold the names of groups and transactions."""
    cluster = clusters(1, offsets_topic_num_partitions=1, transaction_state_log_num_partitions=1,
                       group_consumer_heartbeat_interval_ms=200, group_consumer_min_heartbeat_interval_ms=200)
    write(cluster, "a", 0)
    cluster.cairn("consume", "a", "--group", "early-group", "--until-end")
    keys = [*CONSOLE, "--formatter-property", "print.key=true"]
    plain = begin(cluster, *keys, "--include", ".*")
    curious = begin(cluster, *keys, "--include", "__.*", "--command-property", "exclude.internal.topics=false", *group)
    wait_for(lambda: "early-group" in "".join(curious.said()), "a record of __consumer_offsets")
    kcat(cluster, "-P", "-t", "a", "-X", "transactional.id=late-writer", text="a1\n")
    wait_for(lambda: "late-writer" in "".join(curious.said()), "a record of __transaction_state")
    hear(plain, "null a0 null a1")


def test_produce_and_consume_take_up_new_partitions(clusters, begin):
    cluster = clusters(1)
    write(cluster, "t", 0)
    reader, writer = begin(cluster, "consume", "t", "--format", "%p\\n"), begin(cluster, "produce", "t")
    writer.stdin.write(b"first\n")
    hear(reader, "0 0")
    grow(cluster, "t", 2)
    wait_for(lambda: writer.stdin.write(b"more\n") and "1" in reader.said(), "a record to pass the new partition")


def test_a_topic_grows_under_the_load_generator(clusters, begin):
    cluster = clusters(1)
    cluster.create("t")
    load = begin(cluster, "kafka-producer-perf-test", "--topic", "t", "--num-records", 200, "--record-size", 70000,
                 "--throughput", 100, "--reporting-interval", 10)
    wait_for(load.said, "the load")
    load.send_signal(signal.SIGSTOP)
    grow(cluster, "t", 50)
    cluster.nodes[1].stop()  # So it has to ask who leads.
    load.send_signal(signal.SIGCONT)
    cluster.start()
    assert load.wait(GUARD_S) == 0
    assert sum(map(len, read_all(cluster, "t", 50).values())) == 200


@pytest.mark.parametrize("leads", [True, False])
def test_a_classic_member_shares_with_librdkafka(cluster, begin, leads):
    cluster.create("t", partitions=5)
    if not leads:
        other = Member(cluster, "g", "t")
        wait_for(lambda: other.assigned, "librdkafka to lead")
    ours = begin(cluster, *CONSOLE, "--topic", "t", *CLASSIC)
    if leads:
        wait_for(lambda: state(cluster) == ["Stable", "1"], "ours to lead")
        other = Member(cluster, "g", "t")
    try:
        wait_for(lambda: other.assigned == {3, 4}, "the second range")
        write(cluster, "t", *range(5))
        hear(ours, "t0 t1 t2")
        wait_for(lambda: [row["committed"] for row in cluster.ask("group", "describe", "g")] == [1] * 5, "their commits")
    finally:
        other.stop()
    wait_for(lambda: state(cluster) == ["Stable", "1"], "ours to be left alone")
    coordinator_of(cluster, "g").kill()
    cluster.cairn("produce", "t", "--partition", 4, text="later\n")
    hear(ours, "t0 t1 t2 later")
    end(ours)
    assert [row["committed"] for row in cluster.ask("group", "describe", "g")] == [1, 1, 1, 1, 2]
    assert state(cluster) == ["Empty", "0"]


def test_a_classic_leader_shares_topics_that_only_others_read(clusters, begin):
    cluster = clusters(1)
    for topic in "ab":
        write(cluster, topic, 0)
        hear(begin(cluster, *CONSOLE, "--topic", topic, *CLASSIC), topic + "0")


def test_who_waits_for_a_classic_group_can_be_ended(clusters, begin, time_limit):
    cluster = clusters(1, group_initial_rebalance_delay_ms=GUARD_S * 1000)
    write(cluster, "t", 0)
    reader = begin(cluster, *CONSOLE, "--topic", "t", *CLASSIC)
    wait_for(lambda: state(cluster) == ["PreparingRebalance", "1"], "it to wait")
    reader.terminate()
    begun = time.monotonic()
    assert reader.wait(GUARD_S) == 128 + signal.SIGTERM
    time_limit("ending a consumer that waits", time.monotonic() - begun, 20)  # A call ends by itself after 30 s.
    assert state(cluster)[1] == "0" and not reader.said()


def test_the_classic_protocol_serves_where_the_cluster_has_no_other(clusters):
    cluster = clusters(1)
    cluster.cairn("kafka-features", "disable", "--feature", "group.version")
    write(cluster, "t", 0)
    assert [cluster.cairn("consume", "t", "--group", "g", "--until-end") for _ in range(2)] == ["t0\n", ""]
    refused = cluster.run(*CONSOLE, "--topic", "t", "--group", "g", "--command-property", "group.protocol=consumer")
    assert refused.returncode == 1 and "UNSUPPORTED_VERSION" in refused.stderr


def test_a_slow_pipe_is_not_taken_for_a_silent_topic(clusters):
    cluster = clusters(1)
    cluster.cairn("produce", "t", text=("x" * 999 + "\n") * 5000)
    words = [*CONSOLE, "--topic", "t", "--timeout-ms", "5000", "--max-messages", "5000", "--bootstrap-server", cluster.bootstrap]
    with subprocess.Popen([CAIRN, *words], stdout=subprocess.PIPE) as reader:
        assert reader.stdout.readline()
        time.sleep(5.5)
        assert len(reader.stdout.readlines()) == 4999
