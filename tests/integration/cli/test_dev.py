"""`cairn dev`: its directory is the cluster, and a start succeeds or leaves nothing behind."""
import json
import os
import re
import shutil
import socket
import subprocess

import pytest

from support.cluster import CAIRN, GUARD_S, wait_for
from support.dev import host, nodes_at, run  # noqa: F401
from support.registry_tools import Registry

pytestmark = pytest.mark.usefixtures("dev_loops")


def test_a_copy_of_a_directory_leaves_the_tables_of_the_original_alone(tmp_path, host):
    def cairn(*words):
        done = run(*words, "--bootstrap-server", host + ":9092")
        assert done.returncode == 0, done.stderr
        return done.stdout

    def table():
        return json.loads(cairn("table", "list", "-o", "json"))[0]

    assert run("dev", "--detach", "--nodes", 1, "--host", host, "--dir", tmp_path / "d").returncode == 0
    cairn("topic", "create", "t", "--config", "iceberg.enable=true")
    wait_for(lambda: list(tmp_path.glob("d/tables/t/*/metadata/*.json")), "the first commit")
    run("dev", "--stop", "--dir", tmp_path / "d")
    shutil.copytree(tmp_path / "d", tmp_path / "copy")

    assert run("dev", "--detach", "--nodes", 1, "--host", host, "--dir", tmp_path / "copy").returncode == 0
    cairn("config", "set", "--topic", "t", "iceberg.enable=false")
    cairn("table", "drop", "t")
    cairn("cluster", "confirm-store")
    wait_for(lambda: "another iceberg.url" in (table()["problem"] or ""), "the refusal")
    run("dev", "--stop", "--dir", tmp_path / "copy")
    assert list(tmp_path.glob("d/tables/t/*/metadata/*.json"))


def test_a_directory_works_from_anywhere_and_wherever_it_is_put(tmp_path, host):
    elsewhere = tmp_path / "else"
    elsewhere.mkdir()

    def start(directory, cwd):
        done = run("dev", "--detach", "--nodes", 1, "--host", host, "--dir", directory, cwd=cwd)
        assert done.returncode == 0, done.stderr
        described = run("cluster", "describe", "-o", "json", "--bootstrap-server", host + ":9092")
        assert run("dev", "--stop", "--dir", directory, cwd=cwd).stdout == "Stopped 1 node.\n"
        return json.loads(described.stdout)[0]["cluster"]

    first = start("d", tmp_path)
    assert start("../d", elsewhere) == first
    (tmp_path / "d").rename(tmp_path / "moved")
    assert start("../moved", elsewhere) == first
    shutil.copytree(tmp_path / "moved", tmp_path / "copy")
    file = tmp_path / "copy/1/server.properties"  # As earlier versions wrote it, and with a disk that was added by hand.
    file.write_text(re.sub("log.dirs=.*", "log.dirs=moved/1/data,moved/1/more", file.read_text()))
    assert start("../copy", elsewhere) == start("copy", tmp_path) == first
    assert (tmp_path / "copy/1/more").exists() and not (tmp_path / "moved/1/more").exists()
    assert sorted(os.listdir(tmp_path)) == ["copy", "else", "moved"] and not os.listdir(elsewhere)
    shutil.rmtree(tmp_path / "copy/1/data")
    done = run("dev", "--detach", "--nodes", 1, "--host", host, "--dir", "copy", cwd=tmp_path)
    assert done.returncode == 1 and "is moved/1/data" in done.stderr


@pytest.mark.parametrize("port", [9193, 9646])
def test_a_port_that_is_taken_is_named(tmp_path, host, port):
    with socket.create_server((host, port)):
        done = run("dev", "--detach", "--host", host, "--dir", tmp_path)
    assert done.returncode == 1 and "%s:%d: Address already in use" % (host, port) in done.stderr
    assert not os.listdir(tmp_path), "or it would be too late for another --port"


def test_a_taken_port_of_the_schema_registry_stops_no_start(tmp_path, host):
    def dev(*words):
        done = run("dev", "--dir", tmp_path, "--host", host, *words)
        assert done.returncode == 0, done.stderr
        return done

    with socket.create_server((host, 8081)):
        assert "\nSchema registry: http://%s:8091\n" % host in dev("--detach", "--nodes", 2).stdout
    schema_id = Registry(host, 8091).register("t-value", '"long"')
    assert Registry(host, 8082).ok("GET", "/schemas/ids/%d" % schema_id)["schema"] == '"long"'
    dev("--stop")

    with socket.create_server((host, 8091)):
        done = dev("--detach")
        assert "node 1 starts without its schema registry port" in done.stderr and "%s:8091" % host in done.stderr
        assert "\nSchema registry: http://%s:8082\n" % host in done.stdout
    nodes = json.loads(dev("--detach", "-o", "json").stdout)
    assert [node["schema_registry"] for node in nodes] == [None, "http://%s:8082" % host]


