"""Test helpers for `cairn mirror`."""

from support.cluster import wait_for


def lines(first, end):
    return "".join("record-%04d\n" % number for number in range(first, end))


def describe(cluster, name="m"):
    return cluster.ask("mirror", "describe", name)[0]


def wait_copied(target, *ends):
    wait_for(lambda: [(row["end"], row["lag"]) for row in describe(target)["partitions"]] == [(end, 0) for end in ends], "the copy")
