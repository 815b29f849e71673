"""`cairn restore --at` gives the cluster back as it was before a mistake."""
import pathlib
import random
import re
import time

import confluent_kafka
import pytest
from support.backup_reading import EARLY, EARLY_VALUES, HOUR_MS, moment
from support.backup_tools import (COMPACTED, backup_settings, delete_records, holding, lose_and_restore, produce, records_of, segments_in,
                                  start_of, topic_id, wait_for_backup)
from support.clients import Writer
from support.cluster import CONTROLLER_PORT, GUARD_S, wait_for
from support.mirror_sync import commit
from support.restoring import TIERED, checkpoints, lose, offsets_of, refusal, restore, run, settings, values_of, wait_for_cut
from support.share_client import ACCEPT, ShareConsumer, set_group
from support.tokens import STANDARD, Person, holder
from support.validation_tools import ask, avro, import_schema, register, start_registry

WRITTEN_MS = slice(23, 31)  # In the header of a checkpoint.


def start(clusters, store, nodes=1, interval_ms=200, **more):
    return clusters(nodes, **backup_settings(store, interval_ms, remote_backup_delete_delay_ms=HOUR_MS, **more))


@pytest.fixture
def cluster(clusters, tmp_path):
    return start(clusters, tmp_path, deleted_topic_retention_ms=0)


def settled_moment(cluster):
    """A time whose last checkpoint has all that was done so far. The first wait may end with an earlier round's metadata."""
    wait_for_cut(cluster.nodes[1])
    wait_for_cut(cluster.nodes[1])
    at = moment()
    wait_for_cut(cluster.nodes[1])  # A deletion would otherwise end a topic's window before that time.
    return at


def pass_whole_seconds(cluster, at):
    """The window then has times that can be named without milliseconds."""
    wait_for(lambda: time.time() * 1000 > int(at[1:]) + 3000, "three seconds")
    wait_for_cut(cluster.nodes[1])


def remove_metadata(store, since, until):
    for path in map(pathlib.Path, checkpoints(store, "metadata")):
        if int(since[1:]) <= int.from_bytes(path.read_bytes()[WRITTEN_MS], "big") <= int(until[1:]):
            path.unlink()


def fill(cluster, *topics, **configs):
    for topic in topics:
        cluster.create(topic, **configs)
        produce(cluster, topic, EARLY)


def go_back(cluster, at, *more):
    """Returns the notes."""
    wait_for_cut(cluster.nodes[1])
    report = lose_and_restore(cluster, "--at", at, *more)
    assert (report["at_ms"], report["missing"]) == (int(at[1:]), [])
    return "\n".join(report["differences"])


def begin(cluster, name, *places):
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": name, "retry.backoff.ms": 5, "log_level": 0})
    producer.init_transactions(GUARD_S)
    producer.begin_transaction()
    for topic, partition in places:
        producer.produce(topic, name, partition=partition)
    assert producer.flush(GUARD_S) == 0
    return producer


def send_offset(cluster, producer, group, topic, offset):
    consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group})
    producer.send_offsets_to_transaction([confluent_kafka.TopicPartition(topic, 0, offset)], consumer.consumer_group_metadata(), GUARD_S)
    consumer.close()


def own_configs(cluster, topic):
    return cluster.cairn("kafka-configs", "--describe", "--entity-type", "topics", "--entity-name", topic)


# ---- records ----

