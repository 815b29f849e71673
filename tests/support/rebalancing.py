"""Test helpers for running and interrupting `cairn rebalance`."""
import signal
import subprocess

import pytest

from support.clients import Writer
from support.cluster import CAIRN, GUARD_S

SLOW = {"replica_fetch_max_bytes": 100000, "replica_fetch_response_max_bytes": 100000}


@pytest.fixture
def begin():
    """Starts a command, and returns it once it follows its moves."""
    started = []

    def start(cluster, *arguments):
        process = subprocess.Popen([CAIRN, *map(str, arguments), "--bootstrap-server", cluster.bootstrap],
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        started.append(process)
        process.said = ""
        while "continues if this command exits" not in process.said:
            line = process.stderr.readline()
            assert line, process.said
            process.said += line
        return process

    yield start
    for process in started:
        with process:
            process.kill()


def outcome(process):
    """Its exit status, and all that it has written to stderr."""
    process.wait(GUARD_S)
    return process.returncode, process.said + process.stderr.read()


def interrupt(process):
    process.send_signal(signal.SIGINT)
    process.wait(GUARD_S)


def fill(cluster, topic, partitions, kilobytes=1000):
    writer = Writer(cluster, topic)
    for number in range(partitions * kilobytes // 10):
        writer.write(b"%010000d" % number, partition=number % partitions)
    writer.finish()
    return writer


def homes(cluster, topic):
    return [row["replicas"] for row in cluster.ask("topic", "describe", topic)]


def throttles(cluster, *topics):
    owners = [("--topic", topic) for topic in topics] + [("--broker", number) for number in cluster.nodes]
    return {(owner[1], row["name"]): row["value"] for owner in owners for row in cluster.ask("config", "list", *owner)
            if "throttled" in row["name"] or "alter.log.dirs" in row["name"]}
