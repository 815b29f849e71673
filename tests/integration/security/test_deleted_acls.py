"""Nobody who could not read a topic gets its records or its schemas because ACLs have changed after its deletion."""
import pytest

from support.audit import authors
from support.cluster import wait_for
from support.http_api import SASL_PORT, password_of, start_secured, start_secured_node
from support.listener_tools import Connection
from support.mirror_sync import ALL, DENY, DESCRIBE, PREFIXED, TOPIC, acl, acls, add_acls, mirror, remove_acls
from support.schemas import call
from support.tables import ENABLED, table_settings, wait_for_rows

UNDELETE, DELETE_PERMANENTLY = 0, 1
TOPIC_DENIED = 29
ALICE = acl(TOPIC, "orders", "alice", ALL)

# Whether a topic without ACLs is open to all, the ACLs before the deletion, and those after it.
CHANGES = {
    "literal removed": (True, {ALICE}, set()),
    "prefix removed": (True, {acl(TOPIC, "ord", "alice", ALL, pattern=PREFIXED)}, set()),
    "deny removed": (False, {ALICE, acl(TOPIC, "*", "eve", ALL), acl(TOPIC, "o", "eve", ALL, DENY, PREFIXED)}, {ALICE, acl(TOPIC, "*", "eve", ALL)}),
    "allow added": (False, {ALICE}, {ALICE, acl(TOPIC, "*", "eve", ALL)}),
    "allow for all added": (True, {ALICE}, {ALICE, acl(TOPIC, "orders", "*", ALL)}),
}
each_change = pytest.mark.parametrize("is_open, before, after", CHANGES.values(), ids=CHANGES)


def start(clusters, is_open=True, **settings):
    users = " ".join(f'user_{user}="{password_of(user)}"' for user in ("alice", "eve"))
    return start_secured(clusters(1, start=False, num_io_threads=3, **settings), (), sasl_enabled_mechanisms="PLAIN",
                         sasl_jaas_config=f"org.apache.kafka.common.security.plain.PlainLoginModule required {users};",
                         allow_everyone_if_no_acl_found=str(is_open).lower())


def ask(cluster, user, api, version, **request):
    connection = Connection(cluster.nodes[1], SASL_PORT)
    assert connection.logs_in(user, password_of(user))
    return connection.call(api, version, **request)


def readers(cluster, topic="orders"):
    def may_read(user):
        response = ask(cluster, user, "fetch", 4, replica_id=-1, topics=[{"topic": topic, "partitions": [{}]}])
        return response["topics"][0]["partitions"][0]["error_code"] != TOPIC_DENIED

    return [user for user in ("alice", "eve") if may_read(user)]


def alter(cluster, user, action):
    return ask(cluster, user, "alter_deleted_topic", 0, action=action, name="orders", new_name=None)["error_code"]


def listed(cluster, user):
    return [topic["name"] for topic in ask(cluster, user, "describe_deleted_topics", 0)["topics"]]


def tables(cluster, user):
    return [table["name"] for table in ask(cluster, user, "describe_tables", 0, name=None)["tables"]]


def restart(cluster):
    cluster.nodes[1].stop()
    start_secured_node(cluster.nodes[1])
    cluster.wait_ready()


def change(cluster, before, after):
    remove_acls(cluster, *before - after)
    add_acls(cluster, *after - before)


@each_change
def test_an_undelete_lets_no_stranger_in(clusters, is_open, before, after):
    cluster = start(clusters, is_open, audit_log_enable="true")
    cluster.create("orders")
    add_acls(cluster, *before)
    cluster.cairn("topic", "delete", "orders")
    change(cluster, before, after)
    restart(cluster)

    assert (listed(cluster, "alice"), listed(cluster, "eve")) == (["orders"], [])
    assert alter(cluster, "eve", UNDELETE) == TOPIC_DENIED
    assert authors(cluster, "authorization denied", request="alter_deleted_topic") == ["eve"]
    assert is_open or alter(cluster, "eve", DELETE_PERMANENTLY) == TOPIC_DENIED  # Otherwise she may delete on the cluster.

    assert alter(cluster, "alice", UNDELETE) == 0
    assert readers(cluster) == ["alice"]


def test_another_name_and_a_replacement_are_guarded_too(clusters):
    cluster = start(clusters)
    cluster.create("orders")
    add_acls(cluster, ALICE)
    cluster.cairn("topic", "delete", "orders")
    assert "added ALLOW ALL for User:alice" in cluster.run("topic", "undelete", "orders", "--as", "old").stderr
    assert readers(cluster, "old") == ["alice"]

    cluster.cairn("topic", "delete", "old")
    cluster.create("old")
    add_acls(cluster, acl(TOPIC, "old", "eve"))
    cluster.cairn("topic", "undelete", "old", "--replace")
    assert readers(cluster, "old") == ["alice"]


