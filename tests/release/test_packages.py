"""The commands of docs/start/install.md install, run and remove Cairn in a bare Debian 12 root."""
import contextlib
import re
import shlex
import shutil
import sys

import pytest

from builds import OPT, ROOT, make, one, run
from roots import Debian, in_namespaces, needs_root

sys.path.insert(0, str(ROOT / "tests/docs"))

import transcripts  # noqa: E402

pytestmark = needs_root
PAGE = (ROOT / "docs/start/install.md").read_text()
BLOCKS = {section.partition("\n")[0]: "".join(re.findall(r"```sh\n(.*?)```", section, re.S))
          for section in PAGE.split("\n## ")[1:] if "```" in section}
REMOVE = dict(re.findall(r"^\| The (\S+) \| `(.*?)` \|", PAGE.partition("\n## Uninstall")[2], re.M))
START, STOP, KAFKA_NAMES = BLOCKS["Start the service"], BLOCKS["Uninstall"], BLOCKS["Kafka's command names"]
CONFIG, SAMPLE = "etc/cairn/server.properties", (ROOT / "deploy/server.properties").read_text()
EDIT = "echo num.partitions=2 >>/etc/cairn/server.properties"


@pytest.fixture(scope="module", autouse=True)
def built():
    run("deploy/deps.sh", "release")
    make("dist")


@pytest.fixture
def debian(tmp_path):
    root = Debian(tmp_path / "root")
    for path in one("*.deb"), one("*.rpm"), one("*-amd64.tar.gz"), one("SHA256SUMS"):
        shutil.copy(path, root / "root")
    yield root
    run("rm", "-rf", "--one-file-system", root.path)


def check_served(output):
    assert "hello" in output.splitlines(), output


def check_data_kept(debian):
    assert any(b"hello" in path.read_bytes() for path in (debian / "var/lib/cairn").glob("greetings-*/*.log"))


def cairn_files(debian):
    return run("find", debian / "usr", "-regex", r".*/_?cairn\b.*", "-o", "-lname", "cairn").splitlines()


def test_every_block_of_the_page_has_a_test():
    assert set(BLOCKS) == {"Debian package", "RPM package", "Tarball", "From source", "Start the service",
                           "Kafka's command names", "Uninstall", "Build the release files"}
    assert BLOCKS["Build the release files"] == "make dist\nmake dist ARCH=arm64\n"  # Here and in test_arm64.py.


def test_the_checksums_cover_every_file():
    directory = ROOT / "build/dist"
    checked = re.findall(r"(.*): OK", run("sha256sum", "--check", "SHA256SUMS", cwd=directory))
    assert sorted([*checked, "SHA256SUMS"]) == sorted(path.name for path in directory.iterdir())


def test_lintian_finds_no_error():
    assert not re.search("^E:", run("lintian", "--no-override", "--fail-on", "error", one("*.deb")), re.M)


def test_the_man_page_and_the_completions_are_where_the_tools_look(tmp_path):
    run("dpkg-deb", "--extract", one("*.deb"), tmp_path)
    share = tmp_path / "usr/share"
    assert "topic create" in run("man", "-M", share / "man", "cairn")
    assert "cairn" in run("bash", "-c", f". {share}/bash-completion/completions/cairn && complete -p cairn")
    assert run("zsh", "-fc", f"fpath=({share}/zsh/vendor-completions $fpath); autoload compinit; compinit -uD; "
                             "print $_comps[cairn]") == "_cairn\n"
    assert "topic" in run("fish", "--no-config", "-c", f"set PATH {tmp_path}/usr/bin $PATH; "
                          f"set fish_complete_path {share}/fish/vendor_completions.d; complete -C 'cairn top'")


def test_the_deb_serves_and_a_purge_keeps_the_data(debian):
    (debian / "usr/bin/kafka-topics").write_text("another Kafka")
    debian.shell("apt-get update", "apt-get install -y --download-only ./cairn_*.deb", network=True)
    output = debian.shell(BLOCKS["Debian package"], START, "echo listed:", KAFKA_NAMES, STOP)
    check_served(output)
    assert "greetings" in output.partition("listed:")[2]
    assert cairn_files(debian)
    assert debian.shell("stat -c '%U %a' /var/lib/cairn") == "cairn 700\n"

    output = debian.shell(EDIT, "dpkg --install cairn_*.deb", "systemctl enable --now cairn", "cairn ready --wait 30",
                          "cairn consume greetings --until-end", STOP)
    check_served(output)
    assert "num.partitions=2" in (debian / "etc/cairn/server.properties").read_text()

    debian.shell(REMOVE[".deb"], "id cairn")
    check_data_kept(debian)
    assert cairn_files(debian) == [] and not (debian / "etc/cairn").exists()
    assert (debian / "usr/bin/kafka-topics").read_text() == "another Kafka"


def test_a_user_follows_the_tutorial_beside_the_service(debian):
    debian.shell("apt-get update", "apt-get install -y --download-only ./cairn_*.deb", network=True)
    debian.shell(BLOCKS["Debian package"], "useradd --create-home --user-group reader")

    with contextlib.closing(transcripts.Shell(debian.login_command("reader", before=START))) as shell:
        assert shell.run("id -un && command -v cairn") == "reader\n/usr/bin/cairn\n"
        transcripts.follow_tutorial(shell, in_checkout=False)

        # The service on the default ports still runs, and has none of the tutorial's topics.
        assert shell.run("cairn topic list") == "TOPIC\ngreetings\n"


