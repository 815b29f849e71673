"""Kafka Streams (java/Streams.java) against three brokers."""
import collections
import os
import random
import threading
import time

import pytest

from jvm import java
from support.clients import Writer, kcat
from support.cluster import PATIENT, wait_for
from support.interop_names import same_dump
from transcript import RECORD, Transcript

PARTITIONS = 3
# Kafka keeps topology descriptions only with a plugin.
PLUGIN = {"group_streams_topology_description_plugin_class": "org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin"} if RECORD else {}


@pytest.fixture
def cluster(clusters):
    """Whoever is killed is missed as soon as in the classic protocol."""
    return clusters(group_streams_session_timeout_ms=6000, group_streams_min_session_timeout_ms=6000, group_streams_heartbeat_interval_ms=500,
                    group_streams_min_heartbeat_interval_ms=500, group_streams_initial_rebalance_delay_ms=500)


@pytest.fixture(params=["classic", "streams"])
def protocol(request):
    return "group.protocol=" + request.param


def test_words_are_counted_exactly_once_while_a_broker_dies(jvm, cluster, protocol):
    cluster.create("lines", partitions=PARTITIONS)
    cluster.create("counts", partitions=PARTITIONS)
    chance = random.Random(1)
    expected = collections.Counter()

    def feed(lines):
        words = [["w%d" % chance.randrange(200) for _ in range(5)] for _ in range(lines)]
        expected.update(word for line in words for word in line)
        kcat(cluster, "-P", "-t", "lines", "-X", "enable.idempotence=true", text="".join(" ".join(line) + "\n" for line in words))

    def counted():
        """The last count of each word; a word is in one partition only, so its counts are in order."""
        out = kcat(cluster, "-C", "-t", "counts", "-e", "-q", "-f", "%k %s\n", "-X", "isolation.level=read_committed")
        return {word: int(count) for word, count in map(str.split, out.splitlines())}

    def start():
        return jvm.start("Streams", "words", cluster.bootstrap, "lines", "counts", os.path.join(cluster.directory, "streams"), protocol)

    def wait_for_all(what):
        wait_for(lambda: streams.status is not None or counted() == expected, "the counts " + what)
        assert streams.status is None, streams.err[-6000:]

    streams = start()
    feed(400)
    wait_for_all("of three brokers")
    feed(400)
    node = cluster.nodes[next(row["coordinator"] for row in cluster.ask("group", "list") if row["group"] == "words")]
    node.kill()
    feed(400)
    wait_for_all("without node %d" % node.id)
    node.start()
    feed(400)
    wait_for_all("with node %d again" % node.id)
    streams.stop()
    streams.wait()

    streams = start()
    feed(400)
    wait_for_all("that go on from the changelog")
    streams.stop()
    streams.wait()


