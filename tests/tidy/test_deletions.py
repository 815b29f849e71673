"""The table of deletions in storage/README.md names files, tests and invariants that exist."""
import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
SECTION = (ROOT / "storage/README.md").read_text().split("## What deletes")[1].split("\n## ")[0]
ROWS = [line.split("|")[1:4] for line in SECTION.splitlines() if line.startswith("| ") and "| Proof |" not in line]


def test_each_row_names_its_source_files():
    assert ROWS
    for what, _, _ in ROWS:
        names = re.findall(r"`([\w/]+\.c)`", what)
        assert names, what
        for name in names:
            assert (ROOT / ("broker" if "/" in name else "storage") / name).exists(), name


def test_each_row_names_its_tests():
    known = set(re.findall(r"^\| ([A-Z]\d+) ", (ROOT / "tests/sim/README.md").read_text(), re.M))
    for path in *ROOT.glob("tests/unit/*.c"), *ROOT.glob("tests/integration/*.py"):
        known.update(re.findall(r"^(?:def |Test\(\w+,\s*)(\w+)", path.read_text(), re.M))

    assert {name.strip("` ") for _, _, tests in ROWS for name in tests.split(",")} - known == set()
