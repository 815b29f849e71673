"""A cluster has one set of rules, whatever one node's file says."""
import base64
import signal
import socket
import struct
import subprocess
import time

import pytest
from confluent_kafka import Producer

from support.backup_tools import backup_settings, wait_for_backup
from support.clients import coordinator_of, text
from support.cluster import ADMIN_PORT, CAIRN, CONTROLLER_PORT, GUARD_S, PATIENT, Cluster, OneController, wait_for
from support.restoring import lose, restore
from support.sasl import PLAIN, Talk, token
from support.tls import Certificates, listeners

STANDARD = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
AUTHORIZER = {"authorizer_class_name": STANDARD, "super_users": "User:ANONYMOUS"}
LOGINS = {"sasl_enabled_mechanisms": "PLAIN", "sasl_jaas_config": PLAIN + 'user_eve="eve";', "num_io_threads": 3}
CLEANING = {"log_retention_check_interval_ms": 100, "num_io_threads": 3, **PATIENT}
BALANCING = {"balancer_enable": "true", "balancer_heal_broker_failure_threshold_ms": 1000, "balancer_disk_max_load": 1}
ONE_CONTROLLER = pytest.mark.parametrize("cluster_class", [OneController])
CLUSTER_AUTHORIZATION_FAILED = 31
MONTH_MS = 30 * 86400000


def start_with_logins(node, **settings):
    node.start(listeners=f"PLAINTEXT://{node.address},SASL_PLAINTEXT://{node.host}:9094,"
                         f"CONTROLLER://{node.host}:{CONTROLLER_PORT}", **settings)


def restart(node, start=None, **settings):
    assert node.stop() == 0
    if start:
        start(node, **settings)
    else:
        node.start(**settings)
    node.cluster.wait_ready()


def as_eve(node, *arguments):
    path = f"{node.directory}/eve.properties"
    with open(path, "w") as file:
        file.write("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=eve\nsasl.password=eve\n")
    return subprocess.run([CAIRN, *arguments, "--bootstrap-server", f"{node.host}:9094", "--command-config", path],
                          capture_output=True, text=True, timeout=GUARD_S, check=False)


def eve_sees_topic(node):
    done = as_eve(node, "topic", "list")
    assert done.returncode == 0, done.stderr
    return "private" in done.stdout


def wait_for_finding(cluster, finding):
    wait_for(lambda: finding in cluster.run("doctor").stdout, "doctor to say: " + finding)
    assert cluster.run("doctor").returncode == 1


def wait_for_health(cluster):
    wait_for(lambda: cluster.run("doctor").returncode == 0, "doctor to succeed")


def guarded_cluster(clusters, nodes, **settings):
    cluster = clusters(nodes=nodes, start=False, **LOGINS, **PATIENT, **settings)
    for node in cluster.nodes.values():
        start_with_logins(node, **AUTHORIZER)
    cluster.wait_ready()
    cluster.create("private")
    return cluster


def test_the_authorizer_goes_on_by_a_rolling_restart_and_off_by_one_command(clusters):
    cluster = clusters(start=False, **LOGINS, **PATIENT)
    nodes = list(cluster.nodes.values())
    for node in nodes:
        start_with_logins(node)
    cluster.wait_ready()
    cluster.create("private")

    restart(nodes[0], start_with_logins, **AUTHORIZER)
    assert [eve_sees_topic(node) for node in nodes] == [False, True, True]
    for node in nodes[1:]:
        restart(node, start_with_logins, **AUTHORIZER)
    wait_for_health(cluster)

    switch_off = ("config", "unset", "authorizer.class.name", "--all-brokers")
    for node in nodes:
        assert "still sets authorizer.class.name" in cluster.cairn(*switch_off, status=1)
        restart(node, start_with_logins)
        assert not any(eve_sees_topic(one) for one in nodes)
        assert as_eve(node, "topic", "delete", "private").returncode == 1
        wait_for_finding(cluster, f"broker {node.id} has no authorizer in its file")

    assert "authorization" in as_eve(nodes[0], *switch_off).stderr.lower()
    cluster.cairn(*switch_off)
    wait_for(lambda: all(eve_sees_topic(node) for node in nodes), "all nodes to stop enforcing ACLs")
    wait_for_health(cluster)


