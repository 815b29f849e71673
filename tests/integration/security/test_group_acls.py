"""ACLs for the groups of an OAuth token. The user is always alice, so that only her groups differ."""

import contextlib
import http.client
import os
import pathlib
import signal
import subprocess
import uuid

import confluent_kafka
import pytest

from support import strimzi_tools
from support.cluster import ADMIN_PORT, CONTROLLER_PORT, GUARD_S, PATIENT, wait_for
from support.exporting import config_of, run_export, target_of
from support.http_api import Api
from support.identity_provider import AUDIENCE, IdentityProvider, Key, claims
from support.listener_tools import Connection
from support.oauth_nodes import GROUPS_CLAIM, OWN, PORT, start_node, start_with_groups
from support.oauth_tools import UNSECURED_VALIDATOR, error_of, launch, message, validator_settings
from support.registry_tools import Registry, RegistryCluster
from support.tables import start_table, table_settings

KEY = Key("first")
STAFF, BANNED, NONE = ["staff"], ["staff", "guests"], None
MANY = [str(uuid.UUID(int=number)) for number in range(256)]
TOPIC_DENIED, TOKEN_NOT_ALLOWED = 29, 64
SUB_CLAIM = "sasl.oauthbearer.sub.claim.name"
TABLES = "/iceberg/v1/namespaces/topics/tables"
NGINX, OTHER = "/usr/sbin/nginx", os.environ.get("OTHER", "")


def token(groups, **more):
    return KEY.sign(claims(groups=groups, **more))


def log_in(connection, groups):
    """Returns the error's message, or None."""
    connection.call("sasl_handshake", 1, mechanism="OAUTHBEARER")
    response = connection.call("sasl_authenticate", 1, auth_bytes=message(token(groups)))
    return response["error_message"] if response["error_code"] else None


def connect(node, groups):
    connection = Connection(node, PORT)
    assert log_in(connection, groups) is None
    return connection


def sees(connection, topic="t"):
    return connection.call("metadata", 1, topics=[{"name": topic}])["topics"][0]["error_code"] == 0


def bearer(node, groups, **more):
    return Api(node, "Bearer " + token(groups, **more))


def session(node, groups, **more):
    return Api(node, "Bearer " + bearer(node, groups, **more).post("/v1/session")["token"])


def add_acls(cluster):
    """Staff may do everything, and guests nothing with the topics that begin with t."""
    cluster.cairn("acl", "add", "Group:guests", "all", "--prefix", "--topic", "t", "--deny")
    cluster.cairn("kafka-acls", "--add", "--deny-principal", "Group:*", "--operation", "All", "--topic", "*")
    cluster.cairn("acl", "add", "Group:staff", "all", "--topic", "*", "--group", "*")


def create(connection, topic):
    request = {"name": topic, "num_partitions": 1, "replication_factor": 1}
    return connection.call("create_topics", 4, topics=[request], timeout_ms=GUARD_S * 1000)["topics"][0]["error_code"]


@pytest.fixture(scope="module")
def provider():
    with IdentityProvider(KEY) as running:
        yield running


@pytest.fixture(scope="module")
def cluster(provider, tmp_path_factory):
    started = RegistryCluster(nodes=3, num_io_threads=3, connections_max_reauth_ms=3600000, delegation_token_secret_key="secret",
                              **table_settings(tmp_path_factory.mktemp("tables")), **PATIENT)
    try:
        start_with_groups(started, provider)
        add_acls(started)
        start_table(started, "t")
        started.create("u")
        started.create("t-wide", partitions=9)
        for node in started.nodes.values():
            wait_for(lambda node=node: sees(connect(node, STAFF), "t-wide"), "the ACLs and the topics")
        yield started
    finally:
        started.end(False)


# ---- Kafka clients ----

def librdkafka(cluster, groups):
    return {"bootstrap.servers": ",".join(f"{node.host}:{PORT}" for node in cluster.nodes.values()),
            "security.protocol": "sasl_plaintext", "sasl.mechanism": "OAUTHBEARER",
            "oauth_cb": lambda _: (token(groups), float(claims()["exp"]))}


