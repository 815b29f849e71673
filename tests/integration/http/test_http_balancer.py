"""The balancer in the HTTP API, in both doctors and in the metrics."""
import json

import pytest

from support.checked_api import CheckedApi
from support.cluster import PATIENT, Cluster, OneController, wait_for
from support.http_api import Api, allow, start_secured
from support.http_audit import audit_lines
from support.metrics import parse

SETTINGS = {"admin_access": "full", "balancer_disk_max_load": 1, "min_insync_replicas": 1, "num_io_threads": 1,
            "offsets_topic_num_partitions": 1, "offsets_topic_replication_factor": 1, **PATIENT}
SLOW = {"balancer_throttle_bytes_per_second": 40000}  # A move of fill()'s records takes minutes.
THRESHOLD = "balancer.heal.broker.failure.threshold.ms"
CHANGES = [("PUT", "/v1/brokers/1/removal", None), ("DELETE", "/v1/brokers/1/removal", None),
           ("PUT", "/v1/brokers/1/maintenance", {"force": True}), ("DELETE", "/v1/brokers/1/maintenance", None),
           ("PUT", "/v1/topics/t/replication-factor", {"replicationFactor": 2}),
           ("POST", "/v1/balancer/cancel", None), ("POST", "/v1/balancer/resume", None)]


@pytest.fixture
def cluster_class():
    return OneController


def fill(cluster, topic):
    cluster.cairn("produce", topic, text=("x" * 999 + "\n") * 8000)


def configure(api, configs):
    api.patch("/v1/brokers/default/configs", {"configs": {name: str(value) for name, value in configs.items()}})


def status_when(api, condition, what):
    return wait_for(lambda: next(filter(condition, [api.get("/v1/balancer")]), None), what)


def broker_in(status, broker_id):
    return next((broker for broker in status["brokers"] if broker["id"] == broker_id), None)


def gauge(node, name, **labels):
    return parse(node.get("/metrics"))[name].get(tuple(sorted(labels.items())))


def doctors(cluster):
    """The findings and the notes of the command, and those of the HTTP API."""
    done = cluster.run("doctor", "-o", "json")
    assert done.returncode == bool(json.loads(done.stdout)), done.stderr
    report = Api(cluster.nodes[len(cluster.nodes)]).get("/v1/doctor")
    assert "Not checked" not in done.stderr and not report["unchecked"]

    def of_cluster(findings):
        return [finding for finding in findings if "% full" not in finding["finding"]]  # That depends on the machine.

    return [(of_cluster(json.loads(done.stdout)), done.stderr), (of_cluster(report["findings"]), "\n".join(report["notes"]))]


def wait_healthy_with(cluster, *notes):
    wait_for(lambda: all(not findings and all(note in said for note in notes) for findings, said in doctors(cluster)),
             f"no finding, and the notes {notes}")


def assert_nothing_lacks_a_replica(cluster, topic):
    for node in cluster.nodes.values():
        samples = parse(node.get("/metrics"))
        assert samples["kafka_server_replicamanager_underreplicatedpartitions"] == {(): 0}
        assert not any(samples["kafka_topic_partition_under_replicated_partition"].values())
        assert node.get("/readyz?isr") == "ok\n"

    api = Api(cluster.nodes[1])
    assert api.get("/v1/overview")["health"] == "healthy"
    assert api.get("/v1/cluster")["underReplicated"] == api.get("/v1/topics/" + topic)["underReplicated"] == 0
    assert not any(broker["outOfSync"] for broker in api.get("/v1/brokers")["brokers"])
    assert [findings for findings, _ in doctors(cluster)] == [[], []]


