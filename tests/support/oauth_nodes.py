"""Test helpers for nodes with an identity provider."""

import re

import pytest

from support.acls import AUTHORIZER
from support.cluster import CONTROLLER_PORT, wait_for
from support.identity_provider import IdentityProvider, Key
from support.oauth_tools import validator_settings

PORT, OWN = 9094, "listener.name.client.oauthbearer."
GROUPS_CLAIM = "sasl.oauthbearer.groups.claim.name"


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


def start_node(node, binary=None):
    """The listener BARE comes before CLIENT, and takes the same tokens without their groups."""
    node.oauth, node.bare = (node.host, PORT), (node.host, PORT + 1)
    command = node.configure(listeners=f"PLAINTEXT://{node.address},BARE://{node.host}:{PORT + 1},CLIENT://{node.host}:{PORT},"
                                       f"CONTROLLER://{node.host}:{CONTROLLER_PORT}")
    node.launch([binary or command[0], *command[1:]])


def start_with_groups(cluster, provider):
    """With ACLs and the claim "groups". ANONYMOUS is a super user, for the PLAINTEXT listener."""
    cluster.settings.update({
        **validator_settings("client", provider.jwks_url), **validator_settings("bare", provider.jwks_url), GROUPS_CLAIM: "groups",
        "listener.name.bare." + GROUPS_CLAIM: "none",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CLIENT:SASL_PLAINTEXT,BARE:SASL_PLAINTEXT",
        "inter.broker.listener.name": "PLAINTEXT", "authorizer.class.name": AUTHORIZER["authorizer_class_name"],
        "super.users": "User:ANONYMOUS", "admin.access": "full", "offsets.topic.num.partitions": 1,
        "connection.failed.authentication.delay.ms": 0, "connection.failed.authentication.max.rate": 10000})
    for node in cluster.nodes.values():
        start_node(node)
    cluster.wait_ready()
    wait_for(lambda: re.search(r"cairn.version.*FinalizedVersionLevel: 9", cluster.cairn("kafka-features", "describe")), "the level")
    return cluster
