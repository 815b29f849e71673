"""A TLS session ends with its client's certificate (broker/shell/tls_expiry.h). The node's clock is turned past that."""
import contextlib
import datetime
import http.client
import socket
import ssl
import struct

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from support.bad_clock import SkewedCluster
from support.cluster import ADMIN_PORT, GUARD_S, wait_for
from support.stores import Identity
from support.tls import API_VERSIONS, listeners

KAFKA_PORT, REGISTRY_PORT = 9094, 8081
PATHS = {ADMIN_PORT: "/v1/topics", REGISTRY_PORT: "/subjects"}
VERSIONS = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3
LIFETIME_S = 1800  # A session ticket lasts for two hours.


@pytest.fixture
def cluster_class():
    return SkewedCluster


def shorten(identity, issuer):
    """Issues its certificate again, to expire after LIFETIME_S."""
    old = x509.load_pem_x509_certificate(identity.crt.read_bytes())
    now = datetime.datetime.now(datetime.UTC).replace(tzinfo=None)
    builder = x509.CertificateBuilder(old.issuer, old.subject, old.public_key(), old.serial_number, now - datetime.timedelta(minutes=1),
                                      now + datetime.timedelta(seconds=LIFETIME_S), list(old.extensions))
    signed = builder.sign(serialization.load_pem_private_key(issuer.key.read_bytes(), None), hashes.SHA256())
    identity.crt.write_bytes(signed.public_bytes(serialization.Encoding.PEM))


def context_of(identity, version):
    identity.pem.write_text(identity.key.read_text() + "".join(one.crt.read_text() for one in identity.chain))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.minimum_version = context.maximum_version = version
    context.load_cert_chain(identity.pem)
    return context


class Client:
    def __init__(self, node, port, context, session=None):
        self.node, self.port, self.context = node, port, context
        self.socket = context.wrap_socket(socket.create_connection((node.host, port), GUARD_S), session=session, do_handshake_on_connect=False)

    def is_served(self):
        with contextlib.suppress(ConnectionError, ssl.SSLError, http.client.HTTPException, struct.error):
            self.socket.do_handshake()
            if self.port == KAFKA_PORT:
                self.socket.sendall(API_VERSIONS)
                with self.socket.makefile("rb") as reader:
                    return bool(reader.read(struct.unpack(">i", reader.read(4))[0]))

            self.socket.sendall(f"GET {PATHS[self.port]} HTTP/1.1\r\nHost: {self.node.host}\r\n\r\n".encode())
            response = http.client.HTTPResponse(self.socket)
            response.begin()
            response.read()
            return response.status == 200
        return False

    def resume(self, session):
        return Client(self.node, self.port, self.context, session)


@pytest.mark.parametrize("client_auth", ["required", "requested"])
@pytest.mark.parametrize("expires", ["own", "issuer"])
def test_sessions_and_connections_end_with_the_certificate(clusters, tmp_path, expires, client_auth):
    ca = Identity(tmp_path, "ca")
    issuer = Identity(tmp_path, "issuer", ca)
    brief, lasting = Identity(tmp_path, "brief", issuer), Identity(tmp_path, "lasting", ca)
    shorten(*((brief, issuer) if expires == "own" else (issuer, ca)))

    cluster = clusters(nodes=1, start=False, num_io_threads=3)
    node = cluster.nodes[1]
    node.start(listeners=listeners(node), ssl_keystore_location=Identity(tmp_path, "node", ca).pem, ssl_truststore_location=ca.crt,
               ssl_client_auth=client_auth, admin_access="full", admin_listeners=f"https://{node.host}:{ADMIN_PORT}",
               schema_registry_listeners=f"https://{node.host}:{REGISTRY_PORT}",
               listener_name_admin_ssl_client_auth="required", listener_name_registry_ssl_client_auth="required")
    cluster.cairn("ready", "--wait", GUARD_S)
    wait_for(lambda: Client(node, REGISTRY_PORT, context_of(lasting, VERSIONS[0])).is_served(), "the registry")

    visits = []
    for identity in brief, lasting:
        for port in KAFKA_PORT, ADMIN_PORT, REGISTRY_PORT:
            for version in VERSIONS:
                first = Client(node, port, context_of(identity, version))
                assert first.is_served(), (port, version)
                second = first.resume(first.socket.session)
                assert second.is_served() and (second.socket.session_reused or port != KAFKA_PORT), (port, version)
                visits += [(identity, client, client.socket.session) for client in (first, second)]

    cluster.turn(node, 2 * LIFETIME_S)
    for identity, client, session in visits:
        assert client.resume(session).is_served() == (identity is lasting), (client.port, client.context.maximum_version)
        assert client.is_served() == (identity is lasting), (client.port, client.context.maximum_version)
    assert "certificate has expired during the connection" in node.log()


def test_a_clock_that_is_behind_keeps_no_certificate_valid(clusters, tmp_path):
    ca = Identity(tmp_path, "ca")
    brief, lasting = Identity(tmp_path, "brief", ca), Identity(tmp_path, "lasting", ca)
    shorten(brief, ca)

    cluster = clusters(3, start=False, ssl_keystore_location=Identity(tmp_path, "node", ca).pem, ssl_truststore_location=ca.crt,
                       ssl_client_auth="required", admin_access="full", listener_name_admin_ssl_client_auth="requested")
    for node in cluster.nodes.values():
        cluster.boot(node, 25 * 3600, listeners=listeners(node), admin_listeners=f"https://{node.host}:{ADMIN_PORT}")
    cluster.wait_ready()

    late = cluster.nodes[1]
    cluster.turn(late, 0)
    wait_for(lambda: not Client(late, KAFKA_PORT, context_of(brief, VERSIONS[1])).is_served(), "the node to notice")

    assert Client(late, KAFKA_PORT, context_of(lasting, VERSIONS[1])).is_served()
    assert b"CN=lasting" in session_of(late, lasting) and b"CN=brief" not in session_of(late, brief)


def session_of(node, identity):
    with contextlib.closing(http.client.HTTPSConnection(node.host, ADMIN_PORT, context=context_of(identity, VERSIONS[1]))) as connection:
        connection.request("GET", "/v1/session")
        return connection.getresponse().read()