def test_a_broker_is_removed(clusters):
    cluster = clusters(**SETTINGS, **SLOW)
    api, controller = CheckedApi(cluster.nodes[2]), cluster.nodes[3]
    cluster.place("t", "1:2")
    fill(cluster, "t")
    assert api.get("/v1/balancer")["state"] == "off" and gauge(controller, "cairn_balancer_state", state="off") == 1
    assert "cairn_balancer" not in cluster.nodes[1].get("/metrics")

    assert api.put("/v1/brokers/1/removal") == {"warning": None}
    status = status_when(api, lambda status: status["moves"] and status["bytesLeft"] and status["current"], "a move of a known size")
    move, = [move for move in status["moves"] if move["topic"] == "t"]
    assert (move["reason"], move["adding"], move["removing"]) == ("remove", [3], [1])
    assert 0 < move["bytesLeft"] <= move["bytes"] and status["throttleBytesPerSec"] == 40000
    assert status["state"] == "moving" and broker_in(status, 1)["removal"] == "draining"
    assert api.get("/v1/balancer?limit=0")["moves"] == [] and api.get("/v1/brokers/1")["removing"]

    assert gauge(controller, "cairn_balancer_state", state="moving") == gauge(controller, "cairn_balancer_removing_brokers") == 1
    assert gauge(controller, "cairn_balancer_running_moves", reason="remove") >= 1
    assert gauge(controller, "cairn_balancer_remaining_bytes", reason="remove") > 0
    assert gauge(controller, "cairn_balancer_waiting_moves", reason="repair") == 0
    assert_nothing_lacks_a_replica(cluster, "t")
    wait_healthy_with(cluster, "to remove a broker", "MiB left to copy", "broker 1 is being removed and still has")

    api.delete("/v1/brokers/1/removal")
    status_when(api, lambda status: status["state"] == "off" and broker_in(status, 1)["removal"] == "not_removing", "the cancellation")
    wait_for(lambda: cluster.partition("t")["replicas"] == [1, 2], "the former replicas")

    configure(api, {"balancer.throttle.bytes.per.second": 1 << 30})
    api.put("/v1/brokers/1/removal")
    status_when(api, lambda status: broker_in(status, 1)["removal"] == "safe_to_stop", "the broker to be empty")
    wait_healthy_with(cluster, "it is safe to stop")
    assert cluster.nodes[1].stop() == 0
    wait_healthy_with(cluster, "broker 1 was removed and has stopped")


def test_a_manual_reassignment_is_no_problem(clusters):
    cluster = clusters(**SETTINGS)
    api = CheckedApi(cluster.nodes[1])
    cluster.place("t", "1:2", "follower.replication.throttled.replicas=*")
    fill(cluster, "t")
    api.patch("/v1/brokers/3/configs", {"configs": {"follower.replication.throttled.rate": "1000"}})
    cluster.move("t", 1, 3)
    wait_for(lambda: all(Api(node).get("/v1/brokers/3")["replicas"] for node in cluster.nodes.values()), "the reassignment")

    assert_nothing_lacks_a_replica(cluster, "t")
    wait_healthy_with(cluster, "by manual reassignment")
    api.post("/v1/balancer/cancel")
    assert [move["reason"] for move in api.get("/v1/balancer")["moves"]] == ["manual"]

    cluster.nodes[2].kill()
    wait_for(lambda: gauge(cluster.nodes[1], "kafka_server_replicamanager_underreplicatedpartitions") >= 1, "a lost replica to count")
    for findings, _ in doctors(cluster):
        assert [finding["finding"][:26] for finding in findings if "ISR" in finding["finding"]] == ["broker 2 is out of the ISR"]


def test_doctor_says_when_a_move_blocks_writes(clusters):
    cluster = clusters(**SETTINGS, **SLOW)
    api = CheckedApi(cluster.nodes[2])
    cluster.place("t", "1", "min.insync.replicas=2")
    fill(cluster, "t")
    assert api.error("PUT", "/v1/topics/t/replication-factor", {"replicationFactor": 2}) == (409, "NOT_ENOUGH_REPLICAS")

    cluster.cairn("config", "set", "min.insync.replicas=1", "--topic", "t")
    api.put("/v1/topics/t/replication-factor", {"replicationFactor": 2})
    cluster.cairn("config", "set", "min.insync.replicas=2", "--topic", "t")
    wait_for(lambda: gauge(cluster.nodes[1], "kafka_server_replicamanager_underminisrpartitioncount"), "the move to start")

    expected = ["1 partition is under min ISR until the reassignment ends, for example t-0"]
    wait_for(lambda: all([finding["finding"] for finding in findings] == expected and "topic t is changing to 2" in notes
                         for findings, notes in doctors(cluster)), "the finding")


