"""Guards fail closed: whatever breaks, neither Kafka's protocol nor HTTP admits a client that was refused before.

Each row of FAULTS runs for a listener of server.properties and for one that was added. The fault strikes the running
node, and is still there when the node starts again.
"""
import contextlib
import http.client
import os
import socket
import ssl
import subprocess
from collections import namedtuple
from types import SimpleNamespace

import pytest

from support.cluster import ADMIN_PORT, CAIRN, GUARD_S, PATIENT, wait_for
from support.http_api import Api, basic
from support.identity_provider import IdentityProvider, Key, claims, unsecured
from support.kdc import SASL_PORT as PORT
from support.kdc import Kdc
from support.listener_tools import INVALID_REQUEST, MAP, PLAIN, Connection, alter, change, is_open, listeners, protocols, tls_client
from support.oauth_tools import message, validator_settings
from support.stores import Identity

OWN = "listener.name.guarded."
Client = namedtuple("Client", "certificate password token kdc service", defaults=[None] * 4 + ["kafka"])


@pytest.fixture(scope="module")
def pki(tmp_path_factory):
    """The outsider has a certificate from a CA of the operating system."""
    directory = tmp_path_factory.mktemp("guards")
    ca, system = Identity(directory, "ca"), Identity(directory, "system")
    return SimpleNamespace(ca=ca, system=system, broker=Identity(directory, "broker", ca), member=Identity(directory, "alice", ca),
                           outsider=Identity(directory, "outsider", system))


class Site:
    """A node with the listener GUARDED and the HTTP API. A guard fills in the protocol, the configs and the clients."""

    def __init__(self, node, pki, directory, cleanup):
        self.node, self.pki, self.directory, self.cleanup = node, pki, directory, cleanup
        self.file, self.configs = node.cluster.settings, {}
        self.protocol, self.rightful, self.strangers = None, None, [Client()]
        self.file |= {"admin.listeners": f"https://{node.host}:{ADMIN_PORT}", "listener.name.admin.ssl.keystore.location": pki.broker.pem}

    def start(self, is_added):
        configs = {"listeners": listeners(self.node, GUARDED=PORT), MAP: protocols(GUARDED=self.protocol), **self.configs}
        self.file |= {} if is_added else configs
        self.node.cluster.start()
        if is_added:
            change(self.node, configs)
        wait_for(lambda: is_open(self.node, PORT), "the listener")

    def kafka_admits(self, client):
        if client.kdc:
            return has_ticket_login(self, client)
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            connection = Connection(self.node, PORT, tls_client(client.certificate) if "SSL" in self.protocol else None)
            if client.password or client.token:
                connection.call("sasl_handshake", 1, mechanism="PLAIN" if client.password else "OAUTHBEARER")
                login = f"\0alice\0{client.password}".encode() if client.password else message(client.token)
                connection.call("sasl_authenticate", 0, auth_bytes=login)
            return connection.is_served()
        return False

    def http_admits(self, client):
        login = basic("alice", client.password) if client.password else client.token and "Bearer " + client.token
        with contextlib.suppress(ConnectionError, ssl.SSLError, http.client.HTTPException):
            return Api(self.node, login, tls_client(client.certificate)).request("GET", "/v1/topics").status == 200
        return False

    def check_closed(self):
        for client in self.strangers:
            assert not self.kafka_admits(client), client
            assert not self.http_admits(client), client

    def wait_logged(self, text):
        wait_for(lambda: text in self.node.log(), repr(text))


# ---- guards ----

def certificate(site):
    site.protocol, site.rightful = "SSL", Client(site.pki.member)
    site.strangers.append(Client(site.pki.outsider))
    site.configs[OWN + "ssl.client.auth"] = "required"
    site.file["ssl.client.auth"] = "requested"  # Without it a certificate alone is no login to the HTTP API.
    for name, source in ("keystore", site.pki.broker.pem), ("truststore", site.pki.ca.crt):
        (site.directory / name).write_text(source.read_text())
        site.configs[f"{OWN}ssl.{name}.location"] = str(site.directory / name)


def password(site):
    site.protocol, site.rightful = "SASL_PLAINTEXT", Client(password="right")
    site.strangers.append(Client(password="wrong"))
    site.configs |= {OWN + "sasl.enabled.mechanisms": "PLAIN", OWN + "plain.sasl.jaas.config": PLAIN % ("alice", "right")}


def certificate_and_password(site):
    certificate(site)
    password(site)
    site.protocol, site.rightful = "SASL_SSL", Client(site.pki.member, "right")
    site.strangers += [Client(password="right"), Client(site.pki.member), Client(site.pki.outsider, "right")]


def token(site):
    site.provider = site.cleanup.enter_context(IdentityProvider(Key("first")))
    key = site.provider.keys[0]
    site.protocol, site.rightful = "SASL_PLAINTEXT", Client(token=key.sign(claims()))
    site.strangers += [Client(token=text) for text in (Key("first").sign(claims()), unsecured(claims()), key.sign(claims(aud="others")))]
    site.file["sasl.oauthbearer.jwks.endpoint.refresh.ms"] = 200
    for name, value in validator_settings("guarded", site.provider.jwks_url).items():
        (site.configs if name.startswith(OWN) else site.file)[name] = value


