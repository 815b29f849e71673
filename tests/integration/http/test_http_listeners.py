"""The HTTP API demands what the listeners are configured to demand, and has room for every user."""
import contextlib
import http.client
import json
import socket
import ssl
import subprocess

import pytest

from support.cluster import ADMIN_PORT, CAIRN, CONTROLLER_PORT, PATIENT, wait_for
from support.http_api import Api, allow, basic, set_password
from support.identity_provider import Key, claims, jwks, unsecured
from support.listener_tools import MAP, PLAIN, change, is_open, listeners, protocols
from support.oauth_tools import MODULE, UNSECURED_VALIDATOR, outcome, validator_settings

FULL = {"admin.access": "full", "num.io.threads": 3, "connection.failed.authentication.delay.ms": 0,
        "connection.failed.authentication.max.rate": 1000, **PATIENT}
ACLS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS;User:root"}
PORT, TAIL = 9096, "/v1/topics/t/records/tail"


def of(listener, settings):
    return {f"listener.name.{listener}.{name}": value for name, value in settings.items()}


def plain(*users):
    """Each user's password is "pw"."""
    entries = "".join(f' user_{user}="pw"' for user in users[1:])
    return {"sasl.enabled.mechanisms": "PLAIN", "plain.sasl.jaas.config": (PLAIN % (users[0], "pw"))[:-1] + entries + ";"}


def tokens(claim="sub"):
    return {"oauthbearer.sasl.jaas.config": MODULE + f'unsecuredValidatorPrincipalClaimName="{claim}";',
            "oauthbearer.sasl.server.callback.handler.class": UNSECURED_VALIDATOR}


def every_mechanism(user, claim="sub"):
    return {**plain(user), **tokens(claim), "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,OAUTHBEARER"}


def with_listeners(node, **protocol_by_name):
    ports = {name: PORT + index for index, name in enumerate(protocol_by_name)}
    return {"listeners": listeners(node, **ports), MAP: protocols(**protocol_by_name)}


def launch(node, settings=()):
    node.start(**{"advertised.listeners": "PLAINTEXT://" + node.address, **dict(settings)})
    node.cluster.wait_ready()


def status(api, path="/v1/cluster"):
    with contextlib.suppress(ConnectionRefusedError):
        return api.request("GET", path).status
    return None


def verdict(api):
    """The first status of a node that has caught up."""
    return wait_for(lambda: (seen := status(api)) != 503 and seen, "the node to catch up")


def session_of(api):
    return "Bearer " + api.post("/v1/session")["token"]


def rest_of(events):
    seen = []
    with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
        seen.extend(events)
    return str(seen)


@pytest.fixture
def node(clusters):
    return clusters(nodes=1, start=False, **FULL).nodes[1]


# ---- listeners that fail or go ----

def test_every_node_requires_a_login_for_a_listener_whose_port_is_taken(clusters):
    cluster = clusters(nodes=3, start=False, **FULL)
    failing, beside, controller = cluster.nodes.values()
    cluster.settings["controller.quorum.voters"] = f"3@{controller.host}:{CONTROLLER_PORT}"

    def start_brokers():
        for broker in failing, beside:
            broker.start(process_roles="broker", listeners="PLAINTEXT://" + broker.address,
                         advertised_listeners="PLAINTEXT://" + broker.address)

    def start_controller():
        controller.start(process_roles="controller", listeners=listeners(controller, PLAINTEXT=None))

    start_controller()
    start_brokers()
    assert [verdict(Api(each)) for each in cluster.nodes.values()] == [200] * 3
    change(failing, {"listeners": listeners(failing, CONTROLLER=None, APPS=PORT), MAP: protocols(APPS="SASL_PLAINTEXT"),
                     **of("apps", plain("ann"))})
    wait_for(lambda: status(Api(beside)) == status(Api(controller)) == 401, "the others to hear of the listener")

    for each in cluster.nodes.values():
        assert each.stop() == 0
    with socket.create_server((failing.host, PORT)):
        start_brokers()
        assert wait_for(lambda: status(Api(beside)), "the admin listener") == 503
        start_controller()
        assert [verdict(Api(each)) for each in cluster.nodes.values()] == [401] * 3
        assert status(Api(failing, basic("ann", "pw"))) == 401