def test_maintenance_and_the_replication_factor(clusters):
    cluster = clusters(**SETTINGS)
    api = CheckedApi(cluster.nodes[2])
    cluster.place("t", "1")
    refusal = api.put("/v1/brokers/1/maintenance", status=409)["error"]
    assert "t-0" in refusal["message"]
    assert api.error("PUT", "/v1/brokers/9/maintenance") == (404, "BROKER_ID_NOT_REGISTERED")
    assert api.error("PUT", "/v1/brokers/9/removal") == (404, "BROKER_ID_NOT_REGISTERED")
    assert api.error("PUT", "/v1/topics/none/replication-factor", {"replicationFactor": 2}) == (404, "UNKNOWN_TOPIC_OR_PARTITION")
    assert api.error("PUT", "/v1/topics/t/replication-factor", {"replicationFactor": 4}) == (400, "INVALID_REPLICATION_FACTOR")

    api.put("/v1/topics/t/replication-factor", {"replicationFactor": 3})
    status_when(api, lambda status: not status["replications"], "the change to end")
    wait_for(lambda: sorted(cluster.partition("t")["isr"]) == [1, 2, 3], "three replicas")
    assert api.error("PUT", "/v1/brokers/1/removal")[0] == 409

    api.put("/v1/brokers/1/maintenance", {"durationMs": 1800000, "force": True})
    broker = broker_in(api.get("/v1/balancer"), 1)
    assert broker["inMaintenance"] and 0 < broker["repairsHeldMs"] <= 1800000
    assert cluster.partition("t")["leader"] != 1 and gauge(cluster.nodes[3], "cairn_balancer_maintenance_brokers") == 1
    wait_for(lambda: api.get("/v1/brokers/1")["inMaintenance"], "the mark")
    wait_healthy_with(cluster, "broker 1 is in maintenance")
    assert not any("elect-leaders" in notes for _, notes in doctors(cluster))

    api.delete("/v1/brokers/1/maintenance")
    wait_for(lambda: cluster.partition("t")["leader"] == 1, "the leader to return")


def test_a_repair_is_announced_stalls_and_is_paused(clusters):
    cluster = clusters(**SETTINGS, balancer_enable="true")
    api, controller = CheckedApi(cluster.nodes[2]), cluster.nodes[3]
    cluster.place("t", "1:2:3,2:3:1")
    wait_healthy_with(cluster)
    cluster.nodes[1].kill()
    status_when(api, lambda status: broker_in(status, 1)["repairInMs"], "the time of the repair")
    wait_for(lambda: 1 not in cluster.partition("t")["isr"], "the ISR to shrink")
    for findings, notes in doctors(cluster):
        assert "starts to replace the offline replicas of broker 1 in 1" in notes
        assert any(finding["cure"].endswith("add a broker, as the others are too few to take its replicas") for finding in findings)
        assert not any("balancer" in finding["finding"] for finding in findings)

    configure(api, {THRESHOLD: 0})
    status = status_when(api, lambda status: status["state"] == "stalled", "the stall")
    stall, = [stall for stall in status["stalls"] if not stall["temporary"]]
    assert (stall["cause"], stall["reason"], stall["partitions"]) == ("no_spare_broker", "repair", 2)
    assert gauge(controller, "cairn_balancer_state", state="stalled") == 1
    assert gauge(controller, "cairn_balancer_stalled_partitions", cause="no_spare_broker", temporary="false") == 2
    for findings, _ in doctors(cluster):
        assert [(finding["finding"], finding["cure"]) for finding in findings if "balancer" in finding["finding"]] == [
            ("the balancer is stalled: " + stall["message"], stall["remedy"])]

    api.post("/v1/balancer/cancel")
    assert status_when(api, lambda status: status["state"] == "paused", "the pause")["paused"]
    assert gauge(controller, "cairn_balancer_paused") == gauge(controller, "cairn_balancer_enabled") == 1
    assert all("cairn rebalance --resume" in notes for _, notes in doctors(cluster))
    api.post("/v1/balancer/resume")
    assert not api.get("/v1/balancer")["paused"] and gauge(controller, "cairn_balancer_paused") == 0


