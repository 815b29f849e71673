"""A healthy cluster raises no alarm, and a lost quorum is named."""
import json
import re
import shutil
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, PATIENT, OneController, wait_for
from support.http_api import Api


def total(cluster, metric):
    return sum(int(value) for node in cluster.nodes.values()
               for value in re.findall(rf"^{metric}(?:{{.*}})? (\d+)$", node.get("/metrics"), re.MULTILINE))


def warnings(cluster):
    return [line for node in cluster.nodes.values() for line in node.log().splitlines()
            if "level=warn" in line or "level=error" in line]


def test_min_isr_counts_for_no_more_than_the_replicas(clusters):
    cluster = clusters(min_insync_replicas=3, **PATIENT)
    cluster.place("one", "1")
    cluster.place("two", "1:2")
    cluster.cairn("produce", "two", "--acks", "all", text="a\n")
    assert total(cluster, "kafka_server_replicamanager_underminisrpartitioncount") == 0
    assert total(cluster, "kafka_cluster_partition_underminisr") == 0
    assert total(cluster, "kafka_server_replicamanager_atminisrpartitioncount") == 2
    assert total(cluster, "kafka_cluster_partition_atminisr") == 2
    done = cluster.run("doctor")
    assert done.returncode == 0 and "note: topic two needs all of its 2 replicas" in done.stderr, done.stdout
    # Kafka's tool, unlike its broker, compares with the configured minimum.
    assert "Topic: one" in cluster.cairn("kafka-topics", "--describe", "--under-min-isr-partitions")

    cluster.nodes[2].stop()
    wait_for(lambda: "1 partition is under min ISR, for example two-0" in cluster.run("doctor").stdout, "a finding")
    assert "underminisrpartitioncount 1\n" in cluster.nodes[1].get("/metrics")


def test_doctor_names_the_brokers_that_ignore_acls(clusters):
    cluster = clusters(start=False, num_io_threads=4, **PATIENT)
    cluster.nodes[1].start()
    cluster.nodes[2].start(authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                           super_users="User:ANONYMOUS")
    cluster.nodes[3].start()
    cluster.wait_ready()
    done = cluster.run("doctor")
    assert done.returncode == 1 and sorted(re.findall(r"broker (\d) has no authorizer", done.stdout)) == ["1", "3"]


@pytest.mark.parametrize("nodes", [1, 2])
def test_internal_topics_of_a_small_cluster_are_no_finding(clusters, nodes):
    cluster = clusters(nodes=nodes, **PATIENT)
    cluster.create("t")
    cluster.cairn("kafka-producer-perf-test", "--topic", "t", "--num-records", 1, "--record-size", 1, "--throughput", -1,
                  "--transaction-duration-ms", 100)
    cluster.cairn("consume", "t", "--group", "g", "--until-end")
    assert "__transaction_state" in cluster.cairn("kafka-topics", "--list")
    done = cluster.run("doctor")
    assert done.returncode == 0, done.stdout
    assert total(cluster, "kafka_server_replicamanager_underminisrpartitioncount") == 0


def test_a_rolling_restart_is_no_warning_and_a_crash_is(clusters):
    cluster = clusters(**PATIENT)
    cluster.create("t", partitions=6)
    cluster.cairn("produce", "t", text="a\n")
    cluster.cairn("consume", "t", "--group", "g", "--until-end")
    before = warnings(cluster)
    first = cluster.controller()
    for node in [first, *(node for node in cluster.nodes.values() if node is not first)]:
        assert node.stop() == 0
        cluster.cairn("produce", "t", text="b\n")
        node.start()
        cluster.wait_ready()
        cluster.wait_in_sync("t")
        cluster.wait_in_sync("__consumer_offsets")
    assert warnings(cluster) == before
    cluster.nodes[1].kill()
    wait_for(lambda: any('msg="Fencing broker" broker=1' in line for line in warnings(cluster)), "a warning")


