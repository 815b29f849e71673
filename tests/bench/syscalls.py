"""Counts the system calls of running processes by name, with perf's tracepoint. Unlike strace, it does not stop them."""
import collections
import functools
import re
import shutil
import subprocess
import tempfile
import time

EVENT = "raw_syscalls:sys_enter"


def can_count():
    return shutil.which("perf") and subprocess.run(["perf", "stat", "-e", EVENT, "true"], capture_output=True).returncode == 0


@functools.cache
def names():
    macros = subprocess.run(["gcc", "-dM", "-E", "-"], input="#include <sys/syscall.h>", capture_output=True, text=True).stdout
    return {number: name for name, number in re.findall(r"#define __NR(?:3264)?_(\w+) (\d+)", macros)}


def count(pids, *actions):
    """Runs the actions in turn. Returns, for each, its result and {(pid, whether in the main thread, name): calls}."""
    windows = []
    with tempfile.TemporaryFile(prefix="cairn-syscalls-") as data:
        # perf starts its command when it is recording, and ends when the command's input does.
        command = ["perf", "record", "-q", "--no-bpf-event", "-e", EVENT, "-k", "CLOCK_MONOTONIC", "-o", "-",
                   "-p", ",".join(map(str, pids)), "--", "sh", "-c", "echo begun >&2; exec cat"]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=data, stderr=subprocess.PIPE) as perf:
            assert b"begun\n" in perf.stderr, "perf cannot record " + EVENT
            for action in actions:
                windows.append((time.monotonic(), action(), time.monotonic()))
            perf.communicate()

        data.seek(0)
        text = subprocess.run(["perf", "script", "-i", "-", "-F", "pid,tid,time,trace"], stdin=data, capture_output=True, text=True).stdout

    calls = [(float(at), (int(pid), pid == tid, names().get(number, number)))
             for pid, tid, at, number in re.findall(r"(\d+)/(\d+) +([\d.]+): +NR (\d+)", text)]
    assert calls, "perf recorded no system call"
    return [(result, collections.Counter(call for at, call in calls if begin <= at < end)) for begin, result, end in windows]
