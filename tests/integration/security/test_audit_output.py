"""The audit log while its reader pauses or its file cannot grow."""
import contextlib
import json
import os
import re
import resource
import socket
import subprocess
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from support.cluster import GUARD_S, PATIENT, Cluster, Node, wait_for
from support.schemas import call

Clusters = Callable[..., Cluster]
Event = dict[str, str]
MIB = 1 << 20
TOPIC, LITERAL, ALL, DENY = 2, 3, 2, 2
SETTINGS = {"audit_log_enable": "true", "audit_log_max_rate": 100000, "num_io_threads": 3, **PATIENT,
            "authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "allow_everyone_if_no_acl_found": "true"}


def parse(log: str) -> list[Event]:
    """The audit lines. It fails on any line that is torn."""
    lines = [json.loads(line) for line in log.rpartition("\n")[0].splitlines()]
    return [line for line in lines if line["subsystem"] == "audit"]


def socket_pair() -> tuple[int, int]:
    one, other = socket.socketpair()
    return one.detach(), other.detach()


def new_node(clusters: Clusters, **settings: Any) -> Node:
    node: Node = clusters(nodes=1, start=False, log_format="json", **{**SETTINGS, **settings}).nodes[1]
    return node


class PausedLog:
    """Starts a node whose log is not read before resume()."""

    def __init__(self, node: Node, channel: Callable[[], tuple[int, int]] = os.pipe) -> None:
        self.source, sink = channel()
        self.data = bytearray()
        self.reader = threading.Thread(target=self.read, daemon=True)
        node.process = subprocess.Popen(node.configure(), stdout=sink, stdin=subprocess.DEVNULL)
        Path(node.directory, "log").touch()
        os.close(sink)
        node.cluster.wait_ready()

    def read(self) -> None:
        with contextlib.suppress(OSError):  # A terminal ends with EIO.
            while chunk := os.read(self.source, MIB):
                self.data += chunk
        os.close(self.source)

    def resume(self) -> None:
        self.reader.start()

    def events(self) -> list[Event]:
        return parse(self.data.decode())

    def all_events(self) -> list[Event]:
        self.reader.join(GUARD_S)
        assert self.data.endswith(b"\n")
        return self.events()


def names(count: int, prefix: str = "t") -> list[str]:
    return [f"{prefix}{number:0200}" for number in range(count)]


def forbid(node: Node, topics: list[str]) -> None:
    acl = {"resource_type": TOPIC, "resource_pattern_type": LITERAL, "principal": "User:*", "host": "*",
           "operation": ALL, "permission_type": DENY}
    response = call(node, "create_acls", 1, creations=[{**acl, "resource_name": topic} for topic in topics])
    assert {result["error_code"] for result in response["results"]} == {0}


def be_denied(node: Node, topics: list[str]) -> None:
    """A data loop handles Produce."""
    call(node, "produce", 3, acks=1, transactional_id=None,
         topics=[{"name": topic, "partitions": [{"index": 0}]} for topic in topics])


def resources(events: list[Event], message: str = "ACL created") -> list[str]:
    return [event["resource"] for event in events if event["msg"] == message]


def dropped(events: list[Event], kind: str, reason: str) -> int:
    return sum(int(event["count"]) for event in events if (event.get("kind"), event.get("reason")) == (kind, reason))


def metric(node: Node, name: str, kind: str) -> int:
    return int(re.findall(rf'cairn_audit_{name}{{kind="{kind}"}} (\d+)', node.get("/metrics"))[0])


def has_writer(node: Node) -> bool:
    with contextlib.suppress(OSError):  # A thread may end meanwhile.
        return any(path.read_text() == "cairn-log\n" for path in Path(f"/proc/{node.process.pid}/task").glob("*/comm"))
    return True


def pending(node: Node) -> Path:
    return Path(node.disks[0], "audit.pending")


@pytest.mark.parametrize("channel", [os.pipe, socket_pair, os.openpty])
def test_all_loops_go_on_and_a_stop_waits_for_the_reader(clusters: Clusters, channel: Any) -> None:
    node, topics = new_node(clusters), names(600)
    log = PausedLog(node, channel)
    forbid(node, topics)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(be_denied, [node] * 4, [topics] * 4))
    assert metric(node, "buffered_bytes", "change") > 0

    node.process.terminate()
    wait_for(lambda: not node.answers(), "the listener to close")
    log.resume()
    events = log.all_events()
    assert resources(events) == topics
    assert sorted(resources(events, "authorization denied")) == sorted(topics * 4)
    assert node.process.wait(GUARD_S) == 0
    assert not pending(node).exists()


def test_a_flood_is_bounded_and_counted_and_spares_changes(clusters: Clusters) -> None:
    node, topics = new_node(clusters), names(1000)
    log = PausedLog(node)
    assert not has_writer(node)
    forbid(node, topics)
    for _ in range(12):
        be_denied(node, topics)
    forbid(node, ["last"])
    lost = metric(node, "events_dropped_total", "authorization")
    assert lost > 0
    assert metric(node, "buffered_bytes", "authorization") < 4 * MIB + 2000

    log.resume()
    wait_for(lambda: not has_writer(node), "the writer to end")
    wait_for(lambda: dropped(log.events(), "authorization", "buffer full") == lost, "the count")
    assert not pending(node).exists()
    assert node.stop() == 0
    assert len(resources(log.all_events(), "authorization denied")) == 12000 - lost
    assert resources(log.events()) == [*topics, "last"]