def test_a_reassignment_away_from_the_leader_is_no_unclean_election(clusters):
    unclean = "kafka_controller_controllerstats_uncleanleaderelections_total"
    cluster = clusters(min_insync_replicas=1, **PATIENT)
    cluster.place("t", "1")
    cluster.cairn("produce", "t", text="a\n")
    for replicas in ([2], [3, 1], [2]):
        cluster.move("t", *replicas)
        wait_for(lambda replicas=replicas: cluster.partition("t")["replicas"] == replicas, "the end of the move")
        assert cluster.partition("t")["leader"] == replicas[0]
    assert total(cluster, unclean) == 0
    assert not any('"unclean"' in node.get("/v1/cluster") for node in cluster.nodes.values())

    controller = cluster.controller()
    behind, ahead = (node for node in cluster.nodes.values() if node is not controller)
    cluster.place("u", f"{ahead.id}:{behind.id}")
    behind.stop()
    cluster.cairn("produce", "u", text="a\n")
    ahead.stop()
    behind.start()
    cluster.accept_loss("u")
    wait_for(lambda: any(f"{unclean} 1\n" in node.get("/metrics") for node in (controller, behind)), "the count")
    assert '"unclean"' in behind.get("/v1/cluster")


@pytest.mark.parametrize("how", ["maintenance", "kill"])
def test_a_broker_that_is_back_has_no_replicas_to_replace(clusters, how):
    cluster = clusters(balancer_enable="true", admin_access="full", **PATIENT)
    cluster.create("t", partitions=3)
    controller = cluster.controller()
    api, node = Api(controller), next(node for node in cluster.nodes.values() if node is not controller)

    def repairs():
        status = api.get("/v1/balancer")
        waits = [stall["message"] for stall in status["stalls"] if stall["reason"] == "repair"]
        return waits + [broker["id"] for broker in status["brokers"] if broker["repairInMs"]]

    if how == "maintenance":
        cluster.cairn("broker", "maintenance", node.id)
        node.stop()
    else:
        node.kill()
    wait_for(lambda: len(repairs()) == 2, "the repair to be announced")
    assert "lost" not in str(repairs()) + cluster.cairn("rebalance", "--status") + cluster.run("doctor").stderr

    node.start()
    wait_for(lambda: not any(broker["fenced"] for broker in api.get("/v1/balancer")["brokers"]), "the return")
    assert repairs() == []
    done = cluster.run("doctor")
    assert "replace" not in done.stdout + done.stderr + cluster.cairn("rebalance", "--status") + str(api.get("/v1/doctor"))


def run_at(address, line, option="--bootstrap-server"):
    return subprocess.run([CAIRN, *line.split(), option, address], input="secret\n", stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=GUARD_S, check=False)


NEED_THE_CONTROLLER = [
    "topic create u", "topic delete t", "topic add-partitions t", "topic elect-leaders", "config set retention.ms=1 --topic t",
    "config set log.retention.ms=1 --broker {id}", "acl add alice read --topic t", "user add alice", "quorum describe",
    "quorum add 9@{host}:1", "quorum remove 1", "rebalance", "ready", "kafka-topics --create --topic v",
    "kafka-reassign-partitions --list", "kafka-metadata-quorum describe --status",
]


@pytest.mark.parametrize("survivor_leads, fault", [(True, signal.SIGKILL), (False, signal.SIGSTOP)],
                         ids=["the leader survives a crash", "a follower survives a hang"])
def test_a_lost_quorum_is_named(clusters, survivor_leads, fault):
    cluster = clusters()
    healthy = clusters(nodes=1)  # Plays a broker that still reaches a controller.
    cluster.create("t")
    leader = cluster.controller()
    survivor = next(node for node in cluster.nodes.values() if (node is leader) == survivor_leads)
    for node in cluster.nodes.values():
        if node is not survivor:
            node.signal(fault)
    calls = [(survivor.address, line.format(id=survivor.id, host=survivor.host)) for line in NEED_THE_CONTROLLER]
    calls.append((f"{survivor.host}:{CONTROLLER_PORT}", "kafka-configs --alter --entity-type topics --entity-name t "
                  "--add-config retention.ms=1", "--bootstrap-controller"))
    wait_for(lambda: "no leader" in survivor.get("/readyz", None), "the survivor to miss the others")
    with ThreadPoolExecutor(len(calls) + 1) as pool:
        rerouted = pool.submit(run_at, survivor.address + "," + healthy.bootstrap, "topic create rerouted")
        for done in pool.map(lambda call: run_at(*call), calls):
            assert done.returncode == 1 and "no active controller" in done.stdout, (done.args, done.stdout)
            assert "until more than half" in done.stdout
    assert rerouted.result().returncode == 0 and healthy.partition("rerouted")["leader"] == 1


