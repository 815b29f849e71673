"""Rights, positions and names during a move, and promotions from sources that lack or refuse a request."""
import pytest

from support.cluster import wait_for
from support.mirror_sync import (ALL, AUTHORIZER, CLUSTER, DENY, DESCRIBE, GROUP, PREFIXED, TOPIC, WRITE, acl, acls, add_acls,
                                 add_partitions, ask_coordinator, commit, committed, mirror, own_configs, problem, remove_acls, rows,
                                 running, status, wait_for_offset, wait_for_rounds, write)
from support.mock_source import Log, MockSource, batch
from support.oidc_provider import CLIENT_ID, OidcProvider
from support.schemas import api_keys, call
from support.share_dlq import configure, set_level, wait_for_failure

SMALL = {"num_io_threads": 3, "offsets_topic_num_partitions": 1, "share_coordinator_state_topic_num_partitions": 1}
SECURED = {"super_users": "User:ANONYMOUS", **SMALL, **AUTHORIZER}
GROUP_CONFIGS, SET_ON_GROUP, UNKNOWN_TOPIC, INT64_MAX = 32, 8, 3, str(2 ** 63 - 1)


class Foreign(MockSource):
    """A source with one record in `t`, which does not advertise the APIs in `lacks`."""

    lacks, groups = (), ()

    def api_versions(self, request):
        hidden = [api_keys()[name] for name in self.lacks]
        return {"api_keys": [api for api in super().api_versions(request)["api_keys"] if api["api_key"] not in hidden]}

    def list_groups(self, _):
        return {"groups": list(self.groups)}


@pytest.fixture
def foreign():
    source = Foreign()
    source.logs["t"] = Log([batch([b"one"], epoch=0)])
    yield source
    source.close()


def alter(target, *settings):
    """Returns after a whole sync with the new settings."""
    target.cairn("mirror", "alter", "m", *(word for setting in settings for word in ("--config", setting)))
    wait_for(lambda: status(target)["synced"], "a sync")


def restart(cluster):
    cluster.nodes[1].stop()
    cluster.start()


def set_start(cluster, group, topic, offset):
    topics = [{"topic_name": topic, "partitions": [{"start_offset": offset}]}]

    def attempt():
        response = ask_coordinator(cluster, "alter_share_group_offsets", 0, group, topics=topics)
        return response["responses"][0]["partitions"][0]["error_code"] == 0

    wait_for(attempt, "the new start offset")


def start_of(cluster, group):
    """Of its only partition; -1: it has none."""
    def attempt():
        call(running(cluster), "find_coordinator", 0, key=group)
        told = call(running(cluster), "describe_share_group_offsets", 0, groups=[{"group_id": group, "topics": None}])["groups"][0]
        row = told["topics"][0]["partitions"][0] if told["topics"] else {"error_code": 0, "start_offset": -1}
        return not told["error_code"] and not row["error_code"] and row

    return wait_for(attempt, "the share coordinator")["start_offset"]


def auto_create(cluster, topic):
    return call(running(cluster), "metadata", 7, topics=[{"name": topic}], allow_auto_topic_creation=True)["topics"][0]["error_code"]


def topics_of(cluster):
    return {topic["name"] for topic in call(running(cluster), "metadata", 7, topics=None)["topics"] if not topic["is_internal"]}


