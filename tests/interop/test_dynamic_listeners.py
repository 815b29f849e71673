"""The same changes of listeners and SASL configs on one node of Kafka 4.4 and one of Cairn, and what clients see of them."""
import glob
import os
import socket

import pytest

from only_long import ONLY_LONG
from referee import KafkaCluster
from support.cluster import Cluster, wait_for
from support.listener_tools import INVALID_REQUEST, MAP, PLAIN, Connection, advertised, alter, is_open, listeners, protocols, sync
from transcript import RECORD

pytestmark = [ONLY_LONG, pytest.mark.skipif(RECORD, reason="starts its own Kafka")]

OLD, SEC, NEW, TWO, MOVED = range(9094, 9099)
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
PROTOCOLS = {"OLD": "PLAINTEXT", "SEC": "SASL_PLAINTEXT", "TWO": "PLAINTEXT"}
# Observation: (Kafka, Cairn). docs/operate/listeners.md gives the reasons.
DIFFERENCES = {
    "brokers in the metadata of an added listener": ({}, {1: TWO}),
    "another change while an added listener has a config of its own": (INVALID_REQUEST, 0),
    "a port that is in use": (0, INVALID_REQUEST),
}


class Scenario:
    def __init__(self, cluster):
        self.node, self.seen = cluster.nodes[1], {}
        self.is_kafka = isinstance(cluster, KafkaCluster)

    def start(self, **settings):
        node = self.node
        node.start(**{"listeners": listeners(node, OLD=OLD, SEC=SEC), "advertised.listeners": "PLAINTEXT://" + node.address,
                      MAP: protocols(**PROTOCOLS), "sasl.enabled.mechanisms": "PLAIN", "metadata.log.max.snapshot.interval.ms": 500,
                      "listener.name.sec.plain.sasl.jaas.config": PLAIN % ("alice", "secret"),
                      "listener.name.sec.scram-sha-256.sasl.jaas.config": SCRAM, **settings})
        wait_for(node.answers, "the node")
        sync(node)

    def snapshots(self):
        return set(glob.glob(os.path.join(self.node.disks[0], "__cluster_metadata-0", "*.checkpoint")))

    def restart(self, **settings):
        """At its start Kafka reads dynamic configs from the latest snapshot alone."""
        before = self.snapshots()
        sync(self.node)
        wait_for(lambda: not self.is_kafka or len(self.snapshots() - before) > 1, "a snapshot")
        self.node.stop()
        self.start(**settings)

    def alter(self, what, changes, **how):
        self.seen[what] = alter(self.node, changes, **how)[0]
        sync(self.node)

    def look(self, what, *ports):
        wait_for(lambda: [port for port in range(OLD, MOVED + 1) if is_open(self.node, port)] == list(ports), "%s: %s" % (what, ports))
        self.seen[what] = {port: (Connection(self.node, port).mechanisms(),
                                  [user for user in ("alice", "bob", "carol") if Connection(self.node, port).logs_in(user, "secret")])
                           for port in ports if port in (SEC, NEW)}

    def rejections(self):
        node, jaas = self.node, {"listener.name.sec.plain.sasl.jaas.config": PLAIN % ("bob", "secret")}
        for what, changes in {
            "advertised.listeners": {"advertised.listeners": "PLAINTEXT://%s:9099" % node.host},
            "no protocol": {"listeners": listeners(node, OLD=OLD, SEC=SEC, NEW=NEW)},
            "a listener left out of the map": {MAP: protocols(OLD="PLAINTEXT")},
            "another protocol": {MAP: protocols(**{**PROTOCOLS, "OLD": "SSL"})},
            "no controller listener": {"listeners": listeners(node, OLD=OLD, CONTROLLER=None)},
            "no inter-broker listener": {"listeners": listeners(node, OLD=OLD, PLAINTEXT=None)},
            "one port twice": {"listeners": listeners(node, OLD=OLD, TWO=OLD)},
            "no address": {"listeners": listeners(node) + ",TWO"},
            "an existing listener's config with listeners": {"listeners": listeners(node, SEC=SEC), **jaas},
            "an existing listener's config with max.connections": {"max.connections": "1000", **jaas},
        }.items():
            self.alter(what, changes)
            assert self.seen[what] == INVALID_REQUEST, what

    def changes(self):
        node = self.node
        with socket.create_server((node.host, TWO)):
            self.alter("a port that is in use", {"listeners": listeners(node, OLD=OLD, SEC=SEC, TWO=TWO)}, validate_only=True)
        self.alter("an existing listener's JAAS config", {"listener.name.sec.plain.sasl.jaas.config": PLAIN % ("bob", "secret")})
        self.look("after the JAAS config", OLD, SEC)
        self.alter("its deletion", {"listener.name.sec.plain.sasl.jaas.config": None})
        self.alter("mechanisms", {"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256"})
        self.look("after the mechanisms", OLD, SEC)
        own = {"listener.name.new.plain.sasl.jaas.config": PLAIN % ("carol", "secret"),
               "listener.name.new.scram-sha-256.sasl.jaas.config": SCRAM}
        self.alter("adding", {"listeners": listeners(node, OLD=OLD, SEC=SEC, NEW=NEW, TWO=TWO),
                              MAP: protocols(**PROTOCOLS, NEW="SASL_PLAINTEXT"), **own})
        self.look("after adding", OLD, SEC, NEW, TWO)
        self.seen["brokers in the metadata of an added listener"] = wait_for(
            lambda: [found for found in [advertised(node, TWO)] if found or self.is_kafka], "the registration")[0]
        self.alter("another change while an added listener has a config of its own", {"max.connections": "1000"}, validate_only=True)
        clients = Connection(node, OLD), Connection(node, NEW), Connection(node, TWO)
        assert clients[1].logs_in("carol", "secret") and all(client.is_served() for client in clients)
        self.alter("removing and moving", {"listeners": listeners(node, SEC=SEC, TWO=MOVED), **dict.fromkeys(own)})
        self.look("after removing and moving", SEC, TWO)
        self.seen["connections"] = [client.is_served() for client in clients]

    def after_a_restart(self):
        node = self.node
        self.restart(**{"advertised.listeners": listeners(node, SEC=SEC, CONTROLLER=None)})
        self.look("after a restart", SEC, MOVED)
        self.alter("removing an advertised listener", {"listeners": listeners(node, TWO=MOVED)})


def observe(cluster):
    scenario, failed = Scenario(cluster), True
    try:
        scenario.start()
        scenario.rejections()
        scenario.changes()
        scenario.after_a_restart()
        failed = False
    finally:
        cluster.end(failed)
    return scenario.seen


def test_kafka_and_cairn_accept_reject_and_apply_the_same_changes():
    kafka, cairn = (observe(cluster_class(1)) for cluster_class in (KafkaCluster, Cluster))
    assert {what: (seen, cairn[what]) for what, seen in kafka.items() if seen != cairn[what]} == DIFFERENCES
    assert cairn["after adding"] == {SEC: (["PLAIN"], ["alice"]), NEW: (["PLAIN", "SCRAM-SHA-256"], ["carol"])}
    assert cairn["connections"] == [False, False, True]
    assert cairn["after a restart"] == {SEC: (["PLAIN", "SCRAM-SHA-256"], ["alice"])}
    assert cairn["removing an advertised listener"] == INVALID_REQUEST