def produce(cluster, topic, groups, partitions=1):
    errors = []
    producer = confluent_kafka.Producer(librdkafka(cluster, groups) | {"enable.idempotence": bool(groups)})
    producer.poll(0)
    for partition in range(partitions):
        producer.produce(topic, b"value", partition=partition, on_delivery=lambda error, _: errors.append(error and error.code()))
    assert producer.flush(GUARD_S) == 0
    return set(errors)


def test_librdkafka_writes_and_reads_by_its_groups_on_every_loop(cluster):
    assert produce(cluster, "t-wide", STAFF, 9) == produce(cluster, "u", BANNED) == {None}
    assert produce(cluster, "t-wide", BANNED) == produce(cluster, "u", NONE) == {TOPIC_DENIED}

    with contextlib.closing(confluent_kafka.Consumer(librdkafka(cluster, STAFF) | {"group.id": "readers",
                                                                                   "auto.offset.reset": "earliest"})) as consumer:
        consumer.subscribe(["t-wide"])
        records = [consumer.poll(GUARD_S) for _ in range(9)]
        assert sorted((record.partition(), record.value()) for record in records) == [(index, b"value") for index in range(9)]


def test_requests_that_span_loops_keep_the_groups(cluster):
    def errors(node, groups):
        partitions = [{"partition_index": index, "timestamp": -1} for index in range(9)]
        topic, = connect(node, groups).call("list_offsets", 1, replica_id=-1, topics=[{"name": "t-wide", "partitions": partitions}])["topics"]
        return {partition["error_code"] for partition in topic["partitions"]}

    for node in cluster.nodes.values():
        assert errors(node, BANNED) == {TOPIC_DENIED}
        assert TOPIC_DENIED not in errors(node, STAFF)


def test_the_controller_decides_forwarded_requests_by_the_groups(cluster):
    for node in cluster.nodes.values():
        assert create(connect(node, BANNED), f"t{node.id}") == create(connect(node, NONE), f"t{node.id}") == TOPIC_DENIED
        assert create(connect(node, MANY[1:] + STAFF), f"t{node.id}") == 0


def test_reauthentication_replaces_the_groups(cluster):
    connection = connect(cluster.nodes[1], STAFF)
    for groups in BANNED, STAFF, NONE, STAFF:
        assert log_in(connection, groups) is None
        assert sees(connection) == (groups == STAFF)


def test_a_pattern_subscription_follows_the_groups_of_the_latest_heartbeat(cluster):
    state = {"epoch": 0, "assigned": []}

    def topic_count(connection):
        is_new = state["epoch"] == 0
        response = connection.call("consumer_group_heartbeat", 1, group_id="pattern", member_id="member", member_epoch=state["epoch"],
                                   rebalance_timeout_ms=GUARD_S * 1000, subscribed_topic_regex="t|u" if is_new else None,
                                   topic_partitions=state["assigned"])
        if response["error_code"] == 0:
            state["epoch"] = response["member_epoch"]
            state["assigned"] = response["assignment"]["topic_partitions"] if response["assignment"] else state["assigned"]
        return len(state["assigned"])

    first = connect(cluster.nodes[1], STAFF)
    node = cluster.nodes[wait_for(lambda: max(first.call("find_coordinator", 1, key="pattern")["node_id"], 0), "the coordinator")]
    for groups, count in (STAFF, 2), (BANNED, 1), (STAFF, 2):
        connection = connect(node, groups)
        wait_for(lambda connection=connection, count=count: topic_count(connection) == count, f"{count} topics")


def test_a_login_with_groups_gets_no_delegation_token(cluster):
    def error(groups):
        return connect(cluster.nodes[1], groups).call("create_delegation_token", 1, renewers=[], max_lifetime_ms=-1)["error_code"]

    assert [error(STAFF), error(NONE)] == [TOKEN_NOT_ALLOWED, 0]


@pytest.mark.parametrize(("changes", "reason"), [
    ({"groups": MANY + STAFF}, "more than 256 groups"),
    ({"groups": [1]}, "not a string or an array of strings"),
    ({"_claim_names": {"groups": "src1"}}, "overage marker")])
