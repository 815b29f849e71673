"""A crash of all replicas is an unclean election, and fails `cairn doctor`, only on evidence of a loss."""
import json
import pathlib
import re
import shutil
import signal

import pytest
from support.blank_replicas import hide, put_back, start
from support.cluster import PATIENT, OneController, wait_for
from support.power_failure import checkpointed, first_segment, flushing, lose_end

EARLY, LATE = ["one", "two"], ["three", "four", "five"]
FINDING = "may have lost their last records"
QUICK = {"num_io_threads": 4, "replica_high_watermark_checkpoint_interval_ms": 100}


@pytest.fixture
def cluster_class():
    return OneController


@pytest.fixture(params=[0, 1], ids=["without_elr", "with_elr"])
def written(request, clusters):
    cluster = clusters(**QUICK)
    if not request.param:
        cluster.cairn("kafka-features", "disable", "--feature", "eligible.leader.replicas.version")
    cluster.place("t", "1:2", "min.insync.replicas=1")
    cluster.wait_in_sync("t")
    write(cluster, EARLY)
    return cluster


def write(cluster, values):
    cluster.cairn("produce", "t", text="".join(value + "\n" for value in values))


def read(cluster):
    cluster.wait_in_sync("t")
    return cluster.cairn("consume", "t", "--until-end").split()


def replicas(cluster):
    return cluster.nodes[1], cluster.nodes[2]


def crash(cluster):
    for node in replicas(cluster):
        node.kill()


def wait_for_checkpoints(nodes, offset, partition="t-0"):
    wait_for(lambda: all(checkpointed(node, partition) == offset for node in nodes), "the checkpoints")


def unclean_elections(cluster):
    """By the controller's log and its metric, which have to agree."""
    node = cluster.nodes[max(cluster.nodes)]
    count = node.log().count("UNCLEAN leader election")
    metric = rf"^kafka_controller_controllerstats_uncleanleaderelections_total {count}$"
    wait_for(lambda: re.search(metric, node.get("/metrics"), re.MULTILINE), "the metric")
    return count


def doubts(cluster):
    done = cluster.run("doctor", "-o", "json")
    found = [row["finding"] for row in json.loads(done.stdout) if FINDING in row["finding"]]
    assert not found or done.returncode == 1
    return found


def wait_until_healthy(cluster):
    wait_for(lambda: cluster.run("doctor").returncode == 0, "doctor to pass")


@pytest.mark.parametrize("caching", ["false", "true"])
def test_a_crash_that_loses_nothing_is_no_unclean_election(written, caching):
    written.cairn("config", "set", f"write.caching={caching}", "--topic", "t")
    for expected in EARLY + LATE, EARLY + LATE + LATE:
        write(written, LATE)
        crash(written)
        start(*replicas(written))
        assert read(written) == expected

    wait_until_healthy(written)
    assert unclean_elections(written) == 0


def has_flush_marker(node):
    return pathlib.Path(node.disks[0], "t-0/.flushed").exists()


@pytest.mark.parametrize("flush", ["always", "until before the crash", "since after the crash"])
def test_replicas_that_had_flushed_all_do_not_wait_for_one_that_stays_down(clusters, flush):
    def set_caching(value):
        cluster.cairn("config", "set", f"write.caching={value}", "--topic", "t")

    cluster = clusters(4, **QUICK)
    *returning, absent = (cluster.nodes[number] for number in (1, 2, 3))
    cluster.place("t", "1:2:3", "min.insync.replicas=2", f"write.caching={flush.startswith('since')}")
    write(cluster, EARLY)
    if flush.startswith("until"):
        wait_for(lambda: all(map(has_flush_marker, returning)), "the markers")
        set_caching("true")
        wait_for(lambda: not any(map(has_flush_marker, returning)), "the markers to go")

    for node in (*returning, absent):
        node.kill()
        wait_for(lambda node=node: node.id not in cluster.partition("t")["isr"], "the ISR to shrink")
    set_caching("false")
    start(*returning)

    if flush != "always":
        wait_for(lambda: sum(not row["fenced"] for row in cluster.ask("cluster", "describe")) == 3, "the brokers")
        assert cluster.partition("t")["leader"] == -1
        start(absent)
    wait_for(lambda: len(cluster.partition("t")["isr"]) >= 2, "a leader and a follower")
    write(cluster, LATE)
    assert cluster.cairn("consume", "t", "--until-end").split() == EARLY + LATE
    assert unclean_elections(cluster) == 0


def take_snapshot(node):
    shutil.copytree(node.disks[0], f"{node.directory}/snapshot", ignore=shutil.ignore_patterns("*.tmp", "*.next"))


def roll_back_with_last_stamp(node):
    shutil.copy(f"{node.disks[0]}/directory-stamp", f"{node.directory}/snapshot")
    hide(node.disks[0])
    pathlib.Path(node.directory, "snapshot").rename(node.disks[0])


def test_a_log_that_has_gone_back_loses_to_a_replica_that_left_the_isr_earlier(clusters):
    cluster = clusters(**QUICK)
    cluster.place("t", "1:2", "min.insync.replicas=1")
    cluster.wait_in_sync("t")
    write(cluster, EARLY)
    take_snapshot(cluster.nodes[2])
    write(cluster, LATE)
    wait_for_checkpoints([cluster.nodes[1]], 5)
    cluster.nodes[1].kill()
    wait_for(lambda: cluster.partition("t")["isr"] == [2], "broker 1 to leave the ISR")
    cluster.nodes[2].kill()

    roll_back_with_last_stamp(cluster.nodes[2])
    start(*replicas(cluster))
    assert read(cluster) == EARLY + LATE
    assert (doubts(cluster), unclean_elections(cluster)) == ([], 0)


