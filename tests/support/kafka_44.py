"""Configs and ACLs that Kafka 4.4 has, and 4.3 has not."""
from support.tokens import STANDARD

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
