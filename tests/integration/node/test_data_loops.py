"""Data loops own connections and partitions, and clients see one broker."""
import os
import struct

from support.clients import Writer, check_complete, dropped, metric, produce_frame, read_all, set_quota, text
from support.cluster import GUARD_S, wait_for
from support.data_loops import (FOUR_LOOPS, LIST_OFFSETS, LOOPS, METADATA, by_loop, connected, connections_to, fetch_frame, fetched,
                                frame, loop_threads, produced)
from support.raw_requests import Peer, batch_of


def test_partitions_are_spread_evenly_and_so_are_the_coordinators(clusters):
    cluster = clusters(nodes=1, environment=FOUR_LOOPS, offsets_topic_num_partitions=LOOPS)
    node = cluster.nodes[1]
    assert loop_threads(node) == [], "an idle node starts no data loop"
    cluster.create("wide", partitions=8)
    for name in "abcd":
        cluster.create(name)
    cluster.cairn("group", "list")
    with connected(node) as (send, receive):
        send(frame(10, 0, text("group")))  # FindCoordinator creates __consumer_offsets.
        receive()
    expected = {"control": 0, "1": 4, "2": 4, "3": 4, "4": 4}
    wait_for(lambda: by_loop(node, "cairn_loop_partitions") == expected, "four partitions on each data loop")
    assert sorted(loop_threads(node)) == [f"cairn-loop-{number}" for number in range(1, LOOPS + 1)]
    longest = by_loop(node, "cairn_loop_iteration_max_seconds")
    assert longest.keys() == expected.keys()
    assert all(0 < seconds < GUARD_S for seconds in longest.values())


def test_one_connection_mixes_requests_for_all_loops_and_gets_responses_in_order(clusters):
    cluster = clusters(nodes=1, environment=FOUR_LOOPS)
    cluster.create("t", partitions=LOOPS)
    rounds, everywhere = 30, range(LOOPS)
    requests = b""
    for number in range(rounds):
        order = [(number + index) % LOOPS for index in everywhere]
        requests += produce_frame("t", [(index, batch_of(b"%d" % number, 0)) for index in order], -1) * 2
        requests += frame(METADATA, 1, struct.pack(">i", 1) + text("t"))
        requests += fetch_frame("t", dict.fromkeys(order, 2 * number + 1))
        requests += frame(LIST_OFFSETS, 1, struct.pack(">ii", -1, 1) + text("t") + struct.pack(">iiq", 1, order[0], -1))
    with connected(cluster.nodes[1]) as (send, receive):
        send(requests)
        for number in range(rounds):
            for offset in 2 * number, 2 * number + 1:
                assert sorted(produced(receive(), "t")) == [(index, 0, offset) for index in everywhere]
            assert text("t") in receive()
            parts = fetched(receive(), "t")
            assert {index: part[:2] for index, part in parts.items()} == dict.fromkeys(everywhere, (0, 2 * number + 2))
            assert all(part[2][:8] == struct.pack(">q", 2 * number + 1) for part in parts.values())
            assert struct.unpack(">q", receive()[-8:]) == (2 * number + 2,)


def test_a_long_poll_ends_when_any_loop_has_a_record_and_keeps_to_max_bytes(clusters):
    cluster = clusters(nodes=1, environment=FOUR_LOOPS)
    cluster.create("t", partitions=LOOPS)
    node, offsets, batch = cluster.nodes[1], dict.fromkeys(range(LOOPS), 0), batch_of(os.urandom(1000), 0)
    with connected(node) as (poll, polled), connected(node) as (send, receive):
        for index in range(LOOPS):
            poll(fetch_frame("t", offsets, wait_ms=2 * GUARD_S * 1000))
            send(produce_frame("t", [(index, batch)], 1))
            assert produced(receive(), "t") == [(index, 0, 0)]
            assert [number for number, part in fetched(polled(), "t").items() if part[2]] == [index]
            offsets[index] = 1
        for max_bytes, batches in (1, 1), (2 * len(batch), 2), (LOOPS * len(batch), LOOPS):
            poll(fetch_frame("t", dict.fromkeys(range(LOOPS), 0), max_bytes=max_bytes))
            sizes = [len(part[2]) for part in fetched(polled(), "t").values()]
            assert sizes == [len(batch)] * batches + [0] * (LOOPS - batches)
        # A full response does not wait for min_bytes, and only the first partition may exceed its own limit.
        poll(fetch_frame("t", dict.fromkeys(range(LOOPS), 0), 2 * GUARD_S * 1000, len(batch) + 9, min_bytes=len(batch) + 9))
        assert [len(part[2]) for part in fetched(polled(), "t").values()] == [len(batch), 0, 0, 0]
        poll(fetch_frame("t", dict.fromkeys(range(LOOPS), 0), partition_bytes=9))
        assert [len(part[2]) for part in fetched(polled(), "t").values()] == [len(batch), 0, 0, 0]


