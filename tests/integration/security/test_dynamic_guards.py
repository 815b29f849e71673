"""Security configs that are set at run time: checked as those of the file, and never lost by a failure."""
import socket
import subprocess
from types import SimpleNamespace

import pytest

from support.cluster import ADMIN_PORT, CAIRN, CONTROLLER_PORT, GUARD_S, PATIENT, wait_for
from support.http_api import Api
from support.listener_tools import (BROKER, INVALID_REQUEST, MAP, PLAIN, advertised, alter, at, change, is_open, listeners, protocols,
                                    serves, stored, tls_client)
from support.schemas import call
from support.stores import Identity

PORT = 9094
OWN = "listener.name.partner."
AUTH, TRUSTSTORE = OWN + "ssl.client.auth", OWN + "ssl.truststore.location"
GENERAL_MISTAKES = dict.fromkeys(["ssl.client.auht", "SSL_CLIENT_AUTH", "listeners.name.partner.ssl.client.auth",
                                  "Listener.name.partner.ssl.client.auth"], "required") | {"authorizer.class": "a.B"}
LISTENER_MISTAKES = {
    **dict.fromkeys([OWN + "ssl.clientauth", OWN + "plain.ssl.client.auth", "listener.name.partners.ssl.client.auth",
                     "listener.name.PARTNER.ssl.client.auth", "listener.name.partner_ssl.client.auth"], "required"),
    "listener.name.patrner.ssl.truststore.location": "/other",
    OWN + "plian.sasl.jaas.config": PLAIN % ("a", "b")}
MISTAKES = GENERAL_MISTAKES | LISTENER_MISTAKES | {"listener.name.ssl.client.auth": "required", AUTH: "require",
                                                   "listener.name.Partner.ssl.truststore.location": "/other"}


@pytest.fixture(scope="module")
def pki(tmp_path_factory):
    directory = tmp_path_factory.mktemp("guards")
    return SimpleNamespace(**{name: Identity(directory, name) for name in ("broker", "current", "former")})


@pytest.fixture
def start(clusters, pki):
    def start_nodes(in_file, configs=(), nodes=1):
        cluster = clusters(nodes=nodes, start=False, num_io_threads=3, ssl_keystore_location=pki.broker.pem, **PATIENT)
        cluster.settings |= {MAP: protocols(PARTNER="SSL"), **dict(configs)}
        for node in cluster.nodes.values():
            node.file = {"listeners": listeners(node, PARTNER=PORT if in_file else None), "advertised.listeners": "PLAINTEXT://" + node.address}
            node.start(**node.file)
        cluster.wait_ready()
        return cluster.nodes[1]
    return start_nodes


def restart(node, configs=()):
    assert node.stop() == 0
    node.start(**node.file | dict(configs)).cluster.wait_ready()


def replace_all(via, name, configs):
    resource = {"resource_type": BROKER, "resource_name": name, "configs": [{"name": key, "value": value} for key, value in configs.items()]}
    return call(via, "alter_configs", 0, resources=[resource])["responses"][0]["error_code"]


def test_what_stops_the_start_is_rejected_on_every_way(start):
    cluster = start(True, nodes=2).cluster
    leader = cluster.controller()
    other, controller = cluster.nodes[3 - leader.id], at(leader, CONTROLLER_PORT)
    for key, value in MISTAKES.items():
        for node, via in (other, other), (other, leader), (other, controller), (leader, controller):
            assert alter(node, {key: value}, via=via)[0] == INVALID_REQUEST, key
            assert replace_all(via, str(node.id), {key: value}) == INVALID_REQUEST, key
        assert replace_all(other, "", {key: value}) == INVALID_REQUEST, key
    for via in leader, controller:
        assert "send it there" in alter(other, {"ssl.client.auth": "required"}, via=via)[1]

    other.kill()
    for key, value in MISTAKES.items():
        command = [*other.configure(**other.file), "--override", f"{key}={value}"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=GUARD_S)
        assert done.returncode == 1 and (key in done.stderr or f"'{value}'" in done.stderr), key


def test_a_listener_is_not_added_beside_a_mistake(start):
    node = start(False, {"admin.access": "full"})
    added = {"listeners": listeners(node, PARTNER=PORT)}
    for key, value in MISTAKES.items():
        assert alter(node, {**added, key: value})[0] == INVALID_REQUEST, key
    response = Api(node).request("PATCH", "/v1/brokers/1/configs", {"configs": {**added, "ssl.client.auht": "required"}})
    assert response.status == 400 and b"did you mean" in response.body

    for key, value in LISTENER_MISTAKES.items():
        change(node, {key: value})
        assert key in alter(node, added)[1]
        change(node, {key: None})

    restart(node, {"listener.name.partners.ssl.client.auth": "required"})
    assert "in server.properties" in alter(node, added)[1] and not is_open(node, PORT)


