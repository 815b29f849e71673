"""Runs the commands of README.md and of operations.md, recovery.md, balancer.md and security.md, as the pages have them.

Only addresses and directories are substituted. What is not run as written:
- README, `apt-get install make` and `make test`: one needs root and the other is what runs this file. `make fresh`
  runs both on a bare Debian 12.
- README, `make cluster` and `make stop`: the recipes' `build/cairn` commands run, without the installation and build.
- README, `docker compose`: it needs a Docker engine. `make compose-test` runs the same file.
- Operations, `systemctl`: the test starts and stops the node's process itself.
- Operations, the balancer's waits of a minute and of 15 minutes: the tests that need them lower its threshold.
A test fails if its page gets a block that it does not run.
"""
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import time
import urllib.request

import pytest
import yaml

from support.cluster import CAIRN, GUARD_S, ROOT, Node, free_port, own_address, wait_for
from support.power_failure import checkpointed, lose_end

sys.path.insert(0, os.path.join(ROOT, "tests/docs"))

import generate  # noqa: E402
import pages  # noqa: E402
import transcripts  # noqa: E402

RETRY_S = 60
RECORDS = [str(number) for number in range(100)]


class Terminal:
    """A shell in an empty directory, with the binary as `build/cairn`, and on the PATH under all of its names."""

    def __init__(self, directory):
        self.directory = directory
        (directory / "build").mkdir()
        listed = subprocess.check_output([CAIRN, "help", "all"], text=True)
        for name in {"cairn", *re.findall(r"\bkafka-[a-z2-]+", listed)}:
            (directory / "build" / name).symlink_to(CAIRN)
        self.environment = {**os.environ, "PATH": "%s/build:%s" % (directory, os.environ["PATH"])}

    def hide_kafka_commands(self):
        """Leaves only `cairn` on the PATH, as the packages do, even if this machine has Kafka's commands."""
        for link in (self.directory / "build").glob("kafka-*"):
            link.unlink()

        others = self.directory / "path"
        others.mkdir()
        for folder in filter(os.path.isdir, os.get_exec_path()):
            for name in os.listdir(folder):
                if not name.startswith("kafka-") and not (others / name).is_symlink():
                    (others / name).symlink_to(os.path.abspath(os.path.join(folder, name)))
        self.environment["PATH"] = "%s/build:%s" % (self.directory, others)

    def attempt(self, command):
        if command.startswith("export "):
            self.environment.update(word.split("=", 1) for word in command.split()[1:])
        return subprocess.run(["bash", "-o", "pipefail", "-c", command], cwd=self.directory, env=self.environment,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=GUARD_S)

    def run(self, command):
        done = self.attempt(command)
        assert done.returncode == 0, "%s\n%s%s" % (command, done.stdout, done.stderr)
        return done.stdout


@pytest.fixture
def terminal(tmp_path):
    return Terminal(tmp_path)


def test_generated_parts_are_up_to_date():
    stale = [page.name for page, text in generate.generated(CAIRN).items() if page.read_text() != text]
    assert not stale, "run tests/docs/generate.py build/cairn"


# ---- the README ----

def recipe(target):
    """The command by which a target of the Makefile runs the binary."""
    with open(os.path.join(ROOT, "Makefile")) as file:
        body = re.search(r"^%s:.*\n((?:\t.*\n)+)" % target, file.read(), re.M)[1]
    return re.search(r"build/cairn dev .*", body)[0].replace("$(PORT)", "9092")


def check_compose_command(block):
    """It names the file that `make compose-test` runs, and that file publishes the README's ports."""
    path = re.fullmatch(r"docker compose -f (\S+) up -d +# on Debian 12: docker-compose\n", block.text)[1]
    assert "--file %s " % path in (pages.ROOT / "deploy/compose-test.sh").read_text()

    first = yaml.safe_load((pages.ROOT / path).read_text())["services"]["cairn1"]
    assert "build" in first, "the README does not run `make image`"

    readme = (pages.ROOT / "README.md").read_text()
    named = {re.search(r"`127\.0\.0\.1:(\d+)`", readme)[1], *re.findall(r"http://127\.0\.0\.1:(\d+)", readme)}
    assert named == {mapping.split(":")[-2] for mapping in first["ports"]}


