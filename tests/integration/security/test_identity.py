"""Only nodes act for other principals and sign sessions."""
from __future__ import annotations

import base64
import hashlib
import hmac
import json
import os
import re
import shutil
import struct
import subprocess
import time
import uuid
from pathlib import Path
from typing import Any

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from support.cluster import CAIRN, CONTROLLER_PORT, PATIENT, Cluster, Node, wait_for
from support.http_api import SASL_PORT, Api, allow, basic, start_secured, start_secured_node
from support.listener_tools import Connection
from support.schemas import uvarint

ACT_AS, REFUSED, WANTS_CHALLENGE, PROOF, GROUPS = 31006, 31, 100, 101, 102
ACLS = {"authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super_users": "User:ANONYMOUS;User:node1;User:node2;User:admin"}
OTHER = os.environ.get("OTHER", "")


def start_node(node: Node, binary: str = CAIRN) -> None:
    """Clients share the inter-broker listener, and each node has a user of its own."""
    users = " ".join(f'user_{name}="{name}"' for name in ("node1", "node2", "node3", "admin", "eve"))
    command = node.configure(
        listeners=f"PLAINTEXT://{node.address},SASL_PLAINTEXT://{node.host}:{SASL_PORT},CONTROLLER://{node.host}:{CONTROLLER_PORT}",
        sasl_jaas_config="org.apache.kafka.common.security.plain.PlainLoginModule required "
                         f'username="node{node.id}" password="node{node.id}" {users};')
    node.launch([binary, *command[1:]])


def start(clusters: Any, nodes: int = 1, binary: str = CAIRN, **settings: Any) -> Any:
    cluster = clusters(nodes=nodes, start=False, admin_access="full", audit_log_enable="true", num_io_threads=3,
                       security_inter_broker_protocol="SASL_PLAINTEXT", sasl_enabled_mechanisms="PLAIN",
                       sasl_mechanism_inter_broker_protocol="PLAIN", **settings)
    for node in cluster.nodes.values():
        start_node(node, binary)
    cluster.wait_ready()
    return cluster


def compact(data: bytes) -> bytes:
    return bytes(uvarint(len(data) + 1)) + data


class Client(Connection):
    def __init__(self, node: Node, user: str = "eve") -> None:
        super().__init__(node, SASL_PORT)
        assert self.logs_in(user, user)

    def send(self, user: bytes, tag: int, value: bytes, groups: bytes = b"") -> bytes:
        fields = [bytes([number, len(data)]) + data for number, data in ((tag, value), (GROUPS, groups and compact(groups))) if data]
        tags = bytes([len(fields)]) + b"".join(fields)
        frame = struct.pack(">hhihb", ACT_AS, 0, 1, -1, 0) + compact(user) + compact(b"127.0.0.1") + tags
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)
        with self.socket.makefile("rb") as response:
            return bytes(response.read(int.from_bytes(response.read(4), "big"))[5:])

    def act_as(self, user: bytes = b"admin", proof: bytes = b"", groups: bytes = b"") -> int:
        return int.from_bytes(self.send(user, PROOF, proof and compact(proof), groups)[:2], "big")

    def message(self, broker: int = 1) -> bytes:
        """What a node signs to act as admin."""
        return b"ActAs %d 5 9 admin127.0.0.1" % broker + self.send(b"admin", WANTS_CHALLENGE, b"\1")[-24:]


class Key:
    def __init__(self) -> None:
        self.secret = Ed25519PrivateKey.generate()
        self.public = self.secret.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)

    def incarnation(self) -> bytes:
        digest = bytearray(hashlib.sha256(self.public).digest()[:16])
        digest[0] &= 0x7f if digest[0] >> 2 == 62 else 0xff
        digest[6], digest[8] = digest[6] & 0x07 | 0x88, digest[8] & 0x3f | 0x80
        return bytes(digest)

    def prove(self, node_id: int, message: bytes) -> bytes:
        return struct.pack(">i", node_id) + self.public + self.secret.sign(message)


