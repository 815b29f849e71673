"""Everything of a mirror but its records: topics, configs, group offsets, ACLs and promotions. The source is a second Cairn."""
import base64
import contextlib
import pathlib
import re
import signal
import socket
import socketserver
import struct
import threading

import pytest

from support.clients import kcat, ask, packed
from support.cluster import BROKER_PORT, GUARD_S, Cluster, own_address, wait_for
from support.mirror_sync import (ALL, ALTER, AUTHORIZER, CLUSTER, DENY, DESCRIBE, DESCRIBE_CONFIGS, GROUP, PREFIXED, TOPIC, TXN_ID,
                                 WRITE, acl, acls, add_acls, add_partitions, ask_coordinator, commit, committed, mirror, own_configs,
                                 problem, remove_acls, rows, running, status, wait_for_offset, wait_for_rounds, write)
from support.schemas import Codec, api_keys, call

SMALL = {"offsets_topic_num_partitions": 3, "auto_create_topics_enable": "false"}
NEVER = {"consumer.offset.sync.ms": 86400000, "topic.config.sync.ms": 86400000}
POLICY_VIOLATION, STALE_BROKER_EPOCH = 44, 77
KAFKA_2_1 = {"metadata": 7, "fetch": 10, "list_offsets": 4, "offset_for_leader_epoch": 2, "describe_configs": 2, "list_groups": 2,
             "offset_fetch": 5, "describe_acls": 1, "create_acls": 1}


@pytest.fixture(scope="module")
def source():
    cluster = Cluster(1, log_retention_hours=1000, super_users="User:ANONYMOUS", **SMALL, **AUTHORIZER)
    yield cluster.start()
    cluster.end(False)


def partition_count(cluster, topic):
    return len(call(running(cluster), "metadata", 7, topics=[{"name": topic}])["topics"][0]["partitions"])


def set_config(cluster, topic, name, value):
    change = {"name": name, "config_operation": int(value is None), "value": value}
    response = call(running(cluster), "incremental_alter_configs", 0, resources=[{"resource_type": TOPIC, "resource_name": topic, "configs": [change]}])
    assert response["responses"][0]["error_code"] == 0, response


def deliver(target, broker_id, group, topic, offset, source_offset=None, sent_ms=None):
    """CommitMirrorOffsets for a group that has moved at the source, as a sync broker sends it. Yields the error code."""
    node = target.nodes[1]
    metadata = b"".join(path.read_bytes() for path in pathlib.Path(node.disks[0]).glob("__cluster_metadata-0/*.log"))
    mirror_id = base64.urlsafe_b64decode(re.search(rb"(?s)@id..([\w-]{22})", metadata)[1] + b"==")
    topic_id = call(node, "metadata", 12, topics=[{"name": topic}])["topics"][0]["topic_id"]
    tags = b"\0" if source_offset is None else b"\1\0\x08" + struct.pack(">q", source_offset)
    offsets = packed([topic_id + struct.pack(">iqi", 0, offset, -1) + packed("") + b"\2" + tags])
    body = b"\0" + struct.pack(">i", broker_id) + packed("m") + mirror_id + packed([packed(group) + offsets + b"\0"]) + packed([]) * 2
    body += b"\0" if sent_ms is None else b"\1\1\x08" + struct.pack(">q", sent_ms)
    return struct.unpack_from(">h", ask(node, 31003, 0, body), 5)[0]


