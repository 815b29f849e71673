"""Test helpers for raw connections and record batches."""
import socket
import struct
import time

from kafka.record import MemoryRecordsBuilder

from support.cluster import GUARD_S

API_VERSIONS = struct.pack(">ihhih", 10, 18, 0, 1, -1)
MEGABYTE, GZIP = 1000 * 1000, 1


class Peer:
    """A connection by hand."""

    def __init__(self, node, port=9092, source="127.0.0.1"):
        self.socket = socket.create_connection((node.host, port), GUARD_S, (source, 0))

    def asks(self):
        try:
            self.socket.sendall(API_VERSIONS)
        except ConnectionError:
            pass  # is_answered() tells.
        return self

    def is_answered(self, within=GUARD_S):
        """None: it hears nothing; False: the broker hung up."""
        self.socket.settimeout(within)
        try:
            size = self.socket.recv(4, socket.MSG_WAITALL)
            return len(size) == 4 and len(self.socket.recv(struct.unpack(">i", size)[0], socket.MSG_WAITALL)) > 0
        except TimeoutError:
            return None
        except ConnectionError:
            return False

    def pushes(self, data, within=0.2):
        """Sends as much as the broker takes, and keeps the rest in mind."""
        self.socket.settimeout(within)
        self.rest = memoryview(data)
        try:
            while self.rest:
                self.rest = self.rest[self.socket.send(self.rest):]
        except OSError:
            pass
        return self


def batch_of(value, codec):
    """Of one record; codecs have Kafka's numbers."""
    batch = MemoryRecordsBuilder(2, codec, MEGABYTE)
    batch.append(int(time.time() * 1000), None, value)
    batch.close()
    return bytes(batch.buffer())
