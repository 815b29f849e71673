"""Only stored SCRAM credentials log in, and nodes that rely on their JAAS line alone stay connected.

OTHER=BINARY adds a rolling upgrade from that binary; tests/upgrade.sh builds the released one.
"""
import base64
import glob
import hashlib
import hmac
import os
import re
import socket
import struct

import pytest

from support.clients import text
from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, wait_for
from support.sasl import PLAIN, SCRAM, alter_users

OTHER = os.environ.get("OTHER")
BROKERS, CLIENTS = 9094, 9095
SHA_512 = 2
WARNING = "has no stored credential; until it has one"


def logs_in(node, port, user, password, bits=512):
    digest = "sha%d" % bits
    with socket.create_connection((node.host, port), GUARD_S) as connection, connection.makefile("rb") as responses:
        def send(key, body):
            frame = struct.pack(">hhih", key, 1, 7, -1) + body
            connection.sendall(struct.pack(">i", len(frame)) + frame)
            return responses.read(struct.unpack(">i", responses.read(4))[0])[4:]

        def authenticate(message):
            return send(36, struct.pack(">i", len(message)) + message)

        assert send(17, text("SCRAM-SHA-%d" % bits))[:2] == bytes(2)
        first = b"n=%s,r=x" % user.encode()
        challenge = re.search(rb"(r=[^,]+),s=([^,]+),i=(\d+)", authenticate(b"n,," + first))
        salted = hashlib.pbkdf2_hmac(digest, password.encode(), base64.b64decode(challenge[2]), int(challenge[3]))
        key, last = hmac.digest(salted, b"Client Key", digest), b"c=biws," + challenge[1]
        signature = hmac.digest(hashlib.new(digest, key).digest(), b",".join((first, challenge[0], last)), digest)
        proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True)))
        return authenticate(last + b",p=" + proof)[:2] == bytes(2)


def make_cluster(clusters, nodes, **settings):
    """Each SASL listener has a JAAS line with a user of its own name. No credential is stored."""
    cluster = clusters(nodes=nodes, start=False, inter_broker_listener_name="BROKERS", connection_failed_authentication_delay_ms=0,
                       listener_security_protocol_map="PLAINTEXT:PLAINTEXT,BROKERS:SASL_PLAINTEXT,CLIENTS:SASL_PLAINTEXT,"
                                                      "CONTROLLER:SASL_PLAINTEXT",
                       sasl_enabled_mechanisms="SCRAM-SHA-256,SCRAM-SHA-512", sasl_mechanism_controller_protocol="SCRAM-SHA-512",
                       sasl_mechanism_inter_broker_protocol="SCRAM-SHA-512", connection_failed_authentication_max_rate=1000, **settings)
    for name in "brokers", "clients", "controller":
        for bits in 256, 512:
            cluster.settings["listener.name.%s.scram-sha-%d.sasl.jaas.config" % (name, bits)] = (
                SCRAM + 'username="%s" password="line";' % name)
    return cluster


def start(node, binary=CAIRN, **settings):
    ports = {"PLAINTEXT": 9092, "BROKERS": BROKERS, "CLIENTS": CLIENTS, "CONTROLLER": CONTROLLER_PORT}
    listeners = ",".join("%s://%s:%d" % (name, node.host, port) for name, port in ports.items())
    return node.launch([binary, *node.configure(listeners=listeners, **settings)[1:]])


def start_all(cluster, binary=CAIRN):
    for node in cluster.nodes.values():
        start(node, binary)
    cluster.wait_ready()


def store(node, user, password):
    assert alter_users(node, (user, SHA_512, 4096, password)) == {user: 0}


def delete(node, user):
    assert alter_users(node, deletions=[(user, SHA_512)]) == {user: 0}


def roll(cluster, binary):
    """Restarts one node at a time. After each, a record must reach all three replicas."""
    for node in cluster.nodes.values():
        assert node.stop() == 0
        start(node, binary)
        cluster.wait_ready()
        cluster.wait_in_sync("t")
        cluster.cairn("produce", "t", text="%d\n" % node.id)


@pytest.mark.parametrize("before", [CAIRN, *([OTHER] if OTHER else [])], ids=lambda path: "same" if path == CAIRN else "other")
def test_nodes_with_only_a_jaas_line_survive_a_rolling_upgrade(clusters, before):
    cluster = make_cluster(clusters, 3)
    start_all(cluster, before)
    cluster.create("t", min_insync_replicas=3)
    roll(cluster, CAIRN)
    assert cluster.cairn("consume", "t", "--until-end") == "1\n2\n3\n"
    for node in cluster.nodes.values():
        assert re.search(WARNING + '.* user="brokers" .*cairn user add', node.log())
        assert re.search(WARNING + '.* user="controller"', node.log())
    # The step that the warning names, and a deletion that the earlier version must be able to replay.
    first = cluster.nodes[1]
    for user in "brokers", "controller", "clients":
        store(first, user, "line")
    delete(first, "clients")
    cluster.allow_rollback()
    roll(cluster, before)
    assert cluster.cairn("consume", "t", "--until-end") == "1\n2\n3\n" * 2
    assert sorted(row["user"] for row in cluster.ask("user", "list")) == ["brokers", "controller"]


