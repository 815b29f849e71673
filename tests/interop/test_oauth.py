"""OAUTHBEARER with oauth2-mock-server, the Java client and librdkafka. Apache Kafka passes with the same configs."""

import contextlib
import os
import subprocess

import pytest

from jvm import BUILT, Jvm
from only_long import ONLY_LONG
from programs import HERE, PYTHON
from referee import KafkaCluster
from support.cluster import CONTROLLER_PORT, GUARD_S, PATIENT, Cluster
from support.identity_provider import IdentityProvider, claims, unsecured
from support.oauth_nodes import start_with_groups
from support.oauth_tools import (INVALID, LOGIN, MODULE, UNSECURED_VALIDATOR, VALIDATOR, accepted_tokens, error_of, first_messages,
                                 outcome, rejected_tokens, signing_keys, validator_settings)
from transcript import TOOLS

PORTS = {"PLAINTEXT": 9092, "CONTROLLER": CONTROLLER_PORT, "OAUTH": 9094, "MANUAL": 9095, "UNSECURED": 9096}
ALLOWED_URLS = "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls="


@pytest.fixture(scope="module")
def issuer():
    with subprocess.Popen(["node", os.path.join(HERE, "oauth", "server.js")], stdout=subprocess.PIPE, text=True,
                          env=os.environ | {"NODE_PATH": os.path.join(BUILT, "oauth", "node_modules")}) as server:
        yield server.stdout.readline().strip()
        server.kill()


@pytest.fixture(scope="module")
def keys():
    return signing_keys()


@pytest.fixture(scope="module")
def manual(keys):
    """Serves the keys of the tokens that the tests sign themselves."""
    with IdentityProvider(*keys.values()) as provider:
        yield provider


def jaas(client, scope="kafka"):
    return f'{MODULE} clientId="{client}" clientSecret="{client}-secret" scope="{scope}";'


def server_properties(issuer, manual):
    settings = validator_settings("manual", f"{issuer}/jwks") | {
        "listener.security.protocol.map": ",".join(f"{name}:{'' if name == 'PLAINTEXT' else 'SASL_'}PLAINTEXT" for name in PORTS),
        "inter.broker.listener.name": "OAUTH", "controller.listener.names": "CONTROLLER",
        "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER", "sasl.mechanism.controller.protocol": "OAUTHBEARER",
        "sasl.oauthbearer.token.endpoint.url": f"{issuer}/token", "connection.failed.authentication.delay.ms": 0,
        "connection.failed.authentication.max.rate": 1000, "offsets.topic.num.partitions": 1,
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:node;User:ANONYMOUS", "listener.name.manual.sasl.oauthbearer.jwks.endpoint.url": manual.jwks_url,
        "listener.name.unsecured.oauthbearer.sasl.server.callback.handler.class": UNSECURED_VALIDATOR,
        "listener.name.unsecured.oauthbearer.sasl.jaas.config": MODULE + 'unsecuredValidatorRequiredScope="a b" '
                                                                         'unsecuredLoginStringClaim_sub="node";'}
    for listener in "oauth", "controller":
        prefix = f"listener.name.{listener}."
        settings |= {prefix + "sasl.oauthbearer.expected.issuer": issuer, prefix + "oauthbearer.sasl.jaas.config": jaas("node"),
                     prefix + "oauthbearer.sasl.server.callback.handler.class": VALIDATOR,
                     prefix + "oauthbearer.sasl.login.callback.handler.class": LOGIN}
    return settings


@pytest.fixture(scope="module", params=[Cluster, pytest.param(KafkaCluster, marks=ONLY_LONG)], ids=["cairn", "kafka"])
def cluster(request, issuer, manual):
    urls = f"{ALLOWED_URLS}{issuer}/jwks,{issuer}/token,{manual.jwks_url}"
    started = request.param(environment={"JAVA_TOOL_OPTIONS": urls}, **PATIENT)
    started.settings.update(server_properties(issuer, manual))
    try:
        for node in started.nodes.values():
            node.start(listeners=",".join(f"{name}://{node.host}:{port}" for name, port in PORTS.items()))
        started.wait_ready()
        started.oauth = ",".join(f"{node.host}:{PORTS['OAUTH']}" for node in started.nodes.values())
        yield started
    finally:
        started.end(False)


def create_for_alice(cluster, name):
    """The ACLs come first, so a broker that knows the topic knows them too."""
    cluster.cairn("kafka-acls", "--add", "--allow-principal", "User:alice", "--producer", "--consumer", "--topic", name,
                  "--group", name)
    cluster.create(name, replicas=3, min_insync_replicas=3)
    cluster.wait_in_sync(name)


@pytest.fixture(scope="module")
def java(issuer):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("JAVA_TOOL_OPTIONS", f"{ALLOWED_URLS}{issuer}/token")
        running = Jvm()
    yield running
    running.close()


