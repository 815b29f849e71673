"""Test helpers for compacted logs."""

from support.clients import lines_of
from support.cluster import wait_for

QUICK = {"log_cleaner_backoff_ms": 50, "log_cleaner_min_cleanable_ratio": 0.01}


def read_keyed(cluster, topic, **settings):
    """[(offset, key, value or None)] of a topic with one partition."""
    found = []
    for line in lines_of(cluster, topic, "%o %k %S %s", **settings):
        offset, key, size, value = line.split(" ", 3)
        found.append((int(offset), key, None if size == "-1" else value))
    return found


def state_of(records):
    return {key: value for _, key, value in records}


def wait_compacted(cluster, topic, end, nodes=()):
    """Every replica does it for itself."""
    def is_done(node):
        lines = [line for line in node.log().splitlines() if "compacted a partition" in line and "topic=%s " % topic in line]
        return lines and int(lines[-1].split(" to=")[1].split()[0]) >= end

    wait_for(lambda: all(is_done(node) for node in nodes or cluster.nodes.values()), "the compaction of " + topic)
