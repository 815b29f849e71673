"""Test helpers for dead-letter topics of share groups."""

from support.cluster import wait_for
from support.share_client import ShareConsumer, set_group

METRIC = 'kafka_server_sharegroupmetrics_deadletterqueue%s_total{group="%s"} '


def set_level(cluster, level):
    cluster.cairn("kafka-features", "upgrade" if level == 2 else "downgrade", "--feature", "share.version=%d" % level)


def configure(cluster, dlq="dlq.g", group="g", **more):
    set_group(cluster, group, share_auto_offset_reset="earliest", errors_deadletterqueue_topic_name=dlq,
              errors_deadletterqueue_copy_record_enable="true", **more)
    return ShareConsumer(cluster, "t", group=group)


def configure_missing(cluster, dlq="dlq.g", group="g", **more):
    """The same with a topic that does not exist, which can be set only while brokers may create it."""
    alter = ["kafka-configs", "--alter", "--entity-type", "brokers", "--entity-default"]
    names = ["errors.deadletterqueue.auto.create.topics.enable", "errors.deadletterqueue.topic.name.prefix"]
    cluster.cairn(*alter, "--add-config", "%s=true,%s=" % tuple(names))
    consumer = configure(cluster, dlq, group, **more)
    cluster.cairn(*alter, "--delete-config", ",".join(names))
    return consumer


def counted(node, name, group="g"):
    return sum(int(line.split()[1]) for line in node.get("/metrics").splitlines() if line.startswith(METRIC % (name, group)))


def wait_for_failure(node, group="g"):
    wait_for(lambda: counted(node, "failedproducerequests", group), "a failed write of group " + group)
