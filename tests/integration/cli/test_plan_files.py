"""JSON and CSV files for Kafka's commands, as editors save them and with the mistakes that people make."""
import pytest

from support.cluster import Cluster

PLAN = '{\n"version": 1,\n"partitions": [\n{"topic": "t", "partition": 1, "replicas": [1], "offset": 0}\n],\n"topics": []\n}\n'
COMMANDS = ["kafka-reassign-partitions --execute --reassignment-json-file", "kafka-delete-records --offset-json-file",
            "kafka-leader-election --election-type preferred --path-to-json-file",
            "kafka-reassign-partitions --generate --broker-list 1 --topics-to-move-json-file"]
RESET = ["kafka-consumer-groups", "--reset-offsets", "--group", "g", "--export", "--dry-run", "--from-file"]


@pytest.fixture(scope="module")
def on():
    cluster = Cluster(1).start()
    cluster.create("t", partitions=2)
    cluster.cairn("produce", "t", "--partition", 1, text="a\nb\n")
    yield cluster
    cluster.end(False)


@pytest.mark.parametrize("command", COMMANDS)
def test_bad_json_is_reported_with_its_place(on, tmp_path, command):
    path = tmp_path / "plan.json"
    path.write_text(PLAN.replace('"t",', '"t"'))
    done = on.run(*command.split(), path)
    assert done.returncode == 1 and f"{path}, line 4, column 25: '}}' expected near '\"partition\"'" in done.stdout + done.stderr


def test_a_bad_entry_is_reported_with_its_number(on):
    done = on.run(*COMMANDS[1].split(), "/dev/stdin", text='{"partitions": [{"topic": "t", "partition": 0, "offset": 0}, {"topic": "t"}]}')
    assert done.returncode == 1 and '/dev/stdin, entry 2 of "partitions"' in done.stdout + done.stderr


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_encodings(on, tmp_path, encoding):
    path = tmp_path / "plan"
    path.write_bytes(PLAN.replace("\n", "\r\n").encode(encoding))
    assert "t-1" in on.cairn(*COMMANDS[0].split(), path)
    path.write_bytes("g,t,1,2\r\ng,t,0,0\r\n".encode(encoding))
    assert on.cairn(*RESET, path).split() == ["t,0,0", "t,1,2"]


@pytest.mark.parametrize("content, cause", [(PLAN.encode("utf-16-le"), "UTF-16 without a byte order mark"),
                                            (PLAN.encode("utf-16-be"), "UTF-16 without a byte order mark"),
                                            (PLAN.encode("utf-16")[:-1], "starts in the encoding UTF-16 but does not end in it")])
def test_a_file_in_no_clear_encoding_is_rejected_with_its_cause(on, tmp_path, content, cause):
    path = tmp_path / "plan"
    path.write_bytes(content)
    done = on.run(*COMMANDS[0].split(), path)
    assert done.returncode == 1
    assert str(path) in done.stdout + done.stderr
    assert cause in done.stdout + done.stderr


def test_the_last_duplicate_key_counts_and_trailing_text_is_named(on):
    done = on.run(*COMMANDS[0].split(), "/dev/stdin", text=PLAN.replace('"partition"', '"partition": 0, "partition"') + "{}")
    assert done.returncode == 0 and "for t-1" in done.stdout and "line 8: the text after" in done.stderr


def test_a_bad_csv_line_is_reported_with_its_number(on):
    done = on.run(*RESET, "/dev/stdin", text="t,0,0\r\n\r\nt;1;2\r\n")
    assert "/dev/stdin, line 3: " in done.stdout + done.stderr and "t;1;2" in done.stdout + done.stderr


def test_no_csv_line_is_dropped_in_silence(on):
    done = on.run(*RESET, "/dev/stdin", text="t,0,0\nt,1,1,500\n")
    assert done.stdout.split() == ["t,0,0"] and "lines of three and of four fields" in done.stderr
    done = on.run(*RESET, "/dev/stdin", text="t,0,0\n\0t,1,1\n")
    assert "has a NUL byte" in done.stdout + done.stderr


def test_a_missing_file_has_kafkas_first_line_and_the_cause(on):
    done = on.run(*COMMANDS[1].split(), "none.json")
    assert done.stderr.endswith("Unable to read file none.json\nCaused by: No such file or directory\n")
