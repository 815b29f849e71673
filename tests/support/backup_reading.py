"""Test helpers for `cairn backup read`."""
import subprocess
import time

from support.cluster import CAIRN, GUARD_S, wait_for

HOUR_MS = 3600000
EARLY = [(str(number % 5), f"good-{number}") for number in range(20)]
EARLY_VALUES = [value for _, value in EARLY]


def run(cluster, topic, *more):
    return subprocess.run([CAIRN, "backup", "read", cluster.nodes[1].configure()[-1], topic, *map(str, more)],
                          capture_output=True, text=True, timeout=GUARD_S, check=False)


def read(cluster, topic, *more):
    done = run(cluster, topic, *more)
    assert done.returncode == 0, done.stderr
    return done.stdout.split()


def refusal(cluster, topic, *more):
    done = run(cluster, topic, *more)
    assert (done.returncode, done.stdout) == (1, ""), done.stderr
    return done.stderr


def moment():
    """A time that is after all that was done so far, and before all that follows."""
    now_ms = int(time.time() * 1000) + 2
    wait_for(lambda: time.time() * 1000 > now_ms + 2, "the next milliseconds")
    return f"@{now_ms}"
