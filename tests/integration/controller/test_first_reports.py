"""The nodes' first reports of their configs: in a cluster that lacks a node, and at the end of an upgrade."""
import re
import socket

import pytest

from support.cluster import ADMIN_PORT, CONTROLLER_PORT, GUARD_S, PATIENT, OneController, wait_for
from support.tls import Certificates, listeners

ONE_CONTROLLER = pytest.mark.parametrize("cluster_class", [OneController])
CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qg"
REQUIRED = {"ssl_client_auth": "required"}


def tls_cluster(clusters, tmp_path, nodes, **settings):
    cluster = clusters(nodes, start=False, **PATIENT, **settings)
    certificates = Certificates(tmp_path, cluster)
    cluster.settings.update({"ssl.keystore.location": certificates["server.pem"],
                             "ssl.truststore.location": certificates["ca.crt"]})
    return cluster


def broker_listeners(node):
    return listeners(node).split(",CONTROLLER")[0]


def is_listening(node):
    with socket.socket() as connection:
        return connection.connect_ex((node.host, node.port)) == 0


def assert_shuts_down(node):
    assert node.process.wait(GUARD_S) != 0
    assert "has no ssl.client.auth, and node" in node.log()


def test_a_voter_that_never_starts_keeps_no_listener_open(clusters, tmp_path):
    cluster = tls_cluster(clusters, tmp_path, 3, cluster_id=CLUSTER_ID)
    lacking, other, late = cluster.nodes.values()
    lacking.start(listeners=listeners(lacking))
    other.start(listeners=listeners(other), **REQUIRED)
    wait_for(lambda: lacking.process.poll() is not None or is_listening(lacking), "it to end or to listen")
    assert lacking.process.poll() is not None
    assert_shuts_down(lacking)

    for node in lacking, late:
        node.start(listeners=listeners(node), **REQUIRED)
    cluster.wait_ready()
    wait_for(lambda: cluster.run("doctor").returncode == 0, "doctor to succeed")


def test_no_broker_of_a_new_cluster_serves_before_the_authorizer_holds_for_all(clusters):
    cluster = clusters(start=False, cluster_id=CLUSTER_ID, **PATIENT)
    lacking, other, _ = cluster.nodes.values()
    lacking.start()
    other.start(authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer", super_users="User:ANONYMOUS")
    wait_for(lacking.answers, "the broker without the line")
    assert "the cluster has an authorizer" in lacking.log() + other.log()


@ONE_CONTROLLER
def test_a_broker_that_is_down_before_its_report_keeps_no_listener_open(clusters, tmp_path):
    cluster = tls_cluster(clusters, tmp_path, 3)
    lacking, down, voter = cluster.nodes.values()
    wait_for(voter.start(listeners=listeners(voter), **REQUIRED).answers, "the first node")
    cluster.allow_rollback()
    lacking.start(listeners=broker_listeners(lacking))
    down.start(listeners=broker_listeners(down), **REQUIRED)
    cluster.wait_ready()

    down.kill()
    cluster.run("kafka-features", "upgrade", "--feature", "cairn.version=8")
    assert_shuts_down(lacking)
    wait_for(lacking.start(listeners=broker_listeners(lacking), **REQUIRED).answers, "the corrected broker")


@ONE_CONTROLLER
def test_an_https_listener_that_differed_before_the_level_may_stay(clusters, tmp_path):
    cluster = tls_cluster(clusters, tmp_path, 3)
    different, new, voter = cluster.nodes.values()

    def start(node, **settings):
        wait_for(node.start(admin_listeners=f"https://{node.host}:{ADMIN_PORT}", **settings).answers, f"node {node.id}")

    start(voter, **REQUIRED)
    cluster.allow_rollback()
    start(different)
    cluster.cairn("kafka-features", "upgrade", "--feature", "cairn.version=8")
    start(new, **REQUIRED)

    assert different.stop() == 0
    start(different)
    cluster.wait_ready()
    assert "has to shut down" not in voter.log()


@pytest.mark.parametrize("line, cure", [
    (REQUIRED, REQUIRED), (REQUIRED, {"ssl_client_auth": "none"}),
    ({"listener_name_ssl_ssl_client_auth": "required"}, REQUIRED),
    ({"ssl_principal_mapping_rules": "RULE:^CN=(.*)$/$1/"}, {"ssl_principal_mapping_rules": "DEFAULT"})])
@ONE_CONTROLLER
def test_the_first_broker_needs_the_login_lines_of_a_dedicated_controller(clusters, tmp_path, line, cure):
    broker, controller = tls_cluster(clusters, tmp_path, 2).nodes.values()
    controller.start(process_roles="controller", listeners=f"CONTROLLER://{controller.host}:{CONTROLLER_PORT}", **line)
    broker.start(listeners=broker_listeners(broker), listener_name_controller_ssl_client_auth="required")

    name = next(iter(cure)).replace("_", ".")
    wait_for(lambda: re.search(f"(has no |config=){name}", broker.log()) or is_listening(broker), "the comparison")
    assert not is_listening(broker)

    broker.kill()
    wait_for(broker.start(listeners=broker_listeners(broker), **cure).answers, "the corrected broker")
