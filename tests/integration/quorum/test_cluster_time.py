"""One wrong clock is outvoted (broker/core/safety/clocks.c), and a step of most is a gap (broker/base/metadata/time_gaps.h)."""
import re
import time
from pathlib import Path

import pytest
from confluent_kafka import Producer

from support.bad_clock import SkewedCluster
from support.clients import commit, coordinator_of, lines_of, metric, read_all
from support.cluster import CONTROLLER_PORT, PATIENT, OneController, wait_for
from support.mirror_tools import stored

DAY_S = 86400
MONTH_S = 30 * DAY_S
GAP = "the cluster was down, or its clocks stepped ahead, for up to "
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


def test_a_broker_accepts_timestamps_of_its_own_clock_before_the_others_agree(clusters):
    cluster = clusters(**QUICK, **PATIENT)
    for node in (1, 2):
        fill(cluster, "on-%d" % node, str(node))
    cluster.turn(cluster.nodes[1], MONTH_S)
    wait_for_finding(cluster, "the clock of node 1 is 30 days ahead")

    def error_of(topic, ahead_s):
        errors, producer = [], Producer({"bootstrap.servers": cluster.bootstrap})
        producer.produce(topic, b"x", timestamp=int(time.time() + ahead_s) * 1000, on_delivery=lambda error, _: errors.append(error))
        producer.flush(30)
        return errors[0] and errors[0].name()

    assert [error_of("on-1", ahead_s) for ahead_s in (0, MONTH_S, 2 * MONTH_S)] == [None, None, "INVALID_TIMESTAMP"]
    assert error_of("on-2", MONTH_S) == "INVALID_TIMESTAMP"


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


def reboot(cluster, days, **settings):
    assert cluster.nodes[1].stop() == 0
    cluster.boot(cluster.nodes[1], days * DAY_S, **settings)
    cluster.wait_ready()


def in_days(days):
    return int((time.time() + days * DAY_S) * 1000)


def wait_for_health(cluster, gap):
    """`doctor` passes, and has a note on a gap of this length, or on none. Returns its notes."""
    def passes():
        done = cluster.doctor()
        has_gap = GAP + gap in done.stderr if gap else GAP not in done.stderr
        return done.returncode == 0 and has_gap and done

    return wait_for(passes, "a healthy cluster with a gap of %s" % gap).stderr


@pytest.mark.parametrize("nodes", [1, 3])
def test_a_step_of_all_clocks_delays_only_older_records_until_it_is_confirmed(clusters, nodes):
    cluster = clusters(nodes, **QUICK, **PATIENT)
    fill(cluster, "kept", ":".join(map(str, cluster.nodes)))
    wait_for_retention(cluster, *cluster.nodes.values())
    cluster.turn_all(MONTH_S)

    for node in cluster.nodes.values():
        wait_for_health(cluster, "30 days")
        assert node.stop() == 0
        node.start()
        cluster.wait_ready()
        wait_for_retention(cluster, node)
        assert (len(stored(node, "kept")), metric(node, "cairn_clock_doubted")) == (1, 0)

    (command,) = re.findall(r"clocks are right: cairn (.*)", wait_for_health(cluster, "30 days"))
    cluster.cairn(*command.split())
    wait_for(lambda: not any(stored(node, "kept") for node in cluster.nodes.values()), "retention by the confirmed time")
    wait_for_health(cluster, None)


def step_and_record(cluster, seconds):
    def records():
        return sum(path.read_bytes().count(b"agreed.ms") for path in Path(cluster.nodes[1].directory).glob("*/__cluster_metadata-0/*.log"))

    before = wait_for(records, "a recorded time")
    cluster.turn_all(seconds)
    wait_for(lambda: records() > before, "the step to be recorded")


@pytest.mark.parametrize("nodes", [1, 3])
def test_deletion_catches_up_once_the_cluster_has_run_as_long_as_the_gap(clusters, nodes):
    cluster = clusters(nodes, **QUICK, **PATIENT)
    fill(cluster, "kept", ":".join(map(str, cluster.nodes)), "retention.ms=%d" % (20 * 60000))
    step_and_record(cluster, 12 * 60)
    wait_for_health(cluster, "12 minutes")

    # Steps of a recording interval count as running.
    for minutes in 17, 22:
        step_and_record(cluster, minutes * 60)
        wait_for_retention(cluster, *cluster.nodes.values())
        assert read_all(cluster, "kept")[0] == [(0, b"a")]

    cluster.turn_all(25 * 60)
    wait_for(lambda: not any(stored(node, "kept") for node in cluster.nodes.values()), "retention to catch up")
    wait_for_health(cluster, None)


def reboot_all(cluster, *days):
    for node in cluster.nodes.values():
        node.kill()
    for node, ahead in zip(cluster.nodes.values(), days, strict=True):
        cluster.boot(node, int(ahead * DAY_S))
    cluster.wait_ready()


@pytest.mark.parametrize("days", [(30, 30, 30), (0, 30, 400), (30, 30, 30)], ids=["all", "most", "only_voter"])
def test_clocks_that_are_ahead_from_the_start_leave_a_gap(clusters, days):
    cluster = clusters(**QUICK, **PATIENT)
    nodes = cluster.nodes.values()
    fill(cluster, "kept", "1:2:3")

    for boot in days, (0, 0, 0), days, days:
        reboot_all(cluster, *boot)
        wait_for(lambda boot=boot: (GAP + "30 days" in cluster.run("doctor").stderr) == any(boot), "the doctor's note")
        wait_for_retention(cluster, *nodes)
        assert [len(stored(node, "kept")) for node in nodes] == [1, 1, 1]


