"""The calls of Kafka's Java clients by a user with too few rights and with just enough (java/Rights.java): they end as they
do on Apache Kafka (transcript.py)."""
import pytest

from referee import KafkaCluster
from support.acls import AUTHORIZER
from support.cluster import CONTROLLER_PORT, PATIENT, Cluster, free_port
from support.interop_calls import BRISK
from support.sasl import PLAIN
from transcript import RECORD, Transcript

ALONE = {name: 1 for name in ("offsets.topic.replication.factor", "transaction.state.log.replication.factor", "transaction.state.log.min.isr",
                              "share.coordinator.state.topic.replication.factor", "share.coordinator.state.topic.min.isr")}


@pytest.fixture(scope="module")
def cluster():
    """The node itself comes without a name."""
    cluster = (KafkaCluster if RECORD else Cluster)(
        1, super_users="User:ANONYMOUS;User:root", sasl_enabled_mechanisms="PLAIN", delegation_token_secret_key="k",
        listener_security_protocol_map="CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
        auto_create_topics_enable="true", **AUTHORIZER, **ALONE, **BRISK, **PATIENT)
    # For SASL Java looks up the name of the address, at each connection. This one needs no name server, which may take seconds.
    cluster.guarded, node = "127.0.0.1:%d" % free_port(), cluster.nodes[1]
    cluster.settings["listeners"] = "PLAINTEXT://%s,SASL_PLAINTEXT://%s,CONTROLLER://%s:%d" % (node.address, cluster.guarded, node.host, CONTROLLER_PORT)
    cluster.settings["listener.name.sasl_plaintext.plain.sasl.jaas.config"] = PLAIN + 'user_root="root" user_alice="alice";'
    yield cluster.start()
    cluster.end(False)


@pytest.mark.parametrize("part", ["topics", "cluster", "groups", "producers", "classic", "consumer", "share", "acls"])
def test_rights(jvm, cluster, part):
    on = Transcript(jvm, cluster)
    on.lines = jvm.run("Rights", part, cluster.guarded, cluster.bootstrap).splitlines()
    on.check("rights-" + part)
