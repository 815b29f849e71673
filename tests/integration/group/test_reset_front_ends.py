"""Offset resets by `cairn group reset-offsets`, the kafka-* commands and the HTTP API."""
from __future__ import annotations

import json
import pathlib
import re
import struct
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest
from support.clients import Writer
from support.cluster import CAIRN, GUARD_S, PATIENT, Cluster, wait_for
from support.http_api import SASL_PORT, Api, Response, allow, basic, password_of, start_secured
from support.schemas import call

NEW_YEAR_MS = 1767225600000  # 2026-01-01T00:00:00Z
START, END = 2, 10


@pytest.fixture(scope="module", name="on")
def shared_cluster() -> Iterator[Cluster]:
    """Topics `a` and `b` have the offsets from START to END. Offset N was written N minutes into 2026."""
    cluster = Cluster(1, **PATIENT, num_io_threads=3, offsets_topic_num_partitions=1,
                      share_coordinator_state_topic_num_partitions=1)
    try:
        start_secured(cluster, ("admin", "alice"))
        for topic in "a", "b":
            cluster.create(topic, retention_ms=-1)
            writer = Writer(cluster, topic)
            writer.producer.list_topics(topic, GUARD_S)
            for minute in range(END):
                writer.write("x", partition=0, timestamp=NEW_YEAR_MS + minute * 60000)
            writer.finish()
            call(cluster.nodes[1], "delete_records", 1, timeout_ms=GUARD_S * 1000,
                 topics=[{"name": topic, "partitions": [{"partition_index": 0, "offset": START}]}])
        prepare(cluster, "first")  # It waits for the coordinator.
        yield cluster
    finally:
        cluster.end(failed=False)


def by_cairn(on: Cluster, group: str, *arguments: Any) -> Any:
    return on.run("group", "reset-offsets", group, "--topic", "a", *arguments, "-o", "json")


def by_kafka(on: Cluster, group: str, *arguments: Any, tool: str = "kafka-consumer-groups") -> Any:
    return on.run(tool, "--reset-offsets", "--group", group, "--topic", "a", *arguments)


def by_http(on: Cluster, group: str, user: str = "admin", **body: Any) -> Response:
    return Api(on.nodes[1], basic(user, password_of(user))).request("POST", f"/v1/groups/{group}/reset-offsets", body)


def committed(on: Cluster, group: str) -> dict[str, int]:
    return {row["topic"]: row["committed"] for row in on.ask("group", "describe", group)}


def prepare(on: Cluster, group: str) -> None:
    assert by_cairn(on, group, "--topic", "b", "--to", 5, "--execute").returncode == 0
    assert committed(on, group) == {"a": 5, "b": 5}


def join(on: Cluster, kind: str, group: str) -> None:
    member = {"group_id": group, "member_id": "A" * 22}
    if kind == "classic":
        joined = call(on.nodes[1], "join_group", 3, group_id=group, session_timeout_ms=300000, rebalance_timeout_ms=300000,
                      protocol_type="consumer", protocols=[{"name": "range", "metadata": struct.pack(">hii", 0, 0, -1)}])
    elif kind == "consumer":
        joined = call(on.nodes[1], "consumer_group_heartbeat", 1, **member, rebalance_timeout_ms=300000,
                      subscribed_topic_names=["a"], topic_partitions=[])
    elif kind == "share":
        joined = call(on.nodes[1], "share_group_heartbeat", 1, **member, subscribed_topic_names=["a"])
    else:
        joined = call(on.nodes[1], "streams_group_heartbeat", 0, **member, rebalance_timeout_ms=300000, process_id="p",
                      topology={"epoch": 0, "subtopologies": [{"subtopology_id": "0", "source_topics": ["a"]}]},
                      active_tasks=[], standby_tasks=[], warmup_tasks=[])
    assert not joined["error_code"], joined


@pytest.mark.parametrize("tool", ["kafka-consumer-groups", "kafka-share-groups"])
def test_a_misspelt_topic_fails_before_any_commit(on: Cluster, tool: str) -> None:
    group = "misspelt-" + tool
    by_kafka(on, group, "--to-earliest", "--execute", tool=tool)  # It gives the group its type.
    assert committed(on, group) == {"a": START}
    prepare(on, group)

    done = by_cairn(on, group, "--topic", "typo", "--to", "latest", "--execute")
    assert done.returncode == 1 and "typo: UNKNOWN_TOPIC_OR_PARTITION" in done.stderr
    done = by_kafka(on, group, "--topic", "typo", "--to-latest", "--execute", tool=tool)
    assert re.search("UnknownTopicOrPartition|does not host this topic", done.stdout + done.stderr)
    assert by_http(on, group, to="latest", topic="typo").status == 404
    assert by_http(on, group, to="latest", topic="a", partitions=[0, 1]).status == 404
    assert committed(on, group) == {"a": 5, "b": 5}