def test_the_password_of_the_brokers_does_not_replace_a_client_listener(node):
    own = plain("broker")
    own["plain.sasl.jaas.config"] = own["plain.sasl.jaas.config"][:-1] + ' username="broker" password="pw";'
    settings = {**with_listeners(node, INNER="SASL_PLAINTEXT"), **of("inner", own), "inter.broker.listener.name": "INNER",
                "sasl.mechanism.inter.broker.protocol": "PLAIN",
                "advertised.listeners": listeners(node, CONTROLLER=None, INNER=PORT)}
    launch(node, settings)
    broker = Api(node, basic("broker", "pw"))
    session = Api(node, session_of(broker))

    change(node, {**with_listeners(node, INNER="SASL_PLAINTEXT", APPS="SASL_PLAINTEXT"), **of("apps", plain("ann"))})
    assert (status(broker), status(session)) == (401, 401)

    assert node.stop() == 0
    with socket.create_server((node.host, PORT + 1)):
        launch(node, settings)
        assert (status(broker), status(session)) == (401, 401)


def test_sessions_and_tails_end_when_a_listener_comes_or_goes(node):
    launch(node, {MAP: protocols(APPS="SASL_PLAINTEXT"), **of("apps", every_mechanism("ann"))})
    node.cluster.create("t")
    set_password(node.cluster, "sam", "pw")
    anonymous = Api(node).events(TAIL + "?limit=1")
    next(anonymous)

    change(node, with_listeners(node, APPS="SASL_PLAINTEXT"))
    wait_for(lambda: is_open(node, PORT), "the listener")
    node.cluster.cairn("produce", "t", text="for users\n")
    assert "for users" not in rest_of(anonymous)

    logins = basic("ann", "pw"), basic("sam", "pw"), "Bearer " + unsecured(claims())
    sessions = [Api(node, session_of(Api(node, login))) for login in logins]
    tails = [session.events(TAIL + "?limit=1") for session in sessions]
    for tail in tails:
        next(tail)
    assert status(Api(node, basic("sam", "pw\0"))) == 401

    change(node, {"listeners": None})
    wait_for(lambda: not is_open(node, PORT), "the listener to close")
    node.cluster.cairn("produce", "t", text="for nobody\n")
    assert [status(session) for session in sessions] == [401] * 3
    assert not any("for nobody" in rest_of(tail) for tail in tails)


# ---- certificates ----

class Authorities:
    """The CAs "general" and "apps", each with the users ann and bob. The node's certificate is of the first."""

    def __init__(self, node, directory):
        self.node, self.directory = node, directory
        for name in "general", "apps":
            subprocess.run([CAIRN, "certs", "dev", "--dir", directory / name, "--host", node.host, "--user", "ann",
                            "--user", "bob"], check=True, stdout=subprocess.DEVNULL)
        self.settings = {"admin.listeners": f"https://{node.host}:{ADMIN_PORT}",
                         "ssl.keystore.location": directory / "general/server.pem",
                         "ssl.truststore.location": directory / "general/ca.crt",
                         "listener.name.apps.ssl.truststore.location": directory / "apps/ca.crt"}

    def client(self, certificate=None, authorization=None):
        context = ssl.create_default_context(cafile=self.directory / "general/ca.crt")
        if certificate:
            context.load_cert_chain(self.directory / f"{certificate}.pem")
        return Api(self.node, authorization, context)


@pytest.fixture
def pki(node, tmp_path):
    return Authorities(node, tmp_path)


