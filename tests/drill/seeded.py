"""Runs the seeds of the operator's drill or of the ordinary drill, and reports the one that fails."""
import itertools
import math
import os
import pathlib
import random
import shutil
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable

from operator_history import Finding
from operator_run import Run

# It gets the run, the seed, a list for the steps that it begins, and the time after which it begins no other.
Follow = Callable[[Run, int, list[str], float], None]


def start_drill() -> list[str]:
    """Lets SIGTERM stop the drill's processes too. Returns STEPS, which is empty if the seeds choose them."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("The drill was stopped."))
    return os.environ.get("STEPS", "").replace(",", " ").split()


def report(drill: str, seed: int, steps: list[str], directory: pathlib.Path, error: Exception) -> None:
    print("\n" + (directory / "steps").read_text())
    if not isinstance(error, Finding):
        traceback.print_exception(error)
    given = "".join(" %s=%s" % (name, os.environ[name]) for name in ("CAIRN", "OTHER", "STEPS", "KILLS") if os.environ.get(name))
    print("FAILED: %s\nSeed %d, steps: %s" % (error, seed, ", ".join(steps)))
    print("Logs and data: %s\nRepeat it: make drill W=%s SEED=%d%s" % (directory, drill, seed, given))


def run_seed(drill: str, run_class: type[Run], follow: Follow, seed: int, end: float) -> bool:
    """Returns whether it has passed."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix="cairn-%s-%d-" % (drill, seed)))
    run = run_class(seed, directory)
    begun: list[str] = []
    try:
        follow(run, seed, begun, end)
    except Exception as error:
        report(drill, seed, begun, directory, error)
        return False
    finally:
        run.close()

    shutil.rmtree(directory)
    return True


def run_seeds(drill: str, run_class: type[Run], follow: Follow) -> int:
    """Runs SEED, and the next ones for SECONDS. Returns the exit status."""
    first = int(os.environ.get("SEED") or random.randrange(1000000))
    end = time.monotonic() + float(os.environ.get("SECONDS") or math.inf)
    for seed in itertools.count(first):
        if not run_seed(drill, run_class, follow, seed, end):
            return 1
        if end == math.inf or time.monotonic() >= end:
            break

    print("No finding in seeds %d to %d." % (first, seed))
    return 0
