"""Copies of a cluster on one store, and brokers whose store is another one, unreadable or not configured."""
import pathlib
import re
import shutil
import signal

import pytest
from support.clients import delete_records
from support.cluster import wait_for
from support.restoring import restore, wait_for_cut
from support.s3_mock import error_body, isolated, store_check
from support.tiered_tools import LOCAL, TieredCluster, base_of, claims_in, wait_claims

URL = "remote.log.storage.url"


@pytest.fixture
def cluster_class():
    return lambda nodes, **settings: TieredCluster(nodes, num_io_threads=3, **settings)


@pytest.fixture
def original(clusters):
    cluster = clusters(1)
    for topic in "kept", "other":
        cluster.tiered(topic)
        cluster.fill(topic)
        cluster.wait_offloaded(topic)
    return cluster


def beside(clusters, cluster):
    """Another node 1 with the same store, not started."""
    other = clusters(1, start=False)
    other.store, other.settings[URL] = cluster.store, cluster.settings[URL]
    return other


def copy_of(clusters, cluster):
    copy = beside(clusters, cluster)
    shutil.copytree(cluster.nodes[1].disks[0], copy.nodes[1].disks[0])
    return copy


def problems(node):
    return re.findall(r'^cairn_remote_store_problem\{reason="(\w+)"\} 1', node.get("/metrics"), re.M)


def wait_problem(node, reason, text):
    wait_for(lambda: reason in problems(node), reason)
    done = node.cluster.run("doctor")
    assert done.returncode == 1 and text in " ".join(done.stdout.split()), done.stdout


def offsets(cluster, topic):
    return [offset for offset, _ in cluster.records(topic)]


def has_first_segment(node, topic):
    return pathlib.Path(node.disks[0], f"{topic}-0", f"{0:020}.log").exists()


@pytest.mark.parametrize("running", [False, True], ids=["backup", "snapshot"])
def test_a_copy_of_the_disks_changes_nothing_in_the_store(clusters, original, running):
    node = original.nodes[1]
    if running:
        node.signal(signal.SIGSTOP)
        wait_for(lambda: pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().split()[2] == "T", "the node to pause")
        copy = copy_of(clusters, original)
        node.signal(signal.SIGCONT)
    else:
        assert node.stop() == 0
        copy = copy_of(clusters, original)
        original.start()
    original.fill("kept")
    original.wait_offloaded("kept", 500)
    wait_claims(original.store, 2)
    before = original.objects("kept", "*"), original.objects("other", "*")

    copy.start().restart()
    copy.restart()
    copy.fill("kept")
    assert delete_records(copy.nodes[1], "kept", 300) == (0, 300)
    copy.configure("kept", retention_ms=1)
    copy.cairn("topic", "delete", "other")
    wait_problem(copy.nodes[1], "other_copy", "another copy of this cluster")
    wait_claims(original.store, 4 if running else 24)  # The sweep for orphans is due after 5 s.
    assert copy.nodes[1].stop() == 0

    assert (original.objects("kept", "*"), original.objects("other", "*")) == before
    assert restore(node, "--dry-run")["tiered_topics"] == 2
    original.fill("kept")
    original.wait_offloaded("kept", 800)
    assert offsets(original, "kept") == list(range(900)) and problems(node) == []


@pytest.mark.parametrize("claims", [True, False], ids=["claimed", "claims_lost"])
def test_a_backup_that_replaces_its_cluster_takes_a_new_generation(clusters, original, claims):
    assert original.nodes[1].stop() == 0
    copy = copy_of(clusters, original)
    original.start().fill("kept")
    original.wait_offloaded("kept", 500)
    before = original.objects("kept", "*")
    original.nodes[1].kill()
    if not claims:
        shutil.rmtree(next(original.store.glob("*/*/claims")))

    copy.start().fill("kept", 200)
    copy.wait_offloaded("kept", 400)
    assert offsets(copy, "kept") == list(range(500)) and problems(copy.nodes[1]) == []
    assert "continues in a new generation" in copy.nodes[1].log()

    topic_id = copy.topic_id("kept")
    copy.cairn("topic", "delete", "kept", "--permanent")
    wait_for(lambda: copy.objects_of_id(topic_id, "*") == before, "only the new generation's objects to go")
    assert offsets(original.start(), "kept") == list(range(600))


