#!/usr/bin/python3
"""The report of `make sim-gaps`: tests/sim/gaps.py CC OBJECT...

CC has compiled the objects with --coverage. Prints the lines of their .c files that have never run, as ranges by
file and function, and then the totals of each folder. A range spans the lines without code in it.
"""

import collections
import itertools
import json
import os
import shlex
import shutil
import subprocess
import sys
from typing import NamedTuple


class Line(NamedTuple):
    number: int
    function: str
    has_run: bool


def gcov_of(compiler: str) -> list[str]:
    """The command that reads this compiler's counts. Their format changes with each version."""
    command = shlex.split(compiler)
    name = os.path.basename(command[-1])
    folder = os.path.dirname(shutil.which(command[-1]) or "")
    gcov = os.path.join(folder, name.replace("gcc", "gcov"))

    if "gcc" not in name or not os.access(gcov, os.X_OK):
        sys.exit(f"gaps.py: found no gcov beside {compiler}; use CC=gcc")
    return [gcov, "--json-format", "--stdout"]


def read_lines(compiler: str, objects: list[str]) -> dict[str, list[Line]]:
    """The lines with code of each .c file, in order."""
    said = subprocess.run([*gcov_of(compiler), *objects], capture_output=True, text=True)
    if said.returncode:
        sys.exit(f"gaps.py: gcov failed: {said.stderr.strip()}")

    files = {}
    for report in said.stdout.splitlines():
        for file in json.loads(report)["files"]:
            if not file["file"].endswith(".c"):
                continue

            # A macro can define several functions on one line.
            lines: dict[int, Line] = {}
            for row in file["lines"]:
                line = Line(row["line_number"], row.get("function_name", ""), row["count"] > 0)
                if line.has_run or line.number not in lines:
                    lines[line.number] = line
            files[os.path.normpath(file["file"])] = sorted(lines.values())
    return files


def ranges(lines: list[Line]) -> str:
    """Those of one function that have not run: `3-5, 9`."""
    gaps = [list(run) for has_run, run in itertools.groupby(lines, lambda line: line.has_run) if not has_run]
    return ", ".join(f"{gap[0].number}-{gap[-1].number}" if len(gap) > 1 else str(gap[0].number) for gap in gaps)


def print_file(path: str, lines: list[Line]) -> None:
    missed = sum(not line.has_run for line in lines)
    if not missed:
        return

    print(f"{path}: {missed} of {len(lines)}")
    for function, group in itertools.groupby(lines, lambda line: line.function):
        own = list(group)
        if gaps := ranges(own):
            print(f"    {function}: {gaps}{'' if any(line.has_run for line in own) else ' (never called)'}")


def print_total(name: str, lines: list[Line]) -> None:
    missed = sum(not line.has_run for line in lines)
    print(f"{missed:6} of {len(lines):6} lines never ran ({100 * missed / max(len(lines), 1):4.1f} %)  {name}")


def main() -> None:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    files = read_lines(sys.argv[1], sys.argv[2:])

    folders = collections.defaultdict(list)
    for path, lines in sorted(files.items()):
        print_file(path, lines)
        folders[os.path.dirname(path)] += lines

    print()
    for folder, lines in sorted(folders.items()):
        print_total(folder, lines)
    print_total("in all", [line for lines in files.values() for line in lines])


if __name__ == "__main__":
    main()
