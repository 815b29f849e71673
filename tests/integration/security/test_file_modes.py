"""Data directories, directory stores and files that hold credentials are for their owner alone."""
from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from support.cluster import CAIRN, GUARD_S, Cluster, wait_for
from support.restoring import TIERED, settings, write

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


def test_the_keys_of_cairn_certs_are_private(tmp_path: Path) -> None:
    run("certs", "dev", "--dir", tmp_path)
    keys = holders(tmp_path, "PRIVATE KEY")
    assert keys and not any(path.stat().st_mode & 0o077 for path in keys + holders(tmp_path, "password"))


def modes_of(*paths: str | Path) -> set[int]:
    return {Path(path).stat().st_mode & 0o777 for path in paths}


def start_in(clusters: Any, root: Path) -> Any:
    """A node with records in the directories data, store and tables of `root`."""
    cluster = clusters(nodes=1, start=False, **settings(root / "store", num_io_threads=3))
    cluster.settings |= {"log.dirs": root / "data", "metadata.log.dir": root / "metadata", "iceberg.url": f"file://{root}/tables"}
    cluster.start()
    cluster.create("t", **TIERED)
    write(cluster, "t", ["a-private-record"])
    wait_for(lambda: holders(root / "store", "a-private-record"), "the upload")
    assert cluster.nodes[1].stop() == 0
    return cluster


def test_directories_are_for_their_owner_also_those_that_were_open(clusters: Any, tmp_path: Path) -> None:
    tmp_path.chmod(0o755)
    roots = [tmp_path / name for name in ("data", "metadata", "store", "tables")]
    node = start_in(clusters, tmp_path).nodes[1]
    assert modes_of(*roots) == {0o700} and modes_of(*holders(tmp_path, "a-private-record")) == {0o600}

    for root in roots:
        root.chmod(0o755)
    node.cluster.start()
    assert node.stop() == 0 and modes_of(*roots) == {0o700}

    for root in roots[:2]:
        shutil.rmtree(root)
        root.mkdir(0o755)
    run("restore", node.configure()[-1])
    assert modes_of(*roots) == {0o700}


@pytest.mark.parametrize("mode", [0o750, 0o2755])
def test_a_directory_that_the_operator_shares_stays_open_to_its_group(clusters: Any, tmp_path: Path, mode: int) -> None:
    store = tmp_path / "store"
    store.mkdir()
    store.chmod(mode)
    start_in(clusters, tmp_path)

    assert modes_of(store, *(path for path in store.rglob("*") if path.is_dir())) == {0o750}
    assert modes_of(*holders(store, "a-private-record")) == {0o640} and modes_of(*store.rglob("*.metadata")) == {0o600}


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a directory away")
def test_in_a_volume_of_another_owner_the_entries_are_closed(clusters: Any, tmp_path: Path) -> None:
    data = tmp_path / "data"
    data.mkdir()
    os.chown(data, 54321, 54321)
    data.chmod(0o2777)
    cluster = start_in(clusters, tmp_path)
    assert modes_of(data / "t-0") == {0o770}

    (data / "t-0").chmod(0o2775)
    cluster.start()
    assert modes_of(data) == {0o777} and modes_of(data / "t-0") == {0o770}
    assert "all users" not in cluster.nodes[1].log()


@pytest.mark.parametrize(("mode", "configs", "warned"), [
    (0o644, {"sasl_jaas_config": JAAS}, ["server.properties", "keystore"]),
    (0o644, {}, ["keystore"]),
    (0o640, {"sasl_jaas_config": JAAS}, [])])
def test_the_operators_files_get_a_warning(clusters: Any, mode: int, configs: dict[str, str], warned: list[str]) -> None:
    cluster = clusters(nodes=1, start=False)
    node, root = cluster.nodes[1], Path(cluster.directory)
    if not all(parent.stat().st_mode & 0o001 for parent in root.parents):
        pytest.skip("other users cannot enter TMPDIR")
    root.chmod(0o755)
    (root / "keystore").touch(mode)
    command = node.configure(ssl_keystore_location=root / "keystore", **configs)
    Path(command[-1]).chmod(mode)

    node.launch(command)
    cluster.wait_ready()
    assert [line.rsplit("/", 1)[1].strip('"') for line in node.log().splitlines() if "all users can read" in line] == warned
    assert Path(command[-1]).stat().st_mode & 0o777 == mode
