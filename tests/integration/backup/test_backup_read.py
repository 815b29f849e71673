"""`cairn backup read` gives a topic back as it was before a mistake."""
import json
import random
import re
import shutil
import time

import confluent_kafka
import pytest
from support.backup_reading import EARLY, EARLY_VALUES, HOUR_MS, moment, read, refusal, run
from support.backup_tools import COMPACTED, backup_settings, delete_records, holding, produce, segments_in, start_of, topic_id, wait_for_backup
from support.clients import Writer
from support.cluster import GUARD_S, wait_for
from support.restoring import TIERED, lose, restore, values_of, wait_for_cut


@pytest.fixture
def cluster(clusters, tmp_path):
    return clusters(1, auto_create_topics_enable="false", **backup_settings(tmp_path, remote_backup_delete_delay_ms=HOUR_MS))


def fill(cluster, topic="t", **configs):
    cluster.create(topic, **configs)
    produce(cluster, topic, EARLY)
    wait_for_backup(cluster)
    return moment()


def test_the_json_of_a_deleted_topic_loads_into_a_new_one(cluster):
    cluster.create("t", 3)
    writer = Writer(cluster, "t", compression_type="zstd")
    for number in range(90):
        writer.write(b"\xff" * number or None, key=str(number), partition=number % 3, headers={"n": str(number)})
    writer.finish()
    before = sorted(cluster.cairn("consume", "t", "--until-end", "-o", "json").splitlines())
    wait_for_backup(cluster)

    cluster.cairn("topic", "delete", "t")
    cluster.create("other")
    wait_for_backup(cluster)
    lines = run(cluster, "t", "-o", "json").stdout
    assert sorted(lines.splitlines()) == before

    cluster.create("t", 3)
    cluster.cairn("produce", "t", "--input", "json", text=lines)
    assert sorted(cluster.cairn("consume", "t", "--until-end", "-o", "json").splitlines()) == before


@pytest.mark.parametrize("options", [[], ["--permanent"]])
def test_topics_of_one_name_are_told_apart_by_id(cluster, options):
    fill(cluster)
    old_id = topic_id(cluster, "t")
    cluster.cairn("topic", "delete", "t", *options)
    cluster.create("t")
    produce(cluster, "t", [("k", "new")])
    wait_for_backup(cluster)

    message = refusal(cluster, "t")
    assert f"--id {old_id}: deleted" in message and f"--id {topic_id(cluster, 't')}: exists" in message
    assert read(cluster, "t", f"--id={old_id}") == EARLY_VALUES
    assert read(cluster, "t", f"--id={topic_id(cluster, 't')}") == ["new"]
    assert "has the id" in refusal(cluster, "t", "--id", "A" * 21 + "Q")


def test_a_name_means_the_topic_that_had_it_at_the_time(cluster):
    def note(**values):
        wait_for_backup(cluster)
        times.append((moment(), values))
        wait_for_backup(cluster)

    def create(name, value):
        cluster.create(name)
        produce(cluster, name, [("k", value)])

    times = []
    create("a", "first")
    note(a="first")

    cluster.cairn("topic", "delete", "a")
    cluster.cairn("topic", "undelete", "a", "--as", "b")
    create("a", "second")
    note(a="second", b="first")

    for name in "a", "b":
        cluster.cairn("topic", "delete", name)
    cluster.cairn("topic", "undelete", "a", "--as", "c")
    cluster.cairn("topic", "undelete", "b", "--as", "a")
    note(a="first", c="second")

    cluster.cairn("topic", "delete", "a")
    create("a", "third")
    note(a="third", c="second")

    cluster.cairn("topic", "undelete", "a", "--replace")
    note(a="first", c="second")
    cluster.cairn("topic", "delete", "c", "--permanent")
    note(a="first")

    for at, values in times:
        assert {name: read(cluster, name, "--at", at) for name in values} == {name: [value] for name, value in values.items()}
    assert "no topic was called c at" in refusal(cluster, "c", "--at", times[1][0])

    for at, values in times[1:4]:
        lose(cluster)
        restore(cluster.nodes[1], "--drill", "--at", at)
        cluster.start()
        assert {name: values_of(cluster, name) for name in values} == {name: [value] for name, value in values.items()}


