"""Which certificates are trusted: the entries of a store, and the JVM options of Kafka's environment."""
import os
import re
import ssl
import subprocess
from types import SimpleNamespace

import pytest

from support.cluster import CAIRN, GUARD_S, wait_for
from support.identity_provider import IdentityProvider, Key, claims
from support.listener_tools import MAP, Connection, listeners, protocols, serves, tls_client
from support.oauth_tools import outcome, validator_settings
from support.stores import Identity, jks, openssl, pkcs12

LEAF = ["basicConstraints=CA:FALSE", "subjectAltName=IP:127.0.0.1"]
STORE = "-Djavax.net.ssl.trustStore"
PORT = 9094


@pytest.fixture(scope="module")
def pki(tmp_path_factory):
    """`system` stands for the CAs of the operating system."""
    directory = tmp_path_factory.mktemp("trust")
    ca, system = Identity(directory, "ca"), Identity(directory, "system")
    (directory / "ca.jks").write_bytes(jks("secret", trusted=[ca]))
    issuers = {"broker": ca, "member": ca, "outsider": system}
    return SimpleNamespace(ca=ca, system=system, store=directory / "ca.jks",
                           **{name: Identity(directory, name, issuer, extensions=LEAF) for name, issuer in issuers.items()})


@pytest.fixture
def prepare(clusters, pki):
    """A node, not yet started, with a listener at PORT that demands a certificate."""
    def node_with(configs=(), **variables):
        cluster = clusters(nodes=1, start=False, environment={"SSL_CERT_FILE": str(pki.system.crt), **variables}, num_io_threads=3)
        node = cluster.nodes[1]
        cluster.settings |= {"listeners": listeners(node, APPS=PORT), MAP: protocols(APPS="SSL"), "ssl.client.auth": "required",
                             "ssl.keystore.location": pki.broker.pem, **dict(configs)}
        return node
    return node_with


def admitted(node, *identities):
    return [identity for identity in identities if serves(node, PORT, tls_client(identity))]


@pytest.mark.parametrize("variable, text", [
    ("KAFKA_OPTS", "{store} " + STORE + "Password=secret " + STORE + "Type=jks"), ("JAVA_TOOL_OPTIONS", "{store}"),
    ("JDK_JAVA_OPTIONS", "@{file}"), ("EXTRA_ARGS", "{store} -Djava.security.properties={security}")])
def test_the_truststore_of_the_jvm_options_decides(prepare, pki, tmp_path, variable, text):
    store = f"{STORE}={pki.store}"
    (tmp_path / "options").write_text(f"{store}\n# {STORE}={pki.system.crt}\n")
    (tmp_path / "security").write_text("networkaddress.cache.ttl=5\njdk.tls.disabledAlgorithms=SSLv3, \\\n RC4\n")
    node = prepare(**{variable: text.format(store=store, file=tmp_path / "options", security=tmp_path / "security")})
    node.cluster.start()
    assert admitted(node, pki.member, pki.outsider, None) == [pki.member]


@pytest.mark.parametrize("auth", ["required", "requested"])
def test_the_systems_cas_admit_a_client_only_if_they_are_named(prepare, pki, auth):
    node = prepare({"ssl.client.auth": auth})
    node.cluster.start()
    assert admitted(node, pki.member, pki.outsider) == []
    wait_for(lambda: "set ssl.truststore.location" in node.log(), "the warning")

    node.stop()
    node.cluster.settings["ssl.truststore.location"] = pki.system.crt
    node.cluster.start()
    assert admitted(node, pki.member, pki.outsider) == [pki.outsider]


