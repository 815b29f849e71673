"""What a node in the image says of listeners on localhost and of unused volumes. Each has namespaces of its own."""
import os
import pathlib
import shutil
import subprocess
import sys

import pytest

from support.cluster import CAIRN, GUARD_S, ROOT, wait_for

UNUSED, BOUND, ADVERTISES = "is unused", "is bound to localhost", "inter-broker listener advertises localhost"
ONLY_LOCALHOST = "only localhost is advertised"
TWO_LISTENERS = {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT",
                 "KAFKA_INTER_BROKER_LISTENER_NAME": "INTERNAL"}
THREE_NODES = {**TWO_LISTENERS, "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@127.0.0.2:9093,2@127.0.0.3:9093,3@127.0.0.4:9093",
               "KAFKA_LISTENERS": "INTERNAL://:9092,EXTERNAL://:19092,CONTROLLER://:9093"}
UNSHARE = "unshare", "--map-root-user", "--mount", "--net"
# Brings the loopback interface up by SIOCSIFFLAGS, and becomes the command.
WITH_LOOPBACK = ("import fcntl, os, socket, struct, sys; own = socket.socket(); "
                 "fcntl.ioctl(own, 0x8914, struct.pack('16sH22x', b'lo', 1)); os.execvp(sys.argv[1], sys.argv[1:])")


def listens(node):
    """On the admin port, 9644, in its own network namespace."""
    own = os.readlink(f"/proc/{node.pid}/ns/net") != os.readlink("/proc/self/ns/net")
    return own and ":25AC " in pathlib.Path(f"/proc/{node.pid}/net/tcp").read_text()


@pytest.fixture
def start(tmp_path):
    """Runs a node until it listens, and returns its log. `mounts` maps paths under /var/lib to names of volumes."""
    if subprocess.run([*UNSHARE, "true"], check=False).returncode:
        pytest.skip("this user cannot create namespaces")

    def run(mounts=None, in_image=True, **variables):
        script = "mount -t tmpfs none /var/lib"
        for path, name in {"cairn": "own", **(mounts or {})}.items():
            (tmp_path / name).mkdir(exist_ok=True)
            script += f" && mkdir -p /var/lib/{path} && mount --bind {tmp_path / name} /var/lib/{path}"

        config, log = tmp_path / "server.properties", tmp_path / "log"
        config.write_text(pathlib.Path(ROOT, "deploy/server.properties").read_text().replace("PLAINTEXT://127.0.0.1:", "PLAINTEXT://:"))
        if in_image:
            variables["CAIRN_IMAGE_CONFIG"] = str(config)
        with log.open("w") as output:
            node = subprocess.Popen([*UNSHARE, sys.executable, "-c", WITH_LOOPBACK, "sh", "-c",
                                     f'{script} && exec "$@"', "sh", CAIRN, "server", config],
                                    stdout=output, stderr=output, env={**os.environ, **variables})
        try:
            wait_for(lambda: node.poll() is not None or listens(node), "the node to listen")
            assert node.poll() is None, log.read_text()
        finally:
            node.terminate()  # It writes all of its log before it exits.
            node.wait(GUARD_S)
        return log.read_text()
    return run


def said(log):
    return [text for text in (UNUSED, BOUND, ADVERTISES, ONLY_LOCALHOST) if text in log]


@pytest.mark.parametrize("path", ["kafka/data", "kafka", "redpanda/data"])
def test_a_new_node_keeps_its_data_in_the_volume_of_another_image(start, tmp_path, path):
    assert said(start({path: "other"})) == []
    identity = (tmp_path / "other/meta.properties").read_text()
    assert not any((tmp_path / "own").iterdir())

    shutil.rmtree(tmp_path / "own")  # As `docker compose down` and `up` do.
    assert said(start({path: "other"})) == []
    assert (tmp_path / "other/meta.properties").read_text() == identity and not any((tmp_path / "own").iterdir())


@pytest.mark.parametrize("reason", ["has data", "other files", "KAFKA_LOG_DIRS", "KAFKA_LOG_DIR"])
def test_an_unused_volume_is_named_and_the_data_stays(start, tmp_path, reason):
    (tmp_path / "other").mkdir()
    if reason == "has data":
        start()
    elif reason == "other files":
        (tmp_path / "other/setup.sh").touch()

    log = start({"kafka/data": "other"}, **({reason: "/var/lib/cairn"} if reason.isupper() else {}))
    assert said(log) == [UNUSED] and 'volume="/var/lib/kafka/data" data="/var/lib/cairn"' in log
    assert (tmp_path / "own/meta.properties").exists() and not (tmp_path / "other/meta.properties").exists()


@pytest.mark.parametrize("mounts, variables", [
    ({}, {}),
    ({"kafka/data": "other"}, {"KAFKA_LOG_DIRS": "/var/lib/kafka/data"}),
    ({"kafka": "other"}, {"KAFKA_LOG_DIR": "/var/lib/kafka/data/"}),
    ({"kafka/data": "other"}, {"KAFKA_METADATA_LOG_DIR": "/var/lib/kafka/data"}),
    ({"kafka/data": "own"}, {}),
    ({"kafka/secrets": "other"}, {}),
])
def test_a_volume_that_is_used_or_holds_no_data_is_not_named(start, mounts, variables):
    assert said(start(mounts, **variables)) == []


@pytest.mark.parametrize("variables, expected", [
    ({"KAFKA_LISTENERS": "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093"}, [BOUND, ONLY_LOCALHOST]),
    ({"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092"}, [ONLY_LOCALHOST]),
    ({**TWO_LISTENERS, "KAFKA_LISTENERS": "INTERNAL://127.0.0.1:9092,EXTERNAL://:19092,CONTROLLER://127.0.0.1:9093"}, []),
    ({**THREE_NODES, "KAFKA_ADVERTISED_LISTENERS": "INTERNAL://cairn1:9092,EXTERNAL://localhost:19092"}, []),
    ({**THREE_NODES, "KAFKA_ADVERTISED_LISTENERS": "INTERNAL://localhost:9092,EXTERNAL://localhost:19092"}, [ADVERTISES]),
    ({**THREE_NODES, "KAFKA_LISTENERS": "INTERNAL://:9092,EXTERNAL://:19092,CONTROLLER://127.0.0.1:9093"}, [BOUND]),
])
def test_listeners_on_localhost(start, variables, expected):
    assert said(start(**variables)) == expected


def test_nothing_is_said_outside_the_image(start):
    listeners = "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093"
    assert said(start({"kafka/data": "other"}, in_image=False, KAFKA_LISTENERS=listeners)) == []
