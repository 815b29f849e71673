"""The files under deploy/ are accepted by the tools that will read them."""

import pathlib
import re
import re
import shutil
import subprocess

import pytest
import yaml

ROOT = pathlib.Path(__file__).parents[2]


def run(*command, **options):
    done = subprocess.run([str(word) for word in command], cwd=ROOT, capture_output=True, text=True, timeout=300,
                          **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_docker_compose_accepts_the_file():
    assert "cairn3:" in run("docker-compose", "--file", "deploy/docker-compose.yml", "config")


def test_compose_builds_once_pulls_nothing_and_publishes_on_loopback():
    services = yaml.safe_load((ROOT / "deploy/docker-compose.yml").read_text())["services"].values()
    assert ["build" in service for service in services] == [True, False, False]
    assert {(service["image"], service["pull_policy"]) for service in services} == {("cairn", "never")}
    assert {port.rsplit(":", 2)[0] for service in services for port in service["ports"]} == {"127.0.0.1"}
    assert all("EXTERNAL://127.0.0.1:" in service["environment"]["KAFKA_ADVERTISED_LISTENERS"] for service in services)
    assert [service["environment"]["KAFKA_BROKER_RACK"] for service in services] == ["a", "b", "c"]


def test_every_deployment_leaves_time_for_a_controlled_shutdown():
    def number(pattern, path):
        return int(re.search(pattern, (ROOT / path).read_text())[1])

    # The last uploads of a backup take longest. Moving leaderships and closing the logs get as much again.
    needed_s = 2 * number(r'"remote.backup.shutdown.timeout.ms".*value = "(\d+)"', "common/options_tier.c") // 1000
    services = yaml.safe_load((ROOT / "deploy/docker-compose.yml").read_text())["services"].values()
    assert min(int(service["stop_grace_period"].removesuffix("s")) for service in services) >= needed_s
    assert number(r"TimeoutStopSec=(\d+)", "deploy/cairn.service") >= needed_s
    assert number(r"terminationGracePeriodSeconds: (\d+)", "deploy/helm/cairn/values.yaml") >= needed_s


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


def test_the_packages_config_listens_on_loopback_and_the_images_on_all_addresses():
    def listeners(text):
        return [line for line in text.splitlines() if not line.startswith("#") and "listeners=" in line]

    assert listeners((ROOT / "deploy/server.properties").read_text()) == [
        "listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093", "admin.listeners=http://127.0.0.1:9644"]
    scripts = re.findall(r"-e '(.*?)'", (ROOT / "deploy/Dockerfile").read_text())
    assert listeners(run("sed", ";".join(scripts), "deploy/server.properties"))[0].startswith("listeners=PLAINTEXT://:9092,")