@pytest.mark.parametrize("nodes, undelete_ms", [(1, 0), (3, HOUR_MS)], ids=["1", "3"])
def test_four_mistakes_are_undone(clusters, tmp_path, nodes, undelete_ms):
    def is_compacted():
        produce(cluster, "table", [("filler", "x")])
        return set(values_of(cluster, "table")) == {"x"}

    cluster = start(clusters, tmp_path, nodes, deleted_topic_retention_ms=undelete_ms)
    fill(cluster, "expired", "purged", "deleted", max_message_bytes=5000)
    fill(cluster, "table", **COMPACTED)
    commit(cluster, "g", "deleted", 7)
    commit(cluster, "g", "purged", 3)
    deleted_id = topic_id(cluster, "deleted")
    before = settled_moment(cluster)
    wait_for_cut(cluster.nodes[1])

    produce(cluster, "purged", [("k", "later")])
    commit(cluster, "g", "purged", 21)
    cluster.cairn("config", "set", "--topic", "expired", "retention.ms=7")
    assert delete_records(cluster, "purged", 15).returncode == 0
    produce(cluster, "table", [(key, None) for key in dict(EARLY)])
    cluster.cairn("topic", "delete", "deleted")
    fill(cluster, "deleted", "newer")
    wait_for(is_compacted, "the compaction")
    wait_for(lambda: start_of(cluster, "expired") == len(EARLY), "retention")

    notes = go_back(cluster, before)
    assert "another topic deleted was created since" in notes and "topic newer was created since" in notes
    assert "newer" not in cluster.cairn("topic", "list") and topic_id(cluster, "deleted") == deleted_id
    for topic in "expired", "purged", "deleted":
        assert values_of(cluster, topic) == EARLY_VALUES
        assert "max.message.bytes=5000" in own_configs(cluster, topic) and "retention.ms" not in own_configs(cluster, topic)
    assert dict(line.split()[2:] for line in sorted(records_of(cluster, "table"), key=lambda line: int(line.split()[1]))) == dict(EARLY)
    assert offsets_of(cluster, "g", ("deleted", 0), ("purged", 0)) == [7, 3]

    produce(cluster, "purged", [("k", "next")])
    assert "0 20 k next" in records_of(cluster, "purged")
    wait_for_backup(cluster)


def test_a_default_retention_that_is_too_short_is_undone(cluster):
    fill(cluster, "t")
    before = settled_moment(cluster)
    cluster.cairn("kafka-configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config", "log.retention.ms=7")
    wait_for(lambda: start_of(cluster, "t") == len(EARLY), "retention")

    go_back(cluster, before)
    wait_for_backup(cluster)
    assert values_of(cluster, "t") == EARLY_VALUES


@pytest.mark.parametrize("configs", [{}, TIERED], ids=["backed-up", "tiered"])
def test_a_transaction_returns_with_its_offsets_if_it_was_committed_by_then(cluster, configs):
    fill(cluster, "input")
    cluster.create("t", 2, **configs)
    both = ("t", 0), ("t", 1)
    late, aborted, early = begin(cluster, "late", *both), begin(cluster, "aborted", *both), begin(cluster, "early", *both)
    send_offset(cluster, early, "g", "input", 4)
    send_offset(cluster, late, "other", "input", 9)
    aborted.abort_transaction(GUARD_S)
    early.commit_transaction(GUARD_S)
    produce(cluster, "t", [(None, "plain")])
    before = moment()
    late.commit_transaction(GUARD_S)
    produce(cluster, "t", [(None, "after")])

    go_back(cluster, before)
    assert sorted(values_of(cluster, "t")) == ["early", "early", "plain"]
    assert offsets_of(cluster, "g", ("input", 0)) + offsets_of(cluster, "other", ("input", 0)) == [4, confluent_kafka.OFFSET_INVALID]

    begin(cluster, "late", *both).commit_transaction(GUARD_S)
    assert sorted(values_of(cluster, "t")) == ["early", "early", "late", "late", "plain"]
    wait_for_backup(cluster)


