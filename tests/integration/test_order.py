"""A client that asks without waiting for answers hears what it would have heard had it waited, as from Kafka."""
import struct

import pytest

from clients import text
from cluster import GUARD_S, PATIENT
from test_limits import batch_of
from test_quotas import converse

ONE = struct.pack(">i", 1)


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
    latest = 2, 1, struct.pack(">i", -1) + ONE + text("t") + ONE + struct.pack(">iq", 0, -1)
    answers = answers_of(leader, *[produce(-1), produce(1), produce(-1), latest] * 20)
    assert [struct.unpack(">q", answer[-8:])[0] for answer in answers[3::4]] == list(range(3, 61, 3))


def test_what_is_acknowledged_can_be_deleted_by_the_next_request(leader):
    delete = 21, 1, ONE + text("t") + ONE + struct.pack(">iqi", 0, 1, GUARD_S * 1000)
    assert struct.unpack(">qh", answers_of(leader, produce(-1), delete)[1][-10:]) == (1, 0)


def test_a_topic_is_described_right_behind_its_creation(clusters):
    create = 19, 2, ONE + text("t") + struct.pack(">ihi", 1, 1, 0) + ONE + text("retention.ms") + text("12345") + struct.pack(">i?", GUARD_S * 1000, False)
    describe = 32, 1, ONE + b"\2" + text("t") + ONE + text("retention.ms") + b"\0"
    assert text("12345") in answers_of(clusters(nodes=1).nodes[1], create, describe)[1]