def test_a_credential_needs_the_certificate_that_its_listener_requires(node, pki):
    launch(node, {**pki.settings, **with_listeners(node, APPS="SASL_SSL", GUESTS="SASL_SSL"),
                  **of("apps", {**every_mechanism("ann", "staff"), "ssl.client.auth": "required"}),
                  **of("guests", {**every_mechanism("gus", "guest"), "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER"})})
    set_password(node.cluster, "sam", "pw")
    wait_for(lambda: status(pki.client("apps/bob", basic("sam", "pw"))) == 200, "the SCRAM user")

    for login in basic("ann", "pw"), basic("sam", "pw"), "Bearer " + unsecured(claims(staff="tom")):
        for authorization in login, session_of(pki.client("apps/bob", login)):
            seen = [status(pki.client(certificate, authorization)) for certificate in ("apps/bob", "general/bob", None)]
            assert seen == [200, 401, 401], authorization

    for login in basic("gus", "pw"), "Bearer " + unsecured(claims(guest="gus")):
        assert status(pki.client(None, session_of(pki.client(None, login)))) == 200
    assert status(pki.client("apps/bob")) == 401
    assert status(pki.client(), "/livez") == 200


def test_without_https_such_a_password_is_no_login(node, pki):
    del pki.settings["admin.listeners"]
    launch(node, {**pki.settings, **with_listeners(node, APPS="SASL_SSL"),
                  **of("apps", {**plain("ann"), "ssl.client.auth": "required"})})

    assert "client certificate" in Api(node, basic("ann", "pw")).get("/v1/topics", 401)["error"]["message"]
    assert "cannot log in to the HTTP API without TLS" in node.log()


@pytest.mark.parametrize(("protocol", "settings", "principals"), [
    ("SSL", {}, {"apps/ann": "User:app-ann"}),
    ("SSL", {"listener.name.admin.ssl.client.auth": "none"}, {}),
    ("SSL", {"listener.name.admin.ssl.principal.mapping.rules": "RULE:CN=(root)/$1/"}, {}),
    ("SASL_SSL", of("apps", plain("ann")), {}),
    ("SASL_SSL", {**of("apps", plain("ann")), "listener.name.admin.ssl.client.auth": "requested"},
     {"general/ann": "User:CN=ann"})])
def test_a_certificate_alone_logs_in_as_it_does_at_a_listener(node, pki, protocol, settings, principals):
    launch(node, {**pki.settings, **with_listeners(node, APPS=protocol), "ssl.client.auth": "required", **settings,
                  "listener.name.apps.ssl.principal.mapping.rules": "RULE:CN=(ann)/app-$1/"})

    for certificate in "apps/ann", "apps/bob", "general/ann", None:
        assert pki.client(certificate).get("/v1/session")["principal"] == principals.get(certificate)
        assert status(pki.client(certificate), "/livez") == 200
        may_scrape = certificate == "general/ann" or "listener.name.admin.ssl.client.auth" in settings
        assert status(pki.client(certificate), "/metrics") == (200 if may_scrape else 403)

    for certificate in principals:
        session = session_of(pki.client(certificate))
        assert [status(pki.client(shown, session)) for shown in (certificate, "general/bob", None)] == [200, 401, 401]


def test_a_tail_ends_when_its_certificate_is_no_longer_trusted(node, pki):
    launch(node, {**pki.settings, **with_listeners(node, APPS="SSL"), "ssl.client.auth": "required"})
    node.cluster.create("t")
    ann = pki.client("apps/ann")
    tail = ann.events(TAIL + "?limit=1")
    next(tail)

    change(node, of("apps", {"ssl.truststore.location": str(pki.directory / "general/ca.crt")}))
    wait_for(lambda: status(ann) == 401, "the other truststore")
    node.cluster.cairn("produce", "t", text="too late\n")
    assert "too late" not in rest_of(tail)


# ---- what a user sees and holds ----

def launch_with_readers(node, users):
    launch(node, {**ACLS, **with_listeners(node, APPS="SASL_PLAINTEXT"), **of("apps", plain("root", *users))})
    node.cluster.create("t")
    allow(node.cluster, "*", "Read", "--topic", "t")
    clients = [Api(node).login(user, "pw") for user in ("root", *users)]
    wait_for(lambda: status(clients[-1], "/v1/topics/t/records") == 200, "the ACL")
    return clients