def test_a_retention_that_is_too_short_is_undone(cluster):
    before = fill(cluster)
    produce(cluster, "t", [("k", "later")])
    wait_for_backup(cluster)
    cluster.cairn("config", "set", "--topic", "t", "retention.ms=7")
    wait_for(lambda: start_of(cluster, "t") == len(EARLY) + 1, "retention")
    wait_for_backup(cluster)
    after = moment()
    wait_for_backup(cluster)

    assert read(cluster, "t", "--at", before) == EARLY_VALUES
    assert read(cluster, "t") == [*EARLY_VALUES, "later"]
    assert read(cluster, "t", "--at", after) == []


def test_deleted_records_are_there_until_their_deletion(cluster):
    before = fill(cluster)
    assert delete_records(cluster, "t", 15).returncode == 0
    wait_for_backup(cluster)
    wait_for_backup(cluster)
    after = moment()
    wait_for_backup(cluster)

    assert read(cluster, "t", "--at", before) == EARLY_VALUES
    assert read(cluster, "t", "--at", after) == EARLY_VALUES[15:]


def test_compacted_tombstones_are_undone_by_time_and_by_offset(cluster):
    def table(*more):
        return {line["key"]: line["value"] for line in map(json.loads, run(cluster, "t", "-o", "json", *more).stdout.splitlines())}

    def is_compacted():
        produce(cluster, "t", [("filler", "x")])
        return set(values_of(cluster, "t")) == {"x"}

    before = fill(cluster, **COMPACTED)
    produce(cluster, "t", [(key, None) for key in dict(EARLY)])
    wait_for(is_compacted, "the compaction")
    wait_for_backup(cluster)

    assert table("--at", before) == table("--until-offset", len(EARLY)) == dict(EARLY)


def test_a_transaction_counts_whole_if_it_was_committed_by_the_time(cluster, tmp_path):
    def begin(name):
        producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": name})
        producer.init_transactions(GUARD_S)
        producer.begin_transaction()
        for partition in 0, 1:
            producer.produce("t", name, partition=partition)
        producer.flush(GUARD_S)
        return producer

    cluster.create("t", 2)
    late, aborted, early = begin("late"), begin("aborted"), begin("early")
    aborted.abort_transaction(GUARD_S)
    early.commit_transaction(GUARD_S)
    produce(cluster, "t", [(None, "plain")])
    before = moment()
    late.commit_transaction(GUARD_S)
    produce(cluster, "t", [(None, "after")])
    wait_for_backup(cluster)

    still_open = begin("open")
    wait_for(lambda: len(holding(segments_in(tmp_path), "open")) == 2, "the upload of the open transaction")
    assert read(cluster, "t", "--at", before) == ["early", "plain", "early"]
    assert read(cluster, "t") == ["late", "early", "plain", "after", "late", "early"]
    assert read(cluster, "t", "--partition", 1, "--format", "%p:%o\\n") == ["1:0", "1:2"]
    still_open.abort_transaction(GUARD_S)


def test_an_uploaded_record_with_a_future_timestamp_ends_nothing(cluster):
    cluster.create("t")
    writer = Writer(cluster, "t")
    writer.write("scheduled", timestamp=int(time.time() * 1000) + HOUR_MS // 2)
    writer.write("plain")
    writer.finish()
    wait_for_backup(cluster)
    before = moment()
    wait_for_backup(cluster)

    assert read(cluster, "t", "--at", before) == ["scheduled", "plain"]


def test_a_scheduled_record_that_is_uploaded_after_the_time_hides_no_earlier_one(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path, HOUR_MS))
    cluster.create("t")
    writer = Writer(cluster, "t")
    writer.write("scheduled", timestamp=int(time.time() * 1000) + HOUR_MS // 2)
    writer.write("earlier")
    writer.finish()
    before = moment()
    produce(cluster, "t", [("k", "later")])
    cluster.nodes[1].stop()

    assert read(cluster, "t", "--at", before) == ["scheduled", "earlier"]


def test_the_last_uploads_of_a_shutdown_are_read(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path, HOUR_MS))
    cluster.create("t")
    produce(cluster, "t", EARLY)
    before = moment()
    produce(cluster, "t", [("k", "last")])
    cluster.nodes[1].stop()

    assert read(cluster, "t") == [*EARLY_VALUES, "last"]
    assert read(cluster, "t", "--at", before) == EARLY_VALUES


def test_a_topic_is_read_as_it_was_before_its_tiering_was_switched_off(cluster):
    cluster.create("plain")
    before = fill(cluster, **TIERED)
    wait_for_cut(cluster.nodes[1])
    cluster.cairn("config", "set", "--topic", "t", "remote.storage.enable=false", "remote.log.delete.on.disable=true")
    produce(cluster, "t", [("k", "later")])
    wait_for_backup(cluster)
    after = moment()
    wait_for_backup(cluster)

    assert read(cluster, "t", "--at", before) == EARLY_VALUES
    assert read(cluster, "t", "--at", after)[-1] == "later"


