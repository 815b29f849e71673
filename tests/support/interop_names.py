"""Test helpers for comparing the output of commands in tests/interop."""
import glob
import os
import re
import shutil
import tempfile

import names
from transcript import TOOLS

# Logs and stack traces of the JVM, and what it recommends.
NOISE = re.compile(r"\s+at |Caused by: |\s*\.\.\. \d+ more|\[.*\] (WARN|ERROR) |The consumer rebalance protocol|$")
TIME = re.compile(r"\b1[6-9]\d{11}\b|\b\d+ ms ago *|(?<=LagTimeMs:   )\d+")
# A hash decides which file of several is told first.
GAPS = re.compile("(?<=^Non-consecutive offsets in ).*")
# Kafka's words for an error that a broker only numbered.
EXPLAINED = re.compile(r"(?<=Exception): .*")
TRACE = re.compile(r"^[\w.]+Exception\b.*\n(\tat .*\n|Caused by: .*\n|\t\.\.\. .*\n)+\n?", re.M)
CLASS = re.compile(r"^[\w.]+(Exception|Error): ")


def said(command, sort):
    command.wait(None)
    complaint = [GAPS.sub("", CLASS.sub("", line)) for line in command.err.splitlines() if not NOISE.match(line)][:1]
    complaint = [line for line in complaint if line not in command.out]  # Java's trace of what was said already.
    out = TIME.sub("TIME", EXPLAINED.sub("", TRACE.sub("", command.out)))
    parts = re.split(r"(?m)^(?=\S)", out)  # Lines that go on with a blank belong to the one before.
    if sort:
        parts = sorted(parts)
        complaint = [", ".join(sorted(re.split(r", |(?<=: )", line))) for line in complaint]
    return command.status, parts, complaint


def same(jvm, cluster, line, bootstrap=True, sort=False):
    """Compares a command line; blanks separate its words. `sort`: a hash decides the order that Kafka's has."""
    name, *words = line.split()
    if bootstrap:
        words = ["--bootstrap-server", cluster.bootstrap, *words]
    stock, ours = said(jvm.start(TOOLS[name], *words), sort), said(names.Command(name, *words), sort)
    assert ours == stock, line
    return ours


def same_dump(jvm, cluster, topic, options):
    """Of copies of all its logs, which stand still. Yields the text."""
    logs = [path for path in glob.glob("%s/%s-*/*.log" % (cluster.nodes[1].disks[0], topic)) if os.path.getsize(path)]
    copies = [shutil.copy(path, tempfile.mkdtemp(dir=cluster.directory)) for path in logs]
    return "".join(same(jvm, cluster, "kafka-dump-log --files %s %s" % (",".join(copies), options), bootstrap=False)[1])
