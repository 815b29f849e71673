"""An Iceberg table on SeaweedFS and on Azurite, written through a proxy that injects faults: make test-s3"""
import contextlib

import pytest

from support import azure_client, seaweed
from support.cluster import wait_for
from support.registry_tools import RegistryCluster
from support.table_failovers import SMALL_INTERNAL_TOPICS, Failovers
from support.table_readers import QUICK_TABLES, READERS, Table

KILLS = 3


@pytest.fixture
def cluster_class():
    return RegistryCluster


class StoredTable(Table):
    def __init__(self, cluster, store, **access):
        super().__init__(cluster, "orders", **access)
        self.store = store

    def has_object(self, url):
        return url.partition(f"/{self.store.prefix}/")[2] in self.store.objects()


def access_to(server):
    """How readers reach it, and those that are installed with a client for it and can be given its address."""
    if isinstance(server, seaweed.Seaweed):
        keys = {"address": server.address, "region": "us-east-1", "key": seaweed.KEY_ID, "secret": seaweed.SECRET}
        return {"s3": keys}, [name for name in READERS if name != "spark"]

    connection = (f"DefaultEndpointsProtocol=http;AccountName={azure_client.ACCOUNT};AccountKey={azure_client.KEY};"
                  f"BlobEndpoint=http://{server.address}/{azure_client.ACCOUNT};")
    return {"azure": connection}, [name for name in READERS if name in ("pyiceberg", "clickhouse")]


def test_readers_get_the_committed_records_after_kills_and_faults(real_store, clusters, table_readers):
    settings = {**real_store.settings, "remote.log.storage.system.enable": "false", **QUICK_TABLES, **SMALL_INTERNAL_TOPICS}
    settings["iceberg.url"] = settings.pop("remote.log.storage.url")
    access, names = access_to(real_store.server)
    table, proxy = StoredTable(clusters(environment=real_store.environment, **settings), real_store, **access), real_store.proxy

    @contextlib.contextmanager
    def store_fault():
        before, proxy.rate = proxy.injected.total(), 1
        wait_for(lambda: proxy.injected.total() > before + 2, "requests to fail")
        yield
        proxy.rate = 0.01

    proxy.rate = 0.01
    rows = Failovers(table, store_fault).run(KILLS)
    proxy.rate = 0

    for name in names:
        table_readers[name].check(table, rows)
        table_readers[name].check(table, [row for row in rows if row["_offset"] < 20], "_offset < 20")
