"""SCRAM users through every front end: cairn user, kafka-configs and the HTTP API."""
import base64
import functools
import hashlib
import hmac
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from support.cluster import GUARD_S, Cluster, wait_for
from support.http_api import SASL_PORT, Api, basic, set_password, start_secured
from support.listener_tools import Connection
from support.schemas import call

BOTH = ["SCRAM-SHA-256", "SCRAM-SHA-512"]
salt_password = functools.cache(hashlib.pbkdf2_hmac)


def logs_in(node, mechanism, user, password, before_proof=lambda: None):
    digest = "sha" + mechanism[-3:]
    connection = Connection(node, SASL_PORT)
    connection.call("sasl_handshake", 1, mechanism=mechanism)
    first = f"n={user},r=nonce"
    challenge = connection.call("sasl_authenticate", 0, auth_bytes=f"n,,{first}".encode())["auth_bytes"].decode()
    fields = dict(field.split("=", 1) for field in challenge.split(","))

    salted = salt_password(digest, password.encode(), base64.b64decode(fields["s"]), int(fields["i"]))
    key, last = hmac.digest(salted, b"Client Key", digest), f"c=biws,r={fields['r']}"
    signature = hmac.digest(hashlib.new(digest, key).digest(), f"{first},{challenge},{last}".encode(), digest)
    proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True))).decode()

    before_proof()
    with connection.socket:
        accepted = connection.call("sasl_authenticate", 0, auth_bytes=f"{last},p={proof}".encode())["error_code"] == 0
        assert connection.is_served() == accepted
    return accepted


def ways_in(cluster, user, password):
    node = cluster.nodes[1]
    by_http = Api(node, basic(user, password)).request("POST", "/v1/session").status == 200
    return [mechanism for mechanism in BOTH if logs_in(node, mechanism, user, password)] + ["HTTP"] * by_http


def listed(cluster, user):
    """The user's mechanisms, on which all front ends must agree."""
    by_cairn = [row["mechanism"] for row in cluster.ask("user", "list") if row["user"] == user]
    by_http = [credential["mechanism"] for row in cluster.api.get("/v1/users")["users"] if row["name"] == user
               for credential in row["credentials"]]
    described = cluster.cairn("kafka-configs", "--describe", "--entity-type", "users", "--entity-name", user)
    assert by_cairn == by_http == [mechanism for mechanism in BOTH if mechanism in described]
    return by_cairn


@pytest.fixture(scope="module")
def cluster():
    cluster = Cluster(nodes=1)
    try:
        start_secured(cluster, users=("admin",), num_io_threads=4, connection_failed_authentication_delay_ms=1,
                      connection_failed_authentication_max_rate=100000, audit_log_enable="true", audit_log_max_rate=100000)
        cluster.api = Api(cluster.nodes[1]).login("admin")
        yield cluster
    finally:
        cluster.end(False)


SET = {"cairn": lambda cluster, user, password: cluster.cairn("user", "add", user, text=password + "\n"),
       "http": lambda cluster, user, password: cluster.api.put(f"/v1/users/{user}", {"password": password}),
       "kafka-configs": set_password}
REMOVE = {"cairn": lambda cluster, user: cluster.cairn("user", "remove", user),
          "http": lambda cluster, user: cluster.api.delete(f"/v1/users/{user}")}


@pytest.mark.parametrize("changer", REMOVE)
@pytest.mark.parametrize("creator", SET)
def test_no_old_password_survives_a_change_or_a_removal(cluster, creator, changer):
    user = f"{creator}-{changer}"
    SET[creator](cluster, user, "old")
    assert ways_in(cluster, user, "old") == [*listed(cluster, user), "HTTP"]

    SET[changer](cluster, user, "new")
    expected = BOTH[1:] if creator == changer == "cairn" else BOTH
    assert listed(cluster, user) == expected
    assert (ways_in(cluster, user, "old"), ways_in(cluster, user, "new")) == ([], [*expected, "HTTP"])

    for password in "new", "again":
        REMOVE[changer](cluster, user)
        assert listed(cluster, user) == ways_in(cluster, user, password) == []
        SET[creator](cluster, user, "again")


def test_a_named_mechanism_leaves_the_other(cluster):
    SET["http"](cluster, "half", "secret")
    assert cluster.ask("user", "remove", "half", "--mechanism", BOTH[1]) == [{"user": "half", "mechanism": BOTH[1]}]
    assert listed(cluster, "half") == BOTH[:1]


