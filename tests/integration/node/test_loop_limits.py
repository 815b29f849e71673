"""A node's limits are the same with any number of event loops, and logins do not depend on the control loop."""
import contextlib
import functools
import os
import pathlib
import select
import shutil
import signal
import ssl
import struct
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.clients import dropped, metric, produce_frame, set_quota
from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, PATIENT, wait_for
from support.data_loops import by_loop, connected, connections_to, fetch_frame, loop_threads, produced
from support.listener_tools import Connection
from support.mirror_tools import Mirror
from support.raw_requests import Peer, batch_of
from support.sasl import PLAIN, alter_users, comes_in, doors
from support.schemas import call
from support.share_client import ShareConsumer, set_group
from support.tls import Certificates, listeners

LOOPS, MIB = 8, 1 << 20


def loops(count=LOOPS):
    return {"KAFKA_NUM_IO_THREADS": str(count), "KAFKA_NUM_NETWORK_THREADS": "1"}


@functools.cache
def batch_with(size):
    return batch_of(bytes(size), 0)


def write(node, partitions, size=1, acks=-1):
    """One request, with a batch for each of these partitions of the topic t. Returns their offsets."""
    with connected(node) as (send, receive):
        send(produce_frame("t", [(index, batch_with(size)) for index in partitions], acks))
        results = produced(receive(), "t")
    assert [error for _, error, _ in results] == [0] * len(partitions)
    return [offset for _, _, offset in results]


def replicated(clusters, *config, **settings):
    """Node 1 leads a partition on each loop, and node 2 follows."""
    cluster = clusters(environment=loops(), **PATIENT, **settings)
    cluster.place("t", ",".join(["1:2"] * LOOPS), "min.insync.replicas=1", *config)
    wait_for(lambda: connections_to(cluster.nodes[1]) == LOOPS, "a connection from each of the follower's loops")
    wait_for(lambda: sum(by_loop(cluster.nodes[1], "cairn_loop_partitions").values()) == LOOPS, "the leader's replicas")
    write(cluster.nodes[1], range(LOOPS))
    return cluster, cluster.nodes[1], cluster.nodes[2]


def test_followers_are_read_while_a_produce_request_holds_all_request_memory(clusters):
    cluster, leader, _ = replicated(clusters, queued_max_request_bytes=MIB, replica_lag_time_max_ms=4 * GUARD_S * 1000)
    assert write(leader, range(LOOPS), 500_000) == [1] * LOOPS
    assert dropped(leader, "memory") == 0
    assert all(sorted(row["isr"]) == [1, 2] for row in cluster.ask("topic", "describe", "t"))


def test_half_read_requests_on_all_loops_finish_one_after_the_other(clusters):
    cluster = clusters(nodes=1, environment=loops(), queued_max_request_bytes=100_000, **PATIENT)
    cluster.create("t", partitions=LOOPS)
    batch = batch_with(500_000)

    def offsets_of(index):
        request, results = produce_frame("t", [(index, batch)], 1), []
        with connected(cluster.nodes[1]) as (send, receive):
            for _ in range(5):
                send(request)
                results.append(produced(receive(), "t")[0][1:])
        return results

    with ThreadPoolExecutor(LOOPS) as pool:
        assert list(pool.map(offsets_of, range(LOOPS))) == [[(0, offset) for offset in range(5)]] * LOOPS


def open_session(node, partitions, replica=-1):
    """The id of a new fetch session; 0: the broker keeps none."""
    topic_id = call(node, "metadata", 12, topics=[{"name": "t"}])["topics"][0]["topic_id"]
    topics = [{"topic_id": topic_id, "partitions": [{"partition": index, "partition_max_bytes": 1} for index in partitions]}]
    return call(node, "fetch", 13, replica_id=replica, session_epoch=0, topics=topics)["session_id"]