def test_a_line_that_is_missing_from_the_start_lets_nobody_in(clusters):
    cluster = clusters(start=False, **LOGINS, **PATIENT)
    for node in cluster.nodes.values():
        start_with_logins(node, **(AUTHORIZER if node.id > 1 else {}))
    cluster.wait_ready()
    cluster.create("private")

    wait_for_finding(cluster, "broker 1 has no authorizer in its file")
    assert not eve_sees_topic(cluster.nodes[1])


def test_a_single_node_keeps_its_authorizer_also_over_http(clusters):
    cluster = guarded_cluster(clusters, 1, admin_access="full")
    node = cluster.nodes[1]
    restart(node, start_with_logins)
    assert not eve_sees_topic(node)

    with socket.create_connection((node.host, ADMIN_PORT), GUARD_S) as connection:
        connection.sendall(b"GET /v1/topics HTTP/1.1\r\nHost: %s\r\nConnection: close\r\nAuthorization: Basic %s\r\n\r\n"
                           % (node.host.encode(), base64.b64encode(b"eve:eve")))
        answer = connection.makefile("rb").read()
    assert answer.startswith(b"HTTP/1.1 200") and b"private" not in answer


def test_a_controller_enforces_acls_before_it_has_a_quorum(clusters):
    cluster = guarded_cluster(clusters, 3)
    wait_for_health(cluster)
    node = cluster.nodes[1]
    for one in cluster.nodes.values():
        one.kill()

    start_with_logins(node, controller_listener_names="CONTROLLER,SASL_PLAINTEXT")
    talk = wait_for(lambda: connect(node), "the controller to listen")
    assert talk.error(17, 1, text("PLAIN")) == 0 and talk.error(*token(b"\0eve\0eve")) == 0

    any_acl = struct.pack(">bhbhhbb", 1, -1, 1, -1, -1, 1, 1)
    assert struct.unpack(">ih", talk.ask(29, 1, any_acl)[:6])[1] == CLUSTER_AUTHORIZATION_FAILED


def connect(node):
    try:
        return Talk(node)
    except ConnectionError:
        return None


def test_one_file_does_not_allow_everyone(clusters):
    cluster = guarded_cluster(clusters, 3)
    wait_for_health(cluster)
    nodes = list(cluster.nodes.values())
    restart(nodes[0], start_with_logins, authorizer_class_name=STANDARD, super_users="User:ANONYMOUS;User:bob",
            allow_everyone_if_no_acl_found="true")

    assert not eve_sees_topic(nodes[0])
    wait_for_finding(cluster, "allow.everyone.if.no.acl.found differs between nodes: true on node 1; false on nodes 2, 3")
    wait_for_finding(cluster, "super.users differs between nodes: User:ANONYMOUS;User:bob on node 1; User:ANONYMOUS on")

    for node in nodes[1:]:
        restart(node, start_with_logins, **AUTHORIZER, allow_everyone_if_no_acl_found="true")
    wait_for(lambda: all(eve_sees_topic(node) for node in nodes), "the complete change to take effect")


@ONE_CONTROLLER
def test_the_doctor_names_super_users_although_that_broker_refuses_it(clusters):
    cluster = clusters(2, **AUTHORIZER, **PATIENT, offsets_topic_replication_factor=2, min_insync_replicas=1)
    broker, voter = cluster.nodes.values()
    cluster.place("t", "1")
    cluster.cairn("produce", "t", text="a\n")
    cluster.cairn("consume", "t", "--group", "first", "--until-end")
    group = next(name for name in "abcdefghijklmnop" if coordinator_of(cluster, name) is voter)
    cluster.cairn("consume", "t", "--group", group, "--until-end")

    member = subprocess.Popen(["kcat", "-q", "-E", "-b", voter.address, "-G", group, "t"], stderr=subprocess.DEVNULL)
    try:
        wait_for(lambda: "1 member" in cluster.run("group", "describe", group).stderr, "the member")
        member.send_signal(signal.SIGSTOP)
        restart(broker, super_users="User:bob")
        wait_for(lambda: cluster.ask("topic", "describe", "t")[0]["leader"] == 1, "the broker to lead")
        assert "super.users differs" in cluster.run("doctor").stdout
    finally:
        member.kill()
        member.wait()