def test_a_stored_mistake_keeps_the_listener_closed_and_can_be_deleted(start, pki):
    """The keys are accepted while the file has their values. Afterwards they are as an older version left them."""
    node = start(False, {"ssl.client.auth": "required", AUTH: "required", TRUSTSTORE: pki.current.crt})
    added, typos = {"listeners": listeners(node, PARTNER=PORT)}, ["listener.name.PARTNER.ssl.client.auth", "ssl.client.auht"]
    change(node, added | dict.fromkeys(typos, "required"))
    assert replace_all(node, "", {"tls.client.auth": "required"}) == 0
    restart(node, {"ssl.client.auth": "none", AUTH: "none"})
    assert not is_open(node, PORT) and "did you mean" in node.log()

    for key in typos:
        change(node, {key: None})
    assert "of all brokers" in alter(node, added)[1] and not is_open(node, PORT)
    assert replace_all(node, "", {}) == 0
    change(node, {"listeners": None})
    change(node, {**added, AUTH: "required"})
    wait_for(lambda: serves(node, PORT, tls_client(pki.current)), "the listener")
    assert not serves(node, PORT, tls_client())


def test_a_guard_that_would_never_apply_is_rejected(start, pki):
    node = start(True, {OWN + "ssl.truststore.certificates": pki.former.crt.read_text().replace("\n", " ")})
    for key, value in (AUTH, "required"), (OWN + "ssl.enabled.protocols", "TLSv1.3"):
        assert "only from server.properties" in alter(node, {key: value})[1]
    assert "no effect beside" in alter(node, {TRUSTSTORE: str(pki.current.crt)})[1]
    assert not stored(node)

    change(node, {"ssl.client.auth": "required"})
    assert replace_all(at(node, CONTROLLER_PORT), "1", {"ssl.client.auth": "required"}) == INVALID_REQUEST


def test_the_commands_say_that_a_guard_is_not_in_force(start):
    cluster = start(True).cluster
    for config, note in (("ssl.client.auth=%s", "when the broker restarts"), (OWN + "plain.sasl.jaas.config=%s", "in server.properties")):
        value = PLAIN % ("a", "b") if "jaas" in config else "required"
        for done in (cluster.run("config", "set", "--broker", 1, config % value),
                     cluster.run("kafka-configs", "--alter", "--broker", 1, "--add-config", config % f"[{value}]")):
            assert done.returncode == 0 and note in done.stderr


def test_the_commands_send_a_change_to_its_broker(start):
    first = start(True, {MAP: protocols(PARTNER="SSL", NEW="PLAINTEXT")}, nodes=3)
    second = first.cluster.nodes[2]

    def run(config):
        return [subprocess.run([CAIRN, *command, "--broker", "2", "--bootstrap-server", first.address], capture_output=True, text=True, timeout=GUARD_S)
                for command in (["config", "set", "%s=%s" % config], ["kafka-configs", "--alter", "--add-config", "%s=[%s]" % config])]

    wait_for(lambda: 2 in advertised(first, first.port), "the second broker")
    for done in run((TRUSTSTORE, "/nonexistent")):
        assert done.returncode == 1 and "/nonexistent" in done.stderr
    for done in run(("listeners", listeners(second, PARTNER=PORT, NEW=PORT + 1))):
        assert done.returncode == 0, done.stderr
        wait_for(lambda: is_open(second, PORT + 1), "the listener")

    assert second.stop() == 0
    wait_for(lambda: len(call(first, "describe_cluster", 0)["brokers"]) == 2, "the broker to leave")
    for done in run((TRUSTSTORE, "/nonexistent")):
        assert "may not be checked" in done.stderr


def test_a_guard_under_a_wrong_prefix_is_rejected_and_an_empty_one_is_logged(start):
    node = start(True, {MAP: protocols(PARTNER="SASL_SSL"), "sasl.enabled.mechanisms": "SCRAM-SHA-512", "ssl.client.auth": "required",
                        "sasl.oauthbearer.expected.issuer": "", AUTH: ""})
    keys = ["listeners.name.partner.ssl.client.auth", "listener.partner.ssl.client.auth", "sasl.oauth.expected.issuer",
            OWN + "oauth.sasl.oauthbearer.expected.audience"]
    for key in keys:
        assert alter(node, {key: "required"})[0] == INVALID_REQUEST, key
    assert node.stop() == 0 and node.log().count("so it checks nothing") == 2

    for key in keys:
        done = subprocess.run(node.configure(**node.file, **{key: "required"}), capture_output=True, text=True, timeout=GUARD_S)
        assert done.returncode == 1 and key in done.stderr


