"""make drill W=hangs: how soon a node that hangs is replaced, and whether an overloaded machine is taken for one.

Three nodes with default configs, under the drill's writes with acks=all. Times are from SIGSTOP, in ms.

    PARTS=controller,follower,idle,overload    some parts only
    TIMES=5      how often a node is paused
    SECONDS=60   how long the cluster idles, and how long the machine is overloaded
    SPINNERS=8   busy processes for each core during the overload
"""
import datetime
import os
import random
import re
import signal
import statistics
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))

import faults  # noqa: E402
import loads  # noqa: E402
from support.cluster import Cluster, wait_for  # noqa: E402

TIMES = int(os.environ.get("TIMES") or 5)
SECONDS = int(os.environ.get("SECONDS") or 60)
SPINNERS = int(os.environ.get("SPINNERS") or 8)
ELECTED, FENCED, SUSPECTED = "Becoming the active controller", "it is unresponsive", "does not respond to a fetch"


def logged(cluster, text, since):
    """When the nodes logged `text`, in ms after `since`."""
    lines = (line for node in cluster.nodes.values() for line in node.log().splitlines() if text in line)
    stamps = (re.match(r"time=(\S+)Z", line).group(1) + "+00:00" for line in lines)
    times = (datetime.datetime.fromisoformat(stamp).timestamp() for stamp in stamps)
    return sorted(round((at - since) * 1000) for at in times if at >= since)


def check_records(load):
    totals = load.finish()
    assert not any(totals[name] for name in ("lost", "duplicated", "reordered")), totals


def pause_once(is_controller):
    """On a new cluster each time, because nodes are more patient after a pause."""
    cluster, load = Cluster(), None
    try:
        load = loads.Records(cluster.start())
        wait_for(lambda: faults.is_whole(cluster), "the cluster to be whole")
        controller = cluster.controller()
        victim = next(node for node in cluster.nodes.values() if (node is controller) == is_controller)
        time.sleep(random.uniform(1, 1.5))  # So that the pause begins at any point of a metadata fetch.
        load.mark()
        begun = time.time()
        victim.signal(signal.SIGSTOP)
        wait_for(lambda: logged(cluster, FENCED, begun), "the node to be fenced")
        row = {"fenced": logged(cluster, FENCED, begun)[0], "write gap": load.mark()}
        if is_controller:
            row = {"new controller": logged(cluster, ELECTED, begun)[0], **row}
        victim.signal(signal.SIGCONT)
        check_records(load)
        return row
    finally:
        if load:
            load.drop()
        cluster.close()


def pause(part):
    rows = [pause_once(part == "controller") for _ in range(TIMES)]
    for name in rows[0]:
        values = sorted(row[name] for row in rows)
        print("%s hangs, %s: median %d ms of %s" % (part, name, statistics.median(values), values), flush=True)


def cpu_ms(cluster):
    total = 0
    for node in cluster.nodes.values():
        for thread in os.listdir("/proc/%d/task" % node.process.pid):
            with open("/proc/%d/task/%s/schedstat" % (node.process.pid, thread)) as file:
                total += int(file.read().split()[0])
    return total / 1e6


def idle(part):
    cluster = Cluster()
    try:
        cluster.start()
        before = cpu_ms(cluster)
        time.sleep(SECONDS)
        print("%s: %.2f ms of CPU a second and node" % (part, (cpu_ms(cluster) - before) / SECONDS / 3), flush=True)
    finally:
        cluster.close()


def overload(part):
    cluster, load, spinners = Cluster(), None, []
    cores = len(os.sched_getaffinity(0))
    try:
        load = loads.Records(cluster.start())
        begun = time.time()
        spin = "import time\nend = time.monotonic() + %d\nwhile time.monotonic() < end: pass" % SECONDS
        spinners = [subprocess.Popen([sys.executable, "-c", spin]) for _ in range(SPINNERS * cores)]
        time.sleep(SECONDS)
        counts = [len(logged(cluster, text, begun)) for text in (ELECTED, SUSPECTED, FENCED)]
        print("%s for %d s, load average %.0f on %d cores: %d elections, %d suspicions, %d fenced, write gap %d ms"
              % (part, SECONDS, os.getloadavg()[0], cores, *counts, load.mark()), flush=True)
        check_records(load)
        assert counts[0] == counts[2] == 0, "a healthy node was taken for one that hangs"
    finally:
        for spinner in spinners:
            spinner.kill()
            spinner.wait()
        if load:
            load.drop()
        cluster.close()


PARTS = {"controller": pause, "follower": pause, "idle": idle, "overload": overload}

if __name__ == "__main__":
    wanted = (os.environ.get("PARTS") or ",".join(PARTS)).split(",")
    if not set(wanted) <= set(PARTS):
        sys.exit("PARTS takes some of: " + ",".join(PARTS))
    for name in wanted:
        PARTS[name](name)
