"""`cairn consume -o json | cairn produce --input json` copies records exactly, and explains what it cannot read."""
import contextlib
import json
import os
import pathlib
import pty
import re
import signal
import subprocess
import uuid

import confluent_kafka
import pytest

from support.cluster import CAIRN, GUARD_S, Cluster, wait_for

GOOD = b'{"value":"good"}\n'


@pytest.fixture(scope="module")
def shared():
    cluster = Cluster(1).start()
    yield cluster
    cluster.end(False)


def new_topic(cluster, partitions=1, **config):
    name = uuid.uuid4().hex
    cluster.create(name, partitions, 1, **{"retention_ms": -1, **config})
    return name


def start(cluster, topic, *options, stdin=subprocess.PIPE, stderr=subprocess.PIPE):
    return subprocess.Popen([CAIRN, "produce", topic, "--input", "json", "--bootstrap-server", cluster.bootstrap, *options],
                            stdin=stdin, stdout=subprocess.PIPE, stderr=stderr, bufsize=0,
                            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))


def finish(process, data=None, status=0):
    said = process.communicate(data, timeout=GUARD_S)[1].decode()
    assert process.returncode == status, said
    return said


def load(cluster, topic, data, *options, status=0):
    return finish(start(cluster, topic, *options), data, status)


def lines(*objects):
    return b"".join(json.dumps(one).encode() + b"\n" for one in objects)


def records(cluster, topic, *members):
    """Those members of each record, in the order of partitions and offsets."""
    output = cluster.cairn("consume", topic, "--until-end", "-o", "json")
    found = sorted(map(json.loads, filter(None, output.split("\n"))), key=lambda one: (one["partition"], one["offset"]))
    return [tuple(one[member] for member in members) if members else {**one, "topic": None} for one in found]


def partition_count(cluster, topic):
    return len(cluster.ask("topic", "describe", topic))


def test_a_copy_has_the_same_partitions_timestamps_bytes_nulls_and_headers(shared):
    source, target = new_topic(shared, 3), new_topic(shared, 3)
    fields = [None, b"", b"text", bytes(range(256)), b"\0\r\n\x1b\"\\", "\ufeffé\u2028\U0001f600".encode(), b"\xed\xa0\x80"]
    headers = [("a", b"1"), ("b", None), ("a", b""), ("", b"\xff"), ("a", b"1")]
    producer = confluent_kafka.Producer({"bootstrap.servers": shared.bootstrap})
    for number, (key, value) in enumerate((key, value) for key in fields for value in fields):
        producer.produce(source, value, key, partition=number % 3, timestamp=1000 - number, headers=headers[:number % 6])
    assert producer.flush(GUARD_S) == 0

    with subprocess.Popen([CAIRN, "consume", source, "--until-end", "-o", "json", "--bootstrap-server", shared.bootstrap],
                          stdout=subprocess.PIPE) as consumer:
        assert finish(start(shared, target, stdin=consumer.stdout)) == ""

    copied = records(shared, target)
    assert len(copied) == len(fields) ** 2 and copied == records(shared, source)
    assert copied[0] == {"topic": None, "partition": 0, "offset": 0, "timestamp": 1000, "key": None, "value": None, "headers": []}
    assert [{"name": "a", "value": "1"}, {"name": "b", "value": None}, {"name": "a", "value": ""},
            {"name": "", "value_base64": "/w=="}, {"name": "a", "value": "1"}] in [one["headers"] for one in copied]


def test_lines_may_be_written_by_hand_or_come_from_the_http_api(shared):
    topic = new_topic(shared)
    data = lines({"value": "v"}, {"key": "k"}, {"key": {"base64": "aw=="}, "value": "", "headers": {"h": "1", "n": None}},
                 {"partition": None, "timestamp": -1, "value_base64": "dg==", "headers": [{"name": "h"}]})
    process = start(shared, topic, "--header", "from=file", "-o", "json")
    assert json.loads(process.communicate(data + b"\n", timeout=GUARD_S)[0]) == [{"topic": topic, "records": 4}]

    added = {"name": "from", "value": "file"}
    assert records(shared, topic, "key", "value", "headers") == [
        (None, "v", [added]), ("k", None, [added]),
        ("k", "", [{"name": "h", "value": "1"}, {"name": "n", "value": None}, added]),
        (None, "v", [{"name": "h", "value": None}, added])]
    times = records(shared, topic, "timestamp")
    assert times[0][0] > 1.7e12 and times[3][0] == -1


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_marks_line_ends_and_blank_lines_change_nothing(shared, encoding):
    topic = new_topic(shared)
    text = '\r\n {"value": "é"} \r\n \t\r\n\r\n\ufeff{"value": "b"}\n{"value": "c"}'
    assert load(shared, topic, text.encode(encoding)) == ""
    assert records(shared, topic, "value") == [("é",), ("b",), ("c",)]


