"""The mistakes of guarantees.md, "An operator's mistakes". Each is made, seen by `cairn doctor`, and put right."""
import contextlib
import pathlib
import shutil
import subprocess

import operator_checks as checks
from operator_cluster import Node, expect
from operator_history import PARTITIONS, require
from support.cluster import CAIRN, GUARD_S, ROOT

MONTH_S = 30 * 86400
WRONG_LINES = {"authorizer.class.name": None, "min.insync.replicas": None, "log.retention.ms": 1, "log.cleanup.policy": "compact"}


def take_down(run, *nodes):
    run.random.choice((run.stop, run.kill))(*nodes)


def hide(run, path):
    run.note("hide %s" % path)
    return path.rename(run.site.directory / ("hidden-" + "-".join(path.relative_to(run.site.directory).parts)))


def put_back(run, hidden, path):
    run.note("put back %s" % path)
    shutil.rmtree(path, ignore_errors=True)
    hidden.rename(path)


def wait_refilled(run):
    """The load shows that the other replicas go on, and the stand-in volume gets records of its own."""
    run.wait_in_sync(run.cluster)
    run.wait_commits()


def unmount(run):
    """One node starts without its volume, which returns at once or after its replicas were copied again."""
    node = run.random.choice(run.cluster.nodes)
    take_down(run, node)
    volume = hide(run, node.data)
    node.data.mkdir()
    node.registered, run.kill_chance = False, 0  # The quorum lacks a vote meanwhile.
    run.start(node)

    if run.random.random() < 0.5:
        wait_refilled(run)
    if node in run.cluster.voters:
        run.wait(checks.check_doctor_reports, run.cluster, "%s has lost its vote" % node, r"controller %d |broker %d " % (node.id, node.id))

    take_down(run, node)
    put_back(run, volume, node.data)
    run.allow_kills()
    run.start(node)


def roll_back(run):
    """One node's volume is replaced by an older copy, for good."""
    node = run.random.choice(run.cluster.nodes)
    take_down(run, node)
    copy = shutil.copytree(node.data, node.directory / "snapshot")
    run.start(node)
    wait_refilled(run)

    take_down(run, node)
    put_back(run, pathlib.Path(copy), node.data)
    run.start(node)


def check_offline(cluster):
    checks.check_doctor_reports(cluster, "all replicas of a partition are blank", "has blank replicas")


def remove_partition(run):
    """A partition's directory is removed on all nodes. It stays offline until they are put back, one by one."""
    cluster, name = run.cluster, "%s-%d" % run.random.choice(PARTITIONS)
    run.wait_settled()
    take_down(run, *cluster.nodes)
    hidden = {node: hide(run, node.data / name) for node in cluster.nodes if (node.data / name).exists()}
    run.start(*cluster.nodes)
    run.wait(check_offline, cluster)

    for node, directory in hidden.items():
        take_down(run, node)
        if (node.data / name).exists():  # It has begun to copy a replica that is back.
            shutil.rmtree(directory)
        else:
            put_back(run, directory, node.data / name)
        run.start(node)


def check_refused(twin):
    expect(twin.process.poll() is not None, "a second process with the id of %s keeps running" % twin)
    require(twin.process.returncode == 1, "a second process with the id of %s exits with %d" % (twin, twin.process.returncode))


def clone(run):
    """recovery.md, "Two nodes with one id". The second one is started again while the owner is down."""
    cluster, node = run.cluster, run.random.choice(run.cluster.nodes)
    twin = Node(cluster, node.id, CAIRN, node.loops, "clone-%d" % len(run.site.hosts))
    run.site.nodes.remove(twin)
    twin.configure(cluster.quorum_servers())
    run.kill_chance = 0  # A clone that starts while the owner is down cannot be told from a replacement.

    if run.random.random() < 0.5:
        run.stop(node)
        shutil.copytree(node.data, twin.data, dirs_exist_ok=True)
        run.start(node)
        run.wait_in_sync(cluster)
    try:
        run.note("start a second process with the id of %s" % node)
        twin.start()
        run.wait(check_refused, twin)
        run.wait(checks.check_doctor_reports, cluster, "%s has a clone" % node, "a second process with node.id %d" % node.id)

        take_down(run, node)
        twin.start()
        run.wait(check_refused, twin)
    finally:
        twin.process.kill()
        twin.process.wait(GUARD_S)

    run.start(node)
    run.wait_in_sync(cluster)
    run.allow_kills()
    run.cairn("broker release %d" % node.id, done=lambda output: "nothing" in output)


@contextlib.contextmanager
def restarted(run, node):
    take_down(run, node)
    yield
    run.start(node)
    run.wait_in_sync(run.cluster)


def differ(run):
    """cluster-rules.md: one node's file lacks a line, or has one that would delete records."""
    node = run.random.choice(run.cluster.nodes)
    key, value = run.random.choice(list(WRONG_LINES.items()))
    good = node.config.read_text()

    with restarted(run, node):
        run.note("give %s the line %s=%s" % (node, key, value))
        lines = [line for line in good.splitlines(keepends=True) if not line.startswith(key + "=")]
        node.config.write_text("".join(lines) + ("%s=%s\n" % (key, value) if value else ""))
    run.wait(checks.check_doctor_reports, run.cluster, "a file differs in " + key, key)
    run.check_access()
    run.check_records()

    with restarted(run, node):
        node.config.write_text(good)


def wrong_clock(run):
    """operations.md, "Wrong clock": one node boots a month ahead, which is beyond the retention of all topics."""
    node = run.random.choice(run.cluster.nodes)
    library, control = run.site.directory / "bad_clock.so", run.site.directory / "clock"
    subprocess.run(["gcc", "-O1", "-shared", "-fPIC", "-o", library, pathlib.Path(ROOT, "tests/support/bad_clock.c")], check=True)
    control.write_bytes(bytes(16))

    with restarted(run, node):
        run.note("turn the clock of %s" % node)
        node.environment = {"LD_PRELOAD": str(library), "BAD_CLOCK": str(control), "BAD_CLOCK_SECONDS": str(MONTH_S)}
    run.cairn("topic elect-leaders")
    run.wait(checks.check_doctor_reports, run.cluster, "the clock of %s is off" % node, "clock of .*%d" % node.id)
    run.check_records()

    with restarted(run, node):
        node.environment = {}


MISTAKES = unmount, roll_back, remove_partition, clone, differ, wrong_clock