class Numbers(threading.Thread):
    """Feeds numbers, and knows every sum that has to come out: {KEY@START: [sums]}"""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.writer = Writer(cluster, "numbers")
        self.expected = collections.defaultdict(list)
        self.enough = threading.Event()
        self.start()

    def run(self):
        chance = random.Random(1)
        begin = int(time.time() - 60) * 1000  # Brokers delete what is a week old.
        while not self.enough.wait(0.01):
            for partition in range(PARTITIONS):
                key, number, then = "%d-%d" % (partition, chance.randrange(10)), chance.randrange(1000), begin + chance.randrange(60000)
                sums = self.expected["%s@%d" % (key, then // 10000 * 10000)]
                sums.append(sums[-1] + number if sums else number)
                self.writer.write(str(number), key=key, partition=partition, timestamp=then)

    def finish(self):
        self.enough.set()
        self.join()
        self.writer.finish()
        return self.expected


def test_windows_add_up_while_instances_are_killed(cluster, protocol):
    cluster.create("numbers", partitions=PARTITIONS)
    cluster.create("sums", partitions=PARTITIONS)
    if "streams" in protocol:  # Others take over from their copies of the state.
        cluster.cairn("config", "set", "streams.num.standby.replicas=1", "--group", "sums")

    def start(number):
        return java("Streams", "sums", cluster.bootstrap, "numbers", "sums", os.path.join(cluster.directory, "streams%d" % number),
                    "num.stream.threads=1", "statestore.cache.max.bytes=0", protocol)

    def found():
        sums = collections.defaultdict(list)
        # An end is where a fetch brings nothing: while others write all the time, only an impatient one gets there.
        settings = ["-X", "isolation.level=read_committed", "-X", "fetch.wait.max.ms=1"]
        for line in kcat(cluster, "-C", "-t", "sums", "-e", "-q", "-f", "%k %s\n", *settings).splitlines():
            key, number = line.split()
            sums[key].append(int(number))
        return sums

    def progress():
        """How many sums there are of each partition's keys."""
        count = collections.Counter()
        for key, sums in found().items():
            count[key[0]] += len(sums)
        return count

    numbers = Numbers(cluster)
    instances = [start(number) for number in range(3)]
    try:
        for number, instance in enumerate(instances):
            before = progress()
            wait_for(lambda: len(progress() - before) == PARTITIONS, "all partitions to go on")
            instance.kill()
            instance.wait()
            instances[number] = start(number)
        expected = numbers.finish()
        wait_for(lambda: found() == expected, "all sums")
    finally:
        for instance in instances:
            instance.kill()
            instance.wait()


def test_kafkas_tool_looks_after_an_application(jvm, clusters):
    # The group has to stay Stable for many commands, so its member keeps the default session timeout.
    cluster = clusters(**PATIENT, group_streams_heartbeat_interval_ms=500, group_streams_min_heartbeat_interval_ms=500,
                       group_streams_initial_rebalance_delay_ms=500, **PLUGIN)
    on = Transcript(jvm, cluster)
    groups = ["kafka-streams-groups", "--group", "words"]
    various = [r"\S{22}(?= streams)", r"\b[0-9a-f-]{36}\b", r"host\d:9092 \(\d\)", r"\b\d+(?= 0 #)|(?<=words )\d+(?= 0 )|(?<=streams )\d+", r"(?<=Stable )\d+ \d+", r"(?<=words )\S{22}(?= #)"]
    for topic in "lines", "counts":
        cluster.create(topic, partitions=PARTITIONS)
    kcat(cluster, "-P", "-t", "lines", "-p", 1, "-X", "acks=all", text="a b\nb c\n" * 10)
    streams = jvm.start("Streams", "words", cluster.bootstrap, "lines", "counts", os.path.join(cluster.directory, "streams"), "group.protocol=streams",
                        "num.stream.threads=1")
    wait_for(lambda: "Stable" in on.ask(*groups, "--describe", "--state", status=None), "a member with its tasks")
    wait_for(lambda: "c 10\n" in kcat(cluster, "-C", "-t", "counts", "-e", "-q", "-f", "%k %s\n", "-X", "isolation.level=read_committed"), "counts")
    on.tool("kafka-streams-groups", "--list")
    on.tool("kafka-streams-groups", "--list", "--state")
    on.tool("kafka-groups", "--list")
    on.tool(*groups, "--describe", "--state", hide=various)
    on.tool(*groups, "--describe", "--state", "--verbose", hide=various)
    on.tool(*groups, "--describe", "--members", hide=various)
    on.tool(*groups, "--describe", "--members", "--verbose", hide=various)
    on.tool(*groups, "--describe", "--topology")
    on.tool(*groups, "--reset-offsets", "--to-earliest", "--all-input-topics", "--execute")
    on.tool(*groups, "--delete-offsets", "--input-topic", "lines")
    on.tool(*groups, "--delete")
    assert '"type":"23"' in same_dump(jvm, cluster, "__consumer_offsets", "--offsets-decoder")
    streams.stop()
    streams.wait()
    on.tool(*groups, "--describe", "--members")
    on.tool(*groups, "--describe", "--state", hide=various)
    on.tool(*groups, "--describe", sort=True)
    on.tool(*groups, "--reset-offsets", "--to-earliest", "--input-topic", "lines:1", "--dry-run")
    on.tool(*groups, "--reset-offsets", "--to-earliest", "--all-input-topics", "--execute")
    on.tool(*groups, "--describe", sort=True)
    on.tool("kafka-topics", "--list")
    on.tool(*groups, "--delete-offsets", "--input-topic", "lines")
    on.tool(*groups, "--delete", "--delete-all-internal-topics")
    on.tool("kafka-streams-groups", "--list")
    on.tool(*groups, "--describe")
    on.check("streams-groups")
