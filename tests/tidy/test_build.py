"""A build shows its progress, optimizes the data path, and compiles again what a changed header affects."""
import json
import os
import pty
import re
import shutil
import subprocess

import pytest

from support.make import ROOT, succeed

MAKEFILE = """\
.SUFFIXES:
all: $(shell seq -f %g.o 120)
%.o:
\t@[ $@ != "$(BROKEN)" ] && touch $@
\t$(if $(PROGRESS_LINE),@echo $(PROGRESS_LINE))
other:
\t@echo 'a \\ line'
"""
PLAIN = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "MFLAGS", "MAKELEVEL")}


@pytest.fixture
def progress(tmp_path):
    def run(*words, stderr=subprocess.PIPE, cwd=tmp_path):
        return subprocess.run([ROOT / "deploy/progress.sh", "make", *words], cwd=cwd, stdout=subprocess.PIPE,
                              stderr=stderr, text=True, env=PLAIN | {"TERM": "xterm"}, timeout=600, check=False)
    (tmp_path / "Makefile").write_text(MAKEFILE)
    return run


def test_a_log_gets_a_few_lines_and_none_if_nothing_is_compiled(progress):
    done = progress("all", "other")
    assert (done.returncode, done.stdout) == (0, "a \\ line\n")
    assert done.stderr.splitlines() == [f"Compiled {count} of 120 files" for count in (0, 50, 100, 120)]
    assert progress("all").stderr == ""


def test_a_terminal_gets_one_line(progress):
    screen, terminal = pty.openpty()
    assert progress("1.o", "2.o", stderr=terminal).returncode == 0

    seen = b""
    while not seen.endswith(b"\n"):
        seen += os.read(screen, 1000)
    assert seen == b"Compiled 0 of 2 files\rCompiled 1 of 2 files\rCompiled 2 of 2 files\r\n"


def test_a_failure_keeps_its_message_and_status(progress):
    done = progress("all", "BROKEN=7.o")
    assert done.returncode == 2 and "7.o] Error 1" in done.stderr and "120 of 120" not in done.stderr


def test_no_target_builds_in_silence():
    for path in ROOT / "Makefile", *(path for top in ("broker", "deploy", "tests") for path in (ROOT / top).rglob("*.mk")):
        assert not re.search(r"\$\(MAKE\).* -j", path.read_text()), f"{path}: build through deploy/progress.sh"


def command_for(source, *words):
    return succeed("-n", "-B", "B=build/none", f"build/none/{source}.o", *words).splitlines()[-1]


@pytest.mark.parametrize("source, words, level", [
    *((source, [], "-O2") for source in ("common/buf", "storage/plog", "broker/front/api/data/produce", "broker/base/net/conn",
                                         "broker/core/replication/fetcher", "broker/coordinators/group/classic", "broker/coordinators/txn/txn",
                                         "broker/shell/sockets", "broker/node/server/server", "broker/services/tier/fetch",
                                         "broker/core/quorum/quorum")),
    ("broker/core/controller/topics", [], "-O1"),
    ("broker/tools/cli/args", [], "-Og"),
    ("broker/tools/cli/args", ["EXTRA=-O3"], "-O3"),
    ("broker/core/controller/topics", ["CFLAGS_release=-O0"], "-O0"),
    ("broker/core/controller/topics", ["MODE=debug"], "-O0"),
])
def test_optimization(source, words, level):
    assert re.findall(r" (-O\w)", command_for(source, *words))[-1] == level


def test_a_word_of_the_lists_that_names_no_object_stops_the_build(progress):
    done = progress("B=build/none", "help", "OUTER=broker/tools/cli/args.c", cwd=ROOT)
    assert done.returncode == 2 and "which matches no file" in done.stderr


def test_only_gcc_without_a_cache_reads_the_precompiled_header():
    assert "-include" in command_for("broker/tools/cli/args")
    assert "-include" not in command_for("broker/node/server/server"), "it defines _GNU_SOURCE"
    for word in "CC=clang", "CC=ccache gcc", "MODE=asan", "PRECOMPILE=":
        assert "-include" not in command_for("broker/tools/cli/args", word)


def test_a_header_inside_the_precompiled_one_is_read_again(progress, tmp_path):
    tree = tmp_path / "tree"
    shutil.copytree(ROOT, tree, ignore=shutil.ignore_patterns(".git", "build", "docs", "corpus", "node_modules"))
    target = "build/release/broker/base/quota/quota.o", "EXTRA=-Werror=invalid-pch"
    assert progress(*target, cwd=tree).stderr == "Compiled 0 of 1 files\nCompiled 1 of 1 files\n"
    assert progress(*target, cwd=tree).stderr == ""

    with (tree / "common/str.h").open("a") as header:
        header.write('__asm__(".ascii \\"from the changed header\\"");\n')
    assert progress(*target, cwd=tree).returncode == 0
    assert b"from the changed header" in (tree / target[0]).read_bytes()

    assert progress("compile_commands.json", "SOURCES=broker/base/quota/quota.c", cwd=tree).returncode == 0
    commands = {entry["file"]: entry["command"] for entry in json.loads((tree / "compile_commands.json").read_text())}
    assert list(commands) == ["broker/base/quota/quota.c"] and "precompiled" not in commands["broker/base/quota/quota.c"]