def test_promoted_topics_and_groups_keep_their_acls(clusters):
    source, target = clusters(1, **SECURED), clusters(1, **SECURED)
    source.create("pay.in")
    everybody, reader = acl(TOPIC, "pay.", "*", pattern=PREFIXED), acl(GROUP, "ledger", "ann")
    banned = acl(TOPIC, "p", "eve", ALL, DENY, PREFIXED)
    add_acls(source, everybody, reader, banned)
    mirror(target, source, r"pay\..*")
    wait_for(lambda: rows(target, "pay.in"), "the topic")
    target.cairn("mirror", "promote", "m", "pay.in")
    expected = {everybody, reader, acl(TOPIC, "pay.", "eve", ALL, DENY, PREFIXED), acl(TOPIC, "pay.in", "eve", ALL, DENY)}
    assert acls(target) == expected

    for setting in "mirror.topics.exclude=pay.in", "mirror.topics.include=other", "mirror.groups.include=other":
        alter(target, setting)
        assert acls(target) == expected, setting

    remove_acls(source, everybody, banned)
    expected = {reader, acl(TOPIC, "pay.in", "*"), acl(TOPIC, "pay.in", "eve", ALL, DENY)}
    wait_for(lambda: acls(target) == expected, "the topic's own ACLs in place of the prefixed ones")
    target.cairn("mirror", "delete", "m")
    assert acls(target) == expected


def test_the_deny_of_a_group_follows_each_allow_and_needs_a_claim(clusters):
    source, target = clusters(1, **SECURED), clusters(1, **SECURED)
    source.create("pay.in")
    reader = acl(TOPIC, "pay.", "ann", pattern=PREFIXED)
    add_acls(source, reader, (TOPIC, PREFIXED, "p", "Group:guests", ALL, DENY))
    mirror(target, source, r"pay\..*")
    wait_for(lambda: {reader, (TOPIC, PREFIXED, "pay.", "Group:guests", ALL, DENY)} <= acls(target), "both ACLs")
    problem(target, "Group:guests have no effect", "set sasl.oauthbearer.groups.claim.name")


def test_the_deny_of_a_group_needs_a_claim_for_single_sign_on_too(clusters):
    with OidcProvider() as provider:
        source = clusters(1, **SECURED)
        target = clusters(1, **SECURED, admin_access="full", admin_advertised_url="https://ops.example.com",
                          admin_oidc_issuer=provider.issuer, admin_oidc_client_id=CLIENT_ID)
        source.create("t")
        add_acls(source, (TOPIC, PREFIXED, "t", "Group:guests", ALL, DENY))
        mirror(target, source, "t")
        problem(target, "Group:guests have no effect", "set admin.oidc.groups.claim.name")


def test_a_read_only_topic_stays_so_and_one_that_is_stopped_for_the_move_does_not(clusters):
    source, target = clusters(1, **SECURED), clusters(1, **SECURED)
    for topic in "archive", "by-hand", "by-option":
        source.create(topic)
    expected = {acl(TOPIC, "*", "ann", WRITE), acl(TOPIC, "archive", "*", WRITE, DENY)}
    add_acls(source, *expected)
    mirror(target, source, ".*")
    wait_for(lambda: len(topics_of(target)) == 3 and acls(target), "the topics and their ACLs")
    assert acls(target) == expected

    add_acls(source, acl(TOPIC, "by-hand", "*", WRITE, DENY))
    problem(target, "on topic by-hand is not copied")
    target.cairn("mirror", "promote", "m", "--deny-writes")
    assert acls(target) == expected


def test_an_open_cluster_gets_a_topic_only_after_its_acls(clusters):
    source, target = (clusters(1, allow_everyone_if_no_acl_found="true", **SMALL, **AUTHORIZER) for _ in range(2))
    mirror(target, source, "s1|s2", **{"acl.sync.ms": 86400000})
    wait_for(lambda: status(target)["synced"], "the first sync")
    add_acls(source, acl(TOPIC, "s", "ANONYMOUS", ALL, pattern=PREFIXED))
    source.create("s1")
    wait_for(lambda: topics_of(target), "the topic")
    assert acls(target) == {acl(TOPIC, "s1", "ANONYMOUS", ALL)}

    add_acls(source, acl(CLUSTER, "kafka-cluster", "ANONYMOUS", ALL), acl(CLUSTER, "kafka-cluster", "ANONYMOUS", DESCRIBE, DENY))
    source.create("s2")
    problem(target, "topic s2 is not mirrored", "acl.sync.enable=false")
    assert topics_of(target) == {"s1"}
    alter(target, "acl.sync.enable=false")
    assert topics_of(target) == {"s1", "s2"}


