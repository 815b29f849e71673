"""One node's clock is wrong, and the others outvote it (broker/quorum/clocks.h)."""
import time

import pytest
from confluent_kafka import Producer

from support.bad_clock import SkewedCluster
from support.clients import commit, coordinator_of, lines_of, metric, read_all
from support.cluster import CONTROLLER_PORT, PATIENT, OneController, wait_for
from support.mirror_tools import stored

DAY_S = 86400
MONTH_S = 30 * DAY_S
MOST_AHEAD = "most clocks of the cluster are more than a day ahead"
QUICK = {"log_retention_check_interval_ms": 50, "offsets_retention_check_interval_ms": 50, "num_io_threads": 3}


class SkewedOneController(SkewedCluster, OneController):
    """Clients ask all nodes, since the last one may be no broker."""

    @property
    def bootstrap(self):
        return ",".join(node.address for node in self.nodes.values())


@pytest.fixture
def cluster_class(request):
    return SkewedOneController if "only_voter" in request.node.name else SkewedCluster


def fill(cluster, topic, assignment, *config):
    cluster.place(topic, assignment, *config)
    cluster.cairn("produce", topic, text="a\n")


def wait_for_retention(cluster, *nodes):
    """Each of these nodes deletes an old record of a topic that it alone has."""
    for node in nodes:
        topic = "brief-%d" % time.monotonic_ns()
        fill(cluster, topic, str(node.id), "retention.ms=1")
        wait_for(lambda node=node, topic=topic: not stored(node, topic), "retention on node %d" % node.id)


def wait_for_finding(cluster, text):
    wait_for(lambda: text in cluster.run("doctor").stdout, repr(text))


def offsets_of(cluster, group):
    return cluster.cairn("kafka-consumer-groups", "--describe", "--group", group)


@pytest.mark.parametrize("seconds, words", [(MONTH_S, "30 days ahead of"), (-MONTH_S, "30 days behind"), (8 * 3600, "8 hours ahead of")],
                         ids=["ahead", "behind", "hours"])
@pytest.mark.parametrize("role", ["controller", "follower"])
def test_a_jump_is_outvoted_and_named(clusters, role, seconds, words):
    cluster = clusters(**QUICK, **PATIENT)
    controller = cluster.controller()
    node = controller if role == "controller" else cluster.nodes[controller.id % 3 + 1]
    others = [other for other in cluster.nodes.values() if other is not node]
    fill(cluster, "kept", ":".join(str(one.id) for one in (node, *others)), "retention.ms=3600000", "message.timestamp.type=LogAppendTime")

    cluster.turn(node, seconds)
    wait_for_finding(cluster, "the clock of node %d is %s the other nodes'" % (node.id, words))
    assert [metric(one, "cairn_clock_doubted") for one in (node, *others)] == [1, 0, 0]
    cluster.cairn("produce", "kept", text="b\n")
    wait_for_retention(cluster, *cluster.nodes.values())
    ages_s = [time.time() - int(stamp) / 1000 for stamp in lines_of(cluster, "kept", "%T")]
    assert len(ages_s) == 2 and all(-DAY_S < age_s < 600 for age_s in ages_s)

    cluster.turn(node, 0)
    wait_for(lambda: "clock" not in cluster.run("doctor").stdout, "the finding to go")


def test_offsets_of_a_coordinator_that_is_behind_do_not_expire(clusters):
    cluster = clusters(**QUICK, **PATIENT)
    fill(cluster, "t", "1:2:3")
    cluster.cairn("consume", "t", "--group", "first", "--until-end")
    node = coordinator_of(cluster, "g")
    cluster.turn(node, -MONTH_S)
    wait_for(lambda: commit(node, "g", "", -1, "t") == 0, "the commit")

    cluster.turn(node, 0)
    wait_for_retention(cluster, node)
    assert ["g", "t", "0", "5"] in [line.split()[:4] for line in offsets_of(cluster, "g").splitlines()]


def test_two_voters_that_disagree_go_by_the_earlier_clock(clusters):
    cluster = clusters(**QUICK)
    first, second, third = cluster.nodes.values()
    fill(cluster, "kept", "1:2")
    for node in third, second, first:
        node.kill()

    cluster.boot(first, MONTH_S)
    second.start()
    wait_for_finding(cluster, "the clock of node 1 is 30 days ahead of another node's")
    wait_for(first.answers, "node 1")
    wait_for_retention(cluster, first, second)
    assert len(stored(first, "kept")) == len(stored(second, "kept")) == 1


