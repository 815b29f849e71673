"""Java clients of all ages come by TLS, with a certificate or a password, and prove it again when they are asked to."""
import json
import re
import subprocess

import pytest

import names
from jvm import NEW, OLD
from programs import EAGER, Java
from support.clients import kcat
from support.cluster import CONTROLLER_PORT, wait_for
from support.interop_names import said
from support.sasl import NODE, PLAIN, SCRAM, alter_users, guarded  # noqa: F401
from support.tls import Certificates, openssl, users
from transcript import TOOLS


def stores(certificates):
    """Keys as Java likes them."""
    openssl("pkcs12", "-export", "-in", certificates["alice.pem"], "-out", certificates["alice.p12"], "-passout", "pass:secret")
    subprocess.run(["keytool", "-importcert", "-noprompt", "-alias", "ca", "-file", certificates["ca.crt"], "-storetype", "PKCS12",
                    "-keystore", certificates["ca.p12"], "-storepass", "secret"], check=True, stderr=subprocess.DEVNULL)
    return ["ssl.truststore.type=PKCS12", "ssl.truststore.location=" + certificates["ca.p12"], "ssl.truststore.password=secret"]


@pytest.mark.parametrize("version", (NEW, *OLD))
def test_java_clients_prove_who_they_are(begin, clusters, tmp_path, version):
    cluster = clusters(nodes=1, start=False, log_level="debug")
    node, certificates = cluster.nodes[1], Certificates(tmp_path, cluster)
    trust = stores(certificates)
    places = ("PLAINTEXT", 9092), ("SSL", 9094), ("SASL_SSL", 9095), ("CONTROLLER", CONTROLLER_PORT)
    # A trust store that Java wrote counts here as well.
    node.start(listeners=",".join("%s://%s:%d" % (name, node.host, port) for name, port in places), ssl_client_auth="required",
               ssl_keystore_location=certificates["server.pem"], ssl_truststore_location=certificates["ca.p12"],
               ssl_truststore_password="secret", sasl_enabled_mechanisms="SCRAM-SHA-512", sasl_jaas_config=SCRAM + NODE + ";",
               connections_max_reauth_ms=2000)
    cluster.wait_ready()
    cluster.create("t")
    assert alter_users(node, ("bob", 2, 4096, "b")) == {"bob": 0}
    ways = {
        "CN=alice": (9094, ["security.protocol=SSL", "ssl.keystore.type=PKCS12", "ssl.keystore.password=secret",
                            "ssl.key.password=secret", "ssl.keystore.location=" + certificates["alice.p12"]]),
        "bob": (9095, ["security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512",
                       "sasl.jaas.config=" + SCRAM + 'username="bob" password="b";']),
    }
    for user, (port, settings) in ways.items():
        reader = begin(Java(version, "Member", [*EAGER, *trust, *settings]), "%s:%d" % (node.host, port), user, "t")
        for i in range(3):
            kcat(cluster, "-P", "-t", "t", text="%s %d\n" % (user, i))
            wait_for(lambda: "%s %d" % (user, i) in reader.out, "a record")
        if user == "bob" and version != OLD[0]:  # Those before 2.2 connect anew.
            wait_for(lambda: re.search('SASL re-authentication succeeded.* user="bob"', node.log()), "a new proof")
        reader.stop()
        reader.wait(None)
    assert set(users(node)) == {"CN=alice", "bob"}


@pytest.fixture
def tokens(guarded, tmp_path):  # noqa: F811
    """A cluster that has them; yields it with what a command of alice needs."""
    cluster = guarded(delegation_token_secret_key="k")
    settings = tmp_path / "alice.properties"
    settings.write_text('security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n'
                        'sasl.jaas.config=%susername="alice" password="a";\n' % PLAIN)
    return cluster, ["--bootstrap-server", cluster.nodes[1].host + ":9094", "--command-config", settings]


@pytest.mark.parametrize("version", (NEW, *OLD))
def test_java_clients_come_by_tokens(begin, tokens, version):
    cluster, alice = tokens
    token, = json.loads(names.Command("token", "create", "-o", "json", *alice).wait())
    cluster.create("t")
    reader = begin(Java(version, "Member", [
        *EAGER, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-256",
        'sasl.jaas.config=%susername="%s" password="%s" tokenauth="true";' % (SCRAM, token["token"], token["password"])]),
        alice[1], "g", "t")
    kcat(cluster, "-P", "-t", "t", text="a\n")
    wait_for(lambda: "a" in reader.out, "a record")
    assert "alice" in users(cluster.nodes[1])
    reader.stop()
    reader.wait(None)


def test_the_command_for_tokens(jvm, tokens):
    """Kafka's own and ours print the same."""
    _, alice = tokens
    differs = [(r"\b\d{4}-\d\d-\d\dT\d\d:\d\d", "DATE"), (r"\S{86}==", "HMAC"), (r"(?m)(^|(?<= : ))[\w-]{22}(?= |$)", "ID")]

    def run(*words):
        """Yields the HMAC of the token that ours has told of, too."""
        words = ["kafka-delegation-tokens", *words]
        told = []
        for command in jvm.start(TOOLS[words[0]], *words[1:], *alice), names.Command(*words, *alice):
            status, parts, complaint = said(command, False)
            out = "".join(parts)
            secret = re.findall(differs[1][0], out)
            for pattern, name in differs:
                out = re.sub(pattern, name, out)
            told.append((status, out, [re.sub(": .*", "", line) for line in complaint]))
        assert told[0] == told[1], words
        return secret[-1] if secret else None

    for more in [], ["--renewer-principal", "User:bob"], ["--renewer-principal", "User:bob", "--renewer-principal", " User:carol "]:
        secret = run("--create", "--max-life-time-period", "-1", *more)
    run("--describe", "--owner-principal", "User:carol")
    run("--describe", "--owner-principal", "User:nobody")
    run("--describe")
    run("--renew", "--renew-time-period", "3600000", "--hmac", secret)
    run("--expire", "--expiry-time-period", "3600000", "--hmac", secret)
    run("--create", "--max-life-time-period", "-1", "--hmac", "x")
    run("--create")
    run("--renew", "--hmac", secret)
    run("--describe", "--create")
    run("--create", "--max-life-time-period", "-1", "--renewer-principal", "bob")