@pytest.mark.parametrize("nodes", [1, 3])
def test_what_a_group_does_here_lasts_until_it_moves_at_the_source(clusters, nodes):
    source, target = clusters(1, **SMALL), clusters(nodes, **SMALL)
    expected = {"back": 2, "ahead": 9, "cleared": -1, "deleted": -1, "untouched": 5}
    source.create("t")
    write(source, "t", 10)
    for group in expected:
        commit(source, group, "t", 5)
    mirror(target, source, "t")
    for group in expected:
        wait_for_offset(target, group, "t", 5)

    commit(target, "back", "t", 2)
    commit(target, "ahead", "t", 9)
    ask_coordinator(target, "offset_delete", 0, "cleared", topics=[{"name": "t", "partitions": [{"partition_index": 0}]}])
    target.cairn("group", "delete", "deleted")
    if nodes == 1:
        restart(target)
    else:
        target.nodes[call(running(target), "find_coordinator", 0, key="back")["node_id"]].kill()
    wait_for_rounds(source, target, "t")
    assert {group: committed(target, group, "t")[0] for group in expected} == expected

    commit(source, "ahead", "t", 6)
    target.cairn("mirror", "promote", "m")
    assert {group: committed(target, group, "t")[0] for group in expected} == {**expected, "ahead": 6}


@pytest.mark.parametrize("forced", [False, True])
def test_a_share_group_goes_on_at_its_start_offset(clusters, forced):
    source, target = clusters(1, **SMALL), clusters(1, **SMALL)
    source.create("t")
    source.cairn("produce", "t", text="a\nb\nc\nd\ne\n")
    source.cairn("config", "set", "share.isolation.level=read_committed", "--group", "queue")
    set_start(source, "queue", "t", 3 if forced else 1)
    mirror(target, source, "t", **({} if forced else {"consumer.offset.sync.ms": 86400000}))
    if forced:
        wait_for(lambda: start_of(target, "queue") == 3 and rows(target, "t")[0]["end"] == 5, "the start offset")
        source.nodes[1].kill()
    else:
        wait_for(lambda: status(target)["synced"], "the first sync")
        set_start(source, "queue", "t", 3)

    target.cairn("mirror", "promote", "m", "t", *["--force"] * forced)
    assert target.cairn("kafka-console-share-consumer", "--topic", "t", "--group", "queue", "--max-messages", 2).split() == ["d", "e"]
    asked = {"resource_type": GROUP_CONFIGS, "resource_name": "queue", "configuration_keys": ["share.isolation.level"]}
    assert call(running(target), "describe_configs", 2, resources=[asked])["results"][0]["configs"][0]["value"] == "read_committed"


def test_a_queue_keeps_its_delay_retries_and_dead_letters(clusters):
    source, target = clusters(1, **SMALL), clusters(1, **SMALL)
    configs = {"share.delivery.delay.ms": "0", "share.retry.backoff.ms": "400000", "share.retry.backoff.max.ms": "500000",
               "share.partition.max.waiting.records": "20000", "share.delivery.count.limit": "10", "share.member.max.records": "3",
               "share.record.lock.duration.ms": "60000", "errors.deadletterqueue.topic.name": "dlq.t",
               "errors.deadletterqueue.copy.record.enable": "true"}
    source.create("t")
    source.cairn("topic", "create", "dlq.t", "--config", "errors.deadletterqueue.group.enable=true")
    source.cairn("config", "set", *map("=".join, configs.items()), "--group", "queue")
    source.cairn("produce", "t", "--timestamp", "+30m", text="later\n")
    source.cairn("produce", "t", text="now\n")
    for group in "queue", "plain":
        set_start(source, group, "t", 0)

    def set_here(group):
        asked = {"resource_type": GROUP_CONFIGS, "resource_name": group, "configuration_keys": None}
        found = call(running(target), "describe_configs", 2, resources=[asked])["results"][0]["configs"]
        return {config["name"]: config["value"] for config in found if config["config_source"] == SET_ON_GROUP}

    mirror(target, source, r"t|dlq\.t")
    wait_for(lambda: set_here("queue") == configs, "the configs")
    wait_for(lambda: "read-only" in target.run("config", "set", "errors.deadletterqueue.topic.name=dlq.t", "--group", "own").stderr, "a refusal")
    source.cairn("config", "unset", "share.delivery.count.limit", "--group", "queue")
    target.cairn("mirror", "promote", "m")
    assert set_here("queue") == {**configs, "share.delivery.count.limit": "5"} and set_here("plain") == {}
    assert target.cairn("kafka-console-share-consumer", "--topic", "t", "--group", "queue", "--max-messages", 1).split() == ["now"]