def test_the_status_of_the_cluster_needs_describe_on_it(node):
    root, ann = launch_with_readers(node, ["ann"])
    whole, part = root.get("/v1/cluster"), ann.get("/v1/cluster")

    assert node.address in str(whole) and node.host not in str(part)
    assert (whole["controller"], whole["voters"], part["controller"], part["voters"]) == (1, [1], None, [])
    assert part.keys() == whole.keys() and part["self"].keys() == whole["self"].keys()
    assert [name for name, value in part["self"].items() if value] == ["id"]
    assert {event["type"] for event in part["events"]} == {"created"}
    assert ["bytes" in api.get("/v1/topic?name=t")["partitions"][0] for api in (root, ann)] == [True, False]


def test_tails_are_shared_among_users_and_hold_up_no_other_call(node):
    root, *users = launch_with_readers(node, [f"u{number}" for number in range(17)])

    with contextlib.ExitStack() as tails:
        def open_all(api):
            for count in range(200):
                connection = tails.enter_context(contextlib.closing(api.send("GET", TAIL)))
                response = connection.getresponse()
                if response.status == 429:
                    return count
                assert (response.status, response.headers["X-Accel-Buffering"]) == (200, "no")
            return None

        assert [open_all(api) for api in (*users, root)] == [48, 16] + [4] * 14 + [0, 8]
        for user in "u0", "u16", "root":
            assert status(Api(node).login(user, "pw"), "/v1/topics/t/records") == 200

    wait_for(lambda: status(users[0], TAIL + "?timeoutMs=1") == 200, "the tails to end")


def test_a_token_with_200_long_group_names_logs_in(node, tmp_path):
    key = Key("k")
    (tmp_path / "jwks").write_text(json.dumps(jwks(key)))
    launch(node, {**with_listeners(node, APPS="SASL_PLAINTEXT"), **validator_settings("apps", f"file://{tmp_path}/jwks")})
    token = key.sign(claims(groups=[f"CN=team-{number}," + "OU=department," * 14 + "DC=example" for number in range(200)]))
    api = Api(node, "Bearer " + token)
    assert verdict(api) == 200 and outcome((node.host, PORT), token) == "User:alice" and len(token) > 56000

    sessions = api.get("/v1/session"), api.post("/v1/session"), Api(node).post("/v1/session", {"token": token})
    assert [session["principal"] for session in sessions] == ["User:alice"] * 3
    api.post("/v1/topics", {"name": "t"}, 201)
    Api(node).post("/v1/session", {"token": ""}, 401)

    for headers in {"Authorization": "Bearer " + "a" * 200000}, {"Cookie": "a" * 9000}:
        response = api.request("GET", "/v1/topics", headers=headers)
        assert response.status == 431 and b"Authorization may have 132096 bytes" in response.body


def test_a_node_on_which_no_password_is_valid_says_why(clusters):
    node = clusters(nodes=1, start=False, **FULL).nodes[1]
    jaas = (PLAIN % ("root", "pw"))[:-1] + ' username="root" password="pw";'
    node.start(**with_listeners(node, INNER="SASL_PLAINTEXT"), **of("inner", plain("root") | {"plain.sasl.jaas.config": jaas}),
               **of("outer", tokens()),
               **{"inter.broker.listener.name": "INNER", "sasl.mechanism.inter.broker.protocol": "PLAIN",
                  "advertised.listeners": f"PLAINTEXT://{node.address},INNER://{node.host}:{PORT}"}).cluster.wait_ready()
    root = Api(node, basic("root", "pw"))
    assert verdict(root) == 200

    change(node, with_listeners(node, INNER="SASL_PLAINTEXT", OUTER="SASL_PLAINTEXT") | of("outer", {"sasl.enabled.mechanisms": "OAUTHBEARER"}))
    wait_for(lambda: is_open(node, PORT + 1), "the listener")
    for api in root, Api(node):
        response = api.request("GET", "/v1/cluster")
        assert response.status == 401 and b"the inter-broker listener's users do not count" in response.body
        assert b"OAuth token" in response.body and b"certificate" not in response.body
    wait_for(lambda: "remove the other listener and restart the node" in node.log(), "the advice in the log")