def test_a_node_that_ends_is_heard_and_the_others_do_not_stay(tmp_path, host):
    (tmp_path / "2").mkdir()
    (tmp_path / "2/data").write_text("no directory")
    done = run("dev", "--detach", "--host", host, "--dir", tmp_path)
    assert done.returncode == 1 and "node 2 exited" in done.stderr and "2/data" in done.stderr
    assert "not ready" not in done.stderr and not nodes_at(host)
    with socket.create_server((host, 9194)):  # Now that there are files, they say which ports count.
        done = run("dev", "--detach", "--host", host, "--dir", tmp_path)
    assert done.returncode == 1 and "%s:9194: Address already in use" % host in done.stderr


def test_it_answers_in_json(tmp_path, host):
    def dev(*words):
        return json.loads(run("dev", "--dir", tmp_path, "-o", "json", *words).stdout)

    node, = dev("--detach", "--nodes", 1, "--host", host)
    assert node == {"node": 1, "pid": nodes_at(host)[0], "started": True, "address": host + ":9092",
                    "console": "http://%s:9644" % host, "directory": "%s/1/" % tmp_path.resolve(),
                    "schema_registry": "http://%s:8081" % host}
    assert dev("--detach", "--nodes", 1, "--host", host) == [{**node, "started": False}]
    assert dev("--stop") == [{"node": 1, "pid": node["pid"], "stopped": True}]
    assert dev("--stop") == []


def test_a_tiered_cluster_prints_a_topic_that_works_and_takes_its_store_along(tmp_path, host):
    def dev(name, *words):
        return run("dev", "--dir", tmp_path / name, "--host", host, *words)

    def client(*words, text=None):
        return subprocess.run([CAIRN, *words, "--bootstrap-server", host + ":9092"], input=text, capture_output=True, text=True,
                              check=True, timeout=GUARD_S).stdout

    command = re.search(r"topic create archive .*", dev("first", "--nodes", 1, "--detach", "--tiered").stdout)[0]
    assert run(*command.split()).returncode == 0
    client("config", "set", "local.retention.ms=1", "--topic", "archive")
    client("produce", "archive", text="old\n")
    wait_for(lambda: client("kafka-get-offsets", "--topic", "archive", "--time", "earliest-local") == "archive:0:1\n", "the upload")
    assert dev("first", "--stop").returncode == 0
    (tmp_path / "first").rename(tmp_path / "second")
    assert "Remote store: " in dev("second", "--nodes", 1, "--detach").stdout
    assert client("consume", "archive", "--until-end") == "old\n" and not (tmp_path / "first").exists()
    assert dev("second", "--stop").returncode == dev("plain", "--nodes", 1, "--detach").returncode == 0
    refused = dev("plain", "--nodes", 1, "--detach", "--tiered")
    assert refused.returncode == 1 and "without tiered storage" in refused.stderr


@pytest.mark.parametrize("before, stopped", [(1, False), (1, True), (2, False), (2, True)])
def test_added_nodes_become_voters(tmp_path, host, before, stopped):
    def succeed(*words):
        done = run(*words)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    dev, second = ["dev", "--dir", tmp_path, "--host", host], ["--bootstrap-server", host + ":9093"]
    succeed(*dev, "--detach", "--nodes", before)
    succeed("topic", "create", "old", "--bootstrap-server", host + ":9092")
    if stopped:
        succeed(*dev, "--stop")
    nodes = json.loads(succeed(*dev, "--detach", "--nodes", 3, "-o", "json"))
    assert all("3@%s:9194\n" % host in path.read_text() for path in tmp_path.glob("*/server.properties"))
    wait_for(lambda: run("doctor", *second).returncode == 0, "a healthy cluster")
    if before == 1:
        for name, value in ("default.replication.factor", "3"), ("min.insync.replicas", "2"):
            assert succeed("config", "get", name, "--broker", 1, *second).split()[3:5] == [name, value]

    os.kill(nodes[0]["pid"], 9)
    wait_for(lambda: run("config", "set", "retention.ms=5000", "--topic", "old", *second).returncode == 0, "a controller without node 1")


def test_a_restart_keeps_the_number_of_nodes(tmp_path, host):
    dev = ["dev", "--dir", tmp_path, "--host", host]
    assert run(*dev, "--detach", "--nodes", 1).returncode == 0
    assert run(*dev, "--stop").returncode == 0
    assert [node["node"] for node in json.loads(run(*dev, "--detach", "-o", "json").stdout)] == [1]


def test_the_client_config_of_another_cluster_is_not_used(tmp_path, host, monkeypatch):
    (tmp_path / "client.properties").write_text("security.protocol=SSL\n")
    monkeypatch.setenv("CAIRN_CONFIG", str(tmp_path / "client.properties"))
    for expected in "Ready", "Already running":
        done = run("dev", "--dir", tmp_path / "dev", "--host", host, "--detach", "--nodes", 1)
        assert done.stdout.startswith(expected), done.stderr
