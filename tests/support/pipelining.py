"""Test helpers for sending requests without waiting for responses."""
import socket
import struct
import time

from support.clients import text
from support.cluster import GUARD_S


def converse(node, *requests):
    """Sends all at once; yields each answer behind its correlation id, and when it came."""
    begin = time.monotonic()
    with socket.create_connection((node.host, 9092), GUARD_S) as connection:
        for key, version, body in requests:
            frame = struct.pack(">hhi", key, version, 7) + text("greedy") + body
            connection.sendall(struct.pack(">i", len(frame)) + frame)
        answers = connection.makefile("rb")
        for _ in requests:
            yield answers.read(struct.unpack(">i", answers.read(4))[0])[4:], time.monotonic() - begin