@contextlib.contextmanager
def old_versions(host, node, before_request=lambda key: None):
    """A proxy at `host` through which `node` has the API versions of Kafka 2.1."""
    newest = {api_keys()[name]: version for name, version in KAFKA_2_1.items()}

    def read(stream):
        size = stream.read(4)
        return stream.read(struct.unpack(">i", size)[0]) if size else b""

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), socket.create_connection((node.host, node.port)) as inner, inner.makefile("rb") as answers:
                while request := read(self.rfile):
                    before_request(struct.unpack_from(">h", request)[0])
                    inner.sendall(struct.pack(">i", len(request)) + request)
                    response = read(answers)
                    if response and struct.unpack_from(">hh", request) == (api_keys()["api_versions"], 0):
                        codec = Codec("api_versions", "response", 0)
                        keys = [{**key, "max_version": newest.get(key["api_key"], key["max_version"])} for key in codec.decode(response[4:])["api_keys"]]
                        response = response[:4] + codec.encode({"api_keys": keys})
                    self.wfile.write(struct.pack(">i", len(response)) + response)

    with socketserver.ThreadingTCPServer((host, BROKER_PORT), Handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


def test_topics_partitions_and_configs_follow_the_source(source, clusters):
    target = clusters(1, **SMALL)
    source.create("a.one", 2, cleanup_policy="compact", min_insync_replicas=1, unclean_leader_election_enable="true")
    for name in ("a.excluded", "a.local", "other"):
        source.create(name)
    target.create("a.local", 3)
    mirror(target, source, r"a\..*", **{"mirror.topics.exclude": ".*excluded", "acl.sync.enable": "false"})
    problem(target, "a.local", "has a topic of that name")
    assert [partition_count(target, name) for name in ("a.one", "a.local", "a.excluded", "other")] == [2, 3, 0, 0]
    assert own_configs(target, "a.one") == {"cleanup.policy": "compact", "retention.ms": "3600000000"}
    assert own_configs(target, "a.local") == {}

    assert add_partitions(target, "a.one", 3) == POLICY_VIOLATION
    assert add_partitions(source, "a.one", 4) == 0
    set_config(target, "a.one", "min.insync.replicas", "1")
    set_config(source, "a.one", "cleanup.policy", None)
    set_config(source, "a.one", "retention.ms", "77777777")
    wait_for(lambda: own_configs(target, "a.one") == {"retention.ms": "77777777", "min.insync.replicas": "1"}, "the new configs")
    wait_for(lambda: partition_count(target, "a.one") == 4, "the new partitions")

    target.cairn("topic", "delete", "a.local")
    wait_for(lambda: rows(target, "a.local") and status(target)["synced"] and not status(target)["problems"], "the problem to go away")
    assert target.nodes[1].log().count("has a topic of that name") == 1

    source.cairn("topic", "delete", "a.one")
    problem(target, "does not list topic a.one")
    source.create("a.one", 6)
    problem(target, "a.one was deleted and created again")
    assert partition_count(target, "a.one") == 4
    assert own_configs(target, "a.one")["retention.ms"] == "77777777"


def test_only_the_first_source_is_copied_and_never_the_cluster_itself(source, clusters):
    target, other = clusters(1, **SMALL), clusters(1, **SMALL)
    other.create("b.other")
    mirror(target, target, r"b\..*")
    problem(target, "cannot mirror itself", "cairn import")
    target.cairn("mirror", "alter", "m", "--config", "bootstrap.servers=" + source.bootstrap)
    wait_for(lambda: status(target)["synced"], "the first round")
    target.run("mirror", "alter", "m", "--config", "bootstrap.servers=" + other.bootstrap)
    problem(target, "not to this mirror's source")
    assert not status(target)["synced"] and partition_count(target, "b.other") == 0


def test_a_topic_is_not_created_without_its_configs(clusters):
    source, target = clusters(1, allow_everyone_if_no_acl_found="true", **SMALL, **AUTHORIZER), clusters(1, **SMALL)
    source.create("c")
    add_acls(source, acl(TOPIC, "c", "ANONYMOUS"))
    mirror(target, source, "c")
    problem(target, "topic c is not mirrored", "DescribeConfigs")
    problem(target, "has no authorizer")
    assert partition_count(target, "c") == 0
    add_acls(source, acl(TOPIC, "c", "ANONYMOUS", DESCRIBE_CONFIGS))
    wait_for(lambda: partition_count(target, "c") == 1, "the topic")


def test_group_offsets_are_copied_held_and_kept_from_groups_with_members(source, clusters):
    target = clusters(1, **SMALL)
    source.create("d")
    write(source, "d", 10)
    epoch = call(source.nodes[1], "metadata", 7, topics=[{"name": "d"}])["topics"][0]["partitions"][0]["leader_epoch"]
    commit(source, "plain", "d", 7, epoch, "note")
    commit(source, "ahead", "d", 15, epoch)
    commit(source, "unwanted", "d", 1)
    mirror(target, source, "d", **{"mirror.groups.include": "plain|ahead|moved|witness"})
    wait_for(lambda: committed(target, "plain", "d") == (7, epoch, "note"), "the offset")
    wait_for(lambda: committed(target, "ahead", "d") == (10, -1, ""), "the end in place of the offset")
    write(source, "d", 10)
    wait_for(lambda: committed(target, "ahead", "d") == (15, epoch, ""), "the held offset")
    commit(source, "plain", "d", 2)
    wait_for_offset(target, "plain", "d", 2)

    joined = ask_coordinator(target, "join_group", 3, "moved", session_timeout_ms=GUARD_S * 1000, rebalance_timeout_ms=1000,
                             protocol_type="test", protocols=[{"name": "test"}])
    ask_coordinator(target, "sync_group", 2, "moved", generation_id=joined["generation_id"], member_id=joined["member_id"])
    commit(source, "moved", "d", 4)
    wait_for_rounds(source, target, "d")
    assert committed(target, "moved", "d")[0] == -1
    commit(target, "moved", "d", 9, generation_id_or_member_epoch=joined["generation_id"], member_id=joined["member_id"])
    ask_coordinator(target, "leave_group", 2, "moved", member_id=joined["member_id"])
    wait_for_rounds(source, target, "d")
    assert committed(target, "moved", "d")[0] == 9, "a group that has moved here is not set back"
    assert committed(target, "unwanted", "d")[0] == -1

    def records():
        return sum(row["latest"] for row in target.ask("topic", "offsets", "__consumer_offsets"))

    before = records()
    wait_for_rounds(source, target, "d")
    assert records() - before == 2, "only the witness has changed"


def test_groups_of_an_old_source_are_read_one_by_one_by_a_broker_without_describe(clusters):
    host = own_address()
    source = clusters(1, start=False, advertised_listeners="PLAINTEXT://%s:%d" % (host, BROKER_PORT), **SMALL)
    target = clusters(1, allow_everyone_if_no_acl_found="true", **SMALL, **AUTHORIZER)
    add_acls(target, acl(CLUSTER, "kafka-cluster", "ANONYMOUS", ALL), acl(CLUSTER, "kafka-cluster", "ANONYMOUS", DESCRIBE, DENY))
    with old_versions(host, source.nodes[1]):
        source.start().create("old")
        write(source, "old", 50)
        for number in range(50):
            commit(source, "group%d" % number, "old", number)
        mirror(target, source, "old", **{"bootstrap.servers": "%s:%d" % (host, BROKER_PORT)})
        wait_for(lambda: [committed(target, "group%d" % number, "old")[0] for number in range(50)] == list(range(50)), "the offsets")
        assert not status(target)["problems"]


def test_acls_stay_when_their_topic_is_deleted_in_the_middle_of_a_round(clusters):
    host, armed = own_address(), []
    source = clusters(1, start=False, advertised_listeners="PLAINTEXT://%s:%d" % (host, BROKER_PORT), super_users="User:ANONYMOUS", **SMALL, **AUTHORIZER)
    target = clusters(1, super_users="User:ANONYMOUS", **SMALL, **AUTHORIZER)
    guard, later = acl(TOPIC, "t", "eve", permission=DENY), acl(TOPIC, "later", "ann")

    def delete(key):
        if key == api_keys()["describe_acls"] and armed and armed.pop():
            call(source.nodes[1], "delete_topics", 3, topic_names=["t"])
            remove_acls(source, guard)
            add_acls(source, later)

    with old_versions(host, source.nodes[1], delete):
        source.start().create("t")
        add_acls(source, guard)
        mirror(target, source, ".*", **{"bootstrap.servers": "%s:%d" % (host, BROKER_PORT)})
        wait_for(lambda: guard in acls(target) and partition_count(target, "t"), "the copy")

        armed.append(True)
        wait_for(lambda: later in acls(target), "a later round")
        assert acls(target) == {guard, later}


def test_acls_reach_only_what_is_mirrored(clusters):
    source, target = (clusters(1, super_users="User:ANONYMOUS", **SMALL, **AUTHORIZER) for _ in range(2))
    source.create("e.one")
    target.create("e.local")
    own = acl(TOPIC, "e.one", "both")
    copied = {acl(TOPIC, "e.one", "ann"), acl(TOPIC, "e.future", "ann"), acl(TOPIC, "e.o", "bob", pattern=PREFIXED),
              acl(GROUP, "g", "ann"), acl(GROUP, "*", "eve", permission=DENY), acl(TXN_ID, "t", "ann", WRITE, pattern=PREFIXED)}
    narrowed = {acl(TOPIC, "*", "admin", ALTER), acl(TOPIC, "e.", "eve", permission=DENY, pattern=PREFIXED)}
    left_out = {acl(CLUSTER, "kafka-cluster", "admin", ALTER), acl(TOPIC, "e.local", "ann"), acl(TOPIC, "other", "ann"), acl(GROUP, "*", "admin")}
    add_acls(source, own, *copied, *narrowed, *left_out)
    add_acls(target, own)
    mirror(target, source, r"e\..*")
    expected = {own, *copied, acl(TOPIC, "e.one", "admin", ALTER), acl(TOPIC, "e.one", "eve", permission=DENY)}
    wait_for(lambda: acls(target) == expected, "the ACLs")
    problem(target, "User:admin on GROUP *")
    remove_acls(source, own, *copied, *narrowed)
    wait_for(lambda: acls(target) == {own}, "only the mirror's ACLs to go")


@pytest.mark.parametrize("topics, settings", [("p.a", {}), (".*", {"mirror.topics.exclude": "p.a-secret"})])
def test_a_prefix_that_reaches_topics_outside_the_mirror_is_not_copied(clusters, topics, settings):
    source, target = (clusters(1, super_users="User:ANONYMOUS", **SMALL, **AUTHORIZER) for _ in range(2))
    source.create("p.a")
    add_acls(source, acl(TOPIC, "p.a", "bob", pattern=PREFIXED))
    mirror(target, source, topics, **settings)
    wait_for(lambda: acls(target), "the ACL")
    assert acls(target) == {acl(TOPIC, "p.a", "bob")}


def test_a_planned_promotion_of_all_takes_the_newest_topics_along(source, clusters):
    target = clusters(1, **SMALL)
    source.create("q.old")
    mirror(target, source, r"q\..*", **{"metadata.max.age.ms": "3600000"})
    wait_for(lambda: status(target)["synced"], "the first round")
    source.create("q.new")
    write(source, "q.new", 3)
    target.cairn("mirror", "promote", "m")
    assert [row["state"] for row in rows(target, "q.new")] == ["STOPPED"]
    assert kcat(target, "-C", "-e", "-q", "-t", "q.new").split() == ["record"] * 3


def test_a_planned_promotion_denies_writes_and_syncs_once_more(source, clusters):
    target = clusters(1, super_users="User:ANONYMOUS", **SMALL, **AUTHORIZER)
    source.create("f.one")
    source.create("f.two")
    mirror(target, source, r"f\..*", **NEVER)
    wait_for(lambda: status(target)["synced"], "the first round")
    write(source, "f.one", 5)
    commit(source, "late", "f.one", 5)
    set_config(source, "f.one", "retention.ms", "88888888")
    target.cairn("mirror", "promote", "m", "f.one", "--deny-writes")
    assert acl(TOPIC, "f.one", "*", WRITE, DENY) in acls(source)
    assert acls(target) == set()
    assert committed(target, "late", "f.one")[0] == 5
    assert own_configs(target, "f.one")["retention.ms"] == "88888888"
    assert [(row["state"], row["notes"]) for row in rows(target, "f.one") + rows(target, "f.two")] == [("STOPPED", []), ("MIRRORING", [])]
    write(target, "f.one", 1)
    assert add_partitions(target, "f.one", 2) == 0

    write(source, "f.two", 1)
    commit(target, "late", "f.one", 6)
    commit(source, "late", "f.one", 1)
    target.cairn("mirror", "alter", "m", "--config", "consumer.offset.sync.ms=100")
    wait_for_rounds(source, target, "f.two")
    assert [deliver(target, 1, "late", topic, 1) for topic in ("f.one", "f.two")] == [0, 0]
    assert deliver(target, 2, "late", "f.two", 0) == STALE_BROKER_EPOCH
    assert committed(target, "late", "f.two")[0] == 1
    assert committed(target, "late", "f.one")[0] == 6, "the offsets of a promoted topic are its own"


def test_a_move_that_is_delivered_twice_does_not_undo_a_commit_here(source, clusters):
    target = clusters(1, **SMALL)
    source.create("twice")
    mirror(target, source, "twice", **NEVER)
    wait_for(lambda: partition_count(target, "twice") == 1, "the topic")
    commit(target, "other", "twice", 0)

    assert deliver(target, 1, "moved", "twice", 5, source_offset=5) == 0
    assert committed(target, "moved", "twice")[0] == 5
    commit(target, "moved", "twice", 8)
    assert deliver(target, 1, "moved", "twice", 5, source_offset=5) == 0
    assert committed(target, "moved", "twice")[0] == 8

    assert deliver(target, 1, "moved", "twice", 6, source_offset=6) == 0
    assert committed(target, "moved", "twice")[0] == 6


def test_a_request_that_a_later_one_has_overtaken_changes_no_offset(source, clusters):
    target = clusters(1, **SMALL)
    source.create("overtaken")
    mirror(target, source, "overtaken", **NEVER)
    wait_for(lambda: partition_count(target, "overtaken") == 1, "the topic")
    commit(target, "other", "overtaken", 0)

    deliver(target, 1, "moved", "overtaken", 5, source_offset=5, sent_ms=2000)
    deliver(target, 1, "moved", "overtaken", 3, source_offset=3, sent_ms=1000)
    assert committed(target, "moved", "overtaken")[0] == 5

    commit(target, "moved", "overtaken", 8)
    deliver(target, 1, "moved", "overtaken", 3, source_offset=3, sent_ms=1000)
    assert committed(target, "moved", "overtaken")[0] == 8

    deliver(target, 1, "moved", "overtaken", 3, source_offset=3, sent_ms=3000)
    assert committed(target, "moved", "overtaken")[0] == 3


def test_a_forced_promotion_needs_no_source_and_notes_what_is_missing(clusters):
    source, target = clusters(1, **SMALL), clusters(1, **SMALL)
    source.create("g.one")
    source.create("g.two")
    write(source, "g.one", 3)
    mirror(target, source, r"g\..*")
    wait_for(lambda: [row["end"] for row in rows(target, "g.one")] == [3], "the records")
    target.cairn("mirror", "pause", "m")
    wait_for(lambda: rows(target, "g.one")[0]["state"] == "PAUSED", "the pause")
    write(source, "g.one", 4)
    commit(source, "ahead", "g.one", 6, 0)
    target.cairn("mirror", "promote", "m", "g.one", "--force")
    assert [(note["kind"], note["text"]) for note in rows(target, "g.one")[0]["notes"]] == [("missing", "3-6")]
    assert committed(target, "ahead", "g.one") == (3, -1, "")

    source.nodes[1].kill()
    target.cairn("mirror", "promote", "m", "--force")
    write(target, "g.two", 1)
    wait_for(lambda: not status(target)["problems"], "the mirror to be done")


def test_another_broker_finishes_a_promotion(clusters):
    source, target = clusters(1, **SMALL), clusters(3, **SMALL)
    source.create("h", 3)
    write(source, "h", 30)
    commit(source, "reader", "h", 0)
    mirror(target, source, "h")
    wait_for_offset(target, "reader", "h", 0)
    assert [len(row["replicas"]) for row in target.ask("topic", "describe", "h")] == [3, 3, 3]
    source.nodes[1].signal(signal.SIGSTOP)
    target.run("mirror", "promote", "m", "h", "--timeout", 0)
    wait_for(lambda: {row["state"] for row in rows(target, "h")} == {"STOPPING"}, "the promotion to begin")
    target.nodes[1].kill()
    source.nodes[1].signal(signal.SIGCONT)

    wait_for(lambda: "STOPPING" not in (text := target.run("mirror", "describe", "m").stdout) and "STOPPED" in text, "the promotion to end")
    assert sum(row["latest"] for row in target.ask("topic", "offsets", "h")) == 30
    write(target, "h", 1)
