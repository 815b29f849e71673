"""What `kafka-topics --describe` shows of a partition whose replicas have all stopped."""
import pytest

from support.cluster import OneController, wait_for


@pytest.fixture
def cluster_class():
    return OneController


def test_the_last_leader_is_shown_until_there_is_a_new_one(cluster):
    def shown():
        line = cluster.cairn("kafka-topics", "--describe", "--topic", "t").splitlines()[-1]
        fields = dict(field.split(": ") for field in line.split("\t") if field)
        return fields["Leader"], sorted(fields["Elr"].replace(",", "")), fields["LastKnownElr"]

    cluster.place("t", "1:2", "min.insync.replicas=2")
    cluster.wait_in_sync("t")
    cluster.nodes[2].stop()
    wait_for(lambda: shown() == ("1", ["2"], ""), "the follower to be eligible")

    cluster.nodes[1].stop()
    wait_for(lambda: shown() == ("none", ["1", "2"], "1"), "the last leader")

    cluster.nodes[2].start()
    wait_for(lambda: shown() == ("2", ["1"], ""), "a new leader")
