"""The files under deploy/ are accepted by the tools that will read them."""

import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).parents[2]


def run(*command, **options):
    done = subprocess.run([str(word) for word in command], cwd=ROOT, capture_output=True, text=True, timeout=300,
                          **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_docker_compose_accepts_the_file():
    assert "cairn3:" in run("docker-compose", "--file", "deploy/docker-compose.yml", "config")


def test_install_keeps_settings_that_were_changed(tmp_path):
    install = "make", "--no-print-directory", "install", f"DESTDIR={tmp_path}", "PREFIX=/usr"
    run(*install)
    settings = tmp_path / "etc/cairn/server.properties"
    assert settings.read_text() == (ROOT / "deploy/server.properties").read_text()
    settings.write_text("node.id=7\n")
    run(*install)
    assert settings.read_text() == "node.id=7\n"
    run(tmp_path / "usr/bin/cairn", "help")


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="there is no systemd")
def test_systemd_accepts_the_unit(tmp_path):
    unit = tmp_path / "cairn.service"
    unit.write_text((ROOT / "deploy/cairn.service").read_text().replace("/usr/local/bin/cairn", "/bin/true"))
    assert run("systemd-analyze", "verify", "--man=no", unit) == ""
