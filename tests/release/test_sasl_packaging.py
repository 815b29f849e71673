"""GSSAPI and OAUTHBEARER work in each kind of release, which all load MIT Kerberos and libcurl at run time."""
import json
import os
import re
import shutil
import subprocess

import pytest

from builds import OPT, ROOT, make, one, run
from roots import needs_root
from support.cluster import CAIRN, GUARD_S
from support.docker_daemon import dockerd
from support.identity_provider import IdentityProvider, Key
from support.kdc import SASL_PORT, Kdc
from support.oauth_tools import LOGIN, MODULE, validator_settings
from support.stores import Identity
from support.unit_file import UNIT, allowed_calls
from tarballs import unpack

IMAGE = "cairn-sasl-test"


class Site:
    """A KDC, an identity provider with https, and a node that takes both mechanisms. All files are in `directory`."""

    def __init__(self, directory, kdc, provider, ca, node):
        self.directory, self.kdc, self.node = directory, kdc, node
        trust = f'ssl.truststore.type="PEM" ssl.truststore.location="{ca.crt}"'
        command = node.configure(**{**kdc.node_settings(node), **validator_settings("sasl", provider.jwks_url, trust),
                                    "sasl.enabled.mechanisms": "GSSAPI", "listener.name.sasl.sasl.enabled.mechanisms": "GSSAPI,OAUTHBEARER",
                                    "log.dirs": directory / "data"})
        self.server = ["server", shutil.copy(command[-1], directory)]
        oauth = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", "sasl.login.callback.handler.class": LOGIN,
                 "sasl.oauthbearer.token.endpoint.url": provider.token_url,
                 "sasl.jaas.config": f'{MODULE} clientId="bob" clientSecret="bob-secret" {trust};'}
        for name, settings in ("gssapi", kdc.java_settings("alice")), ("oauth", oauth):
            (directory / name).write_text("".join(f"{key}={value}\n" for key, value in settings.items()))

    def check(self, *cairn, **options):
        """With `cairn` as the command, writes by each mechanism and reads by the other. The node logs in to itself by GSSAPI."""
        self.node.cluster.wait_ready()
        for writer, reader in ("gssapi", "oauth"), ("oauth", "gssapi"):
            words = [writer, "--bootstrap-server", f"{self.node.host}:{SASL_PORT}", "--command-config"]
            options.setdefault("env", {**os.environ, **self.kdc.environment})
            run(*cairn, "produce", *words, self.directory / writer, input="record\n", **options)
            assert run(*cairn, "consume", "--until-end", *words, self.directory / reader, **options) == "record\n"
        assert "got a Kerberos ticket" in self.node.log()


@pytest.fixture
def site(clusters, tmp_path):
    ca = Identity(tmp_path, "ca")
    server = Identity(tmp_path, "provider", ca, extensions=["subjectAltName=IP:127.0.0.1"])
    with Kdc(tmp_path) as kdc, IdentityProvider(Key("key"), tls=(server.crt, server.key)) as provider:
        yield Site(tmp_path, kdc, provider, ca, clusters(nodes=1, start=False, environment=kdc.environment).nodes[1])


@pytest.fixture(scope="module")
def engine(tmp_path_factory):
    """With the Dockerfile's last stage. Its build step runs outside the engine, on the objects that are there."""
    run("deploy/deps.sh", "engine")
    context = tmp_path_factory.mktemp("context")
    dockerfile = (ROOT / "deploy/Dockerfile").read_text().replace("\\\n", "")
    steps = re.search(r"^RUN make (install .*)&& deploy/testcontainers", dockerfile, re.M)[1]
    run("sh", "-c", " ".join(["make", *OPT, re.sub(r"(?<=[ =])/image\b", f"{context}/image", steps)]))
    (context / "Dockerfile").write_text(dockerfile[dockerfile.rindex("FROM scratch"):].replace("--from=build /image", "image"))
    with dockerd(["--mount"], "--bridge=none", "--iptables=false", "--ip-forward=false", "--ip-masq=false") as started:
        started.run("docker", "build", "--tag", IMAGE, context)
        yield started
        started.run("docker", "rmi", "--force", IMAGE)


