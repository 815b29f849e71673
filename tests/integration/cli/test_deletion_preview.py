"""`cairn config set`, `unset` and the HTTP API say how many records a new retention or cleanup policy deletes."""
import json
import os
import pty
import re
import select
import signal
import subprocess
import time

import pytest
from support.backup_tools import start_of
from support.checked_api import CheckedApi
from support.clients import Writer
from support.cluster import CAIRN, GUARD_S, PATIENT, wait_for
from support.http_api import Api, allow, basic, password_of, start_secured
from support.restoring import TIERED, settings

HOUR_MS = 3600000
QUESTION = "Apply it? [y/N] "


def fill(cluster, topic, old=0, new=0, partition=0):
    """The old records are from two hours ago, and the new ones from a minute ago."""
    writer = Writer(cluster, topic)
    now_ms = int(time.time() * 1000)
    for number in range(old + new):
        writer.write("x" * 1000, key="k", partition=partition, timestamp=now_ms - (2 * HOUR_MS if number < old else 60000))
    writer.finish()


def warning(cluster, *words):
    done = cluster.run("config", *words)
    assert (done.returncode, done.stdout) == (0, ""), done.stderr
    return done.stderr.removeprefix("cairn: warning: ").rstrip()


def retention_of(cluster, topic):
    return cluster.ask("config", "get", "retention.ms", "--topic", topic)[0]["value"]


def on_terminal(cluster, answer, *words):
    """Types the answer if the command asks. Returns its status and what it has shown."""
    ours, theirs = pty.openpty()
    process = subprocess.Popen([CAIRN, "config", *words, "--bootstrap-server", cluster.bootstrap], stdin=theirs, stdout=theirs, stderr=theirs)
    os.close(theirs)
    shown = ""

    try:
        while select.select([ours], [], [], GUARD_S)[0]:
            shown += os.read(ours, 4096).decode()
            if shown.endswith(QUESTION):
                os.write(ours, answer.encode())
        process.kill()
    except OSError:  # The command has closed the terminal.
        pass
    os.close(ours)
    return process.wait(GUARD_S), shown


def test_the_count_of_a_retention_is_what_gets_deleted(clusters):
    cluster = clusters(3, log_retention_check_interval_ms=100)
    cluster.create("t", 3)
    fill(cluster, "t", old=30, new=20)
    fill(cluster, "t", new=5, partition=2)

    assert warning(cluster, "set", f"retention.ms={3 * HOUR_MS}", "--topic", "t") == ""
    assert warning(cluster, "set", f"retention.ms={HOUR_MS}", "--topic", "t").startswith("this change deletes up to 30 of 55 records of topic t ")
    assert warning(cluster, "set", f"retention.ms={HOUR_MS + 1}", "segment.ms=600000", "--topic", "t") == ""

    done = cluster.run("config", "set", "retention.ms=7", "--topic", "t", "-o", "json")
    assert json.loads(done.stdout) == [{"name": "retention.ms", "value": "7"}]
    first, total = re.fullmatch(r"cairn: warning: this change deletes (\d+) of (\d+) records of topic t \(it keeps records for 7 milliseconds\)\n",
                                done.stderr).groups()
    assert first == total and 25 <= int(total) <= 55  # Those of a closed segment may be gone already.
    wait_for(lambda: start_of(cluster, "t") == 50, "retention")


