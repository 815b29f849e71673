"""SASL/OAUTHBEARER: nodes and commands against an identity provider on loopback."""

import json
import pathlib
import re
import subprocess
import time

import pytest

from support.cluster import CAIRN, GUARD_S, wait_for
from support.identity_provider import IdentityProvider, Key, claims, jwks, unsecured
from support.oauth_nodes import OWN, PORT, configure, provider, start  # noqa: F401
from support.oauth_tools import (API_VERSIONS, INVALID, LOGIN, MODULE, NO_VERDICT, PACKAGE, UNSECURED_LOGIN, UNSECURED_VALIDATOR,
                                 Login, accepted_tokens, error_of, first_messages, message, outcome, rejected_tokens, signing_keys,
                                 validator_settings)

HANDLER, JWKS_URL = OWN + "sasl.server.callback.handler.class", "sasl.oauthbearer.jwks.endpoint.url"
TOKEN_URL = "sasl.oauthbearer.token.endpoint.url"


def command(node, *lines, arguments=("topic", "list"), text=None):
    path = pathlib.Path(node.directory, "client.properties")
    path.write_text("\n".join(("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER", *lines)))
    return subprocess.run([CAIRN, *arguments, "--bootstrap-server", f"{node.host}:{PORT}", "--command-config", path],
                          capture_output=True, text=True, input=text, timeout=GUARD_S, check=False)


def credentials(provider, client="alice", options=""):  # noqa: F811
    return (f"{TOKEN_URL}={provider.token_url}", f"sasl.login.callback.handler.class={LOGIN}",
            f'sasl.jaas.config={MODULE} clientId="{client}" clientSecret="{client}-secret" {options};')


def test_tokens_give_principals_or_are_rejected_for_a_logged_reason(start, provider):  # noqa: F811
    keys = signing_keys() | {"rs256": Key("rs256", 2048, alg="RS256")}
    provider.keys = list(keys.values())
    node = start(provider.jwks_url, {"audit.log.enable": "true", "audit.log.max.rate": 10000})
    for name, (token, principal) in accepted_tokens(keys).items():
        assert outcome(node.oauth, token) == principal, name
    rejected = rejected_tokens(keys) | {
        "oversized": (keys["p256"].sign(claims(pad="x" * 50000)), "the limit is 65536"),
        "long principal": (keys["p256"].sign(claims(sub="x" * 1025)), "too long for a principal"),
        "another algorithm": (keys["rs256"].sign(claims(), alg="PS256"), "for another algorithm"),
        "control characters": (keys["p256"].sign(claims(), kid="a\n\x1b[2J"), "x1b[2J' is not in the JWKS")}
    for name, (token, reason) in rejected.items():
        logged = len(node.log())
        assert outcome(node.oauth, token) == INVALID, name
        assert reason in node.log()[logged:], name
    for first_message, error in first_messages(keys["p256"].sign(claims())).items():
        assert error_of(node.oauth, first_message) == error, first_message
    assert "eyJ" not in node.log() and "\x1b" not in node.log()


def test_claim_names_skew_and_a_listener_without_an_audience(start, provider):  # noqa: F811
    node = start(provider.jwks_url, {OWN + "sasl.oauthbearer.sub.claim.name": "email", "sasl.oauthbearer.expected.audience": None,
                                     "listener.name.client.sasl.oauthbearer.clock.skew.seconds": 0,
                                     "sasl.oauthbearer.scope.claim.name": "scp", "sasl.oauthbearer.expected.issuer": None,
                                     "sasl.oauthbearer.allow.unverified.issuer": "true",
                                     HANDLER: PACKAGE + "secured.OAuthBearerValidatorCallbackHandler"}, 'typo="x"')
    sign, good = provider.keys[0].sign, {"email": "a@b", "aud": None, "iss": "any", "scope": ""}
    assert outcome(node.oauth, sign(claims(**good))) == "User:a@b"
    for change in {"aud": "kafka"}, {"email": None}, {"scp": ""}, {"nbf": time.time() + 20}:
        assert outcome(node.oauth, sign(claims(**good | change))) == INVALID, change
    assert re.findall(r"has no effect.*", node.log()) == ['has no effect" option=typo']


