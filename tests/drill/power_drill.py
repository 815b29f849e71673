"""make drill W=power: cuts the power of three nodes under load. Nothing that was acknowledged may be lost. It needs root.

    CUTS=20            the number of power cuts; each seed is a new cluster, and has up to 10
    SEED=7             the first seed
    FS=ext4,xfs        the file systems, which the seeds take in turn
    CONFIGS=a=1,b=2    more configs for the nodes
    CONTROL=0          skips the control, in which log.write.caching=true has to lose records
    CAIRN=BINARY       the binary under test

A seed fixes the configs, and the nodes of each cut. It does not fix the timing of the processes.
"""
import os
import pathlib
import random
import signal
import sys
import time
import traceback

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent))

from operator_history import Finding  # noqa: E402
from power_load import Loss  # noqa: E402
from power_run import PowerRun  # noqa: E402
from support.power_cuts import FILE_SYSTEMS, why_unavailable  # noqa: E402

CUTS_PER_SEED = 10
SMALL_JOURNAL = {"log.journal.bytes": 1 << 20}


def configs_of(seed):
    """Four seeds in a row have each file system with and without a journal that wraps."""
    given = dict(config.split("=", 1) for config in os.environ.get("CONFIGS", "").split(",") if config)
    return {"num.io.threads": 2 + seed % 3, **(SMALL_JOURNAL if seed // 2 % 2 else {}), **given}


def control(seed, file_system):
    """The drill has to notice what nodes without syncs lose."""
    run = PowerRun(seed, file_system, {"num.io.threads": 2, "log.write.caching": "true"})
    try:
        run.set_up()
        run.switch_load(True)
        run.wait_served(run.clients)
        time.sleep(0.5)
        run.cut(run.running())
        run.switch_load(False)
        run.boot(run.nodes.values())
        run.wait(run.check_partitions_served)
        run.check_records()
    except Loss as loss:
        print("control on %s, with log.write.caching=true: %s" % (file_system, loss), flush=True)
    else:
        sys.exit("FAILED: with log.write.caching=true a cut on %s has lost nothing, so the drill would prove nothing." % file_system)
    finally:
        run.close()


def run_seed(seed, file_system, cuts):
    """Returns whether it has passed."""
    run, is_failed = PowerRun(seed, file_system, configs_of(seed)), False
    try:
        run.set_up()
        while run.cuts < cuts:
            run.cut_under_load(may_repeat=cuts - run.cuts > 1)
            run.check()
        print("seed %d on %s, %s: %d cuts in %.0f s, %s"
              % (seed, file_system, configs_of(seed), cuts, time.monotonic() - run.begin, run.summary()), flush=True)
    except Exception as error:
        is_failed = True
        print("\n" + run.steps.read_text())
        if not isinstance(error, Finding):
            traceback.print_exception(error)

        given = "".join(" %s=%s" % (name, os.environ[name]) for name in ("CAIRN", "CONFIGS") if os.environ.get(name))
        print("FAILED: %s\nLogs, data, and each disk as of its last cut: %s" % (error, run.directory))
        print("Repeat it: make drill W=power SEED=%d FS=%s CUTS=%d%s" % (seed, file_system, cuts, given))
    finally:
        run.close(keep=is_failed)
    return not is_failed


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("The drill was stopped."))
    first, cuts = int(os.environ.get("SEED") or random.randrange(1000000)), int(os.environ.get("CUTS") or 20)
    file_systems = os.environ["FS"].split(",") if os.environ.get("FS") else FILE_SYSTEMS
    if set(file_systems) - set(FILE_SYSTEMS):
        sys.exit("FS takes %s, joined by commas." % " and ".join(FILE_SYSTEMS))
    for reason in filter(None, map(why_unavailable, file_systems)):
        sys.exit("The drill cannot run: %s\nFS selects the file systems, as in FS=ext4." % reason)

    if os.environ.get("CONTROL") != "0":
        for file_system in file_systems:
            control(first, file_system)

    for seed, done in enumerate(range(0, cuts, CUTS_PER_SEED), first):
        if not run_seed(seed, file_systems[seed % len(file_systems)], min(CUTS_PER_SEED, cuts - done)):
            return 1
    print("No finding in %d power cuts." % cuts)
    return 0


if __name__ == "__main__":
    sys.exit(main())