def test_sizes_and_policies(clusters, tmp_path):
    cluster = clusters(1, **settings(tmp_path))
    for topic, configs in {"sized": {}, "keyed": {}, "table": {"cleanup_policy": "compact", "retention_ms": 1000}, "tiered": TIERED}.items():
        cluster.create(topic, **configs)
        fill(cluster, topic, new=100)

    assert warning(cluster, "set", "retention.bytes=1000000", "--topic", "sized") == ""
    found = re.match(r"this change deletes up to about (\d+) of 100 ", warning(cluster, "set", "retention.bytes=25000", "--topic", "sized"))
    assert 74 <= int(found[1]) <= 78
    assert "deletes 100 of 100 " in warning(cluster, "set", "retention.bytes=0", "--topic", "sized")
    assert "deletes up to 100 of 100 " in warning(cluster, "set", "retention.bytes=1000000", "--topic", "tiered")

    assert warning(cluster, "set", "cleanup.policy=compact,delete", "--topic", "keyed") == \
        "this change deletes up to 100 of 100 records of topic keyed (compaction keeps only the last record of each key)"
    assert warning(cluster, "set", "cleanup.policy=compact", "--topic", "keyed") == ""
    assert warning(cluster, "set", "retention.ms=7", "--topic", "table") == ""
    assert "up to 100 of 100 records of topic table (it keeps records for 7 milliseconds)" in \
        warning(cluster, "unset", "cleanup.policy", "--topic", "table")


@pytest.mark.parametrize("default", [{"log_retention_hours": 1}, {"log_retention_minutes": 60}, {"log_retention_ms": HOUR_MS}])
def test_unsetting_goes_by_the_default_in_any_unit(clusters, default):
    cluster = clusters(1, **default)
    cluster.create("t", retention_ms=-1)
    fill(cluster, "t", old=3, new=4)
    expected = "this change deletes up to 3 of 7 records of topic t (it keeps records for 1 hour)"

    assert warning(cluster, "unset", "retention.ms", "--topic", "t") == expected
    assert warning(cluster, "unset", "retention.ms", "--topic", "t") == ""
    assert warning(cluster, "set", "log.retention.ms=-1", "--all-brokers") == ""
    wait_for(lambda: retention_of(cluster, "t") == "-1", "the new default")
    assert warning(cluster, "unset", "log.retention.ms", "--all-brokers") == expected


def test_a_default_counts_the_topics_without_a_value_of_their_own(clusters):
    cluster = clusters(1)
    for topic, count, configs in ("few", 2, {}), ("many", 9, {}), ("own", 50, {"retention_ms": -1}), ("empty", 0, {}):
        cluster.create(topic, **configs)
        fill(cluster, topic, new=count)

    assert warning(cluster, "set", "log.retention.ms=8", "--all-brokers").startswith("this change deletes 11 records of 2 topics, most of topic many ")
    assert "deletes 11 records of 2 topics" in warning(cluster, "set", "log.retention.ms=7", "--broker", 1)


def test_on_a_terminal_the_command_asks_first(clusters):
    cluster = clusters(1)
    cluster.create("t", retention_ms=-1)
    fill(cluster, "t", new=10)

    for answer in "n\n", "\n", "yes, no\n", "\x04":
        status, shown = on_terminal(cluster, answer, "set", "retention.ms=7", "--topic", "t")
        assert status == 1 and "deletes 10 of 10 records" in shown and "nothing was changed" in shown
        assert retention_of(cluster, "t") == "-1"

    for words, asks in (["retention.ms=9"], True), (["retention.ms=8", "--yes"], False), ([f"retention.ms={HOUR_MS}"], False):
        status, shown = on_terminal(cluster, "y\n", "set", *words, "--topic", "t")
        assert (status, QUESTION in shown, retention_of(cluster, "t")) == (0, asks, words[0].partition("=")[2])

    for words, error in (["retention.ms=week", "--topic", "t"], "not an integer"), (["retention.ms=7", "--topic", "typo"], "UNKNOWN_TOPIC"):
        status, shown = on_terminal(cluster, "y\n", "set", *words)
        assert status == 1 and error in shown and "warning" not in shown
    assert [row["topic"] for row in cluster.ask("topic", "describe")] == ["t"]


