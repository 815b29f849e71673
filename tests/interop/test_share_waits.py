"""Back-off and delays with the unchanged share consumers of Java, franz-go and confluent-kafka."""
import contextlib
import time

import pytest
from queue_workers import CLIENTS, Worker
from support.clients import Writer
from support.cluster import wait_for
from support.share_client import set_group

BACKOFF_MS = 1000


def write(cluster, values, ahead_ms):
    """One compressed batch."""
    writer = Writer(cluster, "t", linger_ms=10_000, compression_type="zstd")
    writer.producer.list_topics("t")
    for value, ms in zip(values, ahead_ms, strict=True):
        writer.write(value * 100, timestamp=int(time.time() * 1000) + ms, partition=0)
    writer.finish()


@pytest.mark.parametrize("client", CLIENTS)
def test_each_record_comes_at_its_time_also_after_a_failover(cluster, client):
    cluster.create("t")
    set_group(cluster, share_auto_offset_reset="earliest", share_retry_backoff_ms=BACKOFF_MS, share_delivery_delay_ms=0)

    with contextlib.closing(Worker(client, cluster, "g", "t")) as worker:
        write(cluster, [b"a", b"a"], [3000_000, 0])
        wait_for(lambda: worker.accepted == 1, "the record that is due")

        write(cluster, [b"a", b"r", b"a", b"a"], [2500, 0, 500, 0])
        wait_for(lambda: worker.accepted == 5, "the batch")
        assert sorted((read.offset, read.delivery) for read in worker.reads) == [(1, 1), (2, 1), (3, 1), (3, 2), (4, 1), (5, 1)]

        write(cluster, [b"r", b"a"], [0, 4000])
        wait_for(lambda: worker.reads[-1].offset >= 6, "a release")
        cluster.leader("t").kill()
        wait_for(lambda: {(6, 2), (7, 1)} <= {(read.offset, read.delivery) for read in worker.reads}, "the new leader's records")
        assert not worker.early(BACKOFF_MS)
