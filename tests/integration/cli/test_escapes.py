"""Names that clients chose cannot drive a terminal or forge lines, and pipes still get exact bytes."""
import json
import os
import pty
import subprocess
import tty

import pytest

from support.cluster import CAIRN, GUARD_S, Cluster, wait_for

NAME = "a\x1b]0;x\x07\x7f\u009b\u202e\r\nforged\té"
SHOWN = r"a\x1b]0;x\x07\x7f\u009b\u202e\r\nforged\té"
CONTROLS = set("\x1b\x07\x7f\u009b\u202e\r")


@pytest.fixture(scope="module")
def on():
    cluster = Cluster(1, authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                      super_users="User:ANONYMOUS", broker_rack="r\u009b\u202e").start()
    cluster.create("t")
    cluster.cairn("produce", "t", text="x\x1b[2J\u009b\ty\n")
    cluster.cairn("consume", "t", "--group", NAME, "--until-end")
    cluster.cairn("user", "add", NAME, text="secret\n")
    cluster.cairn("acl", "add", NAME, "read", "--group", NAME)
    yield cluster
    cluster.end(False)


def piped(cluster, *words):
    return subprocess.run([CAIRN, *words, "--bootstrap-server", cluster.bootstrap], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, timeout=GUARD_S, check=False).stdout.decode()


def on_terminal(cluster, *words):
    master, slave = pty.openpty()
    tty.setraw(slave)
    shown = b""
    with subprocess.Popen([CAIRN, *words, "--bootstrap-server", cluster.bootstrap], stdout=slave, stderr=slave):
        os.close(slave)
        try:
            while chunk := os.read(master, 65536):
                shown += chunk
        except OSError:  # EIO: the command has exited.
            pass
    os.close(master)
    return shown.decode()


@pytest.mark.parametrize("words", [("group", "list"), ("group", "describe", NAME), ("user", "list"), ("acl", "list"),
                                   ("topic", "create", NAME)], ids=lambda words: " ".join(words[:2]))
def test_native_commands_escape_names(on, words):
    for text in on_terminal(on, *words), piped(on, *words):
        assert SHOWN in text and not CONTROLS & set(text) and "\nforged" not in text


def test_json_is_escaped_and_parses_to_the_name(on):
    text = piped(on, "group", "list", "-o", "json")
    assert not CONTROLS & set(text) and [row["group"] for row in json.loads(text)] == [NAME]
    text = piped(on, "consume", "t", "--until-end", "-o", "json")
    assert not CONTROLS & set(text) and json.loads(text)["value"] == "x\x1b[2J\u009b\ty"


@pytest.mark.parametrize("line", ["kafka-consumer-groups --list", "kafka-consumer-groups --describe --all-groups",
                                  "kafka-groups --list", "kafka-acls --list", "kafka-configs --describe --entity-type users"])
def test_kafka_commands_escape_on_a_terminal_only(on, line):
    text = on_terminal(on, *line.split())
    assert SHOWN in text and not CONTROLS & set(text) and "\nforged" not in text
    assert NAME in piped(on, *line.split())


def test_records_are_exact_in_a_pipe_and_escaped_on_a_terminal(on):
    for line in "consume t --until-end", "kafka-console-consumer --topic t --partition 0 --offset 0 --max-messages 1":
        assert piped(on, *line.split()).startswith("x\x1b[2J\u009b\ty\n")
        assert on_terminal(on, *line.split()).startswith("x\\x1b[2J\\u009b\ty\n")
    assert on_terminal(on, "consume", "t", "--until-end", "--format", r"\e[1m%s") == "\x1b[1mx\\x1b[2J\\u009b\ty"


def test_letters_survive_the_boundaries_of_the_output_buffer(on):
    names = [str(i) + "€" * 3000 for i in range(3)]
    for name in names:
        on.cairn("acl", "add", "wide", "read", "--group", name)
    assert sorted(row["name"] for row in on.ask("acl", "list", "wide")) == names


def test_the_log_and_the_admin_pages_have_no_controls(on):
    node = on.nodes[1]
    wait_for(lambda: "forged" in node.get("/metrics"), "the group's metrics")
    assert NAME in [group["id"] for group in json.loads(node.get("/v1/groups"))["groups"]]
    assert "forged" in node.log()
    for text in node.log(), node.get("/metrics"), node.get("/v1/groups"), node.get("/v1/cluster"):
        assert not CONTROLS & set(text) and "\nforged" not in text
