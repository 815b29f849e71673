"""`cairn dev --demo`: sample topics, traffic and groups that last as long as the cluster."""
import fcntl
import json
import os
import pathlib
import signal
import subprocess

import pytest

from cluster import CAIRN, GUARD_S, own_address, wait_for

pytestmark = pytest.mark.usefixtures("dev_loops")


def run(*words):
    return subprocess.run([CAIRN, *map(str, words)], capture_output=True, text=True, timeout=GUARD_S, check=False)


class Demo:
    def __init__(self, directory):
        self.directory, self.host = directory, own_address()

    def dev(self, *options):
        done = run("dev", "--dir", self.directory, "--host", self.host, *options)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def start(self, *options):
        """Returns the process ids of the nodes."""
        return [node["pid"] for node in json.loads(self.dev("--demo", "--detach", "-o", "json", *options))]

    def client(self, *words):
        return run(*words, "--bootstrap-server", ",".join("%s:%d" % (self.host, port) for port in (9092, 9093, 9094))).stdout

    def ask(self, *words):
        return json.loads(self.client(*words, "-o", "json") or "[]")

    def total(self, group, column):
        return sum(row[column] or 0 for row in self.ask("group", "describe", group))

    def await_traffic(self):
        """Both groups commit past the records that exist now."""
        end = wait_for(lambda: sum(row["latest"] for row in self.ask("topic", "offsets", "demo-orders")), "the end offsets")
        behind = self.total("demo-analytics", "committed")
        wait_for(lambda: self.total("demo-billing", "committed") > end, "the healthy group")
        wait_for(lambda: self.total("demo-analytics", "committed") > behind, "the lagging group")

    def supervisor(self):
        return int((self.directory / "demo/lock").read_text())

    def is_running(self):
        with (self.directory / "demo/lock").open() as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                return True
        return False


@pytest.fixture
def demo(tmp_path):
    yield Demo(tmp_path)
    run("dev", "--stop", "--dir", tmp_path)


def test_it_has_records_and_groups_at_once_and_stops_with_the_cluster(demo):
    assert "group describe demo-analytics" in demo.dev("--demo", "--detach", "--nodes", 1, "--tiered")
    assert demo.total("demo-analytics", "lag") >= 6 * 80

    for topic, key in ("demo-orders", "customer"), ("demo-payments", "order"), ("demo-stock", "product"):
        records = [json.loads(line) for line in demo.client("consume", topic, "--until-end", "-o", "json").splitlines()]
        assert len(records) > 100
        assert all(json.loads(one["value"])[key] == one["key"] for one in records if one["value"])

    for topic in "demo-orders", "demo-payments", "demo-stock", "__consumer_offsets":
        configs = {row["name"]: row["value"] for row in demo.ask("config", "list", "--topic", topic)}
        assert int(configs["segment.bytes"]) <= 4 << 20
        assert configs["cleanup.policy"] == "compact" or 0 < int(configs["retention.bytes"]) <= 4 << 20

    demo.await_traffic()
    refused = run("dev", "--stop", "--demo", "--dir", demo.directory)
    assert refused.returncode == 2 and "leave out --demo" in refused.stderr and demo.is_running()
    assert demo.dev("--stop") == "Stopped 1 node.\n" and not demo.is_running()


def test_another_start_replaces_the_demo_and_continues_its_orders(demo):
    demo.start("--nodes", 1)
    first = demo.supervisor()
    node, = demo.start("--nodes", 1)
    assert demo.supervisor() != first

    os.kill(node, signal.SIGKILL)
    wait_for(lambda: not demo.is_running(), "the demo to notice that the cluster is gone")
    demo.start("--nodes", 1)
    demo.await_traffic()
    orders = [json.loads(line)["order"] for line in demo.client("consume", "demo-orders", "--until-end").splitlines()]
    assert len(orders) == len(set(orders))


def test_it_survives_a_drill_a_killed_broker_and_the_loss_of_its_own_processes(demo):
    demo.start()
    drill = run("drill", "kill-leader", "kill-controller", "--dir", demo.directory)
    assert drill.returncode == 0, drill.stderr
    demo.await_traffic()

    os.kill(json.loads(demo.dev("--detach", "-o", "json"))[0]["pid"], signal.SIGKILL)
    demo.await_traffic()

    workers = pathlib.Path("/proc/{0}/task/{0}/children".format(demo.supervisor())).read_text().split()
    assert len(workers) == 4
    for worker in workers:
        os.kill(int(worker), signal.SIGKILL)
    demo.await_traffic()


def test_it_stops_with_a_cluster_in_the_foreground(demo):
    with subprocess.Popen([CAIRN, "dev", "--demo", "--nodes", "1", "--dir", demo.directory, "--host", demo.host],
                          stdout=subprocess.PIPE, text=True) as process:
        try:
            assert any("Ctrl-C" in line for line in process.stdout) and demo.is_running()
        finally:
            process.terminate()
        assert process.wait(GUARD_S) == 0 and not demo.is_running()


def test_a_demo_that_cannot_start_says_why_and_leaves_no_nodes(demo):
    (demo.directory / "demo").write_text("no directory")
    done = run("dev", "--demo", "--detach", "--nodes", 1, "--dir", demo.directory, "--host", demo.host)
    assert done.returncode == 1 and "demo/lock: Not a directory" in done.stderr
    assert demo.dev("--stop") == "Nothing was running.\n"
