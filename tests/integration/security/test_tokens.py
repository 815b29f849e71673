"""Delegation tokens: programs come in a user's name for a while."""
import base64
import hashlib
import hmac
import re
import struct
import time

from support.clients import text
from support.cluster import CONTROLLER_PORT, wait_for
from support.sasl import FAILED, Talk, guarded  # noqa: F401
from support.tokens import STANDARD, Person, holder

KEY = "the key that nobody sees"


def start_again(cluster, **settings):
    for node in cluster.nodes.values():
        node.kill()
    for node in cluster.nodes.values():
        places = ("PLAINTEXT", 9092), ("SASL_PLAINTEXT", 9094), ("CONTROLLER", CONTROLLER_PORT)
        node.start(listeners=",".join("%s://%s:%d" % (name, node.host, port) for name, port in places), **settings)
    cluster.wait_ready()


def test_a_token_speaks_for_its_owner(guarded, tmp_path):  # noqa: F811
    cluster = guarded(nodes=3, delegation_token_secret_key=KEY)
    alice, node = Person(cluster, tmp_path, "alice", "a"), Person(cluster, tmp_path, "node", "n")
    token, = alice.rows("token", "create", "--renewer", "node", "--lifetime", "2d")
    assert token["owner"] == "alice" and token["max"] - token["expires"] == 86400000
    alice.does("topic", "create", "t")
    for number in cluster.nodes:  # All of them know it when its owner does.
        for mechanism in "SCRAM-SHA-256", "SCRAM-SHA-512":
            assert "t" in holder(cluster, tmp_path, token, mechanism).does("topic", "list", node=number).split()
    wrong = base64.b64encode(b"x" * 64).decode()
    assert "SASL authentication failed for user" in holder(cluster, tmp_path, {**token, "password": wrong}).fails("topic", "list")
    assert "SASL authentication failed for user" in holder(cluster, tmp_path, token, more="").fails("topic", "list"), "it is no user"

    program = holder(cluster, tmp_path, token)
    for command in ["create"], ["list"], ["renew", token["token"]], ["expire", token["token"]]:
        assert "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED" in program.fails("token", *command)
    assert "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED" in cluster.cairn("token", "list", status=1), "nobody has asked who that is"
    assert [row["token"] for row in node.rows("token", "list", "alice", node=2)] == [token["token"]]
    assert node.rows("token", "renew", token["token"], "--for", "1h")[0]["expires"] < token["expires"]
    assert "DELEGATION_TOKEN_NOT_FOUND" in alice.fails("token", "renew", "nothing")

    start_again(cluster, delegation_token_secret_key=KEY)
    assert "t" in program.does("topic", "list", node=3).split()
    alice.does("token", "expire", token["token"])
    assert "SASL authentication failed for user" in program.fails("topic", "list", node=3)
    assert alice.rows("token", "list") == []
    for one in cluster.nodes.values():
        assert KEY not in one.log() and token["password"] not in one.log()


def log_in(talk, token, password):
    """By hand, as clients do it; yields the error, and for how many milliseconds this holds."""
    def say(data):
        answer = talk.ask(36, 1, struct.pack(">i", len(data)) + data)
        error, size = struct.unpack_from(">hh", answer)
        at = 4 + max(0, size)
        size, = struct.unpack_from(">i", answer, at)
        return error, answer[at + 4:at + 4 + size].decode(), struct.unpack_from(">q", answer, at + 4 + size)[0]

    def sign(key, data):
        return hmac.new(key, data, "sha256").digest()

    assert talk.error(17, 1, text("SCRAM-SHA-256")) == 0
    first = "n=%s,r=here,tokenauth=true" % token
    error, answer, _ = say(b"n,," + first.encode())
    assert error == 0
    nonce, salt, rounds = re.fullmatch(r"r=([^,]+),s=([^,]+),i=(\d+)", answer).groups()
    last = "c=biws,r=" + nonce
    key = sign(hashlib.pbkdf2_hmac("sha256", password.encode(), base64.b64decode(salt), int(rounds)), b"Client Key")
    proof = sign(hashlib.sha256(key).digest(), ",".join((first, answer, last)).encode())
    proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, proof))).decode()
    error, _, lifetime_ms = say((last + ",p=" + proof).encode())
    return error, lifetime_ms


