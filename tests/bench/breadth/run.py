"""make bench W=breadth: how the CPU time of each command, HTTP route and request grows.

A row runs on up to three clusters in turn: at the usual size, at ten times that size, and at the usual size beside ten times
as many unrelated topics, groups and ACLs. Its figure is the CPU time of the command and the nodes, less their idle use.

    ROWS=REGEX    only the rows whose name matches; ROWS=help lists them
    PAIRS=3       the number of runs on each cluster; figures are the least
    SCALE=0.1     makes every size a tenth
    CAIRN=FILE    measure this binary, and build none
"""
import contextlib
import os
import resource
import shutil
import sys
import tempfile
import time
from collections.abc import Callable

from breadth.scenes import Scene, add_crowd
from breadth.sites import Site
from breadth.steps import PEER_RATIO_MAX, UNRELATED_RATIO_MAX, Row, Step
from breadth.table import named_rows
from intervals import select_rows
from workloads import process_cpu_s

USUAL, LARGE, CROWDED, PEER = "usual", "10 times", "unrelated", "peer"
RUN_CPU_S, RUN_WALL_S = 0.01, 0.25  # A run repeats its work until it has taken either of these.
ROW_CPU_S = 5  # A row that has taken this much is far above the noise, and gets no further runs.
QUIET_S, QUIET_CPU_S, SETTLE_S, IDLE_S = 0.005, 0.0001, 2, 0.5
MEMORY_DIR, MEMORY_BYTES = "/dev/shm", 4 << 30


class Gauge:
    """The CPU time of a site's nodes and of the commands that this process has run."""

    def __init__(self, site: Site) -> None:
        self.site, self.idle_rate = site, 0.0

    def running_s(self) -> float:
        nodes = [node.process.pid for node in self.site.cluster.nodes.values() if node.process]
        return sum(map(process_cpu_s, nodes + self.site.followers))

    def read(self) -> float:
        """It stands still while the site is idle."""
        ended = resource.getrusage(resource.RUSAGE_CHILDREN)
        return ended.ru_utime + ended.ru_stime + self.running_s() - self.idle_rate * time.monotonic()

    def settle(self) -> None:
        """Waits for the work that a node does after its response."""
        deadline = time.monotonic() + SETTLE_S
        while time.monotonic() < deadline:
            begin = self.read()
            time.sleep(QUIET_S)
            if self.read() - begin < QUIET_CPU_S:
                return


def measure_idle(gauges: list[Gauge]) -> None:
    """The lesser of two intervals counts, since one may still have some of the work of building the scene."""
    def rates() -> list[float]:
        begin, before = time.monotonic(), [gauge.running_s() for gauge in gauges]
        time.sleep(IDLE_S)
        return [(gauge.running_s() - used) / (time.monotonic() - begin) for gauge, used in zip(gauges, before, strict=True)]

    for gauge, *both in zip(gauges, rates(), rates(), strict=True):
        gauge.idle_rate = min(both)


def bind(steps: tuple[Step, ...], site: Site) -> Callable[[], None]:
    works = [step.bind(site) for step in steps]

    def run() -> None:
        for work in works:
            work()

    return run


def prepare_run(row: Row, gauge: Gauge) -> Callable[[], float]:
    """Returns a function that makes one run, and returns the seconds of CPU that the row's steps took on average."""
    before, work, after = (bind(steps, gauge.site) for steps in (row.before, row.steps, row.after))
    can_repeat = not row.before and not row.after

    def run() -> float:
        used, count, deadline = 0.0, 0, time.monotonic() + RUN_WALL_S
        while not count or (used < RUN_CPU_S and time.monotonic() < deadline):
            before()
            gauge.settle()

            begin = gauge.read()
            while True:
                work()
                count += 1
                if not can_repeat or gauge.read() - begin >= RUN_CPU_S or time.monotonic() >= deadline:
                    break
            gauge.settle()
            used += gauge.read() - begin

            after()

        assert used > 0, "the work took less than the node's idle use"
        return used / count

    return run


