"""Which controllers a client is told of, and where (KIP-919)."""
import glob
import struct
import subprocess
from types import SimpleNamespace

from support.audit import authors
from support.clients import ask, packed
from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, PATIENT, Node, wait_for
from support.schemas import call

TOOLS_PORT = 9094
INVALID_REQUEST, POLICY_VIOLATION, CONTROLLER_ID_NOT_REGISTERED = 42, 44, 136


def described(node, port=CONTROLLER_PORT):
    """DescribeCluster: the active controller, and id, host and port of each."""
    answer = ask(SimpleNamespace(host=node.host, port=port), 60, 1, b"\0\0\2\0")
    assert answer[5:7] == b"\0\0"
    at = 9 + answer[9]
    active, count = struct.unpack_from(">iB", answer, at)
    at, found = at + 5, []
    for _ in range(count - 1):
        form = ">ix%dsixx" % (answer[at + 4] - 1)
        number, host, port = struct.unpack_from(form, answer, at)
        found.append((number, host.decode(), port))
        at += struct.calcsize(form)
    return active, sorted(found)


def wait_listed(nodes, port=CONTROLLER_PORT):
    """Each of them names just them."""
    expected = [(node.id, node.host, port) for node in nodes]
    for node in nodes:
        wait_for(lambda: node.answers() and described(node, port)[1] == expected, "node %d to name %s" % (node.id, expected))


def tool(*words):
    return subprocess.check_output([CAIRN, *map(str, words)], text=True, timeout=GUARD_S)


def with_tools(node, port=TOOLS_PORT):
    """The order of the names counts, not that of the listeners."""
    return {"listeners": "TOOLS://%s:%d,PLAINTEXT://%s,CONTROLLER://%s:%d" % (node.host, port, node.address, node.host, CONTROLLER_PORT),
            "controller_listener_names": "CONTROLLER,TOOLS", "listener_security_protocol_map": "TOOLS:PLAINTEXT"}


def without_vote(cluster):
    return {"controller_quorum_voters": "", "controller_quorum_bootstrap_servers": "%s:%d" % (cluster.nodes[1].host, CONTROLLER_PORT)}


def registrations(node):
    logs = glob.glob(node.disks[0] + "/__cluster_metadata-0/*.log")
    return tool("kafka-dump-log", "--cluster-metadata-decoder", "--files", ",".join(logs)).count("CONTROLLER://")


def test_a_client_is_told_of_the_listener_by_which_it_came(clusters):
    cluster = clusters(start=False)
    first, second, third = nodes = [node.start(**with_tools(node)) for node in cluster.nodes.values()]
    wait_listed(nodes, TOOLS_PORT)
    wait_listed(nodes)
    wait_for(lambda: described(first, TOOLS_PORT)[0] == cluster.controller().id, "the active one to be named")
    third.kill()
    third.start(**with_tools(third, TOOLS_PORT + 1))
    wait_for(lambda: (3, third.host, TOOLS_PORT + 1) in described(first, TOOLS_PORT)[1], "its new port")
    third.kill()
    third.start()
    wait_listed([first, second], TOOLS_PORT)
    wait_listed(nodes)


def test_a_controller_without_a_vote_is_listed_while_it_runs(clusters):
    cluster = clusters(nodes=1, broker_session_timeout_ms=2000, broker_heartbeat_interval_ms=500)
    first, second = cluster.nodes[1], cluster.nodes.setdefault(2, Node(cluster, 2))
    second.port = CONTROLLER_PORT
    settings = {"process_roles": "controller", "listeners": "CONTROLLER://" + second.address, **without_vote(cluster)}
    wait_listed([first, second.start(**settings)])
    second.kill()
    wait_listed([first])
    wait_listed([first, second.start(**settings)])


