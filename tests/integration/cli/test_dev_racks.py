"""`cairn dev --racks`, and the drills `kill-rack` and `pause-rack`."""
# A test names the imported fixture `host` as its parameter.
# ruff: noqa: F811
import json
import os
import pathlib
import signal
import subprocess

import pytest

from support.cluster import CAIRN, GUARD_S, wait_for
from support.dev import host, nodes_at, run  # noqa: F401

pytestmark = pytest.mark.usefixtures("dev_loops")


def start(address, directory, *options):
    done = run("dev", "--detach", "--host", address, "--dir", directory, *options)
    assert done.returncode == 0, done.stderr


def ask(address, *words):
    return json.loads(run(*words, "--bootstrap-server", f"{address}:9092", "-o", "json").stdout)


def racks(address):
    return "".join(row["rack"] or "-" for row in ask(address, "cluster", "describe"))


def is_stopped(process):
    return pathlib.Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()[0] == "T"


def test_a_directory_keeps_its_racks_and_deals_new_nodes_out(host, tmp_path):
    start(host, tmp_path, "--racks", 3)
    assert racks(host) == "abc"
    assert run("dev", "--stop", "--dir", tmp_path).returncode == 0

    done = run("dev", "--detach", "--dir", tmp_path, "--racks", 2)
    assert done.returncode == 1 and "node 3 is not in rack a" in done.stderr
    assert run("dev", "--detach", "--dir", tmp_path, "--racks", 4).returncode == 2

    start(host, tmp_path, "--nodes", 4)
    assert racks(host) == "abca"
    done = run("drill", "kill-rack", "--dir", tmp_path)
    assert done.returncode == 1 and "rack a has 2 of the 4 running nodes" in done.stderr


def test_a_cluster_without_racks_gets_them_only_from_its_files(host, tmp_path):
    start(host, tmp_path)
    assert racks(host) == "---"

    done = run("dev", "--detach", "--dir", tmp_path, "--racks", 3)
    assert done.returncode == 1 and "node 1 is not in rack a" in done.stderr
    done = run("drill", "pause-rack", "--dir", tmp_path)
    assert done.returncode == 1 and "has no rack" in done.stderr

    server = ("--bootstrap-server", f"{host}:9092")
    subprocess.run([CAIRN, "produce", "t", *server], input=b"kept\n", timeout=GUARD_S, check=True)
    assert run("dev", "--stop", "--dir", tmp_path).returncode == 0
    for node, rack in enumerate("abc", 1):
        with open(tmp_path / f"{node}/server.properties", "a") as file:
            file.write(f"broker.rack={rack}\n")
    start(host, tmp_path, "--racks", 3)
    assert racks(host) == "abc" and run("consume", "t", "--until-end", *server).stdout == "kept\n"


@pytest.mark.parametrize("fault", ["kill-rack", "pause-rack"])
@pytest.mark.parametrize("nodes", [3, 6])
def test_the_loss_of_each_rack_loses_no_record(host, tmp_path, nodes, fault):
    start(host, tmp_path, "--racks", 3, "--nodes", nodes)
    assert racks(host) == "abc" * (nodes // 3)
    assert {row["role"] for row in ask(host, "quorum", "describe")} == {"leader", "voter"}
    before = set(nodes_at(host))

    done = subprocess.run([CAIRN, "drill", fault, "--times", "3", "--dir", tmp_path, "-o", "json"],
                          capture_output=True, text=True, timeout=GUARD_S * 3, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    report = json.loads(done.stdout)
    assert [(row["fault"], row["rack"]) for row in report["faults"]] == [(fault, rack) for rack in "abc"]
    assert any(row["controller"] for row in report["faults"])
    assert report["acknowledged"] > 0 and report["lost"] == report["duplicated"] == report["reordered"] == 0

    after = set(nodes_at(host))
    assert len(after) == nodes and len(after & before) == (nodes if fault == "pause-rack" else 0)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL], ids=["SIGINT", "SIGKILL"])
def test_an_interrupted_pause_leaves_no_process_stopped(host, tmp_path, number):
    start(host, tmp_path, "--racks", 3, "--nodes", 6)
    processes = nodes_at(host)
    with subprocess.Popen([CAIRN, "drill", "pause-rack", "--times", "1000", "--dir", tmp_path], start_new_session=True) as drill:
        try:
            wait_for(lambda: sum(map(is_stopped, processes)) == 2, "a rack to be stopped")
            os.killpg(drill.pid, number)
            drill.wait(GUARD_S)
        finally:
            drill.kill()

    wait_for(lambda: not any(map(is_stopped, processes)), "all nodes to continue")
