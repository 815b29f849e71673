"""Test helpers for the systemd unit."""
import pathlib
import re
import subprocess

from support.cluster import ROOT

UNIT = pathlib.Path(ROOT, "deploy/cairn.service").read_text()


def allowed_calls():
    listing = subprocess.run(["systemd-analyze", "syscall-filter", "--no-pager"], check=True, text=True,
                             capture_output=True).stdout
    groups = {words[0]: words[1:] for block in re.sub(r"#.*", "", listing).split("\n@")
              if (words := ("@" + block.lstrip("@")).split())}

    def expand(names):
        return {call for name in names for call in (expand(groups[name]) if name[0] == "@" else [name])}

    allowed = expand(["@default"])
    for negated, names in re.findall(r"^SystemCallFilter=(~?)(.*)", UNIT, re.M):
        allowed = allowed - expand(names.split()) if negated else allowed | expand(names.split())
    return allowed
