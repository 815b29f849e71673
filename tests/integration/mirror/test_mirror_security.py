"""TLS and SASL from a mirror to its source, --source-config, secrets, and who may manage mirrors."""
import json
import re
import subprocess

import pytest

from support.acls import AUTHORIZER
from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, own_address, wait_for
from support.mirror_commands import describe, lines, wait_copied
from support.stores import Identity, jks, openssl

SSL, MUTUAL, SASL, SASL_SSL = 9094, 9095, 9096, 9097
PASSWORD = "s3cret-of-the-link"
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"


def login(module, user="link", password=PASSWORD):
    return '%s username="%s" password="%s";' % (module, user, password)


class Link:
    """A source with a listener of each kind and 20 records in `orders`, and a target with data loops."""

    def __init__(self, clusters, directory):
        self.directory = directory
        self.source = clusters(nodes=1, start=False)
        self.node = self.source.nodes[1]
        self.ca = Identity(directory, "ca")
        self.server = Identity(directory, "server", self.ca, extensions=["subjectAltName=IP:" + self.node.host])
        self.client = Identity(directory, "client", self.ca)
        self.start_source(self.server)
        # The source would accept this keystore, if the mirror used it.
        self.target = clusters(nodes=1, num_io_threads=3, log_level="debug", ssl_keystore_location=self.client.pem,
                               ssl_truststore_location=self.ca.crt)
        self.source.create("orders", partitions=2)
        for partition in 0, 1:
            self.source.cairn("produce", "orders", "--partition", partition, text=lines(0, 10))

    def start_source(self, identity):
        ports = {"PLAINTEXT": 9092, "CONTROLLER": CONTROLLER_PORT, "SSL": SSL, "MUTUAL": MUTUAL, "SASL": SASL, "BOTH": SASL_SSL}
        self.node.start(
            listeners=",".join("%s://%s:%d" % (name, self.node.host, port) for name, port in ports.items()),
            listener_security_protocol_map="PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL,MUTUAL:SSL,SASL:SASL_PLAINTEXT,BOTH:SASL_SSL",
            ssl_keystore_location=identity.pem, ssl_truststore_location=self.ca.crt, listener_name_mutual_ssl_client_auth="required",
            sasl_enabled_mechanisms="PLAIN,SCRAM-SHA-512", connection_failed_authentication_delay_ms=0,
            listener_name_sasl_plain_sasl_jaas_config='%s user_link="%s";' % (PLAIN, PASSWORD), listener_name_both_sasl_enabled_mechanisms="SCRAM-SHA-512")
        self.source.wait_ready()

    def run(self, verb, port, **settings):
        path = self.directory / "client.properties"
        path.write_text("".join("%s=%s\n" % (name.replace("_", "."), value) for name, value in settings.items()))
        return self.target.run("mirror", verb, "m", "--source", "%s:%d" % (self.node.host, port), "--source-config", path,
                               "--wait", GUARD_S)

    def copies(self, verb, port, **settings):
        done = self.run(verb, port, **settings)
        assert (done.returncode, done.stderr) == (0, "")
        wait_copied(self.target, 10, 10)
        assert [row["records"] for row in self.target.ask("mirror", "verify", "m")] == [10, 10]

    def fails(self, verb, port, cause, **settings):
        """The mirror stays, and both the command and `describe` name the cause."""
        done = self.run(verb, port, **settings)
        assert done.returncode == 0 and re.search(cause, done.stderr), done.stderr
        wait_for(lambda: re.search(cause, self.target.cairn("mirror", "describe", "m")), cause)
        return done.stderr

    def check_hidden(self, *secrets):
        node = self.target.nodes[1]
        shown = [self.target.cairn("mirror", "describe"), self.target.cairn("mirror", "describe", "-o", "json"),
                 self.target.run("doctor").stdout, node.log(), self.node.log(),
                 *(self.target.cairn("kafka-configs", "--describe", "--all", "--entity-type", kind) for kind in ("brokers", "topics")),
                 *map(node.get, ["/metrics", "/v1/cluster", "/v1/topic?name=orders", "/v1/groups", "/readyz?verbose"])]
        assert not [text for text in shown for secret in secrets if secret in text]


@pytest.fixture
def link(clusters, tmp_path):
    return Link(clusters, tmp_path)


