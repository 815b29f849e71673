"""Test helpers for the repository's files and their strings in tests/tidy."""

import pathlib
import re

from tidy import files_of

ROOT = pathlib.Path(__file__).parents[2]
LITERAL = r'"(?:\\.|[^"\\\n])*"'
TOKEN = re.compile(rf"#include.*|/\*[\s\S]*?\*/|'(?:\\.|[^'\\\n])*'|(?P<text>{LITERAL}(?:[\s\\]*{LITERAL})*)")
FILES = [path for path in files_of(ROOT) if "/corpus/" not in path]


def strings_of(source):
    """(line, text) of each string in C source, with adjacent literals joined."""
    for match in TOKEN.finditer(source):
        if match["text"]:
            text = "".join(part[1:-1] for part in re.findall(LITERAL, match["text"]))
            yield source.count("\n", 0, match.start()) + 1, re.sub(r"\\[nt]", " ", text)
