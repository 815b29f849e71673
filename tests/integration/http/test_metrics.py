"""What Prometheus reads from all nodes adds up to what is there, under the names that boards for Kafka expect."""
import json
import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import confluent_kafka

from support.clients import kcat
from support.cluster import PATIENT, ROOT, wait_for
from support.metrics import parse, read, total

# Kafka's exporters do not keep to these rules of style, and their names are what boards look for.
TOLERATED = re.compile(r"(connection_count|_sum) .*(snake_case|_count|_sum)")


def test_numbers_add_up_over_all_nodes(clusters):
    cluster = clusters(**PATIENT)
    cluster.create("t", partitions=6)
    cluster.create("once", replicas=1)
    kcat(cluster, "-P", "-t", "t", text="x\n" * 300)
    cluster.cairn("consume", "t", "--group", 'g"\\', "--count", 100)

    def complete():
        """A broker that does not say in time where its partitions end is left out."""
        found = read(cluster)
        return found if total(found, "kafka_consumergroup_lag") == 200 else None

    samples = wait_for(complete, "all that is known of the group")
    assert total(samples, "kafka_brokers") == 3
    assert len(samples["kafka_broker_info"]) == 3
    assert total(samples, "kafka_topic_partitions", topic="t") == 6
    assert total(samples, "kafka_topic_partition_replicas", topic="t") == 18
    assert total(samples, "kafka_topic_partition_in_sync_replica", topic="t") == 18
    assert total(samples, "kafka_topic_partition_current_offset", topic="t") == 300
    assert total(samples, "kafka_log_log_logendoffset", topic="t") == 900
    assert total(samples, "kafka_server_brokertopicmetrics_messagesin_total", topic="t") == 300
    assert total(samples, "kafka_server_brokertopicmetrics_replicationbytesin_total", topic="t") == \
        total(samples, "kafka_server_brokertopicmetrics_replicationbytesout_total", topic="t") > 600
    assert samples["kafka_server_brokertopicmetrics_messagesin_total"][()] >= 300
    group = 'g\\"\\\\'
    assert total(samples, "kafka_consumergroup_current_offset", consumergroup=group, topic="t") == 100
    assert total(samples, "kafka_consumergroup_lag", consumergroup=group) == 200
    assert total(samples, "kafka_consumergroup_lag_sum", consumergroup=group, topic="t") == 200
    assert total(samples, "kafka_controller_kafkacontroller_activecontrollercount") == 1
    assert total(samples, "kafka_controller_kafkacontroller_activebrokercount") == 3
    assert total(samples, "kafka_server_raftmetrics_current_state", current_state="leader") == 1
    assert total(samples, "kafka_network_requestmetrics_requests_total", request="Produce") > 0
    assert total(samples, "kafka_network_requestmetrics_totaltimems_count", request="FetchFollower") > 0
    assert total(samples, "process_resident_memory_bytes") > 1 << 20

    # A broker dies: what it led has other leaders, or none, and still somebody tells of it.
    only = cluster.leader("once")
    only.kill()
    del cluster.nodes[only.id]

    def settled():
        found = read(cluster)
        return (total(found, "kafka_server_replicamanager_underreplicatedpartitions") >= 6
                and total(found, "kafka_controller_kafkacontroller_offlinepartitionscount") == 1
                and total(found, "kafka_brokers") == 2)

    wait_for(settled, "the metrics to tell of a dead broker")
    samples = read(cluster)  # A page is made in several turns: the partitions of that one may be from before the death.
    assert total(samples, "kafka_topic_partition_under_replicated_partition", topic="t") == 6
    assert samples["kafka_topic_partition_leader"][(("partition", "0"), ("topic", "once"))] == -1
    assert total(samples, "kafka_controller_kafkacontroller_fencedbrokercount") == 1
    assert total(samples, "kafka_server_replicamanager_isrshrinks_total") >= 6