def wait_until_stamps_are(cluster, days):
    cluster.place("stamps", "1", "message.timestamp.type=LogAppendTime")

    def follows():
        cluster.cairn("produce", "stamps", text="a\n")
        return abs(int(lines_of(cluster, "stamps", "%T")[-1]) - in_days(days)) < 600000

    wait_for(follows, "timestamps by the clocks")


@pytest.mark.parametrize("how", ["jump", "boot", "only_voter"])
def test_what_is_written_while_all_clocks_are_behind_does_not_expire(clusters, how):
    cluster = clusters(**QUICK, **PATIENT)
    if how == "jump":
        cluster.turn_all(-MONTH_S)
    else:
        reboot_all(cluster, -30, -30, -30)
    wait_until_stamps_are(cluster, -30)
    wait_for_health(cluster, None)
    fill(cluster, "kept", "1:2:3", "message.timestamp.type=LogAppendTime")
    cluster.cairn("consume", "kept", "--group", "g", "--until-end")

    cluster.turn_all(0)
    reboot_all(cluster, 0, 0, 0)
    wait_for_retention(cluster, *cluster.nodes.values())
    wait_for_health(cluster, "30 days")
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


def test_what_is_written_after_a_gap_expires_on_time(clusters):
    cluster = clusters(1, **QUICK, log_cleaner_backoff_ms=50, transactional_id_expiration_ms=1000, offsets_retention_minutes=1,
                       transaction_remove_expired_transaction_cleanup_interval_ms=50, deleted_topic_retention_ms=1000)
    cluster.create("t", cleanup_policy="compact", delete_retention_ms=100, segment_ms=1, min_cleanable_dirty_ratio=0,
                   message_timestamp_type="LogAppendTime")
    cluster.create("gone")
    step_and_record(cluster, 3 * DAY_S)
    wait_for_health(cluster, "3 days")

    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "billing"})
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce("t", key="deleted")
    producer.commit_transaction()
    cluster.cairn("consume", "t", "--group", "readers", "--until-end")
    cluster.cairn("topic", "delete", "gone")
    cluster.turn_all(3 * DAY_S + 120)

    wait_for(lambda: "deleted" not in compact_until_gone(cluster, "t"), "the tombstone to expire")
    wait_for(lambda: "billing" not in cluster.cairn("kafka-transactions", "list"), "the transactional id to expire")
    wait_for(lambda: "readers" not in cluster.cairn("group", "list"), "the offsets to expire")
    wait_for(lambda: "gone" not in cluster.cairn("topic", "list", "--deleted"), "the deleted topic to expire")
    wait_for_health(cluster, "3 days")


def test_the_only_voter_of_a_cluster_that_began_ahead_deletes_by_the_corrected_clock(clusters):
    cluster = clusters(nodes=2, start=False, **QUICK, **PATIENT)
    broker, voter = cluster.nodes.values()
    cluster.turn_all(MONTH_S)
    cluster.start()
    cluster.turn_all(0)
    wait_until_stamps_are(cluster, 0)
    wait_for_retention(cluster, broker, voter)
    fill(cluster, "kept", "2")

    broker.stop()
    voter.stop()
    voter.start()
    wait_for(voter.answers, "the voter")
    wait_for_retention(cluster, voter)
    assert len(stored(voter, "kept")) == 1

    broker.start()
    wait_for_health(cluster, None)


def test_one_clock_that_was_behind_leaves_no_gap(clusters):
    cluster = clusters(nodes=2, **QUICK, **PATIENT)
    reboot_all(cluster, -30, 0)
    wait_for_finding(cluster, "30 days ahead of another node's")

    reboot_all(cluster, 0, 0)
    wait_for_retention(cluster, *cluster.nodes.values())
    wait_for_health(cluster, None)


def test_the_only_node_keeps_its_records_whatever_time_it_boots_with(clusters):
    cluster = clusters(1, **QUICK)
    fill(cluster, "kept", "1")

    for days in 30, 30, 0, 30, 32, 400:
        reboot(cluster, days)
        wait_for_retention(cluster, cluster.nodes[1])
        assert read_all(cluster, "kept")[0] == [(0, b"a")]
        if days:
            wait_for_health(cluster, "%d days" % days)


def test_the_file_can_confirm_the_time(clusters):
    cluster = clusters(1, **QUICK)
    fill(cluster, "week", "1")
    cluster.cairn("config", "set", "clock.confirmed.ms=%d" % in_days(0), "--all-brokers")
    reboot(cluster, 30, clock_confirmed_ms=in_days(30))
    wait_for(lambda: not stored(cluster.nodes[1], "week"), "retention by the confirmed time")


def test_what_the_only_node_writes_while_its_clock_is_behind_does_not_expire(clusters):
    cluster = clusters(1, **QUICK)
    reboot(cluster, -30)
    wait_for_health(cluster, None)
    fill(cluster, "kept", "1", "message.timestamp.type=LogAppendTime")

    reboot(cluster, 0)
    wait_for_retention(cluster, cluster.nodes[1])
    assert read_all(cluster, "kept")[0] == [(0, b"a")]
    wait_for_health(cluster, "30 days")