def test_tls_verifies_the_source(link):
    trust = {"security_protocol": "SSL", "ssl_truststore_location": link.ca.crt}
    link.fails("create", SSL, "TLS handshake .* its certificate is not trusted", security_protocol="SSL")
    link.fails("alter", 9092, "TLS handshake .* check the port and security.protocol", **trust)

    link.node.kill()
    old = Identity(link.directory, "old", link.ca)
    openssl("req", "-new", "-key", old.key, "-subj", "/CN=old", "-out", link.directory / "csr")
    expired = openssl("x509", "-req", "-in", link.directory / "csr", "-CA", link.ca.crt, "-CAkey", link.ca.key, "-days", -1)
    old.pem.write_bytes(old.key.read_bytes() + expired)
    link.start_source(Identity(link.directory, "elsewhere", link.ca, extensions=["subjectAltName=DNS:elsewhere.invalid"]))
    link.fails("alter", SSL, "mismatch; its certificate is for another host name", **trust)
    link.copies("alter", SSL, ssl_endpoint_identification_algorithm="", **trust)

    link.node.kill()
    link.start_source(old)
    wait_for(lambda: "certificate has expired" in (describe(link.target)["partitions"][0]["problem"] or ""), "the cause")


@pytest.mark.parametrize("kind", ["JKS", "PKCS12"])
def test_a_client_certificate_comes_from_the_users_store(link, kind):
    keys, trusted = link.directory / "keys", link.directory / "trusted"
    trusted.write_bytes(jks("trust-password", trusted=[link.ca]))
    keys.write_bytes(jks("store-password", keys=[link.client]) if kind == "JKS" else
                     openssl("pkcs12", "-export", "-in", link.client.pem, "-passout", "pass:store-password"))
    trust = {"security_protocol": "SSL", "ssl_truststore_location": trusted, "ssl_truststore_password": "trust-password"}
    if kind == "JKS":
        link.fails("create", MUTUAL, "does not accept the mirror's client certificate", **trust)
        link.fails("alter", MUTUAL, "does not accept the mirror's client certificate",
                   ssl_keystore_location=Identity(link.directory, "stranger").pem, **trust)
    link.copies("alter" if kind == "JKS" else "create", MUTUAL, ssl_keystore_type=kind, ssl_keystore_location=keys,
                ssl_keystore_password="store-password", **trust)
    configs = describe(link.target)["configs"]
    assert configs["ssl.truststore.certificates"] == link.ca.crt.read_text() and configs["ssl.keystore.key"] is None
    link.check_hidden("PRIVATE KEY", link.client.key.read_text().splitlines()[2], "store-password", "trust-password")


def test_sasl_and_its_password(link):
    plain = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "PLAIN"}
    warning = link.fails("create", SASL, "SASL login .* failed", sasl_jaas_config=login(PLAIN, password="wr0ng"), **plain)
    assert "wr0ng" not in warning
    link.copies("alter", SASL, sasl_username="link", sasl_password=PASSWORD, **plain)

    link.source.cairn("user", "add", "link", text=PASSWORD + "\n")
    (link.directory / "secrets").write_text("password=%s\n" % PASSWORD)
    scram = {"security_protocol": "SASL_SSL", "sasl_mechanism": "SCRAM-SHA-512", "ssl_truststore_location": link.ca.crt}
    link.fails("alter", SASL_SSL, "SASL login .* failed", sasl_jaas_config=login(SCRAM, password="wr0ng"), **scram)
    link.copies("alter", SASL_SSL, sasl_jaas_config=login(SCRAM, password="${file:%s/secrets:password}" % link.directory), config_providers="file",
                config_providers_file_class="org.apache.kafka.common.config.provider.FileConfigProvider", **scram)
    assert "sasl.jaas.config=(hidden)" in link.target.cairn("mirror", "describe", "m")

    for change in ["--source", own_address() + ":9092"], ["--config", "sasl.mechanism=PLAIN"], ["--unset", "ssl.truststore.certificates"]:
        assert "give sasl.jaas.config again" in link.target.cairn("mirror", "alter", "m", *change, status=1)
    link.target.cairn("mirror", "alter", "m", "--throttle", 1000000)
    assert PASSWORD not in link.target.cairn("mirror", "alter", "m", "--config", "sasl.jaas.config=password=" + PASSWORD, status=1)
    link.check_hidden(PASSWORD, "wr0ng")


