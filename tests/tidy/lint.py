#!/usr/bin/python3
"""Runs clang-tidy, ruff, shellcheck and, outside tests/, mypy on the files that tests/tidy/exempt does not list.

    tests/tidy/lint.py GENERATED_DIR RUFF [FILE...]

Prints what they find, and "N passed, N failed" with one count for each file and linter.

clang-tidy skips a file that tests/tidy/linted lists with the same inputs, unless LONG=1 is set. A run without
FILE updates that list. SLICE=N checks every Nth file, as tests/slice.sh does, and leaves the list as it is.
"""
import concurrent.futures
import functools
import json
import os
import pathlib
import re
import subprocess
import sys

from lint_cache import Passed, digest_of
from tidy import files_of

EXEMPT = pathlib.Path(__file__).with_name("exempt")
LINTED = "tests/tidy/linted"


def commands_for(path, generated, ruff):
    if path.endswith((".c", ".h")):
        only_this = json.dumps([{"name": path}])
        return [["clang-tidy", "--quiet", f"--line-filter={only_this}", path, "--", "-xc", "-std=gnu2x", "-I.",
                 f"-I{generated}"]]
    if path.endswith(".py"):
        types = [] if path.startswith("tests/") else [["/usr/bin/mypy", "--strict", "--cache-dir=/dev/null", path]]
        return [[ruff, "check", "--quiet", "--no-cache", "--isolated", "--select=E4,E7,E9,F,B", path], *types]
    if path.endswith(".sh"):
        return [["shellcheck", path]]
    return []


def findings_of(command):
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return (done.stdout or done.stderr or f"{command[0]} has failed") if done.returncode else ""


@functools.cache
def clang_tidy_version():
    """Only the number: the rest of the output names the machine's processor."""
    return re.search(r"version (\S+)", subprocess.check_output(["clang-tidy", "--version"], text=True))[1]


def line_for(path, command, generated):
    """The line of tests/tidy/linted that stands for this check. The other linters are quick, and have none."""
    digest = command[0] == "clang-tidy" and digest_of(path, generated, [clang_tidy_version(), *command])
    return f"{path} {digest}" if digest else None


def main():
    generated, ruff, *named = sys.argv[1:]
    exempt = set(EXEMPT.read_text().splitlines())
    paths = [path for path in named or sorted(files_of(".")) if path not in exempt and "/corpus/" not in path]
    every, offset = int(os.environ.get("SLICE", 1)), int(os.environ.get("OFFSET", 0))
    paths = paths[offset % every::every]
    is_whole = not named and every == 1

    checks = [(command, line_for(path, command, generated))
              for path in paths for command in commands_for(path, generated, ruff)]
    passed = Passed(LINTED)
    due = [(command, line) for command, line in checks if os.environ.get("LONG") or line not in passed.lines]

    def fails(check):
        command, line = check
        findings = findings_of(command)
        print(findings, end="", flush=True)
        if line and not findings and is_whole:
            passed.add(line)
        return bool(findings)

    with concurrent.futures.ThreadPoolExecutor(int(os.environ.get("JOBS") or os.cpu_count())) as pool:
        failed = [line for (_, line), bad in zip(due, pool.map(fails, due), strict=True) if bad]

    if is_whole:
        passed.replace(line for _, line in checks if line and line not in failed)
    print(f"lint: skipped {len(checks) - len(due)} files that have passed with the same inputs")
    print(f"{len(due) - len(failed)} passed, {len(failed)} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
