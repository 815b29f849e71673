"""The kernel probes silent connections between nodes and resends sooner on them; those of clients it leaves alone."""
import os
import socket

import pytest

from support.cluster import BROKER_PORT, CONTROLLER_PORT, wait_for
from support.keepalive import spell
from support.raw_requests import Peer

KEEPALIVE, SOON_S = "02", 6
TCP_RTO_MIN_US, USUAL_RESEND_S = 45, 0.2
TICKS = os.sysconf("SC_CLK_TCK")


def silent(own=None, other=None):
    """The sockets with these ends, unless their data is under way."""
    with open("/proc/net/tcp") as file:
        rows = [line.split() for line in file]
    return [row for row in rows if row[5].startswith(KEEPALIVE) and own in (None, row[1]) and other in (None, row[2])]


def next_probes(*ends, **named):
    """In seconds."""
    return [int(row[5][3:], 16) / TICKS for row in silent(*ends, **named)]


def resend_times(*ends, **named):
    return [int(row[12]) / TICKS for row in silent(*ends, **named)]


def kernel_takes_resend_times():
    with socket.socket() as one:
        try:
            return one.getsockopt(socket.IPPROTO_TCP, TCP_RTO_MIN_US) > 0
        except OSError:
            return False


@pytest.fixture(params=["", 1])
def leader(clusters, request):
    """Of the topic t, with and without a set number of network threads."""
    cluster = clusters(num_network_threads=request.param)
    cluster.create("t")
    return cluster.leader("t")


def test_nodes_are_probed_soon_and_clients_are_not(leader):
    door = spell(leader.host, BROKER_PORT)
    for end in "own", "other":
        wait_for(lambda: sum(s < SOON_S for s in next_probes(**{end: door})) >= 2, "probes between followers and their leader")
    for port, soon in (CONTROLLER_PORT, True), (BROKER_PORT, False):
        peer = Peer(leader, port).asks()
        assert peer.is_answered()
        probes = wait_for(lambda: next_probes(spell(leader.host, port), spell(*peer.socket.getsockname())), "silence")
        assert (probes[0] < SOON_S) == soon


@pytest.mark.skipif(not kernel_takes_resend_times(), reason="Linux before 6.15")
def test_nodes_resend_soon_and_clients_do_not(leader):
    door = spell(leader.host, BROKER_PORT)

    def are_quick():
        leader.cluster.cairn("produce", "t", text="each round trip teaches the kernel\n")
        return all(sum(s < USUAL_RESEND_S for s in resend_times(**{end: door})) >= 2 for end in ("own", "other"))

    wait_for(are_quick, "short times between followers and their leader")
    peer = Peer(leader, BROKER_PORT).asks()
    assert peer.is_answered()
    assert wait_for(lambda: resend_times(door, spell(*peer.socket.getsockname())), "silence")[0] >= USUAL_RESEND_S
