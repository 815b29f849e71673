"""A client of the HTTP API, and clusters that offer all of it."""
from __future__ import annotations

import base64
import http.client
import json
import ssl
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from support.cluster import ADMIN_PORT, CONTROLLER_PORT, GUARD_S, Cluster, Node, wait_for

SASL_PORT = 9094


@dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def json(self) -> Any:
        return json.loads(self.body) if self.body else None

    @property
    def code(self) -> str:
        """Of an error."""
        return str(self.json["error"]["code"])


def basic(user: str, password: str) -> str:
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


class Api:
    """Api(node).get("/v1/topics") returns the JSON of a response with status 2xx, or with `status`."""

    def __init__(self, node: Node, authorization: str | None = None, tls: ssl.SSLContext | None = None) -> None:
        self.node = node
        self.headers = {"Authorization": authorization} if authorization else {}
        self.tls = tls

    def at(self, node: Node) -> Api:
        return Api(node, self.headers.get("Authorization"), self.tls)

    def login(self, user: str, password: str | None = None) -> Api:
        """A client with a session token. The default password is that of start_secured()."""
        session = self.post("/v1/session", {"username": user, "password": password or password_of(user)})
        return Api(self.node, "Bearer " + session["token"], self.tls)

    def send(self, method: str, path: str, body: Any = None,
             headers: dict[str, str] | None = None) -> http.client.HTTPConnection:
        """A body that is not bytes is sent as JSON."""
        connection = (http.client.HTTPSConnection(self.node.host, ADMIN_PORT, timeout=GUARD_S, context=self.tls)
                      if self.tls else http.client.HTTPConnection(self.node.host, ADMIN_PORT, timeout=GUARD_S))
        content = {} if body is None else {"Content-Type": "application/json"}
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        connection.request(method, path, data, {**content, **self.headers, **(headers or {})})
        return connection

    def request(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None) -> Response:
        connection = self.send(method, path, body, headers)
        try:
            response = connection.getresponse()
            return Response(response.status, response.headers, response.read())
        finally:
            connection.close()

    def call(self, method: str, path: str, body: Any = None, status: int | None = None) -> Any:
        response = self.request(method, path, body)
        expected = response.status == status if status else response.status // 100 == 2
        assert expected, f"{method} {path}: {response.status} {response.body[:1000]!r}"
        return response.json

    def get(self, path: str, status: int | None = None) -> Any:
        return self.call("GET", path, None, status)

    def post(self, path: str, body: Any = None, status: int | None = None) -> Any:
        return self.call("POST", path, body, status)

    def put(self, path: str, body: Any = None, status: int | None = None) -> Any:
        return self.call("PUT", path, body, status)

    def patch(self, path: str, body: Any = None, status: int | None = None) -> Any:
        return self.call("PATCH", path, body, status)

    def delete(self, path: str, body: Any = None, status: int | None = None) -> Any:
        return self.call("DELETE", path, body, status)

    def events(self, path: str) -> Iterator[tuple[str, Any]]:
        """The names and the data of server-sent events. The request is sent by the first next()."""
        connection = self.send("GET", path)
        try:
            response = connection.getresponse()
            assert response.status == 200, f"GET {path}: {response.status} {response.read()[:1000]!r}"
            name = ""
            for line in iter(response.readline, b""):
                if line.startswith(b"event: "):
                    name = line[7:].strip().decode()
                elif line.startswith(b"data: "):
                    yield name, json.loads(line[6:])
        finally:
            connection.close()


def password_of(user: str) -> str:
    return user + "-secret"


def set_password(cluster: Cluster, user: str, password: str, mechanism: str = "SCRAM-SHA-256") -> None:
    cluster.cairn("kafka-configs", "--alter", "--entity-type", "users", "--entity-name", user,
                  "--add-config", f"{mechanism}=[password={password}]")


def allow(cluster: Cluster, user: str, operation: str, *resource: str) -> None:
    """allow(cluster, "alice", "Read", "--topic", "t"). Other nodes may apply it a moment later."""
    cluster.cairn("kafka-acls", "--add", "--allow-principal", "User:" + user, "--operation", operation, *resource)


def start_secured(cluster: Cluster, users: tuple[str, ...] = ("admin", "alice", "bob"), **settings: Any) -> Cluster:
    """Starts a cluster with admin.access=full, ACLs, and SCRAM users on SASL_PORT; see password_of().

    "admin" is a super user. So is ANONYMOUS: the nodes and cluster.cairn() use the PLAINTEXT listener.
    """
    cluster.settings.update({"admin.access": "full", "super.users": "User:ANONYMOUS;User:admin",
                             "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                             "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512",
                             **{name.replace("_", "."): value for name, value in settings.items()}})
    for node in cluster.nodes.values():
        start_secured_node(node)
    cluster.wait_ready()
    for user in users:
        set_password(cluster, user, password_of(user))
    for node in cluster.nodes.values() if users else ():
        wait_for_login(node, users[-1], password_of(users[-1]))
    return cluster


def start_secured_node(node: Node) -> None:
    """Also after a kill."""
    node.start(listeners=f"PLAINTEXT://{node.address},SASL_PLAINTEXT://{node.host}:{SASL_PORT},"
                         f"CONTROLLER://{node.host}:{CONTROLLER_PORT}")


def wait_for_login(node: Node, user: str, password: str) -> None:
    client = Api(node, basic(user, password))
    wait_for(lambda: client.request("POST", "/v1/session").status == 200, f"node {node.id} to know {user}")
