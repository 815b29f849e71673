"""What OAUTHBEARER accepts without an expected audience or issuer (sasl.oauthbearer.allow.unverified.*)."""
import pytest
from support.cluster import GUARD_S
from support.identity_provider import claims
from support.listener_tools import MAP, alter, is_open, listeners, protocols
from support.oauth_nodes import OWN, configure, provider, start  # noqa: F401
from support.oauth_tools import INVALID, outcome, validator_settings

EXPECTED, ALLOW, ALICE = "sasl.oauthbearer.expected.", "sasl.oauthbearer.allow.unverified.", "User:alice"


def outcomes(node, provider, claim):  # noqa: F811
    """Of a token with a foreign value in that claim, and of one without the claim."""
    return [outcome(node.oauth, provider.keys[0].sign(claims(**{claim: value}))) for value in ("foreign", None)]


def test_without_an_audience_only_tokens_without_one_are_accepted(start, provider):  # noqa: F811
    node = start(provider.jwks_url, {EXPECTED + "audience": None})
    assert outcomes(node, provider, "aud") == [INVALID, ALICE]
    assert f"set {EXPECTED}audience, or {ALLOW}audience=true" in node.log()


@pytest.mark.parametrize("issuer, mechanisms", [(None, "OAUTHBEARER"), ("", "OAUTHBEARER"), (None, "OAUTHBEARER,SCRAM-SHA-512")])
def test_without_an_issuer_a_node_does_not_start(clusters, provider, issuer, mechanisms):  # noqa: F811
    changes = {EXPECTED + "issuer": issuer, "sasl.enabled.mechanisms": mechanisms}
    node = configure(clusters, validator_settings("client", provider.jwks_url) | changes).nodes[1]
    assert node.process.wait(GUARD_S) != 0
    assert f"{EXPECTED}issuer is not set" in node.log() and f"{ALLOW}issuer=true" in node.log()
    node.process = None  # Its exit is no crash.


def test_without_an_issuer_no_listener_is_added(clusters, provider):  # noqa: F811
    node = clusters(nodes=1, sasl_oauthbearer_jwks_endpoint_url=provider.jwks_url).nodes[1]
    own = {key: value for key, value in validator_settings("new", provider.jwks_url).items() if key.startswith("listener.")}
    added = {"listeners": listeners(node, NEW=9096), MAP: protocols(NEW="SASL_PLAINTEXT"), **own,
             "listener.name.new.sasl.enabled.mechanisms": "OAUTHBEARER"}
    assert f"{EXPECTED}issuer is not set" in alter(node, added)[1] and not is_open(node, 9096)


@pytest.mark.parametrize("name, claim, other", [("audience", "aud", "iss"), ("issuer", "iss", "aud")])
def test_true_lifts_the_check_of_one_claim_if_nothing_is_expected(start, provider, name, claim, other):  # noqa: F811
    node = start(provider.jwks_url, {EXPECTED + name: None, ALLOW + "audience": "true", OWN + ALLOW + "issuer": "true"})
    assert outcomes(node, provider, claim) == [ALICE, ALICE]
    assert outcomes(node, provider, other) == [INVALID, INVALID]
    assert f"any {name}" in node.log() and "has no expected" not in node.log()


@pytest.mark.parametrize("name", ["audience", "issuer"])
def test_false_stops_the_start_if_nothing_is_expected(clusters, start, provider, name):  # noqa: F811
    assert "OAUTHBEARER accepts" not in start(provider.jwks_url, {ALLOW + name: "false"}).log()

    changes = {EXPECTED + name: None, ALLOW + name: "true", "listener.name.client." + ALLOW + name: "false"}
    node = configure(clusters, validator_settings("client", provider.jwks_url) | changes).nodes[1]
    assert node.process.wait(GUARD_S) != 0
    assert f"{EXPECTED}{name} is not set" in node.log()
    node.process = None  # Its exit is no crash.