def test_one_file_does_not_allow_everyone_while_there_are_no_topics(clusters):
    cluster = guarded_cluster(clusters, 3)
    wait_for_health(cluster)
    cluster.cairn("topic", "delete", "private")
    restart(cluster.nodes[1], start_with_logins, **AUTHORIZER, allow_everyone_if_no_acl_found="true")

    cluster.create("private")
    assert not eve_sees_topic(cluster.nodes[1])


def test_one_file_does_not_allow_everyone_in_a_new_cluster(clusters):
    cluster = clusters(start=False, **LOGINS, **PATIENT)
    for node in cluster.nodes.values():
        start_with_logins(node, **AUTHORIZER, allow_everyone_if_no_acl_found=str(node.id == 1).lower())
    cluster.wait_ready()
    cluster.create("private")
    assert not eve_sees_topic(cluster.nodes[1])


def test_a_broker_that_loses_ssl_client_auth_opens_no_listener(clusters, tmp_path):
    cluster = clusters(start=False, num_io_threads=3, **PATIENT)
    certificates = Certificates(tmp_path, cluster)
    cluster.settings.update({"ssl.keystore.location": certificates["server.pem"],
                             "ssl.truststore.location": certificates["ca.crt"]})
    for node in cluster.nodes.values():
        node.start(listeners=listeners(node), ssl_client_auth="required")
    cluster.wait_ready()
    wait_for_health(cluster)

    node = cluster.nodes[1]
    assert node.stop() == 0
    node.start(listeners=listeners(node))
    wait_for(lambda: "a TLS listener has no ssl.client.auth" in node.log(), "the rejection")
    assert not node.answers() and connect(node) is None

    restart(node, listeners=listeners(node), ssl_client_auth="none")
    wait_for_finding(cluster, "listener SSL requires a client certificate on node 2, and not on node 1")


@pytest.mark.parametrize("line", ["ssl.truststore.location", "listener.name.ssl.ssl.truststore.location"])
def test_a_broker_that_loses_its_truststore_trusts_no_other(clusters, tmp_path, line):
    cluster = clusters(1, start=False, ssl_client_auth="required")
    certificates, node = Certificates(tmp_path, cluster), cluster.nodes[1]
    cluster.settings["ssl.keystore.location"] = certificates["server.pem"]
    if line.startswith("listener"):
        cluster.settings["ssl.truststore.location"] = certificates["server.pem"]
    node.start(listeners=listeners(node), **{line: certificates["ca.crt"]})
    cluster.wait_ready()

    assert node.stop() == 0
    node.start(listeners=listeners(node))
    wait_for(lambda: "listener=SSL config=" + line in node.log(), "the rejection")
    assert not node.answers() and connect(node) is None

    restart(node, listeners=listeners(node), **{line: certificates["server.pem"]})
    restart(node, listeners=listeners(node), ssl_truststore_location=certificates["server.pem"])


def cluster_with_two_truststores(clusters, tmp_path, nodes, **settings):
    cluster = clusters(nodes, start=False, ssl_client_auth="required", **settings)
    certificates = Certificates(tmp_path, cluster)
    cluster.settings.update({"ssl.%s.location" % store: certificates["server.pem"] for store in ("keystore", "truststore")})
    return cluster, {"listener.name.ssl.ssl.truststore.location": certificates["ca.crt"]}


def assert_needs_line(node, addresses, line):
    node.start(listeners=addresses)
    wait_for(lambda: "config=listener.name.ssl.ssl.truststore.location" in node.log(), "the rejection")
    assert not node.answers() and connect(node) is None
    restart(node, listeners=addresses, **line)


