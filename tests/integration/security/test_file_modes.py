"""Files that hold credentials are for their owner alone, and the remote store gets no passwords or keys."""
from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from support.cluster import CAIRN, GUARD_S, Cluster, wait_for

USER = "a-user-with-a-credential"
JAAS = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_eve="a-plain-password";'


@pytest.fixture(autouse=True)
def open_umask() -> Iterator[None]:
    before = os.umask(0)
    yield
    os.umask(before)


def run(*arguments: Any) -> None:
    done = subprocess.run([CAIRN, *arguments], capture_output=True, text=True, timeout=GUARD_S, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def holders(root: str | Path, text: str = USER) -> list[Path]:
    return [path for path in Path(root).rglob("*") if path.is_file() and path.name != "log" and text.encode() in path.read_bytes()]


def check_private(root: str | Path, *patterns: str) -> None:
    found = holders(root)
    assert [pattern for pattern in patterns if not any(path.match(pattern) for path in found)] == []
    assert [path for path in found if path.stat().st_mode & 0o077] == []


def start_with_store(clusters: Any) -> Any:
    cluster = clusters(nodes=1, disks=2, start=False, num_io_threads=3, remote_log_storage_system_enable="true",
                       remote_log_upload_interval_ms=200, metadata_log_max_record_bytes_between_snapshots=1)
    cluster.settings["remote.log.storage.url"] = f"file://{cluster.directory}/store[1]"
    run("kafka-storage", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qg", "-c", cluster.nodes[1].configure()[-1],
        "--add-scram", f"SCRAM-SHA-256=[name={USER},password=secret]")
    check_private(cluster.directory, "data/bootstrap.checkpoint")
    return cluster.start()


def stop_after_checkpoint(cluster: Cluster) -> None:
    cluster.create("t", remote_storage_enable="true")
    for pattern in "*/*/*/checkpoints/1/*.state", "1/data/__cluster_metadata-0/*.checkpoint":
        wait_for(lambda pattern=pattern: list(Path(cluster.directory).glob(pattern)), pattern)
    assert cluster.nodes[1].stop() == 0


def test_files_are_created_private_and_made_so_again_at_a_start(clusters: Any) -> None:
    cluster = start_with_store(clusters)
    node = cluster.nodes[1]
    stop_after_checkpoint(cluster)
    check_private(cluster.directory, "__cluster_metadata-0/*.checkpoint", "*.metadata")

    def check_start_restricts(*patterns: str) -> None:
        for path in holders(cluster.directory):
            path.chmod(0o664)
        cluster.start()
        assert node.stop() == 0
        check_private(cluster.directory, *patterns)

    check_start_restricts("bootstrap.checkpoint", "*.metadata")
    for disk in node.disks:
        shutil.rmtree(disk)
    run("restore", node.configure()[-1])
    check_private(cluster.directory, "*.plan", "__cluster_metadata-0/*")
    check_start_restricts("*.plan")


def test_an_export_and_its_import_are_private(clusters: Any, tmp_path: Path) -> None:
    cluster = clusters(nodes=1)
    cluster.cairn("user", "add", USER, text="secret\n")
    assert cluster.nodes[1].stop() == 0
    check_private(cluster.directory, "__cluster_metadata-0/*.log")

    run("export", cluster.nodes[1].configure()[-1], "--to", tmp_path / "kafka")
    run("import", tmp_path / "kafka/server.properties", "--to", tmp_path / "cairn")
    for name in "kafka", "cairn":
        check_private(tmp_path / name, "__cluster_metadata-0/*")


def test_checkpoints_have_no_dynamic_passwords_or_private_keys(clusters: Any, tmp_path: Path) -> None:
    run("certs", "dev", "--dir", tmp_path)
    keys = holders(tmp_path, "PRIVATE KEY")
    assert keys and not any(path.stat().st_mode & 0o077 for path in keys + holders(tmp_path, "password"))

    cluster = start_with_store(clusters)
    cluster.cairn("config", "set", "--broker", "1", "listener.name.apps.plain.sasl.jaas.config=" + JAAS,
                  "listener.name.apps.ssl.keystore.key=a-private-key", "listener.name.apps.ssl.key.password=of-that-key",
                  "listener.name.other.ssl.keystore.password=of-a-file")
    stop_after_checkpoint(cluster)
    store = Path(cluster.directory, "store[1]")
    assert holders(store, "of-a-file")
    for secret in "a-plain-password", "a-private-key", "of-that-key":
        assert holders(cluster.nodes[1].disks[0], secret) and not holders(store, secret)


@pytest.mark.parametrize(("mode", "settings", "warned"), [
    (0o644, {"sasl_jaas_config": JAAS}, ["server.properties", "keystore"]),
    (0o644, {}, ["keystore"]),
    (0o640, {"sasl_jaas_config": JAAS}, [])])
def test_the_operators_files_get_a_warning(clusters: Any, mode: int, settings: dict[str, str], warned: list[str]) -> None:
    cluster = clusters(nodes=1, start=False)
    node, root = cluster.nodes[1], Path(cluster.directory)
    if not all(parent.stat().st_mode & 0o001 for parent in root.parents):
        pytest.skip("other users cannot enter TMPDIR")
    root.chmod(0o755)
    (root / "keystore").touch(mode)
    command = node.configure(ssl_keystore_location=root / "keystore", **settings)
    Path(command[-1]).chmod(mode)

    node.launch(command)
    cluster.wait_ready()
    assert [line.rsplit("/", 1)[1].strip('"') for line in node.log().splitlines() if "all users can read" in line] == warned
    assert Path(command[-1]).stat().st_mode & 0o777 == mode
