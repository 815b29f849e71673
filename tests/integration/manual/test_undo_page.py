"""Runs every command block of docs/data/undo.md as written, in the page's order, on `cairn dev` with a backup.

The test adds what the page takes for granted: the topics, the mistakes, and the steps of any restore.
"""
import re
import time

import pytest

from support.checkout_shell import checkout_shell, pages, transcripts
from support.cluster import wait_for

BACKUP = {
    "KAFKA_REMOTE_BACKUP_ENABLE": "true",
    "KAFKA_REMOTE_LOG_UPLOAD_INTERVAL_MS": "1000",
    "KAFKA_REMOTE_BACKUP_DELETE_DELAY_MS": "3600000",
}
DECLINE_ON_A_TERMINAL = "echo n | python3 -c 'import pty, sys; pty.spawn(sys.argv[1:])' "
ORDERS = 1200


@pytest.fixture
def shell(tmp_path, dev_loops):
    with checkout_shell(tmp_path, **BACKUP) as shell:
        shell.run("PATH=$PWD/build:$PATH; mkdir ~/work; cd ~/work")
        shell.run("cairn dev --nodes 1 --tiered --detach")
        shell.run("export CAIRN_BOOTSTRAP=127.0.0.1:9092; ln -s cairn-dev/1/server.properties")
        yield shell


def run(shell, block):
    """The status is that of the first command that fails."""
    return shell.run(f"(set -e\n{block.text})")


def records(shell, topic):
    return shell.run(f"cairn consume {topic} --until-end").split()


def create(shell, topic, values):
    shell.run(f"cairn topic create {topic} --partitions 1 && printf '%s\\n' {values} | cairn produce {topic}")


def now_in_backup(shell):
    """Returns the present time for --at, once the backup has it."""
    wait_for(lambda: re.search(r"Undo window +\S+Z to", shell.attempt("cairn backup status")[1]), "the window to begin")
    at = f"@{int(time.time() * 1000)}"
    wait_for(lambda: shell.attempt(f"cairn restore server.properties --at {at} --dry-run")[0] == 0, "the uploads")
    return at


def without_times(text):
    return re.sub(r"\S+T\d\d:\d\d:\d\dZ(, .* ago)?", "TIME", text)


def follow_undelete(shell, block):
    create(shell, "orders", f"$(seq {ORDERS})")
    shell.run("cairn topic delete orders")
    for topic in "payments", "stock":
        create(shell, topic, "old")
        shell.run(f"cairn topic delete {topic}")
        create(shell, topic, "new")

    run(shell, block)
    assert len(records(shell, "orders")) == ORDERS
    assert [records(shell, topic) for topic in ("payments", "payments-old", "stock")] == [["new"], ["old"], ["old"]]


def follow_guards(shell, erase, protect, warn):
    create(shell, "scratch", "secret")
    run(shell, erase)
    assert "scratch" not in shell.run("cairn topic list; cairn topic list --deleted")

    run(shell, protect)
    status, output = shell.attempt("cairn topic delete orders")
    assert status == 1 and "delete.protection.enable" in output

    (command, shown), = transcripts.steps(warn)
    assert shown.strip() in shell.run(DECLINE_ON_A_TERMINAL + command).replace("\r", "")
    assert len(records(shell, "orders")) == ORDERS


def follow_restore(shell, block):
    dry_run, restore = pages.lines(block)
    shell.run(dry_run)
    shell.run("cairn dev --stop && mv cairn-dev/1/data lost")
    shell.run(restore)
    shell.run("cairn dev --detach")


def test_every_block(shell):
    undelete, erase, protect, warn, read, restore, window = pages.blocks("docs/data/undo.md")
    follow_undelete(shell, undelete)
    follow_guards(shell, erase, protect, warn)

    create(shell, "prices", "right")
    now_in_backup(shell)  # A checkpoint has the topic before BEFORE.
    shell.run(f"BEFORE={now_in_backup(shell)}; echo wrong | cairn produce prices")
    now_in_backup(shell)
    run(shell, read)
    assert shell.run("cat prices.txt").split() == records(shell, "prices-2") == ["right"]

    follow_restore(shell, restore)
    assert records(shell, "prices") == ["right"]
    assert "prices-2" not in shell.run("cairn topic list")

    (command, shown), = transcripts.steps(window)
    wait_for(lambda: without_times(shell.attempt(command)[1]).startswith(without_times(shown)), "the status")
