#!/usr/bin/python3
"""Rewrites the generated parts of docs/ from a binary: tests/docs/generate.py build/cairn

A part is the text between `<!-- generated: NAME -->` and `<!-- end -->`. tests/integration/manual/test_manual.py fails when
one is stale.
"""
import json
import os
import pathlib
import re
import socket
import struct
import subprocess
import sys

sys.dont_write_bytecode = True
ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests"))

from support.cluster import BROKER_PORT, CONTROLLER_PORT, GUARD_S, Cluster  # noqa: E402

PART = re.compile(r"(<!-- generated: (\w+) -->\n).*?(<!-- end -->)", re.S)
API_VERSIONS = 18


def prose(text):
    """`text` as Markdown that shows it literally. What it has in backticks stays code."""
    parts = re.split(r"(`[^`]*`)", text)
    return "".join(part if part.startswith("`") else re.sub(r"([\\*<\[$])", r"\\\1", part) for part in parts)


def code(text):
    return "`%s`" % text if text else ""


def table(header, rows):
    lines = [header, *([str(cell).replace("|", "\\|") for cell in row] for row in rows)]
    lines = ["| %s |" % " | ".join(line) for line in lines]
    return "\n".join([lines[0], "|---" * len(header) + "|", *lines[1:]]) + "\n"


def config_row(config):
    kind = config["type"] if config["range"] == "any" else "%s: %s" % (config["type"], config["range"].replace("|", ", "))
    default = code(config["default"])
    if config["default_from"]:
        default += " (broker's %s)" % code(config["default_from"])
    return code(config["name"]), prose(kind), default.strip(), prose(config["meaning"])


def configs(binary):
    """One table for each kind of resource and way to change it, in the words of `cairn config explain`."""
    groups = {}
    for config in json.loads(subprocess.check_output([binary, "config", "explain", "-o", "json"])):
        groups.setdefault((config["of"], config["scope"]), []).append(config)
    order = sorted(groups, key=lambda key: ("effect" in key[1], key[0] != "brokers", key[0] != "topics", key[1]))
    return "\n".join(
        "### %s: %s\n\n" % (resource.capitalize(), scope) +
        table(("Config", "Type", "Default", "Description"), map(config_row, sorted(groups[resource, scope], key=lambda one: one["name"])))
        for resource, scope in order)


def advertised(host, port):
    """API key -> "lowest-highest", from the response to ApiVersions v0."""
    request = struct.pack(">hhih", API_VERSIONS, 0, 1, -1)
    with socket.create_connection((host, port), GUARD_S) as connection, connection.makefile("rb") as stream:
        connection.sendall(struct.pack(">i", len(request)) + request)
        _, _, error, count = struct.unpack(">iihi", stream.read(14))
        assert error == 0
        rows = struct.iter_unpack(">hhh", stream.read(6 * count))
    return {key: str(low) if low == high else "%d-%d" % (low, high) for key, low, high in rows}


def apis(binary):
    """What a node with default configs advertises on its two listeners. The names are those of the schemas."""
    cluster = Cluster(nodes=1)
    node = cluster.nodes[1]
    try:
        node.launch([binary, *node.configure()[1:]])
        subprocess.run([binary, "ready", "--wait", str(GUARD_S), "--bootstrap-server", node.address], check=True,
                       stdout=subprocess.DEVNULL)
        broker, controller = advertised(node.host, BROKER_PORT), advertised(node.host, CONTROLLER_PORT)
    finally:
        cluster.close()
    schemas = "".join(path.read_text() for path in (ROOT / "protocol/schema").glob("*.schema"))
    names = {int(key): name.title().replace("_", "") for key, name in re.findall(r"^api (\d+) (\w+)", schemas, re.M)}
    return table(("Key", "API", "Broker listener", "Controller listener"),
                 [(key, names[key], broker.get(key, ""), controller.get(key, "")) for key in sorted({*broker, *controller})])


def help_text(binary):
    """`cairn help all` without its first line, which has the version."""
    lines = subprocess.check_output([binary, "help", "all"], text=True).splitlines()[1:]
    return "```text\n%s\n```\n" % "\n".join(line.rstrip() for line in lines).strip("\n")


def mirror_settings(binary: str) -> str:
    settings = json.loads(subprocess.check_output([binary, "mirror", "explain", "-o", "json"]))
    return table(("Setting", "Values", "Default", "Description"),
                 [(code(one["name"]), prose(one["values"]), code(one["default"]), prose(one["meaning"] + " Secret." * one["secret"]))
                  for one in settings])


PARTS = {"mirror_settings": mirror_settings, "configs": configs, "apis": apis, "help": help_text}


def generated(binary):
    """Page -> what it should contain, for each page with a generated part."""
    texts = {page: page.read_text() for page in sorted((ROOT / "docs").rglob("*.md"))}
    return {page: PART.sub(lambda part: "%s\n%s\n%s" % (part[1], PARTS[part[2]](binary), part[3]), text)
            for page, text in texts.items() if PART.search(text)}


def main():
    if len(sys.argv) != 2:
        sys.exit("usage: tests/docs/generate.py BINARY")
    for page, text in generated(os.path.abspath(sys.argv[1])).items():
        if page.read_text() != text:
            page.write_text(text)
            print("rewrote", page.relative_to(ROOT))


if __name__ == "__main__":
    main()
