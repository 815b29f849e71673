"""The calls of Kafka's Java clients that no tool makes (java/Calls.java): they end as they do on Apache Kafka (transcript.py)."""
import pytest

from cluster import CONTROLLER_PORT, PATIENT, Cluster
from referee import KafkaCluster
from transcript import RECORD, Transcript

# Members hear at once what is theirs, and there are few partitions to open.
BRISK = {
    **{"group.%s.%s" % (kind, name): value for kind in ("consumer", "share")
       for name, value in (("heartbeat.interval.ms", 50), ("min.heartbeat.interval.ms", 50), ("assignment.interval.ms", 0))},
    **{"%s.num.partitions" % topic: 1 for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")},
}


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
