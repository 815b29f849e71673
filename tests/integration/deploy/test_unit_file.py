"""The system call filter of deploy/cairn.service lets a node do all that it does."""
import glob
import os
import pathlib
import re
import signal
import subprocess

import pytest

from support.clients import Writer, check_complete, kcat
from support.cluster import CAIRN, GUARD_S, ROOT, wait_for
from support.s3_mock import S3, S3Mock, first_probe, isolated
from support.stores import Identity
from support.unit_file import UNIT, allowed_calls

plain_build = pytest.mark.skipif(re.search("/(asan|tsan|cov)/", CAIRN) is not None,
                                 reason="the calls of a sanitizer or of coverage are not the product's")


def live_a_full_life(cluster):
    """TLS, replication, rolling, retention, compaction, scrubbing, a crash and a clean stop."""
    node, other = cluster.nodes[1], cluster.nodes[2]
    cluster.create("t", segment_bytes=2000, flush_messages=1)
    cluster.create("old", segment_bytes=100, retention_ms=1, preallocate="true")
    cluster.create("keys", segment_bytes=100, cleanup_policy="compact", min_cleanable_dirty_ratio=0)
    writer = Writer(cluster, "t", batch_num_messages=10)
    for number in range(300):
        writer.write(str(number))
    writer.finish()
    for topic in ["old", "keys"] * 3:
        kcat(cluster, "-P", "-t", topic, "-K:", "-z", "zstd", text="key:value\n")
    assert "kafka_server" in node.get("/metrics")
    node.signal(signal.SIGHUP)
    wait_for(lambda: "ignoring SIGHUP" in node.log(), "the signal")
    other.kill()
    other.start()
    for end in node.stop, node.kill:
        end()
        node.start()
        cluster.wait_ready()
        cluster.wait_in_sync("t")
        check_complete(cluster, "t", writer)
    cluster.cairn("topic", "delete", "old")
    wait_for(lambda: not glob.glob(node.directory + "/*/old-*"), "the topic to be deleted")


@plain_build
def test_the_filter_allows_each_call_of_a_full_life(clusters, tmp_path):
    subprocess.run([CAIRN, "certs", "dev"], cwd=tmp_path, check=True, capture_output=True, timeout=GUARD_S)
    keys = dict(line.split("=", 1) for line in (tmp_path / "cairn-certs/server.properties").read_text().splitlines()
                if line.startswith("ssl."))
    cluster = clusters(nodes=2, disks=2, start=False, num_io_threads=2, num_network_threads=2,
                       log_retention_check_interval_ms=100, log_cleaner_backoff_ms=100, log_segment_delete_delay_ms=0,
                       listener_security_protocol_map="PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
                       **{**keys, "ssl.endpoint.identification.algorithm": ""})
    cluster.nodes[1].command = lambda properties: [
        "strace", "-D", "-ff", "-s0", "-o", tmp_path / "calls", CAIRN, "server", properties]
    live_a_full_life(cluster.start())
    assert cluster.nodes[1].stop() == 0
    made = {call for path in tmp_path.glob("calls.*")
            for call in re.findall(r"^(\w+)\(", path.read_text(errors="replace"), re.M)}
    assert {"execve", "mincore", "fdatasync", "accept4"} <= made
    assert made - allowed_calls() == set()


@plain_build
def test_the_unit_allows_loading_libcurl_and_using_a_bucket(clusters, tmp_path):
    """MemoryDenyWriteExecute forbids memory that is writable and executable, or that becomes executable."""
    identity = Identity(tmp_path, "s3", extensions=["subjectAltName=IP:127.0.0.1"])
    with S3Mock(identity) as s3:
        node = clusters(nodes=1, start=False, environment=isolated(tmp_path), **s3.settings(),
                        **{S3 + "ssl.ca.location": identity.crt}).nodes[1]
        node.launch(["strace", "-D", "-ff", "-s0", "-o", tmp_path / "calls", *node.configure()])
        assert first_probe(node) is None
        assert node.stop() == 0
    trace = "".join(path.read_text(errors="replace") for path in tmp_path.glob("calls.*"))
    made = set(re.findall(r"^(\w+)\(", trace, re.M))
    assert {"connect", "setpriority"} <= made
    assert made - allowed_calls() == set()
    assert not re.search(r"PROT_WRITE\|PROT_EXEC|^mprotect.*PROT_EXEC", trace, re.M)


@plain_build
def test_the_filter_allows_each_call_that_the_binary_imports():
    """Also those of rare paths. The calls that the C library makes by itself are in the test above."""
    symbols = subprocess.run(["nm", "-D", "--undefined-only", CAIRN], check=True, text=True, capture_output=True).stdout
    known = subprocess.run(["gcc", "-E", "-dM", "-"], input="#include <sys/syscall.h>", check=True, text=True,
                           capture_output=True).stdout
    calls = set(re.findall(r"U (\w+)@GLIBC", symbols)) & set(re.findall(r"#define SYS_(\w+)", known))
    assert {"mincore", "sendfile", "fallocate"} <= calls

    # Only `cairn quorum recover` changes a file's owner, and the unit does not run that.
    assert [path.parent.name for path in pathlib.Path(ROOT, "broker").rglob("*.c") if "lchown(" in path.read_text()] == ["recover"]
    assert calls - allowed_calls() == {"lchown"}


def test_a_call_outside_the_filter_fails_without_killing():
    assert re.search(r"^SystemCallErrorNumber=EPERM$", UNIT, re.M)


def test_sighup_leaves_a_node_serving(clusters):
    cluster = clusters(nodes=1)
    node = cluster.nodes[1]
    os.kill(node.process.pid, signal.SIGHUP)
    wait_for(lambda: "ignoring SIGHUP" in node.log() or node.process.poll() is not None, "the signal")
    cluster.cairn("produce", "t", text="hello\n")
    assert cluster.cairn("consume", "t", "--until-end") == "hello\n"
    assert node.stop() == 0
