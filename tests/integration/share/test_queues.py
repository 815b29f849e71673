"""Share groups with our own commands; Kafka's clients and tools are in tests/interop."""
import os
import signal
import subprocess
import time

import pytest

from support.clients import kcat, set_quota
from support.cluster import CAIRN, GUARD_S, wait_for


class Taker:
    """`kafka-console-share-consumer`, until it is told to leave."""

    def __init__(self, cluster, topic, group):
        self.path = os.path.join(cluster.directory, "taker%d" % len(os.listdir(cluster.directory)))
        with open(self.path, "w") as out:
            self.process = subprocess.Popen([CAIRN, "kafka-console-share-consumer", "--bootstrap-server", cluster.bootstrap, "--topic", topic,
                                             "--group", group], stdout=out, stderr=subprocess.PIPE, text=True)

    def lines(self):
        with open(self.path) as out:
            return out.read().splitlines()

    def leave(self):
        self.process.terminate()
        said = self.process.communicate(timeout=GUARD_S)[1]
        assert self.process.returncode == 128 + signal.SIGTERM and "Processed a total of %d messages" % len(self.lines()) in said, said


@pytest.fixture
def takers(cluster):
    """Three of them; none outlives a test that failed."""
    cluster.create("t", partitions=6)
    cluster.cairn("config", "set", "share.auto.offset.reset=earliest", "--group", "g")
    started = [Taker(cluster, "t", "g") for _ in range(3)]
    yield started
    for taker in started:
        taker.process.kill()
        taker.process.wait()


def test_takers_get_everything_while_leaders_die(cluster, takers):
    sent = 0

    def taken():
        return {int(line) for taker in takers for line in taker.lines()}

    for victim in list(cluster.nodes.values()):
        for alive in True, False:
            # With keys, or chance may leave a partition without records.
            cluster.cairn("produce", "t", "--key-separator", ":", text="".join("%d:%d\n" % (n, n) for n in range(sent, sent + 500)))
            sent += 500
            if alive:
                victim.kill()
        wait_for(lambda: taken() == set(range(sent)), "all records without node %d" % victim.id)
        victim.start()
        cluster.wait_in_sync("t")

    def shares():
        members = cluster.cairn("kafka-share-groups", "--describe", "--group", "g", "--members").splitlines()[2:]
        return len(members), sorted(number for row in members for number in row.partition("t:")[2].split(","))

    # The first one had all of them, and hears with its next heartbeat that it has to share.
    wait_for(lambda: shares() == (3, list("012345")), "each partition to have one member")
    for taker in takers:
        taker.leave()
    group = cluster.ask("group", "describe", "g")
    assert [row["lag"] for row in group] == [0] * 6 and sum(row["committed"] for row in group) == sent
    assert sum(len(taker.lines()) for taker in takers) <= sent + 3 * 500, "only what had just come when a leader died comes again"


def test_the_first_group_of_all_can_be_told_where_to_begin(clusters):
    cluster = clusters(nodes=1, share_coordinator_state_topic_num_partitions=1)
    cluster.create("t")
    cluster.cairn("produce", "t", text="a\nb\n")
    reset = ["kafka-share-groups", "--reset-offsets", "--group", "g", "--topic", "t", "--to-earliest", "--execute"]
    wait_for(lambda: cluster.run(*reset).returncode == 0, "its coordinator to be there")
    assert cluster.cairn("kafka-console-share-consumer", "--topic", "t", "--group", "g", "--max-messages", 2) == "a\nb\n"


def test_records_are_released_and_refused(clusters):
    cluster = clusters(nodes=1)
    cluster.create("t")
    cluster.cairn("config", "set", "share.auto.offset.reset=earliest", "--group", "g")
    cluster.cairn("produce", "t", text="a\nb\nc\n")
    read = ["kafka-console-share-consumer", "--topic", "t", "--group", "g", "--formatter-property", "print.delivery=true", "--max-messages"]
    assert cluster.cairn(*read, 3, "--release") == "Delivery:1\ta\nDelivery:1\tb\nDelivery:1\tc\n"
    assert cluster.cairn(*read, 1, "--reject") == "Delivery:2\ta\n"
    assert cluster.cairn(*read, 2) == "Delivery:2\tb\nDelivery:2\tc\n"
    assert cluster.cairn(*read, 1, "--timeout-ms", 300) == ""
    assert cluster.cairn("kafka-share-groups", "--list", "--state").split() == ["GROUP", "STATE", "g", "Empty"]
    cluster.cairn("kafka-share-groups", "--reset-offsets", "--group", "g", "--topic", "t", "--to-earliest", "--execute")
    assert cluster.cairn(*read, 1).endswith("\ta\n")
    assert "was successful" in cluster.cairn("kafka-share-groups", "--delete", "--group", "g")
    assert cluster.cairn("kafka-share-groups", "--list") == ""


def queue(clusters, partitions, count, **settings):
    """Records of 10 kB, each in a batch of its own, that begin with their partition and their number."""
    cluster = clusters(nodes=1, **settings)
    cluster.create("t", partitions=partitions, retention_bytes=-1)
    cluster.cairn("config", "set", "share.auto.offset.reset=earliest", "--group", "g")
    for partition in range(partitions):
        kcat(cluster, "-P", "-t", "t", "-p", partition, "-X", "batch.num.messages=1",
             text="".join("%d %-10000d\n" % (partition, i) for i in range(count)))
    return cluster


def take(cluster, count):
    said = cluster.cairn("kafka-console-share-consumer", "--topic", "t", "--group", "g", "--max-messages", count)
    return [tuple(map(int, line.split())) for line in said.splitlines()]


def test_all_partitions_have_their_turn_when_records_are_checked_first(clusters):
    cluster = queue(clusters, 3, 2000, log_scrub_on_read="all")
    assert {partition for partition, _ in take(cluster, 3000)} == {0, 1, 2}


def test_a_pause_for_a_quota_does_not_outlast_the_locks(clusters):
    cluster = queue(clusters, 1, 60, quota_window_num=2, group_share_min_record_lock_duration_ms=4000,
                    group_share_record_lock_duration_ms=4000)
    assert set_quota(cluster, [("client-id", None)], "consumer_byte_rate", 100000) == 0
    begin = time.monotonic()
    assert take(cluster, 60) == [(0, i) for i in range(60)] and time.monotonic() - begin > 3
    cluster.cairn("produce", "t", text="0 60\n")
    assert take(cluster, 1) == [(0, 60)]


def test_the_brokers_retention_leaves_what_groups_have_done(clusters):
    cluster = queue(clusters, 1, 2, log_retention_bytes=0, log_retention_check_interval_ms=50)
    assert take(cluster, 1) == [(0, 0)]
    cluster.cairn("produce", "other", text="a\n")
    wait_for(lambda: not kcat(cluster, "-C", "-t", "other", "-e", "-q"), "retention to come by")
    assert cluster.nodes[1].stop() == 0
    cluster.start()
    assert take(cluster, 1) == [(0, 1)]