@ONE_CONTROLLER
def test_a_new_broker_needs_the_truststore_line_of_the_others(clusters, tmp_path):
    cluster, line = cluster_with_two_truststores(clusters, tmp_path, 2)
    broker, voter = cluster.nodes.values()
    voter.start(listeners=listeners(voter), **line)
    wait_for(voter.answers, "the first node")
    assert_needs_line(broker, listeners(broker).split(",CONTROLLER")[0], line)


@pytest.mark.parametrize("cluster_class, nodes", [(OneController, 2), (Cluster, 3)], ids=["first", "together"])
@pytest.mark.parametrize("lost", ["ssl.client.auth", "listener.name.ssl.ssl.truststore.location"])
def test_the_only_node_of_a_new_cluster_without_a_login_config_does_not_serve(clusters, tmp_path, lost, nodes):
    cluster, lines = cluster_with_two_truststores(clusters, tmp_path, nodes, num_io_threads=3)
    lines["ssl.client.auth"] = cluster.settings.pop("ssl.client.auth")
    fewer = {name: value for name, value in lines.items() if name != lost}
    *others, lacking = cluster.nodes.values()

    lacking.start(listeners=listeners(lacking), **fewer)
    if nodes == 2:
        wait_for(lacking.answers, "the first node")
    for node in others:
        node.start(listeners=listeners(node).split(",CONTROLLER")[0] if nodes == 2 else listeners(node), **lines)

    seen, refusals = 0, ("has no %s, and node" % lost, "listener=SSL config=" + lost)
    for settings in fewer, lines:
        wait_for(lambda seen=seen: any(refusal in lacking.log()[seen:] for refusal in refusals), "the refusal")
        wait_for(lambda: connect(lacking) is None, "its listener to close")
        lacking.kill()
        seen = len(lacking.log())
        lacking.start(listeners=listeners(lacking), **settings)
    cluster.wait_ready()
    wait_for_health(cluster)


@ONE_CONTROLLER
def test_a_controllers_file_does_not_hide_the_only_broker_without_a_line(clusters, tmp_path):
    cluster, _ = cluster_with_two_truststores(clusters, tmp_path, 3)
    lacking, other, voter = cluster.nodes.values()
    line = "listener.name.admin.ssl.truststore.location"
    voter.start(process_roles="controller", listeners=f"CONTROLLER://{voter.host}:{CONTROLLER_PORT}",
                admin_listeners=f"https://{voter.host}:{ADMIN_PORT}")
    lacking.start(admin_listeners=f"https://{lacking.host}:{ADMIN_PORT}")
    wait_for(lacking.answers, "the first broker")

    other.start(admin_listeners=f"https://{other.host}:{ADMIN_PORT}", **{line: tmp_path / "ca.crt"})
    assert lacking.process.wait(GUARD_S) != 0 and "has no " + line in lacking.log()
    wait_for(other.answers, "the second broker")
    wait_for(lacking.start(admin_listeners=f"https://{lacking.host}:{ADMIN_PORT}", **{line: tmp_path / "ca.crt"}).answers, "the corrected one")


def test_a_refused_node_starts_once_the_other_nodes_line_is_undone(clusters, tmp_path):
    cluster, _ = cluster_with_two_truststores(clusters, tmp_path, 3, listener_security_protocol_map="PLAINTEXT:PLAINTEXT,CONTROLLER:SSL")
    cluster.settings["ssl.truststore.location"] = tmp_path / "ca.crt"
    changed, refused, _ = (node.start() for node in cluster.nodes.values())
    cluster.wait_ready()
    wait_for_health(cluster)

    restart(changed, ssl_principal_mapping_rules="RULE:^CN=(.*)$/$1/")
    assert refused.stop() == 0 and refused.start().process.wait(GUARD_S) != 0
    assert changed.stop() == 0
    wait_for(changed.start(ssl_principal_mapping_rules="DEFAULT").answers, "the node with the default")
    refused.start()
    cluster.wait_ready()