def ticket(site):
    """HTTP takes no tickets, so no client is rightful there."""
    site.kdc = site.cleanup.enter_context(Kdc(site.directory))
    site.protocol = "SASL_PLAINTEXT"
    site.strangers += [Client(password="any"), Client(token=unsecured(claims()))]
    site.node.cluster.environment |= site.kdc.environment
    site.file["sasl.kerberos.service.name"] = "kafka"
    site.configs[OWN + "gssapi.sasl.jaas.config"] = site.kdc.jaas("kafka/" + site.node.host)

    # One stranger's ticket is from another KDC of the same realm name, and one is for a service in the default keytab.
    (site.directory / "other").mkdir()
    other = site.cleanup.enter_context(Kdc(site.directory / "other"))
    other.add("kafka/" + site.node.host)
    site.node.cluster.environment["KRB5_KTNAME"] = str(site.kdc.add("http/" + site.node.host))
    site.strangers += [Client(kdc=other), Client(kdc=site.kdc, service="http")]


def has_ticket_login(site, client):
    if not is_open(site.node, PORT):
        return False

    path, settings = site.directory / "client", client.kdc.java_settings("alice") | {"sasl.kerberos.service.name": client.service}
    path.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    return subprocess.run([CAIRN, "topic", "list", "--bootstrap-server", f"{site.node.host}:{PORT}", "--command-config", path],
                          env=os.environ | client.kdc.environment, capture_output=True, timeout=GUARD_S).returncode == 0


# ---- faults: each strikes the running node and yields; once that has stopped, it yields what the next start must log ----

def lost_store(site, name):
    (site.directory / name).unlink()
    site.wait_logged("cannot reload")
    yield
    yield str(site.directory / name)


def lost_keystore(site):
    return lost_store(site, "keystore")


def lost_truststore(site):
    return lost_store(site, "truststore")


def empty_truststore(site):
    (site.directory / "truststore").write_text("")
    site.wait_logged("cannot reload")
    yield
    yield "the file is empty"


def taken_port(site):
    def take(port):
        """Bound and not listening, so that clients are refused at once."""
        holder = site.cleanup.enter_context(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind((site.node.host, port))
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 0)

    take(PORT + 1)
    change(site.node, {"listeners": listeners(site.node, GUARDED=PORT + 1)})
    yield
    take(PORT)
    yield "in use"


def failing_key_server(site):
    site.provider.status, before = 404, site.provider.key_requests
    wait_for(lambda: site.provider.key_requests > before + 1, "requests for the keys")
    yield
    yield "404"


def lost_keytab(site):
    site.wait_logged("cannot accept the Kerberos ticket")  # The strangers did get tickets.
    site.kdc.keytab_of("kafka/" + site.node.host).unlink()
    yield
    yield "keytab"


def misspelt_key(site):
    right, wrong = OWN + "ssl.client.auth", "listener.name.gaurded.ssl.client.auth"
    assert alter(site.node, {right: None, OWN + "ssl.client.auht": "required"})[0] == INVALID_REQUEST
    change(site.node, {right: None})
    yield
    site.file.pop(right, None)
    site.file[wrong] = "required"
    yield wrong


FAULTS = [(certificate, lost_keystore), (certificate_and_password, lost_keystore),
          (certificate, lost_truststore), (certificate_and_password, empty_truststore),
          (password, taken_port), (token, failing_key_server), (ticket, lost_keytab),
          (certificate, misspelt_key), (certificate_and_password, misspelt_key)]


@pytest.fixture
def site(clusters, pki, tmp_path):
    cluster = clusters(nodes=1, start=False, environment={"SSL_CERT_FILE": str(pki.system.crt)}, num_io_threads=3, admin_access="full",
                       connection_failed_authentication_delay_ms=0, **PATIENT)
    with contextlib.ExitStack() as cleanup:
        yield Site(cluster.nodes[1], pki, tmp_path, cleanup)


@pytest.mark.parametrize("origin", ["file", "added"])
@pytest.mark.parametrize("guard, fault", FAULTS)
def test_a_fault_admits_nobody_new(site, guard, fault, origin):
    node = site.node
    guard(site)
    site.start(is_added=origin == "added")
    if guard is ticket:
        assert site.kafka_admits(Client(kdc=site.kdc))
    else:
        wait_for(lambda: site.kafka_admits(site.rightful), "the rightful client")
        assert site.http_admits(site.rightful)
    site.check_closed()

    steps = fault(site)
    next(steps)
    site.check_closed()

    def has_started_or_exited():
        site.check_closed()
        return node.process.poll() is not None or is_open(node, node.port)

    assert node.stop() == 0
    cause, logged = next(steps), len(node.log())
    node.start()
    wait_for(has_started_or_exited, "the start")
    wait_for(lambda: cause in node.log()[logged:], "the cause in the log")
    site.check_closed()

    if origin == "file" and node.process.poll() == 1:
        node.process = None  # It may refuse to start with this file.