def test_an_uncommitted_tail_is_not_lost_after_a_crash_of_all(clusters):
    cluster = clusters(4, **PATIENT)
    cluster.place("t", "1:2:3", "min.insync.replicas=2")
    cluster.wait_in_sync("t")
    write(cluster, EARLY)
    former, *others = (cluster.nodes[id] for id in (1, 2, 3))
    for node in others:
        node.signal(signal.SIGSTOP)
    for value in LATE:
        cluster.cairn("produce", "t", "--acks", "1", text=value + "\n")
    for node in former, *others:
        node.kill()

    start(*others)
    write(cluster, ["six"])
    start(former)
    assert read(cluster) == [*EARLY, "six"]
    assert "set aside" not in cluster.run("doctor").stdout


def test_an_election_by_config_beside_a_blank_replica_fails_doctor(clusters):
    cluster = clusters()
    lagging, complete = replicas(cluster)
    cluster.place("t", "1:2", "min.insync.replicas=1", "unclean.leader.election.enable=true")
    write(cluster, EARLY)
    cluster.wait_in_sync("t")
    assert lagging.stop() == 0
    write(cluster, LATE)
    assert complete.stop() == 0

    hide(complete.disks[0])
    start(complete, lagging)
    assert read(cluster) == EARLY
    assert (len(doubts(cluster)), unclean_elections(cluster)) == (1, 1)


def test_a_log_below_its_high_watermark_fails_doctor_until_it_is_confirmed(written):
    size = first_segment(written.nodes[1], "t-0").stat().st_size
    write(written, LATE)
    wait_for_checkpoints(replicas(written), 5)
    crash(written)
    for node in replicas(written):
        lose_end(node, "t-0", size)
    start(*replicas(written))
    assert read(written) == EARLY
    assert unclean_elections(written) == 1

    for node in written.nodes.values():
        assert node.stop() == 0
    written.start()
    assert [finding.split(": ")[-1] for finding in doubts(written)] == ["t"]

    for is_changed in True, False:
        printed = written.cairn("cluster", "confirm-recovery", "-o", "json")
        assert json.loads(printed) == [{"is_changed": is_changed}]

    crash(written)
    start(*replicas(written))
    assert read(written) == EARLY
    wait_until_healthy(written)


def test_a_replica_that_returns_with_committed_records_fails_doctor(clusters):
    cluster = clusters(**QUICK)
    complete, last = replicas(cluster)
    cluster.place("t", "1:2", "min.insync.replicas=1")
    cluster.wait_in_sync("t")
    write(cluster, EARLY)
    take_snapshot(last)
    write(cluster, LATE)
    wait_for_checkpoints([complete], 5)
    complete.kill()
    wait_for(lambda: cluster.partition("t")["isr"] == [2], "broker 1 to leave the ISR")
    last.kill()

    roll_back_with_last_stamp(last)
    start(last)
    write(cluster, ["six"])
    start(complete)
    assert read(cluster) == [*EARLY, "six"]
    assert "has set aside offsets 2-4 of t-0" in cluster.run("doctor").stdout


def test_snapshots_that_have_the_last_stamp_yield_to_the_newer_volumes(written):
    for node in replicas(written):
        take_snapshot(node)
    write(written, LATE)
    crash(written)

    for node in replicas(written):
        roll_back_with_last_stamp(node)
    start(*replicas(written))
    assert read(written) == EARLY

    for node in replicas(written):
        assert node.stop() == 0
    for node in replicas(written):
        put_back(node.disks[0])
    start(*replicas(written))
    wait_for(lambda: written.run("topic", "elect-leaders", "--unclean", "t").returncode == 0, "the election")
    assert read(written) == EARLY + LATE
    assert unclean_elections(written) == 1


@pytest.fixture
def registry(request, clusters, tmp_path):
    """One node, and a function that returns the id of a new schema."""
    cluster = clusters(1, start=False, **QUICK, **getattr(request, "param", {}))
    cluster.settings["schema.registry.listeners"] = f"http://{cluster.nodes[1].host}:8081"
    cluster.start()

    def register(name):
        path = tmp_path / f"{name}.avsc"
        path.write_text(json.dumps({"type": "record", "name": name, "fields": []}))
        return cluster.ask("schema", "register", name, path)[0]["id"]

    return cluster, register


def schemas_end(cluster):
    return int(cluster.cairn("kafka-get-offsets", "--topic", "_schemas").split(":")[-1])


def test_schema_ids_go_on_after_a_crash_and_skip_after_a_loss(registry):
    cluster, register = registry
    node = cluster.nodes[1]
    assert register("First") == 1
    node.kill()
    cluster.start()
    assert register("Second") == 2
    wait_until_healthy(cluster)

    size = first_segment(node, "_schemas-0").stat().st_size
    assert register("Third") == 3
    wait_for_checkpoints([node], schemas_end(cluster), "_schemas-0")
    node.kill()
    lose_end(node, "_schemas-0", size)
    cluster.start()
    assert register("Fourth") > 100000


@pytest.mark.parametrize("registry", [{"log_write_caching": "true"}], ids=["caching"], indirect=True)
def test_the_registry_flushes_a_topic_that_was_taken_over_without_the_config(registry):
    cluster, register = registry
    cluster.place("_schemas", "1", "cleanup.policy=compact")
    cluster.cairn("config", "set", "--topic", "_schemas", "schema.registry.managed=true")
    node = cluster.nodes[1]

    first = register("First")
    wait_for(lambda: flushing(cluster, "_schemas") == [True], "the flush")
    node.kill()
    cluster.start()
    assert register("Second") == first + 1
