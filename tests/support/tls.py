"""Test helpers for certificates and TLS listeners."""
import re
import ssl
import struct
import subprocess

import pytest

from support.cluster import CAIRN, CONTROLLER_PORT

API_VERSIONS = struct.pack(">ihhih", 10, 18, 0, 1, -1)


class Certificates:
    """An authority of its own, a certificate for the nodes of a cluster, and users."""

    def __init__(self, directory, cluster):
        self.directory = directory
        self.make("--user", "alice", *(word for node in cluster.nodes.values() for word in ("--host", node.host)))

    def make(self, *options):
        subprocess.run([CAIRN, "certs", "dev", "--dir", self.directory, *options], check=True, stdout=subprocess.DEVNULL)

    def __getitem__(self, name):
        return str(self.directory / name)

    def client(self, user=None, ca="ca.crt"):
        """What kcat has to be told."""
        options = {"security.protocol": "ssl", "ssl.ca.location": self[ca]}
        if user:
            options.update({"ssl.certificate.location": self[user + ".pem"], "ssl.key.location": self[user + ".pem"]})
        return [word for item in options.items() for word in ("-X", "%s=%s" % item)]

    def context(self, user=None):
        context = ssl.create_default_context(cafile=self["ca.crt"])
        if user:
            context.load_cert_chain(self[user + ".pem"])
        return context


def listeners(node, *more):
    places = [("PLAINTEXT", 9092), ("SSL", 9094), ("CONTROLLER", CONTROLLER_PORT), *more]
    return ",".join("%s://%s:%d" % (name, node.host, port) for name, port in places)


@pytest.fixture
def sealed(clusters, tmp_path):
    """Three nodes of which nothing goes over the wire in the open, but for what clients at port 9092 say."""
    def start(**settings):
        cluster = clusters(start=False, ssl_client_auth="required", inter_broker_listener_name="SSL",
                           listener_security_protocol_map="CONTROLLER:SSL,SSL:SSL,PLAINTEXT:PLAINTEXT")
        certificates = Certificates(tmp_path, cluster)
        cluster.settings.update({"ssl.keystore.location": certificates["server.pem"],
                                 "ssl.truststore.location": certificates["ca.crt"]})
        for node in cluster.nodes.values():
            node.start(listeners=listeners(node), **settings)
        return cluster, certificates
    return start


def users(node):
    return re.findall('successfully authenticated" .*user="(.*)"', node.log())


def openssl(*options):
    subprocess.run(["openssl", *options], check=True, stderr=subprocess.DEVNULL)
