"""`make dist ARCH=arm64` gives a tarball that works under qemu-user."""
import pytest

from builds import make, run
from tarballs import check_codecs, check_needs_only_glibc_2_34, run_integration_tests, unpack


@pytest.fixture(scope="module")
def binary(tmp_path_factory):
    run("deploy/deps.sh", "release")
    make("dist", "ARCH=arm64")
    return unpack("arm64", tmp_path_factory.mktemp("tarball"))


@pytest.fixture(scope="module")
def emulated(binary):
    script = binary.with_name("emulated")
    script.write_text(f'#!/bin/sh\nexec qemu-aarch64 -L /usr/aarch64-linux-gnu {binary} "$@"\n')
    script.chmod(0o755)
    return script


def test_it_is_for_arm64_and_needs_only_glibc_2_34(binary):
    assert "architecture: aarch64" in run("aarch64-linux-gnu-objdump", "-f", binary)
    check_needs_only_glibc_2_34(binary, "aarch64-linux-gnu-objdump")


def test_all_codecs_work(emulated, clusters):
    check_codecs(clusters, emulated)


def test_tls_works(emulated):
    run_integration_tests(emulated, "security/test_tls_configs.py::test_jks_and_pkcs12_keystores_serve_their_whole_chain")
