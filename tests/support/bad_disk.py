"""Disks that fail when they are told to (bad_disk.c says how)."""
import contextlib
import os
import subprocess

from support.cluster import ROOT


def failing_disks(directory):
    """The environment of nodes whose disks can fail; what it needs is built in `directory`."""
    library = os.path.join(directory, "bad_disk.so")
    source = os.path.join(ROOT, "tests/support/bad_disk.c")
    subprocess.run(["gcc", "-O1", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True)
    return {"LD_PRELOAD": library, "ASAN_OPTIONS": "verify_asan_link_order=0"}


def used_bytes(disk):
    """A running node renames and removes files, so the count begins again if one is gone."""
    while True:
        with contextlib.suppress(FileNotFoundError):
            return sum(os.lstat(os.path.join(parent, name)).st_blocks * 512 for parent, _, names in os.walk(disk) for name in names)


def break_disk(disk, fault):
    with open(disk + ".new", "w") as file:
        file.write(fault)
    os.rename(disk + ".new", disk + ".fault")


def mend_disk(disk):
    os.remove(disk + ".fault")