def test_the_only_voter_is_outvoted_by_the_brokers(clusters):
    cluster = clusters(start=False, **QUICK, default_replication_factor=2, min_insync_replicas=1)
    first, second, voter = cluster.nodes.values()
    cluster.boot(voter, MONTH_S, process_roles="controller", listeners="CONTROLLER://%s:%d" % (voter.host, CONTROLLER_PORT))
    first.start()
    second.start()

    wait_for(lambda: first.answers() and second.answers(), "the brokers")
    fill(cluster, "kept", "1:2")
    wait_for_finding(cluster, "the clock of node 3 is 30 days ahead of the other nodes'")
    wait_for_retention(cluster, first, second)
    assert read_all(cluster, "kept")[0] == [(0, b"a")]


@pytest.mark.parametrize("seconds", [0, MONTH_S])
def test_the_only_voter_goes_on_from_the_recorded_time_while_the_others_are_down(clusters, seconds):
    cluster = clusters(nodes=2, **QUICK)
    broker, voter = cluster.nodes.values()
    fill(cluster, "kept", "2")
    broker.stop()
    voter.stop()

    cluster.boot(voter, seconds)
    wait_for(voter.answers, "the voter")
    wait_for_retention(cluster, voter)
    assert read_all(cluster, "kept")[0] == [(0, b"a")]


def kept_by_retention(cluster):
    """A topic that expires by size shows that retention has run."""
    name = "short-%d" % time.monotonic_ns()
    cluster.create(name, retention_bytes=0, segment_ms=1)
    wait_for(lambda: cluster.run("produce", name, text="x\n") and cluster.ask("topic", "offsets", name)[0]["earliest"], "retention")
    return cluster.cairn("consume", "kept", "--until-end")


def reboot(cluster, days, **settings):
    assert cluster.nodes[1].stop() == 0
    cluster.boot(cluster.nodes[1], days * DAY_S, **settings)
    cluster.wait_ready()


def in_days(days):
    return int((time.time() + days * DAY_S) * 1000)


def test_a_jump_of_all_clocks_waits_for_a_confirmation(clusters):
    cluster = clusters(**QUICK, **PATIENT)
    fill(cluster, "kept", "1:2:3")
    wait_for_retention(cluster, *cluster.nodes.values())
    cluster.turn_all(MONTH_S)
    wait_for_finding(cluster, MOST_AHEAD)

    for node in cluster.nodes.values():
        assert node.stop() == 0
        node.start()
        cluster.wait_ready()
        wait_for_retention(cluster, node)
        assert len(stored(node, "kept")) == metric(node, "cairn_clock_doubted") == 1

    cluster.cairn("config", "set", "clock.confirmed.ms=%d" % in_days(30), "--all-brokers")
    wait_for(lambda: not any(stored(node, "kept") for node in cluster.nodes.values()), "retention by the confirmed time")
    wait_for(lambda: MOST_AHEAD not in cluster.run("doctor").stdout, "each node to learn of it")


def reboot_all(cluster, *days):
    for node in cluster.nodes.values():
        node.kill()
    for node, ahead in zip(cluster.nodes.values(), days, strict=True):
        cluster.boot(node, int(ahead * DAY_S))
    cluster.wait_ready()


@pytest.mark.parametrize("days", [(30, 30, 30), (0, 30, 400), (30, 30, 30)], ids=["all", "most", "only_voter"])
def test_clocks_that_are_ahead_from_the_start_wait_for_a_confirmation(clusters, days):
    cluster = clusters(**QUICK, **PATIENT)
    nodes = cluster.nodes.values()
    fill(cluster, "kept", "1:2:3")

    for boot in days, (0, 0, 0), days, days:
        reboot_all(cluster, *boot)
        wait_for(lambda boot=boot: (MOST_AHEAD in cluster.run("doctor").stdout) == any(boot), "the doctor's verdict")
        for node in nodes:
            topic = "old-%d" % time.monotonic_ns()
            cluster.place(topic, str(node.id), "retention.ms=1")
            cluster.cairn("produce", topic, "--input", "json", text='{"value": "a", "timestamp": %d}\n' % in_days(-1))
            wait_for(lambda node=node, topic=topic: not stored(node, topic), "retention on node %d" % node.id)
        assert [len(stored(node, "kept")) for node in nodes] == [1, 1, 1]

    cluster.cairn("config", "set", "clock.confirmed.ms=%d" % in_days(30), "--all-brokers")
    wait_for(lambda: not any(stored(node, "kept") for node in nodes), "retention by the confirmed time")
    wait_for(lambda: MOST_AHEAD not in cluster.run("doctor").stdout, "each node to learn of it")