def test_the_fetch_session_cache_is_one_for_all_loops(clusters):
    cluster = clusters(nodes=1, environment=loops(), max_incremental_fetch_session_cache_slots=3, queued_max_request_bytes=8 * MIB)
    cluster.create("t", partitions=LOOPS)
    node = cluster.nodes[1]
    assert open_session(node, range(2000)), "one loop may use most of the memory for sessions"
    assert not open_session(node, range(1, 2500))
    assert [bool(open_session(node, [index])) for index in range(1, LOOPS)] == [True] * 2 + [False] * (LOOPS - 3)
    for index in range(LOOPS):
        wait_for(lambda index=index: open_session(node, [index], replica=2), "a follower to evict a consumer's session")


def test_the_fetch_sessions_of_a_follower_count_as_one(clusters):
    _, leader, follower = replicated(clusters, max_incremental_fetch_session_cache_slots=3)
    assert [bool(open_session(leader, [index])) for index in range(3)] == [True, True, False]
    follower.stop()
    wait_for(lambda: open_session(leader, [0]), "the follower's slot")
    assert not open_session(leader, [0])


def test_a_mirror_exceeds_its_throttle_by_one_batch_and_not_by_one_for_each_loop(clusters):
    source, target = (clusters(nodes=1, environment=loops(), **PATIENT) for _ in range(2))
    source.create("t", partitions=LOOPS)
    write(source.nodes[1], range(LOOPS), 900_000)
    mirror = Mirror(target, "m", source.bootstrap, "--throttle", 1000)

    def copied():
        return sum(path.stat().st_size > 900_000 for path in pathlib.Path(target.nodes[1].disks[0]).glob("t-*/*.log"))

    wait_for(copied, "the first batch")
    target.wait_ready()
    assert copied() == 1
    mirror.run("alter", "--config", "mirror.replication.throttled.rate=3000000")
    wait_for(lambda: copied() == LOOPS, "each loop to have its turn")


@pytest.mark.parametrize("side", ["leader", "follower"])
def test_a_throttle_is_exceeded_by_one_response_and_not_by_one_for_each_loop(clusters, side):
    cluster, leader, follower = replicated(clusters, side + ".replication.throttled.replicas=*")
    cluster.cairn("config", "set", side + ".replication.throttled.rate=1000", "--all-brokers")
    follower.stop()
    write(leader, range(LOOPS), 900_000)

    def copied():
        return sum(path.stat().st_size > 900_000 for path in pathlib.Path(follower.disks[0]).glob("t-*/*.log"))

    follower.start()
    wait_for(copied, "the first batch")
    cluster.wait_ready()
    assert copied() == 1
    cluster.cairn("config", "set", side + ".replication.throttled.rate=20000000", "--all-brokers")
    cluster.wait_in_sync("t")


def test_fetch_and_share_fetch_use_the_same_quota(clusters):
    cluster = clusters(nodes=1, environment=loops(), share_coordinator_state_topic_num_partitions=1, offsets_topic_num_partitions=1)
    cluster.create("t")
    node, consumer = cluster.nodes[1], ShareConsumer(cluster, "t")
    write(node, [0], 900_000)
    set_group(cluster, share_auto_offset_reset="earliest")
    assert set_quota(cluster, [("client-id", None)], "consumer_byte_rate", 1000) == 0
    wait_for(consumer.poll, "the record")
    with connected(node) as (send, receive):
        send(fetch_frame("t", {0: 1}))
        assert struct.unpack_from(">i", receive(), 4)[0] > 500_000, "the throttle time"