@pytest.mark.parametrize("configs", [{}, TIERED], ids=["backed-up", "tiered"])
def test_a_later_timestamp_ends_a_batch_and_no_transaction(clusters, tmp_path, configs):
    """Nothing is uploaded before the shutdown, and no checkpoint before the time has the topic."""
    cluster = start(clusters, tmp_path, interval_ms=HOUR_MS)
    cluster.create("first", **TIERED)
    produce(cluster, "first", EARLY)
    cluster.nodes[1].stop()
    cluster.start()

    created = moment()
    cluster.create("t", **configs)
    producer = begin(cluster, "whole", ("t", 0))
    writer = Writer(cluster, "t", compression_type="zstd", linger_ms=1000)
    writer.producer.list_topics("t", GUARD_S)
    for value, ahead_ms in ("kept" * 50, 0), ("of a clock that leads", 55_000), ("hidden", 0):
        writer.write(value, timestamp=int(time.time() * 1000) + ahead_ms)
    writer.finish()
    produce(cluster, "t", [(None, "hidden")])
    producer.produce("t", "whole")
    producer.commit_transaction(GUARD_S)
    assert len(values_of(cluster, "t")) == 6
    before = moment()
    cluster.create("newer")
    produce(cluster, "newer", EARLY)
    cluster.nodes[1].stop()

    remove_metadata(tmp_path, created, before)
    assert "topic t was created after that checkpoint" in str(lose_and_restore(cluster, "--at", before)["differences"])
    assert records_of(cluster, "t") == ["0 0  whole", "0 1  " + "kept" * 50, "0 5  whole"]
    assert values_of(cluster, "first") == EARLY_VALUES and "newer" not in cluster.cairn("topic", "list")

    cluster.nodes[1].kill()
    cluster.start()
    produce(cluster, "t", [("k", "next")])
    assert records_of(cluster, "t")[-1] == "0 7 k next"


def test_topics_that_come_and_go_between_two_checkpoints_have_their_names_of_the_time(clusters, tmp_path):
    cluster = start(clusters, tmp_path, interval_ms=1000, deleted_topic_retention_ms=HOUR_MS)
    fill(cluster, "replaced", "gone")
    first = settled_moment(cluster)
    for topic in "replaced", "gone":
        cluster.cairn("topic", "delete", topic)
    fill(cluster, "brief")
    cluster.create("replaced")
    produce(cluster, "replaced", [("k", "second")])
    before = moment()
    cluster.cairn("topic", "delete", "brief")
    last = moment()
    wait_for_cut(cluster.nodes[1])
    cluster.nodes[1].kill()

    remove_metadata(tmp_path, first, last)
    lose_and_restore(cluster, "--at", before)
    assert (values_of(cluster, "brief"), values_of(cluster, "replaced")) == (EARLY_VALUES, ["second"])
    assert "gone" not in cluster.cairn("topic", "list")


def test_a_tiered_topic_keeps_its_earlier_segments_in_the_store(cluster):
    fill(cluster, "plain")
    fill(cluster, "t", "emptied", **TIERED)
    wait_for_cut(cluster.nodes[1])
    assert delete_records(cluster, "emptied", len(EARLY)).returncode == 0
    before = settled_moment(cluster)
    for topic in "t", "emptied":
        produce(cluster, topic, [("k", "later")])

    go_back(cluster, before)
    assert not holding(pathlib.Path(cluster.nodes[1].disks[0]).glob("t-0/*.log"), "good-0")
    for topic in "t", "emptied":
        produce(cluster, topic, [("k", "next")])
    assert values_of(cluster, "t") == [*EARLY_VALUES, "next"] and records_of(cluster, "emptied") == ["0 20 k next"]
    wait_for_backup(cluster)


@pytest.mark.parametrize("mistake", ["retention", "records", "topic"])
def test_deleted_segments_of_a_tiered_topic_return(cluster, tmp_path, mistake):
    fill(cluster, "plain")
    fill(cluster, "t", **TIERED)
    for value in "second", "third":
        wait_for_cut(cluster.nodes[1])
        produce(cluster, "t", [("k", value)])
    before = settled_moment(cluster)
    produce(cluster, "t", [("k", "later")])
    wait_for_cut(cluster.nodes[1])

    if mistake == "retention":
        cluster.cairn("config", "set", "--topic", "t", "retention.ms=7")
        wait_for(lambda: start_of(cluster, "t") == len(EARLY) + 3, "retention")
    elif mistake == "records":
        assert delete_records(cluster, "t", len(EARLY) + 1).returncode == 0
    else:
        cluster.cairn("topic", "delete", "t")
    settled_moment(cluster)

    go_back(cluster, before)
    produce(cluster, "t", [("k", "next")])
    wait_for_backup(cluster)
    assert values_of(cluster, "t") == [*EARLY_VALUES, "second", "third", "next"]
    assert not holding(pathlib.Path(cluster.nodes[1].disks[0]).glob("t-0/*.log"), "third") and holding(segments_in(tmp_path), "later")


