"""make drill W=racks: the write gap of kill-rack is at most twice that of kill-leader, in the same run.

Six nodes of `cairn dev` in three racks, under the load of `cairn drill`. An election of a controller
lengthens a gap, so the faults that hit the active controller are compared apart from the others, by medians.
The faults take turns, so that a machine whose speed drifts slows them alike.

    TIMES=4   how often each rack is killed, with as many faults of each other kind
"""
import json
import os
import statistics
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))

from support.cluster import CAIRN  # noqa: E402

TIMES = int(os.environ.get("TIMES") or 4)
FAULTS = ["kill-leader", "kill-controller", "kill-rack"]
RATIO_MAX = 2


def drill():
    with tempfile.TemporaryDirectory(prefix="cairn-racks-") as directory:
        def cairn(*words):
            return subprocess.run([CAIRN, *words, "--dir", directory], stdout=subprocess.PIPE, text=True, check=True).stdout

        try:
            cairn("dev", "--detach", "--nodes", "6", "--racks", "3", "--port", "0")
            return json.loads(cairn("drill", *FAULTS * TIMES, "--times", "3", "-o", "json"))
        finally:
            cairn("dev", "--stop")


def main():
    report, is_met = drill(), True
    for has_controller in False, True:
        rows = [row for row in report["faults"] if row["controller"] == has_controller]
        # kill-controller adds samples, because kill-leader may never hit the active controller.
        of_node = sorted(row["write_gap_ms"] for row in rows if row["rack"] is None)
        of_rack = sorted(row["write_gap_ms"] for row in rows if row["rack"] is not None)
        print("With" if has_controller else "Without", f"the active controller, in ms:\n  one node {of_node}\n  one rack {of_rack}")
        if of_node and of_rack:
            ratio = statistics.median(of_rack) / statistics.median(of_node)
            is_met &= ratio <= RATIO_MAX
            print(f"  ratio of the medians {ratio:.2f}, at most {RATIO_MAX}")

    for fault in "kill-leader", "kill-rack":
        gaps = [row["write_gap_ms"] for row in report["faults"] if row["fault"] == fault]
        print(f"All of {fault}: median {statistics.median(gaps):.0f} ms, longest {max(gaps)} ms")

    print("{acknowledged} records acknowledged: {lost} lost, {duplicated} duplicated, {reordered} out of order".format_map(report))
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())
