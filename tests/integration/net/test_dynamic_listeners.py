"""Listeners that are added and removed while a broker runs, and the dynamic configs that a restart applies."""
import socket
import ssl
from types import SimpleNamespace

from support.clients import Writer, check_complete
from support.cluster import CONTROLLER_PORT, PATIENT, wait_for
from support.http_api import Api
from support.identity_provider import IdentityProvider, Key, claims
from support.listener_tools import (APPEND, BROKER, INVALID_REQUEST, MAP, PLAIN, SUBTRACT, Connection, advertised, alter, at, change,
                                    is_open, listeners, protocols, stored, sync)
from support.oauth_tools import INVALID, MODULE, outcome, validator_settings
from support.schemas import call
from support.tls import Certificates
from support.tokens import STANDARD

CLUSTER_AUTHORIZATION_FAILED = 31


def start(clusters, nodes=1, ports=(), **settings):
    """Only PLAINTEXT is in advertised.listeners, so the other listeners can be removed."""
    cluster = clusters(nodes=nodes, start=False, **PATIENT, **settings)
    cluster.ports = dict(ports)
    for node in cluster.nodes.values():
        launch(node)
    cluster.wait_ready()
    return cluster


def launch(node, **settings):
    node.start(**{"listeners": listeners(node, **node.cluster.ports), "advertised_listeners": "PLAINTEXT://" + node.address,
                  **settings})


def restart(node, **settings):
    assert node.stop() == 0
    launch(node, **settings)
    node.cluster.wait_ready()


def wait_open(node, port, is_wanted=True):
    wait_for(lambda: is_open(node, port) == is_wanted, "port %d to open or close" % port)


def sasl_listener(node, user, **ports):
    return {"listeners": listeners(node, NEW=9096, **ports), MAP: protocols(NEW="SASL_PLAINTEXT", OLD="PLAINTEXT"),
            "listener.name.new.sasl.enabled.mechanisms": "PLAIN", "listener.name.new.plain.sasl.jaas.config": PLAIN % (user, "secret")}


def users(node, port):
    return [user for user in ("alice", "bob") if Connection(node, port).logs_in(user, "secret")]


def test_a_sasl_listener_is_added_replaced_and_kept_over_a_restart(clusters):
    cluster = start(clusters, connection_failed_authentication_delay_ms=0)
    node = cluster.nodes[1]
    assert alter(node, sasl_listener(node, "alice"), validate_only=True)[0] == 0
    sync(node)
    assert not is_open(node, 9096)
    change(node, sasl_listener(node, "alice"))
    wait_open(node, 9096)
    assert users(node, 9096) == ["alice"] and not Connection(node, 9096).is_served()
    assert set(stored(node)) == {*sasl_listener(node, "alice"), "log.cleaner.backoff.ms"}

    change(node, {"listener.name.new.plain.sasl.jaas.config": PLAIN % ("bob", "secret")})
    assert users(node, 9096) == ["alice"] and "restart the broker to apply it" in node.log()
    alice = Connection(node, 9096)
    assert alice.logs_in("alice", "secret") and alice.is_served()
    change(node, {"listeners": None})
    wait_open(node, 9096, False)
    assert not alice.is_served() and 'listener="NEW"' not in node.get("/metrics")
    change(node, {"listeners": listeners(node, NEW=9096)})
    wait_open(node, 9096)
    assert users(node, 9096) == ["bob"] and 'listener="NEW"' in node.get("/metrics")
    restart(node)
    assert users(node, 9096) == ["bob"] and "secret" not in node.log()


def test_removing_the_last_sasl_listener_does_not_open_the_http_api(clusters):
    node = start(clusters, admin_access="full").nodes[1]
    api = Api(node)
    api.get("/v1/topics", 200)
    change(node, sasl_listener(node, "alice"))
    wait_open(node, 9096)
    api.get("/v1/topics", 401)
    change(node, {"listeners": None})
    wait_open(node, 9096, False)
    sync(node)
    api.get("/v1/topics", 401)
    restart(node)
    api.get("/v1/topics", 200)


