"""Runs schema_probe.c, which describes the requests and the responses."""
import json
import os
import subprocess

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
CAIRN = os.path.realpath(os.environ.get("CAIRN") or os.path.join(ROOT, "build", "release", "cairn"))
PROBE = os.environ.get("SCHEMA_PROBE") or os.path.join(os.path.dirname(CAIRN), "schema_probe")


def run_filter(command, requests):
    """The responses of one process that reads and writes a JSON object in each line."""
    lines = "".join(json.dumps(request) + "\n" for request in requests)
    output = subprocess.run(command, input=lines.encode(), stdout=subprocess.PIPE, check=True).stdout
    responses = [json.loads(line) for line in output.splitlines()]
    assert len(responses) == lines.count("\n")
    return responses


def probe(requests):
    return run_filter([PROBE], requests)
