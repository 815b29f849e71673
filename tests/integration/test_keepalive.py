"""The kernel probes silent connections between nodes, and leaves those of clients alone."""
import os
import socket
import struct

import pytest

from cluster import BROKER_PORT, CONTROLLER_PORT, wait_for
from test_limits import Peer

KEEPALIVE, SOON_S = "02", 6


def spell(host, port):
    return "%08X:%04X" % (struct.unpack("=I", socket.inet_aton(host))[0], port)


def next_probes(own=None, other=None):
    """In seconds, of the sockets with these ends. One whose data is under way has none."""
    with open("/proc/net/tcp") as file:
        rows = [line.split() for line in file]
    return [int(row[5][3:], 16) / os.sysconf("SC_CLK_TCK") for row in rows
            if row[5].startswith(KEEPALIVE) and own in (None, row[1]) and other in (None, row[2])]


@pytest.mark.parametrize("threads", ["", 1])
def test_nodes_are_probed_soon_and_clients_are_not(clusters, threads):
    cluster = clusters(num_network_threads=threads)
    cluster.create("t")
    leader = cluster.leader("t")
    door = spell(leader.host, BROKER_PORT)
    for end in "own", "other":
        wait_for(lambda: sum(s < SOON_S for s in next_probes(**{end: door})) >= 2, "probes between followers and their leader")
    for port, soon in (CONTROLLER_PORT, True), (BROKER_PORT, False):
        peer = Peer(leader, port).asks()
        assert peer.is_answered()
        probes = wait_for(lambda: next_probes(spell(leader.host, port), spell(*peer.socket.getsockname())), "silence")
        assert (probes[0] < SOON_S) == soon