def test_a_jaas_line_is_no_account_on_a_client_listener(clusters):
    cluster = make_cluster(clusters, 1)
    start_all(cluster)
    node = cluster.nodes[1]
    assert not logs_in(node, CLIENTS, "clients", "line")
    assert re.search('SCRAM login rejected.* listener=CLIENTS user="clients" .*cairn user add', node.log())
    assert not logs_in(node, CLIENTS, "brokers", "line")
    assert not logs_in(node, BROKERS, "brokers", "line", 256), "brokers use the other mechanism"
    store(node, "clients", "line")
    assert logs_in(node, CLIENTS, "clients", "line")
    delete(node, "clients")
    assert not logs_in(node, CLIENTS, "clients", "line")


@pytest.mark.parametrize("snapshots", [False, True])
def test_a_changed_or_deleted_credential_stays_out_on_the_inter_broker_listener(clusters, snapshots):
    cluster = make_cluster(clusters, 1, **({"metadata_log_max_record_bytes_between_snapshots": 1} if snapshots else {}))
    start_all(cluster)
    node = cluster.nodes[1]

    def admitted():
        return [password for password in ("line", "new") for bits in (256, 512) if logs_in(node, BROKERS, "brokers", password, bits)]

    def newest_snapshot():
        return max(glob.glob(node.disks[0] + "/__cluster_metadata-0/*.checkpoint"), default="")

    assert admitted() == ["line"]
    store(node, "brokers", "new")
    assert admitted() == ["new"]
    delete(node, "brokers")
    assert admitted() == []
    for _ in range(2 if snapshots else 0):
        last = newest_snapshot()
        wait_for(lambda last=last: store(node, "other", "x") or newest_snapshot() != last, "a snapshot")
    node.kill()
    start_all(cluster)
    assert admitted() == []
    store(node, "brokers", "line")
    assert admitted() == ["line"]


def test_a_controller_without_a_quorum_knows_the_credentials_in_its_log(clusters):
    cluster = make_cluster(clusters, 2)
    start_all(cluster)
    node = cluster.nodes[1]
    store(node, "alice", "a")
    store(node, "controller", "line")
    delete(node, "controller")
    for one in cluster.nodes.values():
        one.kill()
    start(node)

    def listens():
        with socket.socket() as connection:
            return connection.connect_ex((node.host, CONTROLLER_PORT)) == 0

    wait_for(listens, "the controller listener")
    assert logs_in(node, CONTROLLER_PORT, "alice", "a")
    assert not any(logs_in(node, CONTROLLER_PORT, "controller", "line", bits) for bits in (256, 512))
    # The way out for a quorum whose user was deleted: another name.
    node.kill()
    cluster.settings["listener.name.controller.scram-sha-512.sasl.jaas.config"] = SCRAM + 'username="other" password="line";'
    start_all(cluster)


def test_mechanisms_that_admit_nobody_are_reported_and_the_others_served(clusters):
    cluster = make_cluster(clusters, 1)
    cluster.settings["listener.name.clients.plain.sasl.jaas.config"] = PLAIN + 'username="ops" password="line";'
    node = start(cluster.nodes[1], listener_name_clients_sasl_enabled_mechanisms="GSSAPI, scram-sha-512,PLAIN")
    cluster.wait_ready()
    assert re.search("no client can use it.*cannot use GSSAPI: .*; listener.name.clients.plain.sasl.jaas.config: PLAIN needs users", node.log())
    store(node, "alice", "a")
    assert logs_in(node, CLIENTS, "alice", "a")
    with socket.create_connection((node.host, CLIENTS), GUARD_S) as connection, connection.makefile("rb") as responses:
        errors = []
        for key, body in (17, text("PLAIN")), (36, struct.pack(">i", 9) + b"\0ops\0line"):
            connection.sendall(struct.pack(">ihhih", 10 + len(body), key, 1, 7, -1) + body)
            errors += struct.unpack_from(">h", responses.read(struct.unpack(">i", responses.read(4))[0]), 4)
    assert errors == [0, 58], "PLAIN admits only user_NAME"
