#!/usr/bin/python3
"""Limits the files that call each other in a cycle: tests/tidy/call_cycles.py [-v] BUILD_DIR OBJECT...

A file calls another if its object uses a symbol that the other defines. A callback is no such call, so a lower file
can reach a higher one through a table. A cycle is a set of files of which each reaches all others. It has to stay
within one folder, and below that folder's limit. -v prints each cycle's calls.
"""
import collections
import os
import subprocess
import sys

FILES_MAX = 20
LARGER = {"broker/core/replica": 32}


def calls_between(build, objects):
    """Maps each source file to the files that it calls, and each of those to the symbols."""
    listing = subprocess.run(["nm", "--portability", "--print-file-name", "--extern-only", *objects],
                             check=True, capture_output=True, text=True).stdout
    symbols = [(os.path.relpath(path, build).removesuffix(".o:") + ".c", name, kind)
               for path, name, kind, *_ in map(str.split, listing.splitlines())]
    defined_in = {name: path for path, name, kind in symbols if kind != "U"}

    calls = {path: collections.defaultdict(list) for path, _, _ in symbols}
    for path, name, kind in symbols:
        if kind == "U" and name in defined_in:
            calls[path][defined_in[name]].append(name)
    return calls


def reached_from(start, calls):
    reached, pending = {start}, [start]
    while pending:
        new = calls[pending.pop()].keys() - reached
        reached |= new
        pending += new
    return reached


def cycles_of(calls):
    reached = {path: reached_from(path, calls) for path in calls}
    cycles = {tuple(sorted(other for other in reached[path] if path in reached[other])) for path in calls}
    return sorted(cycle for cycle in cycles if len(cycle) > 1)


def breach_of(cycle):
    folder, *others = sorted({os.path.dirname(path) for path in cycle})
    if others:
        return f"{len(cycle)} files of {', '.join([folder, *others])} call each other across folders"

    limit = LARGER.get(folder, FILES_MAX)
    if len(cycle) > limit:
        return f"{len(cycle)} files of {folder} call each other, and {limit} may"
    return None


def main():
    verbose = sys.argv[1] == "-v"
    build, *objects = sys.argv[1 + verbose:]
    calls = calls_between(build, objects)
    breaches = 0

    for cycle in cycles_of(calls):
        if breach := breach_of(cycle):
            breaches += 1
            print(f"{breach}: {' '.join(map(os.path.basename, cycle))}")

        for path in cycle if verbose else ():
            for other in sorted(calls[path].keys() & set(cycle)):
                print(f"    {path} -> {os.path.basename(other)}: {' '.join(calls[path][other])}")

    print(f"call cycles: {breaches} breach{'es' if breaches != 1 else ''}")
    return 1 if breaches else 0


if __name__ == "__main__":
    sys.exit(main())