def test_a_controller_is_unregistered_on_request(clusters):
    cluster = clusters(nodes=1, audit_log_enable="true", **PATIENT)
    first, second = cluster.nodes[1], cluster.nodes.setdefault(2, Node(cluster, 2))
    second.port = CONTROLLER_PORT
    wait_listed([first, second.start(process_roles="controller", listeners="CONTROLLER://" + second.address, **without_vote(cluster))])

    def unregister(number):
        return call(first, "unregister_controller", 0, controller_id=number)["error_code"]

    assert unregister(1) == INVALID_REQUEST and unregister(9) == CONTROLLER_ID_NOT_REGISTERED
    assert unregister(2) == 0
    wait_listed([first, second])  # It runs, so it registers again.

    second.kill()
    assert tool("kafka-cluster", "unregister-controller", "--id", 2, "-b", first.address) == "Controller 2 is no longer registered.\n"
    assert described(first)[1] == [(1, first.host, CONTROLLER_PORT)] and unregister(2) == CONTROLLER_ID_NOT_REGISTERED
    wait_for(lambda: authors(cluster, "controller unregistered", controller=2) == ["ANONYMOUS"] * 2, "the audit lines")
    first.kill()
    wait_listed([first.start()])


def test_a_controller_without_a_vote_can_be_configured_and_become_a_broker(clusters):
    cluster = clusters(nodes=1, **PATIENT)
    first, second = cluster.nodes[1], cluster.nodes.setdefault(2, Node(cluster, 2))
    second.port = CONTROLLER_PORT
    settings = {**with_tools(second), **without_vote(cluster), "process_roles": "controller",
                "listeners": "CONTROLLER://%s,TOOLS://%s:%d" % (second.address, second.host, TOOLS_PORT)}
    wait_listed([first, second.start(**settings)])
    assert described(second, TOOLS_PORT) == (-1, [(2, second.host, TOOLS_PORT)]), "the active one has no such listener"
    for kind, setting in ("broker-loggers", "raft=DEBUG"), ("brokers", "max.connections=777"):
        configs = "kafka-configs", "--bootstrap-controller", "%s:%d" % (first.host, CONTROLLER_PORT), "--entity-type", kind, "--entity-name", 2
        tool(*configs, "--alter", "--add-config", setting)
        wait_for(lambda: setting in tool(*configs, "--describe"), setting)
    assert second.stop() == 0
    second.start(process_roles="broker", listeners="PLAINTEXT://" + second.address, **without_vote(cluster))
    wait_listed([first])
    assert registrations(first) == 1


def test_plain_voters_register_nothing_and_a_removed_one_is_not_listed(cluster):
    """Although controller.quorum.voters names it still."""
    first, second, third = nodes = list(cluster.nodes.values())
    wait_listed(nodes)
    assert third.stop() == 0
    assert registrations(third) == 0

    def is_removed():
        cluster.run("quorum", "remove", 3)
        return {row["node"] for row in cluster.quorum() if row["role"] != "observer"} == {1, 2}

    wait_for(is_removed, "its removal")
    wait_listed([first, second])
    third.start()
    wait_listed(nodes)


def test_registrations_are_bounded(clusters):
    node = clusters(nodes=1, **PATIENT).nodes[1]

    def register(number, host=packed("::1"), count=1):
        listener = packed("CONTROLLER") + host + struct.pack(">Hhx", 1, 0)
        body = struct.pack(">xi16s?", number, b"", False) + packed([listener] * count) + packed([]) + b"\0"
        return struct.unpack_from(">h", ask(SimpleNamespace(host=node.host, port=CONTROLLER_PORT), 70, 0, body), 5)[0]

    for host in packed(""), packed("a:1,TOOLS://b"), b"\x81\2" + b"h" * 256:
        assert register(2, host) == INVALID_REQUEST
    assert register(2, count=17) == register(-1) == INVALID_REQUEST
    assert [register(number) for number in range(2, 67)] == [0] * 64 + [POLICY_VIOLATION]
    assert register(2) == register(1) == 0, "who is in there, and who votes"
    assert described(node) == (1, [(1, node.host, CONTROLLER_PORT)] + [(number, "::1", 1) for number in range(2, 66)])


def test_two_controllers_with_one_id_say_so(clusters):
    cluster = clusters(nodes=1, **PATIENT)
    twins = [cluster.nodes.setdefault(number, Node(cluster, number)) for number in (2, 3)]
    for node in twins:
        node.start(node_id=2, process_roles="controller", listeners="CONTROLLER://%s:%d" % (node.host, CONTROLLER_PORT), **without_vote(cluster))
    refused, = wait_for(lambda: [node for node in twins if node.process.poll() == 1], "one of them to give up")
    assert "another controller has the same node.id" in refused.log()
    refused.process = None
