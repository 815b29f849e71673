"""A feature is taken back while something depends on it."""
import struct

from support.clients import ask, packed, text
from support.cluster import PATIENT, wait_for
from support.joining import join

NOT_YET = 14, 15, 16, 51  # The coordinator is not there, is loading, or is at it.


def test_a_commit_that_is_repeated_to_the_next_coordinator_is_known_there(clusters):
    cluster = clusters(nodes=1, transaction_state_log_num_partitions=1)
    node = cluster.nodes[1]
    cluster.create("t")

    def call(key, version, body, error_at):
        def answer():
            rest = ask(node, key, version, body)[error_at:]
            return struct.unpack_from(">h", rest)[0] not in NOT_YET and rest

        rest = wait_for(answer, "the coordinator")
        assert rest[:2] == bytes(2)
        return rest[2:]

    call(10, 1, text("x") + b"\1", 4)
    producer = call(22, 0, text("x") + struct.pack(">i", 600000), 4)
    call(24, 0, text("x") + producer + struct.pack(">i", 1) + text("t") + struct.pack(">ii", 1, 0), -2)
    cluster.cairn("kafka-features", "downgrade", "--feature", "transaction.version=0")
    commit = 26, 5, b"\0" + packed("x") + producer + b"\1\0", 5
    first = call(*commit)
    assert node.stop() == 0
    cluster.start()
    assert call(*commit) == first


def test_a_replica_that_was_eligible_and_stays_away_is_not_in_sync(clusters):
    cluster = clusters(nodes=1, **PATIENT)
    for number in 2, 3:
        join(cluster, number)
    cluster.place("t", "2:3", "min.insync.replicas=2")
    cluster.cairn("produce", "t", text="a\n")
    for number in 3, 2:
        assert cluster.nodes[number].stop() == 0
    cluster.cairn("kafka-features", "downgrade", "--feature", "eligible.leader.replicas.version=0")
    back = cluster.nodes[2]
    back.launch(back.command(back.directory + "/server.properties"))
    wait_for(lambda: cluster.partition("t")["leader"] == 2, "it to lead")
    assert cluster.partition("t")["isr"] == [2]