@pytest.mark.parametrize("how", ["jump", "boot", "only_voter"])
def test_what_is_written_while_all_clocks_are_behind_does_not_expire(clusters, how):
    cluster = clusters(**QUICK, **PATIENT)
    if how == "jump":
        cluster.turn_all(-MONTH_S)
    else:
        reboot_all(cluster, -30, -30, -30)
    wait_for_finding(cluster, "most clocks of the cluster are more than a day behind")
    fill(cluster, "kept", "1:2:3", "message.timestamp.type=LogAppendTime")
    cluster.cairn("consume", "kept", "--group", "g", "--until-end")

    cluster.turn_all(0)
    reboot_all(cluster, 0, 0, 0)
    wait_for_retention(cluster, *cluster.nodes.values())
    assert "clock" not in cluster.run("doctor").stdout
    assert read_all(cluster, "kept")[0] == [(0, b"a")]
    assert ["g", "kept", "0", "1"] in [line.split()[:4] for line in offsets_of(cluster, "g").splitlines()]


@pytest.mark.parametrize("nodes", [1, 3])
@pytest.mark.parametrize("hours", [(0, 12), (-12, 0), (-720, 12)], ids=["ahead", "behind", "far_behind"])
def test_a_step_of_all_clocks_does_not_age_records(clusters, nodes, hours):
    cluster = clusters(nodes, **QUICK, **PATIENT, offsets_retention_minutes=360)
    reboot_all(cluster, *[hours[0] / 24] * nodes)
    cluster.create("kept", retention_ms=6 * 3600000, message_timestamp_type="LogAppendTime")
    cluster.cairn("produce", "kept", text="a\n")
    cluster.cairn("consume", "kept", "--group", "g", "--until-end")

    cluster.turn_all(hours[1] * 3600)
    for _ in range(2):
        wait_for_retention(cluster, *cluster.nodes.values())
        assert read_all(cluster, "kept")[0] == [(0, b"a")]
        assert cluster.cairn("consume", "kept", "--group", "g", "--until-end") == ""
        reboot_all(cluster, *[0] * nodes)


def compact_until_gone(cluster, topic):
    """Returns what is left once the cleaner has removed a value that is written here."""
    value = str(time.monotonic_ns())
    cluster.cairn("produce", topic, "--key-separator", ":", text="witness:%s\n" % value)

    def is_gone():
        cluster.cairn("produce", topic, "--key-separator", ":", text="witness:next\n")
        return value not in lines_of(cluster, topic, "%s")

    wait_for(is_gone, "a compaction")
    return lines_of(cluster, topic, "%k")


def test_a_step_of_all_clocks_does_not_age_tombstones_or_transactional_ids(clusters):
    cluster = clusters(1, **QUICK, **PATIENT, log_cleaner_backoff_ms=50, transactional_id_expiration_ms=3600000,
                       transaction_remove_expired_transaction_cleanup_interval_ms=50)
    cluster.create("t", cleanup_policy="compact", delete_retention_ms=3600000, segment_ms=1, min_cleanable_dirty_ratio=0)
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "billing"})
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce("t", key="deleted")
    producer.commit_transaction()
    assert "deleted" in compact_until_gone(cluster, "t")

    cluster.turn_all(8 * 3600)
    for _ in range(2):
        assert "deleted" in compact_until_gone(cluster, "t")
    assert "billing" in cluster.cairn("kafka-transactions", "list")


def test_clocks_that_were_behind_need_no_confirmation_if_the_controllers_was_right(clusters):
    cluster = clusters(**QUICK, **PATIENT)
    controller = cluster.controller()
    others = [node for node in cluster.nodes.values() if node is not controller]
    assert others[0].stop() == 0
    cluster.boot(others[0], -MONTH_S)
    cluster.wait_ready()
    cluster.turn(others[1], -MONTH_S)
    wait_for_finding(cluster, "most clocks of the cluster are more than a day behind")

    cluster.turn_all(0)
    wait_for(lambda: cluster.run("doctor").returncode == 0, "the finding to go")