@pytest.mark.parametrize("remedy", ["right", "groups", "force"])
def test_a_promotion_waits_while_the_source_may_hide_groups(clusters, remedy):
    source, target = clusters(1, allow_everyone_if_no_acl_found="true", **SMALL, **AUTHORIZER), clusters(1, **SMALL)
    source.create("t")
    write(source, "t", 2)
    for group in "seen", "hidden":
        commit(source, group, "t", 1)
    denied = acl(CLUSTER, "kafka-cluster", "ANONYMOUS", DESCRIBE, DENY), acl(GROUP, "hidden", "ANONYMOUS", DESCRIBE, DENY)
    add_acls(source, acl(CLUSTER, "kafka-cluster", "ANONYMOUS", ALL), acl(GROUP, "hidden", "ANONYMOUS", ALL), *denied)

    mirror(target, source, "t", **{"acl.sync.enable": "false"})
    problem(target, "group offsets may be missing", "mirror.groups.include")
    wait_for(lambda: committed(target, "seen", "t")[0] == 1, "the offset of the listed group")
    target.cairn("mirror", "promote", "m", "t", "--timeout", 0, status=1)
    problem(target, "the promotion of topic t", "group offsets")

    if remedy == "right":
        remove_acls(source, *denied)
    elif remedy == "groups":
        alter(target, "mirror.groups.include=seen")
    target.cairn("mirror", "promote", "m", "t", *["--force"] * (remedy == "force"))
    assert committed(target, "hidden", "t")[0] == (1 if remedy == "right" else -1)


def test_a_start_offset_waits_for_its_records_and_a_reset_here_lasts(clusters):
    source, target = clusters(1, **SMALL), clusters(1, **SMALL)
    source.create("t")
    write(source, "t", 4)
    groups = "early", "reset", "deleted"
    for group in (*groups, "taken"):
        set_start(source, group, "t", 6)
    target.create("local")
    commit(target, "taken", "local", 0)
    mirror(target, source, "t")
    wait_for(lambda: [start_of(target, group) for group in groups] == [4, 4, 4], "the end in place of the start offsets")
    problem(target, "share group taken", "another type")

    set_start(target, "reset", "t", 1)
    ask_coordinator(target, "delete_share_group_offsets", 0, "deleted", topics=[{"topic_name": "t"}])
    restart(target)
    write(source, "t", 4)
    target.cairn("mirror", "promote", "m")
    assert [start_of(target, group) for group in groups] == [6, 1, -1]


@pytest.mark.parametrize("how", [["t"], ["--force"]])
def test_promote_names_a_share_group_that_stays_behind(clusters, foreign, how):
    target = clusters(1, **SMALL)
    foreign.groups = [{"group_id": "queue", "protocol_type": "share"}]
    mirror(target, foreign, "t")
    problem(target, "share group queue", "DescribeShareGroupOffsets")
    done = target.run("mirror", "promote", "m", *how)
    assert done.returncode == 0 and "share group queue are not copied" in done.stderr, done.stderr


