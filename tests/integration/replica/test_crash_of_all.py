"""After a crash of all replicas, `cairn doctor` passes only if one of them shows that it lacks nothing."""
import json
import pathlib
import shutil
import signal

import pytest
from support.blank_replicas import hide, put_back, start
from support.cluster import PATIENT, OneController, wait_for
from support.shared_memory import log_end_table

EARLY, LATE = ["one", "two"], ["three", "four", "five"]
FINDING = "may have lost their last records"


@pytest.fixture
def cluster_class():
    return OneController


@pytest.fixture(params=[0, 1], ids=["without_elr", "with_elr"])
def written(request, clusters):
    cluster = clusters()
    if not request.param:
        cluster.cairn("kafka-features", "disable", "--feature", "eligible.leader.replicas.version")
    cluster.place("t", "1:2", "min.insync.replicas=1", "flush.messages=1")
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


def table_of(node):
    return log_end_table(node.disks[0])


def crash(cluster, reboots=False):
    for node in replicas(cluster):
        node.kill()
        if reboots:
            table_of(node).unlink()


def doubts(cluster):
    done = cluster.run("doctor", "-o", "json")
    found = [row["finding"] for row in json.loads(done.stdout) if FINDING in row["finding"]]
    assert not found or done.returncode == 1
    return found


def wait_until_healthy(cluster):
    wait_for(lambda: cluster.run("doctor").returncode == 0, "doctor to pass")


def test_a_crash_of_the_processes_needs_no_confirmation(written):
    for expected in EARLY + LATE, EARLY + LATE + LATE:
        write(written, LATE)
        crash(written)
        start(*replicas(written))

        assert read(written) == expected
        wait_until_healthy(written)


def take_snapshot(node):
    shutil.copytree(node.disks[0], f"{node.directory}/snapshot", ignore=shutil.ignore_patterns("*.tmp", "*.next"))


def roll_back_with_last_stamp(node):
    shutil.copy(f"{node.disks[0]}/directory-stamp", f"{node.directory}/snapshot")
    hide(node.disks[0])
    pathlib.Path(node.directory, "snapshot").rename(node.disks[0])


def test_a_log_that_has_gone_back_loses_to_a_replica_that_left_the_isr_earlier(clusters):
    cluster = clusters()
    cluster.place("t", "1:2", "min.insync.replicas=1")
    cluster.wait_in_sync("t")
    write(cluster, EARLY)
    take_snapshot(cluster.nodes[2])
    write(cluster, LATE)
    cluster.nodes[1].kill()
    wait_for(lambda: cluster.partition("t")["isr"] == [2], "broker 1 to leave the ISR")
    cluster.nodes[2].kill()

    roll_back_with_last_stamp(cluster.nodes[2])
    start(*replicas(cluster))
    assert read(cluster) == EARLY + LATE


def test_an_uncommitted_tail_is_not_set_aside_after_a_verified_recovery(clusters):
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
    assert len(doubts(cluster)) == 1


def test_a_schema_id_that_may_be_lost_is_not_given_again(clusters, tmp_path):
    cluster = clusters(1, start=False)
    node = cluster.nodes[1]
    cluster.settings["schema.registry.listeners"] = f"http://{node.host}:8081"
    cluster.start()

    def register(name):
        path = tmp_path / f"{name}.avsc"
        path.write_text(json.dumps({"type": "record", "name": name, "fields": []}))
        return cluster.ask("schema", "register", name, path)[0]["id"]

    assert register("First") == 1
    node.kill()
    cluster.start()
    assert register("Second") == 2

    node.kill()
    table_of(node).unlink()
    cluster.start()
    assert register("Third") > 100000


@pytest.mark.parametrize("reboots", [False, True], ids=["same_boot", "rebooted"])
def test_snapshots_that_have_the_last_stamp_fail_doctor(written, reboots):
    for node in replicas(written):
        take_snapshot(node)
    write(written, LATE)
    crash(written, reboots)

    for node in replicas(written):
        roll_back_with_last_stamp(node)
    start(*replicas(written))
    assert read(written) == EARLY
    assert [finding.split(": ")[-1] for finding in doubts(written)] == ["t"]

    for node in replicas(written):
        assert node.stop() == 0
    for node in replicas(written):
        put_back(node.disks[0])
    start(*replicas(written))
    wait_for(lambda: written.run("topic", "elect-leaders", "--unclean", "t").returncode == 0, "the election")
    assert read(written) == EARLY + LATE


def test_the_finding_stays_until_it_is_confirmed(written):
    crash(written, reboots=True)
    start(*replicas(written))
    assert read(written) == EARLY

    for node in written.nodes.values():
        assert node.stop() == 0
    written.start()
    assert read(written) == EARLY
    assert len(doubts(written)) == 1

    for is_changed in True, False:
        printed = written.cairn("cluster", "confirm-recovery", "-o", "json")
        assert json.loads(printed) == [{"is_changed": is_changed}]
    wait_until_healthy(written)


def test_one_verified_replica_is_enough(clusters):
    cluster = clusters()
    cluster.place("t", "1:2", "min.insync.replicas=2")
    cluster.wait_in_sync("t")
    write(cluster, EARLY)

    crash(cluster)
    table_of(cluster.nodes[1]).unlink()
    cluster.nodes[3].kill()
    cluster.start()

    assert read(cluster) == EARLY
    assert doubts(cluster) == []


@pytest.mark.parametrize("ends_cleanly", [False, True], ids=["killed", "stopped"])
def test_a_start_without_the_controller_does_not_verify_the_logs(written, ends_cleanly):
    written.nodes[3].kill()
    crash(written, reboots=True)

    for node in replicas(written):
        node.start()
        wait_for(table_of(node).exists, "the table")
        node.stop() if ends_cleanly else node.kill()
    written.start()

    assert read(written) == EARLY
    assert len(doubts(written)) == 1


def test_a_table_that_others_could_have_written_proves_nothing(written):
    crash(written)
    for node in replicas(written):
        table_of(node).chmod(0o666)
    start(*replicas(written))

    assert read(written) == EARLY
    assert len(doubts(written)) == 1


def test_a_table_from_before_the_last_start_proves_nothing(written):
    tables = {table_of(node): table_of(node).read_bytes() for node in replicas(written)}
    crash(written)
    start(*replicas(written))
    assert read(written) == EARLY

    crash(written)
    for path, content in tables.items():
        path.write_bytes(content)
    start(*replicas(written))

    assert read(written) == EARLY
    assert len(doubts(written)) == 1


def test_a_controlled_shutdown_leaves_no_table_and_needs_none(written):
    for node in replicas(written):
        assert node.stop() == 0
        assert not table_of(node).exists()
    start(*replicas(written))

    assert read(written) == EARLY
    wait_until_healthy(written)
