"""A client that asks without waiting for answers hears what it would have heard had it waited, as from Kafka."""
import socket
import struct

import pytest

from support.clients import text
from support.cluster import GUARD_S, PATIENT
from support.pipelining import converse
from support.raw_requests import batch_of

ONE = struct.pack(">i", 1)
VERSIONS = 18, 0, b""
LATEST = 2, 1, struct.pack(">i", -1) + ONE + text("t") + ONE + struct.pack(">iq", 0, -1)
FETCH = 1, 4, struct.pack(">iiiib", -1, 2 * GUARD_S * 1000, 1, 1000, 0) + ONE + text("t") + ONE + struct.pack(">iqi", 0, 0, 1000)


def produce(acks):
    batch = batch_of(b"x", 0)
    return 0, 7, struct.pack(">hhi", -1, acks, GUARD_S * 1000) + ONE + text("t") + ONE + struct.pack(">ii", 0, len(batch)) + batch


def answers_of(node, *requests):
    return [answer for answer, _ in converse(node, *requests)]


@pytest.fixture
def leader(clusters):
    cluster = clusters(**PATIENT)
    cluster.create("t")
    cluster.cairn("topic", "offsets", "t")  # It is ready.
    return cluster.leader("t")


def test_the_end_that_is_told_behind_an_acknowledgement_includes_it(leader):
    answers = answers_of(leader, *[produce(-1), produce(1), produce(-1), LATEST] * 20)
    assert [struct.unpack(">q", answer[-8:])[0] for answer in answers[3::4]] == list(range(3, 61, 3))


def test_what_is_acknowledged_can_be_deleted_by_the_next_request(leader):
    delete = 21, 1, ONE + text("t") + ONE + struct.pack(">iqi", 0, 1, GUARD_S * 1000)
    assert struct.unpack(">qh", answers_of(leader, produce(-1), delete)[1][-10:]) == (1, 0)


def test_a_topic_is_described_right_behind_its_creation(clusters):
    create = 19, 2, ONE + text("t") + struct.pack(">ihi", 1, 1, 0) + ONE + text("retention.ms") + text("12345") + struct.pack(">i?", GUARD_S * 1000, False)
    describe = 32, 1, ONE + b"\2" + text("t") + ONE + text("retention.ms") + b"\0"
    assert text("12345") in answers_of(clusters(nodes=1).nodes[1], create, describe)[1]


def test_the_end_that_is_told_behind_records_includes_them(leader):
    answers = converse(leader, VERSIONS, FETCH, LATEST)
    next(answers)  # So the others have arrived.
    answers_of(leader, produce(-1))
    assert struct.unpack(">q", list(answers)[1][0][-8:]) == (1,)


@pytest.mark.parametrize("threads", [1, 2])
def test_what_has_waited_is_not_done_when_its_client_has_gone(clusters, threads):
    cluster = clusters(nodes=1, num_network_threads=threads)
    cluster.create("t")
    node = cluster.nodes[1]
    delete = 20, 1, ONE + text("t") + struct.pack(">i", GUARD_S * 1000)
    with socket.create_connection((node.host, node.port), GUARD_S) as connection:
        for key, version, body in FETCH, delete, produce(1):
            connection.sendall(struct.pack(">ihhih", len(body) + 10, key, version, 7, -1) + body)
        connection.shutdown(socket.SHUT_WR)
        assert connection.recv(1) == b""
    assert struct.unpack(">hqq", answers_of(node, produce(1), LATEST)[1][-18:]) == (0, -1, 1)


def test_more_than_is_read_ahead_waits_its_turn(leader):
    answers = converse(leader, VERSIONS, FETCH, LATEST, *[produce(1)] * 700, LATEST)
    next(answers)
    answers_of(leader, produce(-1))
    assert [struct.unpack_from(">q", answer, 17)[0] for answer, _ in list(answers)[2:-1]] == list(range(1, 701))
