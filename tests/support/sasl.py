"""Test helpers for SASL listeners and logins."""
import hashlib
import socket
import struct

import confluent_kafka
import confluent_kafka.admin
import pytest

from support.cluster import CONTROLLER_PORT, GUARD_S, wait_for
from support.tls import Certificates

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required "
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required "
NODE = 'username="node" password="n" '
ILLEGAL_STATE, BAD_MECHANISM, FAILED = 34, 33, 58


def doors(node, security="SASL_PLAINTEXT"):
    places = ("PLAINTEXT", 9092), (security, 9094), ("CONTROLLER", CONTROLLER_PORT)
    return ",".join("%s://%s:%d" % (name, node.host, port) for name, port in places)


@pytest.fixture
def guarded(clusters, tmp_path):
    """Nodes that ask everybody for a password, one another as well."""
    def start(nodes=1, security="SASL_PLAINTEXT", **settings):
        cluster = clusters(nodes=nodes, start=False, log_level="debug", security_inter_broker_protocol=security,
                           listener_security_protocol_map="CONTROLLER:%s,%s:%s,PLAINTEXT:PLAINTEXT" % (security, security, security),
                           sasl_enabled_mechanisms="PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
                           sasl_mechanism_inter_broker_protocol="SCRAM-SHA-512", sasl_mechanism_controller_protocol="PLAIN",
                           sasl_jaas_config=SCRAM + NODE + ";")
        plain = PLAIN + NODE + 'user_node="n" user_alice="a";'
        for listener in "controller", security.lower():
            cluster.settings["listener.name.%s.plain.sasl.jaas.config" % listener] = plain
        if security == "SASL_SSL":
            cluster.certificates = Certificates(tmp_path, cluster)
            cluster.settings.update({"ssl.keystore.location": cluster.certificates["server.pem"],
                                     "ssl.truststore.location": cluster.certificates["ca.crt"]})
        for node in cluster.nodes.values():
            node.start(listeners=doors(node, security), **settings)
        cluster.wait_ready()
        return cluster
    return start


def settings_of(cluster, user, password, mechanism="PLAIN"):
    settings = {"bootstrap.servers": "%s:9094" % cluster.nodes[1].host, "sasl.mechanisms": mechanism,
                "sasl.username": user, "sasl.password": password, "security.protocol": "sasl_plaintext"}
    if hasattr(cluster, "certificates"):
        settings.update({"security.protocol": "sasl_ssl", "ssl.ca.location": cluster.certificates["ca.crt"]})
    return settings


def comes_in(cluster, *who):
    """'' or the error that the client gets."""
    errors = []
    client = confluent_kafka.Producer({**settings_of(cluster, *who), "error_cb": errors.append})

    def told():
        try:
            client.list_topics(timeout=1)
            return [""]
        except confluent_kafka.KafkaException:
            client.poll(0)
            return [error.str() for error in errors if error.code() == confluent_kafka.KafkaError._AUTHENTICATION]

    return wait_for(told, "an answer")[0]


def alter_users(node, *upsertions, deletions=()):
    """AlterUserScramCredentials of (name, mechanism, rounds, password); yields the error codes."""
    def short(data):
        return bytes([len(data) + 1]) + data

    body = bytes([len(deletions) + 1]) + b"".join(short(name.encode()) + struct.pack(">b", kind) + b"\0" for name, kind in deletions)
    body += bytes([len(upsertions) + 1])
    for name, kind, rounds, password in upsertions:
        salted = hashlib.pbkdf2_hmac("sha256" if kind == 1 else "sha512", password.encode(), b"salt", max(1, rounds))
        body += short(name.encode()) + struct.pack(">bi", kind, rounds) + short(b"salt") + short(salted) + b"\0"
    frame = struct.pack(">hhih", 51, 0, 7, -1) + b"\0" + body + b"\0"
    with socket.create_connection((node.host, 9092), GUARD_S) as connection:
        connection.sendall(struct.pack(">i", len(frame)) + frame)
        answer = connection.makefile("rb")
        answer = answer.read(struct.unpack(">i", answer.read(4))[0])[9:]
    errors, at = {}, 1
    for _ in range(answer[0] - 1):
        size = answer[at] - 1
        name = answer[at + 1:at + 1 + size].decode()
        errors[name], = struct.unpack_from(">h", answer, at + 1 + size)
        at += 3 + size
        at += max(1, answer[at]) + 1
    return errors


class Talk:
    """Requests by hand."""

    def __init__(self, node, source=""):
        self.connection = socket.create_connection((node.host, 9094), GUARD_S, (source, 0))
        self.answers = self.connection.makefile("rb")

    def ask(self, key, version=0, body=b""):
        """What follows the correlation id; None when the broker hangs up."""
        frame = struct.pack(">hhih", key, version, 7, -1) + body
        self.connection.sendall(struct.pack(">i", len(frame)) + frame)
        size = self.answers.read(4)
        return self.answers.read(struct.unpack(">i", size)[0])[4:] if size else None

    def error(self, *request):
        return struct.unpack(">h", self.ask(*request)[:2])[0]


def token(data):
    return 36, 1, struct.pack(">i", len(data)) + data
