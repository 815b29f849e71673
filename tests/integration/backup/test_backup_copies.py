"""Slow copies of the store, taken while the cluster runs, and the checkpoints that stay for them."""
import concurrent.futures
import contextlib
import functools
import os
import pathlib
import shutil
import time

import confluent_kafka
import pytest
from support.backup_tools import Counter, backup_settings, lose_and_restore, produce, records_of, wait_for_backup
from support.cluster import GUARD_S, wait_for
from support.restoring import TIERED, checkpoints, incomplete, lose, restore, settings, values_of, wait_for_cut, write
from support.tiered_tools import claims_in

INTERVAL_MS, DELAY_MS = 1000, 12000  # The default delay.
COPY_S = DELAY_MS / 1000 * 0.5


def pace(began, part):
    """Spreads a copy over COPY_S."""
    time.sleep(max(0, began + part * COPY_S - time.monotonic()))


def copy_objects(store, target, folder, names):
    """One that has vanished is skipped, as the tools do. No object ever changes, so a link is as good as a copy."""
    copy = target / folder.relative_to(store)
    copy.mkdir(parents=True, exist_ok=True)
    for name in names:
        with contextlib.suppress(FileNotFoundError):
            os.link(f"{folder}/{name}", f"{copy}/{name}")


def list_store(store):
    return {pathlib.Path(folder): names for folder, _, names in os.walk(store) if names}


def list_then_copy(store, target, reverse):
    began, groups = time.monotonic(), sorted(list_store(store).items(), reverse=reverse)
    for number, (folder, objects) in enumerate(groups):
        pace(began, (number + 1) / len(groups))
        copy_objects(store, target, folder, objects)


def walk(store, target, key):
    """Lists each directory when it gets there."""
    began, folders = time.monotonic(), sorted(list_store(store))
    for number, folder in enumerate(key(folders)):
        pace(began, number / (len(folders) - 1))
        copy_objects(store, target, folder, list_store(folder).get(folder, []))


# Topic ids are random, so key order alone might never put the checkpoints at either end.
STYLES = {
    "listed": functools.partial(list_then_copy, reverse=False),
    "listed-reversed": functools.partial(list_then_copy, reverse=True),
    "walked": functools.partial(walk, key=sorted),
    "walked-reversed": functools.partial(walk, key=reversed),
    "checkpoints-first": functools.partial(walk, key=lambda folders: sorted(folders, key=lambda one: "checkpoints" not in one.parts)),
    "checkpoints-last": functools.partial(walk, key=lambda folders: sorted(folders, key=lambda one: "checkpoints" in one.parts)),
}


def take_copies(store, styles):
    """Returns their directories. Copies that a busy machine has kept beyond the delay are taken again."""
    targets = [store.with_name(style) for style in styles]

    def are_in_time():
        for target in targets:
            shutil.rmtree(target, ignore_errors=True)
        began = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(len(styles)) as pool:
            list(pool.map(lambda target: STYLES[target.name](store, target), targets))
        return time.monotonic() - began < DELAY_MS / 1000 * 0.85

    wait_for(are_in_time, "copies within the delay")
    return targets


def wait_for_pruning(store):
    first = checkpoints(store, "metadata")[0]
    wait_for(lambda: not os.path.exists(first), "a checkpoint to pass the delay")


def restore_from(cluster, copy):
    lose(cluster)
    cluster.settings["remote.log.storage.url"] = f"file://{copy}"
    reports = [restore(node, "--allow-incomplete") for node in cluster.nodes.values()]
    cluster.start()
    return reports[0]


@pytest.mark.parametrize("nodes", [1, 3])
def test_exactly_once_holds_after_a_restore_from_a_slow_copy(clusters, tmp_path, nodes):
    store = tmp_path / "store"
    cluster = clusters(nodes, **backup_settings(store, INTERVAL_MS, offsets_topic_segment_bytes=4096))
    counter = Counter(cluster, 20000)
    counter.start()
    wait_for(lambda: counter.done > 20, "transactions")
    done = counter.done
    wait_for_backup(cluster)
    wait_for_pruning(store)

    copies = take_copies(store, STYLES)
    counter.stop()

    for copy in copies:
        notes = restore_from(cluster, copy)["differences"]
        assert not [note for note in notes if "no complete backup" in note or "instead of" in note], copy.name
        assert done <= counter.check_restored() <= counter.done + 1, copy.name

    produce(cluster, "input", [("k", "later")])
    wait_for_backup(cluster)
    assert lose_and_restore(cluster)["missing"] == []
    assert records_of(cluster, "input").count("0 20000 k later") == 1


def test_a_topic_that_the_copy_has_missed_takes_its_transactions_along(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path, 2000, remote_backup_delete_delay_ms=32000))
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "both", "log_level": 0})

    def commit(value, *topics):
        producer.begin_transaction()
        for topic in topics:
            producer.produce(topic, value)
        producer.commit_transaction(GUARD_S)

    cluster.create("old")
    producer.init_transactions(GUARD_S)
    commit("alone", "old")
    wait_for_backup(cluster)
    wait_for_backup(cluster)
    earlier, folders = checkpoints(tmp_path, "state"), set(tmp_path.glob("*/*/*"))
    cluster.create("new")
    commit("together", "old", "new")
    wait_for_backup(cluster)
    lose(cluster)

    # The topic's first checkpoints may or may not show it empty. This is the case in which none does.
    for path in set(checkpoints(tmp_path, "state")[:-1]) - set(earlier):
        os.remove(path)
    shutil.rmtree(*set(tmp_path.glob("*/*/*")) - folders)

    assert any("new-0" in note for note in incomplete(cluster.nodes[1])["missing"])
    assert (values_of(cluster.start(), "old"), values_of(cluster, "new")) == (["alone"], [])


def test_a_cluster_with_only_tiered_topics_keeps_its_checkpoints_across_a_restart(clusters, tmp_path):
    cluster = clusters(1, **settings(tmp_path, 10000))
    node, seen = cluster.nodes[1], set()
    for number in range(6):  # A topic's first upload, and a shutdown, each bring a round with the metadata.
        cluster.create(f"events{number}", **TIERED)
        write(cluster, f"events{number}", ["one"])
        wait_for(lambda: claims_in(tmp_path), "the claim")
        assert node.stop() == 0
        seen |= set(checkpoints(tmp_path, "metadata"))
        cluster.start()

    assert len(seen) > 3 and seen <= set(checkpoints(tmp_path, "metadata"))


def test_a_long_delay_keeps_only_some_rounds(clusters, tmp_path):
    cluster = clusters(1, **settings(tmp_path, 100, remote_backup_delete_delay_ms=3600000))
    cluster.create("events", **TIERED)
    for number in range(20):
        write(cluster, "events", [str(number)])
        wait_for_cut(cluster.nodes[1])

    def rounds(ending):
        return [int(os.path.basename(path)[:20]) for path in checkpoints(tmp_path, ending)]

    # A round in 2,250 stays for this delay, besides the three newest and one that is being written.
    assert len(rounds("metadata")) <= 5 and max(rounds("metadata")) > 20
    lose(cluster)
    restore(cluster.nodes[1])
    assert len(values_of(cluster.start(), "events")) == 20
