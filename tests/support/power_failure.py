"""Test helpers that make a killed broker's log look as after a power failure."""
import os
import pathlib
import re


def checkpointed(node, partition, name="replication-offset-checkpoint"):
    """The offset of a partition such as "t-0" in a checkpoint file, by default its high watermark."""
    path = pathlib.Path(node.disks[0], name)
    topic, index = partition.rsplit("-", 1)
    found = path.exists() and re.search(rf"^{topic} {index} (\d+)$", path.read_text(), re.MULTILINE)
    return int(found[1]) if found else 0


def first_segment(node, partition):
    return pathlib.Path(node.disks[0], partition, f"{0:020}.log")


def drop_journal(node):
    """As when its space has been reused: the segments have the only copy of the records."""
    for disk in node.disks:
        for name in "journal", ".journal-in-use":
            pathlib.Path(disk, name).unlink(missing_ok=True)


def lose_end(node, partition, size):
    """Nothing counts as flushed, and the log keeps only its first bytes, which no journal makes up for."""
    drop_journal(node)
    pathlib.Path(node.disks[0], "recovery-point-offset-checkpoint").unlink(missing_ok=True)
    os.truncate(first_segment(node, partition), size)


def flushing(cluster, topic):
    """For each node, whether its replica of partition 0 confirms only what it has flushed."""
    return [pathlib.Path(node.disks[0], f"{topic}-0/.flushed").exists() for node in cluster.nodes.values()]