def test_a_new_key_works_at_once_and_unknown_key_ids_cause_few_requests(start, provider):  # noqa: F811
    node = start(provider.jwks_url)
    assert outcome(node.oauth, provider.keys[0].sign(claims())) == "User:alice"
    old, provider.keys = provider.keys[0], [Key("second")]
    began = time.monotonic()
    assert outcome(node.oauth, provider.keys[0].sign(claims())) == "User:alice"
    assert outcome(node.oauth, old.sign(claims())) == INVALID
    for i in range(100):
        assert outcome(node.oauth, old.sign(claims(), kid=f"guess-{i}")) == INVALID
    assert provider.key_requests <= 2 + (time.monotonic() - began) // 10


def test_a_key_server_that_is_down_stops_nothing(start, provider):  # noqa: F811
    provider.status = 503
    node = start(provider.jwks_url, {"sasl.oauthbearer.jwks.endpoint.refresh.ms": 50,
                                     "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": 50})
    token = provider.keys[0].sign(claims())
    assert outcome(node.oauth, token) == NO_VERDICT
    assert re.search("cannot fetch the JWKS.*HTTP status 503", node.log())
    provider.status = None
    wait_for(lambda: outcome(node.oauth, token) == "User:alice", "the keys")
    with Login(node.oauth, message(token)) as session:
        provider.status, seen = 500, provider.key_requests
        wait_for(lambda: provider.key_requests > seen + 2, "failed refreshes")
        assert outcome(node.oauth, token) == "User:alice"
        provider.running.clear()
        assert outcome(node.oauth, token) == "User:alice"
        assert outcome(node.oauth, Key("unknown").sign(claims())) == NO_VERDICT
        assert session.request(API_VERSIONS)
    assert node.stop() == 0


def test_a_session_ends_with_its_token(start, provider):  # noqa: F811
    node = start(provider.jwks_url)
    with Login(node.oauth, message(provider.keys[0].sign(claims(exp=int(time.time()) + 600)))) as session:
        assert 600000 - 1000 * GUARD_S < session.session_ms <= 600000
    with Login(node.oauth, message(provider.keys[0].sign(claims(exp=int(time.time()) + 1)))) as session:
        assert session.error is None
        wait_for(lambda: session.request(API_VERSIONS) is None, "the end of the session")


def test_keys_and_tokens_from_files_need_no_libcurl(start, tmp_path):  # noqa: F811
    old, new, keys, token = Key("old"), Key("new"), tmp_path / "jwks.json", tmp_path / "token"
    keys.write_text(json.dumps(jwks(old), indent=2), encoding="utf-8-sig", newline="\r\n")
    node = start(keys.as_uri())
    token.write_text(old.sign(claims()) + "\r\n", encoding="utf-16")
    assert command(node, f"{TOKEN_URL}=file:{token}").returncode == 0
    keys.write_text(json.dumps(jwks(new)))
    wait_for(lambda: error_of(node.oauth, message(old.sign(claims()))) == INVALID, "the old key to be withdrawn")
    assert outcome(node.oauth, new.sign(claims())) == "User:alice"
    assert INVALID in command(node, f"{TOKEN_URL}=file:{token}").stderr
    token.write_text(new.sign(claims(iat=1, exp=2)))
    assert "the token has expired" in command(node, f"{TOKEN_URL}=file:{token}").stderr
    assert "curl" not in pathlib.Path(f"/proc/{node.process.pid}/maps").read_text()


def test_a_node_without_these_mechanisms_maps_no_curl_or_kerberos_library(clusters, start, provider):  # noqa: F811
    def libraries(node):
        return set(re.findall(r"lib(curl|krb5|gssapi)", pathlib.Path(f"/proc/{node.process.pid}/maps").read_text()))

    assert libraries(clusters(nodes=1).nodes[1]) == set()
    assert libraries(start(provider.jwks_url, {"sasl.enabled.mechanisms": "SCRAM-SHA-512,GSSAPI"})) == set()
    assert "curl" in libraries(start(provider.jwks_url))


