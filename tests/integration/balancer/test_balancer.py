"""The balancer on running processes: with no command given, it repairs, fills a new broker and relieves disks."""
import itertools
import os
import pathlib
import threading
import time

import confluent_kafka
import pytest

from support.bad_disk import break_disk
from support.clients import Writer, check_complete, lines_of, metric
from support.cluster import CONTROLLER_PORT, GUARD_S, Node, wait_for
from support.disks import layer  # noqa: F401
from support.schemas import call
from support.txns import producer_of

MIB = 1 << 20
ON = {"balancer_enable": "true", "balancer_heal_broker_failure_threshold_ms": 1000, "balancer_disk_max_load": 1,
      "offsets_topic_num_partitions": 5, "transaction_state_log_num_partitions": 5, "log_segment_delete_delay_ms": 0}


def running(cluster):
    return [node for node in cluster.nodes.values() if node.process.poll() is None]


def status(cluster):
    def current():
        answer = call(running(cluster)[0], "describe_balancer", 0)
        return answer["is_current"] and answer

    return wait_for(current, "a current plan")


def configure(cluster, *settings, status=0):
    return cluster.cairn("config", "set", *settings, "--all-brokers", status=status)


def lasting_stalls(cluster):
    return [stall for stall in status(cluster)["stalls"] if not stall["is_temporary"]]


def brokers(cluster):
    return {row["broker_id"]: row for row in status(cluster)["brokers"]}


def is_whole_without(cluster, lost, factor=3):
    rows = call(running(cluster)[0], "metadata", 12, topics=None)["topics"]
    return all(len(row["replica_nodes"]) == len(row["isr_nodes"]) == factor and lost not in row["replica_nodes"]
               for topic in rows for row in topic["partitions"])


def add_broker(cluster, number, **settings):
    servers = ",".join(f"{node.host}:{CONTROLLER_PORT}" for node in cluster.nodes.values())
    node = cluster.nodes[number] = Node(cluster, number)
    node.start(process_roles="broker", listeners=f"PLAINTEXT://{node.address}", controller_listener_names="CONTROLLER",
               controller_quorum_voters="", controller_quorum_bootstrap_servers=servers, **settings)
    wait_for(lambda: not brokers(cluster).get(number, {"is_fenced": True})["is_fenced"], "the new broker")
    return node


