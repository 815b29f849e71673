"""A site is a cluster with one scene at one size, and the clients that a row uses on it.

The clients log in as a user whose rights come from ACLs, since a super user's requests would skip the authorizer.
"""
import contextlib
import functools
import pathlib
import socket
import struct
import subprocess
from collections.abc import Callable, Iterable
from typing import Any

from breadth.inventory import request_versions
from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, wait_for
from support.http_api import SASL_PORT, Api, basic, start_secured_node
from support.listener_tools import PLAIN
from support.registry_tools import Registry, RegistryCluster
from support.schemas import Codec, api_keys

USER, PASSWORD = "app", "app-secret"
SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
    "admin.access": "full", "num.io.threads": 1, "offsets.topic.replication.factor": 1, "min.insync.replicas": 1,
    "broker.hang.timeout.ms": 0, "broker.session.timeout.ms": GUARD_S * 1000,
    "sasl.enabled.mechanisms": "PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config": PLAIN % (USER, PASSWORD),
    "delegation.token.secret.key": "breadth", "auto.create.topics.enable": "false",
    # What a row deletes is gone before the next run.
    "deleted.topic.retention.ms": 0, "log.segment.delete.delay.ms": 0,
}
CLIENT_CONFIG = ("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config="
                 f'org.apache.kafka.common.security.plain.PlainLoginModule required username="{USER}" password="{PASSWORD}";\n')

TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID = range(2, 6)
ALL, READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS = range(2, 12)
ANY, LITERAL, PREFIXED, ALLOW = 1, 3, 4, 3
ANY_ACL = {"resource_type_filter": TOPIC, "pattern_type_filter": ANY, "principal_filter": None, "host_filter": None,
           "operation": ANY, "permission_type": ANY}


class Words(list):
    """In a template, {names} is all of them, {names:--topic} puts an option before each, and {names:,} joins them by commas."""

    def __format__(self, option: str) -> str:
        return ",".join(self) if option == "," else " ".join(f"{option} {word}" for word in self)


def numbered(prefix: str, count: int) -> Words:
    return Words(f"{prefix}{number:06}" for number in range(count))


def acl(user: str, name: str, kind: int = TOPIC, operation: int = READ, pattern: int = LITERAL) -> dict[str, Any]:
    return {"resource_type": kind, "resource_name": name, "resource_pattern_type": pattern, "principal": "User:" + user,
            "host": "*", "operation": operation, "permission_type": ALLOW}


def error_codes(message: Any) -> set[int]:
    """All that a decoded response has, at any depth."""
    if isinstance(message, list):
        return set().union(*map(error_codes, message))
    if not isinstance(message, dict):
        return set()

    own = {value for name, value in message.items() if name.endswith("error_code") and value}
    return own.union(*map(error_codes, message.values()))


class Request:
    """Encoded once, to be sent many times. The default version is the highest."""

    def __init__(self, api: str, version: int | None = None, /, **fields: Any) -> None:
        self.api, self.version = api, request_versions()[api] if version is None else version
        frame = struct.pack(">hhih", api_keys()[api], self.version, 7, -1) + Codec(api, "request", self.version).encode(fields)
        self.frame = struct.pack(">i", len(frame)) + frame

    def decode(self, data: bytes) -> dict[str, Any]:
        # The header of an ApiVersions response never has tagged fields.
        return Codec(self.api, "response", self.version).decode(b"\0" + data if self.api == "api_versions" else data)

    def check(self, data: bytes, allowed: Iterable[int] = ()) -> dict[str, Any]:
        response = self.decode(data)
        errors = error_codes(response) - set(allowed)
        assert not errors, f"{self.api} has failed with {errors}: {str(response)[:500]}"
        return response


class Link:
    """A connection that has logged in. One to the PLAINTEXT listener is a super user's, as those of the nodes are."""

    def __init__(self, host: str, port: int = SASL_PORT) -> None:
        self.socket = socket.create_connection((host, port), GUARD_S)
        self.reader = self.socket.makefile("rb")
        if port == SASL_PORT:
            self.call("sasl_handshake", mechanism="PLAIN")
            self.call("sasl_authenticate", auth_bytes=f"\0{USER}\0{PASSWORD}".encode())

    def send(self, request: Request) -> None:
        self.socket.sendall(request.frame)

    def receive(self) -> bytes:
        size = self.reader.read(4)
        assert size, "the node has closed the connection"
        return self.reader.read(struct.unpack(">i", size)[0])[4:]

    def exchange(self, request: Request) -> bytes:
        self.send(request)
        return self.receive()

    def call(self, api: str, version: int | None = None, /, **fields: Any) -> dict[str, Any]:
        request = Request(api, version, **fields)
        return request.check(self.exchange(request))

    def insist(self, api: str, version: int | None = None, /, **fields: Any) -> dict[str, Any]:
        """Repeats a request until it succeeds, as for a coordinator that is loading."""
        request = Request(api, version, **fields)

        def succeeds() -> dict[str, Any] | None:
            response = request.decode(self.exchange(request))
            return None if error_codes(response) else response

        return wait_for(succeeds, api + " to succeed")

    def close(self) -> None:
        self.reader.close()
        self.socket.close()


