"""The shards of `make test-long` add up to all of it, and `.ci/run` takes only steps and shards that exist."""
import collections
import os
import re
import subprocess

import pytest

from support.sources import ROOT

SLICE = re.compile(r"SLICE=(\d+) OFFSET=(\d+) ")


def ci(*words, **variables):
    return subprocess.run([ROOT / ".ci/run", *words], capture_output=True, text=True, timeout=60, check=False,
                          env={**os.environ, "LONG": "1", "OFFSET": "5", "SHARD": "1/1", **variables})


def steps_of(shard):
    return dict(line.split("\t") for line in ci("--list", SHARD=shard).stdout.splitlines())


def covered(name, command):
    """What a step's command covers: seeds, files, the numbers of the first tests, or just itself."""
    if name == "swarm":
        first, count = map(int, re.search(r"FROM=(\d+) .*COUNT=(\d+)", command).groups())
        return list(range(first, first + count))

    if name == "asan build":
        return re.findall(r"tests/unit/\S+", command)

    if found := SLICE.match(command):
        every, offset = map(int, found.groups())
        return [(command[found.end():], number) for number in range(960) if number % every == offset % every]

    return [command]


def test_four_shards_run_each_check_once():
    whole = steps_of("1/1")
    shards = [steps_of(f"{number}/4") for number in range(1, 5)]
    in_each = {"packages", "downloads", "release build", "asan unit"}
    assert len(whole) > 20

    for name, command in whole.items():
        parts = [item for steps in shards if name in steps for item in covered(name, steps[name])]
        wanted = covered(name, command) * (4 if name in in_each else 1)
        assert collections.Counter(parts) == collections.Counter(wanted), name


@pytest.mark.parametrize("words, shard, complaint", [
    (["gate"], "1/1", "There is no step 'gate'"),
    ([], "5/4", "SHARD=5/4 names no shard"),
    ([], "2", "SHARD=2 names no shard"),
])
def test_what_does_not_exist_is_refused(words, shard, complaint):
    done = ci(*words, SHARD=shard)
    assert done.returncode == 2 and complaint in done.stderr
