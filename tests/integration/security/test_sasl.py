"""Listeners that ask for a name and a password."""
import itertools
import re
import struct
import subprocess
import time

import confluent_kafka
import confluent_kafka.admin
import kafka

from support.clients import dropped, text
from support.cluster import CAIRN, GUARD_S, own_address, wait_for
from support.http_api import Api, basic
from support.raw_requests import Peer
from support.sasl import BAD_MECHANISM, FAILED, ILLEGAL_STATE, PLAIN, SCRAM, Talk, alter_users, comes_in, doors, guarded, settings_of, token  # noqa: F401
from support.tls import users


def test_who_knows_a_password_comes_in(guarded):
    cluster = guarded()
    node = cluster.nodes[1]
    assert comes_in(cluster, "alice", "a") == ""
    assert "Invalid username or password" in comes_in(cluster, "alice", "b")
    assert "Invalid username or password" in comes_in(cluster, "bob", "a")
    assert alter_users(node, ("bob", 1, 4096, "b"), ("carol", 2, 8192, "c")) == {"bob": 0, "carol": 0}
    assert comes_in(cluster, "bob", "b", "SCRAM-SHA-256") == ""
    assert comes_in(cluster, "carol", "c", "SCRAM-SHA-512") == ""
    for who in ("bob", "c", "SCRAM-SHA-256"), ("bob", "b", "SCRAM-SHA-512"), ("nobody", "b", "SCRAM-SHA-256"):
        assert "invalid credentials" in comes_in(cluster, *who)
    assert alter_users(node, deletions=[("bob", 1)]) == {"bob": 0}
    assert "invalid credentials" in comes_in(cluster, "bob", "b", "SCRAM-SHA-256")
    assert set(users(node)) == {"node", "alice", "bob", "carol"}
    for secret in '"n"', "password=", "stored_key":
        assert secret not in node.log()


def test_credentials_have_to_make_sense(guarded):
    node = guarded().nodes[1]
    assert alter_users(node, ("a", 1, 4095, "x"), ("b", 1, 16385, "x"), ("c", 3, 4096, "x"), ("", 1, 4096, "x"),
                       ("d", 1, 4096, "x"), ("d", 2, 4096, "x"), deletions=[("e", 1)]) == {
        "a": 93, "b": 93, "c": 33, "": 93, "d": 92, "e": 91}


def test_old_clients_send_bare_tokens(guarded):
    cluster = guarded()
    client = kafka.KafkaConsumer(bootstrap_servers="%s:9094" % cluster.nodes[1].host, api_version=(0, 10, 2),
                                 security_protocol="SASL_PLAINTEXT", sasl_mechanism="PLAIN", sasl_plain_username="alice",
                                 sasl_plain_password="a")
    assert client.topics() == set()
    client.close()


def test_nodes_prove_to_one_another_who_they_are(guarded):
    cluster = guarded(nodes=3, security="SASL_SSL", connections_max_reauth_ms=1500)
    cluster.create("a", partitions=3)
    cluster.wait_in_sync("a")
    producer = confluent_kafka.Producer({**settings_of(cluster, "alice", "a"), "enable.idempotence": True})
    failed = []
    for i in range(30):  # Longer than a session lasts.
        producer.produce("a", b"%d" % i, on_delivery=lambda error, _: error and failed.append(error))
        assert producer.flush(GUARD_S) == 0
        producer.poll(0.1)
    assert not failed
    assert sum(row["latest"] for row in cluster.ask("topic", "offsets", "a")) == 30
    for node in cluster.nodes.values():  # In time, and over the same connection.
        def proved():
            """Nobody speaks to who leads nothing, as after a pause that was taken for an end."""
            cluster.run("kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions")
            return re.search('SASL re-authentication succeeded.* user="node"', node.log())
        wait_for(proved, "a new proof")


def in_one_session(node, *requests):
    """Who asks them one after the other, and the errors; anew, when that took longer than a session lasts."""
    def all_answered():
        talk = Talk(node)
        answers = list(itertools.takewhile(lambda answer: answer is not None, (talk.ask(*request) for request in requests)))
        return len(answers) == len(requests) and (talk, [struct.unpack(">h", answer[:2])[0] for answer in answers])

    return wait_for(all_answered, "answers to all of it")


