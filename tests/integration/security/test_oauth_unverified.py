"""What OAUTHBEARER accepts without an expected audience or issuer (sasl.oauthbearer.allow.unverified.*)."""
import pytest
from support.cluster import GUARD_S
from support.identity_provider import claims
from support.oauth_nodes import OWN, configure, provider, start  # noqa: F401
from support.oauth_tools import INVALID, outcome, validator_settings

EXPECTED, ALLOW, ALICE = "sasl.oauthbearer.expected.", "sasl.oauthbearer.allow.unverified.", "User:alice"


def outcomes(node, provider, claim):  # noqa: F811
    """Of a token with a foreign value in that claim, and of one without the claim."""
    return [outcome(node.oauth, provider.keys[0].sign(claims(**{claim: value}))) for value in ("foreign", None)]


def test_a_file_without_these_configs_starts_with_warnings_and_accepts_no_more(start, provider):  # noqa: F811
    node = start(provider.jwks_url, {EXPECTED + "audience": None, EXPECTED + "issuer": None})
    assert outcomes(node, provider, "aud") == [INVALID, ALICE]
    assert outcome(node.oauth, provider.keys[0].sign(claims(aud=None, iss="foreign"))) == ALICE
    for name in "audience", "issuer":
        assert f"set {EXPECTED}{name}, or {ALLOW}{name}=true" in node.log()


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
    assert f"{EXPECTED}{name} is not set, and {ALLOW}{name} is false" in node.log()
    node.process = None  # Its exit is no crash.
