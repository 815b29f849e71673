"""An HTTP proxy on loopback that makes requests to an S3 or Azure server fail.

    with FaultProxy(s3.address, rate=0.1) as proxy:    # One request in ten gets one of FAULTS.
        proxy.rate = 0
        proxy.plan("GET", ".log", "cut", "503")        # The next two such requests get these.
        proxy.injected                                 # Counts by fault.

It does not change the Host header, so signatures stay valid.
"""
import collections
import contextlib
import http.client
import http.server
import random
import socket
import struct
import threading

from support.cluster import GUARD_S

FAULTS = (
    "503",    # SlowDown or ServerBusy; the server does not see the request.
    "reset",  # The connection is reset halfway through the request's body.
    "lost",   # The server handles the request; the connection is reset in place of the response.
    "stall",  # Half of the response's body, or no response, then silence until the client gives up.
    "cut",    # Half of the response's body, or no response, then the connection is closed.
    "wrong",  # One bit is flipped in an object's bytes, on the way up or down.
)
SLOW_DOWN = b"<Error><Code>SlowDown</Code><Message>Please reduce your request rate.</Message></Error>"
SERVER_BUSY = b"<Error><Code>ServerBusy</Code><Message>The server is busy.</Message></Error>"


def flip(data):
    middle = len(data) // 2
    return data[:middle] + bytes([data[middle] ^ 1]) + data[middle + 1:] if data else data


class Handler(http.server.BaseHTTPRequestHandler):
    """Keeps connections alive, and passes each request to serve()."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def handle(self):
        with contextlib.suppress(OSError, http.client.HTTPException):  # Clients are killed, and give up.
            super().handle()

    def dispatch(self):
        self.serve()

    do_GET = do_PUT = do_POST = do_DELETE = dispatch

    def body_size(self):
        return int(self.headers.get("content-length", 0))

    def send_head(self, status, size, headers=()):
        self.send_response_only(status)
        for name, value in {**dict(headers), "Content-Length": size}.items():
            self.send_header(name, value)
        self.end_headers()

    def respond(self, status, body=b"", headers=()):
        self.send_head(status, len(body), headers)
        self.wfile.write(body)


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, handler):
        super().__init__(("127.0.0.1", 0), handler)
        self.address = f"127.0.0.1:{self.server_port}"

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class ProxyHandler(Handler):
    def setup(self):
        super().setup()
        self.upstream = http.client.HTTPConnection(self.server.upstream, timeout=GUARD_S)

    def finish(self):
        self.upstream.close()
        super().finish()

    def reset(self):
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.connection.close()
        self.close_connection = True

    def serve(self):
        fault = self.server.choose(self.command, self.path)
        body = self.rfile.read(self.body_size() // 2 if fault == "reset" else self.body_size())
        if fault == "reset" or len(body) < self.body_size():
            self.reset()
        elif fault == "503":
            self.respond(503, SERVER_BUSY if "x-ms-version" in self.headers else SLOW_DOWN)
        else:
            self.upstream.request(self.command, self.path, flip(body) if fault == "wrong" else body, dict(self.headers))
            self.relay(self.upstream.getresponse(), fault)

    def relay(self, response, fault):
        body = response.read()
        headers = [(name, value) for name, value in response.getheaders() if name.lower() not in ("content-length", "transfer-encoding")]
        if fault == "lost":
            self.reset()
        elif fault in ("stall", "cut"):
            if body:
                self.send_head(response.status, len(body), headers)
                self.wfile.write(body[:len(body) // 2])
            if fault == "stall":
                self.rfile.read()
            self.close_connection = True
        else:
            is_object = "range" in self.headers or "x-ms-range" in self.headers
            self.respond(response.status, flip(body) if fault == "wrong" and is_object else body, headers)


class FaultProxy(Server):
    def __init__(self, upstream, rate=0.0, faults=FAULTS, seed=0):
        super().__init__(ProxyHandler)
        self.upstream, self.rate, self.faults = upstream, rate, faults
        self.injected = collections.Counter()
        self.requests = collections.Counter()  # By method.
        self.planned = []
        self.random = random.Random(seed)
        self.lock = threading.Lock()

    def plan(self, method, part_of_path, *faults):
        with self.lock:
            self.planned += [(method, part_of_path, fault) for fault in faults]

    def choose(self, method, path):
        with self.lock:
            self.requests[method] += 1
            fault = self.random.choice(self.faults) if self.random.random() < self.rate else None
            planned = next((entry for entry in self.planned if entry[0] == method and entry[1] in path), None)
            if planned:
                self.planned.remove(planned)
                fault = planned[2]
            if fault:
                self.injected[fault] += 1
            return fault