def test_an_address_has_only_so_many_guesses(guarded):
    node = guarded(connection_failed_authentication_max_rate=1, connection_failed_authentication_delay_ms=0).nodes[1]
    guesser, begin = own_address(), time.monotonic()

    def verdict(source, password):
        talk = Talk(node, source)
        assert talk.error(17, 1, text("PLAIN")) == 0
        answer = talk.ask(*token(b"\0alice\0" + password))
        return answer and struct.unpack(">h", answer[:2])[0]

    verdicts = [verdict(guesser, b"%d" % i) for i in range(100)]
    assert 10 <= verdicts.count(FAILED) <= 12 + time.monotonic() - begin
    wait_for(lambda: verdict(guesser, b"b") is None and verdict(guesser, b"a") is None, "a right guess to tell nothing")
    assert verdict(own_address(), b"a") == 0
    wait_for(lambda: verdict(guesser, b"a") == 0, "him to be heard again")


def test_who_is_in_learns_nothing_of_the_passwords_of_others(guarded):
    node = guarded(connections_max_reauth_ms=3600000).nodes[1]
    plain = 17, 1, text("PLAIN")
    right, wrong = (in_one_session(node, plain, token(b"\0alice\0a"), plain)[0].ask(*token(b"\0node\0" + guess))
                    for guess in (b"n", b"x"))
    assert right == wrong and b"Cannot change" in right


def salt(node, user):
    """The salt and the number of rounds that a broker tells whoever gives this name."""
    talk = Talk(node)
    assert talk.error(17, 1, text("SCRAM-SHA-512")) == 0
    first = b"n,,n=%s,r=x" % user.encode()
    answer = talk.ask(36, 1, struct.pack(">i", len(first)) + first)
    return re.search(rb",(s=.*,i=[0-9]+)", answer)[1]


def test_nobody_learns_which_users_there_are(guarded):
    cluster = guarded(nodes=2)
    names = "bob", "node", "nobody", "somebody"
    assert alter_users(cluster.nodes[1], ("bob", 2, 4096, "b")) == {"bob": 0}
    told = {name: salt(cluster.nodes[1], name) for name in names}
    assert len(set(told.values())) == len(names)
    assert {name: salt(cluster.nodes[2], name) for name in names} == told
    for node in cluster.nodes.values():
        node.stop()
    for node in cluster.nodes.values():
        node.start(listeners=doors(node))
    cluster.wait_ready()
    assert {name: salt(cluster.nodes[2], name) for name in names} == told


def test_the_console_sees_groups_all_the_same(guarded):
    cluster = guarded()
    node = cluster.nodes[1]
    cluster.create("t")
    consumer = confluent_kafka.Consumer({"bootstrap.servers": node.address, "group.id": "g"})
    consumer.commit(offsets=[confluent_kafka.TopicPartition("t", 0, 0)], asynchronous=False)
    consumer.close()
    wait_for(lambda: [group["id"] for group in Api(node, basic("alice", "a")).get("/v1/groups")["groups"]] == ["g"], "the group")


def test_who_has_not_proved_anything_gets_nothing(guarded):
    node = guarded(sasl_server_max_receive_size=100, connections_max_reauth_ms=300).nodes[1]
    assert Talk(node).error(18) == 0
    assert Talk(node).ask(3, 0, struct.pack(">i", 0)) is None
    assert Talk(node).ask(36, 0, struct.pack(">i", 0)) is None
    assert Talk(node).ask(18, 0, b"x" * 100) is None
    assert Talk(node).error(17, 1, text("GSSAPI")) == BAD_MECHANISM
    talk = Talk(node)
    assert talk.error(17, 1, text("PLAIN")) == 0
    assert talk.ask(18) is None
    talk = Talk(node)
    assert talk.error(17, 1, text("PLAIN")) == 0 and talk.error(*token(b"\0alice\0b")) == FAILED
    assert talk.answers.read(1) == b""
    plain, alice, somebody = (17, 1, text("PLAIN")), token(b"\0alice\0a"), token(b"\0node\0n")
    talk, errors = in_one_session(node, plain, alice, alice, plain, alice)
    assert errors == [0, 0, ILLEGAL_STATE, 0, 0]
    wait_for(lambda: talk.ask(18) is None, "the end of a session")
    # He proves it again, but may not become somebody else.
    assert in_one_session(node, plain, alice, plain, somebody)[1] == [0, 0, 0, FAILED]


