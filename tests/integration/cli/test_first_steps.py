"""What a new user meets: short help, near misses, and errors that say how to go on."""
import os
import pty
import re
import select
import shlex
import subprocess

import pytest

from support.cluster import CAIRN, GUARD_S, own_address
from support.help_texts import listed, run
from support.sasl import PLAIN

REFUSED = "connection refused"


class OnTerminal:
    def __init__(self, *words):
        self.terminal, inner = pty.openpty()
        self.process = subprocess.Popen([CAIRN, *words], stdin=subprocess.DEVNULL, stdout=inner, stderr=inner)
        self.text = ""
        os.close(inner)

    def read_until(self, wanted):
        while wanted not in self.text:
            assert select.select([self.terminal], [], [], GUARD_S)[0], self.text
            self.text += os.read(self.terminal, 4096).decode()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        os.close(self.terminal)


def own_commands():
    return [name for name in listed() if not name.startswith("kafka-")]


def test_the_help_fits_a_screen_and_names_every_command():
    lines = run("help").stdout.splitlines()
    assert len(lines) <= 45 and max(map(len, lines)) <= 80

    shown = [line.split()[0] for line in lines if line.startswith("  ")]
    assert shown[:3] == ["dev", "produce", "consume"]
    assert {*shown, "version", "completion", "help"} == {name.split()[0] for name in own_commands()}
    assert run().stderr == run("help").stdout


def test_the_whole_list_is_wrapped_on_a_terminal():
    with OnTerminal("help", "all") as shown:
        shown.read_until("kafka-topics")
    assert max(map(len, shown.text.splitlines())) <= 80 and "  quorum remove ID" in shown.text


def test_each_command_explains_all_its_options_and_has_an_example():
    usages = dict(re.findall(r"^  ([a-z][a-z -]*?) ([A-Z\[].*|)$", run("help", "all").stdout, re.M))
    for name in own_commands():
        text = run("help", *name.split()).stdout
        assert max(map(len, text.splitlines())) <= 80, name

        options, examples = text.split("\nOptions:\n")[1].split("\nExample:\n")
        explained = set(re.findall(r"^  (--[a-z-]+)", options, re.M)) - {"--bootstrap-server", "--command-config"}
        assert explained == set(re.findall(r"--[a-z-]+", usages[name])), name

        for example in examples.splitlines():
            words = shlex.split(re.search(rf"cairn ({name}\b[^<)]*)", example)[1])
            if name not in ("server", "help"):
                assert "for this command: --last\n" in run(*words, "--last").stderr, example


@pytest.mark.parametrize("words, meant", [
    ("topics list", "topic list"), ("list topics", "topic list"), ("topic ls", "topic list"), ("topic lsit", "topic list"),
    ("create topic orders", "topic create"), ("groups describe g", "group describe"), ("acl create", "acl add"),
    ("start", "dev"), ("status", "dev --status"), ("stop", "dev --stop"), ("dev stop", "dev --stop"),
    ("up --demo", "dev"), ("consumer t", "consume"), ("topic produce t", "produce"), ("cluster health", "doctor")])
def test_a_near_miss_gets_the_command_that_was_meant(words, meant):
    done = run(*words.split())
    assert done.returncode == 2 and done.stderr.endswith(f"did you mean {meant}?\n  cairn {meant}\n")


def test_a_group_without_its_subcommand_lists_them():
    for group in {name.split()[0] for name in own_commands()} - set(own_commands()):
        assert run(group).stderr.startswith(f"cairn: `{group}` needs a subcommand:\n  cairn {group} ")


@pytest.mark.parametrize("words", [
    "group describe g", "group delete g", "group reset-offsets g --topic t --to earliest", "quorum add 1@a:1",
    "produce t --timeout 1"])
def test_a_command_that_finds_no_broker_names_the_address_and_the_cause(words):
    address = own_address() + ":1"
    done = subprocess.run([CAIRN, *words.split(), "--bootstrap-server", address], input="a\n", capture_output=True,
                          text=True, timeout=GUARD_S, check=False)
    assert done.returncode == 1 and "cairn dev" not in done.stderr
    assert all(f"{address}: {REFUSED}" in line for line in done.stderr.splitlines()), done.stderr


