"""Each test file is in the folder of an area, and shares code only through tests/support."""
import pathlib
import re

import pytest

from layers import PARTS
from support.sources import FILES, ROOT

TEST_IMPORT = re.compile(r"^ *(?:from [\w.]*\btest_\w+ import|(?:from [\w.]+ )?import [\w., (]*\btest_\w+)", re.M)


def test_broker_has_the_eight_parts():
    folders = {path.split("/")[1] for path in FILES if path.startswith("broker/") and path.count("/") > 1}

    assert folders == set(PARTS) and len(PARTS) == 8


def test_no_module_imports_a_test_module():
    modules = [path for path in FILES if path.startswith("tests/") and path.endswith(".py")]
    importers = [path for path in modules if TEST_IMPORT.search((ROOT / path).read_text())]

    assert modules
    assert not importers, "move what these files import from a test module to tests/support"


@pytest.mark.parametrize("line", ["import test_a", "import os, test_a", "    from test_a import b",
                                  "from area.test_a import b", "from area import test_a"])
def test_each_form_of_import_is_found(line):
    assert TEST_IMPORT.search(line)


@pytest.mark.parametrize("suite, suffix, pattern", [("unit", "_test.c", "*_test.c"), ("integration", ".py", "test_*.py")])
def test_each_file_is_in_an_area(suite, suffix, pattern):
    """The Makefile and tests/conftest.py look exactly one folder deep."""
    paths = [pathlib.PurePath(path) for path in FILES if path.startswith(f"tests/{suite}/") and path.endswith(suffix)]

    assert paths
    assert [path for path in paths if not path.match(f"tests/{suite}/*/{pattern}")] == []