def test_the_lines_that_are_to_be_tried_work(tmp_path):
    """As `cairn certs dev` prints them, on an address of this test."""
    here = own_address()
    printed = subprocess.run([CAIRN, "certs", "dev", "--dir", tmp_path, "--host", here, "--user", "alice"], check=True,
                             stdout=subprocess.PIPE, text=True).stdout.replace("localhost", here)
    assert "--wait 30 " in printed and printed.endswith(" -L\n")
    printed = printed.replace("--wait 30 ", "--wait %d " % GUARD_S).replace(" -L\n", " -L -m %d\n" % GUARD_S)
    printed = re.sub(r"\bcairn (?=server|ready|user)", CAIRN + " ", printed)
    for path in tmp_path.glob("*.properties"):
        path.write_text(path.read_text().replace("localhost", here))
    server, rest = printed.split("Try:\n")[1].split(" &\n")
    with open(tmp_path / "log", "w") as log:
        node = subprocess.Popen(server.split(), stdout=log, stderr=log)
    try:
        done = subprocess.run(["sh", "-ec", rest], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=GUARD_S)
        assert done.returncode == 0 and "broker 1 at %s:9095" % here in done.stdout, done.stdout
    finally:
        node.kill()
        node.wait()


def test_our_own_commands_prove_who_they_are(guarded, tmp_path):
    cluster = guarded(security="SASL_SSL")
    host = cluster.nodes[1].host + ":9094"

    def settings(user, password, mechanism, module=SCRAM, ca="ca.crt"):
        path = tmp_path / (user + ".properties")
        path.write_text("security.protocol=SASL_SSL\nssl.truststore.location=%s\nsasl.mechanism=%s\n"
                        "sasl.jaas.config=%susername=\"%s\" password=\"%s\";\n"
                        % (cluster.certificates[ca], mechanism, module, user, password))
        return path

    def run(*command, text=None):
        done = subprocess.run([CAIRN, *map(str, command), "--bootstrap-server", host], input=text, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True, timeout=GUARD_S)
        return done.stdout if done.returncode == 0 else "failed: " + done.stderr

    node = settings("node", "n", "SCRAM-SHA-512")
    assert run("user", "add", "carol", "--command-config", node, text="secret\n") == ""
    assert run("user", "list", "--command-config", node).split()[-3:] == ["carol", "SCRAM-SHA-512", "8192"]
    carol = settings("carol", "secret", "SCRAM-SHA-512")
    assert not run("topic", "create", "a", "--command-config", carol).startswith("failed")
    assert "a" in run("topic", "list", "--command-config", carol).split()
    kafka_configs = ["kafka-configs", "--command-config", carol, "--entity-type", "users", "--entity-name", "dave"]
    assert "Completed" in run(*kafka_configs, "--alter", "--add-config", "SCRAM-SHA-256=[iterations=5000,password=x,y]")
    assert "'dave' are SCRAM-SHA-256=iterations=5000" in run(*kafka_configs, "--describe")
    dave = settings("dave", "x,y", "SCRAM-SHA-256")
    assert run("produce", "a", "--command-config", dave, text="1\n2\n") == ""
    assert run("consume", "a", "--until-end", "--command-config", dave) == "1\n2\n"
    assert run("user", "remove", "carol", "--command-config", dave) == ""
    assert "SASL authentication failed for user carol" in run("topic", "list", "--command-config", carol)
    assert "PLAIN" in run("topic", "list", "--command-config", settings("eve", "x", "CRAM-MD5"))
    assert "SSL handshake with" in run("topic", "list", "--command-config", settings("eve", "x", "PLAIN", PLAIN, "alice.pem"))