def fill(cluster, topic, partition_count, kilobytes, record_kilobytes=10):
    writer = Writer(cluster, topic, batch_size=2000 * record_kilobytes)
    for number in range(kilobytes * partition_count // record_kilobytes):
        writer.write(b"%0*d" % (1000 * record_kilobytes, number), partition=number % partition_count)
    writer.finish()
    return writer


def with_small_disks(clusters, layer, sizes, **settings):  # noqa: F811
    """`sizes` has the MiB of each disk of each node."""
    cluster = clusters(nodes=len(sizes), start=False, environment=layer, disks=len(sizes[0]),
                       **{**ON, "balancer_disk_max_load": 0.85, **settings})
    for node, own in zip(cluster.nodes.values(), sizes, strict=True):
        os.makedirs(node.directory)
        for disk, size in zip(node.disks, own, strict=True):
            break_disk(disk, f"bounded {size}")
    return cluster.start()


class Transactions(threading.Thread):
    """Writes the next number to each topic in each transaction, and aborts every fifth."""

    def __init__(self, cluster, topics, partition_count):
        super().__init__()
        self.producer = producer_of(cluster, "load")
        self.topics, self.partition_count = topics, partition_count
        self.committed, self.error, self.enough = [], None, threading.Event()

    def end(self, how):
        while True:
            try:
                return how(GUARD_S)
            except confluent_kafka.KafkaException as error:
                if not error.args[0].retriable():
                    raise

    def run(self):
        try:
            for number in itertools.takewhile(lambda _: not self.enough.wait(0.01), itertools.count()):
                self.write(number)
        except confluent_kafka.KafkaException as error:
            self.error = error

    def write(self, number):
        self.producer.begin_transaction()
        for topic in self.topics:
            self.producer.produce(topic, b"%d" % number, key=b"%d" % number, partition=number % self.partition_count)

        if number % 5 == 4:
            self.producer.flush(GUARD_S)
            self.end(self.producer.abort_transaction)
            return
        try:
            self.end(self.producer.commit_transaction)
            self.committed.append(number)
        except confluent_kafka.KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
            self.end(self.producer.abort_transaction)

    def found_in(self, cluster, topic):
        keys = lines_of(cluster, topic, "%k", isolation_level="read_committed")
        return sorted(int(key) for key in keys if key.isdigit())


def fill_with_keys(cluster, topic, partition_count):
    writer = Writer(cluster, topic, batch_size=20000)
    for number in range(100 * partition_count):
        writer.write(b"." * 5000, key=b"fill-%d" % number, partition=number % partition_count)
    writer.finish()


def test_a_lost_broker_is_replaced_through_a_controller_failover_and_a_new_one_is_filled(clusters):
    cluster = clusters(nodes=5, start=False, **ON, balancer_throttle_bytes_per_second=500000, balancer_uneven_min_bytes=0,
                       remote_log_storage_system_enable="true", remote_log_upload_interval_ms=500)
    cluster.settings["remote.log.storage.url"] = f"file://{pathlib.Path(cluster.directory, 'store')}"
    cluster.start()
    topics, count = ["plain", "compacted", "tiered"], 20
    cluster.create("plain", partitions=count)
    cluster.create("compacted", partitions=count, cleanup_policy="compact", segment_bytes=100000)
    cluster.create("tiered", partitions=count, remote_storage_enable="true", local_retention_bytes=200000, segment_bytes=100000)
    for topic in topics:
        fill_with_keys(cluster, topic, count)

    load = Transactions(cluster, topics, count)
    load.start()
    try:
        wait_for(lambda: len(load.committed) > 20 or load.error, "transactions")
        lost = next(node for node in cluster.nodes.values() if node is not cluster.controller())
        lost.kill()
        wait_for(lambda: any(move["reason"] == "repair" for move in status(cluster)["moves"]), "the repair")

        controller = cluster.controller()
        controller.kill()
        assert not is_whole_without(cluster, lost.id)
        controller.start()
        wait_for(controller.answers, "the former controller")
        configure(cluster, "balancer.throttle.bytes.per.second=20000000")
        wait_for(lambda: is_whole_without(cluster, lost.id), "all partitions to regain their replicas")

        add_broker(cluster, 6)
        wait_for(lambda: brokers(cluster)[6]["replica_count"] and is_even(cluster, lost.id), "the brokers to be even")
    finally:
        load.enough.set()
        load.join()

    assert load.error is None
    wait_for(lambda: status(cluster)["state"] == "idle", "the moves to stop")
    assert is_whole_without(cluster, lost.id)
    assert brokers(cluster)[lost.id]["is_fenced"], "it stays registered"
    for topic in topics:
        wait_for(lambda topic=topic: len(load.found_in(cluster, topic)) >= len(load.committed), "the last commit")
        assert load.found_in(cluster, topic) == load.committed
        assert sum(key.startswith("fill") for key in lines_of(cluster, topic, "%k")) == 100 * count


def is_even(cluster, lost):
    answer = status(cluster)
    rows = [row for row in answer["brokers"] if row["broker_id"] != lost]
    return answer["state"] == "idle" and all(min(row[load] for row in rows) >= 0.9 * max(row[load] for row in rows)
                                             for load in ("replica_count", "bytes"))


def test_three_brokers_have_no_spare_until_a_fourth_joins(clusters):
    cluster = clusters(**{**ON, "balancer_enable": "", "confluent_balancer_enable": "true"})
    cluster.create("t", partitions=3)
    writer = fill(cluster, "t", 3, 100)
    cluster.nodes[3].kill()

    stall, = wait_for(lambda: lasting_stalls(cluster), "the stall")
    assert (stall["cause"], stall["broker_id"], stall["partition_count"]) == ("no_spare_broker", 3, 3)
    assert "Add or start a broker" in stall["remedy"]
    assert status(cluster)["state"] == "stalled"

    add_broker(cluster, 4)
    wait_for(lambda: is_whole_without(cluster, 3), "the repair")
    check_complete(cluster, "t", writer, 3)


def test_with_the_balancer_off_nothing_moves_and_no_level_is_raised(clusters):
    cluster = clusters(nodes=4, balancer_heal_broker_failure_threshold_ms=0)
    cluster.place("t", "1:2:4")
    cluster.nodes[4].kill()
    wait_for(lambda: brokers(cluster)[4]["is_fenced"], "the fencing")

    assert (status(cluster)["state"], cluster.partition("t")["replicas"]) == ("off", [1, 2, 4])
    assert "FinalizedVersionLevel: 6" not in cluster.cairn("kafka-features", "describe")
    assert "whole cluster" in cluster.cairn("config", "set", "balancer.enable=true", "--broker", 1, status=1)
    assert "outside the range" in configure(cluster, "balancer.throttle.bytes.per.second=0", status=1)

    configure(cluster, "balancer.enable=true", "balancer.disk.max.load=1")
    wait_for(lambda: cluster.partition("t")["replicas"] == [1, 2, 3], "the repair")


def test_a_repair_is_throttled_without_configs_and_is_taken_back_when_the_broker_returns(clusters):
    rate = 100000
    cluster = clusters(nodes=4, **ON, balancer_throttle_bytes_per_second=rate, balancer_exclude_topic_names="t")
    cluster.place("t", "2:4:1")
    writer = fill(cluster, "t", 1, 10000)
    begun = time.monotonic()
    cluster.nodes[4].kill()

    move, = wait_for(lambda: [one for one in status(cluster)["moves"] if 0 < one["bytes_left"] < one["bytes"]], "progress")
    assert (move["reason"], move["adding"], move["removing"]) == ("repair", [3], [4])
    assert move["bytes"] - move["bytes_left"] <= rate * (time.monotonic() - begun) + 64000
    assert not [row for row in cluster.ask("config", "list", "--topic", "t") if "throttled" in row["name"]]

    cluster.nodes[4].start()
    wait_for(lambda: cluster.partition("t")["replicas"] == [2, 4, 1], "the former replicas")
    check_complete(cluster, "t", writer)


def test_the_replicas_of_a_failed_disk_are_replaced(clusters, layer):  # noqa: F811
    cluster = clusters(nodes=4, disks=2, environment=layer, **ON, balancer_exclude_topic_prefixes="t")
    cluster.place("t", ",".join(["4:1:2"] * 4))
    writer = fill(cluster, "t", 4, 100)
    failed = cluster.nodes[4].disks[1]
    on_it = sorted(int(path.name[2:]) for path in pathlib.Path(failed).glob("t-*"))
    assert len(on_it) == 2

    break_disk(failed, "eio")
    for partition in range(4):
        writer.write(b"last", partition=partition)
    expected = [[3, 1, 2] if partition in on_it else [4, 1, 2] for partition in range(4)]
    wait_for(lambda: [row["replicas"] for row in cluster.ask("topic", "describe", "t")] == expected, "the repair")
    check_complete(cluster, "t", writer, 4)


@pytest.mark.parametrize("kilobytes", [5900, 7000], ids=["above the limit", "rejecting writes"])
def test_a_disk_is_relieved_to_five_points_below_the_limit(clusters, layer, kilobytes):  # noqa: F811
    cluster = with_small_disks(clusters, layer, [[400], [400], [64], [400]], balancer_enable="false")
    cluster.place("t", ",".join(["1:2:3"] * 10))
    cluster.place("tiny", "1:2:3,1:2:3")
    writer = fill(cluster, "t", 10, kilobytes, 500)
    fill(cluster, "tiny", 2, 10)
    assert metric(cluster.nodes[3], "cairn_log_full_directories") == (kilobytes == 7000)
    wait_for(lambda: brokers(cluster)[3]["disk_percent"] >= 85, "the report")

    configure(cluster, "balancer.enable=true", "balancer.heal.broker.failure.threshold.ms=900000")
    wait_for(lambda: brokers(cluster)[3]["disk_percent"] <= 80 and is_whole_without(cluster, None), "the relief")
    wait_for(lambda: status(cluster)["state"] == "idle", "the moves to stop")
    assert brokers(cluster)[3]["disk_percent"] >= 65, "no more has moved than was needed"
    assert all(3 in row["replicas"] for row in cluster.ask("topic", "describe", "tiny"))
    check_complete(cluster, "t", writer, 10)


def test_a_repair_uses_each_disk_up_to_the_limit_and_says_why_it_stops(clusters, layer):  # noqa: F811
    cluster = with_small_disks(clusters, layer, [[400, 401], [400, 401], [400, 401], [24, 48]], balancer_exclude_topic_names="t")
    cluster.place("t", ",".join(["1:2:3"] * 16))
    writer = fill(cluster, "t", 16, 5000, 500)
    wait_for(lambda: all(brokers(cluster)[number]["disk_percent"] >= 10 for number in (1, 2)), "reports of the full disks")
    wait_for(lambda: brokers(cluster)[1]["bytes"] >= 16 * 5000000, "the final sizes")
    cluster.nodes[3].kill()

    # Below 85 % the disks have room for 4 and 8 replicas.
    wait_for(lambda: brokers(cluster)[4]["replica_count"] == 12 and not status(cluster)["moves"], "all that fits")
    wait_for(lambda: brokers(cluster)[4]["disk_percent"] >= 80, "the report")
    assert [stall["cause"] for stall in lasting_stalls(cluster)] == ["no_disk_space"]
    assert brokers(cluster)[4]["disk_percent"] < 85
    assert [len(list(pathlib.Path(disk).glob("t-*"))) for disk in cluster.nodes[4].disks] == [4, 8]
    check_complete(cluster, "t", writer, 16)


def test_a_move_leaves_a_disk_that_has_filled_up_meanwhile(clusters, layer):  # noqa: F811
    cluster = with_small_disks(clusters, layer, [[400], [400], [400], [64], [400]], balancer_throttle_bytes_per_second=100000,
                               balancer_exclude_topic_names="t")
    cluster.cairn("config", "set", "cordoned.log.dirs=*", "--broker", 5)
    cluster.place("t", "1:2:3")
    writer = fill(cluster, "t", 1, 20000, 500)
    cluster.nodes[3].kill()
    wait_for(lambda: [move["adding"] for move in status(cluster)["moves"]] == [[4]], "the repair")

    cluster.cairn("config", "unset", "cordoned.log.dirs", "--broker", 5)
    pathlib.Path(cluster.nodes[4].disks[0], "foreign").write_bytes(b"." * 40 * MIB)
    wait_for(lambda: [move["adding"] for move in status(cluster)["moves"]] == [[5]], "another target")

    configure(cluster, "balancer.throttle.bytes.per.second=100000000")
    wait_for(lambda: cluster.partition("t")["replicas"] == [1, 2, 5], "the end of the repair")
    check_complete(cluster, "t", writer)
