"""The sources build without warnings with other compilers and C libraries than Debian 12's gcc and glibc."""
import concurrent.futures
import os
import re

import pytest

from builds import ROOT, WORK, attempt, conda, make, our_libraries, run
from tarballs import check_codecs


@pytest.fixture(scope="module", autouse=True)
def packages():
    run("deploy/deps.sh", "release")


def test_clang(clusters):
    make("B=build/clang", "CC=clang", "WERROR=1", "build/clang/cairn")
    check_codecs(clusters, ROOT / "build/clang/cairn")


def test_the_newest_gcc_with_glibc_2_34(clusters):
    """Debian's shared libraries need its own glibc, so only Cairn's objects are linked strictly against 2.34."""
    libraries = our_libraries(WORK / "libraries")
    compiler = (f"{conda()}/bin/x86_64-conda-linux-gnu-gcc -isystem {libraries}/include -L{libraries}/lib "
                "-Wl,--allow-shlib-undefined")
    make("B=build/gcc-newest", f"CC={compiler}", "BUILD_CC=gcc", "WERROR=1", "build/gcc-newest/cairn")
    binary = ROOT / "build/gcc-newest/cairn"
    assert max(map(int, re.findall(r"GLIBC_2\.(\d+)", run("objdump", "-T", binary)))) <= 34
    check_codecs(clusters, binary)


def test_musl(tmp_path):
    make("build/release/gen/messages.c", *(f"build/release/gen/{path.stem}.pb-c.c" for path in ROOT.glob("proto/*.proto")))
    include = our_libraries(tmp_path) / "include"
    for name, path in {"linux": "linux", "asm-generic": "asm-generic", "asm": "x86_64-linux-gnu/asm"}.items():
        (include / name).symlink_to("/usr/include/" + path)
    sources = [path for folder in ("broker", "common", "protocol", "raft", "storage", "build/release/gen")
               for path in sorted((ROOT / folder).rglob("*.c"))]
    assert len(sources) > 100
    command = ("musl-gcc", "-fsyntax-only", "-std=gnu2x", "-Wall", "-Werror", "-I.", "-Ibuild/release/gen",
               "-isystem", include)
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        results = pool.map(lambda source: attempt(*command, source), sources)
    failures = [output for status, output in results if status]
    assert not failures, "".join(failures)


def test_output_is_escaped_with_musl_too(tmp_path):
    """musl does not let a program assign to stdout; see broker/tools/client/streams.c."""
    (tmp_path / "main.c").write_text(r"""
        #include "broker/tools/client/terminal.h"
        #include <stdio.h>
        int main(int argc, char **argv)
        {
            terminal_protect(TERMINAL_ALWAYS);
            printf("%d%s", argc, argv[1]), puts(argv[1]), putchar(argv[1][0]), fputs(argv[1], stdout);
            fflush(stdout);
            fputs(argv[1], stderr), perror(argv[1]);
        }""")
    sources = ["broker/tools/client/terminal.c", "broker/tools/client/streams.c",
               *(f"common/{name}.c" for name in ("arena", "buf", "err", "mem", "printable", "utf8"))]
    outputs = []
    for compiler in "gcc", "musl-gcc":
        run(compiler, "-I.", "-O2", "-ffunction-sections", "-Wl,--gc-sections", "-o", tmp_path / compiler,
            tmp_path / "main.c", *sources)
        outputs.append(run(tmp_path / compiler, "\x1b[2J").rpartition(": ")[0])
    assert "\x1b" not in outputs[1] and outputs[1].count("[2J") == 5
    assert outputs[0] == outputs[1]
