"""Kafka's Java client and librdkafka log in by GSSAPI, and one server.properties means the same to Apache Kafka."""
import os
import socket
import subprocess

import pytest

from jvm import FLAGS, class_path
from only_long import ONLY_LONG
from referee import KafkaCluster
from support.cluster import CAIRN, GUARD_S, PATIENT, Cluster, wait_for
from support.kdc import REALM, SASL_PORT, Kdc

ACLS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:kafka;User:ANONYMOUS"}
RULES = ("RULE:[2:$1@$0](kafka@.*)s/@.*//,RULE:[2:$1-$2](App-.*)s/-/./L,RULE:[1:$1](b.*a)s/a/o/g,RULE:[1:$1](up)U,"
         "RULE:[1:$1@$0](whole@.*),RULE:[1:$1](alice)")
USERS = {"alice": "alice", "App/EU": "app.eu", "banana": "bonono", "up": "UP"}
UNMAPPED = ["nobody", "whole", "three/part/name"]


@pytest.fixture
def kdc(tmp_path):
    with Kdc(tmp_path) as started:
        # Java looks up the name of each address; with this file it asks no DNS server.
        (tmp_path / "hosts").write_text(f"127.0.0.1 localhost {socket.gethostname()}\n")
        started.environment["JAVA_TOOL_OPTIONS"] = f"-Djava.security.krb5.conf={started.config} -Djdk.net.hosts.file={tmp_path}/hosts"
        yield started


def start(clusters, kdc, nodes, **settings):
    cluster = clusters(nodes=nodes, start=False, environment=kdc.environment, **PATIENT, **ACLS, **settings)
    for node, own in [(node, kdc.node_settings(node)) for node in cluster.nodes.values()]:
        node.start(**own)
    cluster.wait_ready()
    return cluster


def write_config(kdc, node, settings):
    path = kdc.directory / f"client{len(list(kdc.directory.glob('client*')))}.properties"
    path.write_text("".join(f"{name}={value}\n" for name, value in {"bootstrap.servers": f"{node.host}:{SASL_PORT}", **settings}.items()))
    return path


def run_java(kdc, node, *actions):
    """Each action is its name and the client's settings. Returns their results."""
    words = [word for action, settings in actions for word in (action, write_config(kdc, node, settings))]
    return subprocess.run(["java", *FLAGS, "-cp", class_path(hosted=False), "KerberosClients", *words], check=True, text=True,
                          env={**os.environ, **kdc.environment}, stdout=subprocess.PIPE, timeout=GUARD_S).stdout.splitlines()


def test_both_clients_produce_and_consume_under_acls_on_three_nodes(clusters, kdc):
    cluster = start(clusters, kdc, 3, offsets_topic_num_partitions=1)
    node = cluster.nodes[1]
    cluster.create("t", partitions=3)
    cluster.cairn("kafka-acls", "--add", "--allow-principal", "User:alice", "--producer", "--consumer", "--topic", "t", "--group", "*")
    for each in cluster.nodes.values():
        wait_for(lambda each=each: '"t" with 3 partitions' in kdc.kcat(each, "alice", "-L").stdout, "the ACL")
    assert kdc.kcat(node, "alice", "-P", "-t", "t", text="librdkafka\n").returncode == 0
    group = {"group.id": "java", "auto.offset.reset": "earliest"}
    alice, bob = ({**kdc.java_settings(name), **group} for name in ("alice", "bob"))
    records = ["java0", "java1", "java2", "librdkafka"]
    results = run_java(kdc, node, ("produce", alice), ("consume", alice), ("produce", bob), ("consume", bob))
    assert results[:2] == ["produced", " ".join(records)]
    assert len(results) == 4 and all(result.endswith("AuthorizationException") for result in results[2:])
    assert sorted(kdc.kcat(node, "alice", "-c4", "-Xauto.offset.reset=earliest", "-G", "kcat", "t").stdout.split()) == records
    assert "Topic authorization failed" in kdc.kcat(node, "bob", "-C", "-t", "t", "-e").stderr
    cluster.wait_in_sync("t")


@pytest.mark.parametrize("cluster_class", [Cluster, pytest.param(KafkaCluster, marks=ONLY_LONG)])
def test_the_same_config_gives_the_same_users_and_refusals(clusters, kdc):
    """Each user may see only the topic of its own name."""
    cluster = start(clusters, kdc, 1, sasl_kerberos_principal_to_local_rules=RULES)
    node = cluster.nodes[1]
    for user in [*USERS.values(), "nobody", "whole", "three"]:
        cluster.create(user)
        cluster.cairn("kafka-acls", "--add", "--allow-principal", "User:" + user, "--operation", "Describe", "--topic", user)
    kdc.add("other/" + node.host)
    wrong_service = {**kdc.java_settings("alice"), "sasl.kerberos.service.name": "other"}
    # Kafka closes the connection of an unmapped principal, so its client tries until the timeout. Cairn sends an error.
    impatient = {"default.api.timeout.ms": 5000, "request.timeout.ms": 5000} if isinstance(cluster, KafkaCluster) else {}
    results = run_java(kdc, node, *(("list", kdc.java_settings(name)) for name in USERS), ("list", wrong_service),
                       *(("list", {**kdc.java_settings(name), **impatient}) for name in UNMAPPED))
    assert results == [*USERS.values(), "SaslAuthenticationException",
                       *["TimeoutException" if impatient else "SaslAuthenticationException"] * len(UNMAPPED)]
    assert f"nobody@{REALM}" in node.log()
    for name, user in USERS.items():
        assert f'1 topics:\n  topic "{user}"' in kdc.kcat(node, name, "-L").stdout
    listed = subprocess.run([CAIRN, "topic", "list", "--bootstrap-server", f"{node.host}:{SASL_PORT}", "--command-config",
                             write_config(kdc, node, kdc.java_settings("banana"))], env={**os.environ, **kdc.environment},
                            check=True, capture_output=True, text=True, timeout=GUARD_S).stdout.split()
    assert "bonono" in listed and "alice" not in listed
