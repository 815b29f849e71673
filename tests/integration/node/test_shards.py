"""Several threads append, and nobody can tell but by the clock."""
import socket
import struct

import pytest

from support.clients import Writer, check_complete, metric, produce_frame, read_all, read_committed, text
from support.cluster import GUARD_S, wait_for
from support.raw_requests import GZIP, batch_of

PARTITIONS = 12


def end_frame(topic):
    """ListOffsets for the end of partition 0: the last eight bytes of the answer."""
    body = struct.pack(">ii", -1, 1) + text(topic) + struct.pack(">iiq", 1, 0, -1)
    return struct.pack(">ihhih", len(body) + 10, 2, 1, 7, -1) + body


def answer_of(answers):
    return answers.read(struct.unpack(">i", answers.read(4))[0])


def test_leaders_and_followers_write_side_by_side_while_a_node_dies(clusters):
    cluster = clusters(num_io_threads=4)
    codecs = "none", "gzip", "lz4", "zstd"
    for codec in codecs:
        cluster.create(codec, partitions=PARTITIONS, segment_bytes=100000)
    writers = [Writer(cluster, codec, compression_codec=codec, linger_ms=20, batch_size=30000) for codec in codecs]

    def write_until_shared(nodes):
        """Until the data loops of each node have run."""
        before = {node: metric(node, "cairn_shard_rounds_total") for node in nodes}

        def write_more():
            for writer in writers:
                first = len(writer.acknowledged)
                for number in range(first, first + 1200):
                    writer.write(b"%07d" % number * 100, partition=number % PARTITIONS)
            for writer in writers:
                writer.finish()
            return all(metric(node, "cairn_shard_rounds_total") > before[node] for node in nodes)
        wait_for(write_more, "the data loops")

    write_until_shared(cluster.nodes.values())
    cluster.nodes[3].kill()
    write_until_shared([cluster.nodes[1], cluster.nodes[2]])
    cluster.nodes[3].start()
    cluster.wait_ready()
    for codec in codecs:
        cluster.wait_in_sync(codec)
    for loop in range(1, 5):
        assert metric(cluster.nodes[3], 'cairn_loop_partitions{loop="%d"}' % loop) == PARTITIONS, "each has copied its share"
    cluster.nodes[1].kill()  # So that what node 3 has copied is read.
    for codec, writer in zip(codecs, writers):
        check_complete(cluster, codec, writer, PARTITIONS)


def test_transactions(clusters):
    cluster = clusters(nodes=1, num_io_threads=4)
    cluster.create("t", partitions=PARTITIONS)
    writer, kept = Writer(cluster, "t", transactional_id="t", transaction_timeout_ms=GUARD_S * 1000, batch_size=20000), []
    writer.producer.init_transactions(GUARD_S)
    for number in range(6):
        values = [b"%d-%04d" % (number, each) * 100 for each in range(1000)]
        writer.producer.begin_transaction()
        for each, value in enumerate(values):
            writer.write(value, partition=each % PARTITIONS)
        writer.finish()
        (writer.producer.commit_transaction if number % 2 else writer.producer.abort_transaction)(GUARD_S)
        kept += values if number % 2 else []
    assert read_committed(cluster, "t", len(kept), PARTITIONS) == sorted(kept)


@pytest.mark.parametrize("acks", [-1, 1, 0])
def test_what_a_loop_leaves_to_helpers_keeps_its_place(clusters, acks):
    """All comes at once. Who wants no answer does not even stay."""
    cluster = clusters(nodes=1, num_io_threads=2)
    cluster.create("t", partitions=2)
    node, frames, values = cluster.nodes[1], b"", []
    for number in range(20):
        values.append(b"%02d" % number * (200000 if number % 3 == 1 else 1))
        frames += produce_frame("t", [(0, batch_of(values[-1], GZIP if number % 3 else 0)), (1, batch_of(b"%d" % number, 0))], acks)
    with socket.create_connection((node.host, node.port), GUARD_S) as connection:
        connection.sendall(frames)
        if acks == 0:
            connection.shutdown(socket.SHUT_WR)
        answers = connection.makefile("rb")
        for _ in range(20 if acks else 0):
            answer_of(answers)
    wait_for(lambda: sum(map(len, read_all(cluster, "t", 2).values())) == 40, "all records")
    records = read_all(cluster, "t", 2)
    assert [value for _, value in records[0]] == values
    assert [value for _, value in records[1]] == [b"%d" % number for number in range(20)]


