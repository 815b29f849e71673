"""Who may use the schema registry's listener: logins, their cache, ACLs, TLS and the audit log."""
import contextlib
import json
import shutil
import ssl
import subprocess
import time

import pytest

from support.cluster import CAIRN, free_port, wait_for
from support.http_api import SASL_PORT, allow, password_of, set_password, start_secured_node
from support.identity_provider import claims, unsecured
from support.listener_tools import MAP, PLAIN, change, listeners, protocols
from support.oauth_tools import MODULE, UNSECURED_VALIDATOR
from support.registry_tools import REGISTRY_PORT, Registry, RegistryCluster, basic

LONG = {"schema": '"long"'}
ACLS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS;User:admin", "audit.log.enable": "true"}
CAROL = {"sasl.enabled.mechanisms": "PLAIN", "plain.sasl.jaas.config": PLAIN % ("carol", password_of("carol"))}


def of(listener, settings):
    return {f"listener.name.{listener}.{name}": value for name, value in settings.items()}


def client(node, user, password=None, **options):
    return Registry(node.host, headers=basic(user, password or password_of(user)), **options)


def status(registry, path="/subjects", **options):
    return registry.call("GET", path, **options).status


def add_user(cluster, user, password=None):
    set_password(cluster, user, password or password_of(user))
    for node in cluster.nodes.values():
        wait_for(lambda node=node: status(client(node, user, password)) == 200, "the user " + user)


def wait_for_audit(node, event, **fields):
    def find():
        lines = [json.loads(line) for line in node.log().splitlines(keepends=True) if line.startswith("{") and line.endswith("\n")]
        return [line for line in lines if line["msg"] == event and fields.items() <= line.items()]

    return wait_for(find, f"the audit line {event} with {fields}")


@pytest.fixture
def cluster_class():
    return RegistryCluster


@pytest.fixture(scope="module")
def secured():
    """The admin listener is read-only. ANONYMOUS is a super user, for the PLAINTEXT listener of the nodes."""
    cluster = RegistryCluster(nodes=2, connection_failed_authentication_delay_ms=0, connection_failed_authentication_max_rate=1000)
    cluster.settings.update({**ACLS, **of("sasl_plaintext", {
        **CAROL, "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,OAUTHBEARER", "oauthbearer.sasl.jaas.config": MODULE + ";",
        "oauthbearer.sasl.server.callback.handler.class": UNSECURED_VALIDATOR})})
    try:
        for node in cluster.nodes.values():
            start_secured_node(node)
        cluster.wait_ready()
        for user in "admin", "alice":
            add_user(cluster, user)
        client(cluster.nodes[1], "admin").register("secret-value", '"string"')
        yield cluster
    finally:
        cluster.end(False)


@pytest.fixture
def node(clusters):
    return clusters(nodes=1, start=False, connection_failed_authentication_delay_ms=0).nodes[1]


# ---- logins ----

def test_every_route_needs_a_login(secured):
    anybody = secured.nodes[1].registry
    for method, path in (("GET", "/"), ("GET", "/subjects"), ("GET", "/schemas/ids/1"), ("GET", "/nothing"), ("PUT", "/config"),
                         ("POST", "/subjects/t/versions"), ("DELETE", "/subjects/secret-value")):
        assert anybody.error(method, path, None if method in ("GET", "DELETE") else LONG) == 401

    for header in "", "Basic", "Basic Og==", "Basic !", "Bearer", "Bearer x", "Bearer cairn2.x.y", "Negotiate x":
        assert status(anybody, headers={"Authorization": header}) == 401, header


def test_scram_plain_and_oauth_users_log_in_and_failures_are_audited(secured):
    node = secured.nodes[2]
    assert client(node, "admin").ok("GET", "/schemas/ids/1")["schema"] == '"string"'
    assert status(client(node, "carol")) == 200
    assert status(node.registry, "/schemas/ids/1", headers={"Authorization": "Bearer " + unsecured(claims(sub="admin"))}) == 200

    rejections = [client(node, user, "wrong").call("GET", "/subjects")[:2] for user in ("admin", "carol", "nobody")]
    assert rejections[0][0] == 401 and rejections.count(rejections[0]) == 3
    wait_for_audit(node, "authentication failed", principal="User:nobody", listener="REGISTRY", mechanism="password")


def test_a_cached_token_ends_when_it_expires(secured):
    registry = secured.nodes[1].registry

    def find_accepted():
        headers = {"Authorization": "Bearer " + unsecured(claims(sub="admin", exp=int(time.time()) + 2))}
        return status(registry, headers=headers) == 200 and headers

    accepted = wait_for(find_accepted, "a token that arrives in time")
    time.sleep(2)
    assert status(registry, headers=accepted) == 401


