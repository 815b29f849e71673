"""Listeners that are configured for Strimzi's OAuth validator."""

import base64
import pathlib
import re
import subprocess

import pytest

from support.cluster import CAIRN, GUARD_S, ROOT, wait_for
from support.identity_provider import ISSUER, IdentityProvider
from support.oauth_tools import INVALID, NO_VERDICT, add_listener, error_of, launch, message, outcome
from support.stores import Identity, pkcs12
from support.strimzi_tools import KEYS, STRIMZI, VALIDATOR, bearer, jaas, token, verdicts

OWN = "listener.name.client.oauthbearer."
HANDLER = "sasl.server.callback.handler.class"


@pytest.fixture
def provider():
    with IdentityProvider(*KEYS.values()) as running:
        yield running


@pytest.fixture
def start(clusters, provider):
    def one_node(options, settings=(), environment=(), waits=True):
        node = launch(clusters, {"listener.name.client.sasl.enabled.mechanisms": "OAUTHBEARER,SCRAM-SHA-512",
                                 "principal.builder.class": STRIMZI + "server.OAuthKafkaPrincipalBuilder",
                                 OWN + HANDLER: VALIDATOR, OWN + "sasl.jaas.config": jaas(provider.jwks_url, options),
                                 **dict(settings)}, environment)
        if waits:
            node.cluster.wait_ready()
        return node
    return one_node


def refusal(node):
    assert node.process.wait(GUARD_S) == 1
    node.process = None
    assert "UnsecuredValidator" not in node.log() and "remove the key" not in node.log()
    return node.log()


@pytest.mark.parametrize("index", range(len(verdicts())))
def test_tokens_get_strimzis_verdicts(start, index):
    options, tokens = verdicts()[index]
    node = start(options | {"jwks.refresh.min.pause.seconds": 0})
    assert [outcome(node.oauth, each) for each, _ in tokens] == [f"User:{user}" if user else INVALID for _, user in tokens]
    assert re.search("has no effect.*oauth.config.id", node.log())


def test_a_claim_that_is_no_name_gives_no_user(start):
    node = start({"username.claim": "name", "fallback.username.claim": "sub"})
    for name in None, 1.5, " ", "x" * 1025:
        assert outcome(node.oauth, KEYS["ec"].sign(bearer() | {"name": name})) == INVALID


def test_properties_override_variables_which_override_the_jaas_config(start, provider):
    node = start({"jwks.endpoint.uri": None, "username.claim": "a", "username.prefix": "jaas-", "client.id": "broker",
                  "client.secret": "${env:SECRET}"},
                 {"config.providers": "env",
                  "config.providers.env.class": "org.apache.kafka.common.config.provider.EnvVarConfigProvider"},
                 {"OAUTH_JWKS_ENDPOINT_URI": provider.jwks_url, "OAUTH_USERNAME_CLAIM": "b", "OAUTH_USERNAME_PREFIX": "env-",
                  "KAFKA_OPTS": "-Doauth.username.claim=c", "SECRET": "hunter2", "OAUTH_SERVICE_HOST": "unrelated"})
    assert outcome(node.oauth, token(a="1", b="2", c="3")) == "User:env-3"
    assert provider.key_headers["Authorization"] == "Basic " + base64.b64encode(b"broker:hunter2").decode()
    assert "hunter2" not in node.log()


def test_keys_are_refreshed_with_the_token_of_a_file_and_expire(start, provider, tmp_path):
    path = tmp_path / "token"
    path.write_text("one\n")
    provider.status = 503
    node = start({"jwks.refresh.seconds": 1, "jwks.expiry.seconds": 2, "server.bearer.token.location": path,
                  "include.accept.header": "false", "fail.fast": "false"})
    assert "cannot check tokens" in node.get("/readyz")

    path.write_text("two\n")
    for provider.status, error in (None, None), (503, NO_VERDICT), (None, None):
        wait_for(lambda error=error: error_of(node.oauth, message(token())) == error, f"the outcome {error}")
        wait_for(lambda error=error: ("cannot check OAUTHBEARER" in node.cluster.run("doctor").stdout) == bool(error), "doctor to agree")
    assert provider.key_headers["Authorization"] == "Bearer two" and "json" not in provider.key_headers["Accept"]


def test_the_key_server_needs_a_trusted_certificate_for_its_name(start, tmp_path):
    subprocess.run([CAIRN, "certs", "dev", "--dir", tmp_path, "--host", "127.0.0.1"], check=True, stdout=subprocess.DEVNULL)
    by_file = {"ssl.truststore.type": "pem", "ssl.truststore.location": tmp_path / "ca.crt"}
    inline = {"ssl.truststore.type": "PEM",
              "ssl.truststore.certificates": (tmp_path / "ca.crt").read_text().replace("\n", r"\\n")}
    any_name = {"ssl.endpoint.identification.algorithm": ""}

    for host, options, expected in (("127.0.0.1", by_file, "User:alice"), ("127.0.0.1", any_name, NO_VERDICT),
                                    ("127.0.0.9", by_file, NO_VERDICT), ("127.0.0.9", inline | any_name, "User:alice")):
        with IdentityProvider(KEYS["ec"], tls=[tmp_path / "server.pem"], host=host) as secure:
            assert outcome(start(options | {"jwks.endpoint.uri": secure.jwks_url}).oauth, token()) == expected, options


