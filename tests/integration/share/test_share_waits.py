"""Back-off and delayed delivery in share groups. tests/interop/test_share_waits.py has the stock clients."""
import json
import time

import pytest
from support import metrics
from support.bad_clock import SkewedCluster
from support.checked_api import CheckedApi
from support.clients import Writer, delete_records, lines_of
from support.cluster import wait_for
from support.share_client import ACCEPT, EXCEEDED, RELEASE, ShareConsumer, dead_letters, headers, set_group

HOUR_MS, FAR_MS = 3600_000, 3000_000
SMALL = {"admin_access": "full", "offsets_topic_num_partitions": 1, "share_coordinator_state_topic_num_partitions": 1}


@pytest.fixture
def cluster_class():
    return SkewedCluster


@pytest.fixture
def start(clusters):
    def make(nodes=1, topic=(), **configs):
        cluster = clusters(nodes, **SMALL)
        cluster.create("t", **dict(topic))
        set_group(cluster, share_auto_offset_reset="earliest", **configs)
        for node in cluster.nodes.values():
            wait_for(lambda node=node: "earliest" in json.dumps(CheckedApi(node).get("/v1/groups/g/configs")), "the configs")
        return cluster, ShareConsumer(cluster, "t")
    return make


def now_ms():
    return int(time.time() * 1000)


def write(cluster, ahead_ms, value=b"v", **settings):
    """One batch, with a record for each number: its timestamp is so far ahead. Returns the timestamps."""
    writer = Writer(cluster, "t", linger_ms=10_000, batch_size=10_000_000, batch_num_messages=100_000, **settings)
    writer.producer.list_topics("t")
    begin = now_ms()
    for ms in ahead_ms:
        writer.write(value, timestamp=begin + ms, partition=0)
    writer.finish()
    return [begin + ms for ms in ahead_ms]


def end(consumer, offsets, kind=ACCEPT):
    consumer.acknowledge(dict.fromkeys(offsets, kind))


def accept(consumer, count):
    offsets = []
    while len(offsets) < count:
        taken = consumer.acquire(min(500, count - len(offsets)))
        end(consumer, taken)
        offsets += taken
    return offsets


def wait_for_row(cluster, consumer=None, **expected):
    def matches():
        assert not consumer or not consumer.poll()
        rows = cluster.ask("group", "describe", "g")
        return rows and expected.items() <= rows[0].items() and rows[0]
    return wait_for(matches, str(expected))


def test_the_wait_doubles_and_the_last_delivery_is_a_dead_letter_at_once(start):
    cluster, consumer = start(3, share_retry_backoff_ms=400, share_delivery_count_limit=4)
    cluster.create("dlq.g", errors_deadletterqueue_group_enable="true")
    set_group(cluster, errors_deadletterqueue_topic_name="dlq.g")
    write(cluster, [0])
    assert consumer.acquire(1) == [0]

    for least_s in 0.4, 0.8, 1.6:
        released = time.monotonic()
        end(consumer, [0], RELEASE)
        assert consumer.acquire(1) == [0]
        assert time.monotonic() - released >= least_s

    set_group(cluster, share_retry_backoff_ms=HOUR_MS)
    end(consumer, [0], RELEASE)
    assert dead_letters(cluster, "dlq.g", 1) == [(None, None, headers(0, 4, EXCEEDED))]


def test_a_waiting_record_holds_up_no_others_and_is_shown_apart_from_lag(start):
    cluster, consumer = start(3, share_retry_backoff_ms=HOUR_MS, share_partition_max_record_locks=100)
    write(cluster, [0] * 3000)
    end(consumer, consumer.acquire(1), RELEASE)
    assert accept(consumer, 2999) == list(range(1, 3000))

    row = wait_for_row(cluster, committed=0, lag=0, waiting=1)
    assert 0 < row["next_due"] - now_ms() <= HOUR_MS + 1000
    assert cluster.cairn("group", "describe", "g").split()[10:12] == ["WAITING", "NEXT_DUE"]
    group = CheckedApi(cluster.nodes[1]).get("/v1/groups/g")
    assert (group["lag"], group["waiting"], group["partitions"][0]["waiting"]) == (0, 1, 1)
    assert abs(group["nextDueMs"] - row["next_due"]) < 1000

    labels, series = (("group", "g"), ("topic", "t")), metrics.read(cluster)
    assert series["cairn_share_waiting_records"] == {labels: 1}
    assert abs(series["cairn_share_next_due_timestamp_seconds"][labels] - row["next_due"] / 1000) < 1

    cluster.cairn("config", "unset", "--group", "g", "share.retry.backoff.ms")
    assert accept(consumer, 1) == [0]
    wait_for_row(cluster, committed=3000, lag=0, waiting=0, next_due=None)


