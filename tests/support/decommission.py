"""Test helpers for brokers that are drained or lost."""

from support.cluster import PATIENT, wait_for

SETTINGS = {"num_io_threads": 3, "min_insync_replicas": 1, **PATIENT}


def lose(cluster, number):
    cluster.nodes[number].kill()
    wait_for(lambda: "broker %d is down" % number in cluster.run("doctor").stdout, "the broker to be fenced")
