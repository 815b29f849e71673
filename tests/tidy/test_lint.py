"""`make lint` skips a C file only if it has passed with the same inputs."""
import os
import pathlib
import subprocess
import sys

import pytest

LINT = pathlib.Path(__file__).with_name("lint.py")
TREE = {
    ".clang-tidy": "Checks: '-*,clang-analyzer-core.DivideZero'\nWarningsAsErrors: '*'\n",
    "common/half.c": '#include "common/half.inc"\nint half(int x) { return x / DIVISOR; }\n',
    "common/half.inc": '#include "near.inc"\n',
    "common/near.inc": '#include "divisor.inc"\n',
    "gen/divisor.inc": "#define DIVISOR 2\n",
    "tests/tidy/linted": "",
}


def lint(tree, **variables):
    done = subprocess.run([sys.executable, "-B", LINT, "gen", "ruff"], cwd=tree, capture_output=True, text=True,
                          env={**os.environ, "LONG": "", "SLICE": "1", **variables})
    assert not done.stderr
    return done.stdout.splitlines()[-1]


@pytest.fixture
def tree(tmp_path):
    for name, text in TREE.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert lint(tmp_path) == "1 passed, 0 failed"
    return tmp_path


def test_a_change_of_any_input_checks_the_file_again(tree):
    for name in set(TREE) - {"tests/tidy/linted"}:
        (tree / name).write_text(TREE[name] + "\n")
        assert lint(tree) == "1 passed, 0 failed", name
    assert lint(tree) == "0 passed, 0 failed"
    assert lint(tree, LONG="1") == "1 passed, 0 failed"


def test_slices_check_each_file_once_and_keep_the_list(tree):
    listed = (tree / "tests/tidy/linted").read_text()
    assert {lint(tree, LONG="1", SLICE="2", OFFSET=offset) for offset in "01"} == {"1 passed, 0 failed", "0 passed, 0 failed"}
    assert (tree / "tests/tidy/linted").read_text() == listed


def test_a_finding_is_reported_each_time(tree):
    (tree / "gen/divisor.inc").write_text("#define DIVISOR 0\n")
    assert [lint(tree), lint(tree)] == ["0 passed, 1 failed"] * 2


def test_a_header_that_a_macro_names_is_never_trusted(tree):
    (tree / "common/near.inc").write_text('#define NAME "divisor.inc"\n#include NAME\n')
    assert [lint(tree), lint(tree)] == ["1 passed, 0 failed"] * 2
