"""The version and the commit, wherever they are shown, and the man page."""
import json
import os
import re
import signal
import socket
import struct
import subprocess
from pathlib import Path

from support.cluster import CAIRN, GUARD_S, ROOT


def run(*words, **environment):
    return subprocess.run([CAIRN, *words], capture_output=True, text=True, env=environment, timeout=GUARD_S, check=False)


def api_versions(node, client_id):
    """The bytes of an ApiVersions v3 response."""
    request = struct.pack(">hhih", 18, 3, 1, len(client_id)) + client_id + b"\0\2a\2b\0"
    with socket.create_connection((node.host, node.port), GUARD_S) as connection, connection.makefile("rb") as stream:
        connection.sendall(struct.pack(">i", len(request)) + request)
        return stream.read(struct.unpack(">i", stream.read(4))[0])


def test_each_broker_reports_its_own_version(clusters):
    shown = json.loads(run("version", "-o", "json").stdout)
    version = shown["version"]
    cluster = clusters(nodes=3)
    first = cluster.nodes[1]
    assert f"version={version} commit={shown['commit']} data_format=1" in first.log()
    assert version.encode() in api_versions(first, b"cairn-cli")
    assert version.encode() not in api_versions(first, b"adminclient-1")
    assert [row["version"] for row in cluster.ask("cluster", "describe")] == [version] * 3

    cluster.nodes[3].signal(signal.SIGSTOP)
    try:
        done = run("cluster", "describe", "-o", "json", "--bootstrap-server", first.address)
    finally:
        cluster.nodes[3].signal(signal.SIGCONT)
    assert [row["version"] for row in json.loads(done.stdout)] == [version, version, None], done.stderr


def test_the_commit_comes_from_the_build_and_rebuilds_one_object(tmp_path):
    """The tree has no git, and its compiler only records how it was called."""
    for name in "broker", "common":
        (tmp_path / name).symlink_to(Path(ROOT, name))
    (tmp_path / "Makefile").write_text(
        "B := out\ninclude broker/sources.mk\nall: out/common/version.o out/common/buf.o\n"
        "out/%.o: %.c\n\t@mkdir -p $(@D); touch $@; echo $< $(CPPFLAGS)\n"
    )

    def make(*words):
        return subprocess.run(["make", "-s", "all", *words], cwd=tmp_path, capture_output=True, text=True,
                              env={"PATH": os.environ["PATH"]}, check=False)

    assert make().stdout == 'common/version.c -DCAIRN_COMMIT="unknown"\ncommon/buf.c\n'
    assert make().stdout == ""
    assert make("COMMIT=abc123").stdout == 'common/version.c -DCAIRN_COMMIT="abc123"\n'
    assert make("COMMIT=abc123").stdout == ""
    assert "COMMIT must consist of" in make("COMMIT=two words").stderr


def test_the_man_page_has_every_command_of_the_help():
    page = run("help", "--man").stdout
    assert page.startswith('.TH CAIRN 1 "" ')
    for escape, plain in ("\\&", ""), ("\\fB", ""), ("\\fR", ""), ("\\-", "-"), ("\\(aq", "'"), ("\\(ga", "`"):
        page = page.replace(escape, plain)
    lines = re.findall(r"^  +(\S.*?) *$", run("help", "all").stdout, re.MULTILINE)
    assert "kafka-topics" in lines and "topic list [--deleted]" in lines
    assert [line for line in lines if line not in page] == []


def test_the_man_page_takes_its_date_from_the_environment():
    assert run("help", "--man", SOURCE_DATE_EPOCH="86400").stdout.startswith('.TH CAIRN 1 "1970-01-02" ')
    for done in run("help", "--man", SOURCE_DATE_EPOCH="soon"), run("help", "--man", "topic"):
        assert (done.returncode, done.stdout) == (2, "")
