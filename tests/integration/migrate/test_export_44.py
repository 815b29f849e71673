"""What `cairn export` does with the configs and ACLs of Kafka 4.4. Kafka itself starts on it in interop/test_migrate_44.py."""
import os

import pytest
from support.exporting import config_of, properties_of, run_export, start_at, target_of
from support.kafka_44 import CONFIGS, FILE, SUBNETS, add_subnets, carried, fill
from support.oauth_tools import validator_settings
from support.reimport import import_and_start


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
    said = run_export(config_of(node), "--to", target_of(node), status=1)
    assert "listener CLIENT has no expected audience" in said and "listener CLIENT has no expected issuer" in said

    key = "listener.name.client.sasl.oauthbearer.allow.unverified.issuer"
    export(node, "--override", cure, "--override", key + "=true")
    assert properties_of(target_of(node))[key] == "true"
