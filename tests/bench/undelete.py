"""make bench W=undelete: the time of an undelete of 100 partitions, with some data and with ten times as much.

Three brokers, replication factor 3, records of 1 KiB. The time runs from the request until each partition has served a
fetch of its last record.

    PAIRS=9          how often each size is measured, in alternating order; figures are medians
    MEGABYTES=100    the smaller size
"""
import contextlib
import os
import statistics
import time

from intervals import judge
from support.clients import Writer
from support.cluster import GUARD_S, Cluster, wait_for
from support.schemas import call
from support.undeleting import directories
from workloads import QUEUE, check_stored, load

PARTITIONS, RECORD_BYTES, UNDELETE = 100, 1024, 0
SECONDS_MAX, RATIO_MAX = 2, 1.25  # The ratio leaves room for noise; a cost that grows with the data would approach 10.
SETTINGS = {"auto.create.topics.enable": "false", "auto.leader.rebalance.enable": "false"}


def fill(cluster: Cluster, topic: str, records: int) -> dict[int, int]:
    """Returns the offset of each partition's last record."""
    cluster.create(topic, PARTITIONS)
    load("produce", cluster, topic, records, RECORD_BYTES, 0, acks="all", linger_ms=5, enable_idempotence="true",
         sticky_partitioning_linger_ms=0, **QUEUE)
    check_stored(cluster, topic, records + 1)

    # A batch of its own, so that the fetches return as many bytes with both sizes.
    writer = Writer(cluster, topic)
    for partition in range(PARTITIONS):
        writer.write(b"last", partition=partition)
    return {partition: offset for partition, offset, _ in writer.finish()}


def wait_for_fetches(cluster: Cluster, topic: str, last: dict[int, int]) -> None:
    """Every broker is asked for all partitions that are left, since only their leaders respond with records."""
    left, deadline = dict(last), time.monotonic() + GUARD_S
    while left:
        assert time.monotonic() < deadline, f"partitions {sorted(left)} serve no fetch"
        for node in cluster.nodes.values():
            partitions = [{"partition": partition, "fetch_offset": offset, "partition_max_bytes": 1 << 20} for partition, offset in left.items()]
            response = call(node, "fetch", 4, replica_id=-1, max_bytes=1 << 30, topics=[{"topic": topic, "partitions": partitions}])
            for result in (result for fetched in response["topics"] for result in fetched["partitions"]):
                if not result["error_code"] and result["records"]:
                    del left[result["partition_index"]]


def undelete_seconds(cluster: Cluster, topic: str, last: dict[int, int]) -> float:
    cluster.cairn("topic", "delete", topic)
    for node in cluster.nodes.values():
        wait_for(lambda node=node: len(directories(node, topic + "+")) == PARTITIONS, f"node {node.id} to apply the deletion")
    os.sync()

    begin = time.monotonic()
    response = call(cluster.nodes[1], "alter_deleted_topic", 0, action=UNDELETE, name=topic, new_name=None)
    assert not response["error_code"], response
    wait_for_fetches(cluster, topic, last)
    return time.monotonic() - begin


def main() -> None:
    megabytes = float(os.environ.get("MEGABYTES") or 100)
    sizes = {"small": megabytes, "large": 10 * megabytes}
    runs: dict[str, list[float]] = {topic: [] for topic in sizes}

    with contextlib.closing(Cluster(3, **SETTINGS)) as cluster:
        cluster.start()
        last = {topic: fill(cluster, topic, int(size * 1e6 / RECORD_BYTES)) for topic, size in sizes.items()}
        for pair in range(int(os.environ.get("PAIRS") or 9)):
            for topic in sorted(sizes, reverse=pair % 2 == 0):
                runs[topic].append(undelete_seconds(cluster, topic, last[topic]))

    print(f"undelete of {PARTITIONS} partitions")
    for topic, size in sizes.items():
        print(f"{'':9}{size:g} MB: " + ", ".join(f"{seconds * 1000:.0f}" for seconds in runs[topic]) + " ms")
    judge("seconds with the larger size", statistics.median(runs["large"]), most=SECONDS_MAX)
    judge("10 times the data, times as long", statistics.median(runs["large"]) / statistics.median(runs["small"]), most=RATIO_MAX)
