"""`cairn restore --once`, which an init container runs before every start."""
import pathlib
import re
import shutil

import pytest

from support import restoring


@pytest.fixture
def lost(clusters, tmp_path):
    cluster = clusters(nodes=1, **restoring.settings(tmp_path / "store", remote_backup_enable="true"))
    cluster.create("t")
    restoring.write(cluster, "t", ["first"])
    restoring.wait_for_cut(cluster.nodes[1])
    restoring.lose(cluster)
    return cluster.nodes[1]


def is_skipped(node, *more):
    done = restoring.run(node, "--once", *more)
    assert done.returncode == 0, done.stderr
    return "Nothing was restored" in done.stdout


def test_only_an_unfinished_restore_is_repeated(lost, tmp_path):
    assert not is_skipped(lost)
    pathlib.Path(lost.disks[0], ".cairn-restore").write_text("")
    assert not is_skipped(lost)
    assert is_skipped(lost)

    assert restoring.values_of(lost.cluster.start(), "t") == ["first"]
    lost.kill()
    shutil.rmtree(tmp_path / "store")
    assert is_skipped(lost, "--override", "remote.log.storage.delete.restored.enable=true")


def test_a_stray_file_does_not_count_as_data(lost):
    pathlib.Path(lost.disks[0]).mkdir()
    pathlib.Path(lost.disks[0], "notes").write_text("x")
    assert "is not empty" in restoring.refusal(lost, "--once")


def test_a_formation_marker_keeps_it_from_making_a_plan(lost, tmp_path):
    (tmp_path / "marker").write_text("id\n")
    lost.cluster.settings["controller.quorum.formation.marker.file"] = tmp_path / "marker"
    assert "belongs to a cluster" in restoring.refusal(lost, "--once")
    assert not (tmp_path / "store/restores").exists()


def test_each_further_restore_needs_another_generation(lost):
    values, arguments = ["first"], []
    for value in "second", "third":
        assert not is_skipped(lost, *arguments)
        assert restoring.values_of(lost.cluster.start(), "t") == values

        values.append(value)
        restoring.write(lost.cluster, "t", [value])
        restoring.wait_for_cut(lost)
        restoring.lose(lost.cluster)

        refusal = restoring.refusal(lost, "--once", *arguments)
        assert "was restored before" in refusal
        arguments = re.search(r"(--from) (\w+)", refusal).groups()
