"""make drill W=ordinary: a seeded mix of only ordinary events, under load. The cluster has to come back by itself.

    SEED=7                  the first seed; without SECONDS, the only one
    SECONDS=900             goes on with the next seeds, and begins no event after that time
    STEPS=reboot+roll,roll  these events instead of the seed's; all is checked at each comma
    CAIRN=BINARY            the binary under test

A seed fixes the cluster's size, the events and their nodes. It does not fix the timing of the processes.
"""
import functools
import pathlib
import random
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

from ordinary_events import EVENTS, pause  # noqa: E402
from ordinary_run import OrdinaryRun  # noqa: E402
from seeded import run_seeds, start_drill  # noqa: E402
from support.cluster import CAIRN  # noqa: E402


def plan(seed):
    """Every event occurs. Up to three follow one another before the cluster has recovered."""
    draw = random.Random("plan %d" % seed)
    names, steps = draw.sample(list(EVENTS), len(EVENTS)), []
    while names:
        count = draw.randint(1, 3)
        steps.append("+".join(names[:count]))
        del names[:count]
    return steps


def follow(steps, run, seed, begun, end):
    run.set_up(CAIRN)
    run.check_records()
    for step in steps or plan(seed):
        begin = time.monotonic()
        begun.append(step)
        for name in step.split("+"):
            run.note("---- " + name)
            EVENTS[name](run)
            pause(run)

        run.check()
        print("seed %d, %d nodes: %-36s %3.0f s, so far %d records and %d kills"
              % (seed, len(run.cluster.nodes), step, time.monotonic() - begin, run.load.acknowledged, run.kills), flush=True)
        if time.monotonic() >= end:
            break


def main():
    steps = start_drill()
    if {name for step in steps for name in step.split("+")} - set(EVENTS):
        sys.exit("STEPS takes %s, joined by + and by commas." % ", ".join(EVENTS))

    return run_seeds("ordinary", OrdinaryRun, functools.partial(follow, steps))


if __name__ == "__main__":
    sys.exit(main())