@pytest.mark.parametrize("codec, size", [("none", 1), ("zstd", 1), ("gzip", 100_000), ("none", 100_000)])
def test_each_record_of_a_batch_comes_at_its_own_time(start, codec, size):
    """The large batches are read by a job."""
    cluster, consumer = start(share_delivery_delay_ms=500)
    due = [ms + 500 for ms in write(cluster, [FAR_MS, 2500, -9000, 1000, FAR_MS, -9000], b"v" * size, compression_type=codec)]

    arrived = []
    for _ in range(4):
        arrived += accept(consumer, 1)
        assert now_ms() >= due[arrived[-1]]
    assert sorted(arrived) == [1, 2, 3, 5]
    assert wait_for_row(cluster, consumer, lag=0, waiting=2)["next_due"] - due[0] in range(-100, 201)
    assert len(lines_of(cluster, "t", "%o")) == 6


def test_at_the_limit_nothing_is_taken_in_and_nothing_is_lost(start):
    cluster, consumer = start(share_delivery_delay_ms=0, share_partition_max_waiting_records=3)
    write(cluster, [0, FAR_MS, FAR_MS, FAR_MS, FAR_MS, 0])
    assert accept(consumer, 1) == [0]
    wait_for_row(cluster, consumer, lag=2, waiting=3)
    assert "share group g is at its limit of waiting records in t-0: 3 wait" in cluster.run("doctor").stdout
    assert metrics.read(cluster)["cairn_share_partitions_at_waiting_limit"][()] == 1

    set_group(cluster, share_partition_max_waiting_records=5)
    assert accept(consumer, 1) == [5]
    wait_for(lambda: "limit of waiting" not in cluster.run("doctor").stdout, "doctor")
    set_group(cluster, share_delivery_delay_ms=-1)
    assert sorted(accept(consumer, 4)) == [1, 2, 3, 4]


def test_deleted_waiting_records_are_reported(start):
    cluster, consumer = start(share_delivery_delay_ms=0)
    write(cluster, [FAR_MS, 0, FAR_MS, FAR_MS])
    assert accept(consumer, 1) == [1]
    wait_for_row(cluster, consumer, waiting=3)
    consumer.close()

    assert delete_records(cluster.nodes[1], "t", 3) == (0, 3)
    wait_for(lambda: "share group g has lost 2 waiting records of t-0" in cluster.run("doctor").stdout, "the finding")
    assert metrics.read(cluster)["cairn_share_waiting_records_deleted_total"][()] == 2
    wait_for_row(cluster, committed=3, waiting=1)


def test_a_new_leader_delivers_nothing_early(start):
    cluster, consumer = start(3, share_delivery_delay_ms=0, share_retry_backoff_ms=HOUR_MS)
    write(cluster, [0, FAR_MS, 0])
    assert consumer.acquire(2) == [0, 2]
    consumer.acknowledge({0: RELEASE, 2: ACCEPT})

    cluster.leader("t").kill()
    consumer.close()
    write(cluster, [0])
    assert accept(consumer, 1) == [3]
    wait_for_row(cluster, consumer, lag=0, waiting=2)

    set_group(cluster, share_delivery_delay_ms=-1, share_retry_backoff_ms=1)
    assert sorted(accept(consumer, 2)) == [0, 1]


def test_the_widest_state_outlasts_a_restart(start):
    cluster, consumer = start(share_retry_backoff_ms=HOUR_MS, share_partition_max_waiting_records=20_000)
    write(cluster, [0] * 40_000)
    for _ in range(80):
        consumer.acknowledge({offset: ACCEPT if offset % 2 else RELEASE for offset in consumer.acquire(500)})
    write(cluster, [0] * 1000)
    wait_for_row(cluster, consumer, lag=1000, waiting=20_000)

    cluster.nodes[1].kill()
    consumer.close()
    cluster.start()
    wait_for_row(cluster, consumer, lag=1000, waiting=20_000)
    set_group(cluster, share_retry_backoff_ms=1)
    assert sorted(accept(consumer, 21_000)) == [*range(0, 40_000, 2), *range(40_000, 41_000)]


def test_a_back_off_goes_on_without_members(start):
    cluster, consumer = start(share_retry_backoff_ms=1500)
    write(cluster, [0])
    end(consumer, consumer.acquire(1), RELEASE)
    consumer.close()

    wait_for(lambda: sum(metrics.read(cluster)["cairn_share_overdue_seconds"].values()) > 0, "the record to be due")
    wait_for_row(cluster, lag=1, waiting=0)
    set_group(cluster, share_retry_backoff_ms=HOUR_MS)
    assert accept(consumer, 1) == [0]