@pytest.mark.parametrize("deletes", [False, True])
def test_without_claims_the_checkpoints_show_a_backup(clusters, deletes):
    """As with a release that made none. The backup has no claim because it is taken while the store is away."""
    original = clusters(1, start=False)
    url, original.settings[URL] = original.settings[URL], "file:///dev/null/away"
    original.start().tiered("kept")
    assert original.nodes[1].stop() == 0
    copy = copy_of(clusters, original)
    original.settings[URL] = url
    original.start().fill("kept")
    original.wait_offloaded("kept")
    assert original.nodes[1].stop() == 0
    shutil.rmtree(next(original.store.glob("*/*/claims")))
    before = original.objects_of_id("*", "log")

    copy.start().create("to-raise-the-metadata-offset", 100)
    if deletes:
        copy.cairn("topic", "delete", "kept")
    copy.settings.update({URL: url, "remote.log.upload.interval.ms": 60000})
    copy.restart()
    wait_problem(copy.nodes[1], "other_copy", "another copy of this cluster")
    assert original.objects_of_id("*", "log") == before and not list(original.store.glob("*/*/claims"))


def test_a_restored_cluster_deletes_nothing_of_a_source_that_runs(clusters, original):
    wait_for_cut(original.nodes[1])
    before = original.objects("kept", "*")
    drill = beside(clusters, original)
    restore(drill.nodes[1])
    drill.settings["remote.log.storage.delete.restored.enable"] = "true"
    drill.start().configure("kept", retention_ms=1)
    wait_problem(drill.nodes[1], "source_running", "restored from is running")
    wait_claims(original.store, 4)
    assert original.objects("kept", "*") == before

    original.nodes[1].kill()
    wait_for(lambda: not drill.objects("kept", "*"), "the expired objects of the source to go")


def test_a_restored_cluster_deletes_nothing_that_another_running_copy_reads(clusters, original):
    wait_for_cut(original.nodes[1])
    before = original.objects("kept", "*")
    assert original.nodes[1].stop() == 0
    source = next(original.store.glob("*/*/claims")).parent
    (source.parent / "0-notes.txt").write_text("Not a generation.")
    successor, drill = beside(clusters, original), beside(clusters, original)
    for cluster in successor, drill:
        restore(cluster.nodes[1], "--new", "--from", source.name)

    successor.start()
    wait_for(lambda: len({path.parent for path in claims_in(original.store)}) == 2, "the successor's claim")
    drill.settings["remote.log.storage.delete.restored.enable"] = "true"
    drill.start().configure("kept", retention_ms=1)
    wait_problem(drill.nodes[1], "source_running", "another copy of it")
    wait_claims(successor.store, 20)  # Longer than the lease of the stopped source.
    assert successor.objects("kept", "*") == before and offsets(successor, "kept") == list(range(300))

    successor.nodes[1].kill()
    wait_for(lambda: not drill.objects("kept", "*"), "the expired objects of the source to go")


def test_doctor_names_what_an_empty_replacement_of_the_store_lacks(original):
    node = original.nodes[1]
    directory = next(original.store.glob("*/*/claims")).parents[1]
    wait_for_cut(node)
    for path in [*directory.rglob("*.log"), *directory.rglob("*.index")]:
        path.unlink()

    def lose_claims():
        for path in claims_in(original.store):
            path.unlink(missing_ok=True)
        return re.search(r"create an empty object (\S+)", " ".join(original.run("doctor").stdout.split()))

    claim = original.store / wait_for(lose_claims, "the cure")[1]
    claim.parent.mkdir(exist_ok=True)
    claim.touch()
    wait_for(lambda: "cairn_remote_lost_segment_partitions 2" in node.get("/metrics"), "both losses to show")
    assert '"offset":300' in original.run("doctor").stdout

    for topic in "kept", "other":
        assert delete_records(node, topic, 300) == (0, 300)
    wait_for(lambda: original.run("doctor").returncode == 0, "a healthy cluster")


