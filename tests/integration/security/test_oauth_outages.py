"""A valid token is never called invalid because its key has not arrived."""

import concurrent.futures
import http.client
import subprocess

import pytest

from support.cluster import ADMIN_PORT, CAIRN, GUARD_S, wait_for
from support.identity_provider import IdentityProvider, Key, claims, unsecured
from support.oauth_tools import INVALID, NO_VERDICT, VALIDATOR, add_listener, launch, outcome, validator_settings


@pytest.fixture
def provider():
    with IdentityProvider(Key("first")) as running:
        yield running


def start(clusters, provider):
    node = launch(clusters, validator_settings("client", provider.jwks_url) | {"admin.access": "full"})
    node.cluster.wait_ready()
    return node


def http_status(node, token):
    connection = http.client.HTTPConnection(node.host, ADMIN_PORT, timeout=GUARD_S)
    try:
        connection.request("GET", "/v1/topics", headers={"Authorization": "Bearer " + token})
        return connection.getresponse().status
    finally:
        connection.close()


def outcomes(node, token):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        status = pool.submit(http_status, node, token)
        return outcome(node.oauth, token), status.result()


@pytest.mark.parametrize("hangs", [False, True])
def test_a_node_without_its_first_keys_is_not_ready_and_gives_no_verdict(clusters, provider, hangs):
    if hangs:
        provider.running.clear()
    else:
        provider.status = 503
    node, token = start(clusters, provider), provider.keys[0].sign(claims())

    assert "oauth: listener CLIENT cannot check tokens" in node.get("/readyz", 503)
    assert outcomes(node, token) == (NO_VERDICT, 503)
    assert "cannot check a SASL login" in node.log() and "authentication failed" not in node.log()
    assert outcomes(node, unsecured(claims())) == (INVALID, 401)

    provider.status = None
    provider.running.set()
    wait_for(lambda: "oauth" not in node.get("/readyz", None), "the keys")
    assert outcomes(node, token) == ("User:alice", 200)


def test_a_new_key_gets_no_verdict_while_the_fetch_lasts(clusters, provider):
    node = start(clusters, provider)
    wait_for(lambda: "oauth" not in node.get("/readyz", None), "the keys")
    provider.running.clear()
    provider.keys.append(Key("second"))
    old, new = (key.sign(claims()) for key in provider.keys)

    assert outcomes(node, new) == (NO_VERDICT, 503)
    assert outcomes(node, old) == ("User:alice", 200)
    provider.running.set()
    assert outcomes(node, new) == ("User:alice", 200)


def test_an_added_listener_without_keys_leaves_the_node_ready(clusters, provider):
    node, token = start(clusters, provider), provider.keys[0].sign(claims())
    wait_for(lambda: "oauth" not in node.get("/readyz", None), "the keys")
    provider.status = 503

    assert add_listener(node, {"oauthbearer.sasl.server.callback.handler.class": VALIDATOR}).returncode == 0
    assert outcome(node.added, token) == NO_VERDICT
    assert "listener ADDED cannot check tokens" in node.get("/readyz")

    provider.status = None
    wait_for(lambda: outcome(node.added, token) == "User:alice", "the keys")


@pytest.mark.parametrize("from_file", [False, True])
def test_a_command_with_200_groups_in_its_token_logs_in_when_the_keys_arrive(clusters, provider, tmp_path, from_file):
    provider.status = 503
    node = start(clusters, provider)

    with IdentityProvider(*provider.keys) as issuer:
        issuer.claims = {"groups": [f"CN=Team {i},{'OU=Some Department,' * 10}DC=example,DC=com" for i in range(200)]}
        (tmp_path / "token").write_text(issuer.keys[0].sign(claims(**issuer.claims)))
        (tmp_path / "client").write_text(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"
            "sasl.oauthbearer.client.id=a\nsasl.oauthbearer.client.secret=a-secret\n"
            f"sasl.oauthbearer.token.endpoint.url={(tmp_path / 'token').as_uri() if from_file else issuer.token_url}\n")

        def run():
            return subprocess.run([CAIRN, "topic", "list", "--bootstrap-server", "%s:%d" % node.oauth, "--command-config",
                                   tmp_path / "client"], capture_output=True, text=True, timeout=GUARD_S, check=False)

        assert "lack the identity provider's keys" in run().stderr
        provider.status = None
        wait_for(lambda: "oauth" not in node.get("/readyz", None), "the keys")
        assert run().returncode == 0