def test_the_java_client_produces_and_consumes_under_acls(cluster, issuer, java, tmp_path):
    def run(tool, *arguments, client="alice", scope="kafka", text=""):
        path = tmp_path / "client.properties"
        path.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"
                        f"sasl.oauthbearer.token.endpoint.url={issuer}/token\nsasl.login.callback.handler.class={LOGIN}\n"
                        f"sasl.jaas.config={jaas(client, scope)}\n")
        command = java.start(TOOLS[tool], "--bootstrap-server", cluster.oauth, "--command-config", path, "--topic", "java",
                             *arguments, text=text)
        return command.wait(None) + command.err

    create_for_alice(cluster, "java")
    assert "TopicAuthorizationException" in run("kafka-console-producer", "--sync", "--command-property",
                                                "enable.idempotence=false", client="bob", text="from bob\n")
    assert INVALID in run("kafka-console-producer", "--sync", scope="elsewhere", text="from elsewhere\n")
    run("kafka-console-producer", "--sync", text="from Java\n")
    assert run("kafka-console-consumer", "--group", "java", "--from-beginning", "--max-messages", 1).startswith("from Java\n")


def run_librdkafka(topic, servers, token_url, client, scope="kafka"):
    settings = {"bootstrap.servers": servers, "security.protocol": "sasl_plaintext", "sasl.mechanism": "OAUTHBEARER",
                "sasl.oauthbearer.method": "oidc", "sasl.oauthbearer.token.endpoint.url": token_url,
                "sasl.oauthbearer.client.id": client, "sasl.oauthbearer.client.secret": f"{client}-secret",
                "sasl.oauthbearer.scope": scope}
    return subprocess.run([PYTHON, os.path.join(HERE, "oauth", "client.py"), topic, *map("=".join, settings.items())],
                          env=os.environ | {"PYTHONPATH": os.path.join(BUILT, "python")}, stdout=subprocess.PIPE, text=True,
                          timeout=2 * GUARD_S, check=False).stdout


def test_librdkafka_produces_and_consumes_under_acls(cluster, issuer):
    def run(client, scope="kafka"):
        return run_librdkafka("rdkafka", cluster.oauth, f"{issuer}/token", client, scope)

    create_for_alice(cluster, "rdkafka")
    assert "TOPIC_AUTHORIZATION_FAILED" in run("bob")
    assert INVALID in run("alice", scope="elsewhere")
    assert run("alice") == "from librdkafka\n"


def test_the_acls_of_groups_hold_for_both_clients(keys, tmp_path):
    key = keys["p256"]
    with IdentityProvider(key) as provider, pytest.MonkeyPatch.context() as patch, contextlib.ExitStack() as stack:
        patch.setenv("JAVA_TOOL_OPTIONS", f"{ALLOWED_URLS}{provider.token_url},{provider.jwks_url}")
        jvm = stack.enter_context(contextlib.closing(Jvm()))
        cluster = Cluster(nodes=1, **PATIENT)
        stack.callback(cluster.end, False)
        address = start_with_groups(cluster, provider).nodes[1].host + ":9094"
        cluster.cairn("acl", "add", "Group:staff", "all", "--topic", "t", "--group", "t")
        cluster.cairn("acl", "add", "Group:guests", "all", "--topic", "t", "--deny")
        cluster.create("t")

        path = tmp_path / "client.properties"
        path.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.jaas.config={jaas('alice')}\n"
                        f"sasl.oauthbearer.token.endpoint.url={provider.token_url}\nsasl.login.callback.handler.class={LOGIN}\n")

        def java_produces():
            command = jvm.start(TOOLS["kafka-console-producer"], "--bootstrap-server", address, "--command-config", path,
                                "--topic", "t", "--sync", text="from Java\n")
            return command.wait(None) + command.err

        provider.claims = {"groups": ["staff", "guests"]}
        assert "TOPIC_AUTHORIZATION_FAILED" in run_librdkafka("t", address, provider.token_url, "alice")
        assert "TopicAuthorizationException" in java_produces()

        provider.claims = {"groups": ["staff"]}
        assert run_librdkafka("t", address, provider.token_url, "alice") == "from librdkafka\n"
        java_produces()
        assert cluster.cairn("consume", "t", "--until-end") == "from librdkafka\nfrom Java\n"


def test_signed_tokens_give_the_same_principals_and_errors(cluster, keys):
    address = cluster.nodes[1].host, PORTS["MANUAL"]
    accepted, rejected = accepted_tokens(keys), rejected_tokens(keys)
    assert {name: outcome(address, token) for name, (token, _) in (accepted | rejected).items()} == {
        name: principal for name, (_, principal) in accepted.items()} | dict.fromkeys(rejected, INVALID)
    messages = first_messages(keys["p256"].sign(claims()))
    assert {first: error_of(address, first) for first in messages} == messages


def test_unsecured_tokens_give_the_same_principals_and_errors(cluster, keys):
    address, good = (cluster.nodes[1].host, PORTS["UNSECURED"]), claims(scope=["b", "a"], iat=None)
    cases = [({}, "User:alice"), ({"sub": " a "}, "User: a "), ({"nbf": 2 ** 32}, "User:alice"), ({"exp": 1}, INVALID),
             ({"iat": good["exp"] - 1}, INVALID), ({"sub": 1}, INVALID), ({"scope": 1}, INVALID),
             ({"scope": "a b"}, '{"status":"insufficient_scope", "scope":"[a, b]"}')]
    assert [(change, outcome(address, unsecured(good | change))) for change, _ in cases] == cases
    assert outcome(address, keys["p256"].sign(good)) == INVALID