def register_broker_9(node: Node, incarnation: bytes) -> tuple[Connection, int]:
    """Returns the connection to the controller, and the broker epoch."""
    controller = Connection(node, CONTROLLER_PORT)
    names = re.findall(r"Feature: (\S+)", node.cluster.cairn("kafka-features", "describe"))
    response = controller.call(
        "broker_registration", 0, broker_id=9, incarnation_id=incarnation,
        cluster_id=Connection(node, node.port).call("metadata", 2, topics=[])["cluster_id"],
        listeners=[{"name": "SASL_PLAINTEXT", "host": node.host, "port": SASL_PORT, "security_protocol": 2}],
        features=[{"name": name, "min_supported_version": 0, "max_supported_version": 99} for name in names])
    assert response["error_code"] == 0
    return controller, response["broker_epoch"]


def unregister_broker_9(node: Node) -> None:
    assert Connection(node, node.port).call("unregister_broker", 0, broker_id=9)["error_code"] == 0


def wait_for_event(node: Node, **wanted: str) -> Any:
    def matches() -> list[Any]:
        events = [json.loads(line) for line in node.log().split("\n")[:-1] if '"subsystem":"audit"' in line]
        return [event for event in events if wanted.items() <= event.items()]

    return wait_for(matches, "an audit line")[0]


def wait_for_calls(cluster: Cluster) -> None:
    """Every node acts for a client at every node."""
    for node in cluster.nodes.values():
        api = Api(node, basic("admin", "admin"))
        for path in (f"/v1/brokers/{number}/configs" for number in cluster.nodes):
            wait_for(lambda api=api, path=path: api.request("GET", path).status == 200, f"{path} at node {node.id}")


# ---- ActAs ----

@pytest.mark.parametrize("settings", [{}, ACLS, {**ACLS, "allow_everyone_if_no_acl_found": "true"}])
def test_no_right_lets_a_client_act_as_another(clusters: Any, settings: dict[str, str]) -> None:
    cluster = start(clusters, 2, **settings)
    node = cluster.nodes[1]
    if settings == ACLS:
        allow(cluster, "eve", "All", "--cluster")
        wait_for(lambda: Api(node, basic("eve", "eve")).request("GET", "/v1/acls").status == 200, "the ACL")

    for user in "eve", "admin", "node2":
        client = Client(node, user)
        for proof in b"", b"short", Key().prove(2, client.message()):
            assert client.act_as(proof=proof) == REFUSED
        wait_for_event(node, msg="authorization denied", principal="User:" + user, resource="User:admin")
    wait_for_calls(cluster)


def test_a_signature_counts_once_for_its_connection_and_while_its_node_is_registered(clusters: Any) -> None:
    node, key = start(clusters).nodes[1], Key()

    def attempt() -> int:
        client = Client(node)
        return client.act_as(proof=key.prove(9, client.message()))

    register_broker_9(node, key.incarnation())
    wait_for(lambda: attempt() == 0, "the registration")
    client = Client(node)
    proof = key.prove(9, client.message())
    assert Client(node).act_as(proof=proof) == REFUSED
    assert client.act_as(b"node1", proof) == REFUSED
    assert client.act_as(proof=key.prove(9, client.message(broker=2))) == REFUSED
    assert [client.act_as(proof=proof), client.act_as(proof=proof)] == [0, REFUSED]

    client, groups = Client(node), b"a" * 16 + b"b" * 16
    proof = key.prove(9, b"Groups 32 " + groups + client.message())
    assert [client.act_as(proof=proof, groups=sent) for sent in (b"", groups[:16], groups)] == [REFUSED, REFUSED, 0]

    unregister_broker_9(node)
    wait_for(lambda: attempt() == REFUSED, "the key to be refused")


def test_beside_an_older_broker_the_audit_log_names_both_principals(clusters: Any) -> None:
    node = start(clusters, **PATIENT).nodes[1]
    controller, epoch = register_broker_9(node, uuid.uuid4().bytes)
    client = Client(node)
    assert client.act_as() == REFUSED, "that broker is fenced"

    assert not controller.call("broker_heartbeat", 0, broker_id=9, broker_epoch=epoch, current_metadata_offset=epoch)["is_fenced"]
    wait_for(lambda: client.act_as() == 0, "the broker to be unfenced")
    assert Client(node).act_as(groups=b"a" * 16) == REFUSED
    client.call("incremental_alter_configs", 0, resources=[
        {"resource_type": 4, "resource_name": "", "configs": [{"name": "log.retention.ms", "value": "123456789"}]}])
    assert wait_for_event(node, msg="config set", principal="User:admin")["via"] == "User:ANONYMOUS,User:eve"

    unregister_broker_9(node)
    wait_for(lambda: not client.is_served(), "the connection to be closed")


