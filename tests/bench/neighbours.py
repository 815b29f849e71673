"""What runs beside the small producer of tail.py. Each is a context manager, and fails if it has not done its work."""
import contextlib
import itertools
import json
import os
import pathlib
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic
from support.cluster import GUARD_S, wait_for
from workloads import FLOWING, QUEUE, READ_MUCH, load, result_of, start_load

MEGABYTE, RECORD_BYTES = 10**6, 10000
FILE_MB, BULK_MB_S, REPAIR_MB_S, STORED_MB, KEYED_MB_S, KEYS = 600, 36, 50, 500, 10, 5000
LARGE_BATCHES = {"acks": "all", "batch_size": MEGABYTE, "linger_ms": 50, **QUEUE}
TOPIC_NUMBERS = itertools.count()


@contextlib.contextmanager
def repeating(step):
    """Calls step() again and again on a thread, until the block ends."""
    done = threading.Event()

    def run():
        while not done.is_set():
            step()

    with ThreadPoolExecutor(1) as pool:
        future = pool.submit(run)
        try:
            yield
        finally:
            done.set()
        future.result()


@contextlib.contextmanager
def new_topic(cluster, assignment="1:2:3,2:3:1,3:1:2", **configs):
    name = f"neighbour{next(TOPIC_NUMBERS)}"
    cluster.place(name, assignment, *(f"{key.replace('_', '.')}={value}" for key, value in configs.items()))
    yield name

    cluster.cairn("kafka-topics", "--delete", "--topic", name)
    wait_for(lambda: not any(pathlib.Path(cluster.directory).glob(f"*/data/{name}-*")), "the topic's files to go")


def fill(cluster, topic, megabytes):
    count = int(megabytes * MEGABYTE / RECORD_BYTES)
    load("produce", cluster, topic, count, RECORD_BYTES, 0, **LARGE_BATCHES)
    os.sync()
    return count


def segments_of(cluster, topic):
    return pathlib.Path(cluster.directory).glob(f"*/data/{topic}-*/*.log")


def quiet(_cluster, _seconds):
    return contextlib.nullcontext()


@contextlib.contextmanager
def busy_disk(cluster, _seconds):
    """Another program writes and syncs files of 600 MB on the same disk."""
    path, block = pathlib.Path(cluster.directory, "other"), os.urandom(MEGABYTE)

    def write():
        with open(path, "wb", buffering=0) as file:
            for _ in range(FILE_MB):
                file.write(block)
            os.fsync(file.fileno())
        path.unlink()

    with repeating(write):
        yield


@contextlib.contextmanager
def bulk_producer(cluster, seconds, **configs):
    """36 MB/s in batches of up to 1 MB, with acks=all. Segments roll and expire."""
    rate = BULK_MB_S * MEGABYTE // RECORD_BYTES
    with new_topic(cluster, "1:2:3", **FLOWING, **configs) as topic, \
            start_load("produce", cluster, topic, int(rate * seconds), RECORD_BYTES, rate, **LARGE_BATCHES) as writer:
        yield
        result_of(writer)


@contextlib.contextmanager
def cold_consumer(cluster, _seconds):
    """It reads 500 MB that are not in the page cache, again and again."""
    with new_topic(cluster, "1", min_insync_replicas=1) as topic:
        count = fill(cluster, topic, STORED_MB)

        def read():
            for path in segments_of(cluster, topic):
                with open(path, "rb") as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            load("consume", cluster, topic, count, **READ_MUCH)

        with repeating(read):
            yield


@contextlib.contextmanager
def compaction(cluster, _seconds):
    """10 MB/s overwrite 50 MB of keys, and each segment of 16 MiB starts a compaction."""
    producer, numbers, value = Producer({"bootstrap.servers": cluster.bootstrap}), itertools.count(), os.urandom(RECORD_BYTES)
    with new_topic(cluster, "1:2:3", cleanup_policy="compact", segment_bytes=16 << 20, min_cleanable_dirty_ratio=0.01) as topic:
        def write(count):
            for number in itertools.islice(numbers, count):
                producer.produce(topic, value, str(number % KEYS))
            assert producer.flush(GUARD_S) == 0

        def write_steadily():
            time.sleep(0.02 - time.monotonic() % 0.02)
            write(KEYED_MB_S * MEGABYTE // RECORD_BYTES // 50)

        write(KEYS)
        with repeating(write_steadily):
            yield
        first = json.loads(cluster.cairn("consume", topic, "--count", 1, "-o", "json"))
        assert first["offset"] > 0, "nothing was compacted"


@contextlib.contextmanager
def repair(cluster, seconds):
    """A new replica is copied at 50 MB/s, the balancer's default. Kafka has no balancer, so both get a reassignment."""
    with new_topic(cluster, "1", min_insync_replicas=1) as topic:
        fill(cluster, topic, 1.3 * seconds * REPAIR_MB_S)
        plan = pathlib.Path(cluster.directory, "plan.json")
        plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "replicas": [1, 2]}]}))
        reassign = ("kafka-reassign-partitions", "--reassignment-json-file", plan)
        cluster.cairn(*reassign, "--execute", "--throttle", REPAIR_MB_S * MEGABYTE)
        yield

        assert cluster.partition(topic)["isr"] == [1], "the repair ended before the measurement did"
        cluster.wait_in_sync(topic)
        cluster.cairn(*reassign, "--verify")


@contextlib.contextmanager
def backup(cluster, seconds):
    """The bulk producer's topic is backed up to a directory on the same disk. Kafka has no backup, and only takes the records."""
    store = pathlib.Path(cluster.directory, "store")
    with bulk_producer(cluster, seconds, **({"remote_backup_enable": "true"} if store.exists() else {})):
        yield
        assert not store.exists() or any(store.rglob("*.log")), "nothing was uploaded"


@contextlib.contextmanager
def topic_changes(cluster, _seconds):
    """Twice a second, a topic of 30 partitions with three replicas is created and deleted."""
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})

    def change():
        name = f"brief{next(TOPIC_NUMBERS)}"
        admin.create_topics([NewTopic(name, 30, 3)], operation_timeout=30)[name].result(GUARD_S)
        time.sleep(0.5 - time.monotonic() % 0.5)
        admin.delete_topics([name], operation_timeout=30)[name].result(GUARD_S)

    with repeating(change):
        yield


NEIGHBOURS = {neighbour.__name__.replace("_", " "): neighbour
              for neighbour in (quiet, busy_disk, bulk_producer, cold_consumer, compaction, repair, backup, topic_changes)}
