"""`cairn rebalance` moves no more than it is asked to, a few at a time, and leaves others' throttles alone."""
import collections
import json
import os
import re
import signal

import pytest

from support.bad_disk import break_disk
from support.clients import Writer, check_complete
from support.cluster import PATIENT, OneController, wait_for
from support.decommission import SETTINGS, lose
from support.disks import layer  # noqa: F401
from support.rebalancing import SLOW, begin, fill, homes, interrupt, outcome, throttles  # noqa: F401

LISTS = "leader.replication.throttled.replicas", "follower.replication.throttled.replicas"
RATES = "leader.replication.throttled.rate", "follower.replication.throttled.rate"


@pytest.fixture
def cluster_class():
    return OneController


def targets(cluster):
    """How many running moves go to each broker."""
    listed = cluster.cairn("kafka-reassign-partitions", "--list")
    return collections.Counter(int(broker) for broker in re.findall(r"adding: (\d+)", listed))


def test_a_repair_moves_only_the_replicas_of_lost_or_excluded_brokers(clusters):
    cluster = clusters(nodes=4, **SETTINGS)
    cluster.place("uneven", ",".join(["2"] * 12))
    cluster.place("t", "1:2,2:1")
    assert cluster.cairn("rebalance", "--repair-only").endswith("\nNo replicas to move.\n")
    assert [move["from"] for move in cluster.ask("rebalance", "--repair-only", "--exclude-broker", 1)["moves"]] == [[1], [1]]

    lose(cluster, 1)
    assert len(cluster.ask("rebalance")["moves"]) > 2
    cluster.cairn("rebalance", "--execute", "--repair-only")
    assert homes(cluster, "uneven") == [[2]] * 12
    assert all(1 not in replicas and len(replicas) == 2 for replicas in homes(cluster, "t"))


@pytest.mark.parametrize("options, limit", [([], 5), (["--max-moves", 2], 2)])
def test_moves_start_a_few_at_a_time_and_a_cancel_stops_the_rest(clusters, begin, options, limit):  # noqa: F811
    cluster = clusters(**SETTINGS, **SLOW)
    cluster.place("t", ",".join(["1"] * 12))
    writer = fill(cluster, "t", 12)

    command = begin(cluster, "rebalance", "--execute", "--throttle", 1000, *options)
    assert targets(cluster).total() == limit, "broker 1 sends all of them"
    assert len(cluster.ask("rebalance", "--cancel")) == limit
    status, said = outcome(command)
    assert status == 1 and "%d planned moves were not started" % (8 - limit) in said
    assert homes(cluster, "t") == [[1]] * 12 and not throttles(cluster, "t")

    cluster.cairn("rebalance", "--execute", *options)
    assert sorted(homes(cluster, "t")) == [[1]] * 4 + [[2]] * 4 + [[3]] * 4
    check_complete(cluster, "t", writer, 12)


def test_a_broker_receives_a_few_at_a_time(clusters, begin):  # noqa: F811
    cluster = clusters(**SETTINGS, **SLOW)
    cluster.place("t", "1,1,1,1,1,1,2,2,2,2,2,2")
    fill(cluster, "t", 12)
    begin(cluster, "rebalance", "--execute", "--throttle", 1000, "--max-moves", 3)
    assert targets(cluster) == {3: 3}


def test_a_partition_that_somebody_else_has_moved_meanwhile_is_left_alone(clusters, begin, tmp_path):  # noqa: F811
    cluster = clusters(**SETTINGS, **SLOW)
    for topic in "a", "b":
        cluster.place(topic, "1")
        fill(cluster, topic, 1)
    plan = cluster.ask("rebalance", "--exclude-broker", 1)["moves"]
    command = begin(cluster, "rebalance", "--execute", "--exclude-broker", 1, "--throttle", 1000, "--max-moves", 1)

    waiting, other = plan[1]["topic"], 5 - plan[1]["to"][0]
    path = tmp_path / "plan.json"
    path.write_text(json.dumps({"version": 1, "partitions": [{"topic": waiting, "partition": 0, "replicas": [other]}]}))
    cluster.cairn("kafka-reassign-partitions", "--execute", "--additional", "--reassignment-json-file", path)
    command.send_signal(signal.SIGSTOP)
    for broker in cluster.nodes:
        cluster.cairn("config", "unset", *RATES, "--broker", broker)
    wait_for(lambda: not targets(cluster), "both moves")
    command.send_signal(signal.SIGCONT)
    status, said = outcome(command)
    assert status == 0 and "1 planned moves were skipped" in said
    assert homes(cluster, waiting) == [[other]]


