"""Test helpers for the input files of commands in tests/interop."""
import json
import os


def file_of(on, name, content):
    path = os.path.join(on.cluster.directory, name)
    with open(path, "w") as file:
        file.write(content if isinstance(content, str) else json.dumps(content))
    return path