def test_a_token_that_may_hide_a_group_fails_with_its_reason(cluster, changes, reason):
    node, bad = cluster.nodes[1], KEY.sign(claims(**changes))
    assert reason in error_of(node.oauth, message(bad))
    assert error_of(node.bare, message(bad)) is None

    logged = len(node.log())
    Api(node, "Bearer " + bad).get("/v1/topics", 401)
    wait_for(lambda: Api(node, "Bearer " + bad).get("/v1/topics", 401) and reason in node.log()[logged:], "the reason")


# ---- HTTP ----

@pytest.mark.parametrize("client", [bearer, session])
def test_two_http_logins_of_one_user_share_no_rights(cluster, client):
    staff, banned, plain = (client(cluster.nodes[1], groups) for groups in (STAFF, BANNED, NONE))
    record = {"records": [{"value": "a"}]}

    for node in cluster.nodes.values():
        name = f"t-{client.__name__}-{node.id}"
        for api in staff.at(node), banned.at(node), plain.at(node), staff.at(node):
            is_staff = api.headers == staff.headers
            for path in "/v1/topics/t", "/v1/topics/t/configs", "/v1/topics/t/records", TABLES + "/t":
                api.get(path, 200 if is_staff else 403)
            api.post("/v1/topics/t-wide/records", record, None if is_staff else 403)
            assert api.request("GET", "/v1/topic?name=t").status == (200 if is_staff else 404)
            assert bool(api.get(TABLES)["identifiers"]) == is_staff

        banned.at(node).post("/v1/topics", {"name": name}, 403)
        staff.at(node).post("/v1/topics", {"name": name})
        banned.at(node).delete("/v1/topics/" + name, status=403)
        banned.at(node).get("/v1/topics/u/records", 200)


@pytest.mark.parametrize("client", [bearer, session])
def test_the_registry_remembers_each_login_with_its_groups(cluster, client):
    staff, banned, plain = (client(cluster.nodes[1], groups).headers for groups in (STAFF, BANNED, NONE))

    for node in cluster.nodes.values():
        registry = Registry(node.host, headers=staff).wait_ready()
        with contextlib.closing(registry.connect()) as connection:
            for headers in staff, banned, plain, staff, banned:
                response = registry.call("POST", "/subjects/t-wide-value/versions", {"schema": '"long"'}, headers, connection)
                assert response.status == (200 if headers is staff else 403)


@pytest.mark.skipif(not os.path.exists(NGINX), reason="nginx is not installed")
def test_the_most_groups_and_the_longest_name_pass_nginx(cluster, tmp_path):
    node = cluster.nodes[1]
    paths = " ".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (tmp_path / "nginx.conf").write_text(
        f"daemon off; master_process off; pid nginx.pid; events {{}} http {{ access_log off; {paths} "
        f"server {{ listen {node.host}:8080; location / {{ proxy_pass http://{node.host}:{ADMIN_PORT}; }} }} }}")

    def status(groups):
        with contextlib.suppress(ConnectionRefusedError), contextlib.closing(http.client.HTTPConnection(node.host, 8080, GUARD_S)) as proxy:
            proxy.request("GET", "/v1/topics/t/records", headers=session(node, groups, sub="a" * 1024).headers)
            return proxy.getresponse().status
        return None

    with subprocess.Popen([NGINX, "-p", tmp_path, "-c", "nginx.conf", "-e", "stderr"]) as nginx:
        try:
            assert wait_for(lambda: status(MANY[1:] + STAFF), "nginx") == 200
            assert status(MANY[2:] + BANNED) == 403
        finally:
            nginx.terminate()


# ---- configs ----

@pytest.mark.parametrize(("changes", "reason"), [
    ({"sasl.oauthbearer.expected.audience": ""}, "needs signed tokens with a known issuer and audience"),
    ({OWN + "sasl.server.callback.handler.class": UNSECURED_VALIDATOR}, "needs signed tokens"),
    ({GROUPS_CLAIM: "$.roles[*]"}, "must be a claim's name, or a path")])