def test_only_a_super_user_undeletes_a_topic_whose_acls_are_unknown(clusters):
    cluster = start(clusters)
    cluster.create("orders")
    cluster.cairn("kafka-features", "downgrade", "--feature", "cairn.version=8")
    cluster.cairn("topic", "delete", "orders")
    cluster.cairn("kafka-features", "upgrade", "--feature", "cairn.version=9")

    assert (listed(cluster, "alice"), alter(cluster, "alice", UNDELETE)) == ([], TOPIC_DENIED)
    cluster.cairn("topic", "undelete", "orders")
    assert readers(cluster) == []
    add_acls(cluster, ALICE)
    assert readers(cluster) == ["alice"]


def test_topics_share_the_record_of_thousands_of_acls(clusters):
    cluster = start(clusters)
    names = [f"t{number}" for number in range(199)] + ["orders"]
    many = [acl(TOPIC, "*", f"{number:0100}", DESCRIBE) for number in range(3000)]
    call(cluster.nodes[1], "create_topics", 4, topics=[{"name": name, "num_partitions": 1, "replication_factor": 1} for name in names])
    add_acls(cluster, acl(TOPIC, "*", "alice", ALL), *many)
    call(cluster.nodes[1], "delete_topics", 3, topic_names=names)

    assert sorted(listed(cluster, "alice")) == sorted(names)
    assert alter(cluster, "alice", UNDELETE) == 0 and len(acls(cluster)) == len(many) + 1


@each_change
def test_a_mirror_keeps_the_acls_of_a_topic_that_the_source_has_deleted(clusters, is_open, before, after):
    source, target = start(clusters, is_open), start(clusters, is_open)
    source.create("orders")
    add_acls(source, *before)
    mirror(target, source, ".*")
    wait_for(lambda: acls(target) == before and "orders" in target.cairn("topic", "list"), "the copy")

    source.cairn("topic", "delete", "orders")
    change(source, before, after)
    later = acl(TOPIC, "later", "bob")
    add_acls(source, later)
    wait_for(lambda: later in acls(target), "a later round")
    assert readers(target) == ["alice"]


@pytest.mark.parametrize("subject, is_reference", [("payroll-value", False), ("payroll-key", True), ("payroll", False),
                                                   ("payroll-com.example.Pay", False), ("com.example.Pay", False)])
def test_a_table_shows_only_schemas_that_the_registry_shows_to_its_users(clusters, tmp_path, subject, is_reference):
    def shows_schema(topic):
        cluster.create(topic, **ENABLED)
        if is_reference:
            (tmp_path / "own.avsc").write_text('{"type": "record", "name": "Own", "fields": [{"name": "pay", "type": "Pay"}]}')
            cluster.cairn("schema", "register", f"{topic}-value", tmp_path / "own.avsc", "--reference", f"Pay={subject}:1")
            cluster.cairn("produce", topic, "--value-subject", f"{topic}-value", text='{"pay": {"bonus": 1}}')
        else:
            cluster.cairn("produce", topic, "--value-subject", subject, text='{"bonus": 1}')
        return "bonus" in str(wait_for_rows(cluster, topic, 1)["columns"])

    cluster = clusters(1, start=False, **table_settings(tmp_path))
    start_secured(cluster, (), schema_registry_listeners=f"http://{cluster.nodes[1].host}:8081")
    (tmp_path / "pay.avsc").write_text('{"type": "record", "name": "Pay", "fields": [{"name": "bonus", "type": "int"}]}')
    wait_for(lambda: cluster.run("schema", "register", subject, tmp_path / "pay.avsc").returncode == 0, "the registry")
    cluster.create("payroll")
    cluster.cairn("topic", "delete", "payroll", "--permanent")

    add_acls(cluster, acl(TOPIC, "eve-", "eve", ALL, pattern=PREFIXED))
    assert not shows_schema("eve-1")
    add_acls(cluster, acl(TOPIC, subject[:7], "eve", DESCRIBE, pattern=PREFIXED))
    assert shows_schema("eve-2")


@each_change
def test_the_table_of_a_deleted_topic_is_as_hidden_as_the_topic(clusters, tmp_path, is_open, before, after):
    cluster = start(clusters, is_open, **table_settings(tmp_path))
    cluster.create("orders", **ENABLED)
    add_acls(cluster, *before)
    cluster.cairn("topic", "delete", "orders")
    change(cluster, before, after)

    assert [tables(cluster, user) for user in ("alice", "eve")] == [["orders"], []]