def test_a_due_record_is_reported_as_overdue_without_members(start):
    cluster, consumer = start(share_delivery_delay_ms=0)
    write(cluster, [2000])
    wait_for_row(cluster, consumer, waiting=1)
    consumer.close()

    wait_for(lambda: sum(metrics.read(cluster)["cairn_share_overdue_seconds"].values()) > 1, "the record to be overdue")


def test_a_reset_drops_the_waits(start):
    cluster, consumer = start(share_retry_backoff_ms=HOUR_MS)
    write(cluster, [0, 0])
    consumer.acknowledge(dict(zip(consumer.acquire(2), (RELEASE, ACCEPT), strict=True)))
    consumer.leave()

    cluster.cairn("group", "reset-offsets", "g", "--topic", "t", "--to", "earliest", "--execute")
    assert accept(consumer, 2) == [0, 1]


def test_only_delays_follow_a_jump_of_the_clock(start):
    cluster, consumer = start(share_delivery_delay_ms=0, share_retry_backoff_ms=600_000)
    write(cluster, [-600_000, 600_000])
    end(consumer, consumer.acquire(1), RELEASE)

    cluster.turn(cluster.nodes[1], -60)
    write(cluster, [0])
    wait_for_row(cluster, consumer, waiting=3)

    cluster.turn(cluster.nodes[1], 1200)
    assert sorted(accept(consumer, 2)) == [1, 2]
    wait_for_row(cluster, consumer, waiting=1)


def test_a_leader_whose_clock_is_ahead_delivers_nothing_early(start):
    cluster, consumer = start(nodes=3, share_delivery_delay_ms=0)
    leader = cluster.leader("t")
    cluster.turn(leader, 1200)
    wait_for(lambda: f"the clock of node {leader.id} is" in cluster.run("doctor").stdout, "the agreed time")

    write(cluster, [600_000, -60_000])
    assert consumer.acquire(1) == [1]
    assert consumer.poll() == []


def test_of_two_clocks_that_disagree_the_earlier_one_makes_records_due(start):
    cluster, consumer = start(nodes=3, share_delivery_delay_ms=0)
    write(cluster, [600_000, -60_000])
    first, second, third = cluster.nodes.values()
    for node in third, second, first:
        node.kill()

    second.start()
    cluster.boot(first, 1200)
    for node in first, second:
        wait_for(node.answers, "the start")
    assert consumer.acquire(1) == [1]
    assert consumer.poll() == []


@pytest.mark.parametrize("name, value, allowed", [
    ("share.retry.backoff.ms", -1, "0 to 3600000"), ("share.retry.backoff.max.ms", 3600001, "1 to 3600000"),
    ("share.delivery.delay.ms", -2, "-1 to 31536000000"), ("share.partition.max.waiting.records", 20001, "1 to 20000"),
    ("share.retry.backoff.ms", "1s", "0 to 3600000")])
def test_a_bad_value_is_refused_with_its_range(start, name, value, allowed):
    cluster, _ = start()
    assert allowed in cluster.cairn("config", "set", "--group", "g", f"{name}={value}", status=1)


def test_the_configs_need_their_level_and_keep_it(start):
    cluster, _ = start(share_retry_backoff_ms=1)
    wait_for(lambda: "share.retry.backoff.ms" in str(cluster.run("kafka-features", "disable", "--feature", "cairn.version")), "a refusal")

    cluster.cairn("config", "unset", "--group", "g", "share.retry.backoff.ms")
    cluster.allow_rollback()
    assert "needs cairn.version 8" in cluster.cairn("config", "set", "--group", "g", "share.delivery.delay.ms=0", status=1)


def test_produce_sets_the_timestamp(start):
    cluster, _ = start()
    begin = now_ms()
    cluster.cairn("produce", "t", "--timestamp", "+10m", text="a\n")
    cluster.cairn("produce", "t", "--timestamp", "-1h", "--input", "json", text='{"value": "b", "timestamp": 5}\n')
    cluster.cairn("produce", "t", "--timestamp", f"@{begin}", text="c\n")

    ahead, behind, exact = map(int, lines_of(cluster, "t", "%T"))
    assert begin <= ahead - 600_000 <= behind + HOUR_MS <= now_ms() and exact == begin


def test_produce_refuses_a_timestamp_that_would_not_be_kept(start):
    cluster, _ = start()
    cluster.create("appended", message_timestamp_type="LogAppendTime")

    assert "t message.timestamp.after.max.ms=" in cluster.cairn("produce", "t", "--timestamp", "+2h", text="a\n", status=1)
    assert "LogAppendTime" in cluster.cairn("produce", "appended", "--timestamp", "+1m", text="a\n", status=1)
    for text in "10m", "+10", "+-1m", "+99999d", "tomorrow", "":
        assert "expected +10m" in cluster.cairn("produce", "t", "--timestamp", text, text="a\n", status=2)
    assert lines_of(cluster, "t", "%o") == []