def test_the_deb_has_the_examples(tmp_path):
    run("dpkg-deb", "--extract", one("*.deb"), tmp_path)
    packed = {path.name for path in (tmp_path / "usr/share/doc/cairn/docs/applications/examples").iterdir()}
    assert packed == {path.name for path in (ROOT / "docs/applications/examples").iterdir() if path.is_file()}


def test_the_rpm_serves_and_removing_it_keeps_the_data(debian):
    """Debian's rpm knows of no installed package, so what this one requires is checked by name."""
    assert (BLOCKS["RPM package"], REMOVE[".rpm"]) == ("dnf install -y ./cairn-*.rpm\n", "dnf remove -y cairn")
    for required in run("rpm", "-qp", "--requires", one("*.rpm")).splitlines():
        assert re.match(r"/bin/sh|/usr/sbin/(user|group)add|config\(cairn\)|rpmlib|rtld|ld-linux|lib[cm]\.so", required)
    rpm = 'rpm --root "$0" --dbpath /var/lib/rpm --nodeps'
    in_namespaces(debian.path, f"{rpm} --install {one('*.rpm')}")
    output = debian.shell(START, "echo listed:", KAFKA_NAMES, STOP, EDIT)
    check_served(output)
    assert "greetings" in output.partition("listed:")[2]

    in_namespaces(debian.path, f"{rpm} --erase cairn")
    check_data_kept(debian)
    assert cairn_files(debian) == []
    assert "num.partitions=2" in (debian / "etc/cairn/server.properties.rpmsave").read_text()


OLD_CONTROL = "Package: cairn\nVersion: 0.1\nArchitecture: all\nMaintainer: none\nDescription: none\n"
OLD_SPEC = """Name: cairn
Version: 0.1
Release: 1
Summary: none
License: none
BuildArch: noarch
%description
%install
cp -a {root}/etc %{{buildroot}}
%files
%dir /etc/cairn
%config(noreplace) /etc/cairn/server.properties
"""


def pack_old_config(kind, directory, package):
    """The packages of 1.0.0 own the config, which has no balancer."""
    root = directory / "old"
    (root / CONFIG).parent.mkdir(parents=True)
    (root / CONFIG).write_text("node.id=1\n")

    if kind == "deb":
        (root / "DEBIAN").mkdir(0o755)
        (root / "DEBIAN/control").write_text(OLD_CONTROL)
        (root / "DEBIAN/conffiles").write_text(f"/{CONFIG}\n")
        run("dpkg-deb", "--build", root, package)
    else:
        (directory / "old.spec").write_text(OLD_SPEC.format(root=root))
        run("rpmbuild", "--quiet", "-bb", "--define", f"_topdir {directory}/rpm", "--define", f"_dbpath {directory}/rpm/db",
            directory / "old.spec")
        shutil.copy(directory / "rpm/RPMS/noarch/cairn-0.1-1.noarch.rpm", package)


@pytest.mark.parametrize("kind", ["deb", "rpm"])
def test_only_a_new_installation_gets_the_balancer(debian, tmp_path, kind):
    old, new = f"root/old.{kind}", "root/" + one("*." + kind).name
    pack_old_config(kind, tmp_path, debian / old)
    rpm = 'rpm --root "$0" --dbpath /var/lib/rpm --nodeps'
    install, remove = {"deb": ('chroot "$0" dpkg --force-depends --install /', 'chroot "$0" dpkg --purge cairn'),
                       "rpm": (f'{rpm} --upgrade --force "$0"/', f"{rpm} --erase cairn")}[kind]

    for package in old, new, new:
        in_namespaces(debian.path, install + package)
        assert (debian / CONFIG).read_text() == "node.id=1\n"
    in_namespaces(debian.path, remove)
    assert not (debian / CONFIG).exists()

    for package in new, new:
        in_namespaces(debian.path, install + package)
        assert (debian / CONFIG).read_text() == SAMPLE and "\nbalancer.enable=true\n" in SAMPLE
        assert debian.shell(f"stat -c '%G %a' /{CONFIG}") == "cairn 640\n"
    in_namespaces(debian.path, remove)
    assert not (debian / CONFIG).exists()


def test_the_tarball_installs_serves_and_uninstalls(debian):
    check_served(debian.shell(BLOCKS["Tarball"], START, STOP, REMOVE["tarball"]))
    check_data_kept(debian)
    assert cairn_files(debian) == [] and not (debian / "etc/cairn").exists()


def test_a_clone_installs_and_serves_without_the_checkout(debian):
    """It clones the last commit, not the working tree."""
    run("git", "clone", "-q", "--bare", "--depth=1", ROOT.as_uri(), debian / "srv/cairn.git")
    debian.shell("apt-get update", "export REPOSITORY=file:///srv/cairn.git",
                 "export MAKEFLAGS=" + shlex.quote("".join(OPT)), BLOCKS["From source"], network=True)
    check_served(debian.shell("mv cairn moved", "cd /", START, STOP, EDIT))
    debian.shell("cd moved", REMOVE["source"])
    check_data_kept(debian)
    assert cairn_files(debian) == []
    assert "num.partitions=2" in (debian / "etc/cairn/server.properties").read_text()