@needs_root
@pytest.mark.parametrize("call_filter", ["engine", "unit"])
def test_both_work_in_the_image(engine, site, call_filter):
    """As user 1000 on a read-only root, under Docker's system call filter and under that of deploy/cairn.service."""
    profile = site.directory / "seccomp.json"
    profile.write_text(json.dumps({"defaultAction": "SCMP_ACT_ERRNO", "syscalls": [{"names": sorted(allowed_calls()), "action": "SCMP_ACT_ALLOW"}]}))
    run("chown", "-R", "1000:1000", site.directory)
    site.node.cluster.environment["DOCKER_HOST"] = engine.environment["DOCKER_HOST"]
    site.node.launch(["docker", "run", "--rm", "--name=node", "--network=host", "--read-only", "--cap-drop=ALL", "--no-healthcheck",
                      "--security-opt=no-new-privileges", *([f"--security-opt=seccomp={profile}"] if call_filter == "unit" else []),
                      f"--volume={site.directory}:{site.directory}", f"--volume={site.kdc.config}:/etc/krb5.conf:ro", IMAGE, *site.server])
    try:
        site.check("docker", "exec", "--interactive", "node", "cairn", env=engine.environment)
    finally:
        status = site.node.stop()
    assert status == 0


def test_the_unit_allows_all_that_both_do(site):
    """Its system calls, its address families, and MemoryDenyWriteExecute. No file is created outside its two directories."""
    marker = site.directory / "marker"
    marker.mkdir()
    site.node.cluster.environment[re.search(r"^Environment=(\w+MARKER_FILE)=", UNIT, re.M)[1]] = f"{marker}/cluster-id"
    site.node.launch(["strace", "-D", "-ff", "-s0", "-o", site.directory / "calls", CAIRN, *site.server])
    site.check(CAIRN)
    assert site.node.stop() == 0
    trace = "".join(path.read_text(errors="replace") for path in site.directory.glob("calls.*"))
    assert "libgssapi_krb5" in trace and "libcurl" in trace
    assert set(re.findall(r"^(\w+)\(", trace, re.M)) - allowed_calls() == set()
    assert set(re.findall(r"^socket(?:pair)?\((\w+)", trace, re.M)) <= set(re.search(r"^RestrictAddressFamilies=(.*)", UNIT, re.M)[1].split())
    assert not re.search(r"PROT_WRITE\|PROT_EXEC|^mprotect.*PROT_EXEC", trace, re.M)
    created = re.findall(r'^openat\(AT_FDCWD, "(.*)", .*O_CREAT', trace, re.M)
    assert created and all(path.startswith((f"{site.directory}/data", f"{marker}/", "/proc/self/fd/")) for path in created)


@needs_root
def test_without_the_library_the_start_says_what_to_install(site):
    root = site.directory / "root"
    run("deploy/image-libraries.sh", CAIRN, root)
    run("install", "-D", CAIRN, root / "usr/bin/cairn")
    shutil.copy(site.server[1], root)
    for library in list(root.rglob("libgssapi_krb5.so.2")):
        library.unlink()
    done = subprocess.run(["chroot", root, "/usr/bin/cairn", "server", "/server.properties"], capture_output=True, text=True,
                          timeout=GUARD_S, check=False)
    assert done.returncode == 1 and "apt-get install libgssapi-krb5-2" in done.stderr


def test_both_work_from_the_tarball_and_the_packages_recommend_the_library(site):
    run("deploy/deps.sh", "release")
    make("dist")
    (site.directory / "tarball").mkdir()
    binary = unpack("amd64", site.directory / "tarball")
    site.node.launch([binary, *site.server])
    site.check(binary)
    assert "libgssapi-krb5-2" in run("dpkg-deb", "--field", one("*.deb"), "Recommends")
    assert "libgssapi_krb5.so.2" in run("rpm", "-qp", "--recommends", one("*.rpm"))
