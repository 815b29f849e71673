"""make drill W=operator: follows the manual's procedures in a seeded order, under load and with kills among them.

    SEED=7           the first seed; without SECONDS, the only one
    SECONDS=1800     goes on with the next seeds, and begins no procedure after that time
    STEPS=add,remove these procedures instead of the seed's
    KILLS=25         the percentage of actions during which something is killed
    CPU=15           the percentage of a core above which it pauses between procedures
    CAIRN=BINARY     the binary under test
    OTHER=BINARY     the last release, which is otherwise built

A seed fixes the procedures, their nodes and the kills. It does not fix the timing of the processes.
"""
import functools
import os
import pathlib
import random
import re
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

from operator_procedures import PROCEDURES  # noqa: E402
from operator_run import Run  # noqa: E402
from seeded import run_seeds, start_drill  # noqa: E402
from support.cluster import CAIRN, ROOT  # noqa: E402

REST_S_MAX = 30
BEGIN = {}  # The time and the CPU time after the last release was built.


def is_possible(steps):
    """Some steps need a node that was added, and some a tiered topic. A mirror leads to a new cluster."""
    spares, tiered = 0, False
    for step in steps:
        if step in ("remove", "lose", "maintain") and not spares:
            return False
        if (step in ("restore", "tier_off") and not tiered) or (step == "tier_on" and tiered):
            return False
        moves = step in ("promote", "fail_over")
        spares = 0 if moves else spares + (step == "add") - (step in ("remove", "lose"))
        tiered = step == "tier_on" or (tiered and not moves and step != "tier_off")
    return True


def plan(seed):
    """Every procedure occurs. The roll comes early, since the faults of the last release cannot be fixed."""
    draw = random.Random("plan %d" % seed)
    first = draw.choice((["roll"], ["tier_on", "roll"]))
    rest = [step for step in PROCEDURES if step not in first] + ["tier_on", "add"]
    while True:
        draw.shuffle(rest)
        if is_possible(first + rest):
            return first + rest


def last_release():
    if os.environ.get("OTHER"):
        return os.path.abspath(os.environ["OTHER"])

    script = pathlib.Path(ROOT, "tests", "upgrade.sh")
    commit = re.search(r"set -- (.*)", script.read_text())[1].split()[-1]
    subprocess.run([script, commit], env={**os.environ, "BUILD_ONLY": "1", "SLICE": "1"}, check=True)
    return os.path.join(ROOT, "build", "released", commit, "build", "release", "cairn")


def cpu_seconds(run):
    """Of the drill and all its processes, those that have exited and those that run."""
    running = [owner.process for owner in (run.load, *run.site.nodes) if owner.process]
    stats = [pathlib.Path("/proc/%d/stat" % process.pid).read_text().rpartition(")")[2].split() for process in running]
    return sum(os.times()[:4]) + sum(int(stat[11]) + int(stat[12]) for stat in stats) / os.sysconf("SC_CLK_TCK")


def rest(run, end):
    """Leaves the cluster to the producer until the drill is within its share of a core. Returns the percentage used."""
    end = min(end, time.monotonic() + REST_S_MAX)
    while True:
        percent = 100 * (cpu_seconds(run) - BEGIN["cpu"]) / (time.monotonic() - BEGIN["time"])
        if percent < float(os.environ.get("CPU") or 15) or time.monotonic() >= end:
            return percent
        time.sleep(1)


def follow(binary, steps, run, seed, begun, end):
    run.set_up(binary)
    run.check_records()
    for step in steps or plan(seed):
        begin = time.monotonic()
        begun.append(step)
        run.note("---- " + step)
        PROCEDURES[step](run)
        run.check()
        print("seed %d: %-9s %3.0f s, so far %d records and %d kills, with %.0f%% of a core"
              % (seed, step, time.monotonic() - begin, run.load.acknowledged, run.kills, rest(run, end)), flush=True)
        if time.monotonic() >= end:
            break
    run.site.check_alive()


def main():
    steps = start_drill()
    if set(steps) - set(PROCEDURES) or not is_possible(steps):
        sys.exit("STEPS takes %s. Put add before maintain and before each remove or lose, and tier_on before restore and tier_off."
                 % ", ".join(PROCEDURES))

    binary = last_release() if not steps or "roll" in steps else CAIRN
    BEGIN.update(time=time.monotonic(), cpu=sum(os.times()[:4]))
    return run_seeds("operator", Run, functools.partial(follow, binary, steps))


if __name__ == "__main__":
    sys.exit(main())
