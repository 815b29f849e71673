"""Follows docs/start/production.md on three machines, each of which is a directory, a loopback address and a shell.

Only host names and paths are changed. A script stands in for systemctl, and the test copies the keys as the page says.
"""
import contextlib
import json
import re
import shutil
import ssl
import urllib.request

import pytest

from support.checkout_shell import checkout_shell, pages
from support.cluster import own_address

NODES = (1, 2, 3)

# The node stays in the shell's process group, and so ends with the shell.
SYSTEMCTL = """#!/bin/sh
case "$*" in
daemon-reload) ;;
"enable --now cairn") cairn server "$ROOT/etc/cairn/server.properties" >"$ROOT/node.log" 2>&1 </dev/null & ;;
*) exit 1 ;;
esac
"""


class Machine:
    def __init__(self, stack, root, hosts, number):
        self.root, self.hosts, self.number = root, hosts, number
        self.shell = stack.enter_context(checkout_shell(root, ROOT=str(root), N=str(number)))
        self.shell.run('export PATH="$PWD/build:$PATH" && cd')

    def install(self):
        """Leaves what the package does."""
        (self.root / "etc/cairn").mkdir(parents=True)
        (self.root / "etc/cairn/server.properties").touch(0o640)
        (self.root / "bin/systemctl").write_text(SYSTEMCTL)
        (self.root / "bin/systemctl").chmod(0o755)

    def mapped(self, text):
        text = re.sub(r"/etc/|/var/lib/", lambda path: f"{self.root}{path[0]}", text)
        text = text.replace("/mnt/backup", str(self.root.parent / "backup")).replace("DNS:", "IP:")
        text = text.replace("kafka$N.", f"kafka{self.number}.")
        return re.sub(r"kafka(\d)\.example\.com", lambda host: self.hosts[int(host[1])], text)

    def run(self, block):
        """Any command that fails ends the shell, and so the test."""
        assert block.language == "sh"
        return self.shell.run(f"set -e\n{self.mapped(block.text)}set +e")


def check_the_application_is_confined(shell):
    assert "AUTHORIZATION_FAILED" in shell.attempt("cairn topic delete orders $shop")[1]

    shell.run("""sed 's/password="/&wrong/' shop.properties >wrong.properties""")
    status, output = shell.attempt("cairn topic list ${shop/shop.properties/wrong.properties}")
    assert status != 0 and "authentication" in output.lower(), output


def check_scrapes(machine, config):
    targets = json.loads(re.findall(r"targets: (.*)", machine.mapped(config.text))[0])
    context = ssl.create_default_context(cafile=machine.root / "etc/cairn/ca.crt")
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))

    assert len(targets) == len(NODES)
    for target in targets:
        with opener.open(f"https://{target}/metrics") as response:
            assert b"kafka_server_" in response.read()


@pytest.mark.usefixtures("dev_loops")
def test_every_block_runs(tmp_path, monkeypatch):
    keys, config, start, users, application, checks, probe, prometheus = pages.blocks("docs/start/production.md")
    hosts = {number: own_address() for number in NODES}
    monkeypatch.setenv("no_proxy", "*")
    (tmp_path / "backup").mkdir()

    with contextlib.ExitStack() as stack:
        own, *machines = (Machine(stack, tmp_path / str(number), hosts, number) for number in (0, *NODES))
        own.run(keys)

        for machine in machines:
            machine.install()
            for file in (own.root / "home/cairn-keys" / hosts[machine.number]).iterdir():
                shutil.copy(file, machine.root / "etc/cairn")
            machine.run(config)
            machine.run(start)

        first = machines[0]
        first.run(users)
        assert first.run(application) == "hello\n"
        check_the_application_is_confined(first.shell)

        report = first.run(checks)
        assert all(f"rack{number}" in report for number in NODES), report

        first.run(probe)
        assert "orders" in first.shell.run(first.mapped(
            'curl -sf --cacert /etc/cairn/ca.crt -u "admin:$(cat admin.password)" https://kafka1.example.com:9644/v1/topics'))
        check_scrapes(first, prometheus)