def test_https_with_the_stores_of_the_jaas_config(start, tmp_path):  # noqa: F811
    subprocess.run([CAIRN, "certs", "dev", "--dir", tmp_path, "--user", "alice", "--host", "127.0.0.1"], check=True,
                   stdout=subprocess.DEVNULL)
    trust, identity = f'ssl.truststore.location="{tmp_path}/ca.crt" ', f'ssl.keystore.location="{tmp_path}/alice.pem" '
    with IdentityProvider(Key("first"), tls=[tmp_path / "server.pem"], client_ca=tmp_path / "ca.crt") as provider:  # noqa: F811
        node = start(provider.jwks_url, options=trust + identity)
        assert command(node, *credentials(provider, options=trust + identity)).returncode == 0
        untrusted = command(node, *credentials(provider, options=identity))
        assert untrusted.returncode == 1 and "in the option ssl.truststore.location" in untrusted.stderr
        assert command(node, *credentials(provider, options=trust), "sasl.login.retry.backoff.max.ms=0").returncode == 1
        assert len(provider.token_requests) == 1


def test_commands_log_in_with_javas_and_librdkafkas_configs(start, provider):  # noqa: F811
    node = start(provider.jwks_url)
    url, prefix = f"{TOKEN_URL}={provider.token_url}", "sasl.oauthbearer.client."
    for lines, request in (
            (credentials(provider, options='scope="a b" extension_cluster="x"'), ("alice", "&scope=a b")),
            ((url, prefix + "credentials.client.id=b c", prefix + "credentials.client.secret=b c-secret",
              "sasl.oauthbearer.scope=a/b", "sasl.oauthbearer.header.urlencode=true"), ("b+c", "&scope=a%2Fb")),
            ((url, "sasl.oauthbearer.method=oidc", prefix + "id=carol", prefix + "secret=carol-secret",
              "sasl.oauthbearer.extensions=a=1,b=2"), ("carol", ""))):
        provider.token_requests.clear()
        done = command(node, *lines)
        assert (done.returncode, done.stderr) == (0, "")
        assert provider.token_requests == [(request[0], request[0] + "-secret", "grant_type=client_credentials" + request[1])]
    for lines, error in (
            ((url, prefix + "id=carol", prefix + "secret=hunter2"), "HTTP status 401, error 'invalid_client'"),
            ((url,), "needs a client id and secret"), ((), f"{TOKEN_URL} is not set"),
            ((f"{TOKEN_URL}=ftp://127.0.0.1/", *credentials(provider)[1:]), "it must be https://"),
            ((*credentials(provider), "sasl.login.callback.handler.class=a.B"), "a class that Cairn does not have"),
            (credentials(provider, options='extension_auth="x"'), "SASL extension")):
        done = command(node, *lines)
        assert done.returncode == 1 and error in done.stderr and "hunter2" not in done.stderr
    provider.status = 503
    provider.token_requests.clear()
    done = command(node, *credentials(provider), "sasl.login.retry.backoff.ms=10", "sasl.login.retry.backoff.max.ms=100")
    assert "HTTP status 503" in done.stderr and len(provider.token_requests) > 1


def test_nodes_log_in_to_each_other_and_renew_their_tokens(clusters, provider):  # noqa: F811
    provider.lifetime = 3
    settings = validator_settings("client", provider.jwks_url) | validator_settings("controller", provider.jwks_url) | {
        "listener.security.protocol.map": "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,CLIENT:SASL_PLAINTEXT",
        "inter.broker.listener.name": "CLIENT", "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER",
        "sasl.mechanism.controller.protocol": "OAUTHBEARER", TOKEN_URL: provider.token_url, "num.io.threads": 3,
        "sasl.login.refresh.window.factor": 0.5, "sasl.oauthbearer.client.credentials.client.id": "node",
        OWN + "sasl.oauthbearer.client.credentials.client.secret": "node-secret",
        "sasl.oauthbearer.client.credentials.client.secret": "node-secret", "min.insync.replicas": 3,
        "broker.hang.timeout.ms": 0}
    cluster = configure(clusters, settings, nodes=3)
    cluster.wait_ready()
    cluster.create("a", partitions=3)
    provider.keys.insert(0, Key("second"))
    until, sent = time.monotonic() + provider.lifetime, 0
    while time.monotonic() < until:  # Until every token of the first key has expired.
        cluster.cairn("produce", "a", text="record\n")
        sent += 1
    cluster.cairn("produce", "a", text="record\n")
    assert sum(row["latest"] for row in cluster.ask("topic", "offsets", "a")) == sent + 1
    cluster.wait_in_sync("a")
    shown = cluster.cairn("kafka-configs", "--describe", "--all", "--broker", 1)
    assert "node-secret" not in shown + cluster.nodes[1].log()