def test_who_wants_no_answer_is_let_go_when_all_is_written(clusters):
    cluster = clusters(nodes=1, num_io_threads=2)
    cluster.create("t")
    node = cluster.nodes[1]
    with socket.create_connection((node.host, node.port), GUARD_S) as connection:
        connection.sendall(produce_frame("t", [(0, batch_of(b"x" * 70000, 0))], 0) + produce_frame("t", [(0, batch_of(b"y" * 500000, GZIP))], 0))
        connection.shutdown(socket.SHUT_WR)
        assert connection.recv(1) == b""
    assert len(read_all(cluster, "t")[0]) == 2


@pytest.mark.parametrize("size", [3, 500000], ids=["by a loop", "by a helper"])
def test_who_asks_behind_a_write_is_told_of_it(clusters, size):
    cluster = clusters(nodes=1, num_io_threads=2)
    cluster.create("t")
    node = cluster.nodes[1]
    fetch = struct.pack(">iiiib", -2, 0, 0, 1000, 0) + struct.pack(">i", 1) + text("t") + struct.pack(">iiqi", 1, 0, 1, 1000)
    with socket.create_connection((node.host, node.port), GUARD_S) as connection:
        connection.sendall(produce_frame("t", [(0, batch_of(bytes(size), GZIP))], 1) + struct.pack(">ihhih", len(fetch) + 10, 1, 4, 7, -1) + fetch)
        answers = connection.makefile("rb")
        answer_of(answers)
        assert struct.unpack_from(">h", answer_of(answers), 12 + len(text("t")) + 8) == (0,), "offset 1 is out of range"


@pytest.mark.parametrize("shards", [1, 2])
def test_one_request_full_of_small_bombs_holds_nobody_up(clusters, shards):
    """None of them is too large to be looked at on the spot, and together they are five gigabytes."""
    count = 20000
    cluster = clusters(nodes=1, num_io_threads=shards)
    cluster.create("t")
    node = cluster.nodes[1]
    with socket.create_connection((node.host, node.port), GUARD_S) as thrower, \
            socket.create_connection((node.host, node.port), GUARD_S) as other:
        thrower.sendall(produce_frame("t", [(0, batch_of(bytes(250000), GZIP))] * count, 1))
        answers = other.makefile("rb")

        def written():
            other.sendall(end_frame("t"))
            return struct.unpack(">q", answer_of(answers)[-8:])[0]
        assert wait_for(written, "the first of them") < count


def test_their_number_changes_without_a_restart(clusters):
    cluster = clusters(nodes=1, environment={"KAFKA_NUM_IO_THREADS": "1", "KAFKA_NUM_NETWORK_THREADS": "1"})
    cluster.create("t")
    node, writer = cluster.nodes[1], Writer(cluster, "t")
    for shards, on_control in (1, 1), (3, 0), (1, 1):
        cluster.cairn("config", "set", "num.io.threads=%d" % shards, "--all-brokers")
        wait_for(lambda: metric(node, "cairn_shards") == shards, "the setting")
        wait_for(lambda: metric(node, 'cairn_loop_partitions{loop="control"}') == on_control, "the partition to move")
        before = metric(node, "cairn_shard_rounds_total")
        writer.write(b"%d" % shards)
        writer.finish()
        assert on_control or metric(node, "cairn_shard_rounds_total") > before
    check_complete(cluster, "t", writer)
