"""Logins by OpenID Connect, at a provider whose answers can be wrong. tests/console has the browser's part."""
from __future__ import annotations

import concurrent.futures
import hashlib
import hmac
import pathlib
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from support.cluster import CONTROLLER_PORT, GUARD_S, Cluster, Node, wait_for
from support.http_api import Api, Response
from support.http_audit import audit_lines
from support.identity_provider import Key, encode, unsecured
from support.oauth_tools import validator_settings
from support.oidc_provider import CLIENT_ID, CLIENT_SECRET, OidcProvider, parameters
from support.tls import Certificates

START, FINISH = "/v1/session/oidc/start", "/v1/session/oidc/finish"
URL = "https://ops.example.com/kafka"
Clusters = Callable[..., Cluster]


def settings(issuer: str, **changes: Any) -> dict[str, Any]:
    merged = {"admin.access": "full", "admin.advertised.url": URL, "admin.oidc.issuer": issuer, "admin.oidc.client.id": CLIENT_ID,
              "admin.oidc.client.secret": CLIENT_SECRET, "admin.oidc.groups.claim.name": "groups", "audit.log.enable": "true",
              "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "num.io.threads": 2,
              "super.users": "User:ANONYMOUS;User:admin", "connection.failed.authentication.delay.ms": 0,
              "connection.failed.authentication.max.rate": 10000} | {name.replace("_", "."): value for name, value in changes.items()}
    return {name: value for name, value in merged.items() if value is not None}


def wait_for_discovery(node: Node) -> Node:
    node.cluster.wait_ready()
    wait_for(lambda: Api(node).request("POST", START).status == 200, "the discovery document")
    wait_for(lambda: Api(node).request("GET", "/v1/topics", headers={"Authorization": "Bearer cairn2."}).status == 401, "the metadata")
    return node


def start(clusters: Clusters, provider: OidcProvider, **changes: Any) -> Node:
    return wait_for_discovery(clusters(nodes=1, **settings(provider.issuer, **changes)).nodes[1])


def authorize(node: Node, provider: OidcProvider, **changes: Any) -> dict[str, str]:
    """What the page has when it returns from the provider."""
    begun = Api(node).post(START)
    return {"code": provider.authorize(begun["url"], **changes), "verifier": begun["verifier"], "iss": provider.issuer}


def log_in(node: Node, provider: OidcProvider, **changes: Any) -> Response:
    return Api(node).request("POST", FINISH, authorize(node, provider, **changes))


def client(node: Node, response: Response) -> Api:
    assert response.status == 200, response.body
    return Api(node, "Bearer " + response.json["token"])


def refusal(response: Response) -> str:
    assert (response.status, response.code) == (401, "AUTHENTICATION_FAILED"), response.body
    return str(response.json["error"]["message"])


def topics(api: Api) -> list[str]:
    return [topic["name"] for topic in api.get("/v1/topics")["topics"]]


@pytest.fixture
def provider() -> Iterator[OidcProvider]:
    with OidcProvider() as running:
        yield running


@pytest.fixture(scope="module")
def pair() -> Iterator[tuple[Node, Node, OidcProvider]]:
    with OidcProvider() as running:
        cluster = Cluster(nodes=2, **settings(running.issuer))
        try:
            one, two = cluster.start().nodes.values()
            yield wait_for_discovery(one), wait_for_discovery(two), running
        finally:
            cluster.close()


Pair = tuple[Node, Node, OidcProvider]


def test_a_login_is_required_and_begins_with_fresh_secrets(pair: Pair) -> None:
    node, _, provider = pair
    assert Api(node).get("/v1/session")["methods"] == ["oidc"]
    assert "single sign-on" in Api(node).get("/v1/topics", 401)["error"]["message"]

    begun, other = (Api(node).request("POST", START, headers={"X-Forwarded-Host": "other.example"}).json for _ in range(2))
    endpoint, _, query = begun["url"].partition("?")
    request = parameters(query)
    assert endpoint == f"{provider.issuer}/authorize"
    assert request == {"tenant": "1", "response_type": "code", "client_id": CLIENT_ID, "redirect_uri": URL + "/", "state": begun["state"],
                       "scope": "openid profile email", "code_challenge_method": "S256", "nonce": request["nonce"],
                       "code_challenge": encode(hashlib.sha256(begun["verifier"].encode()).digest())}
    assert len({begun["state"], begun["verifier"], other["state"], other["verifier"], request["nonce"], request["code_challenge"]}) == 6


