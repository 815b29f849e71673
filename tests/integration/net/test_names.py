"""A name server that fails takes nothing from a cluster that was well."""
import os
import subprocess
import time

import pytest

from support.clients import Writer, check_complete
from support.cluster import BROKER_PORT, CONTROLLER_PORT, ROOT, wait_for
from support.raw_requests import Peer

PARTITIONS = 6
PEER_PORT = 9094
SESSION_MS = 1000


def failing_names(directory):
    """The environment of nodes whose name server can fail (bad_names.c says how); it is built in `directory`."""
    library = os.path.join(directory, "bad_names.so")
    source = os.path.join(ROOT, "tests/support/bad_names.c")
    subprocess.run(["gcc", "-O1", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True)
    return {"LD_PRELOAD": library, "ASAN_OPTIONS": "verify_asan_link_order=0", "BAD_NAMES": os.path.join(directory, "fault")}


def name(node):
    return node.host.replace(".", "-") + ".test"


def start(node):
    """The nodes find each other by name, and clients find them by address."""
    node.start(
        listeners="PEERS://%s:%d,PLAINTEXT://%s:%d,CONTROLLER://%s:%d"
        % (node.host, PEER_PORT, node.host, BROKER_PORT, node.host, CONTROLLER_PORT),
        advertised_listeners="PEERS://%s:%d,PLAINTEXT://%s:%d" % (name(node), PEER_PORT, node.host, BROKER_PORT),
        listener_security_protocol_map="PEERS:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        inter_broker_listener_name="PEERS",
        controller_quorum_voters=",".join(
            "%d@%s:%d" % (other.id, name(other), CONTROLLER_PORT) for other in node.cluster.nodes.values()),
    )


def write_to_all(writer):
    """Until each partition has taken something that was written after this call."""
    before = len(writer.acknowledged)

    def taken():
        for partition in range(PARTITIONS):
            writer.write(b"x", partition=partition)
        return len({partition for partition, _, _ in writer.acknowledged[before:]}) == PARTITIONS

    wait_for(taken, "all partitions to take records")


@pytest.mark.parametrize("fault", ["fail", "hang"])
def test_a_dead_name_server_costs_no_broker(clusters, tmp_path, fault):
    environment = failing_names(str(tmp_path))
    cluster = clusters(start=False, environment=environment, broker_session_timeout_ms=SESSION_MS,
                       broker_heartbeat_interval_ms=200)
    for node in cluster.nodes.values():
        start(node)
    cluster.wait_ready()
    cluster.create("t", partitions=PARTITIONS, flush_messages=1)
    cluster.wait_in_sync("t")
    writer = Writer(cluster, "t")
    write_to_all(writer)

    with open(environment["BAD_NAMES"], "w") as file:
        file.write(fault)
    killed = cluster.controller()
    killed.kill()
    others = [node for node in cluster.nodes.values() if node is not killed]
    # The new controller looks for all brokers, and all of them look for it: by name.
    end = time.monotonic() + 3 * SESSION_MS / 1000
    while time.monotonic() < end:
        write_to_all(writer)
    told = "".join(node.log() for node in others)
    for node in others:
        assert 'msg="Fencing broker" broker=%d ' % node.id not in told, told
    assert "DNS resolution failed; using the host's last known address" in told

    os.remove(environment["BAD_NAMES"])
    start(killed)
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    check_complete(cluster, "t", writer, PARTITIONS)


@pytest.mark.parametrize("fault", ["fail", "hang"])
def test_a_host_has_its_limit_of_connections_once_its_name_is_found(clusters, tmp_path, fault):
    environment, broken = failing_names(str(tmp_path)), tmp_path / "fault"
    broken.write_text(fault)
    cluster = clusters(nodes=1, environment=environment, max_connections_per_ip_overrides="127-0-0-7.test:0,127.0.0.8:0")
    node = cluster.nodes[1]

    def refused():
        return {last for last in (7, 8, 9) if Peer(node, source="127.0.0.%d" % last).asks().is_answered() is False}

    def override(value):
        cluster.cairn("config", "set", "max.connections.per.ip.overrides=" + value, "--broker", 1)

    assert refused() == {8}
    wait_for(lambda: fault == "hang" or "host=127-0-0-7.test" in node.log(), "a complaint")
    broken.unlink()
    wait_for(lambda: refused() == {7, 8}, "the name in the file to count")

    broken.write_text(fault)
    override("127-0-0-9.test:0,127-0-0-7.test:0")
    wait_for(lambda: 8 not in refused(), "the change")
    assert refused() == {7}, "what was found holds without a name server"
    override("127-0-0-8.test:0,127-0-0-9.test:0")  # While the last list is being looked up.
    wait_for(lambda: not refused(), "a name that is gone to count no more")
    broken.unlink()
    wait_for(lambda: refused() == {8, 9}, "the new names to count")

    broken.write_text("fail" if fault == "fail" else "moved")
    override("127-0-0-8.test:0")
    if fault == "fail":
        wait_for(lambda: 'last known address" host=127-0-0-8.test' in node.log(), "a complaint")
        (tmp_path / "next").write_text("moved")
        (tmp_path / "next").rename(broken)
    wait_for(lambda: refused() == {9}, "a host that has moved to be found")