def test_a_topic_without_read_fails_before_any_commit(on: Cluster, tmp_path: pathlib.Path) -> None:
    prepare(on, "denied")
    allow(on, "alice", "Read", "--topic", "a", "--group", "denied")
    allow(on, "alice", "Describe", "--topic", "b")
    wait_for(lambda: by_http(on, "denied", "alice", to="latest", topic="b", dryRun=True).status == 200, "the ACLs")
    config = tmp_path / "alice.properties"
    config.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n"
                      f"sasl.username=alice\nsasl.password={password_of('alice')}\n")
    command = [CAIRN, "group", "reset-offsets", "denied", "--to", "latest", "--execute", "--command-config", str(config),
               "--bootstrap-server", f"{on.nodes[1].host}:{SASL_PORT}", "--topic", "a"]

    done = subprocess.run([*command, "--topic", "b"], capture_output=True, text=True, timeout=GUARD_S, check=False)
    assert done.returncode == 1 and "b: TOPIC_AUTHORIZATION_FAILED" in done.stderr
    assert by_http(on, "denied", "alice", to="latest").status == 403
    assert committed(on, "denied") == {"a": 5, "b": 5}

    subprocess.run(command, capture_output=True, timeout=GUARD_S, check=True)
    assert committed(on, "denied") == {"a": END, "b": 5}


@pytest.mark.parametrize("kind", ["classic", "consumer", "share", "streams"])
def test_a_dry_run_says_that_the_group_has_members(on: Cluster, kind: str) -> None:
    group = "active-" + kind
    assert "warning" not in by_cairn(on, group, "--to", 3).stderr
    join(on, kind, group)

    done = by_cairn(on, group, "--to", 3)
    assert (done.returncode, json.loads(done.stdout)[0]["new"]) == (0, 3)
    assert "--execute would be refused" in done.stderr
    done = by_cairn(on, group, "--to", 3, "--execute")
    assert done.returncode == 1 and "no active members" in done.stderr
    assert by_http(on, group, to="latest", topic="a", dryRun=True).status == 409
    if kind == "share":
        assert "is not empty" in by_kafka(on, group, "--to-latest", "--dry-run", tool="kafka-share-groups").stderr
    elif kind != "streams":
        assert "is inactive, but" in by_kafka(on, group, "--to-latest", "--dry-run").stdout


@pytest.mark.parametrize("day", ["2026-02-31", "2025-02-29", "2026-04-31"])
def test_a_day_that_does_not_exist_is_an_error(on: Cluster, day: str) -> None:
    prepare(on, day)
    for to in day, day + "T12:00:00Z":
        assert by_cairn(on, day, "--to", to, "--execute").returncode == 2
    done = by_kafka(on, day, "--to-datetime", day + "T12:00:00.000", "--execute")
    assert "Unparseable date" in done.stdout + done.stderr
    assert by_http(on, day, to="timestamp", value=day).status == 400
    Api(on.nodes[1], basic("admin", password_of("admin"))).get(f"/v1/topics/a/records?from={day}T12:00:00Z", 400)
    assert committed(on, day) == {"a": 5, "b": 5}


@pytest.mark.parametrize(("shift", "expected"), [(2**63 - 1, END), (2**63 - 5, END), (1 - 2**63, START), (-2**63, START)])
def test_a_huge_shift_stops_at_the_nearer_end(on: Cluster, shift: int, expected: int) -> None:
    prepare(on, "shifted")
    done = by_kafka(on, "shifted", "--shift-by", shift, "--execute")
    assert ("higher than latest" if shift > 0 else "lower than earliest") in done.stderr
    assert by_http(on, "shifted", to="shift", value=shift, topic="b").status == 200
    assert committed(on, "shifted") == {"a": expected, "b": expected}


@pytest.mark.parametrize(("offset", "expected"), [(START - 1, START), (START, START), (END, END), (END + 1, END), (2**63 - 1, END)])
def test_an_offset_is_moved_into_range_with_a_warning(on: Cluster, offset: int, expected: int) -> None:
    done = by_cairn(on, "ranged", "--to", offset, "--execute")
    assert committed(on, "ranged") == {"a": expected}
    assert ("before the first" in done.stderr, "beyond the last" in done.stderr) == (offset < START, offset > END)
    done = by_kafka(on, "ranged", "--to-offset", offset, "--dry-run")
    assert (int(done.stdout.split()[-1]), "WARN" in done.stderr) == (expected, offset != expected)
    assert by_http(on, "ranged", to="offset", value=offset).json["partitions"][0]["newOffset"] == expected


@pytest.mark.parametrize(("minute", "expected"), [(0, START), (9, 9), (30, END)])
def test_a_time_with_a_zone_gives_one_offset(on: Cluster, minute: int, expected: int) -> None:
    time = f"2026-01-01T02:{minute:02}:00.000+02:00"
    done = by_cairn(on, "timed", "--to", time, "--execute")
    assert (committed(on, "timed"), "later than every record" in done.stderr) == ({"a": expected}, expected == END)
    done = by_kafka(on, "timed", "--to-datetime", time, "--dry-run")
    assert (int(done.stdout.split()[-1]), "Falling back" in done.stdout) == (expected, expected == END)
    assert by_http(on, "timed", to="timestamp", value=NEW_YEAR_MS + minute * 60000).json["partitions"][0]["newOffset"] == expected


def test_the_last_records_of_a_short_partition_need_no_warning(on: Cluster) -> None:
    done = by_cairn(on, "last", "--topic", "a", "--to", 1 - 2**63, "--execute")
    assert ([row["new"] for row in json.loads(done.stdout)], done.stderr) == ([START], "")
