"""Test helpers for nodes with an identity provider."""

import pytest

from support.cluster import CONTROLLER_PORT
from support.identity_provider import IdentityProvider, Key
from support.oauth_tools import validator_settings

PORT, OWN = 9094, "listener.name.client.oauthbearer."


@pytest.fixture
def provider():
    with IdentityProvider(Key("first")) as running:
        yield running


def configure(clusters, settings, nodes=1, environment=()):
    cluster = clusters(nodes=nodes, start=False, environment=environment, inter_broker_listener_name="PLAINTEXT",
                       listener_security_protocol_map="CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CLIENT:SASL_PLAINTEXT",
                       connection_failed_authentication_delay_ms=0, connection_failed_authentication_max_rate=10000)
    cluster.settings.update({name: value for name, value in settings.items() if value is not None})
    for node in cluster.nodes.values():
        node.oauth = node.host, PORT
        node.start(listeners=f"PLAINTEXT://{node.address},CLIENT://{node.host}:{PORT},CONTROLLER://{node.host}:{CONTROLLER_PORT}")
    return cluster


@pytest.fixture
def start(clusters):
    def one_node(jwks_url, changes=(), options="", environment=()):
        cluster = configure(clusters, validator_settings("client", jwks_url, options) | dict(changes), 1, environment)
        cluster.wait_ready()
        return cluster.nodes[1]
    return one_node