def test_a_node_does_not_start_with_a_claim_that_it_cannot_trust(clusters, provider, changes, reason):
    node = launch(clusters, validator_settings("client", provider.jwks_url) | {GROUPS_CLAIM: "groups"} | changes)
    assert node.process.wait(GUARD_S) != 0
    node.process = None  # Its exit is no crash.
    assert f"{GROUPS_CLAIM} {reason}" in node.log()


def test_strimzis_validator_reads_the_claim(clusters, provider):
    options = {"jwks.ignore.key.use": "true", "check.audience": "true", "client.id": AUDIENCE, "check.access.token.type": "false"}
    node = launch(clusters, {"sasl.enabled.mechanisms": "OAUTHBEARER", GROUPS_CLAIM: "groups", "super.users": "User:ANONYMOUS",
                             "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                             OWN + "sasl.server.callback.handler.class": strimzi_tools.VALIDATOR,
                             OWN + "sasl.jaas.config": strimzi_tools.jaas(provider.jwks_url, options)})
    node.cluster.wait_ready()
    add_acls(node.cluster)
    node.cluster.create("t")
    assert [sees(connect(node, groups)) for groups in (STAFF, BANNED, NONE)] == [True, False, False]


# ---- a node whose claims differ ----

def is_refused(node, groups):
    connection = Connection(node, PORT)
    connection.call("sasl_handshake", 1, mechanism="OAUTHBEARER")
    return connection.call("sasl_authenticate", 1, auth_bytes=message(token(groups, name="other"))) is None


def restart_with(node, config, value):
    node.cluster.settings[config] = value
    assert node.stop() == 0
    start_node(node)
    node.cluster.wait_ready()


@pytest.mark.parametrize(("config", "value", "denied"), [
    (GROUPS_CLAIM, "gruops", "Group:guests"), (GROUPS_CLAIM, "none", "Group:guests"), (SUB_CLAIM, "name", "alice")])
def test_a_node_with_another_claim_lifts_no_deny(clusters, provider, config, value, denied):
    cluster = start_with_groups(clusters(start=False, num_network_threads=4), provider)
    one, _, three = cluster.nodes.values()
    cluster.create("t")
    cluster.cairn("acl", "add", "User:*", "all", "--topic", "*")
    restart_with(three, config, value)

    earlier = Connection(three, PORT)
    earlier.call("sasl_handshake", 1, mechanism="OAUTHBEARER")
    earlier.call("sasl_authenticate", 1, auth_bytes=message(token(BANNED, name="other")))
    assert sees(earlier)
    bearer(three, BANNED, name="other").get("/v1/topics/t")
    assert bearer(three, BANNED, name="other").request("POST", "/v1/session").status == 503

    cluster.cairn("acl", "add", denied, "all", "--topic", "t", "--deny")
    wait_for(lambda: is_refused(three, BANNED), "the refusal")
    assert f"{config} differs from other nodes" in three.log()
    assert earlier.call("metadata", 1, topics=[{"name": "t"}]) is None
    bearer(three, BANNED, name="other").get("/v1/topics/t", 503)
    bearer(three, BANNED, sub="ANONYMOUS", name="ANONYMOUS").get("/v1/topics/t")
    wait_for(lambda: not sees(connect(one, BANNED)), "the DENY")

    restart_with(three, config, {GROUPS_CLAIM: "groups", SUB_CLAIM: "sub"}[config])
    assert not sees(connect(three, BANNED))
    wait_for(lambda: "differs between" not in cluster.run("doctor").stdout, "the end of the finding")


@pytest.mark.parametrize(("claim", "keeps_client"), [("gruops", False), ("none", False), ("gruops", True)])
def test_a_listener_with_another_name_and_claim_lifts_no_deny(clusters, provider, claim, keeps_client):
    cluster = start_with_groups(clusters(start=False), provider)
    one, _, three = cluster.nodes.values()
    add_acls(cluster)
    cluster.cairn("acl", "add", "alice", "all", "--topic", "*")
    cluster.create("t")

    cluster.settings.update({**validator_settings("odd", provider.jwks_url), "listener.name.odd." + GROUPS_CLAIM: claim})
    cluster.settings["listener.security.protocol.map"] += ",ODD:SASL_PLAINTEXT"
    client = f"CLIENT://{three.host}:{PORT + 1}," if keeps_client else ""
    assert three.stop() == 0
    three.start(listeners=f"PLAINTEXT://{three.address},ODD://{three.host}:{PORT},{client}CONTROLLER://{three.host}:{CONTROLLER_PORT}")
    cluster.wait_ready()

    assert is_refused(three, BANNED)
    bearer(three, BANNED).get("/v1/topics/t", 503)
    assert not sees(connect(one, BANNED))
    wait_for(lambda: "see listener ODD on node 3" in cluster.run("doctor").stdout, "the finding")


