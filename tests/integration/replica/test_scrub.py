"""Bits flip on the disks of living brokers."""
import glob
import json
import os
import re
import shutil
import signal
import socket
import struct
import subprocess

import confluent_kafka
import pytest

from support.clients import Writer, check_complete, committed_offsets, lines_of, metric, text
from support.cluster import CAIRN, CONTROLLER_PORT, GUARD_S, PATIENT, Node, wait_for
from support.compaction import wait_compacted
from support.corruption import batches, damage, fill, read
from support.segments import settle_replicas

QUICK = {"log_scrub_interval_ms": 200, "log_scrub_bytes_per_second": 1 << 30}


def closed_segment(node, topic):
    segments = sorted(glob.glob(os.path.join(node.disks[0], topic + "-0", "*.log")))
    assert len(segments) > 3
    return segments[1]


def test_damaged_records_come_back_from_another_replica(clusters):
    cluster = clusters(**QUICK, **PATIENT)
    cluster.create("t", segment_bytes=20000)
    writer = fill(cluster, "t")
    cluster.wait_in_sync("t")
    leader = cluster.leader("t")
    follower = next(node for node in cluster.nodes.values() if node is not leader)
    for node in (follower, leader):
        path = closed_segment(node, "t")
        good = read(path)
        for pos, size in ((0, 1), (len(good) // 2, 1), (len(good) // 3, 4096), (len(good) - 1, 1)):
            before = node.log().count("repaired corrupt records")
            damage(path, pos, size)
            wait_for(lambda: read(path) == good, "node %d to repair byte %d" % (node.id, pos))
            wait_for(lambda: node.log().count("repaired corrupt records") > before, "it to say so")
        assert any("found corrupt records on disk" in line and "file=" + path in line for line in node.log().splitlines())
        wait_for(lambda: metric(node, "cairn_log_damaged") == 0, "all to be good")
        assert metric(node, "cairn_log_damage_found_total") == metric(node, "cairn_log_damage_repaired_total") >= 4
    assert cluster.leader("t") is leader
    assert len(cluster.partition("t")["isr"]) == 3
    check_complete(cluster, "t", writer)


def test_damage_is_repaired_across_the_ends_of_the_others_segments(clusters):
    cluster = clusters(**QUICK, **PATIENT)
    cluster.create("t", segment_bytes=20000)
    writer = fill(cluster, "t")
    cluster.wait_in_sync("t")
    node = next(node for node in cluster.nodes.values() if node is not cluster.leader("t"))
    node.stop()
    paths = sorted(glob.glob(os.path.join(node.disks[0], "t-0", "*.log")))[1:4]
    good = b"".join(read(path) for path in paths)
    for path in paths:  # As if it had begun no segments in between.
        for name in glob.glob(path[:-3] + "*"):
            os.remove(name)
    with open(paths[0], "wb") as file:
        file.write(good)
    node.start()
    cluster.wait_ready()
    cluster.wait_in_sync("t")
    damage(paths[0], 5000, len(good) - 10000)
    wait_for(lambda: read(paths[0]) == good, "it to repair all of it")
    wait_for(lambda: metric(node, "cairn_log_damaged") == 0, "all to be good")
    assert metric(node, "cairn_log_damage_found_total") == metric(node, "cairn_log_damage_repaired_total")
    check_complete(cluster, "t", writer)


def test_nobody_gets_damaged_records_when_there_is_no_other_replica(clusters):
    cluster = clusters(nodes=1, **QUICK)
    cluster.create("t", segment_bytes=20000)
    written = {offset: value for _, offset, value in fill(cluster, "t").acknowledged}
    node = cluster.nodes[1]
    path = closed_segment(node, "t")
    size = len(read(path))
    damage(path, size // 2)
    wait_for(lambda: "cannot repair corrupt records: the partition has no other replica" in node.log(), "it to give up")
    assert "corrupt records on disk: t-0" in node.get("/readyz?verbose")
    assert len(read(path)) == size

    consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "g"})

    def read_from(offset):
        """Up to an error or the end of the log; librdkafka does not check checksums by itself."""
        consumer.assign([confluent_kafka.TopicPartition("t", 0, offset)])
        found = {}
        while offset < len(written):
            message = consumer.poll(GUARD_S)
            if message.error():
                return found, message.error().code()
            offset = message.offset() + 1
            found[message.offset()] = message.value()
        return found, None

    first, error = read_from(0)
    assert error == confluent_kafka.KafkaError.INVALID_MSG, error
    assert 0 < len(first) < len(written)
    following = int(os.path.basename(sorted(glob.glob(os.path.join(os.path.dirname(path), "*.log")))[2])[:20])
    rest, error = read_from(following)
    assert error is None and len(rest) == len(written) - following
    assert all(written[offset] == value for offset, value in {**first, **rest}.items())
    consumer.close()


def test_a_node_that_never_lives_for_a_whole_round_comes_to_all_logs_in_time(clusters):
    cluster = clusters(nodes=1, log_scrub_bytes_per_second=1)
    node, begun_with = cluster.nodes[1], set()
    for size in (1, 2):
        cluster.create("t%d" % size)
        cluster.cairn("produce", "t%d" % size, text="x" * size * 200000 + "\n")
    for _ in range(30):
        node.stop()
        node.start()
        cluster.wait_ready()
        begun_with.add(wait_for(lambda: metric(node, "cairn_log_scrubbed_bytes_total") // 200000, "it to read a log"))
        if begun_with >= {1, 2}:
            return
    pytest.fail("it always begins with the same")


def rot_unnoticed(cluster):
    """In a value and in an offset, which this process has not written. Yields the writer and the node."""
    cluster.create("t", segment_bytes=20000)
    writer = fill(cluster, "t")
    cluster.wait_in_sync("t")
    for node in cluster.nodes.values():
        node.stop()
        node.start()
        cluster.wait_ready()
        cluster.wait_in_sync("t")
    leader = cluster.leader("t")
    first, second = sorted(glob.glob(os.path.join(leader.disks[0], "t-0", "*.log")))[1:3]
    damage(first, len(read(first)) - 3)
    damage(second, batches(second)[-1] + 7)
    return writer, leader


def test_no_consumer_gets_what_has_rotted_since_the_last_scrubbing(clusters):
    cluster = clusters(log_scrub_interval_ms=-1, log_scrub_bytes_per_second=1, **PATIENT)
    writer, leader = rot_unnoticed(cluster)
    check_complete(cluster, "t", writer)
    assert metric(leader, "cairn_log_damage_repaired_total") == 2


def test_no_member_of_a_share_group_gets_it_either(clusters):
    cluster = clusters(log_scrub_interval_ms=-1, share_coordinator_state_topic_num_partitions=1, **PATIENT)
    cluster.cairn("config", "set", "share.auto.offset.reset=earliest", "--group", "g")
    writer, leader = rot_unnoticed(cluster)
    taken = cluster.cairn("kafka-console-share-consumer", "--topic", "t", "--group", "g", "--max-messages", len(writer.acknowledged))
    assert taken.encode().splitlines() == [value for _, _, value in writer.acknowledged]
    assert metric(leader, "cairn_log_damage_repaired_total") == 2


def test_many_answers_that_are_checked_keep_their_order_and_need_not_be_waited_for(clusters):
    cluster = clusters(nodes=1, log_scrub_on_read="all")
    cluster.create("t")
    cluster.cairn("produce", "t", text=("." * 1000 + "\n") * 2500)
    node, most = cluster.nodes[1], 1 << 30
    log = read(*glob.glob(node.disks[0] + "/t-0/*.log"))
    body = struct.pack(">iiiibi", -1, 50, most, most, 0, 1) + text("t") + struct.pack(">iiqi", 1, 0, 0, most)
    for taken in (1, 20, 1):
        with socket.create_connection((node.host, node.port), GUARD_S) as peer, peer.makefile("rb") as answers:
            peer.sendall(b"".join(struct.pack(">ihhih", len(body) + 10, 1, 4, number, -1) + body for number in range(20)))
            for number in range(taken):
                answer = answers.read(int.from_bytes(answers.read(4), "big"))
                assert answer.startswith(struct.pack(">i", number)) and answer.endswith(log)
    assert node.stop() == 0


def test_what_is_checked_for_readers_can_be_chosen(clusters):
    cluster = clusters(log_scrub_interval_ms=-1, log_scrub_on_read="none", **PATIENT)
    writer, leader = rot_unnoticed(cluster)
    assert not set(lines_of(cluster, "t", "%s")) <= {value.decode() for _, _, value in writer.acknowledged}
    cluster.cairn("config", "set", "log.scrub.on.read=all", "--broker", leader.id)
    writer.write("a fresh one")
    writer.finish()
    settle_replicas(cluster, "t")
    path = max(glob.glob(os.path.join(leader.disks[0], "t-0", "*.log")))
    damage(path, len(read(path)) - 3)
    check_complete(cluster, "t", writer)


def test_a_replica_is_fetched_anew_where_compaction_has_made_other_batches(clusters):
    cluster = clusters(start=False, log_cleaner_backoff_ms=50, log_cleaner_min_cleanable_ratio=0.01, **QUICK)
    node = cluster.nodes[1]
    for other in cluster.nodes.values():
        other.start(log_cleaner_enable=str(other is not node).lower())
    cluster.wait_ready()
    cluster.create("t", segment_bytes=20000, cleanup_policy="compact")
    writer = Writer(cluster, "t", batch_size=2000)
    last = {}
    for i in range(5000):
        last["k%d" % (i % 50)] = "%06d" % i
        writer.write("%06d" % i, key="k%d" % (i % 50))
    writer.finish()
    cluster.wait_in_sync("t")
    path = closed_segment(node, "t")
    behind = min(name for name in glob.glob(os.path.join(os.path.dirname(path), "*.log")) if name > path)
    wait_compacted(cluster, "t", int(os.path.basename(behind)[:20]), [other for other in cluster.nodes.values() if other is not node])
    damage(path, len(read(path)) // 2)
    wait_for(lambda: "fetching a corrupt replica again" in node.log(), "it to start over")
    cluster.wait_in_sync("t")
    wait_for(lambda: metric(node, "cairn_log_damaged") == 0, "all to be good")
    found = dict(line.split(" ") for line in lines_of(cluster, "t", "%k %s"))
    assert found == last


@pytest.mark.parametrize("byte", [0, 80])  # In front of what the checksum covers, and behind it.
def test_a_coordinator_waits_for_the_repair_of_what_it_has_to_load(clusters, byte):
    cluster = clusters(log_scrub_interval_ms=-1, offsets_topic_num_partitions=1)
    cluster.create("t", partitions=50)
    consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "g"})
    committed_offsets(consumer, [confluent_kafka.TopicPartition("t", 0)])  # There is a coordinator now.
    for partition in range(50):
        consumer.commit(offsets=[confluent_kafka.TopicPartition("t", partition, 1000 + partition)], asynchronous=False)
    cluster.wait_in_sync("__consumer_offsets")
    leader = cluster.leader("__consumer_offsets")
    followers = [node for node in cluster.nodes.values() if node is not leader]
    for node, number in zip(followers, (20, 30)):  # What one of them has lost the other one has.
        path, = glob.glob(os.path.join(node.disks[0], "__consumer_offsets-0", "*.log"))
        damage(path, batches(path)[number] + byte)
    leader.stop()
    found = committed_offsets(consumer, [confluent_kafka.TopicPartition("t", p) for p in range(50)])
    assert [partition.offset for partition in found] == [1000 + partition for partition in range(50)]
    assert any("repaired corrupt records" in node.log() for node in followers)
    consumer.close()


def test_a_follower_that_cannot_use_what_it_gets_makes_the_leader_look(clusters, tmp_path):
    cluster = clusters(log_scrub_interval_ms=-1, **PATIENT)
    cluster.create("t", replicas=2, segment_bytes=20000)
    writer = fill(cluster, "t")
    cluster.wait_in_sync("t")
    leader = cluster.leader("t")
    path = closed_segment(leader, "t")
    damage(path, len(read(path)) // 2, 30)
    plan = {"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": list(cluster.nodes)}]}
    (tmp_path / "plan").write_text(json.dumps(plan))
    cluster.cairn("kafka-reassign-partitions", "--execute", "--reassignment-json-file", tmp_path / "plan")
    wait_for(lambda: len(cluster.partition("t")["isr"]) == 3, "the third replica to have everything")
    assert "repaired corrupt records" in leader.log()
    check_complete(cluster, "t", writer)


def test_a_follower_does_not_believe_an_offset_that_has_rotted(clusters, tmp_path):
    """At the end of a segment, where no later batch in the answer contradicts it."""
    cluster = clusters(log_scrub_interval_ms=-1, **PATIENT)
    cluster.create("t", replicas=2, segment_bytes=20000)
    writer = fill(cluster, "t")
    cluster.wait_in_sync("t")
    leader = cluster.leader("t")
    newcomer, = (node for node in cluster.nodes.values() if node.id not in cluster.partition("t")["isr"])
    path = closed_segment(leader, "t")
    damage(path, batches(path)[-1] + 6)
    plan = {"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": list(cluster.nodes)}]}
    (tmp_path / "plan").write_text(json.dumps(plan))
    cluster.cairn("kafka-reassign-partitions", "--execute", "--reassignment-json-file", tmp_path / "plan")
    wait_for(lambda: len(cluster.partition("t")["isr"]) == 3, "the third replica to have everything")
    settle_replicas(cluster, "t")
    logs = {b"".join(map(read, sorted(glob.glob(node.disks[0] + "/t-0/*.log")))) for node in (leader, newcomer)}
    assert len(logs) == 1 and "repaired corrupt records" in leader.log()
    check_complete(cluster, "t", writer)