def test_readme(terminal):
    setup, session, compose = pages.blocks("README.md")
    check_compose_command(compose)
    assert [line.split("#")[0].strip() for line in pages.lines(setup)] == ["apt-get install make", "make cluster", "make test"]
    host = own_address()
    terminal.run("export CAIRN_BOOTSTRAP=%s:9092" % host)
    try:
        started = terminal.run("%s --host %s" % (recipe("cluster"), host))
        console = re.search(r"http://127\.0\.0\.1:\d+", (pages.ROOT / "README.md").read_text())[0].replace("127.0.0.1", host)
        assert console in started
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(console, timeout=GUARD_S) as response:
            assert response.headers.get_content_type() == "text/html"
        for command, shown in transcripts.steps(session):
            output = terminal.run(command.replace("127.0.0.1", host))
            assert transcripts.comparable(command, output) == transcripts.comparable(command, shown), command
    finally:
        terminal.run(recipe("stop"))


# ---- docs/secure/security.md ----

def test_tls_and_sasl_quickstart(terminal):
    block = pages.blocks("docs/secure/security.md")[0]
    ports = {port: str(free_port()) for port in ("9093", "9094", "9095")}

    def with_free_ports(text):
        return re.sub(r"(?<=localhost:)909[345]", lambda port: ports[port[0]], text)

    with contextlib.ExitStack() as cleanup:
        for line in pages.lines(block):
            command = with_free_ports(line.split(" #")[0].strip())
            if not command.endswith("&"):
                output = terminal.run(command)
                continue
            config = terminal.directory / "cairn-certs/server.properties"
            config.write_text(with_free_ports(config.read_text()))
            server = subprocess.Popen(["bash", "-c", "exec " + command[:-1]], cwd=terminal.directory, env=terminal.environment)
            cleanup.callback(server.wait)
            cleanup.callback(server.kill)
    assert "broker 1 at localhost:" + ports["9095"] in output


# ---- docs/operate/operations.md and recovery.md ----

PROCEDURES = ("docs/operate/operations.md", "docs/operate/recovery.md")


class Operator:
    """Follows sections of those pages on a cluster whose topic `orders` has RECORDS in partition 0."""

    def __init__(self, cluster, terminal):
        self.cluster, self.terminal = cluster, terminal
        terminal.hide_kafka_commands()
        self.blocks = [block for page in PROCEDURES for block in pages.blocks(page)]
        self.nodes = {**cluster.nodes, 4: Node(cluster, 4)}
        self.configure("balancer.enable=true", "balancer.disk.max.load=1")  # This machine's disk may be nearly full.
        cluster.create("orders", partitions=4)
        self.produce(RECORDS)
        self.follow("Operations")

    def configure(self, *configs):
        self.cluster.cairn("config", "set", *configs, "--all-brokers")

    def produce(self, records):
        self.cluster.cairn("produce", "orders", "--partition", 0, text="\n".join(records) + "\n")

    def records(self):
        self.cluster.wait_ready()
        self.cluster.wait_in_sync("orders")
        return self.cluster.cairn("consume", "orders", "--until-end").split()

    def voters(self):
        return {row["node"]: row["directory"] for row in wait_for(self.cluster.quorum, "a quorum") if row["role"] != "observer"}

    def brokers_with_replicas(self):
        return {broker for row in self.cluster.ask("topic", "describe") for broker in row["replicas"]}

    def substitute(self, text, node):
        text = re.sub(r"\bkafka([1-4])\b", lambda name: self.nodes[int(name[1])].host, text)
        text = text.replace("/mnt/backup", str(self.terminal.directory))
        if node:
            text = text.replace("/etc/cairn", node.directory)
            return text.replace("/var/lib/cairn", node.disks[0]).replace("$(hostname)", "kafka%d" % node.id)
        assert "/var/lib/cairn" not in text, "on which host? " + text
        return text

    def follow(self, heading):
        blocks = [block for block in self.blocks if block.heading == heading]
        assert blocks, heading
        for block in blocks:
            if block.language == "properties":
                node = self.nodes[int(re.match(r"# On kafka(\d)", block.text)[1])]
                os.makedirs(node.directory, exist_ok=True)
                with open(node.directory + "/server.properties", "a") as file:
                    file.write(self.substitute(block.text, node))
                continue
            hosts = [None]
            for line in pages.lines(block):
                if line == "# On each node":
                    hosts = list(self.cluster.nodes.values())
                elif line.startswith("# On kafka"):
                    hosts = [self.nodes[int(line[-1])]]
                else:
                    self.run_on(hosts, line)

    def run_on(self, hosts, line):
        if line == "systemctl stop cairn":
            running = [node for node in hosts if node.process.returncode is None]
            for node in running:
                node.process.terminate()
            for node in running:
                assert node.process.wait(GUARD_S) == 0, node.log()
        elif line == "systemctl start cairn":
            for node in hosts:
                self.cluster.nodes[node.id] = node.launch(node.command(node.directory + "/server.properties"))
        else:
            for node in hosts:
                self.run(self.substitute(line, node))

    def run(self, command):
        if command.startswith("cairn doctor"):  # It may have findings about this machine, such as a disk that is 90% full.
            done = self.terminal.attempt(command)
            assert done.returncode in (0, 1) and done.stdout, done.stderr
            return
        # An operator types more slowly than a test. These are rejected until the previous step has taken effect.
        end = time.monotonic() + RETRY_S
        while command.startswith(("cairn quorum", "cairn kafka-leader-election")) and time.monotonic() < end:
            if self.terminal.attempt(command).returncode == 0:
                return
            time.sleep(0.1)
        self.terminal.run(command)


