"""Consumer groups: members share partitions, remember their position, and survive each other and the brokers."""
import json

import confluent_kafka
import kafka
from kafka.admin import KafkaAdminClient

from support.clients import PATIENTLY, Writer, commit, coordinator_of, heartbeat, kcat
from support.cluster import GUARD_S, wait_for
from support.groups import Member

COORDINATOR_LOAD_IN_PROGRESS = 14
ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID, UNSUPPORTED_VERSION, INVALID_REQUEST, GROUP_ID_NOT_FOUND, UNSUPPORTED_ASSIGNOR = 22, 25, 35, 42, 69, 112


def shared(members, partitions):
    owned = [p for member in members for p in member.assigned]
    return sorted(owned) == list(range(partitions)) and all(member.assigned for member in members)


def wait_committed(cluster, offsets):
    """What a member has read it commits a moment later."""
    wait_for(lambda: [row["committed"] for row in cluster.ask("group", "describe", "g")] == offsets, "its commits")


def test_members_share_and_take_over(cluster):
    cluster.create("t", partitions=6)
    writer = Writer(cluster, "t")
    for i in range(600):
        writer.write(b"%d" % i, partition=i % 6)
    writer.finish()
    members = [Member(cluster, "g", "t") for _ in range(2)]
    wait_for(lambda: shared(members, 6), "two members to share")
    members.append(Member(cluster, "g", "t"))
    wait_for(lambda: shared(members, 6), "three members to share")
    members.pop(0).stop()
    wait_for(lambda: shared(members, 6), "the rest to take over")
    for i in range(600):
        writer.write(b"%d" % i, partition=i % 6)
    writer.finish()
    wait_for(lambda: len({seen for m in members for seen in m.seen if seen[1] >= 100}) == 600, "all records")
    wait_committed(cluster, [200] * 6)
    for member in members:
        member.stop()
    reader = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "g"})
    committed = reader.committed([confluent_kafka.TopicPartition("t", p) for p in range(6)], GUARD_S)
    assert [p.offset for p in committed] == [200] * 6
    reader.close()


def test_offsets_survive_the_coordinator(cluster):
    cluster.create("t", partitions=3)
    kcat(cluster, "-P", "-t", "t", text="".join("%d\n" % i for i in range(300)))
    member = Member(cluster, "g", "t")
    wait_for(lambda: len(set(member.seen)) == 300, "all records")
    wait_for(lambda: sum(max(row["committed"], 0) for row in cluster.ask("group", "describe", "g")) == 300, "its commits")
    member.stop()
    coordinator_of(cluster, "g").kill()
    again = Member(cluster, "g", "t")
    wait_for(lambda: shared([again], 3), "an assignment from the new coordinator")
    kcat(cluster, "-P", "-t", "t", text="".join("%d\n" % i for i in range(30)))
    wait_for(lambda: len(again.seen) >= 30, "new records")
    assert len(again.seen) == 30, "old records came again"
    again.stop()


def test_kafka_python_groups_and_administration(cluster):
    cluster.create("t", partitions=2)
    kcat(cluster, "-P", "-t", "t", text="a\nb\nc\n")
    servers = cluster.bootstrap.split(",")
    consumer = kafka.KafkaConsumer("t", bootstrap_servers=servers, group_id="kp", auto_offset_reset="earliest", **PATIENTLY)
    seen = []
    while len(seen) < 3:
        seen += [r.value for records in consumer.poll(1000).values() for r in records]
    assert sorted(seen) == [b"a", b"b", b"c"]
    consumer.commit()
    admin = KafkaAdminClient(bootstrap_servers=servers, **PATIENTLY)
    assert ("kp", "consumer") in admin.list_consumer_groups()
    described = admin.describe_consumer_groups(["kp"])[0]
    assert described.state == "Stable" and len(described.members) == 1
    consumer.close()
    offsets = admin.list_consumer_group_offsets("kp")
    assert sum(offset.offset for offset in offsets.values()) == 3
    assert wait_for(lambda: admin.describe_consumer_groups(["kp"])[0].state == "Empty", "an empty group")
    assert admin.delete_consumer_groups(["kp"]) == [("kp", kafka.errors.NoError)]
    assert ("kp", "consumer") not in admin.list_consumer_groups()
    admin.close()


def test_a_static_member_comes_back_without_a_rebalance(cluster):
    cluster.create("t", partitions=4)
    first = Member(cluster, "g", "t", group_instance_id="one")
    second = Member(cluster, "g", "t", group_instance_id="two")
    wait_for(lambda: shared([first, second], 4), "both to share")
    before = second.assigned
    first.stop()
    first = Member(cluster, "g", "t", group_instance_id="one")
    wait_for(lambda: shared([first, second], 4), "the old share")
    assert second.assigned == before
    log = "".join(node.log() for node in cluster.nodes.values())
    assert log.count("a member left") == 0
    first.stop()
    second.stop()