def test_settings_that_make_no_sense_are_explained(tmp_path):
    for settings, complaint in [
        ([], "listener SASL_PLAINTEXT cannot use GSSAPI: "),
        (["sasl.enabled.mechanisms=CRAM-MD5"], "supports PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI, not CRAM-MD5"),
        (["sasl.enabled.mechanisms=PLAIN"], "PLAIN needs users"),
        (["sasl.enabled.mechanisms=PLAIN", "sasl.jaas.config=" + PLAIN + 'user_a="topsecret"'], "must end with a semicolon"),
        (["sasl.enabled.mechanisms=SCRAM-SHA-256", "security.inter.broker.protocol=SASL_PLAINTEXT"],
         "sasl.mechanism.inter.broker.protocol is GSSAPI"),
        (["sasl.enabled.mechanisms=SCRAM-SHA-256", "security.inter.broker.protocol=SASL_PLAINTEXT",
          "sasl.mechanism.inter.broker.protocol=CRAM-MD5"],
         "sasl.mechanism.inter.broker.protocol: unsupported SASL mechanism CRAM-MD5"),
        (["sasl.enabled.mechanisms=SCRAM-SHA-256", "security.inter.broker.protocol=SASL_PLAINTEXT",
          "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256", "sasl.jaas.config=" + SCRAM + ";"],
         "username or password is missing"),
        (["sasl.enabled.mechanisms=SCRAM-SHA-256", "security.inter.broker.protocol=SASL_PLAINTEXT",
          "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256"],
         "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config is not set"),
    ]:
        given = ["node.id=1", "log.dir=%s" % tmp_path, "listeners=PLAINTEXT://:3,SASL_PLAINTEXT://:1,CONTROLLER://:2"]
        done = subprocess.run([CAIRN, "server", *(word for setting in given + settings for word in ("--override", setting))],
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=GUARD_S)
        assert done.returncode == 1 and complaint in done.stderr and "topsecret" not in done.stderr, (settings, done.stderr)


def test_who_never_says_who_he_is_has_to_go(guarded):
    """Each question would keep him from being idle."""
    node = guarded(socket_connection_setup_timeout_ms=2000).nodes[1]
    begin, talker, stranger = time.monotonic(), Peer(node, 9094), Peer(node)
    wait_for(lambda: not talker.asks().is_answered(), "him to be sent away")
    assert time.monotonic() - begin >= 1.99
    assert dropped(node, "authentication") > 0 and "SASL authentication timed out" in node.log()
    assert stranger.asks().is_answered(), "nobody asks him"


def test_who_guesses_is_answered_late(guarded):
    node = guarded(connection_failed_authentication_delay_ms=700).nodes[1]
    guesser, token = Peer(node, 9094), b"\0alice\0wrong"
    assert guesser.pushes(struct.pack(">ihhih", 17, 17, 1, 1, -1) + text("PLAIN")).is_answered()
    begin = time.monotonic()
    assert guesser.pushes(struct.pack(">ihhihi", 14 + len(token), 36, 0, 2, -1, len(token)) + token).is_answered()
    assert time.monotonic() - begin >= 0.69
    assert guesser.asks().is_answered() is False


def test_passwords_among_the_settings_are_told_to_nobody(guarded):
    cluster = guarded(delegation_token_secret_key="hush-hush")
    admin = confluent_kafka.admin.AdminClient({"bootstrap.servers": cluster.bootstrap})
    settings, = (answer.result(GUARD_S) for answer in admin.describe_configs([confluent_kafka.admin.ConfigResource("broker", "1")]).values())
    for name in "sasl.jaas.config", "delegation.token.secret.key":
        assert settings[name].is_sensitive and settings[name].value is None
    told = [entry.value or "" for setting in settings.values() for entry in (setting, *setting.synonyms.values())]
    assert "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512" in told
    assert not [value for value in told if "hush" in value or "password=" in value]


def test_add_controller_logs_in_as_its_file_says(guarded, tmp_path):
    node = guarded().nodes[1]
    path = tmp_path / "controller.properties"
    with open(node.directory + "/server.properties") as file:
        path.write_text(file.read() + "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n")
    said = subprocess.run([CAIRN, "kafka-metadata-quorum", "--bootstrap-server", node.host + ":9094", "--command-config", path,
                           "add-controller"], capture_output=True, text=True, timeout=GUARD_S)
    assert "is already a voter" in said.stdout + said.stderr
