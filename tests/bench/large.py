"""make bench W=large: what the metadata of 100 brokers costs, with 100,000 and with 1,000,000 partitions (large.c).

It needs 6 GB of memory.

    ROWS=REGEX    only the rows whose name matches
    PAIRS=3       the number of runs of each size; figures are medians
"""
import json
import os
import statistics
import subprocess

from intervals import judge, select_rows
from support.cluster import ROOT

LARGE = os.path.join(ROOT, "build", "release", "large")
FEW, MANY = 100_000, 1_000_000
RATIO_MAX, ITERATION_MS_MAX = 12, 100

BOTH = ("controller", "broker")
ROLES = {"idle-minute": BOTH, "metadata-one": ("broker",), "metadata-all": ("broker",), "create-topics": BOTH,
         "snapshot-write": BOTH, "snapshot-fetch": ("broker",), "controller-start": ("controller",), "broker-start": BOTH,
         "failover": ("controller",), "fence": BOTH, "register": ("controller",)}

Run = dict[str, dict[str, dict[str, float]]]  # By row, role and figure.


def run(partitions: int, rows: list[str]) -> Run:
    lines = subprocess.check_output([LARGE, str(partitions), *rows], text=True).splitlines()
    return {row["row"]: row for row in map(json.loads, lines)}


def medians(runs: list[Run], row: str, role: str) -> dict[str, float]:
    return {name: statistics.median(one[row][role][name] for one in runs) for name in runs[0][row][role]}


def main() -> None:
    rows = select_rows(ROLES, __doc__)
    pairs = [{count: run(count, list(rows)) for count in (FEW, MANY)} for _ in range(int(os.environ.get("PAIRS") or 3))]

    print(f"{'':30}{'CPU ms':>30}{'peak heap MB':>30}{'longest iteration ms':>22}")
    print(f"{'partitions':30}" + f"{FEW:10,}{MANY:10,}{'ratio':>10}" * 2 + f"{FEW:12,}{MANY:10,}")
    cpu, heap, longest = {}, {}, {}
    for row, roles in rows.items():
        for role in roles:
            name = f"{row}, {role}"
            few, many = (medians([pair[count] for pair in pairs], row, role) for count in (FEW, MANY))
            cpu[name], heap[name], longest[name] = many["cpu"] / few["cpu"], many["heap"] / few["heap"], many["longest"]
            cells = few["cpu"], many["cpu"], cpu[name], few["heap"], many["heap"], heap[name]
            print(f"{name:30}" + "".join(f"{cell:10.1f}" for cell in cells) + f"{few['longest']:12.1f}{many['longest']:10.1f}")

    for what, figures, most in ("CPU ratio", cpu, RATIO_MAX), ("heap ratio", heap, RATIO_MAX), ("iteration ms", longest, ITERATION_MS_MAX):
        for name, value in figures.items():
            if value > most or value == max(figures.values()):
                judge(f"{what} of {name}", value, most=most)
