"""Apache Kafka 4.4 writes the dead-letter records that integration/test_share_dlq.py expects of Cairn."""
import os
import subprocess

import pytest

from clients import kcat
from jvm import BUILT
from only_long import ONLY_LONG
from referee import KafkaCluster, KafkaNode
from share_client import check_dead_letter_records

pytestmark = ONLY_LONG


class Kafka44Node(KafkaNode):
    def command(self, properties):
        java = ["java", *self.flags, "-cp", os.path.join(BUILT, "kafka44", "*")]
        subprocess.run([*java, "kafka.tools.StorageTool", "format", "--cluster-id", self.cluster.id, "--config", properties],
                       check=True, stdout=subprocess.DEVNULL)
        return [*java, "kafka.Kafka", properties]


@pytest.fixture
def cluster_class():
    return type("Kafka44Cluster", (KafkaCluster,), {"node_class": Kafka44Node})


def test_kafka_writes_the_same_records(clusters):
    cluster = clusters(1, offsets_topic_num_partitions=1, offsets_topic_replication_factor=1, share_coordinator_state_topic_num_partitions=1,
                       share_coordinator_state_topic_replication_factor=1, share_coordinator_state_topic_min_isr=1)
    check_dead_letter_records(cluster, lambda lines: kcat(cluster, "-P", "-t", "t", "-p", 2, "-K", ":", "-H", "own=header", text=lines))
