"""Test helpers for `cairn dev`."""
import os
import subprocess

import pytest

from support.cluster import CAIRN, GUARD_S, own_address


def run(*words, cwd=None):
    return subprocess.run([CAIRN, *map(str, words)], capture_output=True, text=True, cwd=cwd, timeout=GUARD_S)


def nodes_at(host):
    """Their processes, wherever they have put their locks."""
    found = []
    for process in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open("/proc/%s/cmdline" % process) as file:
                words = file.read().split("\0")
            if words[:2] == ["cairn", "server"]:
                with open(os.path.join("/proc", process, "cwd", words[2])) as file:
                    found += [int(process)] if "//%s:" % host in file.read() else []
        except (OSError, ValueError):
            pass
    return found


@pytest.fixture
def host():
    address = own_address()
    yield address
    for process in nodes_at(address):
        os.kill(process, 9)
