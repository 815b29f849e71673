"""Test helpers for compaction in topics with a backup."""
import itertools
import pathlib

from support.backup_tools import holding, produce
from support.cluster import wait_for

FILLERS = itertools.count()


def local_segments(cluster, topic):
    return sorted(pathlib.Path(cluster.nodes[1].disks[0], f"{topic}-0").glob("*.log"))


def compact_away(cluster, topic, text):
    """Writes on until the local log no longer has the text."""
    def is_gone():
        produce(cluster, topic, [("filler", str(next(FILLERS)))])
        return not holding(local_segments(cluster, topic), text)

    wait_for(is_gone, "compaction")
