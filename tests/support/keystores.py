"""Test helpers for keystores and truststores."""
import socket
import ssl

import pytest

from support.cluster import CONTROLLER_PORT, GUARD_S
from support.stores import Identity, openssl

HOST_NAME = ["subjectAltName=DNS:broker", "basicConstraints=CA:FALSE"]


class Pki:
    """A root CA, an intermediate CA, and a broker and a user under it."""

    def __init__(self, directory):
        self.directory, self.files = directory, 0
        self.root = Identity(directory, "root")
        self.issuer = Identity(directory, "issuer", self.root)
        self.broker = Identity(directory, "broker", self.issuer, extensions=HOST_NAME)
        self.rsa = Identity(directory, "rsa", self.issuer, rsa=2048, extensions=HOST_NAME)
        self.user = Identity(directory, "alice", self.issuer, extensions=["extendedKeyUsage=clientAuth"])

    def file(self, content):
        self.files += 1
        path = self.directory / ("store%d" % self.files)
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
        return path

    def keystore(self, content, password=None, **more):
        configs = {"ssl.keystore.location": self.file(content), "ssl.keystore.password": password}
        configs.update({"ssl." + name.replace("_", "."): value for name, value in more.items()})
        return {name: value for name, value in configs.items() if value is not None}

    def pkcs12(self, *options):
        return openssl("pkcs12", "-export", "-in", self.broker.pem, "-passout", "pass:secret", *options)

    def connect(self, node, port, user=None, ciphers=None, newest=ssl.TLSVersion.TLSv1_3):
        """Yields the version, the suite and the certificate, once the broker has answered a request."""
        context = ssl.create_default_context(cafile=self.root.crt)
        context.maximum_version = newest
        if user:
            context.load_cert_chain(user.pem)
        if ciphers:
            context.set_ciphers(ciphers)
        try:
            with socket.create_connection((node.host, port), GUARD_S) as below, \
                    context.wrap_socket(below, server_hostname="broker") as connection:
                found = connection.version(), connection.cipher()[0], connection.getpeercert(binary_form=True)
                connection.sendall(bytes.fromhex("0000000a0012000000000001ffff"))
                return found if connection.recv(4) else None
        except (ssl.SSLError, ConnectionError):
            return None


@pytest.fixture(scope="module")
def pki(tmp_path_factory):
    return Pki(tmp_path_factory.mktemp("pki"))


@pytest.fixture
def serve(clusters):
    """Starts one node with an SSL listener for each dict of configs. Yields the node and the listeners' ports."""
    def start(*listeners):
        cluster = clusters(nodes=1, start=False)
        node, ports = cluster.nodes[1], range(9100, 9100 + len(listeners))
        names = {"PLAINTEXT": 9092, "CONTROLLER": CONTROLLER_PORT, **{"L%d" % port: port for port in ports}}
        for port, configs in zip(ports, listeners, strict=True):
            cluster.settings.update({"listener.name.l%d.%s" % (port, name): value for name, value in configs.items()})
        node.start(listeners=",".join("%s://%s:%d" % (name, node.host, port) for name, port in names.items()),
                   listener_security_protocol_map=",".join(
                       "%s:%s" % (name, "SSL" if port in ports else "PLAINTEXT") for name, port in names.items()))
        cluster.wait_ready()
        return node, ports
    return start
