"""`cairn produce` reads files as people save them, and says exactly what a failed load has written."""
import base64
import json
import os
import pathlib
import re
import signal
import subprocess
import uuid

import pytest

from support.cluster import CAIRN, GUARD_S, Cluster, wait_for


@pytest.fixture(scope="module")
def shared():
    cluster = Cluster(1, num_io_threads=3, allow_everyone_if_no_acl_found="true",
                      authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer").start()
    yield cluster
    cluster.end(False)


class Topic:
    def __init__(self, cluster, partitions=1, **config):
        self.cluster, self.name = cluster, uuid.uuid4().hex
        cluster.create(self.name, partitions, 1, **config)

    def start(self, *options, stdin=subprocess.PIPE):
        return subprocess.Popen([CAIRN, "produce", self.name, "--bootstrap-server", self.cluster.bootstrap, *options],
                                stdin=stdin, stderr=subprocess.PIPE, bufsize=0, preexec_fn=restore_signals)

    def start_with(self, data, *options):
        """A producer whose first records are in the log."""
        process = self.start(*options)
        process.stdin.write(data)
        wait_for(lambda: len(self.records()) == data.count(b"\n"), "the first records")
        return process

    def load(self, data, *options, status=0):
        return finish(self.start(*options), data, status)

    def records(self):
        output = self.cluster.cairn("consume", self.name, "--until-end", "-o", "json")
        return [json.loads(line) for line in output.split("\n") if line]

    def values(self):
        return [base64.b64decode(record["value_base64"]) if "value_base64" in record else record["value"].encode()
                for record in self.records()]

    def pairs(self):
        return [(record["key"], record["value"]) for record in self.records()]

    def numbers(self):
        return sorted(int(value) for value in self.values())


def restore_signals():
    for number in signal.SIGINT, signal.SIGHUP:
        signal.signal(number, signal.SIG_DFL)


def finish(process, data, status):
    said = process.communicate(data, timeout=GUARD_S)[1].decode()
    assert process.returncode == status, said
    return said


def numbered(first, last):
    return b"".join(b"k%d:%d\n" % (number, number) for number in range(first, last + 1))


def claims(said):
    """The lines that a report calls written, and those that it calls uncertain."""
    lines = {"unwritten": set(), "uncertain": set()}
    for kind, ranges in re.findall(r"(uncertain lines|not written): ([-\d, ]+)", said):
        for first, last in re.findall(r"(\d+)-?(\d*)", ranges):
            lines["unwritten" if kind == "not written" else "uncertain"].update(range(int(first), int(last or first) + 1))
    for path in re.findall(r"are listed in (.*)", said):
        for number, kind in map(str.split, pathlib.Path(path).read_text().splitlines()):
            lines[kind].add(int(number))
        os.unlink(path)

    count, rest = map(int, re.search(r"(\d+) records? \w+ written.*from line (\d+) on", said).groups())
    written = set(range(1, rest)) - lines["unwritten"] - lines["uncertain"]
    assert len(written) == count
    return written, lines["uncertain"]


@pytest.mark.parametrize("encoding, mark", [("utf-8", ""), ("utf-8", "\ufeff"), ("utf-16le", "\ufeff"), ("utf-16be", "\ufeff"),
                                            ("utf-32le", "\ufeff")])
def test_a_file_from_windows_gives_the_same_records(shared, encoding, mark):
    topic = Topic(shared)
    said = topic.load((mark + "id\tZoë\r\n\u4e0a\t\U0001f600\r\nlast\t").encode(encoding), r"--key-separator=\t")
    assert topic.pairs() == [("id", "Zoë"), ("\u4e0a", "\U0001f600"), ("last", "")]
    assert not said


@pytest.mark.parametrize("text", ["id\tZoë\r\nlast\n", "no line end"])
@pytest.mark.parametrize("encoding", ["utf-16le", "utf-16be", "utf-32le", "utf-32be"])
def test_utf16_without_a_mark_is_rejected(shared, encoding, text):
    topic = Topic(shared)
    assert "line 1: it looks like UTF-16 or UTF-32 without a byte order mark" in topic.load(text.encode(encoding), status=1)
    assert topic.values() == []


@pytest.mark.parametrize("text, line", [("1\n2\n", 1), ("\u6771\u4eac\n\u5927\u962a\n", 2)])
def test_what_may_be_binary_data_or_utf16_causes_one_warning(shared, text, line):
    said = Topic(shared).load(text.encode("utf-16le"))
    assert f"line {line} has a NUL byte, as UTF-16 without a byte order mark has" in said
    assert said.count("warning") == 1


@pytest.mark.parametrize("data, options", [
    (b"a\0b\0c\n\0\n\n\xe4\n", []), (b"\xff\xfe\x01\nmore\n", []), (b"a\rb\n", []), (b"\xef\xbb\xbfa\r\n", ["--raw"]),
    ("\ufeffab\n".encode("utf-16be"), ["--raw"])])
def test_binary_data_is_kept(shared, data, options):
    topic = Topic(shared)
    topic.load(data, *options)
    assert topic.values() == data.split(b"\n")[:-1]


@pytest.mark.parametrize("option, separator, warns", [
    (r"\x1f", b"\x1f", False), (r"\0", b"\0", False), (r"\\t", rb"\t", False), ("\\", b"\\", False), ("=", b"=", False),
    (r"\t", rb"\t", True), (r"\\", rb"\\", True)])
def test_separators(shared, option, separator, warns):
    topic = Topic(shared)
    assert bool(topic.load(b"k" + separator + b"v\n", "--key-separator=" + option)) == warns
    assert topic.pairs() == [("k", "v")]


def test_lines_without_a_key_are_produced_with_a_warning(shared):
    topic = Topic(shared)
    assert "is empty" in topic.load(b"", "--key-separator=", status=2)
    said = topic.load(b"a:1\nb\n:3\n\n", "--key-separator=:")
    assert said.count("line 2 has no key") == 1 and "2 of 4 records" in said
    assert topic.pairs() == [("a", "1"), (None, "b"), ("", "3"), (None, "")]


@pytest.mark.parametrize("command", [["produce"], ["kafka-console-producer", "--topic"]])
def test_producers_begin_at_different_partitions(shared, command):
    topic = Topic(shared, 16)
    for _ in range(9):
        shared.cairn(*command, topic.name, text="x\n")
    assert len({record["partition"] for record in topic.records()}) > 1


@pytest.mark.parametrize("acks", ["all", "1"])
@pytest.mark.parametrize("line, error", [(b"k:" + b"x" * 3000, "MESSAGE_TOO_LARGE"), (b"bare", "INVALID_RECORD")],
                         ids=["large", "keyless"])
def test_a_rejected_line_ends_the_load_exactly_there(shared, line, error, acks):
    topic = Topic(shared, 4, max_message_bytes=2000, cleanup_policy="compact")
    options = "--key-separator=:", "--acks=" + acks
    assert "no record was written" in topic.load(line + b"\n" + numbered(2, 50), *options, status=1)

    said = topic.load(numbered(1, 1500) + line + b"\n" + numbered(1502, 3000), *options, status=1)
    assert re.search("records: line 1501: .*" + error, said) and "tail -n +1501 " in said
    assert topic.numbers() == list(range(1, 1501)) and "1500 records were written" in said


def topic_with_unreadable_limit(cluster, partitions, limit):
    topic = Topic(cluster, partitions, max_message_bytes=limit)
    cluster.cairn("acl", "add", "ANONYMOUS", "read", "write", "--topic", topic.name)
    wait_for(lambda: len(cluster.ask("acl", "list", "--topic", topic.name)) == 2, "the ACLs")
    return topic


@pytest.mark.parametrize("partitions, limit, count, option", [
    (3, 2000, 5000, "--acks=all"), (3, 2000, 5000, "--acks=1"), (1, 2000, 5000, "--compression=zstd"),
    (1, 100000, 80000, "--acks=all")])
def test_batches_are_split_to_fit_an_unknown_limit(shared, partitions, limit, count, option):
    topic = topic_with_unreadable_limit(shared, partitions, limit)
    process = topic.start_with(numbered(1, 10), "--key-separator=:", "--header=a=b", option)
    finish(process, numbered(11, count), 0)

    records = topic.records()
    assert sorted(int(record["value"]) for record in records) == list(range(1, count + 1))
    assert all(record["key"] == "k" + record["value"] for record in records)
    assert records[0]["headers"] and all(record["headers"] == records[0]["headers"] for record in records)
    for partition in range(partitions):
        numbers = [int(record["value"]) for record in records if record["partition"] == partition]
        assert numbers == sorted(numbers)


@pytest.mark.parametrize("partitions", [1, 3])
def test_a_line_above_an_unknown_limit_is_named(shared, partitions):
    topic = topic_with_unreadable_limit(shared, partitions, 2000)
    said = topic.load(numbered(1, 700) + b"k:" + b"x" * 3000 + b"\n" + numbered(702, 2000), "--key-separator=:", status=1)
    assert re.search("line 701: .*MESSAGE_TOO_LARGE", said) and claims(said) == (set(topic.numbers()), set())


def test_input_that_cannot_be_read_ends_the_load_there(shared, tmp_path):
    topic = Topic(shared)
    said = topic.load("1\n".encode("utf-16") + b"\0\xd8" + "x\n3\n".encode("utf-16le"), status=1)
    assert "line 2: the input begins as UTF-16" in said and claims(said) == ({1}, set())

    (tmp_path / "huge").write_text("2\n")
    os.truncate(tmp_path / "huge", 101 << 20)
    for path, cause in (tmp_path / "huge", "line 2: it is longer"), (tmp_path, "line 1: cannot read"):
        descriptor = os.open(path, os.O_RDONLY)
        assert cause in finish(topic.start(stdin=descriptor), None, 1)
        os.close(descriptor)
    assert topic.numbers() == [1, 2]


def test_a_load_that_loses_its_permission(shared):
    topic = Topic(shared, 3)
    shared.cairn("acl", "add", "ANONYMOUS", "all", "--topic", topic.name)
    process = topic.start_with(numbered(1, 20), "--key-separator=:")
    shared.cairn("acl", "add", "ANONYMOUS", "write", "--topic", topic.name, "--deny")
    wait_for(lambda: len(shared.ask("acl", "list", "--topic", topic.name)) == 2, "the ACL")

    said = finish(process, numbered(21, 90), 1)
    assert "TOPIC_AUTHORIZATION_FAILED" in said and claims(said) == (set(topic.numbers()), set())


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_a_signal_leaves_whole_lines_and_their_count(shared, number):
    topic = Topic(shared, 3)
    process = topic.start_with(numbered(1, 5), "--key-separator=:")
    process.stdin.write(numbered(6, 12000) + b"half:")
    process.send_signal(number)
    written, uncertain = claims(finish(process, b"", -number))
    assert written <= set(topic.numbers()) <= written | uncertain


@pytest.mark.parametrize("count, hangs", [(30, True), (2000, False)])
def test_the_lines_of_a_lost_broker_are_listed(clusters, count, hangs):
    cluster = clusters(num_io_threads=3)
    topic = Topic(cluster, 3)
    process = topic.start_with(numbered(1, 10), "--key-separator=:", "--timeout=3")
    node = cluster.nodes[2]
    node.signal(signal.SIGSTOP) if hangs else node.kill()
    said = finish(process, numbered(11, count), 1)
    written, uncertain = claims(said)
    assert ("once all replicas are in sync" in said) == bool(uncertain)

    node.signal(signal.SIGCONT) if hangs else node.start()
    cluster.wait_ready()
    wait_for(lambda: written <= set(topic.numbers()), "the lines that are said to be written")
    assert set(topic.numbers()) <= written | uncertain and 10 <= len(written) < count