def test_a_rolling_restart_may_add_a_login_config(clusters, tmp_path):
    cluster, line = cluster_with_two_truststores(clusters, tmp_path, 3)
    line["ssl.client.auth"] = cluster.settings.pop("ssl.client.auth")
    for node in cluster.nodes.values():
        node.start(listeners=listeners(node))
    cluster.wait_ready()
    wait_for_health(cluster)

    for node in cluster.nodes.values():
        restart(node, listeners=listeners(node), **line)
    wait_for_health(cluster)


def test_a_restored_broker_needs_its_truststore_line(clusters, tmp_path):
    cluster, line = cluster_with_two_truststores(clusters, tmp_path, 1, **backup_settings(tmp_path / "store"))
    node = cluster.nodes[1]
    node.start(listeners=listeners(node), **line)
    cluster.wait_ready()
    cluster.create("t")
    wait_for_backup(cluster)

    lose(cluster)
    restore(node)
    assert_needs_line(node, listeners(node), line)


@pytest.mark.parametrize("secured", ["CONTROLLER", "SSL"])
def test_a_node_that_loses_its_protocol_map_opens_no_listener_without_a_login(clusters, tmp_path, secured):
    cluster = clusters(1, start=False, sasl_mechanism_controller_protocol="PLAIN", sasl_enabled_mechanisms="PLAIN",
                       sasl_jaas_config=PLAIN + 'username="node" password="node" user_node="node";', **PATIENT)
    node, certificates = cluster.nodes[1], Certificates(tmp_path, cluster)
    cluster.settings.update({"ssl.keystore.location": certificates["server.pem"], "listeners": listeners(node)})
    unsecured = "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT"
    node.start(listener_security_protocol_map=unsecured.replace(secured + ":", secured + ":SASL_"))
    cluster.wait_ready()
    assert node.stop() == 0

    node.start()
    wait_for(lambda: "listener.security.protocol.map" in node.log(), "the refusal")
    assert node.process.wait(GUARD_S) != 0 if secured == "CONTROLLER" else not node.answers()

    node.kill()
    node.start(listener_security_protocol_map=unsecured)
    cluster.wait_ready()


def test_a_controller_that_loses_ssl_client_auth_does_not_start(clusters, tmp_path):
    cluster = clusters(start=False, listener_security_protocol_map="PLAINTEXT:PLAINTEXT,CONTROLLER:SSL", **PATIENT)
    certificates = Certificates(tmp_path, cluster)
    cluster.settings.update({"ssl.keystore.location": certificates["server.pem"],
                             "ssl.truststore.location": certificates["ca.crt"]})
    for node in cluster.nodes.values():
        node.start(ssl_client_auth="required")
    cluster.wait_ready()
    wait_for_health(cluster)

    node = cluster.nodes[1]
    assert node.stop() == 0
    assert node.start().process.wait(GUARD_S) != 0
    assert "the listener CONTROLLER has no ssl.client.auth" in node.log()

    node.start(ssl_client_auth="required")
    cluster.wait_ready()


@pytest.mark.parametrize("config, value, default", [
    ("ssl.principal.mapping.rules", "RULE:^CN=(.*)$/$1/", "DEFAULT"),
    ("sasl.kerberos.principal.to.local.rules", "RULE:[1:$1]", "DEFAULT"),
    ("sasl.oauthbearer.sub.claim.name", "email", "sub"),
    ("sasl.oauthbearer.groups.claim.name", "groups", "none")])
def test_a_broker_that_loses_a_principal_rule_opens_no_listener(clusters, tmp_path, config, value, default):
    cluster = clusters(start=False, **LOGINS, **PATIENT)
    certificates = Certificates(tmp_path, cluster)
    cluster.settings.update({"ssl.keystore.location": certificates["server.pem"]})

    def start(node, **settings):
        node.start(listeners=f"{listeners(node)},SASL_PLAINTEXT://{node.host}:9099", **settings)

    for node in cluster.nodes.values():
        start(node, **{config: value})
    cluster.wait_ready()
    wait_for_health(cluster)

    node = cluster.nodes[1]
    assert node.stop() == 0
    start(node)
    wait_for(lambda: "lacks another login config" in node.log(), "the rejection")
    assert not node.answers()

    restart(node, start, **{config: default})
    wait_for_finding(cluster, config + " differs between nodes")


