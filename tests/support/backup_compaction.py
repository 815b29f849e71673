"""Test helpers for compaction in topics with a backup."""
import itertools
import os
import pathlib

from support.backup_tools import holding, produce
from support.cluster import wait_for

FILLERS = itertools.count()


def local_segments(cluster, topic):
    return sorted(pathlib.Path(cluster.nodes[1].disks[0], f"{topic}-0").glob("*.log"))


def compact_away(cluster, topic, text):
    """Writes on until the local log no longer has the text."""
    folder = pathlib.Path(cluster.nodes[1].disks[0], f"{topic}-0")

    def listing():
        return {folder / entry.name: entry.inode() for entry in os.scandir(folder) if entry.name.endswith((".log", ".log.swap"))}

    # While a compacted segment replaces others, its records are only in a file with the ending .swap.
    def is_gone():
        produce(cluster, topic, [("filler", str(next(FILLERS)))])
        files = listing()
        return not holding(files, text) and listing() == files

    wait_for(is_gone, "compaction")
