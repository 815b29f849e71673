"""`make test` has a test of each file, `.ci/run` has all others, and a test's own number of loops is kept."""
import os
import pathlib
import re
import subprocess
import sys

from support.cluster import default_loops

TESTS = pathlib.Path(__file__).parents[1]


def listed(name):
    return {line for line in (TESTS / name).read_text().splitlines() if not line.startswith("#")}


def collected(part, path, **variables):
    done = subprocess.run([sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-q", "--collect-only", "--assert=plain",
                           "--rootdir=.", path],
                          cwd=TESTS / "integration", capture_output=True, text=True,
                          env={**os.environ, "PART": part, "SLICE": "1", **variables})
    assert done.returncode in (0, 5), done.stdout  # 5: no tests.
    return [line for line in done.stdout.splitlines() if "::" in line]


def test_each_integration_file_has_a_quick_test():
    quick = collected("quick", ".")
    assert set(quick) == {line for line in listed("quick") if "::" in line}, "tests/quick names a test that does not exist"
    files = {f"{path.parent.name}/{path.name}" for path in TESTS.glob("integration/*/test_*.py")}
    missing = files - {test.split("::")[0] for test in quick}
    assert not missing, "add a test of each of these files to tests/quick"


def test_each_unit_file_has_a_quick_test():
    omitted = listed("unit/slow") - listed("quick")
    for path in TESTS.glob("unit/*/*_test.c"):
        names = {"/".join(name) for name in re.findall(r"Test\((\w+),\s*(\w+)", path.read_text())}
        assert names - omitted, f"add a test of {path.name} to tests/quick"


def test_the_parts_add_up():
    quick, rest, everything = (collected(part, "api/test_basics.py") for part in ("quick", "rest", "all"))
    assert quick and rest and sorted(quick + rest) == sorted(everything)


def test_a_slice_keeps_the_tests_of_a_shared_cluster_together():
    first, second = (collected("all", "api/test_min_bytes.py", SLICE="2", OFFSET=offset) for offset in "01")
    assert len(first) > 1 and not second


def test_the_default_number_of_loops_yields_to_a_test(tmp_path, monkeypatch):
    monkeypatch.setenv("LOOPS", "16")
    file = tmp_path / "server.properties"
    file.write_text("node.id=1\n")
    assert default_loops(["server", file], {}) == {"KAFKA_NUM_IO_THREADS": "16"}
    assert not default_loops(["server", file], {"KAFKA_NUM_NETWORK_THREADS": "2"})
    assert not default_loops(["server", file, "--override", "num.io.threads=1"], {})

    file.write_text("num.io.threads=1\n")
    assert not default_loops(["server", file], {})
