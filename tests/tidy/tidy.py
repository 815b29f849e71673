#!/usr/bin/python3
"""Holds the tree against the rules of the house that no compiler knows.

    tests/tidy/tidy.py [ROOT]

Who may include whom (layers.py and structure.py), how long files and functions may get, which functions are not used here, and what a
file begins with. Prints one line for each breach and ends with status 1 when there is one.
"""

import os
import re
import subprocess
import sys

sys.dont_write_bytecode = True
import safety_rows
import structure
from layers import MAY_SEE, OUTER, breach_of_order

TOP = {"LICENSE", "Makefile", "README.md", "broker", "common", "deploy", "docs", "proto", "protocol", "raft",
       "storage", "tests"}

# Tests see everything; the schema compiler and the precompiled header belong to the build.
FREE = ("tests/", "protocol/gen/", "broker/precompiled.h")
PROTOBUF = {"broker/base/metadata/meta_codec.c", "broker/base/telemetry/figures.c"}
CRYPTO = {"common/crypto.c", "common/md5.c", "broker/base/sasl/jwt_keys.c"}    # Use OpenSSL only to compute.
SYSTEM = re.compile(r"event2/|pthread|threads\.h|openssl/|unistd|fcntl|dirent|signal\.h|sys/(?!uio)|netdb|"
                    r"netinet|arpa|poll\.h")

BANNED = {
    "strcpy": "mem_copy_text or snprintf", "strcat": "buf_printf", "strncpy": "snprintf",
    "strncat": "buf_printf", "sprintf": "snprintf", "vsprintf": "vsnprintf", "gets": "fgets",
    "strtok": "list_next", "alloca": "an arena", "assert": "verify", "setjmp": "an error code",
    "malloc": "mem_alloc", "calloc": "mem_zalloc", "realloc": "mem_realloc", "strdup": "mem_copy_text",
    "free": "mem_free",
}
# What the C library hands out has to be given back to it.
ALLOWED = {"common/mem.c": {"malloc", "calloc", "realloc", "free"}, "broker/shell/files.c": {"free"}}

FILE_MAX, FUNCTION_MAX = 600, 70
LONGER = {}
UNFINISHED = re.compile(r"\b(TO" r"DO|FIX" r"ME|XX" r"X|HA" r"CK|stu" r"b(bed)?)\b", re.IGNORECASE)


class Report:
    def __init__(self):
        self.breaches = 0

    def say(self, path, line, text):
        self.breaches += 1
        print(f"{path}:{line}: {text}")


def files_of(root):
    if os.path.exists(os.path.join(root, ".git")):
        listed = subprocess.run(["git", "ls-files", "--cached", "--others", "--exclude-standard"], cwd=root,
                                check=True, capture_output=True, text=True).stdout.splitlines()
        return [path for path in listed if os.path.exists(os.path.join(root, path))]
    return [os.path.relpath(os.path.join(folder, name), root)
            for folder, _, names in os.walk(root) for name in names]


def without_comments(text):
    """The same lines, with comments and texts blanked out."""
    def blank(match):
        return re.sub(r"[^\n]", " ", match.group(0))
    return re.sub(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'', blank, text, flags=re.S)


def check_includes(report, path, lines):
    folder = os.path.dirname(path)
    if folder not in MAY_SEE:
        report.say(path, 1, f"tests/tidy/layers.py does not say what {folder}/ may include")
        return
    for number, line in enumerate(lines, 1):
        own = re.match(r'\s*#\s*include "([^"]+)"', line)
        system = re.match(r"\s*#\s*include <([^>]+)>", line)
        if own:
            other = os.path.dirname(own.group(1))
            if own.group(1).endswith(".pb-c.h"):
                if path not in PROTOBUF:
                    report.say(path, number, "only %s know the generated protobuf code" % " and ".join(sorted(PROTOBUF)))
            elif breach := breach_of_order(folder, other):
                report.say(path, number, f"{folder}/ must not know {own.group(1)}: {breach}")
            elif other != folder and other not in MAY_SEE[folder]:
                report.say(path, number, f"{folder}/ must not know {own.group(1)}")
        elif system and SYSTEM.match(system.group(1)) and folder not in OUTER and path not in CRYPTO:
            report.say(path, number, f"<{system.group(1)}>: only broker/shell/ knows the operating system")


def check_functions(report, path, code):
    begin = None
    for number, line in enumerate(code, 1):
        if line.startswith("{"):
            begin = number
        elif line.startswith("}") and begin:
            if number - begin - 1 > FUNCTION_MAX:
                report.say(path, begin, f"a function of {number - begin - 1} lines; {FUNCTION_MAX} fit on a screen")
            begin = None
        for name in re.findall(r"(?<![\w.>])(\w+)\s*\(", line):
            if name in BANNED and name not in ALLOWED.get(path, ()):
                report.say(path, number, f"{name}() is not used here; take {BANNED[name]}")


def check_source(report, path, text):
    name = os.path.basename(path)
    first = text[:200].splitlines()[:2]
    if not first or not re.match(r"/\*", first[0]) or not re.search(rf"{re.escape(name)} - ", " ".join(first)):
        report.say(path, 1, f"begins with what it is in one line: /* {name} - ... */")
    lines = text.splitlines()
    if len(lines) > LONGER.get(path, FILE_MAX):
        report.say(path, len(lines), f"a file of {len(lines)} lines; {FILE_MAX} are enough")
    if path.startswith(FREE):
        return
    check_includes(report, path, lines)
    check_functions(report, path, without_comments(text).splitlines())


def main():
    root = sys.argv[1] if len(sys.argv) > 1 else "."
    report = Report()
    sources = {}
    for path in sorted(files_of(root)):
        top = path.split("/")[0]
        if top not in TOP and not top.startswith("."):
            report.say(path, 1, f"{top} does not belong to the top level")
        if path.startswith("tests/corpus/") or path.startswith("tests/fuzz/corpus/"):
            continue
        with open(os.path.join(root, path), "rb") as file:
            data = file.read()
        if b"\0" in data:
            continue
        text = data.decode("utf-8", "replace")
        for number, line in enumerate(text.splitlines(), 1):
            if UNFINISHED.search(line):
                report.say(path, number, "finish it, or leave it out")
            if line != line.rstrip():
                report.say(path, number, "blanks at the end of the line")
        if path.endswith((".c", ".h")):
            check_source(report, path, text)
            if not path.startswith(FREE):
                sources[path] = structure.Source(text, without_comments(text))
    for breach in [*structure.breaches(sources), *safety_rows.breaches(root)]:
        report.say(*breach)
    print(f"tidy: {report.breaches} breach{'es' if report.breaches != 1 else ''}")
    return 1 if report.breaches else 0


if __name__ == "__main__":
    sys.exit(main())