def test_a_password_is_hashed_once(secured):
    node = secured.nodes[1]

    def cpu_s(registry, count, expected):
        clock = ~node.process.pid << 3 | 2
        begin = time.clock_gettime(clock)
        assert [status(registry, "/schemas/ids/1") for _ in range(count)] == [expected] * count
        return time.clock_gettime(clock) - begin

    secured.cairn("kafka-configs", "--alter", "--entity-type", "users", "--entity-name", "admin",
                  "--add-config", f"SCRAM-SHA-256=[iterations=16384,password={password_of('admin')}]")
    assert cpu_s(client(node, "admin"), 40, 200) < cpu_s(client(node, "admin", "wrong"), 20, 401)


def test_a_cached_password_ends_with_its_credential(secured):
    node = secured.nodes[1]
    add_user(secured, "dave", "first")
    with contextlib.closing(node.registry.connect()) as connection:
        assert status(client(node, "dave", "first"), connection=connection) == 200
        add_user(secured, "dave", "second")
        assert status(client(node, "dave", "first"), connection=connection) == 401

        assert status(client(node, "dave", "second"), connection=connection) == 200
        assert status(node.registry, connection=connection) == 401
        secured.cairn("user", "remove", "dave")
        add_user(secured, "later")
        assert status(client(node, "dave", "second"), connection=connection) == 401


def test_the_cache_does_not_help_to_guess_a_password(node):
    node.cluster.settings.update({**of("sasl_plaintext", CAROL), "connection.failed.authentication.max.rate": 1})
    start_secured_node(node)
    carol = client(node, "carol").wait_ready()

    def rejects_the_right_password():
        status(client(node, "carol", "guess"))
        return status(carol) == 429

    with contextlib.closing(carol.connect()) as connection:
        assert status(carol, connection=connection) == 200
        wait_for(rejects_the_right_password, "the limit")
        assert status(carol, connection=connection) == 200
    assert status(client(node, "carol", source=node.host)) == 200


# ---- when a login is required ----

def test_it_is_closed_without_metadata_and_when_only_another_broker_has_authentication(clusters):
    cluster = clusters(nodes=2, start=False, sasl_enabled_mechanisms="SCRAM-SHA-256")
    registry = cluster.nodes[1].start().registry

    def try_status():
        with contextlib.suppress(ConnectionError):
            return status(registry, "/schemas/types")

    assert wait_for(try_status, "the port") == 503
    start_secured_node(cluster.nodes[2])
    cluster.wait_ready()
    wait_for(lambda: try_status() == 401, "node 1 to hear of the other listener")

    cluster.nodes[1].kill()
    cluster.nodes[1].start()
    assert wait_for(lambda: (got := try_status()) != 503 and got, "the metadata") == 401


def test_a_listener_that_is_added_closes_it_and_its_removal_ends_its_logins(node):
    node.start(advertised_listeners="PLAINTEXT://" + node.address)
    node.cluster.wait_ready()
    assert status(node.registry.wait_ready()) == 200

    change(node, {"listeners": listeners(node, APPS=SASL_PORT), MAP: protocols(APPS="SASL_PLAINTEXT"), **of("apps", CAROL)})
    wait_for(lambda: (status(node.registry), status(client(node, "carol"))) == (401, 200), "the new listener")

    change(node, {"listeners": listeners(node)})
    wait_for(lambda: status(client(node, "carol")) == 401, "the listener's end")
    assert status(node.registry) == 401


def test_passwords_in_clear_text_beyond_loopback_are_warned_of(node):
    node.cluster.settings.update(of("sasl_plaintext", CAROL))
    node.start(schema_registry_listeners=f"http://:{free_port()}", listeners=listeners(node, SASL_PLAINTEXT=SASL_PORT))
    wait_for(lambda: "passwords and tokens cross the network in clear text" in node.log(), "the warning")


# ---- ACLs ----

def test_acls_apply_and_denials_and_changes_are_audited(secured):
    allow(secured, "alice", "Write", "--topic", "orders")
    allow(secured, "alice", "Read", "--topic", "orders")
    for node in secured.nodes.values():
        alice = client(node, "alice")
        wait_for(lambda alice=alice: status(alice, "/subjects/orders-value/versions") != 403, "the ACLs")
        wait_for(lambda alice=alice: alice.call("POST", "/subjects/orders-value/versions", {"schema": '"int"'}).status == 200, "the ACLs")
        assert alice.ok("GET", "/subjects") == ["orders-value"]

        assert alice.call("POST", "/subjects/secret-value/versions", LONG).status == 403
        assert alice.call("PUT", "/config", {"compatibility": "NONE"}).status == 403
        assert status(alice, "/subjects/secret-value/versions/1") == status(alice, "/schemas/ids/1") == 403
        wait_for_audit(node, "authorization denied", principal="User:alice", operation="WRITE", resource_type="TOPIC", resource="secret")

    line, = wait_for_audit(secured.nodes[1], "schema registry changed", principal="User:alice")
    assert (line["change"], line["subject"], line["address"]) == ("RegisterSchema", "orders-value", "127.0.0.1")


