"""deploy/prometheus.yml and the rule files in a real Prometheus that scrapes three nodes.

With STRIMZI_BOARDS=DIR, a directory with strimzi-kafka.json and strimzi-kraft.json, it also runs the boards' queries.
"""
import json
import os
import pathlib
import re
import subprocess
import urllib.parse
import urllib.request

import pytest
import yaml
from support.cluster import ADMIN_PORT, CAIRN, GUARD_S, PATIENT, ROOT, Cluster, free_port, wait_for
from support.registry_tools import RegistryCluster
from support.share_client import ShareConsumer, dead_letters, set_group

DEPLOY = pathlib.Path(ROOT, "deploy")
PACKAGE = pathlib.Path(ROOT, "build/prometheus")
# Released names that break Prometheus's naming rules. Boards depend on them. Add none.
RELEASED_NAMES = {
    "kafka_consumergroup_current_offset_sum", "kafka_consumergroup_lag_sum", "kafka_server_certificate_days",
    "kafka_server_client_metrics_instance_count", "kafka_server_socket_server_metrics_connection_count",
}
JVM_PANELS = ["JVM Memory Used", "JVM GC Time", "JVM GC Count", "JVM Thread Count"]
BOARD_VARIABLES = {"kubernetes_namespace": "default", "strimzi_cluster_name": "cairn", "kafka_broker": ".*",
                   "kraft_node": ".*", "kafka_topic": ".+", "kafka_partition": ".*"}


def tool(name):
    """From Debian's package, which is only unpacked: installing it would start a service."""
    if not (PACKAGE / "usr/bin" / name).exists():
        PACKAGE.mkdir(parents=True, exist_ok=True)
        subprocess.run("{ apt-get download prometheus || { apt-get update && apt-get download prometheus; }; }"
                       " && dpkg -x prometheus_*.deb .", shell=True, cwd=PACKAGE, check=True)
    return PACKAGE / "usr/bin" / name


def alert_rules():
    return [rule for group in yaml.safe_load((DEPLOY / "alerts.yml").read_text())["groups"] for rule in group["rules"]]


def reject_a_record(cluster):
    cluster.cairn("kafka-features", "upgrade", "--feature", "share.version=2")
    cluster.create("dlq.workers", errors_deadletterqueue_group_enable="true")
    cluster.create("jobs")
    cluster.cairn("produce", "jobs", text="x\n")
    set_group(cluster, "workers", share_auto_offset_reset="earliest", errors_deadletterqueue_topic_name="dlq.workers")

    consumer = ShareConsumer(cluster, "jobs", group="workers")
    consumer.reject(1)
    dead_letters(cluster, "dlq.workers", 1)
    consumer.close()


def schedule_a_record(cluster):
    cluster.create("reminders")
    cluster.cairn("produce", "reminders", "--timestamp", "+50m", text="later\n")
    cluster.cairn("produce", "reminders", text="now\n")
    set_group(cluster, "reminders", share_auto_offset_reset="earliest", share_delivery_delay_ms=0)

    consumer = ShareConsumer(cluster, "reminders", group="reminders")
    consumer.reject(1)
    consumer.close()


@pytest.fixture(scope="module")
def busy_cluster(tmp_path_factory):
    """Has a topic, a consumer group, a dead letter, a waiting record, a table, a schema, a mirror, a remote store, racks, a quota, TLS and an audit log, so that their metrics exist."""
    certs = tmp_path_factory.mktemp("certs")
    subprocess.run([CAIRN, "certs", "dev", "--dir", certs], check=True, capture_output=True)
    cluster = RegistryCluster(
        ssl_keystore_type="PEM", ssl_keystore_location=certs / "server.pem", audit_log_enable="true", **PATIENT,
        remote_log_storage_system_enable="true", remote_log_storage_url=f"file://{tmp_path_factory.mktemp('store')}",
        iceberg_url=f"file://{tmp_path_factory.mktemp('tables')}")
    source = Cluster(nodes=1)
    try:
        for node in cluster.nodes.values():
            node.start(listeners=f"PLAINTEXT://{node.address},CONTROLLER://{node.host}:9093,SSL://{node.host}:9094",
                       broker_rack=f"rack-{node.id}")
        cluster.wait_ready()
        cluster.cairn("kafka-configs", "--alter", "--entity-type", "users", "--entity-default", "--add-config", "producer_byte_rate=1000000000")
        cluster.create("t", partitions=3, iceberg_enable="true")
        cluster.cairn("produce", "t", text="x\n" * 100)
        cluster.cairn("consume", "t", "--group", "g", "--count", 10)
        cluster.registry.wait_ready().register("t-value", '"long"')
        reject_a_record(cluster)
        schedule_a_record(cluster)
        source.start().create("mirrored")
        cluster.cairn("mirror", "create", "m", "--source", source.bootstrap, "--wait", GUARD_S)
        yield cluster
    finally:
        cluster.close()
        source.close()