def test_unsecured_tokens_work_only_by_the_validators_name(start, provider):  # noqa: F811
    node = start(None, {HANDLER: UNSECURED_VALIDATOR}, 'unsecuredValidatorRequiredScope="a b"')
    assert re.search("level=warn.*any client can log in as any user", node.log())
    assert outcome(node.oauth, unsecured(claims(scope=["b", "a"]))) == "User:alice"
    assert outcome(node.oauth, unsecured(claims(scope="a"))) == '{"status":"insufficient_scope", "scope":"[a, b]"}'
    assert outcome(node.oauth, unsecured(claims(scope=["a", "b"], iat=1, exp=2))) == INVALID
    assert outcome(node.oauth, provider.keys[0].sign(claims(scope=["a", "b"]))) == INVALID
    done = command(node, f"sasl.login.callback.handler.class={UNSECURED_LOGIN}",
                   f'sasl.jaas.config={MODULE} unsecuredLoginStringClaim_sub="bob" unsecuredLoginListClaim_scope="|a|b" '
                   'unsecuredLoginNumberClaim_n="1.5" unsecuredLoginLifetimeSeconds="600";')
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize("changes, error", [
    ({HANDLER: None}, "is not set, and Kafka's default lets any client log in"),
    ({JWKS_URL: None}, f"{JWKS_URL} is not set"),
    ({JWKS_URL: "idp/jwks"}, "it must be https://"),
    ({JWKS_URL: "file:///nonexistent"}, "cannot read /nonexistent"),
    ({JWKS_URL: "file:///dev/null"}, "the JWKS is not JSON"),
    ({JWKS_URL: "file://jwks.json"}, "absolute path"),
    ({"sasl.oauthbearer.jwt.validator.class": PACKAGE + "ClientJwtValidator"}, "validator.class must be"),
    ({"sasl.oauthbearer.jwks.endpoint.refresh.ms": 0}, "must be positive"),
    ({JWKS_URL: "file:///other"}, "file:///other is not in -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls")])
def test_a_listener_that_cannot_check_tokens_stops_the_start(clusters, provider, changes, error):  # noqa: F811
    allowed = f"{provider.jwks_url},idp/jwks,file:///nonexistent,file:///dev/null,file://jwks.json"
    node = configure(clusters, validator_settings("client", provider.jwks_url) | changes,
                     environment={"KAFKA_OPTS": f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={allowed}"}).nodes[1]
    assert node.process.wait(GUARD_S) == 1
    node.process = None  # It has not crashed.
    assert error in node.log()


def test_no_url_or_file_can_be_set_over_the_network(start, provider):  # noqa: F811
    node = start(provider.jwks_url)
    with IdentityProvider(Key("first")) as other:
        changes = [f"{prefix}{key}={other.jwks_url}" for prefix in ("", "listener.name.client.", OWN, "listener.name.new.")
                   for key in (JWKS_URL, TOKEN_URL)]
        changes += [f"{OWN}sasl.oauthbearer.assertion.file=/token", f"{HANDLER}={UNSECURED_VALIDATOR}",
                    f'{OWN}sasl.jaas.config=[{MODULE} ssl.truststore.location="/ca.crt";]']
        for change in changes:
            done = node.cluster.run("kafka-configs", "--alter", "--broker", 1, "--add-config", change)
            assert done.returncode == 1 and re.search("cannot be dynamic configs|Cannot update these", done.stderr), change
        assert outcome(node.oauth, other.keys[0].sign(claims())) == INVALID
        assert other.key_requests == 0