BAD_LINES = {
    "text": (b"hello", "leave out --input json"),
    "document": (b'{"id": 1}', "leave out --input json"),
    "list": (b'[{"value": "v"}]', "jq -c '.[]'"),
    "indented": (b'{\n  "value": "v"\n}', "jq -c ."),
    "two": (b'{"value": "v"} {"value": "w"}', "one record on each line"),
    "latin-1": (b'{"value": "\xe9"}', "save the input as UTF-8"),
    "repeated": (b'{"headers": {"a": "1", "a": "2"}}', "repeated headers are a list"),
    "empty": (b"{}", "needs a member"),
    "typo": (b'{"value": "v", "kye\\n\\u001b": "k"}', 'unknown member "kye\\n\\x1b"'),
    "object": (b'{"value": {"id": 1}}', "put a JSON document into a string"),
    "both": (b'{"key": "k", "key_base64": "aw=="}', "key is given twice"),
    "base64": (b'{"value_base64": "a"}', "value is not valid base64"),
    "date": (b'{"value": "v", "timestamp": "2026-01-31"}', "milliseconds since 1970"),
    "negative": (b'{"value": "v", "partition": -1}', "partition must be a whole number"),
    "nameless": (b'{"headers": [{"value": "v"}]}', 'needs a string "name"'),
    "truncated": (b'{"offset": 1, "value": "v", "valueSize": 9}', "has truncated this record"),
    "many": (b'{"headers": [' + b"[]," * 200000 + b"[]]}", "more than 250000 JSON values"),
    "large": (b'{"value": "' + b"x" * 3000000 + b'"}', "MESSAGE_TOO_LARGE"),
}


@pytest.mark.parametrize("name", BAD_LINES)
def test_a_bad_line_is_named_and_only_the_records_before_it_are_written(shared, name):
    topic = new_topic(shared)
    line, advice = BAD_LINES[name]
    said = load(shared, topic, GOOD + b"\n" + GOOD + b"\n" + line + b"\n\n" + GOOD, status=1)
    assert "line 5: " in said and advice in said.splitlines()[0]
    assert "2 records were written; nothing was written from line 5 on" in said and "tail -n +5 " in said
    assert records(shared, topic, "value") == [("good",)] * 2


def test_blank_lines_count_when_the_broker_rejects_a_batch(shared):
    topic = new_topic(shared, cleanup_policy="compact")
    said = load(shared, topic, b'\n{"key": "k"}\n\n' + (GOOD + b"\n") * 3, status=1)
    assert "line 4: " in said and "1 record was written; nothing was written from line 4 on" in said
    assert "earlier lines" not in said
    assert "no record was written" in load(shared, topic, b"\n\n" + GOOD, status=1)


def test_a_topic_with_fewer_partitions_is_not_changed(shared):
    topic = new_topic(shared, 2)
    data = lines(*({"partition": number, "key": "k"} for number in range(4)))
    said = load(shared, topic, data, status=1)
    assert "line 3: the record is for partition 2" in said and "--repartition" in said and "2 records were written" in said
    assert partition_count(shared, topic) == 2

    by_key, fixed = new_topic(shared, 2), new_topic(shared, 2)
    load(shared, by_key, data, "--repartition")
    shared.cairn("produce", by_key, "--key-separator", ":", text="k:v\n")
    partitions = records(shared, by_key, "partition")
    assert len(partitions) == 5 and len(set(partitions)) == 1
    load(shared, fixed, data, "--partition", "1")
    assert records(shared, fixed, "partition") == [(1,)] * 4


def test_a_new_topic_gets_the_partitions_that_the_input_names(shared):
    topic = uuid.uuid4().hex
    said = load(shared, topic, lines(*({"partition": number, "value": str(number)} for number in (0, 2, 1, 5))))
    assert said == "cairn: created topic %s with 6 partitions\n" % topic
    assert records(shared, topic, "partition", "value") == [(0, "0"), (1, "1"), (2, "2"), (5, "5")]


