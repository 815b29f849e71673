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
    command = ("musl-gcc", "-fsyntax-only", "-std=gnu11", "-Wall", "-Werror", "-I.", "-Ibuild/release/gen",
               "-isystem", include)
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        results = pool.map(lambda source: attempt(*command, source), sources)
    assert "".join(output or "failed\n" for status, output in results if status) == ""