def test_each_time_can_be_tried_after_another_has_run(clusters, tmp_path):
    """Small chunks put a transaction's marker many downloads after its records."""
    cluster = start(clusters, tmp_path, 3, remote_log_chunk_bytes=1024)
    cluster.create("plain", 1, 3)
    cluster.create("tiered", 1, 3, **TIERED)
    draw, committed, history = random.Random(1), [], []
    options = {"bootstrap.servers": cluster.bootstrap, "linger.ms": 0, "retry.backoff.ms": 5, "log_level": 0}
    pending = {confluent_kafka.Producer({**options, "transactional.id": f"p{number}"}): [] for number in range(3)}
    plain = confluent_kafka.Producer(options)
    for producer in pending:
        producer.init_transactions(GUARD_S)
    wait_for_cut(cluster.nodes[1])

    for step in range(200):
        producer = draw.choice([plain, *pending])
        values = pending.get(producer, committed)
        if producer is not plain and values and draw.random() < 0.2:
            commits = draw.random() < 0.6
            (producer.commit_transaction if commits else producer.abort_transaction)(GUARD_S)
            committed += values if commits else []
            values.clear()
        else:
            if producer is not plain and not values:
                producer.begin_transaction()
            values.append(f"{step}:" + "x" * draw.randrange(2000))
            producer.produce(draw.choice(["plain", "tiered"]), values[-1])
            producer.flush(GUARD_S)
        if step % 60 == 59:
            history.append((moment(), sorted(committed)))

    for producer in (producer for producer, values in pending.items() if values):
        producer.commit_transaction(GUARD_S)
    wait_for_cut(cluster.nodes[1])

    for at, expected in history[1], history[2], history[0]:
        report = lose_and_restore(cluster, "--at", at)
        assert sorted(values_of(cluster, "plain") + values_of(cluster, "tiered")) == expected
        produce(cluster, "plain", [("k", "of this attempt")])
        wait_for_cut(cluster.nodes[1], "--from", report["generation"])


# ---- share groups and schemas ----

def test_a_share_group_gets_later_records_again_also_of_a_deleted_topic(clusters, tmp_path):
    def accept(count):
        consumer = ShareConsumer(cluster, "jobs")
        offsets = consumer.acquire(count)
        consumer.acknowledge(dict.fromkeys(offsets, ACCEPT))
        consumer.close()
        return offsets

    cluster = start(clusters, tmp_path, share_coordinator_state_topic_num_partitions=3, deleted_topic_retention_ms=0)
    fill(cluster, "jobs")
    set_group(cluster, share_auto_offset_reset="earliest")
    accept(4)
    before = settled_moment(cluster)
    accept(3)
    wait_for_cut(cluster.nodes[1])
    cluster.cairn("topic", "delete", "jobs")

    go_back(cluster, before)
    assert accept(2) == [4, 5]


def test_a_deleted_subject_returns_and_no_later_id_is_given_again(cluster):
    node = start_registry(cluster).nodes[1]
    fill(cluster, "t")
    first = register(node, "orders-value", avro("Order"))
    before = settled_moment(cluster)
    wait_for_cut(node)

    ask(node, "DELETE", "/subjects/orders-value")
    ask(node, "DELETE", "/subjects/orders-value?permanent=true")
    import_schema(node, "imported", 900000000)

    go_back(cluster, before)
    assert ask(node, "GET", "/subjects") == ["orders-value"]
    assert ask(node, "GET", "/subjects/orders-value/versions/1")["id"] == first
    assert register(node, "new", avro("New")) > 900000000


