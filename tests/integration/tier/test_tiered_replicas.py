"""Tiered topics on three nodes: new replicas, new leaders and restarts."""
import pytest
from support.cluster import GUARD_S, wait_for
from support.mirror_tools import fetched, header, stored
from support.schemas import call
from support.tiered_tools import EARLIEST, LATEST, LOCAL, MOVED_TO_TIERED, remote_metrics, shared


@pytest.fixture(scope="module")
def cluster(request):
    yield from shared(request, nodes=3)


def move(cluster, topic, *replicas):
    cluster.move(topic, *replicas)
    wait_for(lambda: (row := cluster.partition(topic))["replicas"] == list(replicas) and len(row["isr"]) == len(replicas), "the move")


@pytest.mark.parametrize("skips", ["false", "true"])
def test_a_new_replica_copies_only_the_tail_and_knows_the_producers(cluster, skips):
    topic, new = "tail-" + skips, cluster.nodes[2]
    cluster.cairn("config", "set", "follower.fetch.last.tiered.offset.enable=" + skips, "--all-brokers")
    cluster.place(topic, "1", "remote.storage.enable=true", "local.retention.bytes=25000", "min.insync.replicas=1",
                  "segment.bytes=10000")
    cluster.fill(topic, 10, idempotent=True)
    batch = fetched(cluster, topic)[-1]
    cluster.fill(topic, 590)
    cluster.wait_offloaded(topic)
    wait_for(lambda: sum(map(len, stored(cluster.nodes[1], topic) or [bytes(35000)])) < 35000, "local retention")
    local = cluster.offset(topic, LOCAL)
    move(cluster, topic, 1, 2)
    assert cluster.fetch(topic, 0, replica_id=2, max_wait_ms=0)["error_code"] == MOVED_TO_TIERED
    copied = stored(new, topic)
    assert not copied if skips == "true" else local <= header(copied[0]).offset < 500 and header(copied[-1]).next_offset == 600
    assert remote_metrics(new, topic)["buildremotelogauxstaterequests_total"] == 1
    move(cluster, topic, 2)
    assert cluster.offset(topic, EARLIEST) == 0
    request = [{"name": topic, "partitions": [{"records": bytes(8) + batch[8:]}]}]
    answer = call(new, "produce", 8, transactional_id=None, acks=-1, timeout_ms=GUARD_S * 1000, topics=request)["topics"][0]["partitions"][0]
    assert (answer["error_code"], answer["base_offset"], answer["log_start_offset"]) == (0, header(batch).offset, 0)
    assert cluster.offset(topic, LATEST) == 600 == sum(header(one).count for one in fetched(cluster, topic))


def test_new_leaders_continue_the_uploads_and_sweep_orphans(cluster):
    cluster.tiered("t", replicas=3)
    writer = cluster.fill("t")
    cluster.wait_offloaded("t")
    first = cluster.objects("t")[0]
    epoch = cluster.partition("t")["epoch"]
    orphans = [first.with_name(f"{base:020d}-{epoch:010d}-{1:016x}.log") for base in (0, 1 << 40)]
    # One of a later leader, and one that is not Cairn's.
    kept = [first.with_name(f"{1 << 40:020d}-{1 << 20:010d}-{1:016x}.log"), first.with_name("notes.txt")]
    for path in orphans + kept:
        path.write_bytes(b"x")
    old = cluster.leader("t")
    old.kill()
    writer.acknowledged += cluster.fill("t", idempotent=True).acknowledged
    cluster.wait_offloaded("t", 500)
    old.start()
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    cluster.restart()
    assert cluster.offset("t", EARLIEST) == 0
    cluster.check_complete("t", writer)
    wait_for(lambda: not any(path.exists() for path in orphans), "the sweep")
    for path in kept:
        path.unlink()
    assert b"".join(path.read_bytes() for path in cluster.objects("t")) == b"".join(fetched(cluster, "t"))
    assert sum(remote_metrics(node, "t")["remotelogmetadatacount"] for node in cluster.nodes.values()) == len(cluster.objects("t"))
    wait_for(lambda: all(sum(map(len, stored(node, "t") or ())) <= 10000 for node in cluster.nodes.values()), "followers to delete too")