def test_a_producer_with_acks_0_may_leave_at_once(clusters):
    cluster = clusters(nodes=1, environment=FOUR_LOOPS)
    cluster.create("t", partitions=LOOPS)
    count = 400
    with connected(cluster.nodes[1]) as (send, _):
        send(b"".join(produce_frame("t", [(number // 20 % LOOPS, batch_of(b"%03d" % number, 0))], 0) for number in range(count)))
    wait_for(lambda: sum(map(len, read_all(cluster, "t", LOOPS).values())) == count, "all records")
    for index, records in read_all(cluster, "t", LOOPS).items():
        assert [value for _, value in records] == [b"%03d" % number for number in range(count) if number // 20 % LOOPS == index]


def test_a_quota_is_shared_by_connections_to_different_loops(clusters):
    cluster = clusters(nodes=1, environment=FOUR_LOOPS, quota_window_num=101)
    cluster.create("t", partitions=LOOPS)
    assert set_quota(cluster, [("client-id", None)], "producer_byte_rate", 1000) == 0  # 100 KB may be saved up.
    throttled = []
    for index in range(LOOPS):
        with connected(cluster.nodes[1]) as (send, receive):
            send(produce_frame("t", [(index, batch_of(os.urandom(45000), 0))], 1))
            throttled.append(struct.unpack(">i", receive()[-4:])[0] > 0)
    assert throttled == [False, False, True, True]


def test_connections_on_data_loops_count_against_the_limits(clusters):
    cluster = clusters(nodes=1, environment=FOUR_LOOPS, max_connections_per_ip_overrides="127.0.0.2:2")
    cluster.create("t", partitions=LOOPS)
    node = cluster.nodes[1]
    producers = [Peer(node, source="127.0.0.2") for _ in range(2)]
    for index, producer in enumerate(producers):
        producer.socket.sendall(produce_frame("t", [(index, batch_of(b"x", 0))], 1))
        assert producer.socket.recv(4)
    assert metric(node, 'kafka_network_requestmetrics_requests_total{request="Produce"}') == len(producers)
    assert not Peer(node, source="127.0.0.2").asks().is_answered()
    producers[0].socket.close()
    wait_for(lambda: Peer(node, source="127.0.0.2").asks().is_answered(), "room for another connection")


def test_requests_that_wait_on_a_data_loop_count_against_the_memory_budget(clusters):
    cluster = clusters(nodes=1, environment=FOUR_LOOPS, queued_max_request_bytes=8 << 20)
    cluster.create("t")
    node, request = cluster.nodes[1], fetch_frame("t", {0: 0}, wait_ms=2 * GUARD_S * 1000)[4:] + bytes(1 << 20)
    holders = [Peer(node) for _ in range(12)]
    for holder in holders:
        holder.pushes(struct.pack(">i", len(request)) + request)
    wait_for(lambda: dropped(node, "memory") > 0, "a connection to be closed")
    assert Peer(node).asks().is_answered()


def test_the_number_of_loops_changes_while_producers_write(clusters):
    partitions = 12
    cluster = clusters(environment={"KAFKA_NUM_IO_THREADS": "1", "KAFKA_NUM_NETWORK_THREADS": "1"})
    cluster.create("t", partitions=partitions)
    writer = Writer(cluster, "t")

    def write_until_spread(loops):
        for number in range(10 * partitions):
            writer.write(b"%d" % len(writer.acknowledged), partition=number % partitions)
        owners = [{loop for loop, count in by_loop(node, "cairn_loop_partitions").items() if count} for node in cluster.nodes.values()]
        return all(each == ({"control"} if loops == 1 else {str(number + 1) for number in range(loops)}) for each in owners)

    for loops in 4, 2, 1:
        cluster.cairn("config", "set", f"num.io.threads={loops}", "--all-brokers")
        wait_for(lambda loops=loops: write_until_spread(loops), f"the partitions to be on {loops} loops")
    check_complete(cluster, "t", writer, partitions)


def test_num_replica_fetchers_is_the_number_of_connections_to_a_leader(clusters):
    cluster = clusters(environment={"KAFKA_NUM_IO_THREADS": "2", "KAFKA_NUM_NETWORK_THREADS": "1"})
    cluster.place("t", ",".join(["1:2"] * 12))
    leader = cluster.nodes[1]
    wait_for(lambda: connections_to(leader) == 2, "a connection for each loop")
    cluster.cairn("config", "set", "num.replica.fetchers=6", "--all-brokers")
    wait_for(lambda: connections_to(leader) == 6, "six connections")
    writer = Writer(cluster, "t")
    for number in range(120):
        writer.write(b"%d" % number, partition=number % 12)
    check_complete(cluster, "t", writer, 12)
