"""Any majority of the voters with intact disks elects a controller and serves, also after reboots."""
import pathlib
import shutil
import signal
import subprocess
import uuid

import pytest

from support.cluster import PATIENT, wait_for

UNSHARE = "unshare", "--map-root-user", "--mount"
NEW_BOOT_ID = 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"'


def boot(node, is_marked):
    """Starts the node with a new boot id, if this machine lets a user have a mount namespace."""
    marker = {"controller_quorum_formation_marker_file": f"{node.directory}/marker"} if is_marked else {}
    command = node.configure(**marker)
    boot_id = pathlib.Path(node.directory, f"boot-{uuid.uuid4()}")
    boot_id.write_text(f"{uuid.uuid4()}\n")

    rebooted = [*UNSHARE, "sh", "-c", NEW_BOOT_ID, boot_id]
    can_reboot = subprocess.run([*rebooted, "true"], capture_output=True, check=False).returncode == 0
    node.launch([*rebooted, *command] if can_reboot else command)


def copy_to_another_disk(node):
    for disk in node.disks:
        shutil.copytree(shutil.move(disk, f"{disk}.old"), disk)


@pytest.mark.parametrize("count, disks, is_marked", [(3, 1, False), (3, 2, True), (5, 1, True)])
def test_a_bare_majority_returns_from_a_power_failure(clusters, tmp_path, count, disks, is_marked):
    home = {"HOME": str(tmp_path), "XDG_STATE_HOME": str(tmp_path)}
    cluster = clusters(count, disks=disks, start=False, environment=home, num_io_threads=3, **PATIENT)
    nodes = list(cluster.nodes.values())
    for node in nodes:
        boot(node, is_marked)
    cluster.wait_ready()
    cluster.create("before")
    nodes.remove(cluster.controller())

    for node in cluster.nodes.values():
        node.kill()
    majority = nodes[:count // 2 + 1]
    copy_to_another_disk(majority[0])
    for node in majority:
        boot(node, is_marked)

    wait_for(lambda: all(node.answers() for node in majority), "a quorum")
    cluster.place("after", ":".join(str(node.id) for node in majority))
    cluster.cairn("produce", "after", text="one\n")
    assert cluster.cairn("consume", "after", "--until-end") == "one\n"
    assert "before" in cluster.cairn("topic", "list")
    assert not any("lacks committed records" in node.log() for node in majority)
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("min_isr", [1, 2])
@pytest.mark.parametrize("absent_id", [1, 2, 3])
def test_the_partitions_do_not_wait_for_the_node_that_stays_down_after_an_outage(clusters, absent_id, min_isr):
    cluster = clusters(num_io_threads=3)
    cluster.place("t", "1:2:3,2:3:1,3:1:2", f"min.insync.replicas={min_isr}")
    for partition in range(3):
        cluster.cairn("produce", "t", "--partition", partition, text="one\n")
    cluster.wait_in_sync("t")

    # A node that outlived another one would take it out of the ISRs.
    for node in cluster.nodes.values():
        node.signal(signal.SIGSTOP)
    for node in cluster.nodes.values():
        node.kill()
    majority = [node for node in cluster.nodes.values() if node.id != absent_id]
    for node in majority:
        boot(node, is_marked=False)

    wait_for(lambda: all(node.answers() for node in majority), "a quorum")
    wait_for(lambda: all(len(row["isr"]) == 2 for row in cluster.ask("topic", "describe", "t")), "two replicas in sync")
    assert cluster.cairn("consume", "t", "--until-end") == "one\n" * 3
    assert not any("UNCLEAN" in node.log() for node in majority)


def test_a_node_starts_with_the_vote_override_of_release_1_2_0(clusters):
    cluster = clusters(1, controller_quorum_unverified_vote_enable="true")
    lines = cluster.nodes[1].log().splitlines()
    assert any("level=warn" in line and "controller.quorum.unverified.vote.enable" in line for line in lines)
