"""Clocks that are wrong when they are told to be."""
import os
import struct
import subprocess

from support.cluster import CAIRN, GUARD_S, ROOT, Cluster


class SkewedCluster(Cluster):
    """The wall clock of one node at a time, or of all, can be turned (bad_clock.c)."""

    def __init__(self, nodes=3, **settings):
        super().__init__(nodes, **settings)
        library, self.control = os.path.join(self.directory, "bad_clock.so"), os.path.join(self.directory, "clock")
        subprocess.run(["gcc", "-O1", "-shared", "-fPIC", "-o", library, os.path.join(ROOT, "tests/support/bad_clock.c")], check=True)
        with open(self.control, "wb") as file:
            file.write(bytes(16))
        self.environment = {"LD_PRELOAD": library, "BAD_CLOCK": self.control, "ASAN_OPTIONS": "verify_asan_link_order=0"}
        self.boot_seconds = 0

    def turn(self, node, seconds):
        with open(self.control, "r+b") as file:
            file.write(struct.pack("=qq", node.process.pid, seconds))

    def turn_all(self, seconds):
        with open(self.control, "r+b") as file:
            file.write(struct.pack("=qq", -1, seconds))

    def boot(self, node, seconds, **settings):
        """Starts a node whose clock is already turned."""
        self.boot_seconds = seconds
        self.environment["BAD_CLOCK_SECONDS"] = str(seconds)
        node.start(**settings)
        del self.environment["BAD_CLOCK_SECONDS"]

    def doctor(self):
        """It compares its own clock too, so it runs with that of all nodes."""
        return subprocess.run([CAIRN, "doctor", "--bootstrap-server", self.bootstrap], capture_output=True, text=True, timeout=GUARD_S * 2,
                              env={**os.environ, **self.environment, "BAD_CLOCK_SECONDS": str(self.boot_seconds)})
