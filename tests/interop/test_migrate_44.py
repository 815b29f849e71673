"""What Kafka 4.4 has added goes from Cairn to it and back: configs, subnet ACLs, and a record for a dead-letter topic."""
import json
import os
import subprocess

import pytest
from jvm import FLAGS, class_path
from only_long import ONLY_LONG
from support.clients import kcat
from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, wait_for
from support.exporting import export_all, target_of
from support.identity_provider import Key, claims, jwks
from support.kafka_44 import CONFIGS, FILE, SUBNETS, add_subnets, carried, fill
from support.oauth_tools import error_of, message, validator_settings
from support.record_size import INVALID_RECORD, batch, send
from support.share_client import ShareConsumer, dead_letters
from support.share_dlq import configure_missing
from transcript import RECORD

pytestmark = [ONLY_LONG, pytest.mark.skipif(RECORD, reason="needs no referee")]
OAUTH_PORT = 9094


def check(cluster, key, subnets):
    """What has to be true of both."""
    assert carried(cluster) == CONFIGS and {row["host"] for row in cluster.ask("acl", "list")} == subnets

    wait_for(lambda: send(cluster, "t", batch(5000))["error_code"] == 0, "a record of the largest size")
    assert send(cluster, "t", batch(5001))["error_code"] == INVALID_RECORD
    assert send(cluster, "t", batch(5001, compressed=False))["error_code"] == 0

    address = cluster.nodes[1].host, OAUTH_PORT
    assert error_of(address, message(key.sign(claims(iss="any")))) is None
    assert "invalid_token" in error_of(address, message(key.sign(claims(aud="foreign"))))


def test_a_node_is_exported_to_kafka_4_4_and_imported_again(clusters, tmp_path):
    key, keys = Key("only"), tmp_path / "jwks.json"
    keys.write_text(json.dumps(jwks(key)))
    cluster = clusters(nodes=1, start=False, **FILE, offsets_topic_num_partitions=1, share_coordinator_state_topic_num_partitions=1,
                       log_cleaner_dedupe_buffer_size=4 << 20)
    node = cluster.nodes[1]
    cluster.settings.update(validator_settings("client", keys.as_uri()), **{
        "listeners": f"PLAINTEXT://{node.address},CLIENT://{node.host}:{OAUTH_PORT},CONTROLLER://{node.host}:{CONTROLLER_PORT}",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CLIENT:SASL_PLAINTEXT"})
    del cluster.settings["sasl.oauthbearer.expected.issuer"]
    cluster.settings["sasl.oauthbearer.allow.unverified.issuer"] = "true"
    cluster.start()
    fill(cluster)
    add_subnets(cluster)

    # The dead-letter topic is missing, so the rejected record waits. Kafka may create the topic.
    kcat(cluster, "-P", "-t", "t", text="rejected\n")
    consumer = configure_missing(cluster, "dlq.queue", "queue")
    consumer.reject(1)
    consumer.close()
    check(cluster, key, SUBNETS)
    assert node.stop() == 0
    node.configure(errors_deadletterqueue_auto_create_topics_enable="true")
    export_all(cluster)

    properties = os.path.join(target_of(node), "server.properties")
    node.launch(["java", *FLAGS, "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=" + keys.as_uri(), "-cp", class_path(hosted=False),
                 "kafka.Kafka", properties])
    wait_for(node.answers, "Kafka")
    cluster.wait_ready()
    check(cluster, key, SUBNETS)
    consumer = ShareConsumer(cluster, "t", group="queue")
    consumer.acquire(1)  # Kafka loads the share partition for it.
    consumer.close()
    wait_for(lambda: "dlq.queue" in cluster.cairn("topic", "list"), "the dead-letter topic")
    assert [value for _, value, _ in dead_letters(cluster, "dlq.queue", 1)] == [b"rejected"]
    cluster.cairn("acl", "add", "carol", "read", "--topic", "t", "--host", "10.7.0.0/24")
    assert node.stop() in (0, 143)

    again = os.path.join(node.directory, "again")
    subprocess.run([CAIRN, "import", properties, "--to", again], check=True, stdout=subprocess.DEVNULL, timeout=GUARD_S)
    node.launch([CAIRN, "server", os.path.join(again, "server.properties")])
    cluster.wait_ready()
    check(cluster, key, SUBNETS | {"10.7.0.0/24"})
    assert "FinalizedVersionLevel: 4.4-IV2" in cluster.cairn("kafka-features", "describe")
    assert len(dead_letters(cluster, "dlq.queue", 1)) == 1