# ---- users, ACLs and tokens ----

def start_secured(clusters, store, **more):
    """Anonymous clients are super users, and others log in on port 9094."""
    cluster = clusters(1, start=False, **backup_settings(store, remote_backup_delete_delay_ms=HOUR_MS, **more), authorizer_class_name=STANDARD,
                       super_users="User:ANONYMOUS", sasl_enabled_mechanisms="SCRAM-SHA-256,SCRAM-SHA-512", delegation_token_secret_key="a key")
    host = cluster.nodes[1].host
    cluster.settings["listeners"] = f"PLAINTEXT://{host}:9092,SASL_PLAINTEXT://{host}:9094,CONTROLLER://{host}:{CONTROLLER_PORT}"
    return cluster.start()


def acls_of(cluster):
    return sorted((acl["user"], acl["permission"].lower()) for acl in cluster.ask("acl", "list"))


def test_removed_access_returns_only_on_request(clusters, tmp_path):
    def person(name, password):
        return Person(cluster, tmp_path, name, password, "SCRAM-SHA-512")

    def admitted():
        logins = [f"{name}:{password}" for name, password in (("same", "p"), ("removed", "p"), ("changed", "p"), ("changed", "new"), ("added", "p"))
                  if person(name, password).run("topic", "list").returncode == 0]
        return logins + [name for name, token in tokens.items() if holder(cluster, tmp_path, token).run("topic", "list").returncode == 0]

    cluster = start_secured(clusters, tmp_path / "store")
    fill(cluster, "t")
    for name in "same", "removed", "changed":
        cluster.cairn("user", "add", name, text="p\n")
        cluster.cairn("acl", "add", name, "describe", "--topic", "t")
    tokens = {name: person("same", "p").rows("token", "create")[0] for name in ("valid", "expired")}
    before = settled_moment(cluster)

    cluster.cairn("user", "remove", "removed")
    cluster.cairn("acl", "remove", "removed", "describe", "--topic", "t")
    cluster.cairn("user", "add", "changed", text="new\n")
    cluster.cairn("acl", "add", "changed", "describe", "--topic", "t", "--deny")
    cluster.cairn("user", "add", "added", text="p\n")
    cluster.cairn("acl", "add", "added", "describe", "--topic", "t")
    person("same", "p").does("token", "expire", tokens["expired"]["token"])
    tokens["later"] = person("same", "p").rows("token", "create")[0]
    settled_moment(cluster)

    notes = go_back(cluster, before)
    for words in ("user removed was removed since, and returns only with --restore-access", "credentials of user changed were changed since",
                  "user added was added since", f"token {tokens['expired']['token']} of same was removed since",
                  f"token {tokens['later']['token']} of same was added since", "for User:removed from host * on LITERAL TOPIC t was removed since",
                  "DENY DESCRIBE for User:changed from host * on LITERAL TOPIC t was added since, and stays"):
        assert words in notes
    assert admitted() == ["same:p", "changed:new", "valid"]
    assert acls_of(cluster) == [("changed", "allow"), ("changed", "deny"), ("same", "allow")]

    assert "user removed was removed since, and RETURNS" in str(lose_and_restore(cluster, "--at", before, "--restore-access")["differences"])
    assert admitted() == ["same:p", "removed:p", "changed:p", "valid", "expired"]
    assert acls_of(cluster) == [("changed", "allow"), ("changed", "deny"), ("removed", "allow"), ("same", "allow")]


def test_access_that_a_restored_cluster_has_removed_stays_removed_in_a_second_restore(clusters, tmp_path):
    cluster = start_secured(clusters, tmp_path)
    fill(cluster, "t")
    cluster.cairn("user", "add", "alice", text="p\n")
    cluster.cairn("acl", "add", "alice", "describe", "--topic", "t")
    before = settled_moment(cluster)
    go_back(cluster, before)

    cluster.cairn("user", "remove", "alice")
    cluster.cairn("acl", "remove", "alice")
    cluster.cairn("acl", "add", "bob", "describe", "--topic", "t", "--deny")
    settled_moment(cluster)

    assert "user alice was removed since, and returns only with --restore-access" in go_back(cluster, before)
    assert "alice" not in cluster.cairn("user", "list")
    assert acls_of(cluster) == [("bob", "deny")]