def test_a_tls_listener_is_added_to_a_node_without_tls_and_renewed(clusters, tmp_path):
    cluster = start(clusters)
    node, files = cluster.nodes[1], Certificates(tmp_path, cluster)
    change(node, {"listeners": listeners(node, SSL=9094), "listener.name.ssl.ssl.keystore.location": files["server.pem"],
                  "listener.name.ssl.ssl.truststore.location": files["ca.crt"], "listener.name.ssl.ssl.client.auth": "required"})
    wait_open(node, 9094)

    def admits(user):
        try:
            return Connection(node, 9094, files.context(user)).is_served()
        except (ssl.SSLError, ConnectionError):
            return False

    assert admits("alice") and not admits(None)
    change(node, {"listener.name.ssl.ssl.keystore.location": files["server.pem"]})
    wait_for(lambda: "reloaded the TLS keystore" in node.log(), "the reload")
    assert admits("alice") and not admits(None)
    assert alter(node, {"listener.name.ssl.ssl.keystore.location": files["missing.pem"]})[0] == INVALID_REQUEST
    restart(node)
    assert admits("alice") and not admits(None)
    alice = Connection(node, 9094, files.context("alice"))
    assert alice.is_served()
    change(node, {"listeners": listeners(node)})
    wait_open(node, 9094, False)
    assert not alice.is_served()

    change(node, {"listeners": listeners(node, SSL=9094)})
    (tmp_path / "server.pem").unlink()
    restart(node)
    assert not is_open(node, 9094) and "cannot open a listener" in node.log()


def test_an_oauth_listener_is_added_with_the_url_of_the_file(clusters):
    with IdentityProvider(Key("first")) as provider:
        configs = validator_settings("new", provider.jwks_url, "")
        general = {name: configs.pop(name) for name in list(configs) if not name.startswith("listener.")}
        node = start(clusters, connection_failed_authentication_delay_ms=0, **general).nodes[1]
        configs["listener.name.new.oauthbearer.sasl.oauthbearer.expected.audience"] = "new"
        configs |= {"listeners": listeners(node, NEW=9096), MAP: protocols(NEW="SASL_PLAINTEXT")}
        for padded in "%s", "\1%s", "%s\1":
            jaas = padded % (MODULE + 'ssl.truststore.location="/ca.crt";')
            error, message = alter(node, {**configs, "listener.name.new.oauthbearer.sasl.jaas.config": jaas})
            assert error == INVALID_REQUEST and "cannot be dynamic configs" in message
        change(node, configs)
        wait_open(node, 9096)
        assert outcome((node.host, 9096), provider.keys[0].sign(claims(aud="new"))) == "User:alice"
        assert outcome((node.host, 9096), provider.keys[0].sign(claims())) == INVALID
        assert "has no effect" not in node.log()
        change(node, {"listeners": None})
        wait_open(node, 9096, False)


def test_clients_use_an_added_listener_on_three_nodes_until_it_is_removed(clusters):
    cluster = start(clusters, nodes=3, num_io_threads=3, listener_security_protocol_map=protocols(NEW="PLAINTEXT"))
    cluster.create("t", partitions=6)
    steady = Writer(cluster, "t")
    for node in cluster.nodes.values():
        steady.write(b"before")
        change(node, {"listeners": listeners(node, NEW=9096)})
    for node in cluster.nodes.values():
        wait_open(node, 9096)
        wait_for(lambda node=node: advertised(node, 9096) == {1: 9096, 2: 9096, 3: 9096}, "the registrations")
    writer = Writer(cluster, "t", bootstrap_servers="%s:9096" % cluster.nodes[1].host)
    for number in range(60):
        writer.write(b"%d" % number, partition=number % 6)
    steady.acknowledged += writer.finish()

    leader = cluster.leader("t")
    on_data_loop, on_control_loop = Connection(leader, 9096), Connection(leader, 9096)
    fetch = {"replica_id": -1, "max_wait_ms": 0, "topics": [{"topic": "t", "partitions": [{"partition": 0, "partition_max_bytes": 99}]}]}
    assert on_data_loop.call("fetch", 4, **fetch) and on_control_loop.is_served()
    change(leader, {"listeners": listeners(leader)})
    wait_open(leader, 9096, False)
    assert on_data_loop.socket.recv(1) == b"" and on_control_loop.socket.recv(1) == b""
    other = next(node for node in cluster.nodes.values() if node is not leader)
    wait_for(lambda: leader.id not in advertised(other, 9096), "the registration")
    steady.write(b"after")
    check_complete(cluster, "t", steady, partitions=6)
    assert not any("Fencing broker" in node.log() for node in cluster.nodes.values())

    error, message = alter(leader, {"listeners": listeners(leader, NEW=9096)}, via=other)
    assert error == INVALID_REQUEST and "only broker %d can check" % leader.id in message


