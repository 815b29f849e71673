"""What `cairn export` does with the configs and ACLs of Kafka 4.4. Kafka itself starts on it in interop/test_migrate_44.py."""
import os

import pytest
from exporting import config_of, properties_of, run_export, start_at, target_of
from oauth_tools import validator_settings
from test_export import import_and_start
from test_tokens import STANDARD

FILE = {"authorizer.class.name": STANDARD, "super.users": "User:ANONYMOUS", "group.streams.rack.aware.assignment.tags": "zone",
        "log.remote.copy.lag.ms": "5", "group.streams.task.offset.interval.ms": "100"}
CONFIGS = {("topics", "t"): ["max.decompressed.message.bytes=5000", "remote.copy.lag.bytes=7"],
           ("groups", "g"): ["streams.assignor.name=sticky", "streams.rack.aware.assignment.tags=rack"],
           ("brokers", "1"): ["max.decompressed.message.bytes=6000"]}
SUBNETS = {"10.1.0.0/16", "2001:db8::/32"}


def fill(cluster):
    cluster.create("t")
    for (kind, name), configs in CONFIGS.items():
        cluster.cairn("kafka-configs", "--alter", "--entity-type", kind, "--entity-name", name, "--add-config", ",".join(configs))


def carried(cluster):
    """Those of CONFIGS that the cluster has."""
    found = {key: cluster.cairn("kafka-configs", "--describe", "--entity-type", key[0], "--entity-name", key[1]) for key in CONFIGS}
    return {key: [config for config in configs if f" {config} " in found[key]] for key, configs in CONFIGS.items()}


def add_subnets(cluster):
    cluster.cairn("acl", "add", "bob", "read", "--topic", "t", "--host", "2001:db8::/32")
    cluster.cairn("acl", "add", "bob", "write", "--topic", "t", "--host", "10.1.0.0/16", "--deny")


def export(node, *more, status=0):
    return run_export(config_of(node), "--to", target_of(node), "-o", "json", *more, status=status)


def title(node):
    with open(os.path.join(target_of(node), "server.properties")) as file:
        return file.readline()


def test_a_cluster_with_the_levels_of_4_4_keeps_its_configs_and_subnets(clusters):
    cluster = clusters(nodes=1, **FILE)
    node = cluster.nodes[1]
    fill(cluster)
    add_subnets(cluster)
    assert node.stop() == 0

    assert "subnet" not in export(node) and "Kafka 4.4" in title(node)
    written = properties_of(target_of(node))
    assert FILE.items() <= written.items() and written["group.streams.min.task.offset.interval.ms"] == "100"
    import_and_start(cluster)
    assert carried(cluster) == CONFIGS and {row["host"] for row in cluster.ask("acl", "list")} == SUBNETS


def test_a_cluster_with_the_levels_of_4_3_leaves_those_configs_out(clusters):
    cluster = start_at(clusters(nodes=1, start=False, **FILE), "4.3")
    node = cluster.nodes[1]
    fill(cluster)
    assert node.stop() == 0

    assert export(node).count("Kafka 4.3 has no such config") == 8 and "Kafka 4.3" in title(node)
    assert FILE.keys() & properties_of(target_of(node)).keys() == {"authorizer.class.name", "super.users"}
    import_and_start(cluster)
    assert not any(carried(cluster).values())


@pytest.mark.parametrize("cure", ["sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.allow.unverified.audience=true"])
def test_kafka_4_4_gets_no_oauth_listener_that_it_would_refuse_or_open_wider(clusters, cure):
    node = clusters(nodes=1).nodes[1]
    assert node.stop() == 0
    settings = {key: value for key, value in validator_settings("client", "file:/none").items() if ".expected." not in key}
    node.cluster.settings.update(settings)
    node.configure(listeners=f"PLAINTEXT://{node.address},CLIENT://{node.host}:9094,CONTROLLER://{node.host}:9093",
                   listener_security_protocol_map="CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CLIENT:SASL_PLAINTEXT")
    assert "listener CLIENT has no expected audience" in run_export(config_of(node), "--to", target_of(node), status=1)

    key = "listener.name.client.sasl.oauthbearer.allow.unverified.issuer"
    assert key + " becomes true" in export(node, "--override", cure)
    assert properties_of(target_of(node))[key] == "true"
