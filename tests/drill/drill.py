"""make drill: breaks clusters in every way of the fault matrix while clients use them, and counts what became of it.

Each fault has a cluster of its own and strikes it again and again. A gap is the longest time in which a client
could not go on, from the blow until all replicas are in sync again. Whatever was acknowledged has to be there in
the end, once and in order, and the same bytes on all replicas.

    W=kill,cut    some faults only        TIMES=3    how often each of them strikes
    OTHER=BINARY  another version, for the row `versions`
    build/drill/results.jsonl has the same figures, to be compared with others
"""
import glob
import json
import os
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, ".."))

import faults  # noqa: E402
import loads  # noqa: E402
import net  # noqa: E402
from support.cluster import ROOT, wait_for  # noqa: E402

OUT = os.path.join(ROOT, "build", "drill")
COLUMNS = ("fault", "times", "acknowledged", "lost", "duplicated", "reordered", "p50_ms", "p99_ms", "worst_ms", "aim_ms", "healed")
NUMBERS = ("lost", "duplicated", "reordered")


def percentile(values, part):
    return sorted(values)[-(-len(values) * part // 100) - 1]


def differing(cluster, topic):
    """Partitions whose replicas have other bytes somewhere in what all of them have."""
    count = 0
    for partition in range(6):
        logs = []
        for node in cluster.nodes.values():
            files = [path for disk in node.disks for path in glob.glob("%s/%s-%d/*.log" % (disk, topic, partition))]
            logs.append(b"".join(open(path, "rb").read() for path in sorted(files)))
        common = min(map(len, logs))
        count += len({log[:common] for log in logs}) > 1
    return count


def strike(fault, cluster, load):
    """Once: (the gap in ms, the seconds from mending until all is whole). No gap: the load gave up while it lasted."""
    wait_for(lambda: faults.is_whole(cluster), "the cluster to be whole")
    load.mark()
    mend = fault.strike(cluster, load)
    try:
        gap = load.mark()  # They go on without it.
    except loads.Stuck:
        gap = None
    begin = time.monotonic()
    mend()
    wait_for(lambda: faults.is_whole(cluster), "the cluster to be whole again")
    healing = time.monotonic() - begin
    return None if gap is None else max(gap, load.mark()), healing


def play(fault, times):
    """The row of the table."""
    cluster = fault.cluster()
    load, gaps, slowest, good = None, [], 0, False
    try:
        cluster.start()
        load = fault.load(cluster)
        while len(gaps) < times and None not in gaps:
            gap, healing = strike(fault, cluster, load)
            gaps.append(gap)
            slowest = max(slowest, healing)
        row = {"fault": fault.name, "times": len(gaps), "gaps_ms": gaps, "aim_ms": fault.aim_ms,
               "healed": "%s, whole after %.1f s" % (fault.healing, slowest)}
        differ, stuck = differing(cluster, load.topic), None in gaps
        row.update(load.finish())
        if stuck:
            row["healed"] = "NOT: writing did not go on within 60 s; then " + row["healed"]
        else:
            row.update({"p50_ms": percentile(gaps, 50), "p99_ms": percentile(gaps, 99), "worst_ms": max(gaps)})
        if differ:
            row["healed"] = "NOT: the replicas of %d partitions differ" % differ
        ended = [node.id for node in cluster.nodes.values() if node.process.poll() is not None]
        if ended:
            row["healed"] = "NOT: nodes %s have ended" % ended
        good = not stuck and not differ and not ended and not any(row[name] for name in NUMBERS)
        return row, good
    except Exception as error:  # Whatever it was, the other faults are played all the same.
        why = (str(error) or repr(error)).splitlines()[0]
        return {"fault": fault.name, "times": len(gaps), "gaps_ms": gaps, "healed": "NOT: " + why}, False
    finally:
        if load:
            load.drop()
        cluster.close(keep=not good)
        if not good:
            print("%s: logs and data are in %s" % (fault.name, cluster.directory), file=sys.stderr)


def show(row):
    texts = ["-" if row.get(name) is None else str(row[name]) for name in COLUMNS]
    print("%-18s%6s%14s%6s%12s%11s%8s%8s%10s%8s  %s" % tuple(texts), flush=True)


def main():
    wanted = [name for name in os.environ.get("W", "").split(",") if name] or list(faults.FAULTS)
    if not set(wanted) <= set(faults.FAULTS):
        print("W=FAULT,... The faults are:")
        for fault in faults.FAULTS.values():
            print("  %-18s%s" % (fault.name, fault.about))
        sys.exit(0 if wanted == ["help"] else 2)
    closed = net.enter_room()
    times = int(os.environ.get("TIMES") or 3)
    os.makedirs(OUT, exist_ok=True)
    good, skipped = True, []
    show({name: name.upper().replace("_", " ") for name in COLUMNS})
    with open(os.path.join(OUT, "results.jsonl"), "w") as results:
        for fault in map(faults.FAULTS.get, wanted):
            if closed and issubclass(fault.cluster_class, net.FarCluster):
                skipped.append(fault.name)
                continue
            if fault.name == "versions" and not faults.OTHER:
                print("%-18s not played: OTHER=BINARY names no other version" % fault.name)
                continue
            row, fine = play(fault, times)
            good &= fine
            show(row)
            results.write(json.dumps(row) + "\n")
    if skipped:
        print("\nNOT PLAYED: %s; %s." % (", ".join(skipped), closed))
    sys.exit(not good)


if __name__ == "__main__":
    main()
