"""Test helpers for the status of the backup."""
import json


def status_of(cluster):
    done = cluster.run("backup", "status", "-o", "json")
    status, = json.loads(done.stdout)
    assert done.returncode == (0 if status["state"] == "current" else 1)
    return status
