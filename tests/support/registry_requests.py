"""A client of the schema registry that sends SchemaRegistry requests to a broker's Kafka listener."""
import json
import struct

from support.cluster import BROKER_PORT
from support.http_api import SASL_PORT, password_of
from support.listener_tools import Connection
from support.registry_tools import Registry, Response
from support.schemas import Codec

WIRE_KEY = 31009


def record(doc):
    """All of these are compatible with each other."""
    return json.dumps({"type": "record", "name": "r", "doc": str(doc), "fields": []}, separators=(",", ":"))


class Tunnel(Registry):
    """With a `user` it logs in to a cluster of start_secured()."""

    def __init__(self, node, user=None, **request):
        super().__init__(node.host)
        self.node, self.user, self.request = node, user, request

    def send(self, **request):
        connection = Connection(self.node, SASL_PORT if self.user else BROKER_PORT)
        with connection.socket, connection.socket.makefile("rb") as reader:
            assert not self.user or connection.logs_in(self.user, password_of(self.user))
            frame = struct.pack(">hhih", WIRE_KEY, 0, 7, -1) + Codec("schema_registry", "request", 0).encode(request)
            connection.socket.sendall(struct.pack(">i", len(frame)) + frame)
            size = struct.unpack(">i", reader.read(4))[0]
            return Codec("schema_registry", "response", 0).decode(reader.read(size)[4:])

    def call(self, method, path, body=None, headers=(), connection=None):
        response = self.send(method=method, target=path, body=b"" if body is None else json.dumps(body).encode(),
                             **self.request)
        assert response["error_code"] == 0
        return Response(response["status"], json.loads(response["body"]), {})