def test_a_leader_that_hangs_leaves_the_count_open_and_the_command_still_asks(clusters):
    cluster = clusters(3, **PATIENT)
    cluster.place("t", "3")
    fill(cluster, "t", new=10)
    cluster.nodes[3].signal(signal.SIGSTOP)

    try:
        status, shown = on_terminal(cluster, "n\n", "set", "retention.ms=7", "--topic", "t")
    finally:
        cluster.nodes[3].signal(signal.SIGCONT)
    assert status == 1 and "may delete records that cannot be counted" in shown and QUESTION in shown


def test_the_http_api_counts_with_the_callers_rights_and_changes_nothing(clusters):
    cluster = start_secured(clusters(1, start=False), users=("admin", "alice"))
    admin, alice = CheckedApi(cluster.nodes[1], basic("admin", password_of("admin"))), Api(cluster.nodes[1]).login("alice")
    for topic in "t", "secret":
        cluster.create(topic, retention_bytes=-1)
        fill(cluster, topic, old=3, new=4)
    path, brief = "/v1/topics/t/configs/preview", {"configs": {"retention.ms": "7"}}

    assert admin.post(path, brief) == {"records": 7, "accuracy": "exact", "topicCount": 1, "problem": None, "note": None,
                                       "warning": "this change deletes 7 of 7 records of topic t (it keeps records for 7 milliseconds)"}
    assert admin.post(path, {"configs": {"segment.ms": "7"}})["warning"] is None
    everywhere = {"configs": {"log.retention.ms": str(HOUR_MS)}}
    found = admin.post("/v1/brokers/default/configs/preview", everywhere)
    assert (found["records"], found["accuracy"], found["topicCount"]) == (6, "at_most", 2)
    assert retention_of(cluster, "t") == "604800000"

    admin.post("/v1/topics/typo/configs/preview", brief, 404)
    admin.post(path, {"configs": {}}, 400)
    for refused, body in (path, brief), ("/v1/topics/typo/configs/preview", brief), ("/v1/brokers/default/configs/preview", everywhere):
        alice.post(refused, body, 403)

    allow(cluster, "alice", "DescribeConfigs", "--topic", "t")
    found = wait_for(lambda: (response := alice.request("POST", path, brief)).status == 200 and response.json, "the ACL")
    assert found["records"] == 0 and "TOPIC_AUTHORIZATION_FAILED" in found["problem"] and "cannot be counted" in found["warning"]

    # Without the sizes, which need Describe on the cluster, any record may go.
    allow(cluster, "alice", "Describe", "--topic", "t")
    found = wait_for(lambda: (found := alice.post(path, {"configs": {"retention.bytes": "99999"}}))["records"] and found, "the ACL")
    assert (found["records"], found["accuracy"]) == (7, "at_most")


def test_switching_off_the_tiers_or_the_backup_is_counted(clusters, tmp_path):
    cluster = clusters(nodes=1, **settings(tmp_path / "store"))
    cluster.cairn("topic", "create", "saved", "--partitions", 1, "--config", "remote.backup.enable=true")
    fill(cluster, "saved", new=5)
    assert warning(cluster, "set", "remote.backup.enable=true", "--topic", "saved") == ""
    assert warning(cluster, "set", "remote.backup.enable=false", "--topic", "saved") == \
        "this change deletes the backup of topic saved, with 5 records"
    assert warning(cluster, "set", "remote.backup.enable=false", "--topic", "saved") == ""

    cluster.cairn("topic", "create", "far", "--partitions", 1, "--config", "remote.storage.enable=true", "--config", "segment.ms=100",
                  "--config", "local.retention.ms=1")
    fill(cluster, "far", new=7)
    wait_for(lambda: cluster.cairn("kafka-get-offsets", "--topic", "far", "--time", "earliest-local").strip() == "far:0:7", "the upload")
    assert "warning" not in cluster.cairn("config", "set", "remote.storage.enable=false", "--topic", "far", status=1)
    assert warning(cluster, "set", "remote.storage.enable=false", "remote.log.delete.on.disable=true", "--topic", "far") == \
        "this change deletes 7 of 7 records of topic far (it keeps only what the brokers' disks have)"