@pytest.fixture
def operator(clusters, terminal):
    """Its files say nothing of replication, like those of the manual."""
    return Operator(clusters(default_replication_factor="", min_insync_replicas=""), terminal)


def test_every_section_of_operations_is_followed():
    with open(__file__) as file:
        followed = set(re.findall(r'\.follow\("(.*)"\)', file.read()))
    assert {block.heading for page in PROCEDURES for block in pages.blocks(page)} <= followed


def test_deletion_is_told_to_catch_up_with_the_clock(operator):
    began_ms = int(time.time()) * 1000
    operator.follow("Wrong clock")
    wait_for(lambda: int(operator.cluster.ask("config", "get", "clock.confirmed.ms", "--broker", 1)[0]["value"]) >= began_ms,
             "the config")


def test_operations_runs_without_the_links_to_cairn(terminal):
    terminal.hide_kafka_commands()
    assert terminal.attempt("kafka-topics --help").returncode == 127
    terminal.run("cairn version")
    for page in PROCEDURES:
        assert re.findall(r"(?<!cairn )(?<![\w-])kafka-[a-z-]+", (pages.ROOT / page).read_text()) == []


def wait_until_filled(operator):
    operator.configure("balancer.heal.broker.failure.threshold.ms=3000")
    wait_for(lambda: operator.brokers_with_replicas() == {1, 2, 3, 4}, "the balancer to fill broker 4")


def check_removed(operator):
    del operator.cluster.nodes[4]
    wait_for(lambda: operator.brokers_with_replicas() == {1, 2, 3}, "every broker to know of the moves")
    assert set(operator.voters()) == {1, 2, 3}
    wait_for(lambda: len(operator.cluster.ask("cluster", "describe")) == 3, "broker 4 to be unregistered")
    assert operator.records() == RECORDS


def test_add_and_remove_a_node(operator):
    operator.follow("Add a node")
    wait_until_filled(operator)
    assert set(operator.voters()) == {1, 2, 3, 4}
    operator.follow("Remove a node")
    check_removed(operator)


def test_a_lost_broker_is_repaired_and_then_removed(operator):
    operator.follow("Add a node")
    wait_until_filled(operator)
    operator.nodes[4].kill()
    wait_for(lambda: operator.brokers_with_replicas() == {1, 2, 3}, "the repair")
    operator.follow("A lost broker")
    check_removed(operator)


def test_rebalance_and_remove_a_lost_broker_with_the_balancer_off(operator):
    operator.configure("balancer.enable=false")
    operator.follow("Add a node")
    operator.follow("Rebalancing")
    assert operator.brokers_with_replicas() == {1, 2, 3, 4}
    operator.nodes[4].kill()
    operator.follow("A lost broker")
    check_removed(operator)


def test_change_a_replication_factor(operator):
    operator.follow("Change a replication factor")
    wait_for(lambda: {len(row["replicas"]) for row in operator.cluster.ask("topic", "describe", "orders")} == {2}, "two replicas")
    assert operator.records() == RECORDS


def test_the_commands_of_the_balancer_page(cluster, terminal):
    terminal.run("export CAIRN_BOOTSTRAP=" + cluster.bootstrap)
    for block in pages.blocks("docs/operate/balancer.md"):
        for line in pages.lines(block):
            terminal.run(line)