def test_our_own_commands_tell_the_lag_and_move_it(cluster):
    cluster.create("t", partitions=2)
    kcat(cluster, "-P", "-t", "t", "-p", "0", text="".join("%d\n" % i for i in range(10)))
    member = Member(cluster, "g", "t")
    wait_for(lambda: len(member.seen) == 10, "all records")
    wait_committed(cluster, [10, -1])
    rows = cluster.ask("group", "describe", "g")
    assert [(row["partition"], row["committed"], row["lag"]) for row in rows] == [(0, 10, 0), (1, -1, None)]
    assert all(row["client"] == "rdkafka" for row in rows)
    assert "a member joined" in cluster.ask("group", "describe", "g", "--rebalances")[-1]["reason"]
    member.stop()
    kcat(cluster, "-P", "-t", "t", "-p", "0", text="".join("%d\n" % i for i in range(5)))
    assert cluster.ask("group", "describe", "g")[0]["lag"] == 5
    cluster.cairn("group", "reset-offsets", "g", "--topic", "t", "--to", "3", "--execute")
    assert cluster.ask("group", "describe", "g")[0]["committed"] == 3
    assert [row["group"] for row in cluster.ask("group", "list")] == ["g"]
    assert cluster.ask("group", "delete", "g") == [{"group": "g"}]
    assert cluster.ask("group", "list") == []


def test_members_that_are_late_or_odd_are_told_what_kafka_tells_them(clusters):
    """Apache Kafka 4.3.0 says the same, but for what is noted."""
    cluster = clusters(nodes=1)
    cluster.create("t")
    node = cluster.nodes[1]
    consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "first"})
    consumer.commit(offsets=[confluent_kafka.TopicPartition("t", 0, 1)], asynchronous=False)
    consumer.close()
    for group in "g", "gone":  # There is a coordinator now.
        wait_for(lambda: heartbeat(node, group, "a", -1) != COORDINATOR_LOAD_IN_PROGRESS, "it to know " + group)
    assert heartbeat(node, "g", "a", 0, names=[]) == 0, "a client that matches patterns itself may not know a topic yet"
    assert heartbeat(node, "g", "a", 0) == INVALID_REQUEST, "it has to say what it reads"
    assert heartbeat(node, "g", "", 0, names=[]) == INVALID_REQUEST and heartbeat(node, "g", "", 0, names=[], version=0) == 0
    assert heartbeat(node, "g", "a", 0, names=[], assignor="sticky") == UNSUPPORTED_ASSIGNOR
    assert commit(node, "g", "a", 2, "t", version=8) == UNSUPPORTED_VERSION

    # Its session was over, or it has left.
    assert heartbeat(node, "g", "a", -1) == 0
    assert heartbeat(node, "g", "a", 2) == commit(node, "g", "a", 2, "t") == UNKNOWN_MEMBER_ID

    # So was its group: Kafka says GROUP_ID_NOT_FOUND to a heartbeat too, and the client does not join again, but ends.
    assert heartbeat(node, "gone", "a", 2) == UNKNOWN_MEMBER_ID
    assert heartbeat(node, "gone", "a", -1) == commit(node, "gone", "a", 2, "t") == GROUP_ID_NOT_FOUND
    assert commit(node, "gone", "a", 2, "t", version=8) == commit(node, "gone", "a", 2, "t", version=7) == ILLEGAL_GENERATION
    assert commit(node, "gone", "", -1, "t") == 0, "whoever keeps offsets without being a member"


def test_a_coordinator_that_has_moved_is_found_by_who_assigns_himself(clusters, tmp_path):
    """librdkafka does not ask again when the old one sends it away (its issue 5586)."""
    cluster = clusters(offsets_topic_num_partitions=1)
    cluster.create("t")
    kcat(cluster, "-P", "-t", "t", text="one\n")
    partition = confluent_kafka.TopicPartition("t", 0)
    consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "g", "auto.offset.reset": "earliest"})
    consumer.committed([partition], GUARD_S)
    before = cluster.leader("__consumer_offsets").id
    replicas = sorted(cluster.nodes, key=lambda node_id: node_id == before)
    plan = {"version": 1, "partitions": [{"topic": "__consumer_offsets", "partition": 0, "replicas": replicas}]}
    (tmp_path / "plan").write_text(json.dumps(plan))
    cluster.cairn("kafka-reassign-partitions", "--execute", "--reassignment-json-file", tmp_path / "plan")
    wait_for(lambda: cluster.run("topic", "elect-leaders").returncode == 0 and cluster.leader("__consumer_offsets").id != before,
             "another coordinator")
    consumer.assign([partition])
    message = consumer.poll(GUARD_S)
    assert message and message.value() == b"one"
    consumer.close()


def test_a_name_that_is_no_utf8_harms_nobody_who_lists_groups(clusters):
    cluster = clusters(nodes=1)
    cluster.create("t")
    kcat(cluster, "-P", "-t", "t", text="one\n")
    latin = "caf\udce9" * 100  # What a member's id takes of it would end inside a character.
    assert kcat(cluster, "-G", "caf\udce9", "-X", "client.id=" + latin, "-X", "auto.offset.reset=earliest", "-e", "-q", "t") == "one\n"
    admin = KafkaAdminClient(bootstrap_servers=cluster.bootstrap)
    assert admin.list_consumer_groups() == [("caf\ufffd", "consumer")]
    admin.close()
