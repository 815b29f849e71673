"""The self-contained binary needs only glibc 2.34, and lacks nothing that the ordinary one has."""
import os
import shutil
import subprocess

import pytest

from builds import GLIBC_2_34, ROOT, conda, make, run
from roots import in_namespaces, needs_root
from support.cluster import CONTROLLER_PORT
from support.stores import Identity, jks, openssl
from tarballs import CODECS, check_codecs, check_needs_only_glibc_2_34, run_integration_tests, unpack

LEGACY = "-provider", "legacy", "-provider", "default"


@pytest.fixture(scope="module")
def binary(tmp_path_factory):
    run("deploy/deps.sh", "release")
    make("dist")
    return unpack("amd64", tmp_path_factory.mktemp("tarball"))


def test_it_needs_only_glibc_2_34(binary):
    check_needs_only_glibc_2_34(binary)


def test_it_comes_with_the_licenses_of_its_libraries(binary):
    notices = binary.with_name("THIRD-PARTY-NOTICES").read_text()
    for library in ("libevent libssl libprotobuf-c liblz4 libzstd zlib1g libsnappy libisal libpcre2 libjansson "
                    "libstdc++-12").split():
        assert f"=\n{library} " in notices
    assert binary.with_name("LICENSE").read_text() == (ROOT / "LICENSE").read_text()


def test_all_codecs_work(binary, clusters):
    check_codecs(clusters, binary)


def test_the_tls_tests_pass(binary):
    run_integration_tests(binary, "security/test_tls_configs.py")


def test_it_reads_keys_that_are_encrypted_with_old_ciphers(binary, clusters, tmp_path):
    """A node does not start if it cannot read the keystore of one of its listeners."""
    key = Identity(tmp_path, "broker")
    encrypt = "-in", key.key, "-passout", "pass:secret", *LEGACY
    schemes = ["-v1 PBE-" + name for name in "MD5-DES MD5-RC2-64 SHA1-DES SHA1-RC2-64 SHA1-RC2-40 SHA1-RC2-128 "
               "SHA1-RC4-40 SHA1-RC4-128".split()] + ["-v2 des-cbc", "-v2 rc2-cbc", "-v2 cast5-cbc"]
    keys = [openssl("pkcs8", "-topk8", *scheme.split(), *encrypt) for scheme in schemes]
    keys += [openssl("ec", cipher, *encrypt) for cipher in ("-des", "-bf", "-seed")]
    cluster = clusters(nodes=1, start=False)
    node = cluster.nodes[1]
    node.command = lambda properties: [binary, "server", properties]
    ports = {f"L{port}": port for port in range(9100, 9100 + len(keys))}
    for name, encrypted in zip(ports, keys, strict=True):
        (tmp_path / name).write_bytes(encrypted + key.crt.read_bytes())
        cluster.settings[f"listener.name.{name.lower()}.ssl.keystore.location"] = tmp_path / name
    every = {"PLAINTEXT": 9092, "CONTROLLER": CONTROLLER_PORT, **ports}
    command = node.configure(
        ssl_keystore_type="PEM", ssl_key_password="secret",
        listeners=",".join(f"{name}://{node.host}:{port}" for name, port in every.items()),
        listener_security_protocol_map=",".join(f"{name}:{'SSL' if name in ports else 'PLAINTEXT'}" for name in every))
    node.launch(command)
    cluster.wait_ready()
    for port in ports.values():
        run("openssl", "s_client", "-connect", f"{node.host}:{port}", "-CAfile", key.crt, "-verify_return_error",
            stdin=subprocess.DEVNULL)


