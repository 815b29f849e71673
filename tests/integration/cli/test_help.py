"""Help and the version: every command has them, and asking for them does nothing else."""
import json
import re

import pytest

from support.cluster import ROOT
from support.help_texts import listed, run


def test_every_command_has_its_help_in_every_spelling():
    names = [name for name in listed() if not name.startswith("kafka-") and name != "help"]
    assert {"server", "dev", "drill watch", "topic create", "version"} <= set(names)
    for name in names:
        words = name.split()
        wanted = run("help", *words).stdout
        assert wanted.startswith("cairn " + name) and len(wanted.splitlines()) < 50
        for line in [*words, "-h"], [*words, "operand", "--no-such-option", "--help"], ["--help", *words]:
            done = run(*line)
            assert (done.returncode, done.stdout, done.stderr) == (0, wanted, ""), line


def test_every_kafka_command_has_its_help_whatever_else_is_wrong():
    names = [name for name in listed() if name.startswith("kafka-")]
    assert {"kafka-topics", "kafka-server-start", "kafka-storage"} <= set(names)
    for name in names:
        done = run("help", name)
        assert done.returncode == 0 and done.stdout.startswith("usage: " + name)
        flags = done.stdout.split("\n\n")[-1]
        for word in "-h", "--help":
            asked = run(name, "--no-such-option", word)
            assert flags in asked.stdout + asked.stderr and "no-such-option" not in asked.stderr, name


@pytest.mark.parametrize("line", ["help topic", "topic --help", "topic -h", "topic help", "-h topic"])
def test_a_group_of_commands_has_help(line):
    done = run(*line.split())
    assert done.returncode == 0 and "cairn topic create" in done.stdout and "cairn topic delete" in done.stdout
    assert "quorum" not in done.stdout


def test_help_for_no_command_fails():
    done = run("help", "docter")
    assert done.returncode == 2 and "did you mean doctor?" in done.stderr


def test_help_as_a_value_or_an_operand_is_no_option(clusters):
    assert "must be a number" in run("topic", "create", "t", "--partitions", "--help").stderr
    assert run("kafka-topics", "--topic", "-h", "--version").stdout == "4.4.0\n"
    cluster = clusters(nodes=1)
    cluster.cairn("topic", "create", "unwanted", "-h")
    done = run("topic", "create", "first", "--bootstrap-server", cluster.bootstrap, "--", "-h", "--partitions")
    assert done.returncode == 0, done.stderr
    assert {row["topic"] for row in cluster.ask("topic", "list")} == {"first", "-h", "--partitions"}


def test_one_version_is_shown_everywhere(clusters):
    with open(ROOT + "/common/version.h") as header:
        version = re.search(r'CAIRN_VERSION "(\d+\.\d+\.\d+)"', header.read()).group(1)
    shown = json.loads(run("version", "-o", "json").stdout)
    assert shown == {"version": version, "kafka_version": "4.4.0", "commit": shown["commit"], "data_format": 1}
    line = f"cairn {version} (compatible with Apache Kafka 4.4.0) commit {shown['commit']}, data format 1\n"
    assert run("--version").stdout == run("version").stdout == line
    node = clusters(nodes=1).nodes[1]
    assert re.search(f'msg="starting" .*version={version}', node.log())
    labels = f'version="{version}",commit="{shown["commit"]}",data_format="1",kafka_version="4.4.0"'
    assert f"cairn_build_info{{{labels}}} 1\n" in node.get("/metrics")
    assert json.loads(node.get("/v1/cluster"))["self"]["version"] == version