def test_a_leader_whose_records_rot_before_they_are_copied_lets_another_lead(clusters):
    cluster = clusters(log_scrub_interval_ms=-1, replica_lag_time_max_ms=GUARD_S * 1000, **PATIENT)
    cluster.create("t", min_insync_replicas=2)
    writer = fill(cluster, "t")
    leader = cluster.leader("t")
    followers = [node for node in cluster.nodes.values() if node is not leader]
    hasty = Writer(cluster, "t", acks=1, enable_idempotence=False)
    for number in range(5):
        hasty.write("hasty")
        hasty.finish()
        if number == 0:  # Or a follower's next question might wait unread, and be answered with the last record.
            writer.write("both have asked again")
            writer.finish()
        for node in followers:
            node.signal(signal.SIGSTOP)
    path, = glob.glob(leader.disks[0] + "/t-0/*.log")
    damage(path, len(read(path)) - 2)
    for node in followers:
        node.signal(signal.SIGCONT)
    writer.write("behind it")
    writer.finish()
    cluster.wait_in_sync("t")
    assert "another replica must take over as leader" in leader.log()
    found = [line for line in lines_of(cluster, "t", "%s") if line != "hasty"]
    assert found == [value.decode() for _, _, value in writer.acknowledged]


def metadata_files(node, ending):
    return sorted(glob.glob(os.path.join(node.disks[0], "__cluster_metadata-0", "*" + ending)))


