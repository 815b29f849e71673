"""Runs the programs of docs/applications/examples by the commands of its README, and compares their output with that page."""
import os
import re
import shutil

import pytest

from support.checkout_shell import READERS, checkout_shell, install_duckdb, pages, transcripts

BLOCKS = pages.blocks("docs/applications/examples/README.md")
DOWNLOADS = pages.ROOT / "build/interop"

# Maven finds the client among the downloads of `make interop`. The options for the JVM only save processor time.
QUICK_JVM = "-XX:+UseSerialGC -XX:TieredStopAtLevel=1"
MAVEN_OPTS = f"{os.environ.get('MAVEN_OPTS', '')} -Dmaven.repo.local={DOWNLOADS}/m2 {QUICK_JVM}"


def follow(shell, heading, normalize=transcripts.comparable):
    blocks = [block for block in BLOCKS if block.heading == heading and block.language != "text"]
    assert blocks, heading

    for block in blocks:
        if block.language == "sh":
            shell.run(block.text)
        else:
            shell.follow(block, normalize)


def by_subject(_command, text):
    """Lines are in order only among those that begin with the same service or job, and any worker may get a job."""
    lines = re.sub(r"worker-[12]\b", "worker", text).splitlines()
    return sorted(lines, key=lambda line: line if line.startswith("dead letter") else line.partition(":")[0])


def without_counts(command, text):
    """The number of orders follows from the drill's duration. At least one invoice has to be aborted."""
    text = re.sub(r"^The processor will be restarted: .*\n", "", text, flags=re.M)
    text = re.sub(r"^([1-9]\d*) orders, \1 invoices", "N orders, N invoices", text, flags=re.M)
    return transcripts.comparable(command, re.sub(r"^[1-9]\d* more invoices", "N more invoices", text, flags=re.M))


@pytest.fixture
def shell(tmp_path, dev_loops):
    with checkout_shell(tmp_path, MAVEN_OPTS=MAVEN_OPTS) as shell:
        follow(shell, "Start a cluster")
        yield shell
        follow(shell, "Stop the cluster")


def test_every_section_is_followed():
    with open(__file__) as file:
        followed = set(re.findall(r'follow\(shell, "(.*?)"', file.read()))
    assert {block.heading for block in BLOCKS} == followed


def test_services(shell):
    follow(shell, "Services that exchange events", by_subject)


@pytest.mark.skipif(not (shutil.which("mvn") and (DOWNLOADS / "jars/done").exists()),
                    reason="needs Java, Maven and the downloads of `make interop`, which .ci/run has")
def test_work_queue(shell):
    follow(shell, "A work queue", by_subject)

    headers = shell.run("cairn consume dlq.thumbnails --until-end --format '%s %h\\n'")
    assert re.search(r"^corrupt.png .*Offset rejected by client", headers, re.M)
    assert re.search(r"^huge.png .*delivery count exceeded", headers, re.M)


def test_exactly_once(shell):
    follow(shell, "An exactly-once processor", without_counts)


def test_schemas(shell):
    follow(shell, "A schema that evolves")


@pytest.mark.skipif(not (READERS / "done").exists(), reason="needs the downloads of `make interop`, which .ci/run has")
def test_sql(shell):
    install_duckdb(shell)
    follow(shell, "SQL on a topic")
