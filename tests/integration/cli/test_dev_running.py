"""A cluster of `cairn dev` ends with its terminal, and is found from any directory."""
import concurrent.futures
import json
import os
import signal
import socket
import subprocess

import pytest

from support.cluster import CAIRN, GUARD_S
from support.dev import host, nodes_at, run  # noqa: F401

pytestmark = pytest.mark.usefixtures("dev_loops")


@pytest.fixture
def address(host):  # noqa: F811
    return host


def start(directory, address, *words):
    done = run("dev", "--detach", "--nodes", 1, "--host", address, "--dir", directory, *words)
    assert done.returncode == 0, done.stderr
    return done.stdout


def foreground(directory, address, before=()):
    process = subprocess.Popen([*before, CAIRN, "dev", "--nodes", "1", "--host", address, "--dir", directory],
                               stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
    assert any("Ctrl-C" in line for line in process.stdout)
    return process


def test_closing_the_terminal_stops_the_cluster(tmp_path, address):
    process = foreground(tmp_path, address, ["env", "--default-signal=HUP"])
    process.stdout.close()
    process.send_signal(signal.SIGHUP)
    assert process.wait(GUARD_S) == 0 and not nodes_at(address)


def test_another_terminal_leaves_a_running_cluster_alone_when_it_closes(tmp_path, address):
    start(tmp_path, address)
    process = foreground(tmp_path, address, ["env", "--default-signal=HUP"])
    process.send_signal(signal.SIGHUP)
    assert process.wait(GUARD_S) == 0 and nodes_at(address)
    process.stdout.close()


def test_a_comma_is_refused_in_the_directory_and_works_above_it(tmp_path, address):
    project = tmp_path / "a, b"
    project.mkdir()
    assert "has a comma" in run("dev", "--detach", "--host", address, "--dir", project).stderr
    assert run("dev", "--detach", "--nodes", 1, "--host", address, cwd=project).returncode == 0

    assert "has a comma" in run("drill", "pause", "--dir", project / "cairn-dev").stderr
    assert f"--stop --dir '{project}/cairn-dev'" in run("dev", "--status", "--host", address, cwd=tmp_path).stdout
    assert run("dev", "--stop", "--dir", project / "cairn-dev").stdout == "Stopped 1 node.\n"


def test_under_nohup_it_runs_until_it_is_stopped_from_elsewhere(tmp_path, address):
    process = foreground(tmp_path / "one", address, ["nohup"])
    process.send_signal(signal.SIGHUP)
    assert run("ready", "--bootstrap-server", address + ":9092").returncode == 0

    assert run("dev", "--stop", "--host", address, cwd=tmp_path).stdout == f"Stopped 1 node in {tmp_path}/one.\n"
    assert process.wait(GUARD_S) == 0
    process.stdout.close()


def test_status_and_stop_find_clusters_and_do_not_guess_among_them(tmp_path, address):
    def dev(*words):
        return run("dev", "--host", address, *words, cwd=tmp_path)

    assert (dev("--status").returncode, dev("--status", "-o", "json").stdout.strip()) == (1, "[]")
    start(tmp_path / "it's one", address)
    start(tmp_path / "two", address, "--port", 9292)

    status = dev("--status")
    assert status.returncode == 0 and f"Running: 1 of 1 node at {address}:9292\nConsole: " in status.stdout
    assert [node["directory"] for node in json.loads(dev("--status", "--port", 9292, "-o", "json").stdout)] == [f"{tmp_path}/two/1/"]

    refused = dev("--stop")
    assert refused.returncode == 1 and len(nodes_at(address)) == 2
    command, = (line.replace("cairn", CAIRN, 1) for line in refused.stderr.splitlines() if "s one" in line)
    assert subprocess.check_output(command, shell=True, text=True) == "Stopped 1 node.\n"
    assert dev("--stop").stdout == f"Stopped 1 node in {tmp_path}/two.\n" and not nodes_at(address)


def test_a_directory_with_its_own_cluster_stops_no_other(tmp_path, address):
    start(tmp_path / "cairn-dev", address)
    assert run("dev", "--stop", cwd=tmp_path).stdout == "Stopped 1 node.\n"
    start(tmp_path / "other", address)
    assert run("dev", "--stop", "--host", address, cwd=tmp_path).stdout == "Nothing was running.\n" and nodes_at(address)


def test_a_taken_port_names_its_owner(tmp_path, address):
    with socket.create_server((address, 9644)):
        assert f"Process {os.getpid()} (" in run("dev", "--detach", "--host", address, "--dir", tmp_path / "two").stderr

    start(tmp_path / "one", address)
    refused = run("dev", "--detach", "--host", address, "--dir", tmp_path / "two")
    assert refused.returncode == 1 and f"`cairn dev --stop --dir {tmp_path}/one`" in refused.stderr


def test_port_0_gives_each_cluster_its_own_ports_and_a_directory_keeps_them(tmp_path, address):
    def nodes(name):
        return json.loads(start(tmp_path / name / "dev", address, "--port", 0, "-o", "json"))

    with concurrent.futures.ThreadPoolExecutor() as pool:
        first = [node for node, in pool.map(nodes, "abc")]
    assert len({node[key] for node in first for key in ("address", "console", "schema_registry")}) == 9
    assert all(run("ready", "--bootstrap-server", node["address"]).returncode == 0 for node in first)

    assert run("dev", "--stop", "--dir", tmp_path / "a/dev").returncode == 0
    assert nodes("a")[0]["address"] == first[0]["address"]
    assert f"Already running: 1 broker at {first[0]['address']}\n" in start(tmp_path / "a/dev", address)


def test_all_addresses_are_printed_and_fewer_nodes_are_refused(tmp_path, address):
    assert f"CAIRN_BOOTSTRAP={address}:9092,{address}:9093,{address}:9094\n" in start(tmp_path, address, "--nodes", 3)
    for count in 1, 2:
        refused = run("dev", "--detach", "--dir", tmp_path, "--nodes", count)
        assert refused.returncode == 1 and "a cluster of 3 nodes" in refused.stderr


def test_a_directory_that_cannot_be_created_is_named_with_the_cause(tmp_path, address):
    (tmp_path / "file").write_text("")
    refused = run("dev", "--detach", "--host", address, "--dir", tmp_path / "file/dev")
    assert refused.returncode == 1 and "file/dev/1/: Not a directory" in refused.stderr