def test_a_node_with_logins_that_loses_admin_access_does_not_start(clusters):
    cluster = clusters(start=False, **LOGINS, **PATIENT)
    for node in cluster.nodes.values():
        start_with_logins(node, **({"admin_access": "full"} if node.id == 1 else {}))
    cluster.wait_ready()
    restart(cluster.nodes[2], start_with_logins)
    wait_for_health(cluster)

    node = cluster.nodes[1]
    assert node.stop() == 0
    start_with_logins(node)
    assert node.process.wait(GUARD_S) != 0 and "the listener ADMIN has no admin.access" in node.log()

    start_with_logins(node, admin_access="read-only")
    cluster.wait_ready()
    wait_for_health(cluster)


def write_old_record(cluster, topic):
    producer = Producer({"bootstrap.servers": cluster.bootstrap})
    producer.produce(topic, b"old", b"key", timestamp=int(time.time() * 1000) - MONTH_MS)
    assert producer.flush(GUARD_S) == 0


def has_old_record(cluster, topic):
    return "old" in cluster.cairn("consume", topic, "--until-end")


def wait_for_retention(cluster, node, name):
    """A topic with its own retention shows that the broker has looked for old records."""
    cluster.place(name, str(node.id), "retention.ms=1000", "cleanup.policy=delete")
    write_old_record(cluster, name)
    wait_for(lambda: not has_old_record(cluster, name), "retention to delete a record")


@pytest.mark.parametrize("line, config", [({"log_retention_hours": -1}, "log.retention.ms"),
                                          ({"log_cleanup_policy": "compact"}, "log.cleanup.policy")])
def test_a_lost_line_deletes_nothing_until_it_is_gone_from_all_files(clusters, line, config):
    cluster = clusters(start=False, min_insync_replicas=1, **CLEANING)
    nodes = list(cluster.nodes.values())
    for node in nodes:
        node.start(**line)
    cluster.wait_ready()
    cluster.place("alone", "1")
    write_old_record(cluster, "alone")

    restart(nodes[0])
    wait_for_finding(cluster, config + " differs between nodes")
    restart(nodes[1])
    assert nodes[2].stop() == 0
    wait_for_retention(cluster, nodes[0], "witness")
    assert has_old_record(cluster, "alone")

    nodes[2].start()
    wait_for(lambda: not has_old_record(cluster, "alone"), "the complete change to take effect")
    wait_for(lambda: "differs" not in cluster.run("doctor").stdout, "the finding to end")


@ONE_CONTROLLER
def test_a_line_stays_in_force_when_the_last_broker_that_has_it_is_removed(clusters):
    # The controller drops a former broker's configs within a session.
    cluster = clusters(nodes=2, start=False, min_insync_replicas=1, **{**CLEANING, "broker_session_timeout_ms": 9000})
    leaving, staying = cluster.nodes.values()
    staying.start()
    leaving.start(log_retention_ms=-1)
    cluster.wait_ready()
    cluster.place("alone", "2")
    write_old_record(cluster, "alone")

    assert leaving.stop() == 0
    cluster.cairn("kafka-cluster", "unregister", "--id", 1)
    wait_for_finding(cluster, "log.retention.ms was -1, and no broker's file sets it any more")
    wait_for_retention(cluster, staying, "witness")
    assert has_old_record(cluster, "alone")


def test_the_only_broker_keeps_its_retention_until_a_file_states_another(clusters):
    cluster = clusters(nodes=1, start=False, **CLEANING)
    node = cluster.nodes[1].start(log_retention_ms=-1)
    cluster.wait_ready()
    cluster.create("alone")
    write_old_record(cluster, "alone")

    restart(node)
    wait_for_retention(cluster, node, "witness")
    assert has_old_record(cluster, "alone")
    wait_for_finding(cluster, "log.retention.ms was -1, and no broker's file sets it any more")

    restart(node, log_retention_hours=168)
    wait_for(lambda: not has_old_record(cluster, "alone"), "the stated retention to take effect")
    wait_for_health(cluster)


