"""Remembers the C files that clang-tidy has passed, by a digest of what it read.

The list is committed, so that it also serves a clean clone. A stale line costs time and hides nothing: its digest
matches no file. System headers are not part of a digest, which is why `make test-long` ignores the list.
"""
import functools
import hashlib
import os
import pathlib
import re

# Conditions are ignored, so this finds more headers than the compiler reads, and never fewer.
INCLUDE = re.compile(rb'^[ \t]*#[ \t]*include[ \t]*(?:["<]([^">\n]+))?', re.MULTILINE)
HEADING = "# Written by `make lint`: the files that clang-tidy has passed, and the digest of their inputs.\n"


@functools.cache
def scan(path, generated):
    """Returns the file's hash and the project's files that it includes. None stands for one that a macro names."""
    text = pathlib.Path(path).read_bytes()
    names = [name.decode() for name in INCLUDE.findall(text)]
    places = [os.path.join(folder, name) for name in names for folder in (os.path.dirname(path), ".", generated)]
    included = [os.path.normpath(place) for place in places if os.path.isfile(place)]
    return hashlib.sha256(text).hexdigest(), included + ([] if all(names) else [None])


def digest_of(path, generated, invocation):
    """Covers the file, its headers, .clang-tidy and `invocation`. Returns None if the headers cannot be known."""
    configs = [folder / ".clang-tidy" for folder in pathlib.Path(path).parents]
    pending = [path, *(str(config) for config in configs if config.exists())]
    hashes = {}

    while pending:
        one = pending.pop()
        if one is None:
            return None
        if one not in hashes:
            hashes[one], included = scan(one, generated)
            pending += included

    return hashlib.sha256(repr((invocation, sorted(hashes.items()))).encode()).hexdigest()[:24]


class Passed:
    """The list. Each line is written at once, so that an interrupted run loses nothing."""

    def __init__(self, path):
        self.path = pathlib.Path(path)
        self.lines = set(self.path.read_text().splitlines()) if self.path.exists() else set()

    def add(self, line):
        with self.path.open("a") as file:
            file.write(line + "\n")

    def replace(self, lines):
        self.path.write_text(HEADING + "".join(line + "\n" for line in sorted(lines)))
