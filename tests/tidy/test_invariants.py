"""The simulator's page, its checkers and the planted mistakes speak of the same invariants."""

import pathlib
import re

ROOT = pathlib.Path(__file__).parents[2]
SIM = ROOT / "tests/sim"
PROMISED = {letter + str(number) for letter, last in (("R", 13), ("M", 5), ("P", 13), ("I", 4), ("S", 4))
            for number in range(1, last + 1)}
# These files prepare a check that another file reports.
REPORTED_ELSEWHERE = {("P15", "health.c"), ("V13", "backup/backup_cluster.c"), ("S4", "storage/spoil.c"),
                      ("D3", "storage/cleaned.c")}


def listed():
    """Id -> the files that are said to check it."""
    rows = re.findall(r"^\| ([A-Z]\d+) \|.*\| (.*) \|$", (SIM / "README.md").read_text(), re.M)
    assert len(rows) == len(dict(rows)), "an id is listed twice"
    return {name: re.findall(r"`(.*?)`", files) for name, files in rows}


def test_each_is_checked_where_the_page_says():
    assert PROMISED <= set(listed())
    for name, files in listed().items():
        for file in files:
            # A head comment or the text of an exception names an invariant without checking it.
            reports = re.search(r'"%s"|broke %s:' % (name, name), (SIM / file).read_text())
            assert reports or (name, file) in REPORTED_ELSEWHERE, "%s is not in %s" % (name, file)
            assert re.search(r"\b%s\b" % name, (SIM / file).read_text()), "%s is not in %s" % (name, file)


def test_each_that_can_be_reported_is_on_the_page():
    reported = {name for file in SIM.rglob("*.c") for name in re.findall(r'"([A-Z]\d+)"', file.read_text())}
    assert reported <= set(listed())


def test_each_of_the_quorum_the_partitions_and_the_disks_has_a_planted_mistake():
    planted = set(re.findall(r"^    BUG_\w+, +/\* ([A-Z]\d+)[: ]", (ROOT / "common/bugs.h").read_text(), re.M))
    assert PROMISED <= planted <= set(listed())