def now_ms():
    return time.time_ns() // 10**6


def test_nobody_stays_longer_than_his_token(guarded, tmp_path):  # noqa: F811
    cluster = guarded(delegation_token_secret_key=KEY, delegation_token_expiry_check_interval_ms=100)
    alice = Person(cluster, tmp_path, "alice", "a")
    for seconds in 2, 20, 100:  # A slow machine gets a longer one.
        token, = alice.rows("token", "create", "--lifetime", "%ds" % seconds)
        talk, begun_ms = Talk(cluster.nodes[1]), now_ms()
        error, lifetime_ms = log_in(talk, token["token"], token["password"])
        taken_ms = now_ms() - begun_ms
        if not error:
            break
    assert error == 0 and 0 < lifetime_ms <= 1000 * seconds
    wait_for(lambda: talk.ask(18) is None, "the end of his session")
    # It may end first, by the time of the login and what the clocks round off. The token holds through its last millisecond.
    assert now_ms() >= token["expires"] - taken_ms - 4
    wait_for(lambda: now_ms() > token["expires"], "the end of the token")
    assert log_in(Talk(cluster.nodes[1]), token["token"], token["password"])[0] == FAILED
    wait_for(lambda: alice.rows("token", "list") == [], "the token to be forgotten")


def test_rights_decide_about_the_tokens_of_others(guarded, tmp_path):  # noqa: F811
    cluster = guarded(delegation_token_secret_key=KEY, authorizer_class_name=STANDARD, super_users="User:node;User:ANONYMOUS")
    alice, node = Person(cluster, tmp_path, "alice", "a"), Person(cluster, tmp_path, "node", "n")
    theirs, = node.rows("token", "create", "--owner", "bob")
    assert theirs["owner"] == "bob"
    assert "DELEGATION_TOKEN_AUTHORIZATION_FAILED" in alice.fails("token", "create", "--owner", "bob")
    assert alice.rows("token", "list") == []

    def allow(*words):
        cluster.cairn("kafka-acls", "--add", "--allow-principal", "User:alice", *words)

    allow("--operation", "Describe", "--delegation-token", theirs["token"])
    assert [row["token"] for row in alice.rows("token", "list")] == [theirs["token"]]
    allow("--operation", "CreateTokens", "--operation", "DescribeTokens", "--user-principal", "User:bob")
    mine, = alice.rows("token", "create", "--owner", "User:bob")
    assert {row["token"] for row in alice.rows("token", "list", "bob")} == {theirs["token"], mine["token"]}
    assert "DELEGATION_TOKEN_OWNER_MISMATCH" in alice.fails("token", "renew", mine["token"]), "that is for its owner"
    cluster.cairn("kafka-acls", "--add", "--allow-principal", "User:bob", "--operation", "Create", "--topic", "b-*")
    assert "TOPIC_AUTHORIZATION_FAILED" in holder(cluster, tmp_path, mine).fails("topic", "create", "a")


def test_without_a_key_there_are_no_tokens(guarded, tmp_path):  # noqa: F811
    cluster = guarded()
    alice = Person(cluster, tmp_path, "alice", "a")
    assert "DELEGATION_TOKEN_AUTH_DISABLED" in alice.fails("token", "create")
    assert "DELEGATION_TOKEN_AUTH_DISABLED" in alice.fails("token", "list")


def test_the_command_of_kafka(guarded, tmp_path):  # noqa: F811
    cluster = guarded(delegation_token_secret_key=KEY)
    alice = Person(cluster, tmp_path, "alice", "a")
    tokens = "kafka-delegation-tokens"
    made = alice.does(tokens, "--create", "--max-life-time-period", -1, "--renewer-principal", "User:bob")
    secret = re.search(r"(\S{86}==) +User:alice +User:alice +\[User:bob\]", made).group(1)
    assert "Total number of tokens : 1\n" in alice.does(tokens, "--describe", "--owner-principal", "User:alice")
    assert "New expiry date : 20" in alice.does(tokens, "--renew", "--renew-time-period", -1, "--hmac", secret)
    assert "New expiry date : 20" in alice.does(tokens, "--expire", "--expiry-time-period", -1, "--hmac", secret)
    assert "DelegationTokenNotFoundException" in alice.fails(tokens, "--expire", "--expiry-time-period", -1, "--hmac", secret)
