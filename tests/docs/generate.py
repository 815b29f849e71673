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

COLUMNS = ("Config", "Type", "Default", "Description")
ALIAS = re.compile(r"(?:Another name for|Another spelling of|Aiven's name for) (\S+)\.")
BOUND = re.compile(r"(Lowest|Highest) value allowed for the group config (\S+)\.")
ONLY_A_DEFAULT = re.compile(r"^Default for the (topic|group) config |The group config \S+ overrides it\.$")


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


def values_of(config):
    """Its range or choices, without what says nothing: a lowest value around 0, or choices that its description has."""
    if re.fullmatch(r"any|(-\d+|0|1) or more", config["range"]):
        return ""

    choices = config["range"].split("|")
    if len(choices) > 1 and set(choices) <= set(re.findall(r"[\w-]+", config["meaning"])):
        return ""
    return ", ".join(one for one in choices if one.upper() == one or one.upper() not in choices)


def config_row(config):
    kind = ": ".join(filter(None, (config["type"], values_of(config))))
    follows_cores = config["name"] == "num.io.threads"  # A node reports Kafka's default, and does not use it.
    default = "By the cores" if follows_cores else code(config["default"])
    return code(config["name"]), prose(kind), default, prose(config["meaning"])


def overriding_row(config, broker):
    """The row of a topic's or group's config, which also names `broker`, the config that gives its default."""
    name, kind, default, meaning = config_row(config)
    if broker:
        name += " (%s)" % code(broker["name"])
        if values_of(broker) != values_of(config):
            meaning += " The broker's config allows %s." % values_of(broker)
    return name, kind, default, meaning


def repeats(broker, config):
    """Whether the text of a broker's config says no more than that of the topic's or group's config that overrides it."""
    return broker["meaning"] == config["meaning"] or bool(ONLY_A_DEFAULT.search(broker["meaning"]))


def bounds_table(bounds):
    rows = {}
    for config in bounds:
        side, bounded = BOUND.fullmatch(config["meaning"]).groups()
        rows.setdefault(bounded, {})[side] = code("%s=%s" % (config["name"], config["default"]))
    return table(("Lowest value", "Highest value"), [(row.get("Lowest", ""), row.get("Highest", "")) for _, row in sorted(rows.items())])


def aliases_table(aliases):
    return table(("Key", "Stands for"), [(code(one["name"]), code(ALIAS.fullmatch(one["meaning"])[1])) for one in aliases])


def reasons_list(inert):
    names = {}
    for config in inert:
        reason = config["meaning"].removeprefix("Has no effect: ")
        names.setdefault(reason[0].upper() + reason[1:], []).append(code(config["name"]))
    return "".join("- %s: %s\n" % (", ".join(keys), prose(reason)) for reason, keys in names.items())


def configs(binary):
    """Each config in the words of `cairn config explain`. What several configs have in common is said once."""
    known = sorted(json.loads(subprocess.check_output([binary, "config", "explain", "-o", "json"])), key=lambda one: one["name"])
    brokers = {one["name"]: one for one in known if one["of"] == "brokers"}
    left = list(known)

    def take(wanted):
        taken = [one for one in left if wanted(one)]
        left[:] = [one for one in left if not wanted(one)]
        return taken

    def overriding_table(resource):
        own = take(lambda one: one["of"] == resource)
        repeated = {one["default_from"] for one in own if one["default_from"] and repeats(brokers[one["default_from"]], one)}
        take(lambda one: one["of"] == "brokers" and one["name"] in repeated)
        return table(("Config (broker's config)", *COLUMNS[1:]), [overriding_row(one, brokers.get(one["default_from"])) for one in own])

    inert = reasons_list(take(lambda one: "without effect" in one["scope"]))
    aliases = aliases_table(take(lambda one: ALIAS.fullmatch(one["meaning"])))
    bounds = bounds_table(take(lambda one: BOUND.fullmatch(one["meaning"])))
    sections = {"Topics": overriding_table("topics"), "Groups": overriding_table("groups")}

    for scope in sorted({one["scope"] for one in left}):
        sections["Brokers: " + scope] = table(COLUMNS, [config_row(one) for one in left if one["scope"] == scope])
    sections["Brokers: limits for group configs, with a restart"] = bounds
    sections["Other names"] = aliases
    sections["Kafka's configs that have no effect"] = inert
    return "\n".join("### %s\n\n%s" % section for section in sections.items())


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

    listeners = {
        "Both listeners": {key: versions for key, versions in broker.items() if controller.get(key) == versions},
        "The broker listener": {key: versions for key, versions in broker.items() if controller.get(key) != versions},
        "The controller listener": {key: versions for key, versions in controller.items() if broker.get(key) != versions},
    }
    return "\n".join("**%s:** %s.\n" % (listener, ", ".join("%s %s" % one for one in sorted((names[key], served[key]) for key in served)))
                     for listener, served in listeners.items())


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