def test_a_wrong_change_is_rejected_with_its_cause(clusters):
    cluster = start(clusters, ports={"OLD": 9094}, listener_security_protocol_map=protocols(OLD="PLAINTEXT"))
    node = cluster.nodes[1]
    good = sasl_listener(node, "alice", OLD=9094)
    many = {"L%d" % number: 9100 + number for number in range(15)}
    with socket.create_server((node.host, 9097)):
        for changes, cause in [
            ({**good, "listeners": listeners(node, NEW=9097)}, "listener NEW cannot listen on %s:9097" % node.host),
            ({**good, "listeners": listeners(node, OLD=9094, NEW=9094)}, "same name or port"),
            ({**good, "listeners": listeners(node) + ",NEW"}, "is not NAME://host:port"),
            ({**good, "listeners": listeners(node, NEW=9096, PLAINTEXT=None)}, "the inter-broker listener"),
            ({**good, "listeners": listeners(node, NEW=9096, CONTROLLER=None)}, "controller.listener.names"),
            ({"listeners": listeners(node, **many)}, "listener L0"),
            ({"listeners": listeners(node, **many), MAP: protocols(**dict.fromkeys(many, "PLAINTEXT"))}, "at most 16"),
            ({MAP: protocols(OLD="SSL")}, "Security protocol cannot be updated"),
            ({**good, MAP: protocols(OLD="PLAINTEXT", NEW="SSL")}, "needs a key and a certificate"),
            ({**good, "listener.name.new.plain.sasl.jaas.config": None}, "PLAIN needs users"),
            ({**good, "listener.name.new.sasl.enabled.mechanisms": "NTLM"}, "not NTLM"),
            ({**good, "listener.name.new.ssl.client.auht": "required"}, "did you mean listener.name.new.ssl.client.auth"),
            ({**good, "listener.name.NEW.ssl.client.auth": "required"}, "lower case"),
            ({**good, "listener.name.new.sasl.oauthbearer.jwks.endpoint.url": "file:///keys"}, "URL"),
            ({**good, "listener.name.old.ssl.client.auth": "required"}, "existing listener OLD"),
            ({"advertised.listeners": "PLAINTEXT://" + node.address}, "Cannot update"),
            ({"cairn.checked.listeners": "0"}, "Cannot update"),
        ]:
            error, message = alter(node, changes)
            assert error == INVALID_REQUEST and cause in message, (changes, message)
    sync(node)
    assert list(stored(node)) == ["log.cleaner.backoff.ms"] and is_open(node, 9094)

    restart(node, advertised_listeners="PLAINTEXT://%s,OLD://%s:9094" % (node.address, node.host))
    assert "it is in advertised.listeners" in alter(node, {"listeners": listeners(node)})[1]
    restart(node, advertised_listeners="")
    assert "advertised.listeners is not set" in alter(node, {"listeners": listeners(node)})[1]


def test_a_user_without_the_right_cannot_test_a_guess_of_a_secret_config(clusters):
    jaas = PLAIN % ("eve", "secret")
    node = start(clusters, ports={"SEC": 9095}, sasl_enabled_mechanisms="PLAIN", listener_name_sec_plain_sasl_jaas_config=jaas,
                 listener_security_protocol_map=protocols(SEC="SASL_PLAINTEXT"), authorizer_class_name=STANDARD,
                 super_users="User:ANONYMOUS").nodes[1]
    eve = Connection(node, 9095)
    assert eve.logs_in("eve", "secret")
    for guess in jaas, PLAIN % ("eve", "wrong"):
        configs = [{"name": "max.connections", "value": "500"}, {"name": "listener.name.sec.plain.sasl.jaas.config", "value": guess}]
        response = eve.call("incremental_alter_configs", 0, resources=[{"resource_type": BROKER, "resource_name": "1", "configs": configs}])
        assert response["responses"][0]["error_code"] == CLUSTER_AUTHORIZATION_FAILED


def test_an_added_listener_does_not_pass_for_the_protected_one_of_the_file(clusters):
    node = start(clusters, ports={"SEC": 9095}, sasl_enabled_mechanisms="SCRAM-SHA-256",
                 listener_security_protocol_map=protocols(SEC="SASL_PLAINTEXT")).nodes[1]
    change(node, {"listeners": listeners(node)})
    change(node, {"listeners": listeners(node, SEC=9095), MAP: protocols(SEC="PLAINTEXT")})
    wait_open(node, 9095)
    error, message = alter(node, {"listeners": None, MAP: None})
    assert error == INVALID_REQUEST and "listener SEC; remove it from listeners first" in message
    change(node, {"listeners": listeners(node)})
    wait_open(node, 9095, False)
    change(node, {"listeners": None, MAP: None})
    wait_open(node, 9095)
    assert not Connection(node, 9095).is_served()


