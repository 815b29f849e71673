"""Types the `console` blocks of a page into one shell, and compares what it prints with the page.

Only what differs between two correct runs is left out of the comparison; see comparable().
"""
import contextlib
import os
import re
import select
import signal
import subprocess
import time

import pages

GUARD_S = 180  # This limit is against hangs only.
PAGE_HOST = "127.0.0.1"
STATUS = re.compile(rb"\0(\d+)\n\Z")
ID = re.compile(r"(?<!\S)[\w-]{22}(?!\S)")

# These commands change nothing, and show a state that follows an earlier command with a delay.
REPEATABLE = ("cairn group describe ", "cairn topic describe ", "cat ", "tail ")


def steps(block):
    """The commands of a `console` block, each with the output that the page shows."""
    assert block.language == "console" and block.text.startswith("$ "), block
    return re.findall(r"^\$ (.*)\n((?:(?!\$ ).*\n)*)", block.text, re.M)


def without_placement(text):
    """The controller places replicas at random, so the rows of `topic describe` are compared in any order.

    Each keeps its first replica, and the leader's position among the replicas.
    """
    header, *rows = (line.split() for line in text.splitlines())
    placed = []
    for _topic, _partition, leader, epoch, replicas, isr, *rest in rows:
        brokers = replicas.split(",")
        position = brokers.index(leader) if leader in brokers else -1
        placed.append((brokers[0], position, epoch, sorted(brokers), sorted(isr.split(",")), rest))

    return header, [row[:2] for row in rows], sorted(placed)


def without_time_lag(text):
    """A partition that has lag is behind by as many seconds as the reader took."""
    return re.sub(r"^((?:\S+ +){5}[1-9]\d* +)\d+ +", r"\1SECONDS ", text, flags=re.M)


def by_partition(text):
    """Records are in order only within a partition, which is the first field of their lines."""
    def sort(records):
        return "".join(sorted(records[0].splitlines(keepends=True), key=lambda line: line.split()[0]))

    return re.sub(r"(?:^\d+ \d+ .*\n)+", sort, text, flags=re.M)


def without_drill_figures(text):
    """The victim, the gaps and the number of records vary. The counts of lost and duplicated records do not."""
    text = re.sub(r"^(kill-leader) +[123] +(?:yes|no) +\d+ +\d+$", r"\1 FIGURES", text, flags=re.M)
    return re.sub(r"^[1-9]\d* (?=records acknowledged)", "N ", text, flags=re.M)


def comparable(command, text):
    # Random ids are numbered, which keeps the difference between two members of a group.
    ids = list(dict.fromkeys(ID.findall(text)))
    text = ID.sub(lambda match: f"ID{ids.index(match[0])}", text)

    if command.startswith("cairn topic describe ") and text.startswith("TOPIC "):
        return without_placement(text)
    if command.startswith("cairn group describe "):
        return without_time_lag(text)
    return by_partition(without_drill_figures(text))


class Shell:
    """A running bash, which keeps its directory, variables and jobs from one command to the next.

    With another `host` than that of the pages, the cluster listens there. Nothing else in a command is changed.
    """

    def __init__(self, words, host=PAGE_HOST, **options):
        self.host = host
        self.process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                        bufsize=0, start_new_session=True, **options)
        self.run("set -o pipefail")

    def attempt(self, command):
        """Returns the exit status, and the standard output together with the standard error."""
        if self.host != PAGE_HOST:
            command = command.replace(PAGE_HOST, self.host).replace("cairn dev ", f"cairn dev --host {self.host} ")
        self.process.stdin.write(f"{command}\nprintf '\\0%d\\n' $?\n".encode())

        output = b""
        while not (status := STATUS.search(output)):
            ready, _, _ = select.select([self.process.stdout], [], [], GUARD_S)
            assert ready, f"{command} does not end:\n{output.decode()}"
            more = self.process.stdout.read(65536)
            assert more, f"the shell exited in {command}:\n{output.decode()}"
            output += more

        return int(status[1]), output[:status.start()].decode().replace(self.host, PAGE_HOST)

    def run(self, command):
        status, output = self.attempt(command)
        assert status == 0, f"{command}\n{output}"
        return output

    def follow(self, block, normalize=comparable):
        for command, shown in steps(block):
            expected = (0, normalize(command, shown))
            end = time.monotonic() + GUARD_S

            while True:
                status, output = self.attempt(command)
                if (status, normalize(command, output)) == expected:
                    break
                may_repeat = command.startswith(REPEATABLE) and time.monotonic() < end
                assert may_repeat, f"$ {command}\nThe page shows:\n{shown}It printed, with status {status}:\n{output}"
                time.sleep(0.1)

    def close(self):
        """Ends the shell and its jobs. The nodes of `cairn dev` have sessions of their own, and stay."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        self.process.stdin.close()
        self.process.stdout.close()


def follow_tutorial(shell, in_checkout):
    for_checkout, *blocks = pages.blocks("docs/start/tutorial.md")
    if in_checkout:
        shell.run(for_checkout.text)

    assert blocks
    for block in blocks:
        shell.follow(block)