@pytest.mark.parametrize(("limit", "beyond"), [("max_connections_per_ip", False), ("max_connections", None)])
def test_the_connections_of_a_follower_count_as_one(clusters, limit, beyond):
    cluster = clusters(environment=loops(), start=False, **PATIENT)
    leader, follower, other = cluster.nodes.values()
    leader.start(**{limit: 3})
    for node in follower.start(), other.start(), leader:
        wait_for(node.answers, "the node to start")

    def create(name, count):
        topic = {"name": name, "num_partitions": -1, "replication_factor": -1,
                 "assignments": [{"partition_index": index, "broker_ids": [1, 2]} for index in range(count)]}
        wait_for(lambda: not call(other, "create_topics", 4, topics=[topic], timeout_ms=GUARD_S * 1000)["topics"][0]["error_code"], name)

    def admitted():
        """The other brokers' checks of the leader's address take a connection for a moment."""
        peer = Peer(leader).asks()
        return peer.is_answered() and peer

    def is_replicated(name, count):
        client.socket.sendall(produce_frame(name, [(index, batch_of(b"x", 0)) for index in range(count)], -1))
        with client.socket.makefile("rb") as stream:
            return not any(error for _, error, _ in produced(stream.read(struct.unpack(">i", stream.read(4))[0]), name))

    # Metadata also lists a broker that is still fenced, which would not lead a new partition.
    wait_for(lambda: all("has been unfenced" in node.log() for node in cluster.nodes.values()), "all brokers")
    create("first", 1)
    client, second = (wait_for(admitted, "a client's connection") for _ in range(2))
    wait_for(lambda: is_replicated("first", 1), "the follower's first connection")
    assert second.asks().is_answered()
    create("wide", LOOPS)  # The other loops connect when the limit is reached.
    wait_for(lambda: is_replicated("wide", LOOPS), "all loops of the follower")
    third = Peer(leader).asks()
    assert third.is_answered(0.3 if beyond is None else GUARD_S) is beyond
    second.socket.close()
    wait_for(lambda: (third if beyond is None else Peer(leader).asks()).is_answered(), "room for a client")


@pytest.mark.skipif(os.geteuid() != 0, reason="it takes root to run a node as a user that has no other tasks")
def test_loops_leave_tasks_for_flushes_name_lookups_and_the_shutdown(clusters):
    tasks, partitions = 16, 32
    cluster = clusters(nodes=1, start=False, environment=loops(partitions), **PATIENT)
    node, user = cluster.nodes[1], 4_000_000 + os.getpid()
    arguments = node.configure()[1:]
    for path in cluster.directory, node.directory:
        os.chown(path, user, user)
    node.launch(["prlimit", f"--nproc={tasks}", "setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups",
                 shutil.copy(CAIRN, node.directory), *arguments])
    cluster.wait_ready()
    cluster.create("t", partitions=partitions, flush_messages=1)
    assert write(node, range(partitions)) == [0] * partitions
    assert 1 < len(loop_threads(node)) <= tasks // 2
    cluster.cairn("config", "set", "max.connections.per.ip.overrides=localhost:0", "--broker", 1)
    wait_for(lambda: not Peer(node).asks().is_answered(), "the name to be looked up")
    assert node.stop() == 0


def client_hello(context):
    hello = ssl.MemoryBIO()
    session = context.wrap_bio(ssl.MemoryBIO(), hello, server_hostname="node")
    with pytest.raises(ssl.SSLWantReadError):
        session.do_handshake()
    return hello.read()


@pytest.mark.parametrize(("count", "port"), [(1, 9094), (4, CONTROLLER_PORT)])
def test_a_request_does_not_wait_for_the_tls_handshakes_that_came_before_it(clusters, tmp_path, count, port):
    cluster = clusters(nodes=1, start=False, environment=loops(count), socket_connection_setup_timeout_ms=GUARD_S * 1000,
                       socket_listen_backlog_size=1000, **PATIENT)
    node, certificates = cluster.nodes[1], Certificates(tmp_path, cluster)
    node.start(listeners=listeners(node), listener_security_protocol_map="CONTROLLER:SSL,SSL:SSL,PLAINTEXT:PLAINTEXT",
               ssl_keystore_location=certificates["server.pem"], ssl_truststore_location=certificates["ca.crt"])
    cluster.wait_ready()
    cluster.create("t")
    client, crowd, hello = Peer(node), [Peer(node, port) for _ in range(200)], client_hello(certificates.context())
    Connection(node, port, certificates.context())  # All before it have been accepted.

    with select.epoll() as arrivals:  # It reports them in the order in which they became readable.
        node.signal(signal.SIGSTOP)
        for peer in *crowd, client:
            arrivals.register(peer.socket, select.EPOLLIN | select.EPOLLONESHOT)
        for peer in crowd:
            peer.socket.sendall(hello)
        client.asks()
        node.signal(signal.SIGCONT)
        order = []
        wait_for(lambda: order.extend(fd for fd, _ in arrivals.poll(0)) or len(order) > len(crowd), "all responses")
    assert order.index(client.socket.fileno()) < len(crowd) // 2