def test_a_pkcs12_truststore_decides_on_the_key_server(start, tmp_path):
    ca, other = Identity(tmp_path, "ca"), Identity(tmp_path, "other")
    (tmp_path / "store").write_bytes(pkcs12(marked=[ca], unmarked=[other]))
    options = {"ssl.truststore.type": "PKCS12", "ssl.truststore.location": tmp_path / "store", "ssl.truststore.password": "secret"}

    for issuer, expected in (ca, "User:alice"), (other, NO_VERDICT):
        server = Identity(tmp_path, "server", issuer, extensions=["subjectAltName=IP:127.0.0.1"])
        with IdentityProvider(KEYS["ec"], tls=[server.pem]) as secure:
            node = start(options | {"jwks.endpoint.uri": secure.jwks_url}, environment={"SSL_CERT_FILE": str(other.crt)})
            assert outcome(node.oauth, token()) == expected


@pytest.mark.parametrize("options, advice", [
    ({"introspection.endpoint.uri": "x", "jwks.endpoint.uri": None}, "replace the option with oauth.jwks.endpoint.uri"),
    ({"custom.claim.check": "@.team == 'a'"}, "oauth.check.audience=true"),
    ({"check.audiance": "true"}, "did you mean oauth.check.audience?"),
    ({"check.audience": "on"}, "must be true or false"),
    ({"check.audience": "true"}, "needs oauth.client.id"),
    ({"jwks.endpoint.uri": None}, "jwks_uri"),
    ({"valid.issuer.uri": None}, "the claim iss"),
    ({"valid.issuer.uri": "", "check.issuer": "false"}, "is empty"),
    ({"tokens.not.jwt": "true"}, "issue signed JWTs"),
    ({"username.claim": "['a'][*]"}, "without wildcards"),
    ({"username.prefix": "a"}, "needs oauth.username.claim"),
    ({"fallback.username.claim": "a"}, "needs oauth.username.claim"),
    ({"jwks.refresh.seconds": 600}, "must be above"),
    ({"read.timeout.seconds": "5s"}, "whole number"),
    ({"ssl.truststore.location": "/nonexistent"}, "must be an https URL"),
    ({"server.bearer.token.location": "/nonexistent"}, "cannot read /nonexistent")])
def test_an_option_that_cannot_be_honoured_stops_the_start(start, options, advice):
    assert advice in refusal(start(options, waits=False))


@pytest.mark.parametrize("settings, environment, advice", [
    ({}, {"OAUTH_CUSTOM_CLAIM_CHECK": "@.a"}, "oauth.custom.claim.check in a variable"),
    ({}, {"KAFKA_OPTS": "-Doauth.chek.audience=true"}, "did you mean oauth.check.audience?"),
    ({"oauth.check.audience": "true"}, {}, "move it into"),
    ({OWN + "oauth.check.audience": "true"}, {}, "move it into"),
    ({OWN + HANDLER: "com.example.Validator"}, {}, VALIDATOR),
    ({"listener.name.client.plain." + HANDLER: VALIDATOR}, {}, "NAME.oauthbearer."),
    ({"listener.name.client.plain." + HANDLER: STRIMZI + "server.plain.JaasServerOauthOverPlainValidatorCallbackHandler"},
     {}, "move its clients to OAUTHBEARER"),
    ({OWN + "sasl.login.callback.handler.class": STRIMZI + "client.JaasClientOauthLoginCallbackHandler"},
     {}, "OAuthBearerLoginCallbackHandler"),
    ({"authorizer.class.name": STRIMZI + "server.authorizer.KeycloakAuthorizer"}, {}, "StandardAuthorizer")])
def test_other_classes_and_variables_stop_the_start(start, settings, environment, advice):
    assert advice in refusal(start({}, settings, environment, waits=False))


def test_a_listener_that_is_added_is_checked_as_strictly(start, provider):
    node = start({}, environment={"OAUTH_JWKS_ENDPOINT_URI": provider.jwks_url})

    def add(options):
        return add_listener(node, {"sasl.enabled.mechanisms": "OAUTHBEARER,SCRAM-SHA-512", "oauthbearer." + HANDLER: VALIDATOR,
                                   "oauthbearer.sasl.jaas.config": jaas(None, options)})

    for options, error in (({"custom.claim.check": "@.a"}, "is not supported"), ({"check.audiense": "true"}, "did you mean"),
                           ({"jwks.endpoint.uri": provider.jwks_url}, "cannot be dynamic configs"),
                           ({"server.bearer.token.location": "/nonexistent"}, "cannot be dynamic configs")):
        assert error in add(options).stderr
        change = f"{OWN}sasl.jaas.config=[{jaas(None, options)}]"
        assert error in node.cluster.run("kafka-configs", "--alter", "--broker", 1, "--add-config", change).stderr

    assert VALIDATOR in add_listener(node, {"oauthbearer." + HANDLER: "com.example.Validator"}).stderr
    assert add({"username.claim": "iss"}).returncode == 0
    assert outcome(node.added, token()) == "User:" + ISSUER


def test_the_docs_list_every_option():
    table = pathlib.Path(ROOT, "broker/base/sasl/strimzi_options.c").read_text()
    page = pathlib.Path(ROOT, "docs/secure/strimzi-oauth.md").read_text()
    names = re.findall(r'\{"(oauth\.[a-z.]+)"', table)
    assert len(names) > 50 and [name for name in names if f"`{name}" not in page] == []