def test_groups_of_any_name_and_levels_of_detail(clusters):
    cluster = clusters(nodes=1)
    node = cluster.nodes[1]
    cluster.create("t", partitions=3)
    kcat(cluster, "-P", "-t", "t", text="x\n" * 30)
    consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "Grüße\n} 1"})
    consumer.commit(offsets=[confluent_kafka.TopicPartition("t", 0, 1)], asynchronous=False)
    consumer.close()
    subprocess.run([*cluster.nodes[1].command("")[:1], b"consume", b"t", b"--group", b"\xff\xfe", b"--count", b"1",
                    b"--bootstrap-server", cluster.bootstrap.encode()], check=True, stdout=subprocess.DEVNULL)
    samples = wait_for(lambda: len(parse(node.get("/metrics"))["kafka_consumergroup_members"]) == 2
                       and parse(node.get("/metrics")), "both groups")
    assert total(samples, "kafka_consumergroup_current_offset_sum", consumergroup="Grüße\\n} 1") == 1
    assert total(samples, "kafka_consumergroup_current_offset_sum", consumergroup="\ufffd\ufffd") == 1
    if shutil.which("promtool"):
        said = subprocess.run(["promtool", "check", "metrics"], input=node.get("/metrics"), text=True,
                              capture_output=True).stderr
        assert not [line for line in said.splitlines() if not TOLERATED.search(line)], said

    def told():
        return len(parse(node.get("/metrics"))["kafka_log_log_size"])

    partitions = 3 + 50  # Those of the groups, too.
    assert told() == partitions
    cluster.cairn("config", "set", "metrics.partition.level=top:2", "--all-brokers")
    wait_for(lambda: told() == 2, "the two largest partitions alone")
    cluster.cairn("config", "set", "metrics.partition.level=false", "--all-brokers")
    wait_for(lambda: told() == 0, "no partitions")
    samples = parse(node.get("/metrics"))
    assert not samples["kafka_consumergroup_lag"] and samples["kafka_consumergroup_lag_sum"]
    assert total(samples, "kafka_server_brokertopicmetrics_messagesin_total", topic="t") == 30
    assert "not one of" in cluster.cairn("config", "set", "metrics.partition.level=top:many", "--all-brokers", status=1)


def test_lag_leaves_out_deleted_records(clusters, tmp_path):
    cluster = clusters(nodes=1)
    cluster.create("t")
    kcat(cluster, "-P", "-t", "t", text="x\n" * 300)
    cluster.cairn("consume", "t", "--group", "g", "--count", 100)
    (tmp_path / "offsets.json").write_text(json.dumps({"version": 1, "partitions": [{"topic": "t", "partition": 0, "offset": 250}]}))
    cluster.cairn("kafka-delete-records", "--offset-json-file", tmp_path / "offsets.json")

    wait_for(lambda: total(read(cluster), "kafka_consumergroup_lag_sum") == 50, "the lag of the records that are left")
    assert total(read(cluster), "kafka_consumergroup_current_offset") == 100


def test_the_board_asks_for_what_there_is(cluster):
    """And Prometheus, where it is installed, takes the configuration that is handed out."""
    cluster.create("t")
    kcat(cluster, "-P", "-t", "t", text="x\n")
    cluster.cairn("consume", "t", "--group", "g", "--count", 1)
    there = wait_for(lambda: (found := read(cluster))["kafka_consumergroup_lag_sum"] and found, "the lag")
    with open(os.path.join(ROOT, "deploy/grafana.json")) as file:
        asked = [target["expr"] for panel in json.load(file)["panels"] for target in panel["targets"]]
    names = {name for expression in asked for name in re.findall(r"(?:kafka|process)_\w+", expression)}
    assert len(names) > 10 and not [name for name in names if not there[name]]
    if shutil.which("promtool"):
        subprocess.run(["promtool", "check", "config", os.path.join(ROOT, "deploy/prometheus.yml")], check=True)


def test_those_who_ask_at_the_same_time_hear_each_thing_once(clusters):
    cluster = clusters(nodes=1)
    cluster.create("wide", partitions=600)
    with ThreadPoolExecutor(4) as pool:
        for text in pool.map(lambda _: cluster.nodes[1].get("/metrics"), range(12)):
            assert len(parse(text)["kafka_log_log_size"]) == 600


def test_offsets_of_any_size_add_up(clusters):
    cluster = clusters(nodes=1)
    cluster.create("t", partitions=2)
    consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "far"})
    consumer.commit(offsets=[confluent_kafka.TopicPartition("t", number, 2 ** 63 - 1) for number in range(2)], asynchronous=False)
    consumer.close()
    assert wait_for(lambda: total(read(cluster), "kafka_consumergroup_current_offset_sum"), "the group") == float(2 ** 63)