def test_a_rolling_change_of_the_claim_leaves_most_nodes_open(clusters, provider):
    cluster = start_with_groups(clusters(start=False), provider)
    add_acls(cluster)

    for node, expected in zip(cluster.nodes.values(), ([True, False, False], [False, False, True], [False] * 3), strict=True):
        restart_with(node, GROUPS_CLAIM, "roles")
        wait_for(lambda expected=expected: [is_refused(each, STAFF) for each in cluster.nodes.values()] == expected, f"the refusals {expected}")


# ---- older releases, and Kafka ----

def test_below_the_level_a_login_with_groups_fails_and_a_session_ends(clusters, provider):
    cluster = start_with_groups(clusters(nodes=1, start=False), provider)
    node = cluster.nodes[1]
    earlier = session(node, STAFF)

    cluster.cairn("kafka-features", "downgrade", "--feature", "cairn.version=8")
    wait_for(lambda: earlier.request("GET", "/v1/topics").status == 401, "the end of the session")
    assert "needs cairn.version 9" in log_in(Connection(node, PORT), STAFF)
    bearer(node, STAFF).get("/v1/topics", 401)
    bearer(node, NONE).get("/v1/topics", 200)


@pytest.mark.skipif(not OTHER, reason="OTHER does not name the binary of an older release")
def test_an_older_controller_lifts_no_deny_of_a_connection_from_before_the_rollback(clusters, provider):
    if not subprocess.run([OTHER, "version"], capture_output=True, text=True, check=False).stdout.startswith("cairn 1.2."):
        pytest.skip("OTHER is not release 1.2.0")

    cluster = start_with_groups(clusters(start=False, **PATIENT), provider)
    cluster.cairn("acl", "add", "alice", "create", "--topic", "*")
    add_acls(cluster)
    new = cluster.nodes[1]
    banned, earlier = connect(new, BANNED), session(new, BANNED)
    cluster.allow_rollback()

    del cluster.settings["listener.name.bare." + GROUPS_CLAIM], cluster.settings[GROUPS_CLAIM]
    for node in cluster.nodes[2], cluster.nodes[3]:
        assert node.stop() == 0
        start_node(node, OTHER)
        cluster.wait_ready()
    with contextlib.ExitStack() as paused:
        new.signal(signal.SIGSTOP)
        paused.callback(new.signal, signal.SIGCONT)
        wait_for(lambda: create(Connection(cluster.nodes[2], cluster.nodes[2].port), "u") == 0, "an older controller")

    cluster.wait_ready()
    assert banned.call("create_topics", 4, topics=[{"name": "t", "num_partitions": 1, "replication_factor": 1}], timeout_ms=1000) is None
    assert "the controller rejected a forwarded client request as invalid" in new.log()
    earlier.at(cluster.nodes[2]).get("/v1/topics", 401)


def test_export_warns_that_kafka_ignores_them(clusters):
    cluster = clusters(nodes=1, authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                       super_users="User:ANONYMOUS", sasl_oauthbearer_groups_claim_name="groups")
    node = cluster.nodes[1]
    add_acls(cluster)
    assert node.stop() == 0

    report = " ".join(run_export(config_of(node), "--to", target_of(node)).split())
    assert "denies Group:guests to ALL on TOPIC t denies nothing" in report
    assert "allows Group:staff to ALL on GROUP * allows nothing" in report
    assert "Group:*" not in report
    assert "\n" + GROUPS_CLAIM not in pathlib.Path(target_of(node), "server.properties").read_text()
