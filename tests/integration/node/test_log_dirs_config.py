"""A node has no default for the place of its data."""
import os
import subprocess

import pytest

from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, wait_for


def run(*arguments):
    return subprocess.run([CAIRN, *map(str, arguments)], capture_output=True, text=True, timeout=GUARD_S)


def is_ready(node):
    try:
        return node.get("/readyz", None) == "ok\n"
    except ConnectionError:
        return False


@pytest.mark.parametrize("command", [
    "server FILE", "kafka-storage info --config FILE", "export FILE --dry-run", "quorum recover FILE --dry-run"])
def test_a_broker_needs_log_dirs(clusters, command):
    node = clusters(1, start=False).nodes[1]
    path = node.configure(log_dirs="", metadata_log_dir=node.disks[0])[-1]
    done = run(*command.replace("FILE", path).split())
    said = " ".join((done.stdout + done.stderr).split())
    assert done.returncode == 1 and "log.dirs is not set" in said and "its data is in /tmp/kafka-logs" in said
    assert not os.path.exists(node.disks[0])


def test_a_controller_needs_only_its_metadata_directory(clusters):
    node = clusters(1, start=False).nodes[1]
    path = node.configure(log_dirs="", metadata_log_dir=node.disks[0], process_roles="controller",
                          listeners=f"CONTROLLER://{node.host}:{CONTROLLER_PORT}")[-1]
    for starts in 1, 2:
        node.launch(node.command(path))
        wait_for(lambda starts=starts: node.log().count(f"log.dirs={node.disks[0]} ") == starts, "the start")
        wait_for(lambda: is_ready(node), "the controller")
        node.stop()
    assert "/tmp/kafka-logs" not in node.log() + run("kafka-storage", "info", "--config", path).stdout
