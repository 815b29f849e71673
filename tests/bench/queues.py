"""make bench W=queues: back-off and delayed delivery, with the share consumers of Java, franz-go and confluent-kafka.

Three brokers with 4 loops, one partition with replication factor 3, records of 100 bytes, and one worker for each client.

    ROWS=outage,rate    only these rows, of: outage, rate, lateness, kills
    PAIRS=3             how often each rate is measured, in alternating order; figures are medians
    KILLS=100
"""
import contextlib
import os
import random
import statistics
import time
from collections.abc import Iterable, Iterator

from intervals import judge
from queue_workers import CLIENTS, Worker
from support.clients import Writer
from support.cluster import Cluster, wait_for
from support.share_client import set_group

BACKOFF_MS, OUTAGE_MS, TEN_MINUTES_MS = 1000, 60_000, 600_000
SETTINGS = {"num.io.threads": 4, "offsets.topic.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1}


def now_ms() -> int:
    return int(time.time() * 1000)


def write(cluster: Cluster, topic: str, records: Iterable[tuple[bytes, int]], **settings: object) -> None:
    """Each record is its first letter, and how far ahead its timestamp is."""
    writer = Writer(cluster, topic, **{"linger_ms": 20, "batch_size": 16384, **settings})
    for letter, ahead_ms in records:
        writer.write(letter * 100, timestamp=now_ms() + ahead_ms, partition=0)
    writer.finish()


@contextlib.contextmanager
def workers_of(cluster: Cluster, topic: str, fail_ms: int = 0, **configs: object) -> Iterator[dict[str, Worker]]:
    """One for each client, in a group of its own."""
    with contextlib.ExitStack() as stack:
        for client in CLIENTS:
            set_group(cluster, f"{topic}-{client}", share_auto_offset_reset="earliest", **configs)

        until_ms = now_ms() + fail_ms
        yield {client: stack.enter_context(contextlib.closing(Worker(client, cluster, f"{topic}-{client}", topic, until_ms)))
               for client in CLIENTS}


def wait_for_group(cluster: Cluster, group: str, records: int) -> None:
    wait_for(lambda: [row["committed"] for row in cluster.ask("group", "describe", group)] == [records], f"the end of {group}")


def outage(cluster: Cluster) -> None:
    records = 100_000
    print(f"workers fail for {OUTAGE_MS // 1000} s; back-off 1 s, ten deliveries, {records} records")
    cluster.create("outage")
    cluster.create("dlq.outage", errors_deadletterqueue_group_enable="true")
    write(cluster, "outage", [(b"q", 0)] * records)

    with workers_of(cluster, "outage", OUTAGE_MS, share_retry_backoff_ms=BACKOFF_MS, share_delivery_count_limit=10,
                    errors_deadletterqueue_topic_name="dlq.outage") as workers:
        for client, worker in workers.items():
            wait_for(lambda worker=worker: worker.accepted >= records, f"the records of {client}")
            wait_for_group(cluster, f"outage-{client}", records)
    judge("dead letters of all clients", int(cluster.cairn("kafka-get-offsets", "--topic", "dlq.outage").rpartition(":")[2]), most=0)


def records_per_second(cluster: Cluster, client: str, topic: str, records: int, **configs: object) -> float:
    group = f"{topic}-{random.getrandbits(32)}"
    set_group(cluster, group, share_auto_offset_reset="earliest", **configs)

    with contextlib.closing(Worker(client, cluster, group, topic)) as worker:
        wait_for(lambda: worker.accepted >= records, f"the records of {client}")
        (first, begin_ms), (last, end_ms) = worker.totals[0], worker.totals[-1]
        assert last == records
    return (last - first) * 1000 / (end_ms - begin_ms)


def rate(cluster: Cluster) -> None:
    records, scattered = 1_000_000, 10_000
    waits = {"share_delivery_delay_ms": 0, "share_partition_max_waiting_records": 20_000}
    cluster.create("one")
    cluster.create("scattered")

    print(f"one record waits ten minutes, before {records} others")
    write(cluster, "one", [(b"q", TEN_MINUTES_MS)] + [(b"q", 0)] * records)
    for client in CLIENTS:
        judge(f"{client}: seconds for the others", records / records_per_second(cluster, client, "one", records, **waits), most=600)

    print(f"{scattered} scattered records of {records} wait, beside a group without a delay")
    write(cluster, "scattered", ((b"q", 0 if number % (records // scattered) else 5 * TEN_MINUTES_MS) for number in range(records)))
    for client in CLIENTS:
        usual, waiting = [], []
        for _ in range(int(os.environ.get("PAIRS") or 3)):
            usual.append(records_per_second(cluster, client, "scattered", records))
            waiting.append(records_per_second(cluster, client, "scattered", records - scattered, **waits))
        judge(f"{client}: {statistics.median(waiting):.0f} records a second, times the usual rate",
              statistics.median(waiting) / statistics.median(usual), least=0.8)


def lateness(cluster: Cluster) -> None:
    records = 500
    print(f"{records} records in compressed batches, due in random order within 20 s; the workers are idle")
    cluster.create("late")
    write(cluster, "late", [(b"q", 0)])

    with workers_of(cluster, "late", share_delivery_delay_ms=0) as workers:
        wait_for(lambda: all(worker.accepted for worker in workers.values()), "the workers")
        write(cluster, "late", [(b"a", random.randrange(2000, 22_000)) for _ in range(records)], compression_type="zstd")
        wait_for(lambda: all(worker.accepted > records for worker in workers.values()), "the records")

    for client, worker in workers.items():
        late_ms = sorted(read.at_ms - read.timestamp for read in worker.reads)
        judge(f"{client}: early records", len(worker.early(0)), most=0)
        judge(f"{client}: p99 of the lateness in ms", late_ms[records * 99 // 100 - 1], most=150)


def kills(cluster: Cluster) -> None:
    count, each = int(os.environ.get("KILLS") or 100), 20
    print(f"{count} kills of the leader, with {each} records before each that are due within 4 s; half are released once")
    cluster.create("kills")

    with workers_of(cluster, "kills", share_delivery_delay_ms=0, share_retry_backoff_ms=BACKOFF_MS, share_delivery_count_limit=10) as workers:
        for _ in range(count):
            write(cluster, "kills", [(random.choice([b"a", b"r"]), random.randrange(-1000, 4000)) for _ in range(each)], compression_type="lz4")
            time.sleep(random.random())
            leader = cluster.leader("kills")
            leader.kill()
            leader.start()
            cluster.wait_ready()
            cluster.wait_in_sync("kills")

        for client in CLIENTS:
            wait_for_group(cluster, f"kills-{client}", count * each)
        wait_for(lambda: all(worker.totals[-1][1] < now_ms() - 1000 for worker in workers.values()), "the workers' last lines")

    for client, worker in workers.items():
        judge(f"{client}: early records", len(worker.early(BACKOFF_MS)), most=0)
        judge(f"{client}: lost records", count * each - len({read.offset for read in worker.reads}), most=0)


def main() -> None:
    rows = {"outage": outage, "rate": rate, "lateness": lateness, "kills": kills}
    for name in (os.environ.get("ROWS") or ",".join(rows)).split(","):
        with contextlib.closing(Cluster(3, **SETTINGS)) as cluster:
            rows[name](cluster.start())
