"""Changes a broker's listeners, and looks at them from outside. Works on Cairn and on Kafka."""
import contextlib
import json
import socket
import ssl
import struct
from types import SimpleNamespace

from support.cluster import CONTROLLER_PORT, GUARD_S, wait_for
from support.schemas import Codec, api_keys, call

BROKER = 4
SET, DELETE, APPEND, SUBTRACT = range(4)
INVALID_REQUEST = 42
MAP = "listener.security.protocol.map"
PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_%s="%s";'


def listeners(node, **ports):
    """The value of `listeners`: those that every test node has, and these."""
    ports = {"PLAINTEXT": node.port, "CONTROLLER": CONTROLLER_PORT, **ports}
    return ",".join("%s://%s:%d" % (name, node.host, port) for name, port in ports.items() if port is not None)


def protocols(**more):
    return ",".join("%s:%s" % item for item in {"PLAINTEXT": "PLAINTEXT", "CONTROLLER": "PLAINTEXT", **more}.items())


def stored(node):
    """{name: value} of the broker's own dynamic configs; a secret's value is None."""
    resource = {"resource_type": BROKER, "resource_name": str(node.id), "configuration_keys": None}
    result, = call(node, "describe_configs", 3, resources=[resource])["results"]
    return {config["name"]: config["value"] for config in result["configs"] if config["config_source"] == 2}


def alter(node, changes, operation=SET, validate_only=False, via=None):
    """(error code, message) of IncrementalAlterConfigs. The value None deletes a config."""
    configs = [{"name": name, "config_operation": DELETE if value is None else operation, "value": value}
               for name, value in changes.items()]
    result, = call(via or node, "incremental_alter_configs", 0, validate_only=validate_only,
                   resources=[{"resource_type": BROKER, "resource_name": str(node.id), "configs": configs}])["responses"]
    return result["error_code"], result["error_message"]


def sync(node):
    """Returns when the broker has applied the changes that were accepted so far."""
    value = str(int(stored(node).get("log.cleaner.backoff.ms", 15000)) + 1)
    assert alter(node, {"log.cleaner.backoff.ms": value})[0] == 0
    wait_for(lambda: stored(node).get("log.cleaner.backoff.ms") == value, "the broker to apply its configs")


def change(node, changes, **how):
    error, message = alter(node, changes, **how)
    assert error == 0, message
    sync(node)


def wait_for_findings(node, *beginnings, http=True):
    """Until the command and the HTTP API report exactly these problems of listeners."""
    def match(findings):
        texts = [each["finding"] for each in findings if each["finding"].startswith("listener ")]
        return len(texts) == len(beginnings) and all(map(str.startswith, texts, beginnings))

    wait_for(lambda: match(json.loads(node.cluster.run("doctor", "-o", "json").stdout)), f"the findings {beginnings}")
    if http:
        wait_for(lambda: match(json.loads(node.get("/v1/doctor"))["findings"]), "the same over HTTP")


def is_open(node, port):
    with socket.socket() as connection:
        return connection.connect_ex((node.host, port)) == 0


def at(node, port):
    return SimpleNamespace(id=node.id, host=node.host, port=port)


def advertised(node, port):
    """{broker id: port}, as a client of that listener is told."""
    return {broker["node_id"]: broker["port"] for broker in call(at(node, port), "metadata", 1, topics=[])["brokers"]}


class Connection:
    def __init__(self, node, port, tls=None, session=None):
        self.socket = socket.create_connection((node.host, port), GUARD_S)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=node.host, session=session)

    def call(self, api, version, **request):
        """None: the broker has closed the connection."""
        frame = struct.pack(">hhih", api_keys()[api], version, 7, -1) + Codec(api, "request", version).encode(request)
        with contextlib.suppress(OSError, struct.error), self.socket.makefile("rb") as answer:
            self.socket.sendall(struct.pack(">i", len(frame)) + frame)
            return Codec(api, "response", version).decode(answer.read(struct.unpack(">i", answer.read(4))[0])[4:])
        return None

    def is_served(self):
        return self.call("metadata", 1, topics=[]) is not None

    def mechanisms(self):
        return sorted(self.call("sasl_handshake", 1, mechanism="PLAIN")["mechanisms"])

    def logs_in(self, user, password):
        if "PLAIN" not in self.mechanisms():
            return False
        response = self.call("sasl_authenticate", 0, auth_bytes=("\0%s\0%s" % (user, password)).encode())
        return bool(response) and response["error_code"] == 0


def tls_client(identity=None):
    """It takes any certificate of the broker, so that only the broker can refuse the handshake."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if identity:
        context.load_cert_chain(identity.pem)
    return context


def serves(node, port, tls=None, session=None):
    """Whether a client without a SASL login gets metadata."""
    try:
        return Connection(node, port, tls, session).is_served()
    except (ConnectionError, ssl.SSLError):
        return False