def test_doctor_says_of_each_voter_why_no_leader_is_elected(clusters):
    cluster = clusters(admin_access="full")
    cluster.create("t", partitions=3)
    survivor = cluster.controller()
    dead, other = (node for node in cluster.nodes.values() if node is not survivor)

    def named(node, state):
        return f"controller {node.id} at {node.host}:{CONTROLLER_PORT} {state}"

    def only_finding(findings):
        finding, *others = (finding["finding"] for finding in findings if "% full" not in finding["finding"])
        assert not others, [finding, *others]
        assert "quorum has no leader: an election needs 2 of 3 voters" in finding and named(dead, "is down") in finding
        return finding

    def by_command(address):
        done = subprocess.run([CAIRN, "doctor", "-o", "json", "--bootstrap-server", address], capture_output=True,
                              text=True, timeout=GUARD_S, check=False)
        assert done.returncode == 1
        return only_finding(json.loads(done.stdout))

    other.signal(signal.SIGSTOP)  # It stops first, or its vote could still fence the dead broker.
    dead.kill()
    wait_for(lambda: "does not respond" in survivor.get("/readyz", None), "the check of the voters")
    assert named(other, "does not respond") in by_command(survivor.address)
    assert named(other, "does not respond") in only_finding(Api(survivor).get("/v1/doctor")["findings"])

    other.kill()
    shutil.rmtree(other.disks[0])
    other.start()
    wait_for(lambda: "withholds" in survivor.get("/readyz", 503), "the voter without its disk")
    assert named(other, "is running, but withholds its vote (its metadata directory") in by_command(survivor.address)

    survivor.kill()
    survivor.start()
    wait_for(lambda: "withholds" in run_at(f"{survivor.host}:{CONTROLLER_PORT}", "doctor").stdout, "the start")
    assert f"controller {survivor.id} is running" in by_command(f"{survivor.host}:{CONTROLLER_PORT}")
    assert "until the metadata quorum has a leader" in run_at(survivor.address, "doctor").stdout
    for path in "/readyz", "/v1/doctor":  # These need no login, and so name no address.
        assert f"controller {dead.id} is down" in survivor.get(path, 503) and dead.host not in survivor.get(path, 503)


@pytest.mark.parametrize("fault, seconds", [(signal.SIGKILL, 3), (signal.SIGSTOP, 9)], ids=["an election", "a slow controller"])
def test_a_controller_that_returns_is_waited_for(fault, seconds):
    """The slow one takes longer than a lost quorum is waited for, and the broker does not give up on it."""
    cluster = OneController(2, controller_quorum_fetch_timeout_ms=60000, controller_quorum_request_timeout_ms=60000,
                            **PATIENT) if fault == signal.SIGSTOP else OneController(2)
    try:
        cluster.start()
        broker, controller = cluster.nodes[1], cluster.nodes[2]
        controller.signal(fault)
        with ThreadPoolExecutor(2) as pool:
            waiting = [pool.submit(run_at, broker.address, line)
                       for line in ("config set log.retention.ms=1000 --all-brokers", "quorum describe")]
            time.sleep(seconds)  # The outage.
            if fault == signal.SIGSTOP:
                controller.signal(signal.SIGCONT)
            else:
                controller.process.wait()
                controller.start()
            assert [future.result().returncode for future in waiting] == [0, 0], [future.result() for future in waiting]
    finally:
        cluster.close()