def test_a_setting_cannot_make_a_broker_read_files_or_variables(link, clusters):
    (link.directory / "secrets").write_text("password=%s\n" % PASSWORD)
    target = clusters(nodes=1, environment={"LINK_PASSWORD": PASSWORD}, config_providers="file,env",
                      config_providers_file_class="org.apache.kafka.common.config.provider.FileConfigProvider",
                      config_providers_env_class="org.apache.kafka.common.config.provider.EnvVarConfigProvider")

    def create(name, port, *settings):
        return target.run("mirror", "create", name, "--source", "%s:%d" % (link.node.host, port), "--wait", GUARD_S,
                          *(word for setting in settings for word in ("--config", setting)))

    for name, password in ("file", "${file:%s/secrets:password}" % link.directory), ("env", "${env:LINK_PASSWORD}"):
        done = create(name, SASL, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.jaas.config=" + login(PLAIN, password=password))
        assert re.search("SASL login .* failed", done.stderr), done.stderr
    for name in "ssl.truststore.location", "ssl.keystore.location", "ssl.ca.location", "config.providers":
        done = create("m", SSL, "security.protocol=SSL", "%s=%s" % (name, link.ca.crt))
        assert done.returncode == 1 and "has no setting " + name in done.stderr
    done = create("path", SSL, "security.protocol=SSL", "ssl.truststore.certificates=%s" % link.ca.crt)
    assert "cannot set up TLS to the source: ssl.truststore.certificates" in done.stderr
    assert [row["topics"] for row in target.ask("mirror", "list")] == [0, 0, 0]


def test_source_config_drops_nothing_in_silence(clusters, tmp_path):
    target, path, source = clusters(nodes=1), tmp_path / "client.properties", own_address() + ":9092"

    def create(text, encoding="utf-8"):
        path.write_bytes(text.encode(encoding))
        return target.run("mirror", "create", "m", "--source-config", path, "--wait", 0)

    for text, complaint in [
        ("ssl.cipher.suites=TLS_AES_256_GCM_SHA384", "line 2: a mirror cannot apply the security config ssl.cipher.suites"),
        ("ssl.enabled.protocols=TLSv1.3", "cannot apply the security config ssl.enabled.protocols"),
        ("sasl.oauthbearer.client.id=a", "cannot apply the security config"),
        ("sasl.login.callback.handler.class=a.B", "cannot apply the security config"),
        ("security.protocol=SSL\nenable.ssl.certificate.verification=false", "always verifies"),
        ("security.protocol=SSL\nssl.truststore.location=%s/none" % tmp_path, "ssl.truststore.location"),
        ("security.protocol=SASL_SSL\nsasl.mechanism=GSSAPI", "must be one of PLAIN"),
        ("sasl.mechanism=PLAIN\nsasl.jaas.config=" + login(PLAIN), "need security.protocol=SASL_SSL"),
    ]:
        done = create("bootstrap.servers=%s\n%s\n" % (source, text))
        assert done.returncode == 1 and complaint in done.stderr and PASSWORD not in done.stderr, done.stderr
    done = create("bootstrap.servers = %s \r\nacks=all\r\nmirror.topics.exclude: tmp.* \r\n" % source, "utf-16")
    assert done.returncode == 0 and "line 2: the config acks has no effect on a mirror and is ignored" in done.stderr
    assert describe(target)["configs"] == {"bootstrap.servers": source, "mirror.topics.exclude": "tmp.*"}


def test_rights(clusters, tmp_path):
    source, target = clusters(nodes=1), clusters(nodes=1, start=False)
    node, users = target.nodes[1], ("admin", "viewer", "nobody")
    node.start(listeners="PLAINTEXT://{0}:9092,CONTROLLER://{0}:{1},SASL_PLAINTEXT://{0}:{2}".format(node.host, CONTROLLER_PORT, SASL),
               sasl_enabled_mechanisms="PLAIN", super_users="User:ANONYMOUS", **AUTHORIZER,
               sasl_jaas_config="%s %s;" % (PLAIN, " ".join('user_%s="%s"' % (user, PASSWORD) for user in users)))
    target.wait_ready()
    source.create("orders")
    target.cairn("acl", "add", "admin", "alter", "--cluster")
    target.cairn("acl", "add", "viewer", "describe", "--cluster")
    wait_for(lambda: len(target.ask("acl", "list")) == 2, "the ACLs")

    def run(user, *words):
        path = tmp_path / user
        path.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=%s\n" % login(PLAIN, user))
        return subprocess.run([CAIRN, "mirror", *words, "--bootstrap-server", "%s:%d" % (node.host, SASL), "--command-config", path],
                              capture_output=True, text=True, timeout=GUARD_S)

    assert run("admin", "create", "m", "--source", source.bootstrap, "--wait", str(GUARD_S)).returncode == 0
    wait_copied(target, 0)
    for user, words in [("viewer", ["create", "n", "--source", source.bootstrap]), ("viewer", ["alter", "m", "--throttle", "9"]),
                        *(("viewer", [word, "m"]) for word in ("pause", "resume", "verify", "promote", "delete")),
                        ("nobody", ["describe", "m"]), ("nobody", ["list"])]:
        done = run(user, *words)
        assert done.returncode == 1 and "CLUSTER_AUTHORIZATION_FAILED" in done.stderr, (words, done.stderr)
    assert [row["state"] for row in json.loads(run("viewer", "describe", "-o", "json").stdout)] == ["MIRRORING"]
    assert run("admin", "verify", "m").returncode == 0