def damage_metadata(node, path, pos):
    """And waits until it has been found and mended."""
    before = node.log().count("repaired corrupt metadata")
    damage(path, pos)
    wait_for(lambda: node.log().count("repaired corrupt metadata") > before, "node %d to repair its metadata" % node.id)
    assert any("found corrupt metadata on disk" in line and "file=" + path in line for line in node.log().splitlines())
    wait_for(lambda: metric(node, "cairn_log_damaged") == 0, "all to be good")


@pytest.mark.parametrize("nodes", [1, 3])
def test_damaged_metadata_is_mended(clusters, nodes):
    cluster = clusters(nodes=nodes, **QUICK)
    for i in range(5):
        cluster.create("t%d" % i)
    leader = cluster.controller()
    for node in [node for node in cluster.nodes.values() if node is not leader][:1] + [leader]:
        path = metadata_files(node, ".log")[0]
        damage_metadata(node, path, batches(path)[len(batches(path)) // 2] + 70)
        snapshot = wait_for(lambda: metadata_files(node, ".checkpoint"), "a snapshot")[-1]
        damage_metadata(node, snapshot, len(read(snapshot)) // 2)
    if nodes > 1:
        assert "the local metadata log is corrupt; resigning as quorum leader" in leader.log()
    cluster.create("more")
    for node in cluster.nodes.values():
        node.kill()
    for node in cluster.nodes.values():
        node.start()
    cluster.wait_ready()
    assert {row["topic"] for row in cluster.ask("topic", "list")} >= {"t0", "t4", "more"}


def test_a_node_that_cannot_use_metadata_makes_the_controller_look(clusters):
    cluster = clusters(log_scrub_interval_ms=-1)
    leader = cluster.controller()
    other = next(node for node in cluster.nodes.values() if node is not leader)
    other.stop()
    for i in range(5):
        cluster.create("t%d" % i, replicas=2)
    path = metadata_files(leader, ".log")[0]
    damage(path, batches(path)[-3] + 70)
    other.start()
    cluster.wait_ready()
    wait_for(lambda: "repaired corrupt metadata" in leader.log(), "the controller to repair its metadata")


def test_a_broker_that_starts_with_damaged_metadata_fetches_it_anew(clusters):
    cluster = clusters(nodes=1)
    controller = cluster.nodes[1]
    node = cluster.nodes[2] = Node(cluster, 2)

    def start():
        node.start(process_roles="broker", listeners="PLAINTEXT://%s:%d" % (node.host, node.port),
                   controller_listener_names="CONTROLLER",
                   controller_quorum_voters="1@%s:%d" % (controller.host, CONTROLLER_PORT))
        cluster.wait_ready()

    start()
    cluster.create("t", replicas=2)
    node.kill()
    damage(metadata_files(node, ".log")[0], 70)
    start()
    assert "the local metadata log is corrupt; fetching it again" in node.log()
    cluster.wait_in_sync("t")


def damage_middle(path):
    found = batches(path)
    damage(path, found[len(found) // 2] + 70)


@pytest.mark.parametrize("ending", [".log", ".checkpoint"])
def test_a_controller_that_starts_with_damaged_metadata_fetches_it_anew(clusters, ending):
    """And has no vote until it has it: it may have confirmed what another one does not know."""
    cluster = clusters(metadata_log_max_record_bytes_between_snapshots=3000 if ending == ".checkpoint" else 20000000)
    for i in range(10):
        cluster.create("t%d" % i)
    leader = cluster.controller()
    victim, other = [node for node in cluster.nodes.values() if node is not leader]
    if ending == ".checkpoint":
        wait_for(lambda: metadata_files(victim, ending), "a snapshot")
    victim.kill()  # What it has written last was flushed as well, and is no torn end.
    for path in metadata_files(victim, ending)[0 if ending == ".checkpoint" else -1:]:
        damage_middle(path)  # A snapshot that was about to be deleted would stand in for the latest.
    leader.kill()
    victim.start()
    for node in (victim, other):
        wait_for(lambda: "the metadata quorum has no known leader" in node.log(), "node %d to miss one" % node.id)
    assert "This node cannot vote until" in victim.log() and "has caught up with the quorum leader again" not in victim.log()
    assert metadata_files(victim, ending + ".damaged")
    leader.start()
    cluster.wait_ready()
    wait_for(lambda: "has caught up with the quorum leader again" in victim.log(), "it to have everything")
    other.kill()
    cluster.create("more", replicas=2)  # Its vote counts again.
    assert {row["topic"] for row in cluster.ask("topic", "list")} >= {"t0", "t9", "more"}
    wait_for(lambda: not metadata_files(victim, ".damaged"), "the damaged files to go")


def complaint(node):
    assert node.start().process.wait(GUARD_S) == 1
    return node.log().splitlines()[-1]


def test_a_controller_that_has_forgotten_its_promises_says_what_to_do(cluster):
    cluster.create("t", partitions=3)
    writer = fill(cluster, "t")
    victim = next(node for node in cluster.nodes.values() if node is not cluster.controller())
    victim.kill()
    metadata = victim.disks[0] + "/__cluster_metadata-0"
    damage(metadata + "/quorum-state", 2)
    said = complaint(victim)
    assert metadata + ": cannot read the cluster metadata" in said and "delete this directory" in said
    remove, add = re.findall("`cairn ([^`]*)`", said)
    shutil.rmtree(metadata)
    said = complaint(victim)  # With the id of the old directory it would vote, and for anybody.
    assert "(not found)" in said and "the meta.properties next to it" in said
    os.remove(victim.disks[0] + "/meta.properties")
    cluster.cairn(*remove.split())
    victim.start()
    cluster.wait_ready()
    cluster.cairn(*add.split())
    assert [row["role"] for row in cluster.quorum()].count("voter") == 2
    next(node for node in cluster.nodes.values() if node is not victim).kill()
    check_complete(cluster, "t", writer, 3)


def test_the_only_controller_gets_its_metadata_from_a_broker(clusters):
    cluster = clusters(nodes=1)
    controller = cluster.nodes[1]
    broker = cluster.nodes[2] = Node(cluster, 2)
    how = {"process_roles": "broker", "listeners": "PLAINTEXT://%s:%d" % (broker.host, broker.port), "controller_listener_names": "CONTROLLER",
           "controller_quorum_voters": "1@%s:%d" % (controller.host, CONTROLLER_PORT)}
    broker.start(**how)
    cluster.wait_ready()
    cluster.create("t", replicas=2)
    writer = fill(cluster, "t")
    controller.kill()
    damage_middle(metadata_files(controller, ".log")[0])
    assert "Recover the quorum from a broker, and then let this node join it" in complaint(controller)
    broker.stop()
    subprocess.check_call([CAIRN, "quorum", "recover", broker.directory + "/server.properties"])
    subprocess.check_call([CAIRN, "quorum", "recover", "--join", controller.directory + "/server.properties"])
    controller.start(controller_quorum_voters=how["controller_quorum_voters"])
    broker.start(**how)
    cluster.wait_ready()
    check_complete(cluster, "t", writer)