def test_it_can_load_a_library(binary, tmp_path):
    """OpenSSL calls dlopen for a provider that its config names."""
    (tmp_path / "module.c").write_text(
        '#include <stdio.h>\n__attribute__((constructor)) static void loaded(void) { puts("module loaded"); }\n'
        "int OSSL_provider_init(void *core, void *in, void **out) { static long none[2]; *out = none; return 1; }\n")
    run("gcc", "-shared", "-fPIC", "-o", "module.so", "module.c", cwd=tmp_path)
    (tmp_path / "openssl.cnf").write_text(
        "openssl_conf=init\n[init]\nproviders=all\n[all]\ndefault=builtin\nours=ours\n[builtin]\nactivate=1\n"
        f"[ours]\nmodule={tmp_path}/module.so\nactivate=1\n")
    assert "module loaded" in run(binary, "certs", "dev", "--dir", tmp_path / "certs",
                                  env={**os.environ, "OPENSSL_CONF": str(tmp_path / "openssl.cnf")})


def test_a_cxx_exception_unwinds_with_the_replacement_for_dl_find_object(tmp_path):
    """Snappy throws only when memory runs out, so a program of its own stands in for it."""
    (tmp_path / "throw.cc").write_text("int main() { try { throw 7; } catch (int n) { return n - 7; } return 1; }\n")
    run("gcc", "-std=gnu2x", "-I", ROOT, "-c", ROOT / "broker/shell/static_glibc.c", cwd=tmp_path)
    run("g++", "throw.cc", "static_glibc.o", "-static-libstdc++", "-static-libgcc", "-Wl,--wrap=_dl_find_object",
        cwd=tmp_path)
    assert "_dl_find_object" not in run("objdump", "-T", tmp_path / "a.out")
    run(tmp_path / "a.out")


@needs_root
def test_it_serves_in_a_root_that_has_only_glibc_2_34(binary, tmp_path):
    """By host name, over TLS from JKS and Java 8's PKCS12, trusting the CA bundle where RHEL keeps it."""
    conda()
    root = tmp_path / "root"
    for directory in "lib64", "etc/pki/tls/certs":
        (root / directory).mkdir(parents=True)
    for library in "ld-linux-x86-64.so.2", "libc.so.6", "libm.so.6":
        shutil.copy(GLIBC_2_34 / "lib64" / library, root / "lib64")
    assert "version 2.34" in run("chroot", root, "/lib64/libc.so.6")
    shutil.copy(binary, root)
    ca = Identity(tmp_path, "ca")
    broker = Identity(tmp_path, "broker", ca, extensions=["subjectAltName=DNS:broker", "basicConstraints=CA:FALSE"])
    shutil.copy(ca.crt, root / "etc/pki/tls/certs/ca-bundle.crt")
    (root / "etc/hosts").write_text("127.0.0.1 broker\n")
    (root / "broker.jks").write_bytes(jks("secret", [broker]))
    (root / "broker.p12").write_bytes(openssl("pkcs12", "-export", "-legacy", "-in", broker.pem, "-passout", "pass:secret"))
    (root / "client.properties").write_text("security.protocol=SSL\n")
    (root / "server.properties").write_text("""node.id=1
process.roles=broker,controller
listeners=PLAINTEXT://broker:9092,CONTROLLER://broker:9093,JKS://broker:9094,P12://broker:9095
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,JKS:SSL,P12:SSL
controller.quorum.voters=1@broker:9093
log.dirs=/data
ssl.keystore.password=secret
listener.name.jks.ssl.keystore.location=/broker.jks
listener.name.p12.ssl.keystore.location=/broker.p12
""")
    output = in_namespaces(root, f"""
        cairn() {{ env -i "$(command -v chroot)" "$0" /cairn "$@"; }}
        cairn server /server.properties | sed 's/^/log: /' &
        cairn ready --wait 60 --bootstrap-server broker:9092
        cairn topic create t --bootstrap-server broker:9092
        for codec in {" ".join(CODECS)}; do
            echo "record $codec" |
                cairn produce t --compression $codec --bootstrap-server broker:9094 --command-config /client.properties
        done
        cairn consume t --until-end --bootstrap-server broker:9095 --command-config /client.properties""")
    assert [line for line in output.splitlines() if line.startswith("record ")] == [f"record {codec}" for codec in CODECS]
