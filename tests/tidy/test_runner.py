"""tests/run.sh fails on a leak in a unit test, and the slices of a suite add up to all of it."""

import os
import pathlib
import subprocess
import sys

import pytest

ROOT = pathlib.Path(__file__).parents[2]

UNIT_TEST = """
#include <criterion/criterion.h>
#include <stdlib.h>

Test(planted, allocates)
{
    for (int i = 0; i < 10; i++) {
        void *volatile block = malloc(100);
        %s
    }
}
"""


def run(*command, text=None, **variables):
    return subprocess.run(command, cwd=ROOT, input=text, capture_output=True, text=True, timeout=300,
                          env={**os.environ, **variables})


@pytest.mark.parametrize("ending, failed", [("free(block);", 0), ("", 1)])
def test_a_leak_fails_the_unit_suite(tmp_path, ending, failed):
    built = run("gcc", "-fsanitize=address", "-xc", "-", "-o", tmp_path / "unit", "-lcriterion", text=UNIT_TEST % ending)
    assert built.returncode == 0, built.stderr
    (ROOT / "build").mkdir(exist_ok=True)
    done = run("tests/run.sh", os.path.relpath(tmp_path.resolve(), (ROOT / "build").resolve()), "unit")
    assert done.returncode == failed, done.stdout
    assert done.stdout.endswith(f"1 passed, {failed} failed\n")
    assert ("planted_allocates" in done.stdout) == bool(failed)


def test_slices_of_lines_add_up():
    slices = [run("tests/slice.sh", text="a\nb\nc\nd\n", SLICE="3", OFFSET=str(offset)).stdout for offset in (6, 7, 8)]
    assert slices == ["a\nd\n", "b\n", "c\n"]


def test_slices_of_tests_add_up():
    def collected(every, offset):
        done = run(sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-q", "--collect-only", __file__,
                   SLICE=every, OFFSET=offset)
        return [line for line in done.stdout.splitlines() if "::" in line]

    everything = collected("1", "0")
    assert len(everything) > 2
    assert [collected("2", "6"), collected("2", "7")] == [everything[0::2], everything[1::2]]
