"""The leader that Metadata names serves a new partition at once."""
import contextlib
import struct
import subprocess
import time

import pytest
from kafka.protocol.metadata import MetadataResponse
from support.clients import produce_frame, text
from support.cluster import CAIRN, GUARD_S, PATIENT
from support.data_loops import connected, fetch_frame, fetched, frame, produced
from support.raw_requests import batch_of

METADATA, LIST_OFFSETS, UNKNOWN_TOPIC_OR_PARTITION = 3, 2, 3


def call(connection, request):
    send, receive = connection
    send(request)
    return receive()


def last_leader(connection, topic, partitions):
    """Asks without a pause until the topic has so many partitions. Metadata creates a topic that is missing."""
    end = time.monotonic() + GUARD_S
    while True:
        response = call(connection, frame(METADATA, 0, struct.pack(">i", 1) + text(topic)))
        (_, _, described), = MetadataResponse[0].decode(response[4:]).topics
        if len(described) == partitions:
            return described[-1][2]
        assert time.monotonic() < end


def produce_error(connection, topic, index):
    return produced(call(connection, produce_frame(topic, [(index, batch_of(b"a", 0))], 1)), topic)[0][1]


def fetch_error(connection, topic, index):
    return fetched(call(connection, fetch_frame(topic, {index: 0})), topic)[index][0]


def offsets_error(connection, topic, index):
    response = call(connection, frame(LIST_OFFSETS, 1, struct.pack(">ii", -1, 1) + text(topic) + struct.pack(">iiq", 1, index, -1)))
    return struct.unpack_from(">h", response, 16 + len(text(topic)))[0]


REQUESTS = produce_error, fetch_error, offsets_error


@pytest.mark.parametrize("loops", [1, 8])
@pytest.mark.parametrize("nodes", [1, 3])
def test_the_first_request_succeeds(clusters, nodes, loops):
    cluster = clusters(nodes, num_io_threads=loops, **PATIENT)
    with contextlib.ExitStack() as stack:
        brokers = {node.id: stack.enter_context(connected(node)) for node in cluster.nodes.values()}
        for number in range(30):
            topic, asked = f"t{number}", brokers[number // 3 % nodes + 1]
            assert REQUESTS[number % 3](brokers[last_leader(asked, topic, 1)], topic, 0) == 0, topic

        # The command waits for all logs, but other clients see the partitions before it ends.
        for number, added in enumerate([1, 1, 1, 200]):
            topic = f"t{number}"
            with subprocess.Popen([CAIRN, "topic", "add-partitions", topic, "--count", str(added), "--bootstrap-server",
                                   cluster.bootstrap], stdout=subprocess.DEVNULL):
                leader = last_leader(brokers[number % nodes + 1], topic, added + 1)
                assert REQUESTS[number % 3](brokers[leader], topic, added) == 0, topic


def test_a_topic_that_does_not_come_holds_up_no_stream_of_requests(clusters):
    cluster = clusters(auto_create_topics_enable="false", **PATIENT)
    with connected(cluster.nodes[1]) as connection:
        begin = time.monotonic()
        assert {produce_error(connection, "missing", 0) for _ in range(200)} == {UNKNOWN_TOPIC_OR_PARTITION}
        assert time.monotonic() - begin < 25  # A wait for each request would take 50 s.