def test_a_login_ends_on_another_node_and_has_only_its_own_groups(pair: Pair) -> None:
    one, two, provider = pair
    for topic in ("orders", "payroll"):
        one.cluster.create(topic)
    one.cluster.cairn("kafka-acls", "--add", "--deny-principal", "Group:guests", "--operation", "All", "--topic", "payroll")
    one.cluster.cairn("kafka-acls", "--add", "--allow-principal", "Group:staff", "--operation", "Describe", "--topic", "*")

    response = Api(two).request("POST", FINISH, authorize(one, provider, groups=["staff", "guests"]))
    assert (response.json["principal"], response.json["groups"]) == ("User:oidc:alice", ["staff", "guests"])
    assert abs(response.json["expiresMs"] / 1000 - time.time() - 3600) < GUARD_S
    assert parameters(response.json["logoutUrl"].partition("?")[2]).keys() == {"client_id", "post_logout_redirect_uri", "id_token_hint"}
    wait_for(lambda: topics(client(one, response)) == ["orders"], "the ACLs")

    assert topics(client(one, log_in(one, provider, groups="staff"))) == ["orders", "payroll"]
    assert topics(client(one, log_in(one, provider, user_info={"sub": "alice", "groups": ["staff", "guests"]}))) == ["orders"]
    assert topics(client(one, log_in(one, provider, sub="admin"))) == []


def with_hmac(payload: Any) -> str:
    signed = f"{encode({'alg': 'HS256', 'kid': 'first'})}.{encode(payload)}"
    return f"{signed}.{encode(hmac.digest(CLIENT_SECRET.encode(), signed.encode(), hashlib.sha256))}"


WRONG = {
    "nonce": ({"nonce": "another"}, "nonce does not belong"),
    "no nonce": ({"nonce": None}, "nonce does not belong"),
    "issuer": ({"iss": "https://other.example"}, "issuer (iss) is not"),
    "audience": ({"aud": "kafka"}, "audience (aud) is not"),
    "two audiences": ({"aud": [CLIENT_ID, "kafka"], "azp": CLIENT_ID}, "audience (aud) is not"),
    "authorized party": ({"azp": "kafka"}, "party (azp) is not"),
    "expired": ({"iat": 1, "exp": 2}, "the token expired"),
    "no subject": ({"sub": None}, "'sub' must name"),
    "HMAC": ({"sign": with_hmac}, "algorithm 'HS256' is not accepted"),
    "no algorithm": ({"sign": unsecured}, "algorithm 'none' is not accepted"),
    "signature": ({"sign": Key("first").sign}, "signature is invalid"),
    "unknown key": ({"sign": Key("unknown").sign}, "key 'unknown' is not in the JWKS"),
    "overage": ({"_claim_names": {"groups": "src1"}, "user_info": {"sub": "alice", "groups": []}}, "overage marker"),
    "overage without UserInfo": ({"hasgroups": True, "user_info": {}}, "overage marker"),
    "257 groups": ({"groups": [str(n) for n in range(257)]}, "more than 256 groups"),
    "257 groups in UserInfo": ({"user_info": {"sub": "alice", "groups": [str(n) for n in range(257)]}}, "more than 256 groups"),
    "type of groups": ({"groups": {"staff": True}}, "not a string or an array"),
    "subject of UserInfo": ({"user_info": {"sub": "bob", "groups": ["staff"]}}, "another subject"),
}


@pytest.mark.parametrize("case", WRONG)
def test_a_wrong_token_fails_with_its_reason(pair: Pair, case: str) -> None:
    node, _, provider = pair
    changes, reason = WRONG[case]
    assert reason in refusal(log_in(node, provider, **changes))