def test_the_only_voter_may_be_corrected_first(clusters):
    cluster = clusters(**QUICK, **PATIENT)
    reboot_all(cluster, -30, -30, -30)
    wait_for_finding(cluster, "most clocks of the cluster are more than a day behind")

    cluster.turn(cluster.nodes[3], 0)
    for _ in range(20):
        assert "more than a day behind" in cluster.run("doctor").stdout
    cluster.turn_all(0)
    wait_for(lambda: "clock" not in cluster.run("doctor").stdout, "the finding to go")


def test_the_only_voter_of_a_cluster_that_began_ahead_deletes_by_the_corrected_clock(clusters):
    cluster = clusters(nodes=2, start=False, **QUICK, **PATIENT)
    broker, voter = cluster.nodes.values()
    cluster.turn_all(MONTH_S)
    cluster.start()
    cluster.turn_all(0)
    wait_for_finding(cluster, "more than a day behind")
    wait_for_retention(cluster, broker, voter)
    fill(cluster, "kept", "2")

    broker.stop()
    voter.stop()
    voter.start()
    wait_for(voter.answers, "the voter")
    wait_for_retention(cluster, voter)
    assert len(stored(voter, "kept")) == 1

    cluster.cairn("config", "set", "clock.confirmed.ms=%d" % in_days(0), "--all-brokers")
    broker.start()
    wait_for(lambda: cluster.run("doctor").stdout and "clock" not in cluster.run("doctor").stdout, "the finding to go")


def test_a_clock_that_was_behind_needs_no_confirmation(clusters):
    cluster = clusters(nodes=2, **QUICK, **PATIENT)
    reboot_all(cluster, -30, 0)
    wait_for_finding(cluster, "30 days ahead of another node's")

    reboot_all(cluster, 0, 0)
    wait_for_retention(cluster, *cluster.nodes.values())
    assert "clock" not in cluster.run("doctor").stdout


def test_the_only_node_never_believes_a_jump_by_itself(clusters):
    cluster = clusters(1, **QUICK)
    fill(cluster, "kept", "1")

    for days in 30, 30, 0, 30, 32, 400:
        reboot(cluster, days)
        assert kept_by_retention(cluster) == "a\n"
        assert ("ahead of the time that it last knew" in cluster.run("doctor").stdout) == (days > 0)


def test_the_only_node_believes_the_time_that_is_confirmed_and_no_other(clusters):
    cluster = clusters(1, **QUICK)
    fill(cluster, "kept", "1", "retention.ms=%d" % (40 * DAY_S * 1000))
    fill(cluster, "week", "1")
    reboot(cluster, 30)
    for wrong_ms in in_days(0), in_days(30) // 1000, in_days(32), 2**63 - 1:
        cluster.cairn("config", "set", "clock.confirmed.ms=%d" % wrong_ms, "--all-brokers")
        assert kept_by_retention(cluster) == cluster.cairn("consume", "week", "--until-end") == "a\n"

    cluster.cairn("config", "set", "clock.confirmed.ms=%d" % in_days(30), "--all-brokers")
    wait_for(lambda: not stored(cluster.nodes[1], "week"), "retention by the confirmed time")
    assert "that it last knew" not in cluster.run("doctor").stdout

    reboot(cluster, 60)
    assert kept_by_retention(cluster) == "a\n"
    wait_for_finding(cluster, "ahead of the time that it last knew")


def test_the_file_can_confirm_the_time(clusters):
    cluster = clusters(1, **QUICK)
    fill(cluster, "week", "1")
    cluster.cairn("config", "set", "clock.confirmed.ms=%d" % in_days(0), "--all-brokers")
    reboot(cluster, 30, clock_confirmed_ms=in_days(30))
    wait_for(lambda: not stored(cluster.nodes[1], "week"), "retention by the confirmed time")


def test_what_the_only_node_writes_while_its_clock_is_behind_does_not_expire(clusters):
    cluster = clusters(1, **QUICK)
    reboot(cluster, -30)
    wait_for_finding(cluster, "30 days behind the time that it last knew")
    fill(cluster, "kept", "1", "message.timestamp.type=LogAppendTime")

    reboot(cluster, 0)
    assert kept_by_retention(cluster) == "a\n"
    assert "clock" not in cluster.run("doctor").stdout
