"""Readers of Iceberg tables after failovers, and with the lines that `cairn table describe` prints."""
import contextlib
import json
import os

import pytest

from support.bad_disk import break_disk, failing_disks, mend_disk
from support.cluster import PATIENT, Cluster, wait_for
from support.http_api import Api, allow, password_of, start_secured
from support.registry_tools import RegistryCluster
from support.table_failovers import SMALL_INTERNAL_TOPICS, Failovers
from support.table_readers import IS_LONG, QUICK_TABLES, READERS, ReaderError, Table

KILLS = int(os.environ.get("KILLS", 100 if IS_LONG else 3))
TOPIC = "shop.Orders-1"
VALUES = ["a", "b", "c"]


# ---- failovers ----

@pytest.fixture(scope="module")
def after_kills(tmp_path_factory):
    home = tmp_path_factory.mktemp("failovers")
    store = home / "tables"
    store.mkdir()
    cluster = RegistryCluster(environment=failing_disks(home), iceberg_url=store.as_uri(), **QUICK_TABLES, **SMALL_INTERNAL_TOPICS)
    table = Table(cluster, "orders")

    @contextlib.contextmanager
    def store_fault():
        break_disk(str(store), "eio")
        wait_for(lambda: "Input/output error" in (table.describe().get("problem") or ""), "the writer to report the store")
        yield
        mend_disk(str(store))

    rows = None
    try:
        cluster.start()
        rows = Failovers(table, store_fault).run(KILLS)
        yield table, rows
    finally:
        cluster.end(rows is None)


def test_readers_get_the_committed_records_after_kills_of_the_writer(after_kills, table_reader):
    table, rows = after_kills
    table_reader.check(table, rows)
    assert table.describe()["gaps"] == 0


def test_filters_lose_no_row_of_merged_files(after_kills, table_reader):
    table, rows = after_kills
    table_reader.check(table, [row for row in rows if row.get("number", 0) > 50], "number > 50")
    table_reader.check(table, [row for row in rows if row["_offset"] < 20], "_offset < 20")


# ---- the lines to paste ----

@pytest.fixture(params=[name for name in READERS if name in ("duckdb", "pyiceberg", "spark")])
def paster(request, table_readers):
    return table_readers[request.param]


def filled_table(cluster, name):
    cluster.create(name, iceberg_enable="true")
    cluster.cairn("produce", name, text="".join(value + "\n" for value in VALUES))

    table = Table(cluster, name)
    wait_for(lambda: table.describe().get("rows") == len(VALUES), "the rows")
    wait_for(lambda: table.has_object(table.describe()["metadata"]), "the metadata file")
    return table


def one_node(tmp_path_factory, **settings):
    return Cluster(1, iceberg_url=tmp_path_factory.mktemp("tables").as_uri(), **{**PATIENT, **QUICK_TABLES, **settings})


@pytest.fixture(scope="module", params=["full", "read-only"])
def open_table(request, tmp_path_factory):
    """With admin.access=full there is a catalog."""
    cluster = one_node(tmp_path_factory, **{"admin.access": request.param}).start()
    yield filled_table(cluster, TOPIC), request.param == "full"
    cluster.end(False)


@pytest.fixture(scope="module")
def secured_table(tmp_path_factory):
    """Alice may read the topic, and Bob may only describe it."""
    cluster = start_secured(one_node(tmp_path_factory))
    allow(cluster, "bob", "Describe", "--topic", TOPIC)
    allow(cluster, "alice", "Read", "--topic", TOPIC)
    yield filled_table(cluster, TOPIC)
    cluster.end(False)


def values_of(rows):
    return [row["_value"] for row in rows]


def logged_in(lines, user, password=None):
    assert lines.count("USER") == lines.count("PASSWORD") == 1
    return lines.replace("USER", user).replace("PASSWORD", password or password_of(user))


def test_lines_work_as_pasted(open_table, paster):
    table, has_catalog = open_table
    lines = table.describe()[paster.name]

    assert ("/iceberg" in lines) == has_catalog
    assert values_of(paster.paste(lines)) == VALUES


def test_lines_work_with_a_user_and_a_password(secured_table, paster):
    lines = secured_table.describe()[paster.name]
    assert values_of(paster.paste(logged_in(lines, "alice"))) == VALUES


def test_http_api_gives_the_same_lines(secured_table):
    described = secured_table.describe()
    [answer] = Api(secured_table.node).login("alice").get("/v1/tables/" + TOPIC)["tables"]

    assert {one["name"].lower(): one["lines"] for one in answer["readers"]} == {
        name: described[name] for name in ("duckdb", "pyiceberg", "spark")}


def test_wrong_password_gets_nothing(secured_table, paster):
    with pytest.raises(ReaderError, match="401|[Uu]nauthorized|NotAuthorized|invalid_client"):
        paster.paste(logged_in(secured_table.describe()[paster.name], "alice", "wrong"))


def test_user_without_read_gets_nothing(secured_table, paster):
    with pytest.raises(ReaderError, match="403|Forbidden"):
        paster.paste(logged_in(secured_table.describe()[paster.name], "bob"))


def test_catalog_lists_only_tables_that_the_user_may_read(secured_table):
    def listed(user):
        return Api(secured_table.node).login(user).get("/iceberg/v1/namespaces/topics/tables")["identifiers"]

    assert listed("alice") == [{"namespace": ["topics"], "name": TOPIC}]
    assert listed("bob") == []
    assert "metadata" not in json.loads(secured_table.node.get("/iceberg/v1/namespaces/topics/tables/" + TOPIC, 401))