def test_a_code_counts_once_and_no_secret_is_logged(pair: Pair) -> None:
    one, two, provider = pair
    body = authorize(one, provider, groups=[])
    tokens = provider.codes[body["code"]][1]
    session = Api(one).post(FINISH, body)

    assert "invalid_grant" in refusal(Api(two).request("POST", FINISH, body))
    wait_for(lambda: any("invalid_grant" in str(line) and "OIDC" in str(line) for line in audit_lines(two)), "the audit line")
    log = one.log() + two.log()
    assert [secret for secret in (body["code"], body["verifier"], CLIENT_SECRET, session["token"], *tokens.values()) if secret in log] == []


def test_a_code_of_another_login_fails_also_without_pkce(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    node, _, provider = pair
    monkeypatch.setattr(provider, "checks_pkce", False)
    body = authorize(node, provider) | {"verifier": Api(node).post(START)["verifier"]}
    assert "nonce does not belong" in refusal(Api(node).request("POST", FINISH, body))


def test_a_response_of_another_issuer_is_not_redeemed(pair: Pair) -> None:
    node, _, provider = pair
    body = authorize(node, provider)
    for issuer, reason in (("https://other.example", "issuer (iss) is not"), (None, "names no issuer")):
        assert reason in refusal(Api(node).request("POST", FINISH, body | {"iss": issuer}))
    assert body["code"] in provider.codes


def test_malformed_requests_are_rejected(pair: Pair) -> None:
    api, good = Api(pair[0]), {"code": "c", "verifier": "v" * 43}
    for body in (None, [], good | {"code": ""}, good | {"code": "c" * 20000}, good | {"verifier": "v"}, good | {"iss": 1}, good | {"x": "y"}):
        api.post(FINISH, body, 400)
    api.get(START, 405)
    assert api.request("POST", START, headers={"Origin": "https://other.example"}).code == "CROSS_SITE_REQUEST"


def test_a_login_does_not_go_on_without_its_groups(pair: Pair) -> None:
    node, _, provider = pair
    assert log_in(node, provider, user_info={}).code == "IDENTITY_PROVIDER_UNAVAILABLE"
    assert log_in(node, provider, user_info={}, groups=[], aud=[CLIENT_ID]).status == 200


def test_a_new_key_is_fetched(pair: Pair) -> None:
    node, _, provider = pair
    provider.keys.append(Key("second"))
    assert log_in(node, provider, sign=provider.keys[-1].sign).status == 200


def test_required_claims_and_a_verified_email(clusters: Clusters, provider: OidcProvider) -> None:
    provider.secret = None
    node = start(clusters, provider, admin_oidc_sub_claim_name="email", admin_oidc_principal_prefix="", admin_oidc_client_secret=None,
                 admin_oidc_required_claims="hd=example.com,groups=ops", authorizer_class_name=None)
    good = {"email": "a@example.com", "email_verified": True, "hd": "example.com", "groups": ["dev", "ops"]}

    assert log_in(node, provider, **good).json["principal"] == "User:a@example.com"
    assert log_in(node, provider, user_info={"sub": "alice"} | good).json["principal"] == "User:a@example.com"
    for changes, reason in (({"hd": "example.org"}, "claim 'hd' lacks"), ({"hd": None}, "claim 'hd' lacks"),
                            ({"groups": ["dev"]}, "claim 'groups' lacks"), ({"email": None}, "claim 'email' is missing"),
                            ({"email_verified": False}, "not verified"),
                            ({"email_verified": None, "user_info": {"sub": "alice", "email_verified": True}}, "not verified")):
        assert reason in refusal(log_in(node, provider, **good | changes))


def test_a_session_ends_with_its_time_or_its_client(clusters: Clusters, provider: OidcProvider) -> None:
    provider.document["token_endpoint_auth_methods_supported"] = ["client_secret_post"]
    node = start(clusters, provider)
    api = client(node, log_in(node, provider))
    assert provider.token_requests[-1]["client_secret"] == CLIENT_SECRET

    node.stop()
    wait_for_discovery(node.start(admin_oidc_client_id="another"))
    api.get("/v1/topics", 401)
    assert "check admin.oidc.client.id" in refusal(log_in(node, provider))

    node.stop()
    wait_for_discovery(node.start(admin_oidc_session_timeout_ms=2000))
    brief = client(node, log_in(node, provider))
    wait_for(lambda: brief.request("GET", "/v1/topics").status == 401, "the session to end")


def test_a_node_that_loses_a_line_does_not_let_more_in(clusters: Clusters, provider: OidcProvider) -> None:
    node = start(clusters, provider, admin_oidc_required_claims="hd=example.com", admin_oidc_scope="openid groups")
    node.stop()
    whole = node.cluster.settings
    block = [name for name in whole if name.startswith("admin.oidc.")]

    for lost in (block, ["admin.oidc.groups.claim.name"], ["admin.oidc.required.claims"], ["admin.oidc.scope"]):
        node.cluster.settings = {name: value for name, value in whole.items() if name not in lost}
        done = subprocess.run(node.configure(), capture_output=True, text=True, timeout=GUARD_S, check=False)
        assert done.returncode == 1 and f"the listener ADMIN has no {lost[0]}" in done.stderr

    node.cluster.settings = whole
    wait_for_discovery(node.start(admin_oidc_required_claims="none", admin_oidc_groups_claim_name="none"))
    assert log_in(node, provider, groups=["ops"]).json["groups"] == []

    node.stop()
    node.cluster.settings = {name: value for name, value in whole.items() if name not in block}
    node.start(admin_oidc_issuer="none").cluster.wait_ready()
    wait_for(lambda: Api(node).request("GET", "/v1/topics").status == 200, "the console without a login")


def test_a_node_with_another_claim_is_reported_and_its_sessions_count_nowhere_else(clusters: Clusters, provider: OidcProvider) -> None:
    cluster = clusters(nodes=3, **settings(provider.issuer))
    one, _, three = cluster.nodes.values()
    three.stop()
    wait_for_discovery(three.start(admin_oidc_groups_claim_name="group"))

    without_groups = log_in(three, provider, groups=["ops"])
    client(wait_for_discovery(one), without_groups).get("/v1/topics", 401)
    wait_for(lambda: "admin.oidc.groups.claim.name differs between nodes" in cluster.run("doctor").stdout, "the finding")

    cluster.cairn("acl", "add", "Group:ops", "all", "--topic", "*", "--deny")
    wait_for(lambda: client(three, without_groups).request("GET", "/v1/topics").status == 503, "the end of the session")
    assert "admin.oidc.groups.claim.name differs" in Api(three).post(START, status=503)["error"]["message"]
    assert log_in(one, provider, groups=["ops"]).status == 200

    three.stop()
    wait_for_discovery(three.start())
    client(three, without_groups).get("/v1/topics", 401)
    wait_for(lambda: cluster.run("doctor").returncode == 0, "a healthy cluster")


@pytest.mark.parametrize(("config", "value"), [("scope", "openid"), ("principal.prefix", "sso:"), ("sub.claim.name", "name"),
                                               ("required.claims", "hd=example.com")])
def test_in_a_rolling_change_of_a_claim_most_nodes_decide(clusters: Clusters, provider: OidcProvider, config: str, value: str) -> None:
    cluster = clusters(nodes=3, **settings(provider.issuer))
    cluster.settings["admin.oidc." + config] = value

    for node, expected in zip(cluster.nodes.values(), ([503, 200, 200], [200, 200, 503], [200, 200, 200]), strict=True):
        node.stop()
        node.start().cluster.wait_ready()
        wait_for(lambda expected=expected: [Api(each).request("POST", START).status for each in cluster.nodes.values()] == expected,
                 f"the statuses {expected}")


def test_an_outage_ends_no_session_and_stops_no_node(clusters: Clusters, provider: OidcProvider) -> None:
    node = start(clusters, provider)
    api = client(node, log_in(node, provider))

    provider.status = 503
    assert log_in(node, provider).code == "IDENTITY_PROVIDER_UNAVAILABLE"
    api.get("/v1/topics")

    assert node.stop() == 0
    node.start().cluster.wait_ready()
    wait_for(lambda: node.get("/readyz", None).startswith("ok"), "readiness")
    api.get("/v1/topics")
    assert Api(node).request("POST", START).code == "IDENTITY_PROVIDER_UNAVAILABLE"

    provider.status = None
    wait_for_discovery(node)
    wait_for(lambda: log_in(node, provider).status == 200, "the keys")

    provider.running.clear()
    asked = len(provider.token_requests)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        hanging = pool.submit(log_in, node, provider)
        wait_for(lambda: len(provider.token_requests) > asked, "the token request")
        api.get("/v1/topics")
        node.get("/readyz")

        assert node.stop() == 0
        assert hanging.exception() or hanging.result().status == 503


@pytest.mark.parametrize(("member", "value", "reason"), [
    ("issuer", "https://other.example", "must be exactly that"), ("token_endpoint", "file:///token", "token_endpoint is missing, or is no https")])
def test_a_wrong_discovery_document_is_not_used(clusters: Clusters, provider: OidcProvider, member: str, value: str, reason: str) -> None:
    provider.document[member] = value
    node = clusters(nodes=1, **settings(provider.issuer)).nodes[1]

    wait_for(lambda: reason in node.log(), "the warning")
    assert "does not fit admin.oidc.issuer" in Api(node).post(START, status=503)["error"]["message"]


def test_the_provider_is_trusted_by_its_own_truststore(clusters: Clusters, tmp_path: pathlib.Path) -> None:
    cluster = clusters(nodes=1, start=False)
    node, certificates = cluster.nodes[1], Certificates(tmp_path, cluster)

    with OidcProvider(tls=(certificates["server.pem"],), host=node.host) as secure:
        cluster.settings.update(settings(secure.issuer))
        node.start()
        wait_for(lambda: "admin.oidc.ssl.truststore.location" in node.log(), "the advice")

        node.stop()
        wait_for_discovery(node.start(admin_oidc_ssl_truststore_location=certificates["ca.crt"]))
        assert log_in(node, secure).status == 200


def test_empty_required_claims_get_a_warning(clusters: Clusters, provider: OidcProvider) -> None:
    log = start(clusters, provider, admin_oidc_required_claims="").log()
    assert any("so it checks nothing" in line and "admin.oidc.required.claims" in line for line in log.splitlines())


def failure_to_start(clusters: Clusters, configs: dict[str, Any]) -> str:
    node = clusters(nodes=1, start=False).nodes[1]
    node.cluster.settings.update(configs)
    listeners = f"PLAINTEXT://{node.address},CONTROLLER://{node.host}:{CONTROLLER_PORT}"
    if "sasl.enabled.mechanisms" in configs:
        listeners += f",SASL_PLAINTEXT://{node.host}:9094"

    done = subprocess.run(node.configure(listeners=listeners), capture_output=True, text=True, timeout=GUARD_S, check=False)
    assert done.returncode == 1
    return done.stdout + done.stderr


@pytest.mark.parametrize(("changes", "reason"), [
    ({"admin_oidc_issuer": None}, "but admin.oidc.issuer is not"),
    ({"admin_oidc_issuer": "http://idp.invalid"}, "allowed only on loopback"),
    ({"admin_oidc_client_id": None}, "needs admin.oidc.client.id"),
    ({"admin_access": None}, "needs admin.access=full"),
    ({"admin_advertised_url": None}, "needs admin.advertised.url"),
    ({"admin_advertised_url": "http://ops.example.com"}, "must begin with https://"),
    ({"admin_oidc_scope": "profile"}, "must include openid"),
    ({"authorizer_class_name": None}, "all rights to every account"),
    ({"admin_oidc_required_claims": "hd"}, "CLAIM=VALUE"),
    ({"admin_oidc_groups_claim_name": "$.a[*]"}, "admin.oidc.groups.claim.name must be")])
def test_an_unsafe_config_stops_the_start(clusters: Clusters, provider: OidcProvider, changes: dict[str, Any], reason: str) -> None:
    assert reason in failure_to_start(clusters, settings(provider.issuer, **changes))


def test_no_listener_may_expect_the_audience_of_the_console(clusters: Clusters, provider: OidcProvider) -> None:
    listener = validator_settings("sasl_plaintext", provider.jwks_url) | {"sasl.oauthbearer.expected.audience": f"kafka,{CLIENT_ID}"}
    assert "the console's ID tokens would log in" in failure_to_start(clusters, settings(provider.issuer) | listener)