def test_a_tiered_topic_is_read_with_its_deleted_records(cluster):
    cluster.create("plain")
    before = fill(cluster, **TIERED)
    produce(cluster, "t", [("k", "later")])
    wait_for_cut(cluster.nodes[1])
    assert read(cluster, "t", "--at", before) == EARLY_VALUES

    assert delete_records(cluster, "t", 15).returncode == 0
    wait_for_cut(cluster.nodes[1])
    after = moment()
    wait_for_cut(cluster.nodes[1])

    assert read(cluster, "t", "--at", before) == EARLY_VALUES
    assert read(cluster, "t", "--at", after) == [*EARLY_VALUES[15:], "later"]
    assert read(cluster, "t") == [*EARLY_VALUES, "later"]


def test_a_time_outside_the_window_names_it(cluster):
    fill(cluster)
    for at in "-2h", f"@{int(time.time() * 1000) + HOUR_MS}":
        message = refusal(cluster, "t", "--at", at)
        assert re.search(r"outside the window of t-0, which is from \S+Z to \S+Z", message), message

    assert "has a backup of a topic typo" in refusal(cluster, "typo")
    assert "has partitions 0 to 0" in refusal(cluster, "t", "--partition", 1)
    assert run(cluster, "t", "--at", "17").returncode == 2


def test_a_missing_or_damaged_object_fails_the_command(cluster, tmp_path):
    fill(cluster)
    produce(cluster, "t", [("k", "second-object")])
    wait_for_backup(cluster)
    cluster.nodes[1].kill()
    path, = holding(segments_in(tmp_path), "second-object")

    path.write_bytes(path.read_bytes().replace(b"second", b"secund"))
    done = run(cluster, "t")
    assert done.returncode == 1 and "INCOMPLETE" in done.stderr and "secund" not in done.stdout

    path.unlink()
    assert "MISSING" in refusal(cluster, "t") and path.name in refusal(cluster, "t")


@pytest.mark.parametrize("seed", [1, 2])
def test_random_transactions_are_read_as_of_each_time(clusters, tmp_path, seed):
    """Small chunks and segments put a transaction's marker many downloads after its records."""
    cluster = clusters(3, **backup_settings(tmp_path, remote_backup_delete_delay_ms=HOUR_MS, remote_log_chunk_bytes=1024))
    cluster.create("t", 2, 3)
    draw, committed, history = random.Random(seed), [], []
    options = {"bootstrap.servers": cluster.bootstrap, "linger.ms": 0, "retry.backoff.ms": 5}
    pending = {confluent_kafka.Producer({**options, "transactional.id": f"p{number}"}): [] for number in range(3)}
    plain = confluent_kafka.Producer(options)
    for producer in pending:
        producer.init_transactions(GUARD_S)

    for step in range(300):
        producer = draw.choice([plain, *pending])
        values = pending.get(producer, committed)
        if producer is not plain and values and draw.random() < 0.15:
            commits = draw.random() < 0.6
            (producer.commit_transaction if commits else producer.abort_transaction)(GUARD_S)
            committed += values if commits else []
            values.clear()
            continue

        if producer is not plain and not values:
            producer.begin_transaction()
        values.append(f"{step}:" + "x" * draw.randrange(2000))
        producer.produce("t", values[-1], partition=draw.randrange(2))
        producer.flush(GUARD_S)
        if step % 25 == 0:
            history.append((moment(), sorted(committed)))

    for producer in (producer for producer, values in pending.items() if values):
        producer.abort_transaction(GUARD_S)
    wait_for_backup(cluster)

    assert sorted(read(cluster, "t")) == sorted(committed)
    for at, expected in history:
        assert sorted(read(cluster, "t", "--at", at)) == expected


def test_a_partition_whose_replicas_are_all_lost_is_read(clusters, tmp_path):
    cluster = clusters(3, **backup_settings(tmp_path, remote_backup_delete_delay_ms=HOUR_MS))
    cluster.place("t", "3")
    produce(cluster, "t", EARLY)
    wait_for_backup(cluster)

    cluster.nodes[3].kill()
    for disk in cluster.nodes[3].disks:
        shutil.rmtree(disk)
    cluster.nodes[3].start()
    wait_for(lambda: cluster.ask("topic", "describe", "t")[0]["leader"] in (None, -1), "the partition to go offline")
    assert read(cluster, "t") == EARLY_VALUES