def test_a_target_that_dies_ends_the_command_and_the_next_one_plans_around_it(clusters, begin):  # noqa: F811
    cluster = clusters(**SETTINGS, **SLOW)
    cluster.place("t", "3,3")
    writer = fill(cluster, "t", 2)
    command = begin(cluster, "rebalance", "--execute", "--throttle", 1000)
    (target,) = targets(cluster)
    lose(cluster, target)
    status, said = outcome(command)
    assert status == 1 and "1 reassignments wait for brokers that are down" in said

    cluster.cairn("rebalance", "--execute", "--exclude-broker", target, "--throttle", 100000000)
    assert sorted(homes(cluster, "t")) == [[3 - target], [3]]
    cluster.nodes[target].start()
    cluster.wait_ready()
    assert not throttles(cluster, "t")
    check_complete(cluster, "t", writer, 2)


@pytest.mark.parametrize("replicas", ["0:1,1:1,1:2", "*"])
def test_an_operators_throttle_stays(clusters, begin, replicas):  # noqa: F811
    cluster = clusters(nodes=2, **SETTINGS, **SLOW)
    cluster.place("t", "1,1")
    cluster.place("other", "1:2")
    fill(cluster, "t", 2)
    for topic in "t", "other":
        cluster.cairn("config", "set", *("%s=%s" % (name, replicas) for name in LISTS), "--topic", topic)
    cluster.cairn("config", "set", RATES[0] + "=%d" % (2 ** 63 - 1), RATES[1] + "=0",
                  "replica.alter.log.dirs.io.max.bytes.per.second=7", "--broker", 1)
    cluster.cairn("config", "set", RATES[1] + "=5", "--broker", 2)
    own = throttles(cluster, "t", "other")
    assert len(own) == 8

    for options in ["--cancel"], ["--execute", "--repair-only"], ["--execute", "--repair-only", "--throttle", 1000]:
        cluster.cairn("rebalance", *options)
        assert throttles(cluster, "t", "other") == own

    interrupt(begin(cluster, "rebalance", "--execute", "--throttle", 1000))
    during = throttles(cluster, "t", "other")
    assert during[1, RATES[0]] == during[2, RATES[1]] == "1000"
    assert replicas == "*" or during["t", LISTS[0]].endswith("," + replicas)
    cluster.cairn("rebalance", "--cancel")
    assert throttles(cluster, "t", "other") == own

    interrupt(begin(cluster, "rebalance", "--execute", "--throttle", 1000))
    cluster.cairn("rebalance", "--execute", "--throttle", 2 ** 40)
    assert sorted(homes(cluster, "t")) == [[1], [2]]
    assert throttles(cluster, "t", "other") == own


def test_what_an_operator_sets_during_the_moves_stays(clusters, begin):  # noqa: F811
    cluster = clusters(nodes=2, **SETTINGS, **SLOW)
    cluster.place("t", "1,1")
    fill(cluster, "t", 2)
    interrupt(begin(cluster, "rebalance", "--execute", "--throttle", 1000))
    cluster.cairn("config", "set", RATES[0] + "=2000", "--broker", 1)
    cluster.cairn("config", "set", "%s=%s,1:1" % (LISTS[0], throttles(cluster, "t")["t", LISTS[0]]), "--topic", "t")
    cluster.cairn("rebalance", "--cancel")
    assert throttles(cluster, "t") == {(1, RATES[0]): "2000", ("t", LISTS[0]): "1:1"}


def test_bytes_are_shared_by_the_size_of_the_disks(clusters, layer):  # noqa: F811
    cluster = clusters(nodes=2, start=False, environment=layer, **PATIENT)
    for node, size in zip(cluster.nodes.values(), (1000, 4000), strict=True):
        os.makedirs(node.directory)
        break_disk(node.disks[0], "bounded %d" % size)
    cluster.start().place("t", "1,1,1,1,1,2,2,2,2,2")
    writer = Writer(cluster, "t")
    for partition in 0, 1, 2, 5, 6, 7:
        for _ in range(80):
            writer.write(b"." * (1 << 19), partition=partition)
        writer.finish()

    small, large = cluster.ask("rebalance")["brokers"]
    assert small["bytes_then"] < small["bytes"] and large["bytes_then"] > large["bytes"]


@pytest.mark.parametrize("options", ["--status --cancel", "--resume --execute", "--max-moves 2", "--execute --max-moves 0",
                                     "--status --repair-only", "--cancel --repair-only", "--resume --exclude-broker 1"])
def test_options_that_do_not_fit_together(clusters, options):
    clusters(nodes=1, start=False).cairn("rebalance", *options.split(), status=2)