def test_the_balancer_page_names_all_configs_and_stalls():
    page, options, stalls = ((pages.ROOT / path).read_text()
                             for path in ("docs/operate/balancer.md", "common/options_balancer.c", "broker/core/balancer/stalls.c"))
    assert set(re.findall(r"`(balancer\.[a-z.]+)`", page)) == set(re.findall(r'name = "(balancer\.[a-z.]+)"', options))

    causes = re.findall(r"^\| `(\w+)` ", page.partition("\n## Stalls")[2], re.M)
    assert sorted(causes) == sorted(re.findall(r'\[STALL_\w+\] =\s+\{"(\w+)"', stalls))


def test_restart_and_replace_a_node(operator):
    before = operator.voters()
    operator.follow("Restart a node")
    operator.cluster.wait_in_sync("orders")
    operator.follow("Replace a node")
    operator.follow("Change a controller's address")
    after = operator.voters()
    assert set(after) == {1, 2, 3} and [node for node in after if after[node] != before[node]] == [3]
    assert operator.records() == RECORDS


def test_free_disk_space(operator):
    operator.follow("Full disk")
    assert operator.records() == RECORDS[10:]
    assert "10000000000" in json.dumps(operator.cluster.ask("config", "get", "retention.bytes", "--topic", "orders"))


def test_backup_and_restore(operator):
    backup, restore = (block for block in operator.blocks if block.heading == "Backup and restore")
    operator.blocks = [backup]
    operator.follow("Backup and restore")
    assert operator.records() == RECORDS
    operator.produce(["after the backup"])
    operator.cluster.cairn("topic", "delete", "orders")
    operator.blocks = [restore]
    operator.follow("Backup and restore")
    assert operator.records() == RECORDS


def test_confirm_a_recovery(operator):
    cluster = operator.cluster
    wait_for(lambda: all(checkpointed(node, "orders-0") for node in cluster.nodes.values()), "the checkpoints")
    for node in cluster.nodes.values():
        node.kill()
    for node in cluster.nodes.values():
        lose_end(node, "orders-0", 0)
    cluster.start()
    wait_for(lambda: "confirm-recovery" in cluster.run("doctor").stdout, "doctor to name the topic")
    cluster.wait_in_sync("orders")
    operator.follow("All replicas crashed")
    wait_for(lambda: "confirm-recovery" not in cluster.run("doctor").stdout, "the finding to go")


def test_unclean_election(operator):
    cluster = operator.cluster
    cluster.cairn("config", "set", "min.insync.replicas=1", "--topic", "orders")
    cluster.move("orders", 1, 2)
    wait_for(lambda: cluster.partition("orders")["replicas"] == [1, 2], "the reassignment")
    cluster.wait_in_sync("orders")
    assert cluster.nodes[1].stop() == 0
    operator.produce(["only on broker 2"])
    cluster.nodes[2].kill()
    cluster.nodes[1].start()
    wait_for(lambda: cluster.nodes[1].answers() and cluster.partition("orders")["leader"] < 0, "the partition to be offline")
    operator.follow("Partition without a leader")
    assert cluster.leader("orders").id == 1
    assert cluster.cairn("consume", "orders", "--partition", 0, "--until-end").split() == RECORDS


def test_lost_quorum(operator):
    cluster = operator.cluster
    for node in cluster.nodes[2], cluster.nodes[3]:
        node.kill()
        shutil.rmtree(node.disks[0])
        os.mkdir(node.disks[0])
    operator.follow("Lost quorum")
    operator.run_on([cluster.nodes[3]], "systemctl start cairn")
    operator.run("cairn quorum add 3@%s:9093" % cluster.nodes[3].host)
    assert operator.records() == RECORDS
    cluster.nodes[1].kill()  # The two rebuilt nodes are a majority, and have all records.
    wait_for(lambda: cluster.run("topic", "create", "new", "--replication-factor", 1).returncode == 0, "a controller")
    assert cluster.cairn("consume", "orders", "--until-end").split() == RECORDS


def test_rebuild_the_only_controller(clusters, terminal):
    cluster = clusters(start=False)
    controller, *brokers = cluster.nodes.values()
    cluster.settings["controller.quorum.voters"] = "1@%s:9093" % controller.host
    controller.start()
    for broker in brokers:
        broker.start(process_roles="broker", listeners="PLAINTEXT://" + broker.address)
    cluster.wait_ready()
    operator = Operator(cluster, terminal)
    wait_for(lambda: len({row["end"] for row in cluster.quorum()}) == 1, "the brokers to have all metadata")
    controller.kill()
    shutil.rmtree(controller.disks[0])
    operator.follow("Rebuild the only controller")
    assert operator.records() == RECORDS
    operator.produce(["afterwards"])
    assert operator.records() == RECORDS + ["afterwards"]
