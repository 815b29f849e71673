"""Runs the recipes of docs/applications/recipes.md, with the files and commands that the page has.

`pip install` and `npm install` are not run: the libraries are the downloads of `make interop`, or else Debian's.
"""
import contextlib
import pathlib
import re
import subprocess

import pytest

from support.checkout_shell import checkout_shell, pages
from support.cluster import CAIRN, GUARD_S, wait_for

PATH = "docs/applications/recipes.md"
PAGE, BLOCKS = (pages.ROOT / PATH).read_text(), pages.blocks(PATH)
DOWNLOADS = pages.ROOT / "build/interop"
TESTS, LOG, DUCKDB = "A broker for tests", "A log file in a topic", "A topic in DuckDB"


def needs(download):
    return pytest.mark.skipif(not (DOWNLOADS / download).exists(), reason="needs the downloads of `make interop`, which .ci/run has")


def block(heading, language):
    found, = (one for one in BLOCKS if (one.heading, one.language) == (heading, language))
    return found


def quoted(beginning):
    """The command in the page's text that begins so."""
    return re.search(rf"`({re.escape(beginning)}[^`]*)`", PAGE)[1]


@pytest.fixture
def project(tmp_path):
    return tmp_path / "home/project"


@pytest.fixture
def shell(tmp_path, project, dev_loops):
    """It is in `project`. Temporary directories are beside that, and no cluster in either outlives the test."""
    with checkout_shell(tmp_path, PYTHONPATH=str(DOWNLOADS / "python"), TMPDIR=str(tmp_path / "home")) as shell:
        project.mkdir()
        shell.run(f"PATH=$PWD/build:$PATH; cd {project}")
        yield shell
        for node in running_nodes(tmp_path):
            subprocess.run([CAIRN, "dev", "--stop", "--dir", node.parents[1]], timeout=GUARD_S, check=False)


def running_nodes(directory):
    """The config files below `directory` of the processes that run."""
    found = []
    for command in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            words = command.read_bytes().decode(errors="replace").split("\0")
            found += [pathlib.Path(word) for word in words if word.startswith(f"{directory}/") and word.endswith(".properties")]
    return found


@pytest.fixture
def with_cluster(shell):
    shell.run(quoted("cairn dev --detach"))
    shell.run(f"export CAIRN_BOOTSTRAP={shell.host}:9092")


def test_every_block_is_run():
    assert [(one.heading, one.language) for one in BLOCKS] == [
        (TESTS, "python"), (TESTS, "js"), (LOG, "text"), (LOG, "console"), (DUCKDB, "python"), (DUCKDB, "console")]


def test_pytest_gets_a_broker_and_stops_it(shell, project, tmp_path):
    (project / quoted("test_orders")).write_text(block(TESTS, "python").text)

    assert "1 passed" in shell.run(quoted("python3 -m pytest"))
    assert list(tmp_path.glob("home/pytest-*/**/orders-0/*.log")) and not running_nodes(tmp_path)


@needs("node/node_modules/kafkajs")
def test_node_gets_a_broker_and_stops_it(shell, project, tmp_path):
    (project / quoted("orders.test")).write_text(block(TESTS, "js").text)
    (project / "node_modules").symlink_to(DOWNLOADS / "node/node_modules")

    assert re.search(r"\bpass 1$", shell.run(quoted("node --test")), re.M)
    assert not list(tmp_path.glob("home/cairn-*")) and not running_nodes(tmp_path)


def test_errors_per_minute(shell, project, with_cluster):
    (project / quoted("app.log")).write_text(block(LOG, "text").text)
    shell.follow(block(LOG, "console"))


def test_a_log_is_followed_through_its_rotation(shell, project, with_cluster):
    log, lines = project / quoted("app.log"), block(LOG, "text").text

    def wait_for_records(text):
        wait_for(lambda: sorted(shell.attempt("cairn consume logs --until-end")[1].splitlines()) == sorted(text.splitlines()), "the lines")

    log.write_text(lines)
    shell.run(f"({quoted('tail ')}) >follow.out 2>&1 &")
    wait_for_records(lines)

    log.rename(project / "app.log.1")
    log.write_text("12:03:00 INFO rotated\n")
    wait_for_records(lines + log.read_text())


@needs("python/duckdb")
def test_duckdb(shell, project, with_cluster):
    (project / quoted("totals")).write_text(block(DUCKDB, "python").text)
    shell.follow(block(DUCKDB, "console"))

    shell.run("cairn topic create empty")
    assert shell.run("cairn consume empty --until-end -o json | python3 totals.py") == ""
