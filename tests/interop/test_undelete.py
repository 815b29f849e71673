"""What running clients do when their topic is deleted and undeleted.

Under its own name, all of them go on. In place of a newer topic, or under another name, some need a restart, which the
undelete says. Those tests check that a restart is enough, and that the reason for the warning still holds.
"""
import collections
import os
import random

import pytest

from programs import MEMBERS, WRITERS
from support.clients import Writer, kcat, lines_of
from support.cluster import PATIENT, wait_for
from support.restoring import offsets_of
from support.undeleting import delete

CONSUMERS = ("java eager", "java consumer", "confluent-kafka", "confluent-kafka consumer", "franz-go")
PRODUCERS = ("java 4.4.0", "confluent-kafka", "franz-go")
PARTITIONS = 3


@pytest.fixture
def cluster(clusters):
    return clusters(**PATIENT, auto_create_topics_enable="false", offsets_topic_num_partitions=3, transaction_state_log_num_partitions=3,
                    group_consumer_heartbeat_interval_ms=500, group_streams_heartbeat_interval_ms=500,
                    group_streams_min_heartbeat_interval_ms=500, group_streams_initial_rebalance_delay_ms=0)


def said(member, word):
    return [line.split(" ")[1:] for line in member.out[:member.out.rfind("\n") + 1].splitlines() if line.startswith(word + " ")]


def read_by(member):
    return [" ".join(words[2:]) for words in said(member, "read")]


def undelete(cluster, *options):
    """Returns its warnings."""
    done = cluster.run("topic", "undelete", "t", *options)
    assert done.returncode == 0, done.stderr
    return done.stderr


class Clients:
    """A producer of each library, and consumers in a group each, on the topic `t` of one partition."""

    def __init__(self, begin, cluster):
        self.cluster = cluster
        self.consumers = {name: begin(MEMBERS[name], cluster.bootstrap, name, "t") for name in CONSUMERS}
        self.producers = {name: begin(WRITERS[name][0], cluster.bootstrap, "t") for name in PRODUCERS}

    def write(self, word):
        """Returns the records, one from each producer."""
        records = {name: f"none {word} {name}" for name in PRODUCERS}
        for name, record in records.items():
            self.producers[name].write(record + "\n")
        return list(records.values())

    def check_read(self, records, skipped=0):
        """The topic has these records, and each consumer has read and committed those after `skipped`, once and in order."""
        wait_for(lambda: len(lines_of(self.cluster, "t", "%s")) >= len(records), "the records to be written")
        stored = lines_of(self.cluster, "t", "%s")
        assert sorted(stored) == sorted(records)

        for name, member in self.consumers.items():
            wait_for(lambda name=name: offsets_of(self.cluster, name, ("t", 0)) == [len(stored)], name + " to commit")
            wait_for(lambda member=member: stored[-1] in read_by(member), name + " to print")
            assert read_by(member) == stored[skipped:], name

    def stop(self):
        for member in self.consumers.values():
            member.stop()
        for producer in self.producers.values():
            producer.write_end()
        for program in *self.consumers.values(), *self.producers.values():
            program.wait()


def test_running_clients_go_on_when_the_topic_returns_under_its_name(begin, cluster):
    cluster.create("t")
    clients = Clients(begin, cluster)
    records = clients.write("before")
    clients.check_read(records)

    delete(cluster, "t")
    records += clients.write("meanwhile")
    for java in clients.producers["java 4.4.0"], clients.consumers["java eager"], clients.consumers["java consumer"]:
        wait_for(lambda java=java: "UNKNOWN_TOPIC" in java.err, "Java's clients to miss the topic")
    for name in "confluent-kafka", "confluent-kafka consumer":
        wait_for(lambda name=name: said(clients.consumers[name], "holds")[-1] == ["?"], name + " to lose its partition")

    assert "Restart" not in undelete(cluster)
    clients.check_read(records + clients.write("after"))
    clients.stop()