def measure(row: Row, gauges: dict[str, Gauge], pairs: int) -> dict[str, float]:
    with contextlib.ExitStack() as stack:
        for gauge in gauges.values():
            gauge.site.row_stack = stack
        runs = {label: prepare_run(row, gauge) for label, gauge in gauges.items()}
        if row.peer:
            runs[PEER] = prepare_run(Row(row.peer), gauges[LARGE])

        figures: dict[str, list[float]] = {label: [] for label in runs}
        for _ in range(pairs):
            for label, run in runs.items():
                figures[label].append(run())
            if sum(map(sum, figures.values())) > ROW_CPU_S:
                break

    return {label: min(seconds) for label, seconds in figures.items()}


def judge(name: str, row: Row, seconds: dict[str, float]) -> bool:
    """Prints the row, and returns whether it meets its targets."""
    comparisons = (LARGE, USUAL, row.limit), (CROWDED, USUAL, UNRELATED_RATIO_MAX), (LARGE, PEER, PEER_RATIO_MAX)
    cells, is_met = [], True
    for label, base, limit in comparisons:
        ratio = seconds[label] / seconds[base] if label in seconds and base in seconds else None
        misses = ratio is not None and ratio > limit
        cells.append(f"{'-':>10} " if ratio is None else f"{ratio:10.1f}{'!' if misses else ' '}")
        is_met = is_met and not misses

    print(f"{'ok' if is_met else 'MISSED':7}{seconds[USUAL] * 1000:9.3f}{''.join(cells)} {name}", flush=True)
    return is_met


def build_sites(scene: Scene, scale: float, stack: contextlib.ExitStack) -> dict[str, Gauge]:
    def scaled(count: int) -> int:
        return max(1, round(count * scale))

    size = scaled(scene.size)
    few, many = ({kind: scaled(counts[index]) for kind, counts in scene.crowd.items()} for index in (0, 1))
    plans = {USUAL: (size, few)}
    if scene.grows:
        plans[LARGE] = 10 * size, few
    if scene.crowd:
        plans[CROWDED] = size, many

    sizes = f"{size:,} to {10 * size:,}" if scene.grows else f"{size:,}"
    print(f"\n{scene.name}: {sizes}", *(f"unrelated {kind} {few[kind]:,} to {many[kind]:,}" for kind in few), sep="; ", flush=True)

    gauges = {}
    for label, (count, crowd) in plans.items():
        site = Site(count, stack)
        site.start(scene.nodes, scene.settings)
        add_crowd(site, **crowd)
        scene.build(site)
        gauges[label] = Gauge(site)
        gauges[label].settle()

    measure_idle(list(gauges.values()))
    return gauges


def run_scene(scene: Scene, rows: dict[str, Row]) -> dict[str, bool]:
    """Returns whether each row meets its targets. One that fails is left out."""
    pairs, scale, verdicts = int(os.environ.get("PAIRS") or 3), float(os.environ.get("SCALE") or 1), {}
    with contextlib.ExitStack() as stack, reporting(scene.name):
        gauges = build_sites(scene, scale, stack)
        for name, row in rows.items():
            with reporting(name):
                verdicts[name] = judge(name, row, measure(row, gauges, pairs))

    return verdicts


@contextlib.contextmanager
def reporting(name: str):
    """A failure does not end the other rows."""
    try:
        yield
    except Exception as error:
        print(f"FAILED {name}: {type(error).__name__}: {str(error)[:700]}", flush=True)


def main() -> None:
    rows = select_rows(named_rows(), __doc__, options="")

    # The cost of creating a file on a disk depends on what was deleted just before.
    if not os.environ.get("TMPDIR") and os.path.isdir(MEMORY_DIR) and shutil.disk_usage(MEMORY_DIR).free > MEMORY_BYTES:
        tempfile.tempdir = MEMORY_DIR
    print(f"The nodes' files are in {tempfile.gettempdir()}. The columns after the first are ratios; ! marks one over its target.")
    print(f"{'':7}{'CPU ms':>9}{LARGE:>10} {CROWDED:>10} {PEER:>10}")

    verdicts = {}
    for scene in {scene.name: scene for scene, _ in rows.values()}.values():
        verdicts.update(run_scene(scene, {name: row for name, (its, row) in rows.items() if its is scene}))

    failed = len(rows) - len(verdicts)
    print(f"\n{len(rows)} rows: {list(verdicts.values()).count(False)} miss their target, {failed} failed")
    if failed:
        sys.exit(1)