def test_a_new_topic_gets_the_empty_partitions_of_its_source_too(shared):
    topic, source = uuid.uuid4().hex, new_topic(shared, 6)
    said = load(shared, topic, lines({"topic": source, "partition": 1, "value": "v"}))
    assert said == "cairn: created topic %s with 6 partitions\n" % topic


@pytest.mark.parametrize("same_name", [False, True])
def test_a_source_in_another_cluster_causes_a_warning(shared, same_name):
    topic = uuid.uuid4().hex
    said = load(shared, topic, lines({"topic": topic if same_name else "elsewhere", "partition": 1, "value": "v"}))
    assert "with 2 partitions" in said and "if the source has more partitions" in said


def test_an_empty_pipe_creates_no_topic(shared):
    topic = uuid.uuid4().hex
    assert "the input is empty" in load(shared, topic, b"", status=1)
    assert topic not in shared.cairn("topic", "list")
    assert load(shared, new_topic(shared), b"") == ""


@pytest.mark.parametrize("given", [[{"partition": 1000}], [{"key": "k"}, {"partition": 1}]], ids=["many", "keyed"])
def test_a_new_topic_does_not_grow_without_limit_or_under_its_keys(shared, given):
    topic = uuid.uuid4().hex
    said = load(shared, topic, lines(*given), status=1)
    assert "has partitions 0 to 0" in said and "another run adds none" in said
    assert partition_count(shared, topic) == 1


def test_timestamps_that_will_not_last_cause_one_warning(shared):
    data = lines({"value": "v"}, *[{"value": "v", "timestamp": 1700000000}] * 2)
    said = load(shared, new_topic(shared, retention_ms=3600000), data)
    assert said.count("warning") == 1 and "line 2 " in said and "retention.ms=-1" in said
    assert load(shared, new_topic(shared, message_timestamp_type="LogAppendTime"), data).count("LogAppendTime") == 1


@pytest.mark.parametrize("options", ["--input xml", "--input json --raw", "--input json --key-separator :", "--repartition",
                                     "--input json --repartition --partition 0"])
def test_options_that_conflict_are_rejected_before_a_topic_is_created(shared, options):
    said = shared.cairn("produce", "unwanted", *options.split(), text="", status=2)
    assert all(word in said for word in options.split() if word in ("xml", "--raw", "--key-separator", "--repartition"))
    assert "unwanted" not in shared.cairn("topic", "list")


def test_an_interrupt_reports_what_was_written_and_drops_half_a_line(shared):
    topic = new_topic(shared)
    process = start(shared, topic)
    process.stdin.write(GOOD + b"\n" + GOOD + b'{"value": "ha')
    wait_for(lambda: len(records(shared, topic)) == 2, "the first records")
    process.send_signal(signal.SIGINT)
    process.wait(GUARD_S)
    assert "2 records were written; nothing was written from line 4 on" in finish(process, status=-signal.SIGINT)


def test_a_terminal_shows_progress_while_the_input_is_open(shared):
    screen, terminal = pty.openpty()
    os.set_blocking(screen, False)
    process = start(shared, new_topic(shared), stderr=terminal)
    shown = bytearray()

    def shows(text):
        with contextlib.suppress(BlockingIOError):
            shown.extend(os.read(screen, 65536))
        return text in shown

    process.stdin.write(GOOD * 3)
    wait_for(lambda: shows(b"Records written: 3\r"), "the progress")
    process.communicate(GOOD, timeout=GUARD_S)
    wait_for(lambda: shows(b"Records written: 4\r\n"), "the total")
    os.close(screen)
    os.close(terminal)


@pytest.mark.skipif("/asan/" in CAIRN, reason="AddressSanitizer holds on to what was freed")
def test_memory_does_not_grow_with_the_input(shared):
    topic = new_topic(shared)
    process = start(shared, topic, "--compression", "lz4")
    part = (lines({"key": "k", "value_base64": "AAAA" * 250, "headers": {"h": "v"}}) + b"\n") * 5000

    def resident_kib_after(first, last):
        for count in range(first, last + 1):
            process.stdin.write(part)
            end = 5000 * count
            wait_for(lambda end=end: shared.ask("topic", "offsets", topic)[0]["latest"] == end, "the records")
        return int(re.search(r"RssAnon:\s*(\d+)", pathlib.Path("/proc/%d/status" % process.pid).read_text())[1])

    before, after = resident_kib_after(1, 2), resident_kib_after(3, 6)
    finish(process)
    assert after - before < 10 * 1024, "20 MB more input"
