"""Counts of what a scan or a shifted array costs, for tests of growth (counted_calls.c)."""
import os
import pathlib
import struct
import subprocess
from typing import NamedTuple

from support.cluster import ROOT


class Counts(NamedTuple):
    comparisons: int
    moved_bytes: int


class CountedCalls:
    """Counts in all processes that have its `environment`."""

    def __init__(self, directory):
        library, self.file = os.path.join(directory, "counted_calls.so"), pathlib.Path(directory, "counted_calls")
        subprocess.run(["gcc", "-O1", "-fno-builtin", "-shared", "-fPIC", "-o", library, os.path.join(ROOT, "tests/support/counted_calls.c")],
                       check=True)
        self.file.write_bytes(bytes(16))
        self.environment = {"LD_PRELOAD": library, "COUNTED_CALLS": str(self.file), "ASAN_OPTIONS": "verify_asan_link_order=0"}

    def read(self):
        return struct.unpack("=QQ", self.file.read_bytes())

    def during(self, work):
        before = self.read()
        work()
        return Counts(*(now - then for now, then in zip(self.read(), before, strict=True)))