def test_the_default_address_leads_to_cairn_dev():
    script = 'ip link set lo up && exec "$0" topic list'
    if subprocess.run(["unshare", "-rn", "ip", "link"], capture_output=True, check=False).returncode:
        pytest.skip("needs a network namespace and ip")
    done = subprocess.run(["unshare", "-rn", "sh", "-c", script, CAIRN], capture_output=True, text=True, check=False)
    assert f"localhost:9092: {REFUSED}" in done.stderr and "`cairn dev`" in done.stderr


def test_a_refusal_is_named_also_during_the_next_attempt():
    words = [CAIRN, "consume", "t", "--bootstrap-server", own_address() + ":1"]
    processes = [subprocess.Popen(words, stderr=subprocess.PIPE, text=True) for _ in range(30)]
    said = [process.stderr.readline() for process in processes]
    for process in processes:
        process.kill()
        process.communicate()
    assert [line for line in said if REFUSED not in line] == []


@pytest.mark.parametrize("options", ["", "--from latest", "--partition 0", "--group late --from latest"])
def test_on_a_terminal_consume_waits_for_its_topic(clusters, options):
    cluster = clusters(1)
    topic = "late" + re.sub(r"\W", "", options)
    assert "UNKNOWN_TOPIC" in cluster.cairn("consume", topic, *options.split(), status=1)

    with OnTerminal("consume", topic, *options.split(), "--count", "1", "--bootstrap-server", cluster.bootstrap) as shown:
        shown.read_until("does not exist yet")
        cluster.cairn("produce", topic, text="first\n")
        shown.read_until("first")
        assert shown.process.wait(GUARD_S) == 0 and shown.text.count("does not exist yet") == 1


def test_consume_reads_the_other_topics_while_it_waits_and_does_not_wait_until_the_end(clusters):
    cluster = clusters(1)
    cluster.cairn("produce", "present", text="here\n")
    with OnTerminal("consume", "absent", "present", "--bootstrap-server", cluster.bootstrap) as shown:
        shown.read_until("here")
    with OnTerminal("consume", "absent", "--until-end", "--bootstrap-server", cluster.bootstrap) as shown:
        shown.read_until("UNKNOWN_TOPIC")
        assert shown.process.wait(GUARD_S) == 1


def test_a_jaas_line_from_a_web_page_works_or_names_the_character(clusters, tmp_path):
    cluster = clusters(1, start=False, sasl_enabled_mechanisms="PLAIN", sasl_jaas_config=PLAIN + 'user_a="b\u00a0c";')
    node = cluster.nodes[1]
    node.start(listeners=f"PLAINTEXT://{node.address},SASL_PLAINTEXT://{node.host}:9094,CONTROLLER://{node.host}:9093")
    cluster.wait_ready()

    def log_in(line, space=" "):
        path = tmp_path / "client.properties"
        path.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={PLAIN.replace(' ', space)}{line}\n")
        return run("topic", "list", "--bootstrap-server", node.host + ":9094", "--command-config", str(path))

    for space in "\u00a0", "\u202f", " \u200b":
        assert log_in(f'username="a"{space}password="b\u00a0c";{space}', space).returncode == 0
    assert log_in('username="a" password="b c";').returncode == 1
    assert "typographic quotation mark" in log_in("username=\u201ca\u201d password=\u201cb\u201d;").stderr


def test_no_break_spaces_around_keys_and_values_are_blanks(clusters):
    cluster = clusters(1, start=False)
    node, plain = cluster.nodes[1], cluster.nodes[1].command

    def command(properties):
        with open(properties, "a") as file:
            file.write("num.partitions\u00a07\n\u00a0broker.rack\u00a0=\u00a0a\u00a0b\u00a0 \n")
            file.write("log.\u200b\u201cretention\u201d.ms=8000\n# Sizes\u2028log.retention.bytes\uff1d9000\n")
        return plain(properties)

    node.command = command
    cluster.start()
    rows = cluster.ask("config", "get", "num.partitions", "broker.rack", "log.retention.ms", "log.retention.bytes", "--broker", 1)
    assert {row["value"] for row in rows} == {"7", "a\u00a0b", "8000", "9000"}
