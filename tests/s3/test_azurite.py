"""Tiered storage and `cairn restore` against Azurite behind a proxy that injects faults: make test-s3"""
import glob

import pytest

from support import restoring
from support.azure_client import AZURE, sas_token
from support.clients import Writer, check_complete
from support.cluster import wait_for
from support.fault_proxy import FAULTS
from support.real_stores import RealStore, running
from support.s3_mock import QUICK, first_probe


@pytest.fixture(scope="module")
def azurite():
    with running("azurite") as server:
        yield server


@pytest.fixture
def store(azurite, tmp_path):
    with RealStore(azurite, tmp_path) as made:
        yield made


def test_all_is_read_back_after_killed_leaders_and_a_faulty_store(store, clusters):
    store.proxy.rate = 0.05
    for method in "PUT", "GET":
        store.proxy.plan(method, ".log", *FAULTS)
    cluster = clusters(environment=store.environment, **store.settings, **QUICK)
    cluster.create("t", remote_storage_enable="true", local_retention_bytes=1, segment_bytes=1 << 20)

    writer = Writer(cluster, "t", batch_size=100_000)
    for kill in range(2):
        for number in range(10_000):
            writer.write(f"{kill}{number:01000}")
        cluster.wait_in_sync("t")
        leader = cluster.leader("t", 0)
        leader.kill()
        leader.start()
    writer.finish()

    cluster.wait_in_sync("t")
    for node in cluster.nodes.values():
        wait_for(lambda node=node: len(glob.glob(f"{node.disks[0]}/t-0/*.log")) <= 2, "local segments to go")
    check_complete(cluster, "t", writer)
    assert not store.proxy.planned

    cluster.cairn("topic", "delete", "t", "--permanent")
    wait_for(lambda: not any(key.endswith((".log", ".index")) for key in store.objects()), "the objects to go")


def test_a_cluster_is_restored_from_the_container_twice(store, clusters):
    """The second restore has to find the later of two generations."""
    cluster = clusters(nodes=1, environment=store.environment, remote_log_upload_interval_ms=400, **store.settings)
    cluster.create("t", remote_storage_enable="true")
    values = []
    for value in "first", "second":
        values.append(value)
        restoring.write(cluster, "t", [value])
        restoring.wait_for_cut(cluster.nodes[1])
        restoring.lose(cluster)

        store.proxy.plan("GET", "checkpoints", "503", "cut", "reset")
        restoring.restore(cluster.nodes[1])
        assert not store.proxy.planned
        cluster.start()
        assert restoring.values_of(cluster, "t") == values


@pytest.mark.parametrize("credentials", [None, {AZURE + "sas.token": sas_token()}], ids=["key", "sas"])
def test_a_prefix_that_needs_encoding_is_authorized(azurite, start_isolated, credentials):
    assert first_probe(start_isolated(azurite.settings(prefix="a b+c=$&\\u00e9", credentials=credentials))) is None


@pytest.mark.parametrize("change, cause", [
    ({AZURE + "account.key": "d3Jvbmc="}, f"the account key from {AZURE}account.key"),
    ({AZURE + "sas.token": sas_token(expiry="2001-01-01T00:00:00Z")}, f"the SAS token from {AZURE}sas.token"),
    ({AZURE + "sas.token": sas_token("rwl")}, "must allow to read, write, delete and list"),
    ({AZURE + "sas.token": sas_token(), "remote.log.storage.url": "azure://testaccount/other"}, "access is denied"),
], ids=["key", "expired", "permission", "other container"])
def test_a_denial_is_named(azurite, start_isolated, change, cause):
    assert cause in first_probe(start_isolated({**azurite.settings(credentials={}), **change}))


def test_a_missing_container_is_named(azurite, start_isolated):
    node = start_isolated({**azurite.settings(), "remote.log.storage.url": "azure://testaccount/other"})
    assert "the container other does not exist" in first_probe(node)
