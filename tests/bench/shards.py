"""make bench W=shards: what 1, 2 and 4 shards bring (broker/replica/shards.h).

A stock client needs a core for a gigabyte a second, and more to compress it: on a small machine that hides all that a
broker does. So librdkafka makes one batch here, and four connections send it again and again. The last line has four
real producers all the same.
"""
import os
import random
import socket
import statistics
import struct
import threading
import time

from clients import Writer, metric, produce_frame
from cluster import GUARD_S, Cluster
from growth import four_writers
from workloads import FLOWING, Meter, check_stored

PARTITIONS, CONNECTIONS, RECORD_BYTES, SECONDS = 8, 4, 500, 3
LOADS = (  # Name, codec, records of a batch, batches of a request.
    ("8 batches of 16 KB a request", "none", 32, 8),
    ("1 batch of 500 KB a request", "none", 1000, 1),
    ("8 batches of 50 KB, lz4", "lz4", 100, 8),
    ("8 batches of 50 KB, zstd", "zstd", 100, 8),
    ("8 batches of 50 KB, gzip", "gzip", 100, 8),
    ("1 batch of 50 KB, zstd", "zstd", 100, 1),
)


def make_batch(cluster, codec, records):
    """Of text that shrinks to about a third."""
    chance = random.Random(1)
    words = [b"%x" % chance.getrandbits(24) for _ in range(300)]
    cluster.create("sample", replicas=1)
    writer = Writer(cluster, "sample", enable_idempotence=False, compression_codec=codec, linger_ms=1000)
    writer.producer.list_topics("sample", GUARD_S)
    for _ in range(records):
        writer.write(b" ".join(chance.choices(words, k=RECORD_BYTES))[:RECORD_BYTES], partition=0)
    writer.finish()
    with open(os.path.join(cluster.nodes[1].disks[0], "sample-0", "%020d.log" % 0), "rb") as file:
        batch = file.read()
    assert struct.unpack_from(">i", batch, 57) == (records,), "it has made several batches"
    return batch


def feed(node, frames, requests, until, sent):
    """Two lots of `requests` are under way. The counts in the log show that none was refused."""
    with socket.create_connection((node.host, node.port), GUARD_S) as connection:
        connection.settimeout(None)
        connection.sendall(frames)
        answer_size = 4 + struct.unpack(">i", connection.recv(4, socket.MSG_PEEK | socket.MSG_WAITALL))[0]
        lots = 1
        while time.monotonic() < until:
            connection.sendall(frames)
            connection.recv(answer_size * requests, socket.MSG_WAITALL)
            lots += 1
        connection.recv(answer_size * requests, socket.MSG_WAITALL)
    sent.append(lots * requests)


def feed_all(node, batch, batches):
    """Yields how many requests there were."""
    feeders, sent, until = [], [], time.monotonic() + SECONDS
    for number in range(CONNECTIONS):
        frames = b"".join(produce_frame("t", [((2 * number + first + each) % PARTITIONS, batch) for each in range(batches)], 1)
                          for first in range(PARTITIONS))
        feeders.append(threading.Thread(target=feed, args=(node, frames, PARTITIONS, until, sent)))
        feeders[-1].start()
    for feeder in feeders:
        feeder.join()
    return sum(sent)


def measure(shards, codec, records, batches):
    """MB/s of records, CPU seconds for a GB of them, and threads called for each request."""
    cluster = Cluster(1, num_io_threads=shards, log_retention_check_interval_ms=300, log_segment_delete_delay_ms=0)
    try:
        node = cluster.start().nodes[1]
        batch = make_batch(cluster, codec, records)
        cluster.create("t", partitions=PARTITIONS, replicas=1, **{name: size // PARTITIONS for name, size in FLOWING.items()})
        warming = feed_all(node, batch, batches)
        meter, begin = Meter(cluster), time.monotonic()
        requests = feed_all(node, batch, batches)
        seconds, cpu_s = time.monotonic() - begin, meter.used_cpu_s()
        check_stored(cluster, "t", (warming + requests) * batches * records)
        megabytes = requests * batches * records * RECORD_BYTES / 1e6
        return megabytes / seconds, cpu_s / megabytes * 1000, metric(node, "cairn_shard_calls_total") / (warming + requests)
    finally:
        cluster.close()


def show(name, run, times):
    """Medians; the numbers of shards take turns."""
    runs = [[run(shards) for shards in (1, 2, 4)] for _ in range(times)]
    cells = ("".join("%10.2f" % statistics.median(values) for values in zip(*same)).ljust(30) for same in zip(*runs))
    print("%-32s%s" % (name, "".join(cells)), flush=True)


def main():
    times = int(os.environ.get("PAIRS") or 1)
    print("%-32s%s" % ("num.io.threads", "".join("%30d" % shards for shards in (1, 2, 4))))
    print("%-32s%s" % ("", "%10s%10s%10s" % ("MB/s", "CPU-s/GB", "calls/req") * 3))
    for name, *load in LOADS:
        show(name, lambda shards: measure(shards, *load), times)
    show("four producers, 64 KB", lambda shards: four_writers(250000, num_io_threads=shards), times)