def test_what_cannot_be_honoured_stops_the_start(prepare, pki, tmp_path):
    (tmp_path / "empty").write_bytes(jks("secret"))
    (tmp_path / "security").write_text("jdk.certpath.disabledAlgorithms=MD5, EC keySize < 384\n")
    node = prepare()
    for options, configs, cause in [
        *((STORE + rest, {}, STORE) for rest in ("", "=", "=NONE", f"={tmp_path}/missing", f"={tmp_path}/empty", "Type=PKCS11")),
        (f"{STORE}={pki.store} {STORE}Password=wrong", {}, "trustStorePassword"),
        (f"-XX:VMOptionsFile={tmp_path}/missing", {}, "cannot be read"),
        ("-Dcom.sun.net.ssl.checkRevocation=TRUE", {"ssl.truststore.location": pki.store}, "neither CRLs nor OCSP"),
        (f"-Djava.security.properties==file://{tmp_path}/security", {}, "'EC keySize < 384'"),
        ("-Djdk.tls.server.SignatureSchemes=ed25519", {}, "SignatureSchemes"),
        ("-Djdk.tls.server.cipherSuites=TLS_UNKNOWN", {}, "cipherSuites has no supported suite"),
        ("-Djdk.tls.namedGroups=unknown", {}, "add a group"),
        (f"-Djava.security.properties={tmp_path}", {}, "not a regular file"),
        ("", {"ssl.truststore.location": pki.store, "listener.name.apps.ssl.truststore.location": ""}, "is empty"),
    ]:
        done = subprocess.run(node.configure(**configs), env={**os.environ, "KAFKA_OPTS": options}, capture_output=True,
                              text=True, timeout=GUARD_S)
        assert done.returncode == 1 and cause in done.stderr, (options, done.stderr)


@pytest.mark.parametrize("auth, text, warning", [
    ("required", None, "/security: "), ("none", "jdk.certpath.disabledAlgorithms=RSA keySize < 4096", "4096"),
    ("required", "jdk.tls.disabledAlgorithms=sslv3, TLS_RSA_*, DH keySize < 768, include jdk.disabled.namedCurves\n"
                 "jdk.security.caDistrustPolicies=SYMANTEC_TLS", "TLS_RSA_")])
def test_security_properties_that_reject_no_client_give_a_warning(prepare, pki, tmp_path, auth, text, warning):
    if text:
        (tmp_path / "security").write_text(text)
    node = prepare({"ssl.client.auth": auth, "ssl.truststore.location": pki.store}, KAFKA_OPTS=f"-Djava.security.properties={tmp_path}/security")
    node.cluster.start()
    assert admitted(node, pki.member)
    wait_for(lambda: re.search("is not enforced: .*" + warning, node.log()), "the warning")


def test_the_groups_and_cipher_suites_of_the_jvm_options_apply(prepare):
    suite = "TLS_AES_128_GCM_SHA256"
    node = prepare({"ssl.client.auth": "none"}, KAFKA_OPTS=f"-Djdk.tls.namedGroups=secp256r1,unknown,secp384r1,other -Djdk.tls.server.cipherSuites={suite}")
    node.cluster.start()
    assert Connection(node, PORT, tls_client()).socket.cipher()[0] == suite

    for curve, is_listed in ("prime256v1", True), ("secp384r1", True), ("secp521r1", False):
        context = tls_client()
        context.set_ecdh_curve(curve)
        assert serves(node, PORT, context) == is_listed


def test_nodes_verify_each_other_with_the_store_of_the_jvm_options(clusters, pki):
    def start(identity):
        cluster = clusters(nodes=2, start=False, environment={"SSL_CERT_FILE": str(pki.system.crt), "KAFKA_OPTS": f"{STORE}={pki.store}"})
        cluster.settings |= {MAP: protocols(CONTROLLER="SSL"), "ssl.keystore.location": identity.pem, "ssl.endpoint.identification.algorithm": ""}
        return [node.start() for node in cluster.nodes.values()]

    start(pki.broker)[0].cluster.wait_ready()
    nodes = start(pki.outsider)
    wait_for(lambda: any(re.search("failed with another node.*certificate", node.log()) for node in nodes), "the refusal")


@pytest.mark.parametrize("name", ["broker", "outsider"])
def test_a_mirror_verifies_its_source_with_the_store_of_the_jvm_options(prepare, pki, tmp_path, name):
    source = prepare({"ssl.client.auth": "none", "ssl.keystore.location": getattr(pki, name).pem})
    target = prepare(KAFKA_OPTS=f"{STORE}={pki.store}").cluster
    source.cluster.start()
    source.cluster.create("orders", partitions=1)
    target.start()

    (tmp_path / "client").write_text("security.protocol=SSL\nssl.endpoint.identification.algorithm=\n")
    done = target.run("mirror", "create", "m", "--source", f"{source.host}:{PORT}", "--source-config", tmp_path / "client", "--wait", GUARD_S)
    assert done.returncode == 0 and ("is not trusted" in done.stderr) == (name == "outsider"), done.stderr
    if name == "broker":
        wait_for(lambda: "orders" in target.cairn("topic", "list"), "the mirrored topic")


