"""Commands, builds and downloads that the release tests share. Everything is kept under build/.

    /usr/bin/python3 -m pytest tests/release/test_packages.py

OPT=-O0 builds without optimization, which is faster; the files in build/dist are then not fit for a release.
"""
import os
import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
WORK = ROOT / "build/release-tests"
OPT = [f"CFLAGS_release={os.environ['OPT']}"] if "OPT" in os.environ else []
CONDA = WORK / "conda"
GLIBC_2_34 = CONDA / "x86_64-conda-linux-gnu/sysroot"


def attempt(*command, cwd=ROOT, **options):
    """The exit status and the output of a command."""
    done = subprocess.run([str(word) for word in command], cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, timeout=3600, check=False, **options)
    return done.returncode, done.stdout


def run(*command, **options):
    status, output = attempt(*command, **options)
    assert status == 0, f"{' '.join(map(str, command))}\n{output[-6000:]}"
    return output


def make(*words):
    return run("make", "--no-print-directory", "-s", f"-j{os.cpu_count()}", *OPT, *words)


def one(pattern):
    [path] = (ROOT / "build/dist").glob(pattern)
    return path


def conda():
    """Installs conda-forge's newest gcc with glibc 2.34 as its C library."""
    if not (CONDA / "bin/x86_64-conda-linux-gnu-gcc").exists():
        if not shutil.which("micromamba"):
            pytest.skip("needs micromamba, for gcc and glibc 2.34 from conda-forge")
        run("micromamba", "create", "-q", "-y", "-p", CONDA, "-c", "conda-forge", "gcc_impl_linux-64",
            "sysroot_linux-64=2.34")
    return CONDA


def our_libraries(directory):
    """Fills a directory with the headers and shared objects of the libraries that Cairn uses, and none of glibc's."""
    shutil.rmtree(directory, ignore_errors=True)
    packages = ["libevent-dev", "libssl-dev", "libprotobuf-c-dev", "liblz4-dev", "libzstd-dev", "zlib1g-dev",
                "libsnappy-dev", "libisal-dev", "libpcre2-dev", "libjansson-dev", "libcurl4-openssl-dev", "libexpat1-dev",
                "libkrb5-dev", "krb5-multidev", "comerr-dev"]
    multiarch = run("gcc", "-print-multiarch").strip()
    for path in run("dpkg", "--listfiles", *packages).splitlines():
        if os.path.isfile(path) and (path.startswith("/usr/include/") or path.endswith(".so")):
            link = directory / path.removeprefix("/usr/").replace(multiarch + "/", "")
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(path)
    return directory
