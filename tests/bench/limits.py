"""make bench W=limits: the integration tests that use the fixture `time_limit`, with their limits enforced."""
import os
import subprocess
import sys

from support.cluster import ROOT


def main():
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-q", "-s", "--tb=short", "tests/integration"]
    sys.exit(subprocess.run(command, cwd=ROOT, env={**os.environ, "PART": "limits"}, check=False).returncode)