def test_the_only_truststore_is_deleted_only_with_its_listener(start, pki):
    node = start(False)
    added = {"listeners": listeners(node, PARTNER=PORT), AUTH: "required"}
    change(node, {**added, TRUSTSTORE: str(pki.current.crt)})
    wait_for(lambda: is_open(node, PORT), "the listener")
    for value in None, "":
        assert "no client's certificate would be trusted" in alter(node, {TRUSTSTORE: value})[1]
    assert replace_all(node, "1", added) == INVALID_REQUEST

    change(node, dict.fromkeys([*added, TRUSTSTORE]))
    wait_for(lambda: not is_open(node, PORT), "the listener to close")


def test_the_truststore_of_the_file_does_not_replace_a_lost_dynamic_one(start, pki, tmp_path):
    node, store = start(True, {AUTH: "required", TRUSTSTORE: pki.former.crt}), tmp_path / "store"
    store.write_text(pki.current.crt.read_text())
    change(node, {TRUSTSTORE: str(store)})
    wait_for(lambda: serves(node, PORT, tls_client(pki.current)), "the new truststore")

    store.unlink()
    restart(node)
    assert not serves(node, PORT, tls_client(pki.former)) and "rejects all certificates" in node.log()
    store.write_text(pki.current.crt.read_text())
    wait_for(lambda: serves(node, PORT, tls_client(pki.current)), "the restored truststore")


def test_a_listener_of_the_file_never_opens_without_its_dynamic_guard(start, pki, tmp_path):
    node, keystore = start(True, {TRUSTSTORE: pki.current.crt}), tmp_path / "keystore"
    keystore.write_text(pki.broker.pem.read_text())
    change(node, {"ssl.client.auth": "required", "listeners": listeners(node, PARTNER=PORT + 1), OWN + "ssl.keystore.location": str(keystore)})
    with socket.create_server((node.host, PORT + 1)):
        restart(node)
    assert serves(node, PORT, tls_client(pki.current)) and not serves(node, PORT, tls_client())

    keystore.unlink()
    restart(node)
    assert not is_open(node, PORT) and not is_open(node, PORT + 1)

    assert node.stop() == 0
    command = node.configure(listeners=node.file["listeners"], inter_broker_listener_name="PARTNER")
    done = subprocess.run(command, capture_output=True, text=True, timeout=GUARD_S)
    assert done.returncode == 1 and "cannot open the inter-broker listener" in done.stdout + done.stderr

    # With another inter-broker listener it starts, and the config can be deleted.
    node.start(**node.file).cluster.wait_ready()
    change(node, {OWN + "ssl.keystore.location": None})
    restart(node)
    assert serves(node, PORT + 1, tls_client(pki.current)) and not serves(node, PORT + 1, tls_client())


def test_a_removed_listener_stays_closed_when_the_file_contradicts_the_stored_configs(start):
    node = start(True, {MAP: protocols(PARTNER="SSL", NEW="PLAINTEXT")})
    change(node, {"listeners": listeners(node, NEW=PORT + 1)})
    restart(node, {MAP: protocols(PARTNER="SSL")})
    assert "cannot apply the dynamic config listeners" in node.log() and not is_open(node, PORT)


def test_a_listener_that_has_left_the_file_does_not_return_without_its_guard(start, pki):
    node = start(True, {MAP: protocols(PARTNER="SSL", NEW="PLAINTEXT"), AUTH: "required", TRUSTSTORE: pki.current.crt})
    both = {"listeners": listeners(node, PARTNER=PORT, NEW=PORT + 1)}
    change(node, both)
    del node.cluster.settings[AUTH], node.cluster.settings[TRUSTSTORE]
    restart(node, {"listeners": listeners(node)})
    wait_for(lambda: is_open(node, PORT + 1) and "removed from server.properties" in node.log(), "the added listener")
    assert not is_open(node, PORT)

    change(node, {**both, AUTH: "required", TRUSTSTORE: str(pki.current.crt)})
    wait_for(lambda: serves(node, PORT, tls_client(pki.current)), "the listener")
    assert not serves(node, PORT, tls_client())


def test_the_general_client_auth_does_not_stand_for_that_of_the_admin_listener(start):
    node = start(False, {"ssl.client.auth": "required", "admin.access": "full"})
    restart(node, {"admin.listeners": f"https://{node.host}:{ADMIN_PORT}"})
    assert "only from server.properties" in alter(node, {"listener.name.admin.ssl.client.auth": "required"})[1]


def test_a_node_warns_if_https_takes_a_password_in_spite_of_the_general_client_auth(start):
    node = start(True, {MAP: protocols(PARTNER="SASL_SSL"), "sasl.enabled.mechanisms": "SCRAM-SHA-512",
                        "ssl.client.auth": "required", "admin.access": "full"})
    warning = "logins without a client certificate"
    assert warning not in node.log()

    restart(node, {"admin.listeners": f"https://{node.host}:{ADMIN_PORT}"})
    wait_for(lambda: warning in node.log(), "the warning")