def local_config(cluster):
    """The shipped file, faster, and with last rules that send the scrapes of cairnN to this test's node N."""
    config = yaml.safe_load((DEPLOY / "prometheus.yml").read_text())
    config["global"] = {"scrape_interval": "1s", "evaluation_interval": "1s"}
    config["rule_files"] = [str(DEPLOY / name) for name in config.get("rule_files", [])]
    config["scrape_configs"][0]["relabel_configs"] += [
        {"source_labels": ["__address__"], "regex": f"cairn{node.id}:.*", "target_label": "__address__",
         "replacement": f"{node.host}:{ADMIN_PORT}"} for node in cluster.nodes.values()]
    return config


@pytest.fixture(scope="module")
def query(busy_cluster, tmp_path_factory):
    directory, address = tmp_path_factory.mktemp("prometheus"), f"127.0.0.1:{free_port()}"
    (directory / "prometheus.yml").write_text(yaml.safe_dump(local_config(busy_cluster)))
    server = subprocess.Popen([tool("prometheus"), f"--web.listen-address={address}", f"--config.file={directory}/prometheus.yml",
                               f"--storage.tsdb.path={directory}/data", "--log.level=warn"])
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def run(expression):
        with opener.open(f"http://{address}/api/v1/query?" + urllib.parse.urlencode({"query": expression}), timeout=GUARD_S) as response:
            return json.load(response)["data"]["result"]

    def has_scraped():
        assert server.poll() is None
        try:
            return len(run("sum_over_time(up[5m]) >= 5")) == 3 and run("kafka_consumergroup_lag_sum")
        except OSError:
            return False

    try:
        wait_for(has_scraped, "five scrapes of each node")
        yield run
    finally:
        server.kill()
        server.wait()


def test_promtool_accepts_the_config_and_the_rule_tests():
    tests = pathlib.Path(__file__).with_name("alerts_test.yml")
    subprocess.run([tool("promtool"), "check", "config", DEPLOY / "prometheus.yml"], check=True)
    subprocess.run([tool("promtool"), "test", "rules", tests], check=True)
    fired = {case["alertname"] for test in yaml.safe_load(tests.read_text())["tests"] for case in test["alert_rule_test"]
             if case["exp_alerts"]}
    assert fired == {rule["alert"] for rule in alert_rules()}


def test_promtool_objects_only_to_released_names(busy_cluster, query):
    objections = set()
    for node in busy_cluster.nodes.values():
        done = subprocess.run([tool("promtool"), "check", "metrics"], input=node.get("/metrics"), capture_output=True, text=True, check=False)
        objections |= {line.split()[0] for line in (done.stdout + done.stderr).splitlines()}
    assert objections == RELEASED_NAMES


def test_alerts_use_series_that_exist_and_a_healthy_cluster_raises_none(query):
    for rule in alert_rules():
        selectors = re.findall(r"\w+\{[^}]*\}", rule["expr"])
        assert selectors and all(query(selector) for selector in selectors), rule["alert"]
    assert not query('ALERTS{alertname!="CairnDiskAlmostFull"}')  # That one depends on the machine.


def test_the_docs_name_every_alert_and_only_metrics_that_exist(query):
    page = pathlib.Path(ROOT, "docs/operate/monitoring.md").read_text()
    assert set(re.findall(r"`(Cairn[A-Z]\w+)`", page)) == {rule["alert"] for rule in alert_rules()}
    for name in re.findall(r"`((?:kafka|cairn|process)_[\w*]+)[`{]", page):
        assert query('count({__name__=~"%s"})' % name.replace("*", ".*")), name


def test_cairns_board_has_data(query):
    for panel in json.loads((DEPLOY / "grafana.json").read_text())["panels"]:
        assert all(query(target["expr"]) for target in panel["targets"]), panel["title"]


def test_series_have_the_labels_that_strimzis_boards_select_by(query):
    labels = 'namespace="default", strimzi_io_cluster="cairn", strimzi_io_name="cairn-kafka", container="kafka"'
    for selector, label, prefix in ((f"kafka_server_raftmetrics_fetch_records_rate{{{labels}}}", "kubernetes_pod_name", ""),
                                    (f"container_memory_usage_bytes{{{labels}}}", "pod", ""),
                                    (f"container_cpu_usage_seconds_total{{{labels}}}", "pod", ""),
                                    ('kubelet_volume_stats_available_bytes{namespace="default"}', "persistentvolumeclaim", "data-")):
        assert sorted(series["metric"][label] for series in query(selector)) == [f"{prefix}cairn-{n}" for n in (1, 2, 3)]


@pytest.mark.skipif("STRIMZI_BOARDS" not in os.environ, reason="set STRIMZI_BOARDS to a directory with Strimzi's boards")
@pytest.mark.parametrize("board", ["strimzi-kafka.json", "strimzi-kraft.json"])
def test_only_the_jvm_panels_of_strimzis_boards_are_empty(query, board):
    top = json.loads(pathlib.Path(os.environ["STRIMZI_BOARDS"], board).read_text())["panels"]
    panels = [panel for row in top for panel in (row, *row.get("panels", [])) if panel["type"] != "row"]
    empty = [panel["title"] for panel in panels
             if not all(query(re.sub(r"\$(\w+)", lambda match: BOARD_VARIABLES[match[1]], target["expr"])) for target in panel["targets"])]
    print(f"{board}: {len(panels) - len(empty)} of {len(panels)} panels have data; empty: {', '.join(empty)}")
    assert empty == JVM_PANELS
