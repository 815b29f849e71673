"""A node explains itself over HTTP: health, and what it does with visitors who mean it no good."""
import http.client
import json
import socket
import time

import pytest

from support.cluster import ADMIN_PORT, GUARD_S, Cluster, wait_for
from support.raw_http import converse


def verbose(node, status=None):
    found = json.loads(node.get("/readyz?verbose", status))
    return {check["name"]: check["problem"] for check in found["checks"] if not check["ok"]}


def test_readiness_says_what_is_missing(clusters):
    cluster = clusters(start=False)
    one, two, three = cluster.nodes.values()
    one.start()
    wait_for(lambda: answers(one), "the first node")
    assert one.get("/livez") == "ok\n"
    assert "quorum: no leader" in one.get("/readyz", 503)
    assert {"quorum", "service"} <= set(verbose(one, 503))

    two.start()
    three.start()
    cluster.wait_ready()
    for node in cluster.nodes.values():
        wait_for(lambda node=node: node.get("/readyz", None) == "ok\n", "node %d to be ready" % node.id)
        assert verbose(node, 200) == {}
        assert node.get("/v1/status/ready") == node.get("/v1/ready") == "ok\n"

    two.kill()
    three.kill()
    wait_for(lambda: "quorum" in verbose(one), "the last node to miss the others")
    assert one.get("/livez") == "ok\n"


def answers(node):
    with socket.socket() as connection:
        return connection.connect_ex((node.host, ADMIN_PORT)) == 0


@pytest.fixture(scope="module")
def node():
    cluster = Cluster(nodes=1)
    yield cluster.start().nodes[1]
    cluster.end(False)


def test_a_connection_carries_many_requests(node):
    connection = http.client.HTTPConnection(node.host, ADMIN_PORT, timeout=GUARD_S)
    for method in ["GET", "HEAD"] * 3:
        connection.request(method, "/livez")
        answer = connection.getresponse()
        assert answer.status == 200 and answer.getheader("Content-Length") == "3"
        assert answer.read() == (b"ok\n" if method == "GET" else b"")
    connection.close()
    three = b"GET /livez HTTP/1.1\r\nHost: a\r\n\r\n" * 2 + b"GET /livez HTTP/1.0\r\n\r\n"
    assert converse(node, three).count(b"\r\n\r\nok\n") == 3
    assert converse(node, *(three[i:i + 7] for i in range(0, len(three), 7))).count(b"\r\n\r\nok\n") == 3


BAD = {
    "another method": (405, b"POST /livez HTTP/1.1\r\nHost: a\r\n\r\n"),
    "no host": (400, b"GET /livez HTTP/1.1\r\n\r\n"),
    "two hosts": (400, b"GET /livez HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n"),
    "a blank in a name": (400, b"GET /livez HTTP/1.1\r\nHost : a\r\n\r\n"),
    "a folded line": (400, b"GET /livez HTTP/1.1\r\nHost: a\r\n folded\r\n\r\n"),
    "no path": (400, b"GET livez HTTP/1.1\r\nHost: a\r\n\r\n"),
    "a zero": (400, b"GET /live\0z HTTP/1.1\r\nHost: a\r\n\r\n"),
    "another version": (505, b"GET /livez HTTP/2.0\r\nHost: a\r\n\r\n"),
    "a body": (413, b"GET /livez HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nhello"),
    "a chunked body": (413, b"GET /livez HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"),
    "a long path": (431, b"GET /" + b"x" * 10000 + b" HTTP/1.1\r\nHost: a\r\n\r\n"),
    "many headers": (431, b"GET / HTTP/1.1\r\nHost: a\r\n" + b"X: y\r\n" * 2000),
    "tls": (400, b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"),
    "a way out": (404, b"GET /../../etc/passwd HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"),
}


@pytest.mark.parametrize("what", BAD)
def test_what_is_no_good_request_ends_the_connection(node, what):
    status, said = BAD[what]
    answer = converse(node, said)
    assert answer.startswith(b"HTTP/1.1 %d " % status), answer[:200]
    assert answer.count(b"HTTP/1.1") == 1
    assert node.get("/livez") == "ok\n"


def test_crowds_and_dawdlers_keep_nobody_out(node):
    """Whoever says half a request has ten seconds; and none of them takes the place of one who speaks up."""
    def crowd():
        """Yields the last one of them, and when they came; nothing if the machine has slept until his time was over."""
        begin = time.monotonic()
        connections = [socket.create_connection((node.host, ADMIN_PORT), GUARD_S) for _ in range(200)]
        for connection in connections:
            try:
                connection.sendall(b"GET /livez HT")
            except OSError:
                pass  # He had to go already.
        assert node.get("/livez") == "ok\n"
        last = connections[-1]
        last.setblocking(False)
        try:
            last.recv(10)
        except BlockingIOError:
            return last, begin
        except ConnectionError:
            pass

    last, begin = wait_for(crowd, "an answer in spite of them")
    last.settimeout(GUARD_S)
    assert last.recv(10) == b""
    assert 9 < time.monotonic() - begin
    last.close()
