#!/usr/bin/python3
"""Runs clang-tidy, ruff, shellcheck and, outside tests/, mypy on the files that tests/tidy/exempt does not list.

    tests/tidy/lint.py GENERATED_DIR RUFF [FILE...]

Prints what they find, and "N passed, N failed" with one count for each file and linter.
"""
import concurrent.futures
import json
import os
import pathlib
import subprocess
import sys

from tidy import files_of

EXEMPT = pathlib.Path(__file__).with_name("exempt")


def commands_for(path, generated, ruff):
    if path.endswith((".c", ".h")):
        only_this = json.dumps([{"name": path}])
        return [["clang-tidy", "--quiet", f"--line-filter={only_this}", path, "--", "-xc", "-std=gnu11", "-I.",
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


def main():
    generated, ruff, *named = sys.argv[1:]
    exempt = set(EXEMPT.read_text().splitlines())
    paths = [path for path in named or sorted(files_of(".")) if path not in exempt and "/corpus/" not in path]
    commands = [command for path in paths for command in commands_for(path, generated, ruff)]
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        findings = [text for text in pool.map(findings_of, commands) if text]
    print("".join(findings), end="")
    print(f"{len(commands) - len(findings)} passed, {len(findings)} failed")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