def test_wrong_input_changes_nothing(clusters):
    cluster = clusters(nodes=1, **SETTINGS, balancer_enable="true")
    api = CheckedApi(cluster.nodes[1])
    wrong = [("GET", "/v1/balancer?limit=-1", None), ("PUT", "/v1/brokers/default/removal", None),
             ("DELETE", "/v1/brokers/2147483648/maintenance", None), ("PUT", "/v1/topics/t/replication-factor", None),
             ("PUT", "/v1/topics/a%20b/replication-factor", {"replicationFactor": 1})]
    wrong += [("PUT", "/v1/topics/t/replication-factor", {"replicationFactor": factor}) for factor in (0, 13, "3")]
    wrong += [("PUT", "/v1/brokers/1/maintenance", {"force": True, **body})
              for body in ({"durationMs": 0}, {"durationMs": 604800001}, {"force": "yes"})]
    for method, path, body in CHANGES:
        wrong += [(method, path + "?dryRun=true", body), (method, path, {**(body or {}), "dryRun": True})]

    for request in wrong:
        assert api.error(*request) == (400, "INVALID_REQUEST"), request
    for method, path, body in CHANGES:
        assert api.request(method, path, body, {"Origin": "http://other.example"}).status == 403
    status = api.get("/v1/balancer")
    assert not status["paused"] and not broker_in(status, 1)["inMaintenance"]


def test_a_read_only_node_has_none_of_the_routes(clusters):
    api = Api(clusters(nodes=1).nodes[1])
    refused = api.request("POST", "/v1/topics", {"name": "t"}).status
    assert refused >= 400
    for method, path, body in CHANGES:
        assert api.request(method, path, body).status == refused


class TestAccess:
    @pytest.fixture
    def cluster_class(self):
        return Cluster

    def test_the_routes_need_acls_on_the_cluster_and_are_audited(self, clusters):
        cluster = start_secured(clusters(nodes=1, start=False), audit_log_enable="true", **SETTINGS, balancer_enable="true")
        node = cluster.nodes[1]
        alice, bob = Api(node).login("alice"), Api(node).login("bob")
        allow(cluster, "alice", "Describe", "--cluster")
        wait_for(lambda: alice.request("GET", "/v1/balancer").status == 200, "the ACL")

        Api(node).get("/v1/balancer", 401)
        bob.get("/v1/balancer", 403)
        assert bob.get("/v1/brokers")["brokers"][0]["removing"] is None
        for method, path, body in CHANGES:
            Api(node).call(method, path, body, 401)
            assert alice.call(method, path, body, 403)["error"]["code"] == "CLUSTER_AUTHORIZATION_FAILED"
        assert not alice.get("/v1/balancer")["paused"]

        allow(cluster, "alice", "Alter", "--cluster")
        wait_for(lambda: alice.request("POST", "/v1/balancer/cancel").status == 200, "the ACL")
        assert alice.get("/v1/balancer")["paused"]

        def lines_of_alice(text):
            return [line for line in audit_lines(node) if line.get("principal") == "User:alice" and text in json.dumps(line)]

        wait_for(lambda: len(lines_of_alice("authorization denied")) >= len(CHANGES), "the denials in the audit log")
        wait_for(lambda: lines_of_alice("balancer moves cancelled"), "the change in the audit log")
