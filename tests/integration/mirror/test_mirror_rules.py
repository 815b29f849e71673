"""A line that one broker's file lacks, at the source or here, shortens no mirrored topic's retention."""
import subprocess

from support.cluster import CAIRN, wait_for

DAY_MS = 86400000


def with_one_lacking(clusters, **line):
    cluster = clusters(start=False)
    for node in cluster.nodes.values():
        node.start(**({} if node.id == 1 else line))
    cluster.wait_ready()
    return cluster


def configs_at(node, *more):
    return subprocess.run([CAIRN, "kafka-configs", "--bootstrap-server", node.address, "--describe", "--topic", "t", *more],
                          capture_output=True, text=True, check=False).stdout


def mirrored_configs(source, target):
    target.cairn("mirror", "create", "m", "--source", source.nodes[1].address)
    wait_for(lambda: target.run("topic", "describe", "t").returncode == 0, "the mirrored topic")
    return wait_for(lambda: configs_at(target.nodes[1]), "its configs")


def test_each_source_broker_describes_the_retention_that_holds(clusters):
    source = with_one_lacking(clusters, log_retention_ms=-1)
    source.create("t")
    for node in source.nodes.values():
        assert " retention.ms=-1 " in configs_at(node, "--all")
    assert " retention.ms=-1 " in mirrored_configs(source, clusters(1))


def test_the_topic_does_not_rely_on_a_default_that_the_brokers_here_differ_in(clusters):
    source = clusters(1)
    source.create("t")
    assert f" retention.ms={7 * DAY_MS} " in mirrored_configs(source, with_one_lacking(clusters, log_retention_ms=DAY_MS))