def test_auto_creation_leaves_the_sources_names_to_the_mirror(clusters):
    source, target = clusters(1, **SMALL), clusters(1, **SMALL)
    mirror(target, source, "t.*", **{"metadata.max.age.ms": 86400000})
    wait_for(lambda: status(target)["synced"], "the first sync")
    source.create("t.new", 2)
    assert auto_create(target, "t.new") == UNKNOWN_TOPIC
    wait_for(lambda: auto_create(target, "t.local") == 0, "a topic that the source does not have")
    target.cairn("mirror", "pause", "m")
    assert auto_create(target, "t.new") == UNKNOWN_TOPIC
    target.cairn("mirror", "resume", "m")
    wait_for(lambda: len(rows(target, "t.new")) == 2, "the source's topic")
    assert topics_of(source) == {"t.new"}

    source.nodes[1].kill()
    assert auto_create(target, "t.unknown") == UNKNOWN_TOPIC
    wait_for(lambda: auto_create(target, "other") == 0, "a topic that the mirror does not select")
    target.cairn("mirror", "promote", "m", "--force")
    wait_for(lambda: auto_create(target, "t.unknown") == 0, "any topic after the promotion")


def test_a_dead_letter_topic_is_created_only_if_the_source_has_none(clusters, foreign):
    target = clusters(1, errors_deadletterqueue_auto_create_topics_enable="true", **SMALL)
    set_level(target, 2)
    mirror(target, foreign, ".*", **{"metadata.max.age.ms": 86400000})
    wait_for(lambda: status(target)["synced"], "the first sync")
    foreign.logs["dlq.theirs"] = Log()

    configure(target, "dlq.theirs", "first").reject(1)
    wait_for_failure(target.nodes[1], "first")
    configure(target, "dlq.ours", "second").reject(1)
    wait_for(lambda: "dlq.ours" in topics_of(target), "the dead-letter topic")
    assert topics_of(target) == {"t", "dlq.ours"}


def test_a_promotion_shows_why_the_source_refuses_the_deny_acl(clusters):
    source, target = clusters(1, **SMALL), clusters(1, **SMALL)
    source.create("t")
    mirror(target, source, "t")
    wait_for(lambda: status(target)["synced"], "the first sync")
    target.cairn("mirror", "promote", "m", "--deny-writes", "--timeout", 0, status=1)
    problem(target, "cannot add the DENY ACL for topic t", "it needs an authorizer")


@pytest.mark.parametrize("topics", [["t"], []])
def test_a_promotion_that_cannot_deny_writes_shows_and_goes_on_without(clusters, foreign, topics):
    target = clusters(1, **SMALL)
    mirror(target, foreign, "t")
    wait_for(lambda: status(target)["synced"], "the first sync")
    target.cairn("mirror", "promote", "m", *topics, "--deny-writes", "--timeout", 0, status=1)
    problem(target, "the promotion of topic t", "without --deny-writes")
    assert "rejects producers until its promotion ends" in target.run("doctor").stdout
    assert 'cairn_mirror_promoting_topics{mirror="m"} 1' in target.nodes[1].get("/metrics")

    target.cairn("mirror", "promote", "m", *topics)
    assert 'cairn_mirror_promoting_topics{mirror="m"} 0' in target.nodes[1].get("/metrics")
    write(target, "t", 1)


