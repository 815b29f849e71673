"""Checks that hold for the tarball of every architecture."""
import os
import re
from unittest import mock

from builds import ROOT, one, run
from support.clients import kcat

CODECS = "gzip", "snappy", "lz4", "zstd"


def unpack(arch, directory):
    run("tar", "-xzf", one(f"*-linux-{arch}.tar.gz"), "--strip-components=1", "-C", directory)
    return directory / "cairn"


def check_needs_only_glibc_2_34(binary, objdump="objdump"):
    needed = set(re.findall(r"NEEDED +(\S+)", run(objdump, "-p", binary)))
    assert "libc.so.6" in needed and all(re.match(r"lib[cm]\.so|ld-linux", name) for name in needed), needed
    assert max(map(int, re.findall(r"GLIBC_2\.(\d+)", run(objdump, "-T", binary)))) <= 34
    assert re.search(r"STACK.*\n.*flags rw-", run(objdump, "-p", binary))


def run_integration_tests(binary, *tests):
    output = run("/usr/bin/python3", "-B", "-m", "pytest", "-p", "no:cacheprovider", "-q", "--tb=short", *tests,
                 cwd=ROOT / "tests/integration", env={**os.environ, "CAIRN": str(binary)})
    assert re.search(r"^\d+ passed in ", output, re.M), output


def check_codecs(clusters, binary):
    """librdkafka, with its own codecs and CRC, reads what the binary wrote, and the other way round."""
    with mock.patch("support.cluster.CAIRN", str(binary)):
        cluster = clusters(nodes=1)
    text = "".join(f"{n} {'aé' * (n % 900)}\n" for n in range(1000))
    for codec in CODECS:
        server = "--bootstrap-server", cluster.bootstrap
        run(binary, "topic", "create", codec, *server)
        run(binary, "produce", codec, "--compression", codec, *server, input=text)
        kcat(cluster, "-P", "-t", codec, "-z", codec, text=text)
        assert kcat(cluster, "-C", "-t", codec, "-e", "-X", "check.crcs=true") == text * 2
        assert run(binary, "consume", codec, "--until-end", *server) == text * 2
        [segment] = (ROOT / cluster.nodes[1].disks[0]).glob(f"{codec}-0/*.log")
        assert segment.read_bytes()[22] & 7 == CODECS.index(codec) + 1  # The first batch's attributes.
