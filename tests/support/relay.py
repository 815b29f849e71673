"""A relay in front of a broker, with which a test acts between two requests of a client."""
import contextlib
import socket
import socketserver
import struct
import threading

from support.cluster import own_address
from support.schemas import Codec, api_keys


def read_frame(stream):
    """With its size; empty at the end of the stream."""
    size = stream.read(4)
    return size + stream.read(struct.unpack(">i", size)[0]) if len(size) == 4 else b""


class Handler(socketserver.StreamRequestHandler):
    """Passes on one request at a time, so each must have a response."""

    def handle(self):
        node = self.server.node
        with (contextlib.suppress(OSError), socket.create_connection((node.host, node.port)) as broker,
              broker.makefile("rb") as responses):
            while request := read_frame(self.rfile):
                self.server.frames.append(request)
                action = self.server.actions.pop(struct.unpack_from(">h", request, 4)[0], None)
                if action:
                    action()
                broker.sendall(request)
                if not (response := read_frame(responses)):
                    return
                self.wfile.write(response)


class Relay(socketserver.ThreadingTCPServer):
    """Start the node with `advertised_listeners=relay.listener`."""
    daemon_threads = True

    def __init__(self, node):
        super().__init__((own_address(), 0), Handler)
        self.node = node
        self.actions = {}
        self.frames = []
        self.listener = "PLAINTEXT://{}:{}".format(*self.server_address)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def before(self, api, action):
        """Calls `action` once, before the broker gets the next request of `api`."""
        self.actions[api_keys()[api]] = action

    def requests(self, api):
        """Those of `api` among the frames that have come so far, decoded."""
        found = []
        for frame in list(self.frames):
            key, version, _, client_id_size = struct.unpack_from(">hhih", frame, 4)
            if key == api_keys()[api]:
                found.append(Codec(api, "request", version).decode(frame[14 + max(client_id_size, 0):]))
        return found

    def __exit__(self, *exception):
        self.shutdown()
        super().__exit__(*exception)