def test_a_source_without_acls_and_configs_is_promoted_with_all_records(clusters, foreign):
    target = clusters(1, **SECURED)
    foreign.lacks = "describe_acls", "describe_configs"
    mirror(target, foreign, "t")
    done = target.run("mirror", "promote", "m")
    assert done.returncode == 0 and "DescribeAcls" in done.stderr and "DescribeConfigs" in done.stderr, done.stderr
    assert own_configs(target, "t") == {"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}


@pytest.mark.parametrize("fault, setting", [("list_groups", "consumer.offset.sync.enable"), ("offset_fetch", "consumer.offset.sync.enable"),
                                            ("describe_acls", "acl.sync.enable"), ("describe_configs", "topic.config.sync.enable")])
def test_a_promotion_names_the_setting_that_ends_it(clusters, foreign, fault, setting):
    target = clusters(1, **SECURED)
    mirror(target, foreign, "t", **{"mirror.groups.include": "g"})
    wait_for(lambda: status(target)["synced"], "the first sync")
    if fault == "offset_fetch":  # The mock lacks it.
        foreign.groups = [{"group_id": "g", "protocol_type": "consumer"}]
    else:
        setattr(foreign, fault, lambda request: {"error_code": 31, "results": [{**one, "error_code": 29} for one in request.get("resources", ())]})

    target.cairn("mirror", "promote", "m", "t", "--timeout", 0, status=1)
    problem(target, "the promotion of topic t", setting + "=false")
    alter(target, setting + "=false")
    wait_for(lambda: rows(target, "t")[0]["state"] == "STOPPED", "the promotion")


def test_values_outside_kafkas_ranges_keep_their_meaning(clusters, foreign):
    target = clusters(1, **SMALL)
    values = {"delete.retention.ms": ("-1", INT64_MAX), "segment.ms": ("-1", INT64_MAX), "max.compaction.lag.ms": ("-1", INT64_MAX),
              "retention.bytes": (str(2 ** 64 - 1), "-1"), "retention.ms": ("-2", "-1"), "segment.bytes": (str(2 ** 32), str(2 ** 31 - 1)),
              "cleanup.policy": ("none", ""), "min.cleanable.dirty.ratio": ("-1", None), "min.compaction.lag.ms": ("-1", None),
              "write.caching": ("true", None)}
    foreign.logs["t"].configs = {name: theirs for name, (theirs, _) in values.items()}
    mirror(target, foreign, "t")
    wait_for(lambda: status(target)["synced"], "the first sync")
    assert status(target)["problems"] == []
    assert own_configs(target, "t") == {name: ours for name, (_, ours) in values.items() if ours is not None}
    wait_for(lambda: rows(target, "t")[0]["end"] == 1, "the record")


def test_a_group_that_moves_topic_by_topic_gets_the_offsets_of_those_that_it_does_not_read_here(clusters):
    source, target = clusters(1, **SMALL), clusters(1, **SMALL)
    for topic in "first", "second":
        source.create(topic)
        write(source, topic, 10)
    mirror(target, source, ".*")
    wait_for(lambda: len(topics_of(target)) == 2, "the topics")
    ask_coordinator(target, "consumer_group_heartbeat", 1, "app", member_id="moved", member_epoch=0, rebalance_timeout_ms=60000,
                    subscribed_topic_names=["first"], topic_partitions=[])

    commit(source, "app", "first", 3)
    commit(source, "app", "second", 6)
    target.cairn("mirror", "promote", "m")
    assert [committed(target, "app", topic)[0] for topic in ("first", "second")] == [-1, 6]


def test_verify_names_topics_and_partitions_that_only_the_source_has(clusters):
    source, target = clusters(1, **SMALL), clusters(1, **SMALL)
    for topic in "t1", "unselected":
        source.create(topic)
    mirror(target, source, "t.")
    target.cairn("mirror", "promote", "m")
    whole = target.run("mirror", "verify", "m")
    assert (whole.returncode, whole.stderr) == (0, "")

    for topic in "t2", "t3":
        source.create(topic)
    target.create("t3")
    whole = target.run("mirror", "verify", "m")
    assert whole.returncode == 1 and all(word in whole.stderr for word in ("lacks 2 of", "t2", "t3"))
    target.cairn("mirror", "verify", "m", "t1")

    assert add_partitions(source, "t1", 3) == 0
    wait_for(lambda: "t1: partitions 1-2 were not compared" in target.run("mirror", "verify", "m", "t1").stderr, "the partitions")
    target.cairn("mirror", "verify", "m", "t1", status=1)