def test_the_http_api_works_through_a_rolling_upgrade_and_a_rollback(clusters: Any) -> None:
    if not OTHER or "restore" not in subprocess.run([OTHER, "help"], capture_output=True, text=True, check=False).stdout:
        pytest.skip("OTHER is not a release with the HTTP API")
    cluster = start(clusters, 3, OTHER)

    for number, binary in (1, CAIRN), (2, CAIRN), (3, CAIRN), (1, CAIRN), (2, OTHER), (2, CAIRN):
        if binary == OTHER:
            cluster.allow_rollback()
        assert cluster.nodes[number].stop() == 0
        start_node(cluster.nodes[number], binary)
        cluster.wait_ready()
        wait_for_calls(cluster)
    assert Client(cluster.nodes[1]).act_as() == REFUSED


# ---- sessions ----

def test_the_metadata_is_not_enough_to_forge_a_session(clusters: Any) -> None:
    node = start(clusters).nodes[1]
    log = next(Path(node.disks[0], "__cluster_metadata-0").glob("*.log")).read_bytes()
    at = log.index(b"salts") + len("salts") + 2
    secret = log[at:at + log[at - 1]]

    def mac(purpose: bytes, password: bytes, claims: bytes) -> bytes:
        return hmac.digest(hmac.digest(secret, purpose + b"\0", "sha256"), hashlib.sha256(password + b"\n").digest() + claims, "sha256")

    def status(prefix: str, *parts: bytes) -> int:
        token = ".".join([prefix, *(base64.b64encode(part).decode() for part in parts)])
        return Api(node, "Bearer " + token).request("GET", "/v1/cluster").status

    claims, signature = map(base64.b64decode, Api(node).login("eve", "eve").headers["Authorization"].split(".")[1:])
    assert status("cairn2", claims, mac(b"HTTP session credentials", b"eve", claims) + signature[32:]) == 200

    forged = claims.removesuffix(b"eve") + b"admin"
    tag = mac(b"HTTP session credentials", b"admin", forged)
    own = Key().prove(1, b"Session " + tag + forged)
    for proof in b"", signature[32:], own, signature[32:68] + own[36:]:
        assert status("cairn2", forged, tag + proof) == 401

    old = struct.pack(">bq", 2, int(time.time() + 600) * 1000) + b"admin"
    assert status("cairn1", old, mac(b"HTTP session tokens", b"admin", old)) == 401


def test_a_session_outlives_its_issuer_a_restart_of_all_nodes_and_a_lost_disk(clusters: Any) -> None:
    cluster = start_secured(clusters(start=False, num_io_threads=3), users=("alice",))
    one, two, three = cluster.nodes.values()
    alice = Api(one).login("alice")
    one.kill()
    alice.at(two).get("/v1/cluster")

    two.kill()
    three.kill()
    for node in one, two, three:
        start_secured_node(node)
    cluster.wait_ready()
    assert three.stop() == 0
    shutil.rmtree(three.disks[0])
    cluster.settings["controller.quorum.auto.join.enable"] = "true"  # Or `cairn ready` may wait for the lost voter.
    start_secured_node(three)
    cluster.wait_ready()
    for node in one, two, three:
        alice.at(node).get("/v1/cluster")


def test_a_controller_without_the_broker_role_announces_each_of_its_keys(clusters: Any) -> None:
    node = clusters(nodes=1, start=False, admin_access="full", process_roles="controller").nodes[1]
    metadata = Path(node.disks[0], "__cluster_metadata-0")

    for listed in rb"signers\.1..[\w-]{22}:0", rb"signers\.1..[\w-]{22}:0,[\w-]{22}:\d{13}":
        node.start(listeners=f"CONTROLLER://{node.host}:{CONTROLLER_PORT}")
        wait_for(lambda listed=listed: any(re.search(listed, log.read_bytes()) for log in metadata.glob("*.log")), "the key")
        assert node.stop() == 0
