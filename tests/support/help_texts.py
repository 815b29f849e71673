"""Test helpers for the help of the commands."""
import re
import subprocess

from support.cluster import CAIRN, own_address


def run(*words):
    nowhere = {"CAIRN_BOOTSTRAP": own_address() + ":1"}
    return subprocess.run([CAIRN, *words], capture_output=True, text=True, stdin=subprocess.DEVNULL, env=nowhere,
                          timeout=60, check=False)


def listed():
    return re.findall(r"^  ([a-z][a-z-]*(?: [a-z][a-z-]*)?)(?: |$)", run("help", "all").stdout, re.MULTILINE)