def test_a_restored_cluster_keeps_its_authorizer_and_its_retention(clusters, tmp_path):
    cluster = clusters(nodes=1, start=False, **{**backup_settings(tmp_path), **LOGINS, **CLEANING})
    node = cluster.nodes[1]
    start_with_logins(node, log_retention_ms=-1, **AUTHORIZER)
    cluster.wait_ready()
    cluster.create("private")
    write_old_record(cluster, "private")
    wait_for_backup(cluster)

    lose(cluster)
    restore(node)
    start_with_logins(node)
    cluster.wait_ready()
    assert not eve_sees_topic(node)
    wait_for_finding(cluster, "log.retention.ms was -1")
    wait_for_retention(cluster, node, "witness")
    assert has_old_record(cluster, "private")


@ONE_CONTROLLER
def test_leaders_and_controller_use_one_min_insync_replicas(clusters):
    cluster = clusters(nodes=3, start=False, min_insync_replicas=1, **CLEANING)
    cluster.nodes[1].start(min_insync_replicas=2)
    cluster.nodes[2].start()
    cluster.nodes[3].start()
    cluster.wait_ready()
    cluster.place("t", "2:1")
    wait_for_finding(cluster, "min.insync.replicas differs between nodes: 2 on node 1; 1 on nodes 2, 3")
    assert "t-0" in cluster.cairn("broker", "maintenance", 1, status=1)

    assert cluster.nodes[1].stop() == 0
    wait_for(lambda: "underminisrpartitioncount 1\n" in cluster.nodes[2].get("/metrics"), "the leader to want two replicas")


@pytest.mark.parametrize("mistake", ["config", "address of another", "dead port"])
@ONE_CONTROLLER
def test_the_balancer_fills_a_broker_only_once_its_file_is_right(clusters, mistake):
    cluster = clusters(nodes=4, start=False, balancer_uneven_min_bytes=0, **BALANCING, **CLEANING)
    odd, control, *others = cluster.nodes.values()
    for node in others:
        node.start()
    cluster.cairn("ready", "--wait", GUARD_S, "--brokers", 2)
    cluster.place("t", ",".join(["3:4", "4:3"] * 6))

    settings, finding = {
        "config": ({"log_flush_interval_messages": 1000}, "log.flush.interval.messages differs between nodes: 1000 on node 1"),
        "address of another": ({"advertised_listeners": "PLAINTEXT://" + others[0].address}, "cannot reach broker 1"),
        "dead port": ({"advertised_listeners": f"PLAINTEXT://{odd.host}:9099"}, "cannot reach broker 1"),
    }[mistake]
    odd.start(**settings)
    control.start()
    wait_for_finding(cluster, finding)

    def holders():
        return {broker for row in cluster.ask("topic", "describe", "t") for broker in row["replicas"]}
    wait_for(lambda: control.id in holders(), "the balancer to fill the broker with the right file")
    assert odd.id not in holders()

    restart(odd)
    wait_for(lambda: odd.id in holders(), "the balancer to fill the corrected broker")


@ONE_CONTROLLER
def test_an_unreachable_replica_is_not_made_leader(clusters):
    cluster = clusters(nodes=3, min_insync_replicas=1, **CLEANING)
    cluster.place("t", "1:2")
    node = cluster.nodes[1]
    assert node.stop() == 0
    node.start(advertised_listeners=f"PLAINTEXT://{node.host}:9099")
    wait_for_finding(cluster, "cannot reach broker 1")
    cluster.wait_in_sync("t")

    cluster.run("topic", "elect-leaders")
    assert cluster.ask("topic", "describe", "t")[0]["leader"] == 2


def test_doctor_names_a_client_address_that_two_brokers_advertise(clusters):
    cluster = clusters(nodes=2, start=False, **LOGINS, **PATIENT)
    shared = f"SASL_PLAINTEXT://{cluster.nodes[1].host}:9094"
    for node in cluster.nodes.values():
        start_with_logins(node, advertised_listeners=f"PLAINTEXT://{node.address},{shared}")
    cluster.wait_ready()
    wait_for_finding(cluster, "brokers 1 and 2 both advertise " + shared)
