"""Undeleting needs rights on both names, and is audited."""
from support.audit import authors
from support.http_api import SASL_PORT, allow, password_of, start_secured
from support.listener_tools import Connection
from support.undeleting import deleted

UNDELETE, DELETE_PERMANENTLY = 0, 1
TOPIC_DENIED, CLUSTER_DENIED = 29, 31


def test_each_right_is_needed_and_each_step_is_audited(clusters):
    plain = f'org.apache.kafka.common.security.plain.PlainLoginModule required user_eve="{password_of("eve")}";'
    cluster = start_secured(clusters(1, start=False, audit_log_enable="true"), (), sasl_enabled_mechanisms="PLAIN", sasl_jaas_config=plain)
    connection = Connection(cluster.nodes[1], SASL_PORT)
    assert connection.logs_in("eve", password_of("eve"))

    def alter(action, name="t", new_name=None, **request):
        return connection.call("alter_deleted_topic", 0, action=action, name=name, new_name=new_name, **request)["error_code"]

    cluster.create("t")
    allow(cluster, "eve", "All", "--topic", "t")
    cluster.cairn("topic", "delete", "t")
    cluster.cairn("kafka-acls", "--remove", "--force", "--topic", "t")
    assert connection.call("describe_deleted_topics", 0)["topics"] == []
    assert alter(DELETE_PERMANENTLY) == alter(DELETE_PERMANENTLY, "absent") == TOPIC_DENIED

    for missing in "Delete", "Read", "Create":
        for operation in {"Delete", "Read", "Create"} - {missing}:
            allow(cluster, "eve", operation, "--topic", "t")
        assert alter(UNDELETE) == TOPIC_DENIED, missing
        cluster.cairn("kafka-acls", "--remove", "--force", "--topic", "t")

    for operation in "Delete", "Read", "Create":
        allow(cluster, "eve", operation, "--topic", "t")
    allow(cluster, "eve", "Create", "--topic", "mine")
    assert [row["name"] for row in connection.call("describe_deleted_topics", 0)["topics"]] == ["t"]
    assert alter(UNDELETE, new_name="mine") == CLUSTER_DENIED

    allow(cluster, "eve", "Alter", "--cluster")
    cluster.create("mine")
    assert alter(UNDELETE, new_name="other") == alter(UNDELETE, new_name="mine", replace=True) == TOPIC_DENIED
    assert alter(UNDELETE) == 0 and alter(DELETE_PERMANENTLY) == 0 and deleted(cluster) == []

    assert authors(cluster, "topic deleted", resource="t", permanent="false") == ["ANONYMOUS"]
    assert authors(cluster, "topic undeleted", resource="t", former_name="t") == ["eve"]
    assert authors(cluster, "topic deleted", resource="t", permanent="true") == ["eve"]