def test_a_broker_with_an_outdated_copy_of_the_store_keeps_its_segments(clusters, tmp_path):
    cluster = clusters(3)
    odd = cluster.nodes[1]
    cluster.tiered("first")
    cluster.fill("first")
    cluster.wait_offloaded("first")
    assert odd.stop() == 0
    claim = min(claims_in(cluster.store)).relative_to(cluster.store)
    (tmp_path / claim).parent.mkdir(parents=True)
    for name in claim, "cairn~store":
        (tmp_path / name).touch()
    wait_claims(cluster.store, 2)
    odd.start(remote_log_storage_url=f"file://{tmp_path}")
    cluster.wait_ready()

    for topic, replicas in ("led", "1:2"), ("followed", "2:1"):
        cluster.place(topic, replicas, "remote.storage.enable=true", "local.retention.bytes=1", "segment.bytes=10000")
        cluster.fill(topic)
    cluster.wait_offloaded("followed")
    cluster.fill("followed", 10)
    wait_problem(odd, "other_store", "not the store that the cluster uses")
    assert has_first_segment(odd, "led") and has_first_segment(cluster.nodes[2], "led") and has_first_segment(odd, "followed")
    assert not list(tmp_path.glob("*/*/*/0"))

    assert odd.stop() == 0
    odd.start()
    wait_for(lambda: not has_first_segment(odd, "led") and not has_first_segment(odd, "followed"), "the disk to be freed")


def test_an_empty_store_is_used_once_it_has_the_object_that_doctor_names(original, tmp_path):
    node = original.nodes[1]
    (tmp_path / "cairn~store").touch()
    original.settings[URL] = f"file://{tmp_path}"
    original.restart()
    original.tiered("new")
    writer = original.fill("new")
    wait_problem(node, "other_store", "create an empty object")

    claim = tmp_path / re.search(r"empty\s+object\s+(\S+)", original.run("doctor").stdout)[1]
    claim.parent.mkdir(parents=True)
    claim.touch()
    original.wait_offloaded("new")
    original.check_complete("new", writer)


@pytest.mark.parametrize("response", [(403, error_body("AccessDenied")), (200, b"other bytes")], ids=["denied", "wrong"])
def test_reads_that_begin_to_fail_after_the_upload_keep_local_segments(s3, clusters, tmp_path, response):
    cluster = clusters(1, start=False, environment=isolated(tmp_path), remote_log_storage_s3_timeout_ms=1000)
    cluster.settings.update(s3.settings())
    cluster.start().tiered("events", local_retention_bytes=-2)
    writer = cluster.fill("events")
    cluster.wait_uploaded("events")
    wait_for(lambda: any(key.endswith(".metadata") for key in list(s3.objects)), "a checkpoint")

    s3.responses["get"] = response
    cluster.configure("events", local_retention_bytes=1)
    wait_problem(cluster.nodes[1], "unreadable", "cannot use the remote store")
    assert cluster.offset("events", LOCAL) == 0
    cluster.check_complete("events", writer)

    del s3.responses["get"]
    cluster.wait_offloaded("events")


def test_the_local_copy_of_a_lost_object_stays(clusters):
    cluster = clusters(1)
    node = cluster.nodes[1]
    cluster.tiered("events", local_retention_bytes=-2)
    writer = cluster.fill("events")
    cluster.wait_uploaded("events")
    lost, after = cluster.objects("events")[2:4]
    lost.unlink()

    cluster.configure("events", local_retention_bytes=1)
    wait_problem(node, "unreadable", f"before offset {base_of(after)} ")
    cluster.check_complete("events", writer)
    delete_records(node, "events", base_of(after))
    cluster.wait_offloaded("events")
    wait_for(lambda: not problems(node), "the problem to end")


def test_a_broker_without_its_store_says_so_and_deletes_nothing(original):
    node = original.nodes[1]
    original.tiered("local", local_retention_bytes=-2)
    writer = original.fill("local")
    original.wait_uploaded("local")
    original.settings = {key: value for key, value in original.settings.items() if not key.startswith("remote.log.storage")}
    original.restart()

    original.configure("local", local_retention_bytes=1)
    wait_problem(node, "not_configured", "tiered partitions and no remote store")
    assert "no remote store" in str(store_check(node))
    original.check_complete("local", writer)