def test_no_resource_opens_to_all_users_for_lack_of_acls(clusters, tmp_path):
    cluster = start_secured(clusters, tmp_path, allow_everyone_if_no_acl_found="true")
    fill(cluster, "was-open", "was-closed")
    cluster.cairn("acl", "add", "alice", "describe", "--topic", "was-closed")
    before = settled_moment(cluster)

    cluster.cairn("acl", "add", "bob", "describe", "--topic", "was-open")
    cluster.cairn("acl", "remove", "alice")
    settled_moment(cluster)

    assert "all ACLs on LITERAL TOPIC was-closed were removed since" in refusal(cluster.nodes[1], "--at", before, "--dry-run")
    assert "may admit all users" in str(restore(cluster.nodes[1], "--at", before, "--dry-run", "--allow-weaker-security")["differences"])
    go_back(cluster, before, "--restore-access")
    assert acls_of(cluster) == [("alice", "allow"), ("bob", "allow")]


@pytest.mark.parametrize("is_open", ["true", "false"])
def test_a_deleted_topic_returns_with_the_acls_that_guarded_it(clusters, tmp_path, is_open):
    cluster = start_secured(clusters, tmp_path, allow_everyone_if_no_acl_found=is_open)
    fill(cluster, "gone-kept", "gone-erased", "owned", "remaining")
    cluster.cairn("acl", "add", "eve", "read", "--topic", "gone-", "--prefix")
    cluster.cairn("acl", "add", "eve", "read", "--topic", "gone", "--prefix", "--deny")
    cluster.cairn("acl", "add", "alice", "read", "--topic", "owned")
    before = settled_moment(cluster)

    cluster.cairn("topic", "delete", "gone-kept")
    for topic in "gone-erased", "owned":
        cluster.cairn("topic", "delete", topic, "--permanent")
    cluster.cairn("acl", "remove", "eve", "read", "--topic", "gone", "--prefix", "--deny")
    cluster.cairn("acl", "remove", "alice")
    settled_moment(cluster)

    notes = go_back(cluster, before)
    for topic in "gone-kept", "gone-erased":
        assert f"DENY READ for User:eve from host * on LITERAL TOPIC {topic} is added" in notes
    owner = [("alice", "allow")] if is_open == "true" else []
    assert acls_of(cluster) == [*owner, ("eve", "allow"), ("eve", "deny"), ("eve", "deny")]


# ---- bad times, missing objects and plans ----

def test_a_time_outside_the_window_names_it(cluster, tmp_path):
    node = cluster.nodes[1]
    fill(cluster, "t")
    pass_whole_seconds(cluster, settled_moment(cluster))
    lose(cluster)

    for at in "-2h", "-30m", "@0", f"@{int(time.time() * 1000) + HOUR_MS}":
        found = re.search(r"outside the window, which is from (\S+Z) to (\S+Z)\.", refusal(node, "--at", at))
        assert found
    for end in found.groups():
        assert restore(node, "--at", end, "--dry-run")["at_ms"]

    for more in ("--at", "17"), ("--at", "soon"), ("--restore-access",), ("--at", "-1s", "--latest-cut"):
        assert run(node, *more).returncode == 2
    assert not list(tmp_path.glob("restores")) and not pathlib.Path(node.disks[0]).exists()


def test_a_cluster_without_a_backup_has_no_window(clusters, tmp_path):
    cluster = clusters(1, **settings(tmp_path))
    fill(cluster, "t", **TIERED)
    before = settled_moment(cluster)
    wait_for_cut(cluster.nodes[1])
    assert "--at needs a backup" in refusal(cluster.nodes[1], "--at", before, "--dry-run")


