"""The calls of Kafka's Java clients that no tool makes (java/Calls.java): they end as they do on Apache Kafka (transcript.py)."""
import pytest

from referee import KafkaCluster
from support.cluster import CONTROLLER_PORT, PATIENT, Cluster
from support.interop_calls import BRISK
from transcript import RECORD, Transcript


@pytest.fixture(scope="module")
def cluster():
    cluster = (KafkaCluster if RECORD else Cluster)(auto_create_topics_enable="false", **BRISK, **PATIENT).start()
    yield cluster
    cluster.end(False)


@pytest.mark.parametrize("part", ["topics", "configs", "brokers", "controllers", "classic", "consumer", "share", "producers"])
def test_calls(jvm, cluster, part):
    controllers = ",".join("%s:%d" % (node.host, CONTROLLER_PORT) for node in cluster.nodes.values())
    on = Transcript(jvm, cluster)
    on.lines = jvm.run("Calls", part, cluster.bootstrap, controllers).splitlines()
    on.check("calls-" + part)