def test_changes_wait_while_the_buffer_is_full(clusters: Clusters) -> None:
    node = new_node(clusters)
    log = PausedLog(node)
    node.cluster.create("kept")
    node.cluster.cairn("produce", "kept", text="one\n")

    def delete_records(offset: int, times: int) -> None:
        call(node, "delete_records", 0, topics=[{"name": "kept", "partitions": [{"offset": offset}] * times}])

    forbid(node, names(9000))
    delete_records(0, 20000)
    before = [metric(node, "buffered_bytes", kind) for kind in ("change", "data")]
    assert min(before) >= 4 * MIB

    with ThreadPoolExecutor(2) as pool:
        held = [pool.submit(forbid, node, ["held"]), pool.submit(delete_records, 1, 1)]
        node.cluster.create("unaudited")
        node.cluster.cairn("produce", "unaudited", text="two\n")
        assert not any(change.done() for change in held)
        assert [metric(node, "buffered_bytes", kind) for kind in ("change", "data")] == before
        log.resume()
        for change in held:
            change.result()

    assert node.stop() == 0
    assert resources(log.all_events()) == [*names(9000), "held"]
    assert len(resources(log.events(), "records deleted")) == 20001


def test_an_exit_states_what_is_left_and_the_next_start_writes_it(clusters: Clusters) -> None:
    nodes = [new_node(clusters), new_node(clusters)]
    logs = [PausedLog(nodes[0], os.pipe), PausedLog(nodes[1], socket_pair)]
    for node in nodes:
        forbid(node, names(1000))
        node.process.terminate()

    for node, log in zip(nodes, logs, strict=True):
        assert node.process.wait(GUARD_S) == 0
        log.resume()
        first = log.all_events()
        assert dropped(first, "change", "exit; the next start writes them") == 1000 - len(resources(first)) > 0
        assert pending(node).stat().st_mode & 0o077 == 0

        node.cluster.start()
        assert node.stop() == 0
        assert resources(first + parse(node.log())) == names(1000)
        assert not pending(node).exists()


def test_lines_outlive_a_reader_that_is_gone_and_a_kill(clusters: Clusters) -> None:
    node = new_node(clusters)
    os.close(PausedLog(node).source)
    forbid(node, names(5))
    wait_for(lambda: pending(node).exists() and len(parse(pending(node).read_text())) == 5, "the copy")
    node.kill()

    pending(node).write_bytes(pending(node).read_bytes() + b'\0\n{"time":')
    node.cluster.start()
    assert resources(parse(node.log())) == names(5)
    assert dropped(parse(node.log()), "change", "audit.pending is damaged") == 2


@pytest.mark.parametrize("remedy", ["space", "truncation", "restart"])
def test_a_file_that_fills_up_within_a_line_gets_whole_lines(clusters: Clusters, remedy: str) -> None:
    node = new_node(clusters, log_level="error")
    node.cluster.start()
    log = Path(node.directory, "log")
    log.write_text(json.dumps({"subsystem": "padding", "msg": "larger than all other files" * 100000}) + "\n")
    unlimited = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (log.stat().st_size + 100, unlimited[1]))
    forbid(node, names(3))
    assert not node.log().endswith("\n")

    if remedy == "space":
        resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, unlimited)
    elif remedy == "truncation":
        log.write_text("")
    else:
        assert node.stop() == 0
        node.start()
    wait_for(lambda: resources(parse(node.log())) == names(3), "the lines")


def test_the_default_rate_limit_drops_no_change(clusters: Clusters) -> None:
    settings = {key: value for key, value in SETTINGS.items() if key != "audit_log_max_rate"}
    node = clusters(nodes=1, start=False, log_format="json", **settings).nodes[1]
    node.cluster.start()
    topics = [f"t{number}" for number in range(15000)]
    for first in range(0, len(topics), 5000):
        forbid(node, topics[first:first + 5000])
    assert node.stop() == 0
    assert resources(parse(node.log())) == topics


def test_drops_by_the_rate_limit_are_stated_before_an_exit(clusters: Clusters) -> None:
    node = new_node(clusters, audit_log_max_rate=1)
    node.cluster.start()
    forbid(node, names(300))
    lost = metric(node, "events_dropped_total", "change")
    assert node.stop() == 0
    events = parse(node.log())
    assert dropped(events, "change", "rate limit") == lost == 300 - len(resources(events)) > 0


def test_long_texts_leave_all_keys_and_are_marked(clusters: Clusters) -> None:
    node = new_node(clusters)
    node.cluster.start()
    forbid(node, ['"' * 250, '"' * 251])
    assert [(event["resource"], event["acl_host"], event.get("truncated")) for event in parse(node.log())] == [
        ('"' * 250, "*", None), ('"' * 250, "*", "1")]
