"""`cairn dev --demo`: sample topics, traffic and groups that last as long as the cluster."""
import fcntl
import json
import os
import pathlib
import signal
import socket
import statistics
import subprocess
import urllib.request

import pytest

from support.cluster import CAIRN, GUARD_S, own_address, wait_for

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
    assert demo.total("demo-analytics", "lag") >= 40

    for topic, key in ("demo-orders", "customer"), ("demo-payments", "order"), ("demo-stock", "product"):
        records = [json.loads(line) for line in demo.client("consume", topic, "--until-end", "-o", "json").splitlines()]
        assert len(records) >= 8
        assert all(json.loads(one["value"])[key] == one["key"] for one in records if one["value"])

    for topic in "demo-orders", "demo-payments", "demo-stock", "demo-shipments", "__consumer_offsets":
        configs = {row["name"]: row["value"] for row in demo.ask("config", "list", "--topic", topic)}
        assert int(configs["segment.bytes"]) <= 4 << 20
        assert configs["cleanup.policy"] == "compact" or 0 < int(configs["retention.bytes"]) <= 4 << 20

    demo.await_traffic()
    refused = run("dev", "--stop", "--demo", "--dir", demo.directory)
    assert refused.returncode == 2 and "leave out --demo" in refused.stderr and demo.is_running()
    assert demo.dev("--stop") == "Stopped 1 node.\n" and not demo.is_running()


def shipments(demo):
    return [json.loads(line) for line in demo.client("consume", "demo-shipments", "--decode", "--until-end", "-o", "json").splitlines()]


def test_its_shipments_have_a_schema_also_after_the_user_has_added_a_version(demo):
    demo.start("--nodes", 1)
    first = shipments(demo)
    assert len(first) >= 20 and all(one["value_decoded"]["order"] == one["key"] for one in first)

    other = {"type": "record", "name": "demo.Shipment", "fields": [{"name": "city", "type": "string"}]}
    request = urllib.request.Request("http://%s:9644/v1/subjects/demo-shipments-value/versions" % demo.host,
                                     json.dumps({"schema": json.dumps(other)}).encode(), {"Content-Type": "application/json"})
    urllib.request.urlopen(request, timeout=GUARD_S).close()

    demo.start("--nodes", 1)
    count = len(shipments(demo))
    wait_for(lambda: len(shipments(demo)) > count, "more shipments")
    assert {one["value_schema_id"] for one in shipments(demo)} == {first[0]["value_schema_id"]}


def test_it_runs_without_a_schema_registry(demo):
    url = json.loads(demo.dev("--nodes", 1, "--detach", "-o", "json"))[0]["schema_registry"]
    demo.dev("--stop")
    with socket.create_server((demo.host, int(url.rsplit(":", 1)[1]))):
        demo.start("--nodes", 1)

    topics = demo.client("topic", "list")
    assert "demo-orders" in topics and "demo-shipments" not in topics
    assert "leaves out demo-shipments" in (demo.directory / "demo/log").read_text()


def test_its_start_does_not_flatten_the_charts_and_the_lag_grows(demo):
    def busy_samples():
        with urllib.request.urlopen("http://%s:9644/v1/overview" % demo.host, timeout=GUARD_S) as response:
            return [sample for sample in json.load(response)["history"] if sample["recordsInPerSec"]]

    demo.start("--nodes", 1)
    wait_for(lambda: len(busy_samples()) >= 6, "the charts to fill")
    samples = busy_samples()
    for series in "recordsInPerSec", "bytesInPerSec", "bytesOutPerSec":
        values = [sample[series] for sample in samples]
        assert max(values) < 5 * statistics.median(values), values

    for lag in range(80, 6 * 80 + 1, 80):
        wait_for(lambda lag=lag: demo.total("demo-analytics", "lag") >= lag, "the lag to grow to %d" % lag)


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