class Site:
    """Its attributes are what the templates of rows can name. A scene adds those of its own."""

    topic = table = "t"
    group, share_group, subject, user, namespace = "g", "s", "t-value", "someone", "kafka"
    id = version = 1

    def __init__(self, n: int, stack: contextlib.ExitStack) -> None:
        self.n, self.stack = n, stack
        self.names = numbered("x", n)
        self.last = self.names[-1]
        self.rack = "a"
        self.layout: dict[str, int] = {}  # The scene's topics, with their numbers of partitions.
        self.topic_ids: dict[str, bytes] = {}
        self.row_stack = stack  # What is entered here ends with the current row.
        self.followers: list[int] = []  # The process ids of commands that keep running during a row.

    def __getitem__(self, name: str) -> Any:
        return getattr(self, name)

    def resolve(self, value: Any) -> Any:
        """Fills in the templates in a value, and calls its functions with the site."""
        if isinstance(value, dict):
            return {name: self.resolve(item) for name, item in value.items()}
        if isinstance(value, list):
            return [self.resolve(item) for item in value]
        if isinstance(value, str):
            return value.format_map(self)
        return value(self) if callable(value) else value

    def start(self, nodes: int, settings: dict[str, Any]) -> None:
        self.cluster = self.stack.enter_context(contextlib.closing(RegistryCluster(nodes)))
        self.dir, self.node = self.cluster.directory, self.cluster.nodes[1]
        self.cluster.settings.update({**SETTINGS, **self.resolve(settings)})
        self.server_config, self.log_dir = f"{self.node.directory}/server.properties", self.node.disks[0]
        self.address, self.client_config = f"{self.node.host}:{SASL_PORT}", self.write("client.properties", CLIENT_CONFIG)

        # The first node is the only controller, so that the others can be stopped and removed.
        self.cluster.settings["controller.quorum.voters"] = f"1@{self.node.host}:{CONTROLLER_PORT}"
        start_secured_node(self.node)
        for node in list(self.cluster.nodes.values())[1:]:
            node.start(process_roles="broker", listeners=f"PLAINTEXT://{node.address},SASL_PLAINTEXT://{node.host}:{SASL_PORT}")
        self.cluster.wait_ready()
        self.roots = {node.id: self.connect(node.host, node.port) for node in self.cluster.nodes.values()}
        self.root = self.roots[self.node.id]

        # IdempotentWrite on the cluster is left out, as it is for most users: InitProducerId then looks for a topic to write.
        rights = [acl(USER, "*", kind, ALL) for kind in (TOPIC, GROUP, TRANSACTIONAL_ID)]
        rights += [acl(USER, "kafka-cluster", CLUSTER, one) for one in (CREATE, ALTER, CLUSTER_ACTION, ALTER_CONFIGS)]
        self.root.call("create_acls", creations=rights)
        self.link = self.connect(self.node.host)

    def connect(self, host: str, port: int = SASL_PORT) -> Link:
        return self.stack.enter_context(contextlib.closing(Link(host, port)))

    def coordinator(self, group: str) -> Link:
        return self.roots[self.root.insist("find_coordinator", coordinator_keys=[group])["coordinators"][0]["node_id"]]

    @property
    def topics(self) -> Words:
        return Words(self.layout)

    @functools.cached_property
    def api(self) -> Api:
        return Api(self.node).login(USER, PASSWORD)

    @functools.cached_property
    def registry(self) -> Registry:
        return Registry(self.node.host, headers={"Authorization": basic(USER, PASSWORD)}).wait_ready()

    def write(self, name: str, text: str) -> str:
        path = pathlib.Path(self.dir, name)
        path.write_text(text)
        return str(path)

    def command_line(self, words: list[str]) -> list[str]:
        return [CAIRN, *words, "--bootstrap-server", self.address, "--command-config", self.client_config]

    def each_partition(self, **fields: Any) -> list[dict[str, Any]]:
        """The topics of a request, under each of the names that Kafka's schemas have for these fields."""
        return [{**self.naming(topic), "partitions": [{"index": i, "partition": i, "partition_index": i, **fields} for i in range(count)]}
                for topic, count in self.layout.items()]

    def each_index(self) -> list[dict[str, Any]]:
        """The same for a request that has only the numbers of the partitions."""
        return [{**self.naming(topic), "partitions": range(count), "partition_indexes": range(count)} for topic, count in self.layout.items()]

    def naming(self, topic: str) -> dict[str, Any]:
        return {"name": topic, "topic": topic, "topic_name": topic, "topic_id": self.topic_ids[topic]}


def run_command(words: list[str], stdin: str | None = None, statuses: Iterable[int] = (0,)) -> bytes:
    """Returns its output. `stdin` is the path of a file."""
    with open(stdin or "/dev/null", "rb") as file:
        done = subprocess.run(words, stdin=file, capture_output=True, timeout=GUARD_S, check=False)

    assert done.returncode in statuses, f"exit status {done.returncode}: {(done.stderr or done.stdout)[-500:].decode(errors='replace')}"
    return done.stdout


Work = Callable[[], bytes]
