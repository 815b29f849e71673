"""Kafka's own coordinators replay what Cairn writes to the internal topics (java/Coordinators.java)."""
import os

import confluent_kafka

from support.clients import commit, heartbeat, kcat, packed
from support.cluster import GUARD_S, wait_for

STATES = {"EMPTY", "ONGOING", "PREPARE_COMMIT", "COMPLETE_COMMIT", "PREPARE_ABORT", "COMPLETE_ABORT"}
GROUP_KEYS = {kind + "Group" + part + "Key" for kind in ("Consumer", "Share", "Streams")
              for part in ("Metadata", "MemberMetadata", "TargetAssignmentMetadata", "TargetAssignmentMember", "CurrentMemberAssignment")}
KEYS = GROUP_KEYS | {"OffsetCommitKey", "GroupMetadataKey", "ShareGroupStatePartitionMetadataKey", "StreamsGroupTopologyKey", "ShareSnapshotKey"}


def commit_and_abort(cluster):
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "x"})
    producer.init_transactions(GUARD_S)
    for end in producer.abort_transaction, producer.commit_transaction:
        producer.begin_transaction()
        producer.produce("lines", b"a b")
        assert producer.flush(GUARD_S) == 0
        end(GUARD_S)


def test_kafka_replays_the_internal_topics(jvm, clusters):
    cluster = clusters(nodes=1, offsets_topic_num_partitions=1, transaction_state_log_num_partitions=1,
                       share_coordinator_state_topic_num_partitions=1, group_streams_initial_rebalance_delay_ms=0,
                       group_streams_session_timeout_ms=6000, group_streams_min_session_timeout_ms=6000,
                       group_streams_heartbeat_interval_ms=500, group_streams_min_heartbeat_interval_ms=500)
    node = cluster.nodes[1]
    for topic in "lines", "counts":
        cluster.create(topic)
    streams = jvm.start("Streams", "words", cluster.bootstrap, "lines", "counts", os.path.join(cluster.directory, "streams"),
                        "group.protocol=streams", "num.stream.threads=1")
    commit_and_abort(cluster)

    kcat(cluster, "-G", "classic", "-X", "auto.offset.reset=earliest", "-c", 1, "lines")
    assert commit(node, "consumer", "", -1, "lines") == 0
    assert heartbeat(node, "consumer", "by-name", 0, [packed("lines")]) == heartbeat(node, "consumer", "by-regex", 0, regex="li.*") == 0
    assert heartbeat(node, "consumer", "by-name", -1) == heartbeat(node, "consumer", "by-regex", -1) == 0
    cluster.cairn("config", "set", "share.auto.offset.reset=earliest", "--group", "share")
    cluster.cairn("kafka-console-share-consumer", "--topic", "lines", "--group", "share", "--max-messages", 1)
    wait_for(lambda: kcat(cluster, "-C", "-t", "counts", "-e", "-q"), "counts")
    streams.stop()
    streams.wait()

    cluster.cairn("kafka-consumer-groups", "--delete", "--group", "classic", "--group", "consumer")
    cluster.cairn("kafka-share-groups", "--delete", "--group", "share")
    wait_for(lambda: "successful" in jvm.run("org.apache.kafka.tools.streams.StreamsGroupCommand", "--bootstrap-server", cluster.bootstrap,
                                             "--delete", "--group", "words", status=None), "the streams group to be deleted")
    assert node.stop() == 0
    read = set(jvm.run("Coordinators", node.disks[0]).splitlines())
    assert read == STATES | KEYS | {key + " tombstone" for key in KEYS} | {"ShareUpdateKey"}
