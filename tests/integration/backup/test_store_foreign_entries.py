"""An unreadable entry in a directory store stops a command only if Cairn's objects may be in it."""
import os
import subprocess

from support import restoring
from support.cluster import CAIRN, GUARD_S

PLAIN_USER = () if os.geteuid() else ("setpriv", "--bounding-set=-dac_override,-dac_read_search", "--inh-caps=-dac_override,-dac_read_search")


def run_without(directories, command):
    for directory in directories:
        directory.mkdir(parents=True, exist_ok=True)
        directory.chmod(0)

    done = subprocess.run([*PLAIN_USER, *command], capture_output=True, text=True, timeout=GUARD_S, check=False)
    for directory in directories:
        directory.chmod(0o700)
    return done


def test_only_what_may_be_cairns_has_to_be_readable(clusters, tmp_path):
    cluster = clusters(nodes=1, **restoring.settings(tmp_path, remote_backup_enable="true"))
    node = cluster.nodes[1]
    cluster.create("t")
    restoring.write(cluster, "t", ["first"])
    restoring.wait_for_cut(node)
    restoring.lose(cluster)
    (checkpoints,) = tmp_path.glob("*/*/checkpoints")
    own = checkpoints.parents[1]

    for directory in tmp_path, own, own / "0123456789abcdef", checkpoints, tmp_path / "restores", tmp_path / "another-cluster":
        done = run_without([directory], restoring.command(node))
        assert done.returncode == 1 and str(directory) in done.stderr and "Permission denied" in done.stderr, done.stderr

    names = "lost+found", ".snapshot", ".Trash-0", "#recycle", "@eaDir", "System Volume Information"
    foreign = [parent / name for parent in (tmp_path, own, checkpoints.parent, checkpoints) for name in names]
    foreign += [tmp_path / "found.000", tmp_path / "home/alice", own / "notes"]
    for command in [CAIRN, "backup", "verify", node.configure()[-1]], restoring.command(node):
        done = run_without(foreign, command)
        assert done.returncode == 0, done.stdout + done.stderr
    assert restoring.values_of(cluster.start(), "t") == ["first"]