@pytest.mark.parametrize("text", ["good-0", "tiered-value", "a-group"])
def test_a_missing_object_fails_before_anything_is_written(cluster, tmp_path, text):
    node = cluster.nodes[1]
    fill(cluster, "t")
    cluster.create("tiered", **TIERED)
    produce(cluster, "tiered", [("k", "tiered-value")])
    commit(cluster, "a-group", "t", 3)
    before = settled_moment(cluster)
    wait_for_cut(node)
    lose(cluster)

    path, = holding(segments_in(tmp_path), text)
    path.unlink()
    assert path.name in refusal(node, "--at", before)
    assert not list(tmp_path.glob("restores")) and not pathlib.Path(node.disks[0]).exists()


def test_older_metadata_does_not_stand_in_for_lost_checkpoints(clusters, tmp_path):
    cluster = clusters(1, **backup_settings(tmp_path, 400, remote_backup_delete_delay_ms=20000))
    fill(cluster, "t")
    first = settled_moment(cluster)
    pass_whole_seconds(cluster, first)
    before = settled_moment(cluster)
    wait_for_cut(cluster.nodes[1])
    lose(cluster)

    remove_metadata(tmp_path, first, before)
    assert "the metadata checkpoints between" in refusal(cluster.nodes[1], "--at", before)


def test_a_topic_that_was_deleted_before_its_upload_has_to_be_named(cluster):
    fill(cluster, "t", "other")
    settled_moment(cluster)
    producer = begin(cluster, "holds the uploads back", ("t", 0))
    before = moment()
    cluster.cairn("topic", "delete", "t")
    wait_for_cut(cluster.nodes[1])

    said = refusal(cluster.nodes[1], "--at", before, "--dry-run")
    assert "outside the window of t-0" in said and "--ignore-topic t" in said
    assert "topic t is named by --ignore-topic" in go_back(cluster, before, "--ignore-topic", "t")
    assert values_of(cluster, "t") == values_of(cluster, "other") == EARLY_VALUES
    del producer


def test_all_nodes_take_the_time_of_the_plan(clusters, tmp_path):
    cluster = start(clusters, tmp_path, 3)
    first, second, third = cluster.nodes.values()
    fill(cluster, "t")
    before = settled_moment(cluster)
    pass_whole_seconds(cluster, before)
    lose(cluster)

    ago = f"-{(int(time.time() * 1000) - int(before[1:])) // 1000}s"
    assert "each node of this drill" in refusal(first, "--at", ago, "--drill")
    plan = restore(first, "--at", ago)
    joined = restore(second, "--at", ago)
    assert (joined["generation"], joined["at_ms"]) == (plan["generation"], plan["at_ms"])
    assert "counts from when node 1 made the plan" in str(joined["warnings"])

    for more in (), ("--at", before), ("--at", "-9m"):
        assert f"has another time: --at @{plan['at_ms']}" in refusal(third, *more)
    assert "another choice of --restore-access" in refusal(third, "--at", ago, "--restore-access")
    assert restore(third, "--at", f"@{plan['at_ms']}")["generation"] == plan["generation"]

    assert "has another time" in refusal(first, "--at", before)
    again = [restore(node, "--at", before, "--new") for node in cluster.nodes.values()]
    assert len({report["generation"] for report in again} - {plan["generation"]}) == 1
    cluster.start()
    assert values_of(cluster, "t") == EARLY_VALUES


def test_the_only_node_makes_a_plan_for_each_time(cluster):
    node = cluster.nodes[1]
    fill(cluster, "t")
    before = settled_moment(cluster)
    produce(cluster, "t", [("k", "later")])
    wait_for_cut(node)
    lose(cluster)

    reports = [restore(node, *more) for more in ((), ("--at", before), ("--at", before), ())]
    assert [report["at_ms"] for report in reports] == [None, int(before[1:]), int(before[1:]), None]
    assert len({report["generation"] for report in reports}) == 3
    cluster.start()
    assert values_of(cluster, "t") == [*EARLY_VALUES, "later"]
