"""The table of deletions in storage/README.md names files, tests and invariants that exist, and all that delete objects."""
import re
from pathlib import Path

from layers import path_of

ROOT = Path(__file__).parents[2]
SECTION = (ROOT / "storage/README.md").read_text().split("## What deletes")[1].split("\n## ")[0]
ROWS = [line.split("|")[1:4] for line in SECTION.splitlines() if line.startswith("| ") and "| Proof |" not in line]


def path_of_file(name):
    """A row names a file of broker/ without its part, and one of storage/ without its folder."""
    return path_of(name) if "/" in name else f"storage/{name}"


def test_each_row_names_its_source_files():
    assert ROWS
    for what, _, _ in ROWS:
        names = re.findall(r"`([\w/]+\.c)`", what)
        assert names, what
        for name in names:
            assert (ROOT / path_of_file(name)).exists(), name


def test_each_file_that_deletes_objects_has_a_row():
    sources = [path for folder in ("broker", "storage") for path in (ROOT / folder).rglob("*.c")]
    deleting = {str(path.relative_to(ROOT)) for path in sources if "store->ops->remove(" in path.read_text()}
    listed = {path_of_file(name) for what, _, _ in ROWS for name in re.findall(r"`([\w/]+\.c)`", what)}

    assert deleting and deleting - listed == set()


def test_each_row_names_its_tests():
    known = set(re.findall(r"^\| ([A-Z]\d+) ", (ROOT / "tests/sim/README.md").read_text(), re.M))
    for path in *ROOT.glob("tests/unit/*/*.c"), *ROOT.glob("tests/integration/*/*.py"):
        known.update(re.findall(r"^(?:def |Test\(\w+,\s*)(\w+)", path.read_text(), re.M))

    assert {name.strip("` ") for _, _, tests in ROWS for name in tests.split(",")} - known == set()
