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


@pytest.mark.parametrize("partitions", [1, 12])
def test_slow_jobs_each_run_once_under_a_members_limit(clusters, partitions):
    """Without the limit one worker takes all twelve, and their locks expire before it has finished."""
    cluster = clusters(1, num_io_threads=8)
    cluster.create("t", partitions=partitions)
    set_group(cluster, share_auto_offset_reset="earliest", share_member_max_records=1, share_record_lock_duration_ms=15_000)
    writer = Writer(cluster, "t", linger_ms=10_000, compression_type="zstd")
    for job in range(12):
        writer.write(b"slow", partition=job % partitions)
    writer.finish()

    with contextlib.ExitStack() as stack:
        workers = [stack.enter_context(contextlib.closing(Worker("confluent-kafka", cluster, "g", "t"))) for _ in range(3)]
        wait_for(lambda: sum(worker.accepted for worker in workers) >= 12, "the jobs")
        assert [(read.delivery, read.is_committed) for worker in workers for read in worker.reads] == [(1, 1)] * 12
        assert all(worker.reads for worker in workers)


@pytest.mark.parametrize("client", CLIENTS)
def test_offsets_that_compaction_has_removed_do_not_use_up_a_members_limit(clusters, client):
    """librdkafka acknowledges no gap of a response without records, so the leader must not hand out such an offset."""
    cluster = clusters(1, log_cleaner_backoff_ms=100, log_retention_check_interval_ms=100)
    cluster.create("t", cleanup_policy="compact", max_compaction_lag_ms=100)
    set_group(cluster, share_auto_offset_reset="earliest", share_member_max_records=1, share_record_lock_duration_ms=3600_000)
    writer = Writer(cluster, "t", linger_ms=10_000, compression_type="zstd")
    for key in "abbbbc":
        writer.write(b"a" * 100, key=key, partition=0)
    writer.finish()
    wait_for(lambda: len(cluster.cairn("consume", "t", "--until-end").split()) == 3, "the compaction")

    with contextlib.closing(Worker(client, cluster, "g", "t")) as worker:
        wait_for(lambda: worker.accepted == 3, "the records")
        assert [(read.offset, read.delivery) for read in worker.reads] == [(0, 1), (4, 1), (5, 1)]
