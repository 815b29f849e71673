"""Kafka's commands for share groups beside ours of the same names, as in test_names.py."""
import re

import pytest

import names
from support.clients import kcat
from support.cluster import PATIENT, Cluster, wait_for
from support.interop_names import said, same, same_dump
from transcript import TOOLS


@pytest.fixture(scope="module")
def cluster():
    cluster = Cluster(**PATIENT).start()
    for topic, assignment in ("one", "1:2:3"), ("two", "2:3:1,3:1:2"):
        cluster.cairn("kafka-topics", "--create", "--topic", topic, "--replica-assignment", assignment)
    kcat(cluster, "-P", "-t", "two", "-p", 0, "-X", "acks=all", text="a\nb\n")
    yield cluster
    cluster.end(False)


def begin_early(cluster, group):
    cluster.cairn("config", "set", "share.auto.offset.reset=earliest", "--group", group)


@pytest.fixture(scope="module")
def groups(jvm, cluster):
    """A share group that is away, one with a member, and a group of another kind."""
    read = ["--bootstrap-server", cluster.bootstrap, "--topic", "two", "--group"]
    begin_early(cluster, "gone")
    begin_early(cluster, "here")
    jvm.run(TOOLS["kafka-console-share-consumer"], *read, "gone", "--max-messages", 1)
    cluster.cairn("consume", "two", "--group", "other", "--until-end")
    member = jvm.start(TOOLS["kafka-console-share-consumer"], *read, "here")
    member.wait_for(lambda: member.out.count("\n") == 2, "two records")
    wait_for(lambda: max(row["committed"] for row in cluster.ask("group", "describe", "here")) == 2, "them to be accepted")
    yield
    member.stop()


@pytest.mark.parametrize("line", """
--list
--list --state
--list --state stable
--list --state Empty,Dead
--list --state assigning
--list --group here
--describe --group gone
--describe --group here --verbose
--describe --group gone --offsets
--describe --group here --members
--describe --group here --members --verbose
--describe --group gone --members
--describe --group here --state
--describe --group gone --state --verbose
--describe --all-groups
--describe --all-groups --state
--describe --group none
--describe --group other
--describe
--describe --group here --members --state
--describe --group here --state Stable
--describe --group here --topic two
--delete --group none
--delete --group here
--delete --group here --group none
--delete
--delete --group gone --all-groups
--delete --group gone --topic two
--reset-offsets --group gone
--reset-offsets --group gone --dry-run
--reset-offsets --group gone --dry-run --execute
--reset-offsets --dry-run
--reset-offsets --group gone --topic two --dry-run
--reset-offsets --group gone --topic two --to-earliest
--reset-offsets --group gone --topic two --dry-run --to-earliest
--reset-offsets --group gone --topic two:1 --dry-run --to-latest
--reset-offsets --group gone --all-topics --dry-run --to-latest
--reset-offsets --group gone --topic two --dry-run --to-datetime 2020-01-01T00:00:00.000
--reset-offsets --group gone --topic two --dry-run --to-datetime soon
--reset-offsets --group gone --topic two --dry-run --to-offset 1 --export
--reset-offsets --group gone --topic two --dry-run --to-current
--reset-offsets --group gone --topic two --dry-run --from-file none
--reset-offsets --group gone --topic none --dry-run --to-latest
--reset-offsets --group gone --topic two --dry-run --to-latest --to-earliest
--reset-offsets --group gone --topic two --all-topics --dry-run --to-latest
--reset-offsets --group here --topic two --dry-run --to-latest
--reset-offsets --group none --topic two --dry-run --to-earliest
--reset-offsets --group none --all-topics --dry-run --to-earliest
--reset-offsets --group gone --topic two --execute --to-latest
--delete-offsets --group gone
--delete-offsets --group here --topic two
--delete-offsets --group none --topic two
--delete-offsets --group gone --topic one --topic none
--list --describe
--what
""".strip().splitlines())
def test_share_groups(jvm, cluster, groups, line):
    same(jvm, cluster, "kafka-share-groups " + line, sort="--all-groups" in line or "--list" in line)


@pytest.mark.parametrize("line", """
--topic two --group first --max-messages 2
--topic two --group first --max-messages 2 --release
--topic two --group first --max-messages 0
--topic two --group latest --timeout-ms 1500
--topic two --group first --max-messages 2 --formatter-property print.delivery=true --formatter-property print.epoch=true
--topic two --group first --max-messages 2 --property print.partition=true
--topic two --group first --consumer-property group.id=other
--topic two --release --reject
--group first
""".strip().splitlines())
def test_console_share_consumer(request, jvm, cluster, line):
    """Each time as a new group. Where its name is listed beside another one, Kafka's order is that of a hash table."""
    results = []
    for run, name in (jvm.start, TOOLS["kafka-console-share-consumer"]), (names.Command, "kafka-console-share-consumer"):
        group = "%s-%d-%d" % ("g", abs(hash(request.node.name)), len(results))
        if "--group first" in line:
            begin_early(cluster, group)
        words = re.sub("--group [a-z]+", "--group " + group, line).split()
        status, out, complaint = said(run(name, "--bootstrap-server", cluster.bootstrap, *words), False)
        complaint = [text.replace(group, "GROUP").replace("'other', 'GROUP'", "'GROUP', 'other'") for text in complaint]
        results.append((status, out, complaint))
    assert results[1] == results[0]


def test_dump_log_of_share_groups(jvm, cluster, groups):
    assert '"startOffset"' in same_dump(jvm, cluster, "__share_group_state", "--share-group-state-decoder")
    assert '"type":"15"' in same_dump(jvm, cluster, "__consumer_offsets", "--offsets-decoder")


@pytest.mark.parametrize("name, group", [("Offsets", "other"), ("ShareGroup", "gone")])
def test_formatters_of_coordinators(jvm, cluster, groups, name, group):
    number = 0
    for letter in group:
        number = (number * 31 + ord(letter)) & 0x7FFFFFFF
    count = len(kcat(cluster, "-C", "-t", "__consumer_offsets", "-p", number % 50, "-e", "-q", "-f", "%o\n").splitlines())
    same(jvm, cluster, "kafka-console-consumer --topic __consumer_offsets --partition %d --offset earliest --max-messages %d "
         "--formatter org.apache.kafka.tools.consumer.%sMessageFormatter" % (number % 50, count, name))
