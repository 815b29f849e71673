"""Apache Kafka 4.4 writes the dead-letter records that integration/share/test_share_dlq.py expects of Cairn."""
import pytest

from only_long import ONLY_LONG
from referee import KafkaCluster
from support.clients import kcat
from support.share_client import check_dead_letter_records

pytestmark = ONLY_LONG


@pytest.fixture
def cluster_class():
    return KafkaCluster


def test_kafka_writes_the_same_records(clusters):
    cluster = clusters(1, offsets_topic_num_partitions=1, offsets_topic_replication_factor=1, share_coordinator_state_topic_num_partitions=1,
                       share_coordinator_state_topic_replication_factor=1, share_coordinator_state_topic_min_isr=1)
    check_dead_letter_records(cluster, lambda lines: kcat(cluster, "-P", "-t", "t", "-p", 2, "-K", ":", "-H", "own=header", text=lines))
