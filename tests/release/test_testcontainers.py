"""The Kafka modules of Testcontainers for Java, Python, Go and Node start the image, and kcat uses the node.

    /usr/bin/python3 -m pytest tests/release/test_testcontainers.py      (as root, without -n)

It builds the images with `make image`; BUILD=no uses those of the last run. It starts Docker engines of its own:
one without a bridge or firewall rules for the build, then one in a new network namespace for the containers.
Images stay in build/engine and libraries in build/containers.
"""
import os
import pathlib
import shutil

import pytest

from support.cluster import GUARD_S, ROOT
from support.docker_daemon import LIBRARIES, dockerd, run

PROGRAMS = pathlib.Path(__file__).with_name("containers")
IMAGE = "cairn-testcontainers:8.0.0"


@pytest.fixture(scope="module")
def engine():
    assert os.geteuid() == 0, "starting a Docker engine needs root"
    for packages in ("interop", "engine", "drill"):
        run(f"{ROOT}/deploy/deps.sh", packages)
    LIBRARIES.mkdir(parents=True, exist_ok=True)
    if os.environ.get("BUILD") != "no":
        with dockerd(["--mount"], "--bridge=none", "--iptables=false", "--ip-forward=false", "--ip-masq=false") as builder:
            builder.run("make", "-C", ROOT, "image")
    with dockerd(["--mount", "--net"]) as started:
        started.run("ip", "link", "set", "lo", "up")
        yield started


def install(manifest, directory, *command):
    """Runs the command in a new directory with a copy of the manifest, unless it has succeeded with that manifest."""
    wanted, directory = (PROGRAMS / manifest).read_text(), LIBRARIES / directory
    done = directory / "done"
    if not done.exists() or done.read_text() != wanted:
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir(parents=True)
        shutil.copy(PROGRAMS / manifest, directory)
        run(*command, cwd=directory)
        done.write_text(wanted)


@pytest.fixture(scope="module")
def java(engine):
    install("pom.xml", "jars", "mvn", "-q", "-B", "-DoutputDirectory=.", "dependency:copy-dependencies")
    # The module asks for version 1.44 of the API by default, and Debian 12's engine has 1.41.
    version = engine.run("docker", "version", "--format", "{{.Server.APIVersion}}").strip()
    return ["java", "-XX:TieredStopAtLevel=1", f"-Dapi.version={version}", "-cp", f"{LIBRARIES}/jars/*",
            PROGRAMS / "Start.java"]


@pytest.fixture(scope="module")
def python(engine):
    install("requirements.txt", "python", "/usr/bin/python3", "-m", "pip", "install", "-q", "--target=.",
            "-r", "requirements.txt")
    return ["/usr/bin/python3", "-B", PROGRAMS / "start.py"]


@pytest.fixture(scope="module")
def go(engine):
    run("go", "build", "-buildvcs=false", "-o", LIBRARIES / "start-go", ".", cwd=PROGRAMS / "go")
    return [LIBRARIES / "start-go"]


@pytest.fixture(scope="module")
def node(engine):
    install("package.json", "node", "npm", "install", "--no-audit", "--no-fund", "--prefer-offline", "--ignore-scripts")
    return ["node", PROGRAMS / "start.js"]


@pytest.mark.parametrize("module", ["apache", "confluent", "deprecated-kraft", "deprecated-zookeeper"])
def test_java(engine, java, module):
    with engine.container(*java, module) as (address, _):
        engine.round_trip(address)


@pytest.mark.parametrize("mode", ["kraft", "zookeeper"])
def test_python(engine, python, mode):
    with engine.container(*python, mode) as (address, _):
        engine.round_trip(address)


def test_go(engine, go):
    with engine.container(*go) as (address, _):
        engine.round_trip(address)


def test_go_with_a_cluster_id(engine, go):
    with engine.container(*go, "test-cluster") as (_, container):
        assert engine.cluster_id(container) == "test-cluster"


def test_node_11(engine, node):
    with engine.container(*node, 11) as (address, _):
        engine.round_trip(address)


def test_node_12(engine, node):
    """With any image, this version returns before the broker has started."""
    with engine.container(*node, 12) as (address, container):
        engine.wait_healthy(container)
        engine.round_trip(address)


def test_node_with_a_sasl_ssl_listener(engine, node, tmp_path):
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost",
        "-keyout", "key.pem", "-out", "cert.pem", cwd=tmp_path)
    run("openssl", "pkcs12", "-export", "-inkey", "key.pem", "-in", "cert.pem", "-passout", "pass:changeit",
        "-out", "server.pfx", cwd=tmp_path)
    with engine.container(*node, 11, tmp_path / "server.pfx") as (address, _):
        engine.round_trip(address, "security.protocol=sasl_ssl", f"ssl.ca.location={tmp_path}/cert.pem",
                          "sasl.mechanisms=SCRAM-SHA-512", "sasl.username=alice", "sasl.password=secret")


def test_an_external_zookeeper_is_rejected(engine):
    with pytest.raises(AssertionError, match="external ZooKeeper, which Cairn cannot use"):
        engine.run("docker", "run", "--rm", "-e", "KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181", IMAGE, timeout=GUARD_S)


@pytest.mark.parametrize("image", ["cairn", IMAGE])
def test_the_image_runs_without_a_module(engine, image):
    container = engine.run("docker", "run", "--detach", "-p", "127.0.0.1:9092:9092",
                           "-e", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092", image).strip()
    try:
        engine.wait_healthy(container)
        engine.round_trip("localhost:9092")
        engine.run("docker", "stop", container)
        assert engine.run("docker", "wait", container) == "0\n"
    finally:
        engine.run("docker", "rm", "--force", "--volumes", container)


def test_the_page_shows_the_lines_that_these_programs_use():
    page = pathlib.Path(ROOT, "docs/start/containers.md").read_text()
    lines = [cell for cell in page.split("`") if f'"{IMAGE}"' in cell]
    programs = "".join((PROGRAMS / name).read_text() for name in ("Start.java", "start.py", "go/main.go", "start.js"))
    assert len(lines) >= 4
    assert [line for line in lines if line.rstrip(")") not in programs] == []