def test_clients_that_are_stopped_for_a_replacement_go_on_at_their_old_offsets(begin, cluster):
    cluster.create("t")
    clients = Clients(begin, cluster)
    old = clients.write("first") + clients.write("second")
    clients.check_read(old)
    clients.stop()

    delete(cluster, "t")
    cluster.create("t")
    clients = Clients(begin, cluster)
    newer = clients.write("newer")
    clients.check_read(newer)
    clients.stop()
    running = {name: begin(MEMBERS[name], cluster.bootstrap, "running " + name, "t") for name in CONSUMERS[:-1]}
    for name in running:
        wait_for(lambda name=name: offsets_of(cluster, "running " + name, ("t", 0)) == [len(newer)], name + ", which is not stopped")

    assert "skip or repeat records" in undelete(cluster, "--replace")
    clients = Clients(begin, cluster)
    clients.check_read(old + clients.write("after"), skipped=len(old))

    # Those that were not stopped have no offset in the undeleted topic, and must not keep their position in the other.
    stored = lines_of(cluster, "t", "%s")
    for name, member in running.items():
        wait_for(lambda member=member: read_by(member)[-len(stored):] == stored, name + " to read from the start")


def test_clients_need_a_restart_when_the_id_returns_under_another_name(begin, cluster):
    cluster.create("t")
    clients = Clients(begin, cluster)
    clients.check_read(clients.write("before"))

    delete(cluster, "t")
    cluster.create("t")
    assert "write to or read from 'old' without an error" in undelete(cluster, "--as", "old")
    kcat(cluster, "-P", "-t", "old", text="only in old\n")
    kcat(cluster, "-P", "-t", "t", text="only in t\n")

    # The consumers of Java and librdkafka follow the name.
    for name in CONSUMERS[:-1]:
        wait_for(lambda name=name: offsets_of(cluster, name, ("t", 0)) == [1], name + " to commit")
        wait_for(lambda name=name: read_by(clients.consumers[name])[len(PRODUCERS):] == ["only in t"], name + " to print")

    # The producers of Java and franz-go follow the id, which they have had no reason to look up again.
    java, librdkafka, franz = clients.write("stale")
    wait_for(lambda: {java, franz} <= set(lines_of(cluster, "old", "%s")), "the records that are sent by id")
    wait_for(lambda: librdkafka in lines_of(cluster, "t", "%s"), "the record that is sent by name")
    clients.stop()

    restarted = Clients(begin, cluster)
    records = restarted.write("after")
    for name, member in restarted.consumers.items():
        wait_for(lambda member=member: set(records) <= set(read_by(member)), name + " to read the new topic")
        assert set(read_by(member)) <= {"only in t", librdkafka, *records}, name
    assert read_by(restarted.consumers["franz-go"])[0] == "only in t"


@pytest.mark.parametrize("protocol", ["classic", "streams"])
def test_streams_counts_exactly_once_after_its_input_is_undeleted(jvm, cluster, protocol):
    """Streams shuts down when a source topic is missing, so it is started again."""
    cluster.create("t", PARTITIONS)
    cluster.create("counts", PARTITIONS)
    chance, expected = random.Random(1), collections.Counter()

    def start():
        # Without a cache, each word of the input gives one result.
        return jvm.start("Streams", "words", cluster.bootstrap, "t", "counts", os.path.join(cluster.directory, "streams"),
                         "group.protocol=" + protocol, "statestore.cache.max.bytes=0", "num.stream.threads=1")

    def feed(lines):
        writer = Writer(cluster, "t")
        for number in range(lines):
            words = [f"w{chance.randrange(100)}" for _ in range(5)]
            expected.update(words)
            writer.write(" ".join(words), partition=number % PARTITIONS)
        writer.finish()

    def results():
        counts = collections.defaultdict(list)
        for word, count in map(str.split, lines_of(cluster, "counts", "%k %s", isolation_level="read_committed", fetch_wait_max_ms=1)):
            counts[word].append(int(count))
        return counts

    def check_results():
        wait_for(lambda: streams.status is not None or sum(map(len, results().values())) >= expected.total(), "all results")
        assert streams.status is None, streams.err[-6000:]
        assert results() == {word: list(range(1, count + 1)) for word, count in expected.items()}

    streams = start()
    feed(300)
    check_results()

    feed(10000)  # The deletion comes while it works on these.
    delete(cluster, "t")
    streams.wait(None)
    assert "MissingSourceTopicException" in streams.err, streams.err[-6000:]
    print(f"{sum(map(len, results().values()))} of {expected.total()} results were committed when Streams shut down")

    undelete(cluster)
    streams = start()
    feed(300)
    check_results()

    streams.stop()
    streams.wait()
    assert sum(map(len, results().values())) == expected.total()