def with_logins(clusters, tmp_path, **settings):
    cluster = clusters(nodes=1, start=False, environment=loops(), sasl_enabled_mechanisms="PLAIN,SCRAM-SHA-256", **PATIENT, **settings)
    cluster.settings["listener.name.sasl_ssl.plain.sasl.jaas.config"] = PLAIN + 'user_alice="a";'
    cluster.certificates, node = Certificates(tmp_path, cluster), cluster.nodes[1]
    node.start(listeners=doors(node, "SASL_SSL"), ssl_keystore_location=cluster.certificates["server.pem"])
    cluster.wait_ready()
    cluster.create("t", partitions=LOOPS)
    return node, cluster.certificates.context()


def test_tls_logins_run_on_the_data_loops(clusters, tmp_path):
    node, context = with_logins(clusters, tmp_path)
    before = by_loop(node, "cairn_loop_cpu_seconds_total")
    for _ in range(10 * LOOPS):
        connection = Connection(node, 9094, context)
        with contextlib.closing(connection.socket):
            assert connection.logs_in("alice", "a")
            assert len(connection.call("metadata", 1, topics=[{"name": "t"}])["topics"][0]["partitions"]) == LOOPS
    used = {loop: seconds - before[loop] for loop, seconds in by_loop(node, "cairn_loop_cpu_seconds_total").items()}
    assert max(used.values()) < sum(used.values()) / 2, used

    assert alter_users(node, ("bob", 1, 4096, "b")) == {"bob": 0}
    assert comes_in(node.cluster, "bob", "b", "SCRAM-SHA-256") == ""
    assert "invalid credentials" in comes_in(node.cluster, "bob", "wrong", "SCRAM-SHA-256")


def test_failed_logins_on_all_loops_count_against_one_rate(clusters, tmp_path):
    node, context = with_logins(clusters, tmp_path, connection_failed_authentication_max_rate=1, connection_failed_authentication_delay_ms=0)
    began, checked = time.monotonic(), 0
    for _ in range(5 * LOOPS):
        connection = Connection(node, 9094, context)
        connection.mechanisms()
        checked += connection.call("sasl_authenticate", 0, auth_bytes=b"\0alice\0wrong") is not None
    assert 10 <= checked <= 12 + time.monotonic() - began


def test_a_producer_gets_metadata_on_its_data_loop_and_moves_to_create_a_topic(clusters):
    cluster = clusters(nodes=1, environment=loops(), **PATIENT)
    cluster.create("t")
    node, rounds = cluster.nodes[1], 200
    connection = Connection(node, node.port)
    before = metric(node, "cairn_shard_calls_total")
    for offset in range(rounds):
        connection.socket.sendall(produce_frame("t", [(0, batch_of(b"x", 0))], 1))
        assert produced(connection.socket.recv(1000)[4:], "t") == [(0, 0, offset)]
        assert connection.call("metadata", 1, topics=[{"name": "t"}])["topics"][0]["partitions"][0]["leader_id"] == 1
    assert metric(node, "cairn_shard_calls_total") - before < rounds
    wait_for(lambda: connection.call("metadata", 1, topics=[{"name": "new"}])["topics"][0]["partitions"], "the new topic")