def test_an_unknown_user_cannot_be_removed(cluster):
    done = cluster.run("user", "remove", "nobody")
    assert done.returncode == 1 and done.stderr.count("RESOURCE_NOT_FOUND") == 1
    assert cluster.api.delete("/v1/users/nobody", status=404)["error"]["code"] == "RESOURCE_NOT_FOUND"


@pytest.mark.parametrize("text", ["sécret", "sécret\r\n", "\ufeffsécret\n", "sécret\nmore\n"])
def test_the_password_is_the_first_line(cluster, text):
    cluster.cairn("user", "add", "line", text=text)
    assert ways_in(cluster, "line", "sécret") == [BOTH[1], "HTTP"]


def test_no_front_end_stores_an_empty_password(cluster):
    for text in "", "\n", "\r\n", "\ufeff\n", "\0\n", "s\0e\0", "x" * 4097:
        done = cluster.run("user", "add", "empty", text=text)
        assert done.returncode == 1 and "password" in done.stderr.lower()

    for password in "", "\0":
        cluster.api.put("/v1/users/empty", {"password": password}, 400)

    done = cluster.run("kafka-configs", "--alter", "--entity-type", "users", "--entity-name", "empty",
                       "--add-config", "SCRAM-SHA-512=[password=]")
    assert done.returncode == 1 and "Password must not be empty" in done.stdout + done.stderr
    assert listed(cluster, "empty") == []


def test_an_empty_password_that_a_client_has_stored_does_not_log_in(cluster):
    for number, digest in (1, "sha256"), (2, "sha512"):
        call(cluster.nodes[1], "alter_user_scram_credentials", 0, deletions=[], upsertions=[{
            "name": "stored", "mechanism": number, "iterations": 4096, "salt": b"salt",
            "salted_password": hashlib.pbkdf2_hmac(digest, b"", b"salt", 4096)}])
    assert listed(cluster, "stored") == BOTH

    for password in ["", "\0"] * 4:
        assert ways_in(cluster, "stored", password) == []
    wait_for(lambda: "password is empty" in cluster.nodes[1].log(), "the reason in the audit log")

    SET["cairn"](cluster, "stored", "secret")
    assert ways_in(cluster, "stored", "secret") == [*BOTH, "HTTP"]


@pytest.mark.parametrize("password", ["secret", ""])
def test_logins_at_the_same_time_share_the_check_for_an_empty_password(cluster, password):
    node = cluster.nodes[1]

    def jobs_cpu_ns():
        return sum(int((task / "schedstat").read_text().split()[0])
                   for task in Path(f"/proc/{node.process.pid}/task").iterdir()
                   if (task / "comm").read_text() == "cairn-job\n")

    def cost_of(count):
        user, together = f"crowd{count}{password}", threading.Barrier(count, timeout=GUARD_S)
        call(node, "alter_user_scram_credentials", 0, deletions=[], upsertions=[{
            "name": user, "mechanism": 2, "iterations": 16384, "salt": user.encode(),
            "salted_password": salt_password("sha512", password.encode(), user.encode(), 16384)}])
        assert listed(cluster, user) == BOTH[1:]

        before = jobs_cpu_ns()
        with ThreadPoolExecutor(count) as pool:
            results = set(pool.map(lambda _: logs_in(node, BOTH[1], user, password, together.wait), range(count)))
        assert results == {bool(password)}
        return jobs_cpu_ns() - before

    assert cost_of(100) < 15 * cost_of(1)


def test_an_empty_password_of_the_nodes_stops_the_start(clusters):
    jaas = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="";'
    command = clusters(nodes=1, start=False).nodes[1].configure(**{
        "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "inter.broker.listener.name": "PLAINTEXT", "sasl.enabled.mechanisms": BOTH[1],
        "sasl.mechanism.inter.broker.protocol": BOTH[1], "listener.name.plaintext.scram-sha-512.sasl.jaas.config": jaas})
    done = subprocess.run(command, capture_output=True, text=True, timeout=GUARD_S, check=False)
    assert done.returncode == 1 and "empty password" in done.stderr


@pytest.mark.parametrize("iterations", ["8192x", str(2 ** 32 + 4096)])
def test_iterations_are_not_misread(cluster, iterations):
    done = cluster.run("kafka-configs", "--alter", "--entity-type", "users", "--entity-name", "counted",
                       "--add-config", f"SCRAM-SHA-512=[iterations={iterations},password=secret]")
    assert done.returncode == 1 and listed(cluster, "counted") == []
