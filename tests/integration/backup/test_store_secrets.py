"""No object of the remote store has a secret in clear text, and a restore names what it therefore lacks."""
import base64
import hashlib
import hmac
import os
import subprocess

from support.cluster import CAIRN, GUARD_S, wait_for
from support.listener_tools import MAP, PLAIN, change, listeners, protocols, serves, stored, tls_client
from support.restoring import TIERED, lose, refusal, restore, settings, wait_for_cut, write
from support.sasl import alter_users, guarded  # noqa: F401
from support.stores import Identity, jks
from support.tokens import Person

OWN, AGAIN = "listener.name.tls.ssl.", "Set them again: "
LOGINS = {"listener.name.a.plain.sasl.jaas.config": PLAIN % ("eve", "of-a-plain-user"),
          "listener.name.a.oauthbearer.sasl.oauthbearer.client.credentials.client.secret": "of-an-oauth-client",
          "listener.name.a.ssl.keystore.key": "a-private-key"}
PASSWORDS = {OWN + "keystore.password": "of-the-keystore", OWN + "key.password": "of-the-key",
             OWN + "truststore.password": "of-the-truststore", "plugin.api.token": "of-a-plug-in"}


def found_in(store, secrets):
    objects = [path.read_bytes() for path in store.rglob("*") if path.is_file()]
    forms = {secret: (secret, base64.b64encode(secret).rstrip(b"="), secret.hex().encode()) for secret in secrets}
    return [secret for secret in secrets if any(form in content for form in forms[secret] for content in objects)]


def start_with_stores(clusters, tmp_path, **more):
    """The file's truststore admits `former`, and the dynamic one only `broker`."""
    broker, former = Identity(tmp_path, "broker", extensions=["subjectAltName=DNS:localhost"]), Identity(tmp_path, "former")
    (tmp_path / "it's.jks").write_bytes(jks("of-the-keystore", keys=[broker], key_password="of-the-key"))
    (tmp_path / "trust.jks").write_bytes(jks("of-the-truststore", trusted=[broker]))
    (tmp_path / "file.jks").write_bytes(jks("of-the-file", trusted=[broker, former]))

    cluster = clusters(nodes=1, start=False, **settings(tmp_path / "store", num_io_threads=3, **more))
    node = cluster.nodes[1]
    cluster.settings |= {"listeners": listeners(node, TLS=9094), "advertised.listeners": "PLAINTEXT://" + node.address,
                         MAP: protocols(TLS="SSL"), "ssl.client.auth": "required", "ssl.keystore.type": "PEM",
                         "ssl.keystore.location": broker.pem, "ssl.truststore.location": tmp_path / "file.jks",
                         "ssl.truststore.password": "of-the-file"}
    cluster.start()
    change(node, {OWN + "keystore.location": str(tmp_path / "it's.jks"), OWN + "keystore.type": "JKS",
                  OWN + "truststore.location": str(tmp_path / "trust.jks"), **LOGINS, **PASSWORDS})
    return node, broker, former


def back_up_and_lose(node):
    node.cluster.create("events", **TIERED)
    write(node.cluster, "events", ["one"])
    wait_for_cut(node)
    lose(node.cluster)


def commands_of(report):
    return [note.split(AGAIN)[1] for note in report["differences"] if AGAIN in note]


def test_the_store_has_no_secret_and_the_printed_commands_set_them_again(clusters, tmp_path):
    node, broker, former = start_with_stores(clusters, tmp_path)
    back_up_and_lose(node)
    commands = commands_of(restore(node))

    configs = LOGINS | PASSWORDS
    assert found_in(tmp_path / "store", [text.encode() for text in (*configs.values(), "of-a-plain-user", "of-the-file")]) == []

    node.cluster.start()
    assert not serves(node, 9094, tls_client(former))
    variables = {"".join(c.upper() if c.isalnum() else "_" for c in key): value for key, value in configs.items()}
    for command in commands:
        subprocess.run(["sh", "-c", f'cairn() {{ "$0" "$@"; }}; {command}', CAIRN], check=True, timeout=GUARD_S,
                       env={**os.environ, **variables, "CAIRN_BOOTSTRAP": node.address})

    assert stored(node).keys() >= configs.keys()
    wait_for(lambda: serves(node, 9094, tls_client(broker)), "the stores to be loaded")
    assert not serves(node, 9094, tls_client(former))


def test_the_store_has_nothing_with_which_a_user_a_token_or_a_mirror_logs_in(guarded, tmp_path):  # noqa: F811
    store = settings(tmp_path / "store", num_io_threads=3)
    cluster = guarded(delegation_token_secret_key="of-all-tokens", **store)
    cluster.settings |= {name.replace("_", "."): value for name, value in store.items()}
    node = cluster.nodes[1]
    assert alter_users(node, ("a-scram-user", 1, 4096, "of-a-scram-user")) == {"a-scram-user": 0}
    token, = Person(cluster, tmp_path, "alice", "a").rows("token", "create")
    cluster.cairn("mirror", "create", "m", "--source", guarded().nodes[1].host + ":9094", "--topics", "none",
                  "--config", "security.protocol=SASL_PLAINTEXT", "--config", "sasl.mechanism=PLAIN",
                  "--config", f'sasl.jaas.config={PLAIN.split()[0]} required username="alice" password="a";')
    back_up_and_lose(node)
    restore(node)

    salted = hashlib.pbkdf2_hmac("sha256", b"of-a-scram-user", b"salt", 4096)
    names = [b"a-scram-user", token["token"].encode()]
    secrets = [salted, hmac.digest(salted, b"Client Key", "sha256"), base64.b64decode(token["password"]), b"of-a-scram-user",
               b"of-all-tokens", b'password="a"']
    assert found_in(tmp_path / "store", names + secrets) == names


def test_an_encrypted_checkpoint_keeps_the_passwords_of_stores(clusters, tmp_path):
    node, broker, former = start_with_stores(clusters, tmp_path, remote_backup_encryption_key="k" * 32)
    back_up_and_lose(node)
    commands = " ".join(commands_of(restore(node)))

    assert found_in(tmp_path / "store", [text.encode() for text in (LOGINS | PASSWORDS).values()]) == []
    assert [key for key in LOGINS | PASSWORDS if key in commands] == list(LOGINS)
    node.cluster.start()
    assert serves(node, 9094, tls_client(broker)) and not serves(node, 9094, tls_client(former))


def test_a_restore_asks_for_the_truststore_without_which_the_nodes_cannot_connect(clusters, tmp_path):
    node, _, _ = start_with_stores(clusters, tmp_path)
    back_up_and_lose(node)
    node.cluster.settings |= {"inter.broker.listener.name": "TLS", "advertised.listeners": f"TLS://{node.host}:9094"}
    assert f"Put {OWN}truststore.location={tmp_path}/trust.jks and {OWN}truststore.password into" in refusal(node)

    node.cluster.settings |= {OWN + "truststore.location": tmp_path / "trust.jks", OWN + "truststore.password": "of-the-truststore"}
    restore(node)
