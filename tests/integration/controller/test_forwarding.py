"""Admin requests that a broker forwards hold up none of its own requests to the controller."""
import contextlib
import select
import signal
import socket
import struct

import pytest

from support.clients import text
from support.cluster import GUARD_S, PATIENT, OneController, wait_for

CREATE_TOPICS, INIT_PRODUCER_ID = 19, 22


def send(node, key, version, body):
    connection = socket.create_connection((node.host, node.port), GUARD_S)
    frame = struct.pack(">hhih", key, version, 7, -1) + body
    connection.sendall(struct.pack(">i", len(frame)) + frame)
    return connection


def gets_producer_id(node):
    with send(node, INIT_PRODUCER_ID, 0, struct.pack(">hi", -1, 1000)) as connection:
        return struct.unpack(">iiih", connection.recv(14, socket.MSG_WAITALL))[3] == 0


@pytest.mark.parametrize("cluster_class", [OneController])
def test_a_broker_reaches_the_controller_while_forwarded_requests_wait_for_a_hung_broker(clusters):
    cluster = clusters(**PATIENT, min_insync_replicas=1)
    forwarding, hung, voter = cluster.nodes.values()
    hung.signal(signal.SIGSTOP)

    with contextlib.ExitStack() as stack:
        waiting = [stack.enter_context(send(forwarding, CREATE_TOPICS, 2, struct.pack(">i", 1) + text(f"waits-{number}") +
                                            struct.pack(">ihiii?", 1, 1, 0, 0, 60000, False))) for number in range(9)]
        wait_for(lambda: "waits-" in voter.log(), "the first topic")

        wait_for(lambda: gets_producer_id(forwarding), "a producer id")
        assert len(select.select(waiting, [], [], 0)[0]) < len(waiting)
        assert "Fencing broker" not in voter.log()
