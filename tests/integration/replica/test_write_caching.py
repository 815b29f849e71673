"""A replica flushes before it confirms, unless its topic or all brokers have write caching."""
import re

from support.cluster import wait_for
from support.power_failure import flushing

LOOPS = {"num_io_threads": 4}


def wait_durable(cluster, topic, is_durable):
    cluster.cairn("produce", topic, text="record\n")
    wait_for(lambda: flushing(cluster, topic) == [is_durable] * len(cluster.nodes), f"{topic} to be durable: {is_durable}")


def described(cluster, topic):
    text = cluster.cairn("kafka-configs", "--describe", "--all", "--entity-type", "topics", "--entity-name", topic)
    return re.search(r" write\.caching=(\w+) .*synonyms=\{(.*)\}", text).groups()


def level(cluster):
    return int(re.search(r"cairn.version.*FinalizedVersionLevel: (\d+)", cluster.cairn("kafka-features", "describe"))[1])


def restart(cluster, node, **settings):
    assert node.stop() == 0
    node.start(**settings)
    cluster.wait_ready()


def test_a_topic_is_durable_until_it_or_the_brokers_cache(clusters):
    cluster = clusters(offsets_topic_num_partitions=1, **LOOPS)
    cluster.create("t", flush_messages=1000)
    cluster.create("own", write_caching="false")
    wait_durable(cluster, "t", True)
    assert described(cluster, "t") == ("false", "DEFAULT_CONFIG:log.write.caching=false")

    cluster.cairn("config", "set", "write.caching=true", "--topic", "t")
    wait_durable(cluster, "t", False)
    cluster.cairn("config", "unset", "write.caching", "--topic", "t")
    wait_durable(cluster, "t", True)

    cluster.cairn("consume", "t", "--group", "g", "--until-end")
    wait_for(lambda: flushing(cluster, "__consumer_offsets") == [True] * 3, "durable offsets")
    cluster.cairn("config", "set", "log.write.caching=true", "--all-brokers")
    wait_durable(cluster, "t", False)
    wait_for(lambda: flushing(cluster, "__consumer_offsets") == [False] * 3, "cached offsets")
    wait_durable(cluster, "own", True)
    assert described(cluster, "t")[1].startswith("DYNAMIC_DEFAULT_BROKER_CONFIG:log.write.caching=true")

    cluster.cairn("config", "unset", "log.write.caching", "--all-brokers")
    wait_durable(cluster, "t", True)


def test_no_broker_caches_while_their_files_differ(clusters):
    cluster = clusters(log_write_caching="true", **LOOPS)
    cluster.create("t")

    restart(cluster, cluster.nodes[2], log_write_caching="false")
    wait_durable(cluster, "t", True)
    assert described(cluster, "t")[0] == "false"
    wait_for(lambda: "log.write.caching differs between nodes" in cluster.run("doctor").stdout, "doctor's finding")

    restart(cluster, cluster.nodes[2])
    wait_durable(cluster, "t", False)


def test_the_schemas_never_cache(clusters):
    cluster = clusters(1, log_write_caching="true", **LOOPS)
    cluster.create("_schemas", cleanup_policy="compact", schema_registry_managed="true")
    wait_for(lambda: flushing(cluster, "_schemas") == [True], "the marker")
    assert "needs write.caching=false" in cluster.cairn("config", "set", "write.caching=true", "--topic", "_schemas", status=1)


def test_a_bad_value_is_rejected(clusters):
    cluster = clusters(1, **LOOPS)
    node = cluster.nodes[1]
    cluster.create("t")
    assert "write.caching" in cluster.cairn("config", "set", "write.caching=disabled", "--topic", "t", status=1)
    assert "log.write.caching" in cluster.cairn("config", "set", "log.write.caching=1", "--all-brokers", status=1)
    assert "log.journal.bytes" in cluster.cairn("config", "set", "log.journal.bytes=65536", "--all-brokers", status=1)

    assert node.stop() == 0
    assert node.start(log_journal_bytes=65535).process.wait(30) != 0
    assert "log.journal.bytes" in node.log()
    node.process = None


def test_the_level_stays_at_8_until_it_is_raised(clusters):
    cluster = clusters(1, **LOOPS)
    cluster.create("t", write_caching="false", delete_protection_enable="true")
    assert level(cluster) == 9

    cluster.cairn("kafka-features", "downgrade", "--feature", "cairn.version=8")
    restart(cluster, cluster.nodes[1])
    wait_durable(cluster, "t", True)
    assert level(cluster) == 8

    cluster.cairn("kafka-features", "upgrade", "--feature", "cairn.version=9")
    wait_for(lambda: level(cluster) == 9, "the level")