def test_a_listener_that_asks_for_no_certificate_needs_no_truststore(prepare, tmp_path):
    node = prepare({"ssl.client.auth": "none"}, KAFKA_OPTS=f"{STORE}={tmp_path}/missing -Dcom.sun.net.ssl.checkRevocation=true")
    node.cluster.start()
    assert serves(node, PORT, tls_client())


def test_commands_trust_the_store_of_the_jvm_options(prepare, pki, tmp_path):
    node = prepare({"ssl.client.auth": "none"})
    node.cluster.start()
    (tmp_path / "client").write_text("security.protocol=SSL\nssl.endpoint.identification.algorithm=\n")

    def run(store, system):
        return subprocess.run([CAIRN, "topic", "list", "--bootstrap-server", f"{node.host}:{PORT}", "--command-config", tmp_path / "client"],
                              env={**os.environ, "KAFKA_OPTS": f"{STORE}={store}", "SSL_CERT_FILE": str(system)},
                              capture_output=True, text=True, timeout=GUARD_S)

    assert run(pki.store, pki.system.crt).returncode == 0
    refused = run(pki.system.crt, pki.ca.crt)
    assert refused.returncode == 1 and "certificate" in refused.stderr


def test_the_key_server_is_verified_with_the_store_of_the_jvm_options(prepare, pki):
    with IdentityProvider(Key("first"), tls=(pki.member.crt, pki.member.key)) as provider:
        node = prepare({MAP: protocols(APPS="SASL_PLAINTEXT"), **validator_settings("apps", provider.jwks_url)},
                       KAFKA_OPTS=f"{STORE}={pki.store}")
        node.cluster.start()
        assert outcome((node.host, PORT), provider.keys[0].sign(claims())) == "User:alice"


@pytest.mark.parametrize("kind", ["key entry", "marked", "unmarked"])
def test_a_pkcs12_truststore_trusts_what_java_trusts(prepare, pki, tmp_path, kind):
    content, trusted = {
        "key entry": (openssl("pkcs12", "-export", "-in", pki.broker.pem, "-certfile", pki.system.crt, "-passout", "pass:secret"), [pki.broker]),
        "marked": (pkcs12(marked=[pki.ca], unmarked=[pki.system]), [pki.broker, pki.member]),
        "unmarked": (pkcs12(unmarked=[pki.ca]), [pki.broker, pki.member])}[kind]
    (tmp_path / "store").write_bytes(content)
    node = prepare({"ssl.truststore.location": tmp_path / "store", "ssl.truststore.password": "secret"})
    node.cluster.start()
    assert admitted(node, pki.broker, pki.member, pki.outsider) == trusted
    assert ("Java would skip them" in node.log()) == (kind == "unmarked")


def test_javas_limits_on_a_chain_apply(prepare, pki, tmp_path):
    deep = Identity(tmp_path, "deep", Identity(tmp_path, "issuer", pki.ca), extensions=LEAF)
    cannot_sign = Identity(tmp_path, "agreement", pki.ca, extensions=[*LEAF, "keyUsage=keyAgreement"])
    node = prepare({"ssl.truststore.location": pki.store}, KAFKA_OPTS="-Djdk.tls.maxCertificateChainLength=2")
    node.cluster.start()
    assert admitted(node, pki.member, deep, cannot_sign) == [pki.member]


def test_a_listeners_own_store_counts_before_general_certificates(prepare, pki):
    node = prepare({"ssl.truststore.certificates": pki.system.crt.read_text().replace("\n", " "),
                    "listener.name.apps.ssl.truststore.location": pki.store})
    node.cluster.start()
    assert admitted(node, pki.member, pki.outsider) == [pki.member]


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_a_session_is_not_resumed_after_its_ca_was_removed(prepare, pki, tmp_path, version):
    store = tmp_path / "store"
    store.write_text(pki.ca.crt.read_text() + pki.system.crt.read_text())
    node = prepare({"ssl.truststore.location": store})
    node.cluster.start()
    context = tls_client(pki.outsider)
    context.maximum_version = version
    first = Connection(node, PORT, context)
    assert first.is_served()
    second = Connection(node, PORT, context, first.socket.session)
    assert second.is_served() and second.socket.session_reused

    store.write_text(pki.ca.crt.read_text())
    wait_for(lambda: not serves(node, PORT, context), "the reload")
    assert not serves(node, PORT, context, second.socket.session)