def test_a_restart_applies_general_configs_and_addresses_but_no_prefixed_config_of_the_file(clusters):
    cluster = start(clusters, ports={"SEC": 9095, "OLD": 9094, "MOVED": 9097}, sasl_enabled_mechanisms="PLAIN",
                    listener_security_protocol_map=protocols(SEC="SASL_PLAINTEXT", OLD="PLAINTEXT", MOVED="PLAINTEXT"),
                    listener_name_sec_plain_sasl_jaas_config=PLAIN % ("alice", "secret"), connection_failed_authentication_delay_ms=0)
    node = cluster.nodes[1]
    change(node, {"listeners": listeners(node, SEC=9095, MOVED=9098), "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256"})
    change(node, {"listener.name.sec.plain.sasl.jaas.config": PLAIN % ("bob", "secret")})
    wait_open(node, 9094, False)
    assert is_open(node, 9097) and not is_open(node, 9098) and "keeps its address until the broker restarts" in node.log()
    assert Connection(node, 9095).mechanisms() == ["PLAIN"]
    restart(node)
    assert [port for port in (9094, 9097, 9098) if is_open(node, port)] == [9098]
    wait_for(lambda: advertised(node, 9098) == {1: 9098}, "the registration")
    assert Connection(node, 9095).mechanisms() == ["PLAIN", "SCRAM-SHA-256"] and users(node, 9095) == ["alice"]

    assert node.stop() == 0
    with socket.create_server((node.host, 9098)):
        launch(node)
        cluster.wait_ready()
    assert is_open(node, 9097) and "it has those of server.properties" in node.log()
    # The file protects a listener that the stored protocol map does not.
    change(node, {MAP: protocols(SEC="SASL_PLAINTEXT", MOVED="PLAINTEXT")})
    restart(node, listener_security_protocol_map=protocols(SEC="SASL_PLAINTEXT", OLD="PLAINTEXT", MOVED="SASL_PLAINTEXT"),
            listener_name_moved_sasl_enabled_mechanisms="SCRAM-SHA-256")
    assert not Connection(node, 9097).is_served() and "cannot apply the dynamic config listeners" in node.log()


def test_values_that_the_broker_has_not_checked_are_never_applied(clusters):
    """An older version stored them like this: nothing marks them."""
    cluster = start(clusters, ports={"SEC": 9095}, sasl_enabled_mechanisms="SCRAM-SHA-512",
                    listener_security_protocol_map=protocols(SEC="SASL_PLAINTEXT"))
    node = cluster.nodes[1]
    stale = {"listeners": listeners(node, SEC=9095, OLD=9094), MAP: protocols(SEC="PLAINTEXT", OLD="PLAINTEXT"),
             "sasl.enabled.mechanisms": "SCRAM-SHA-256"}
    change(node, stale, via=at(node, CONTROLLER_PORT))
    restart(node)
    assert not is_open(node, 9094) and Connection(node, 9095).mechanisms() == ["SCRAM-SHA-512"]
    for name in stale:
        assert node.log().count('set it again to apply it, or delete it" setting=%s ' % name) == 2
    change(node, {"sasl.enabled.mechanisms": "SCRAM-SHA-256"})
    restart(node)
    assert not is_open(node, 9094) and Connection(node, 9095).mechanisms() == ["SCRAM-SHA-256"]


def test_entries_of_removed_listeners_are_used_again(clusters):
    cluster = start(clusters, listener_security_protocol_map=protocols(**{"L%d" % number: "PLAINTEXT" for number in range(20)}))
    node = cluster.nodes[1]
    for number in range(20):  # Each takes the port of the one before.
        assert alter(node, {"listeners": listeners(node, **{"L%d" % number: 9094})})[0] == 0
        wait_for(lambda number=number: 'listener="L%d"' % number in node.get("/metrics"), "the listener")
        client = Connection(node, 9094)
        assert client.is_served()
    extra = "L0://%s:9095" % node.host
    change(node, {"listeners": extra}, operation=APPEND)
    wait_open(node, 9095)
    change(node, {"listeners": extra}, operation=SUBTRACT)
    wait_open(node, 9095, False)
    assert client.is_served()

    def replace_all(configs):
        resource = {"resource_type": BROKER, "resource_name": "1", "configs": [{"name": name, "value": value} for name, value in configs]}
        assert call(node, "alter_configs", 0, resources=[resource])["responses"][0]["error_code"] == 0

    replace_all([("listeners", listeners(node, L1=9096))])
    wait_open(node, 9096)
    assert not client.is_served()
    replace_all([])
    wait_open(node, 9096, False)


def test_a_listener_may_name_its_host_and_leave_its_port_to_the_kernel(clusters):
    node = start(clusters, listener_security_protocol_map=protocols(NEW="PLAINTEXT")).nodes[1]
    change(node, {"listeners": listeners(node) + ",NEW://localhost:0"})
    line = wait_for(lambda: [line for line in node.log().splitlines() if "opened a listener" in line], "the listener")[0]
    port = int(line.rpartition("port=")[2])
    wait_for(lambda: advertised(SimpleNamespace(id=1, host="127.0.0.1"), port) == {1: port}, "the registration")
