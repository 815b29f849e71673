"""A command that a message suggests runs as it is printed."""
import contextlib
import json
import os
import re
import subprocess
import sys

import pytest
from kafka import KafkaConsumer
from support import help_texts
from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, PATIENT, ROOT, own_address, wait_for

sys.path.insert(0, os.path.join(ROOT, "tests/tidy"))
from support.sources import FILES, LITERAL, TOKEN  # noqa: E402

COMMON = "[--bootstrap-server X] [--command-config X] [-o X] [--help]"
# A message may also speak of these by their name alone, as long as it does not say "run".
NAMED = {"server", "restore", "import", "export", "mirror", "acl", "user", "consume", "produce", "backup read", "mirror promote",
         "mirror verify", "set-aside list"}
SPEAKS_OF_ITSELF = "acts as the Kafka tool"
NO_MESSAGES = ("broker/services/checkpoint/encryption.c", "broker/services/table/format/", "broker/tools/main/man.c")


def usages():
    """{command: its arguments}, of our commands and of Kafka's."""
    text = help_texts.run("help", "all").stdout
    rows = re.findall(r"^  ([a-z][a-z-]*(?: [a-z][a-z-]*)?)((?: .*)?(?:\n {8,}\S.*)*)$", text, re.M)
    tools = {name: " ".join(f"[{flag}]" for flag in re.findall(r"^  (--[\w.-]+)", "".join(help_of(name)), re.M))
             for name in set(re.findall(r"\bkafka-[a-z0-9-]+", text))}
    return {**{name: " ".join(usage.split()) for name, usage in rows}, **tools}


def help_of(tool):
    done = help_texts.run(tool, "--help")
    return done.stdout, done.stderr


def texts():
    """The strings of the C source with macros as words, those of the console, and the summaries of the alerts."""
    for path in FILES:
        if path.startswith("tests/") or path.startswith(NO_MESSAGES):
            continue
        if path.endswith((".c", ".h")):
            source = open(os.path.join(ROOT, path)).read()
            source = re.sub(r'(?<=[ =]")\s+[A-Z][A-Z_]+\b(?!\()', ' "MACRO"', source)
            for match in TOKEN.finditer(source):
                yield path, "".join(part[1:-1] for part in re.findall(LITERAL, match["text"] or ""))
        elif path == "deploy/alerts.yml":
            summaries = re.findall(r'summary: "?(.*?)"?$', open(os.path.join(ROOT, path)).read(), re.M)
            yield from ((path, re.sub(r"{{.*?}}", "LABEL", summary)) for summary in summaries)


def fault_of(before, command, known):
    words = re.findall(r"'.*?'|\S+", re.split(r" [<>|&]|\)$", command)[0])
    name = next((name for name in (" ".join(words[:2]), words[0]) if name in known or name in NAMED), None)
    if not name:
        return None if words[0].isupper() else "there is no such command"
    arguments, usage = words[len(name.split()):], known.get(name, "")
    if name in NAMED and not re.search(r"\brun:? `?$", before, re.I) and all(word.startswith("-") for word in arguments):
        return None

    operands, is_value = 0, False
    for word in arguments:
        if re.match(r"--?[a-z]", word) and not is_value:
            found = re.search(rf"[\[|]{re.escape(word.removesuffix('%s'))}([] |])", usage + COMMON)
            if not found:
                return f"it has no option {word}"
            is_value = found[1] == " "
        else:
            operands, is_value = operands + (not is_value), False
    if name.startswith("kafka-") or "--help" in arguments:
        return None
    required = re.sub(r"\[.*?\](\.\.\.)?", "", usage).split()
    optional = re.findall(r"\[[A-Z][A-Z.]*\]", usage)
    if operands < len(required) or is_value:
        return "an argument is missing"
    is_open = any(word.endswith(("...", "...]")) for word in required + optional)
    return "it has too many arguments" if operands > len(required) + len(optional) and not is_open else None


def test_each_one_has_the_arguments_that_it_needs():
    """A command stands in backticks, or ends its line."""
    known, faults, count = usages(), [], 0
    for path, text in texts():
        for match in re.finditer(r"(?<![\w/.-])(?:cairn (?=[a-zA-Z])|(?=kafka-[a-z-]+ (?:-|find|format)))((?:(?!\\n|\\\")[^`])*)", text):
            count += 1
            is_start = match[1].endswith(" ") or match[1].startswith(SPEAKS_OF_ITSELF)  # A macro has only the first words.
            if not is_start and (fault := fault_of(text[:match.start()], match[1], known)):
                faults.append(f"{path}: {match[0]}: {fault}")
    assert count > 200 and not faults, "\n".join(faults)


