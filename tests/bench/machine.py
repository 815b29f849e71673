"""The machine under a measurement: what it is, a network of its own, and where its time goes."""
import collections
import os
import platform
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time

INSIDE = "CAIRN_BENCH_ROOM"
CONGESTION = "/proc/sys/net/ipv4/tcp_congestion_control"
SAMPLES_S = 997


def read(path):
    with open(path) as file:
        return file.read()


def enter_room():
    """Starts this program again with a loopback of its own, where that is allowed.

    BBR, which some kernels begin with, paces what goes over loopback too, and makes each byte dearer for every
    broker. Reno is what they are compared under; the machine's own setting is left alone.
    """
    prepare = "ip link set lo up && echo reno >" + CONGESTION
    for how in () if os.environ.get(INSIDE) or not shutil.which("unshare") else ("-n", "-rn"):
        if subprocess.run(["unshare", how, "sh", "-c", prepare], stderr=subprocess.DEVNULL).returncode == 0:
            os.environ[INSIDE] = "1"
            os.execvp("unshare", ["unshare", how, "sh", "-c", prepare + ' && exec "$@"', "sh", sys.executable, *sys.argv])


def describe():
    names = re.findall(r"model name\s*: (.*)", read("/proc/cpuinfo")) or [platform.machine()]
    memory = int(read("/proc/meminfo").split()[1]) / 2**20
    files = subprocess.run(["findmnt", "-no", "FSTYPE", "-T", tempfile.gettempdir()], stdout=subprocess.PIPE, text=True).stdout
    return "%d cores (%s), %.0f GiB, %s, Linux %s, TCP with %s" % (
        os.cpu_count(), names[0], memory, files.strip(), platform.release(), read(CONGESTION).strip())


class Theft:
    """How much of its time a virtual machine's host has given to others."""

    def __init__(self):
        self.before = self._ticks()

    @staticmethod
    def _ticks():
        return [int(word) for word in read("/proc/stat").split()[1:9]]

    def percent(self):
        ticks = [now - before for now, before in zip(self._ticks(), self.before)]
        return 100 * ticks[7] / max(1, sum(ticks))


class Profile:
    """Samples of all cores, by perf."""

    @staticmethod
    def is_possible():
        return shutil.which("perf") and subprocess.run(["perf", "record", "-a", "-o", "-", "true"], stdout=subprocess.DEVNULL,
                                                       stderr=subprocess.DEVNULL).returncode == 0

    def __init__(self):
        self.file = tempfile.NamedTemporaryFile(prefix="cairn-profile-")
        self.perf = subprocess.Popen(["perf", "record", "-q", "-a", "-g", "-e", "cpu-clock", "-F", str(SAMPLES_S),
                                      "-k", "CLOCK_MONOTONIC", "-o", "-", "sh", "-c", "echo begun >&2; exec sleep infinity"],
                                     stdout=self.file, stderr=subprocess.PIPE)
        any(line == b"begun\n" for line in self.perf.stderr)  # It starts its command when it is counting.

    def end(self):
        self.perf.send_signal(signal.SIGINT)
        self.perf.communicate()

    def _samples(self, begin, end):
        """(command, functions from the innermost one on) of each."""
        with open(self.file.name, "rb") as data:
            text = subprocess.run(["perf", "script", "-i", "-", "-F", "comm,time,ip,sym"], stdin=data, stdout=subprocess.PIPE,
                                  stderr=subprocess.DEVNULL, text=True, errors="replace").stdout
        for sample in text.strip().split("\n\n"):
            head, *frames = sample.strip().split("\n")
            command, _, at = head.strip().rstrip(":").rpartition(" ")
            if frames and begin <= float(at) <= end:
                yield command.strip(), [frame.split(None, 1)[-1] for frame in frames]

    def tell(self, window):
        """Two sentences: who had the cores, and what the brokers did with theirs."""
        begin, end = window
        owners, calls = collections.Counter(), collections.defaultdict(collections.Counter)
        for command, frames in self._samples(begin, end):
            owner = owner_of(command)
            owners[owner] += 1
            if owner == "brokers":
                call = next((match[1] + "()" for match in map(re.compile(r"(?:__\w+_|k)sys_(\w+)").match, frames) if match), None)
                calls[call or "outside of system calls"][frames[0]] += 1
        del owners[None]
        possible = (end - begin) * SAMPLES_S * os.cpu_count()
        shares = ["%s %.1f %%" % (owner, 100 * count / possible) for owner, count in owners.most_common()]
        total = owners["brokers"]
        parts = ["%s %.0f %% (%s %.0f %%)" % (call, 100 * sum(inner.values()) / total, *top(inner, total))
                 for call, inner in sorted(calls.items(), key=lambda item: -sum(item[1].values()))[:5]]
        return "Of all cores' time: %s. Of the brokers' %d samples: %s." % (", ".join(shares), total, ", ".join(parts))


def owner_of(command):
    """None stands for an idle core."""
    if command.startswith(("cairn", "baseline")):
        return "brokers"
    if re.match("load|rdk:|crowd|python|generator|clients|java|app-group|kafka-producer", command):
        return "clients"
    return None if command == "swapper" else "the kernel's threads and others"


def top(functions, total):
    name, count = functions.most_common(1)[0]
    return name, 100 * count / total
