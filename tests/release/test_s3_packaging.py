"""An S3 bucket works from each kind of release, which all load libcurl and expat at run time."""
import shutil

import pytest

from builds import make, one, run
from roots import Debian, needs_root
from support.cluster import CAIRN, GUARD_S
from support.s3_mock import S3, S3Mock, first_probe
from support.stores import Identity, openssl
from tarballs import run_integration_tests, unpack


@pytest.fixture(scope="module")
def dist():
    run("deploy/deps.sh", "release")
    make("dist")


@pytest.fixture
def ca(tmp_path):
    return Identity(tmp_path, "ca")


@pytest.fixture
def tls_s3(tmp_path, ca):
    with S3Mock(Identity(tmp_path, "s3", ca, extensions=["subjectAltName=DNS:store"])) as mock:
        yield mock


def serve_in(root, clusters, mock, user):
    """Starts /usr/bin/cairn in `root`, with a bucket on the host `store` and no CA but the root's own."""
    (root / "etc/hosts").write_text("127.0.0.1 store\n")
    (root / "data").mkdir()
    (root / "data").chmod(0o777)
    settings = {**mock.settings(), S3 + "endpoint": f"https://store:{mock.server_port}", "log.dirs": "/data"}
    node = clusters(nodes=1, start=False, **settings).nodes[1]
    shutil.copy(node.configure()[-1], root / "server.properties")
    return node.launch(["env", "-i", shutil.which("chroot"), f"--userspec={user}", root, "/usr/bin/cairn", "server", "/server.properties"])


def test_the_tarball_passes_the_s3_tests(dist, tmp_path):
    """With the system's libcurl and OpenSSL beside its own static OpenSSL."""
    run_integration_tests(unpack("amd64", tmp_path), "tier/test_s3.py", "tier/test_s3_credentials.py")


@needs_root
@pytest.mark.parametrize("trusted_by", ["directory", "file"])
def test_the_files_of_the_image_are_enough(tls_s3, ca, clusters, tmp_path, trusted_by):
    root = tmp_path / "root"
    run("deploy/image-libraries.sh", CAIRN, root)
    run("install", "-D", CAIRN, root / "usr/bin/cairn")
    name = openssl("x509", "-hash", "-noout", "-in", ca.crt).decode().strip() + ".0"
    shutil.copy(ca.crt, root / "etc/ssl/certs" / (name if trusted_by == "directory" else "ca-certificates.crt"))
    assert first_probe(serve_in(root, clusters, tls_s3, "1000:1000")) is None


@needs_root
def test_without_libcurl_the_start_says_what_to_install(tls_s3, clusters, tmp_path):
    root = tmp_path / "root"
    run("deploy/image-libraries.sh", CAIRN, root)
    run("install", "-D", CAIRN, root / "usr/bin/cairn")
    next(root.rglob("libcurl.so.4")).unlink()
    node = serve_in(root, clusters, tls_s3, "1000:1000")
    assert node.process.wait(GUARD_S) == 1 and "apt-get install libcurl4 libexpat1" in node.log()
    node.process = None


@needs_root
def test_the_deb_brings_what_a_bucket_needs(dist, tls_s3, ca, clusters, tmp_path):
    debian = Debian(tmp_path / "root")
    shutil.copy(one("*.deb"), debian / "root")
    run("install", "-D", "-m", "644", ca.crt, debian / "usr/local/share/ca-certificates/test.crt")
    debian.shell("apt-get update", "apt-get install -y -o APT::Install-Recommends=true ./cairn_*.deb", "update-ca-certificates", network=True)
    node = serve_in(debian.path, clusters, tls_s3, "cairn")
    assert first_probe(node) is None
    assert node.stop() == 0
    run("rm", "-rf", "--one-file-system", debian.path)