def run_in_shell(command, **variables):
    environment = {"PATH": os.path.dirname(CAIRN) + ":" + os.environ["PATH"], **variables}
    return subprocess.run(["bash", "-c", command], env=environment, capture_output=True, text=True, timeout=GUARD_S, check=False,
                          stdin=subprocess.DEVNULL)


def test_kafkas_commands_take_the_variables(clusters, tmp_path):
    cluster = clusters(1)
    cluster.create("t")
    here, nowhere = {"CAIRN_BOOTSTRAP": cluster.bootstrap}, {"CAIRN_BOOTSTRAP": own_address() + ":1"}
    suggested = run_in_shell("cairn clients", **here)
    assert run_in_shell(re.search(r"cairn kafka-.*", suggested.stdout + suggested.stderr)[0], **here).returncode == 0

    for line in ("topics --list", "broker-api-versions", "cluster cluster-id", "metadata-quorum describe --status",
                 "configs --describe --topic t", "console-producer --topic t", "transactions list"):
        without = run_in_shell("cairn kafka-" + line)
        assert without.returncode == 1 and "bootstrap" in without.stdout + without.stderr, line
        assert run_in_shell("cairn kafka-" + line, **here).returncode == 0, line
        assert run_in_shell(f"cairn kafka-{line} --bootstrap-server {cluster.bootstrap}", **nowhere).returncode == 0, line
    for line in (f"features --bootstrap-controller {cluster.nodes[1].host}:{CONTROLLER_PORT} describe",
                 "producer-perf-test --topic t --num-records 1 --record-size 1 --throughput -1 "
                 f"--command-property bootstrap.servers={cluster.bootstrap}"):
        assert run_in_shell("cairn kafka-" + line, **nowhere).returncode == 0, line

    (tmp_path / "odd").write_text("odd.key=1\n")
    assert "odd.key" in run_in_shell("cairn kafka-topics --list", **here, CAIRN_CONFIG=str(tmp_path / "odd")).stderr
    elsewhere = f"cairn kafka-topics --list --bootstrap-server {cluster.bootstrap}"
    assert run_in_shell(elsewhere, **here, CAIRN_CONFIG=str(tmp_path / "missing")).returncode == 0
    for line in "topics --list --command-config", "console-producer --topic t --producer.config":
        assert run_in_shell(f"cairn kafka-{line} /dev/null", **here, CAIRN_CONFIG=str(tmp_path / "missing")).returncode == 0


@pytest.mark.parametrize("group", ["-a b's $HOME", "line\nbreak"])
def test_doctor_quotes_a_group_for_the_shell(clusters, group):
    cluster = clusters(1, offsets_topic_num_partitions=1)
    cluster.create("t")
    cluster.cairn("produce", "t", "--timestamp", "-1h", text="a\nb\n")
    consumer = KafkaConsumer("t", bootstrap_servers=cluster.bootstrap, group_id=group, enable_auto_commit=False)
    with contextlib.closing(consumer):
        wait_for(lambda: consumer.poll(100) is not None and consumer.assignment(), "the assignment")
        consumer.seek_to_beginning()
        consumer.position(*consumer.assignment())
        consumer.commit()
        command, = wait_for(lambda: re.findall("cairn group describe .*", cluster.run("doctor").stdout), "the finding")
        done = run_in_shell(command.replace("describe", "describe -o json"), CAIRN_BOOTSTRAP=cluster.bootstrap)
    assert done.returncode == 0 and json.dumps(group) in json.dumps(json.loads(done.stdout)), (command, done.stderr)


def test_the_commands_for_an_offline_partition_and_a_stall_have_their_names(clusters):
    cluster = clusters(balancer_enable="true", balancer_heal_broker_failure_threshold_ms=0, **PATIENT)
    cluster.place("everywhere", "1:2:3")
    cluster.place("lonely", "3")
    cluster.nodes[3].kill()
    report = wait_for(lambda: (text := cluster.run("doctor").stdout) and "set-replication" in text and text, "the stall")
    assert "cairn topic elect-leaders --unclean lonely\n" in report and "`cairn topic describe lonely`" in report
    assert "`cairn topic set-replication everywhere 2`" in report
