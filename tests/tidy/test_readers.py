"""tests/readers is whole: whatever reads the bytes of others stands in it, and has a target and inputs."""

import pathlib
import re
import sys

import pytest

ROOT = pathlib.Path(__file__).parents[2]
sys.path.append(str(ROOT / "tests"))
from cov import read_groups  # noqa: E402

READERS = [reader for _, _, readers in read_groups() for reader in readers]
TARGETS = re.findall(r'^    \{"(\w+)", fuzz_', (ROOT / "tests/fuzz/targets.c").read_text(), re.M)
# Ways to make values out of bytes. Commands are no servers: who runs them has to live with what he gives them.
READS = re.compile(r"\b(cursor_(u\d+|u?varint|take)|wire_decode(_part)?|coordinator_decode|batch_view|record_iter_init|"
                   r"plog_read_file|base64_read|uuid_parse|sscanf)\(")
FOLDERS = "common", "protocol", "raft", "storage", "broker"
NOT = re.compile(r"broker/tools/cli/|broker/tools/client/|protocol/gen/|.*\.h$")


def test_each_file_that_reads_is_listed():
    listed = {reader.path for reader in READERS}
    reads = {str(path.relative_to(ROOT)) for folder in FOLDERS for path in (ROOT / folder).rglob("*.[ch]")
             if READS.search(path.read_text())}
    assert {path for path in reads - listed if not NOT.match(path)} == set()


@pytest.mark.parametrize("reader", READERS, ids=lambda reader: reader.path)
def test_what_is_listed_is_there(reader):
    text = (ROOT / reader.path).read_text()
    for function in reader.functions or ():
        assert re.search(rf"^\w[\w *]*\b{function}\(", text, re.M), f"{reader.path} has no {function}()"
    assert set(reader.targets) <= set(TARGETS)


@pytest.mark.parametrize("target", TARGETS)
def test_each_target_has_a_reader_and_inputs(target):
    assert any(target in reader.targets for reader in READERS)
    assert any((ROOT / "tests/fuzz/corpus" / target).iterdir())
