"""The schema registry on three nodes, while the leader of _schemas is killed."""
import contextlib
import http.client
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cluster import PATIENT, wait_for
from support.registry_requests import Tunnel, record
from support.registry_tools import RegistryCluster

TOPIC = "_schemas"


@pytest.fixture(name="cluster")
def three_nodes():
    cluster = RegistryCluster(3, **PATIENT)
    try:
        yield cluster.start()
    finally:
        cluster.end(failed=False)


def test_acknowledged_ids_survive_the_leader_and_resolve_everywhere_at_once(cluster):
    ids, stop = {}, threading.Event()
    cluster.registry.wait_ready().register("first", record("first"))
    cluster.wait_in_sync(TOPIC)

    def register(node, others):
        """A call may fail with a 5xx, or with its node. What is acknowledged is read back from the others."""
        for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
            schema = record(f"{node.id} {number} {len(ids)}")
            try:
                response = node.registry.call("POST", f"/subjects/s{number % 3}/versions", {"schema": schema})
            except (OSError, http.client.HTTPException):
                return
            assert response.status == 200 or response.status >= 500, response
            if response.status != 200:
                continue

            assert ids.setdefault(response.body["id"], schema) == schema
            for other in others:
                with contextlib.suppress(OSError, http.client.HTTPException):
                    found = other.registry.call("GET", f"/schemas/ids/{response.body['id']}")
                    assert found.status >= 500 or found.body.get("schema") == schema, found

    for _ in range(2):
        stop.clear()
        leader, nodes = cluster.leader(TOPIC), list(cluster.nodes.values())
        with ThreadPoolExecutor(len(nodes)) as pool:
            writers = [pool.submit(register, node, [other for other in nodes if other is not node]) for node in nodes]

            def await_more(writers=writers):
                enough = len(ids) + 15
                wait_for(lambda: len(ids) >= enough or any(one.done() and one.exception() for one in writers), "more ids")

            try:
                await_more()
                leader.kill()
                await_more()
            finally:
                stop.set()
            for writer in writers:
                writer.result()

        leader.start().registry.wait_ready()
        cluster.wait_in_sync(TOPIC)

    for node in cluster.nodes.values():
        listed = {row["id"]: row["schema"] for row in node.registry.ok("GET", "/schemas")}
        assert ids.items() <= listed.items()


def test_without_a_leader_known_ids_are_served_and_the_rest_fails(cluster):
    survivor = cluster.nodes[1]
    schema_id = survivor.registry.wait_ready().register("a", record(1))
    assert survivor.registry.ok("GET", "/subjects") == ["a"]
    cluster.nodes[2].kill()
    cluster.nodes[3].kill()

    assert survivor.registry.ok("GET", f"/schemas/ids/{schema_id}")["schema"] == record(1)
    impatient = Tunnel(survivor, timeout_ms=200)
    assert impatient.error("GET", f"/schemas/ids/{schema_id + 1}") in (50002, 50004)
    assert impatient.error("GET", "/subjects/a/versions/latest") in (50002, 50004)
    assert impatient.error("POST", "/subjects/a/versions", {"schema": record(2)}) in (50002, 50004)

    cluster.nodes[2].start()
    wait_for(lambda: survivor.registry.call("POST", "/subjects/a/versions", {"schema": record(2)}).status == 200, "a change")
    assert cluster.nodes[2].registry.wait_ready().ok("GET", "/subjects/a/versions") == [1, 2]
