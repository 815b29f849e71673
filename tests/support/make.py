"""Test helpers for running `make`."""
import os
import pathlib
import shutil
import subprocess

ROOT = pathlib.Path(__file__).parents[2]


def make(*words, **environment):
    plain = {name: value for name, value in os.environ.items() if name not in ("WERROR", "MAKEFLAGS", "MFLAGS")}
    done = subprocess.run([shutil.which("make"), "--no-print-directory", *words], cwd=ROOT, env=plain | environment,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=1800, check=False)
    return done.returncode, done.stdout


def succeed(*words):
    status, output = make(*words)
    assert status == 0, output
    return output