def test_an_acl_applies_to_the_address_of_the_client(secured):
    node = secured.nodes[1]
    allow(secured, "carol", "Read", "--topic", "secret", "--allow-host", node.host)
    wait_for(lambda: status(client(node, "carol", source=node.host), "/schemas/ids/1") == 200, "the ACL")
    assert status(client(node, "carol"), "/schemas/ids/1") == 403


def test_without_authentication_the_acls_of_anonymous_apply(node):
    node.start(**{**ACLS, "super.users": "", "allow.everyone.if.no.acl.found": "true"})
    node.cluster.wait_ready()
    node.registry.register("t-value", '"long"')

    allow(node.cluster, "alice", "Read", "--topic", "t")
    wait_for(lambda: status(node.registry, "/subjects/t-value/versions/1") == 403, "the ACL")
    node.registry.register("u-value", '"long"')


# ---- TLS ----

class Authorities:
    """The CAs "general" and "apps", each with a certificate for the node and for the user ann."""

    def __init__(self, node, directory):
        self.node, self.directory = node, directory
        for name in "general", "apps":
            subprocess.run([CAIRN, "certs", "dev", "--dir", directory / name, "--host", node.host, "--user", "ann"],
                           check=True, stdout=subprocess.DEVNULL)
        node.scheme = "https"
        node.cluster.settings.update({"ssl.keystore.location": directory / "general/server.pem",
                                      "ssl.truststore.location": directory / "general/ca.crt",
                                      "listener.name.apps.ssl.truststore.location": directory / "apps/ca.crt"})

    def client(self, certificate=None, headers=(), ca="general"):
        context = ssl.create_default_context(cafile=self.directory / ca / "ca.crt")
        if certificate:
            context.load_cert_chain(self.directory / f"{certificate}.pem")
        return Registry(self.node.host, headers=headers, tls=context)


@pytest.fixture
def pki(node, tmp_path):
    return Authorities(node, tmp_path)


def launch(node, protocol, settings):
    node.cluster.settings.update({"listeners": listeners(node, APPS=SASL_PORT), MAP: protocols(APPS=protocol), **settings})
    node.start().cluster.wait_ready()


def test_its_own_configs_make_a_certificate_a_login_and_are_reloaded(node, pki):
    keystore = shutil.copy(pki.directory / "general/server.pem", pki.directory / "registry.pem")
    node.start(**{**ACLS, "super.users": "User:ANONYMOUS;User:ann"}, **of("registry", {
        "ssl.client.auth": "requested", "ssl.keystore.location": keystore, "ssl.truststore.location": pki.directory / "apps/ca.crt",
        "ssl.principal.mapping.rules": "RULE:CN=(ann)/$1/"}))
    node.cluster.wait_ready()
    assert "WARN" not in "".join(line for line in node.log().splitlines() if "registry" in line)

    ann = pki.client("apps/ann")
    assert ann.register("t-value", '"long"') == 1
    assert [status(pki.client(certificate)) for certificate in ("general/ann", None)] == [401, 401]
    wait_for_audit(node, "authentication failed", listener="REGISTRY", mechanism="SSL")
    assert status(ann, headers={"Host": "schemas.example.com"}) == 403
    assert status(ann, headers={"Origin": f"http://{node.host}:{REGISTRY_PORT}"}) == 403

    shutil.copy(pki.directory / "apps/server.pem", keystore)
    wait_for(lambda: "listener=REGISTRY" in node.log().partition("reloaded the TLS keystore")[2], "the reload")
    assert status(pki.client("apps/ann", ca="apps")) == 200


@pytest.mark.parametrize("protocol, settings, statuses", [
    ("SSL", {}, [200, 401, 401]),
    ("SSL", {"listener.name.registry.ssl.client.auth": "none"}, [401, 401, 401]),
    ("SASL_SSL", {**of("apps", CAROL), "listener.name.admin.ssl.client.auth": "requested"}, [401, 401, 401])])
def test_a_certificate_alone_logs_in_as_it_does_at_a_kafka_listener(node, pki, protocol, settings, statuses):
    launch(node, protocol, {"ssl.client.auth": "required", **settings})
    assert [status(pki.client(certificate)) for certificate in ("apps/ann", "general/ann", None)] == statuses


def test_a_cached_password_still_needs_the_certificate_that_its_listener_requires(node, pki):
    launch(node, "SASL_SSL", of("apps", {**CAROL, "ssl.client.auth": "required"}))
    carol = basic("carol", password_of("carol"))
    for other in "general/ann", None:
        assert [status(pki.client(certificate, carol)) for certificate in ("apps/ann", other)] == [200, 401]
    assert status(pki.client("apps/ann")) == 401
