"""The clients of Kafka's own system tests, which tell all that happens to them: one writes, a team reads and is bounced."""
import json
import os
import signal
import threading

import pytest

from history import commits
from jvm import java
from support.clients import coordinator_of
from support.cluster import GUARD_S, PATIENT, wait_for
from transcript import TOOLS

PARTITIONS = 6


class Program:
    """They end by signals, so each has a process of its own."""

    def __init__(self, name, cluster, *arguments):
        self.process = java(TOOLS[name], "--bootstrap-server", cluster.bootstrap, "--topic", "t", *arguments)
        self.events = []
        self.listener = threading.Thread(target=self._listen, daemon=True)
        self.listener.start()

    def _listen(self):
        for line in self.process.stdout:
            if line.endswith("\n"):  # Who is killed may break off.
                self.events.append(json.loads(line))

    def said(self, name):
        return [event for event in self.events[:] if event["name"] == name]

    def end(self, by):
        self.process.send_signal(by)
        self.process.wait(GUARD_S)
        self.listener.join(GUARD_S)


class Reader(Program):
    def __init__(self, cluster, protocol):
        patience = ["--session-timeout", 6000] if protocol == "classic" else []
        super().__init__("kafka-verifiable-consumer", cluster, "--group-id", "g", "--group-protocol", protocol, *patience)

    def holds(self):
        held = set()
        for event in self.events[:]:
            if event["name"] == "partitions_assigned":
                held.update(part["partition"] for part in event["partitions"])
            elif event["name"] == "partitions_revoked":
                held.difference_update(part["partition"] for part in event["partitions"])
        return held

    def read(self):
        return {(part["partition"], offset) for event in self.said("records_consumed") for part in event["partitions"]
                for offset in range(part["minOffset"], part["maxOffset"] + 1)}


@pytest.fixture
def run():
    programs = []

    def start(kind, *arguments):
        programs.append(kind(*arguments))
        return programs[-1]

    yield start
    for program in programs:
        program.process.kill()
        program.process.wait()


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_team_is_bounced_while_a_broker_dies(jvm, clusters, run, protocol):
    cluster = clusters(group_consumer_session_timeout_ms=6000, group_consumer_heartbeat_interval_ms=500)
    cluster.create("t", partitions=PARTITIONS)
    settings = os.path.join(cluster.directory, "producer.properties")
    with open(settings, "w") as file:
        file.write("retries=1000000\nenable.idempotence=true\n")  # Left to itself it never tries twice.
    writer = run(Program, "kafka-verifiable-producer", cluster, "--throughput", 200, "--command-config", settings)
    team = [run(Reader, cluster, protocol) for _ in range(3)]
    everybody = team[:]

    def work():
        """All partitions are shared out, and each member reads on."""
        before = [len(reader.said("records_consumed")) for reader in team]
        wait_for(lambda: all(reader.holds() for reader in team) and sorted(part for reader in team for part in reader.holds()) == list(range(PARTITIONS))
                 and all(len(reader.said("records_consumed")) > count for reader, count in zip(team, before)), "the team to work")

    def bounce(by):
        team.pop(0).end(by)
        team.append(run(Reader, cluster, protocol))
        everybody.append(team[-1])

    work()
    victim = coordinator_of(cluster, "g")
    victim.kill()
    bounce(signal.SIGTERM)
    work()
    bounce(signal.SIGKILL)
    work()
    victim.start()
    cluster.wait_in_sync("t")
    work()

    writer.end(signal.SIGTERM)
    summary, = writer.said("tool_data")
    sent = {(event["partition"], event["offset"]) for event in writer.said("producer_send_success")}
    assert not writer.said("producer_send_error") and summary["sent"] == summary["acked"] == len(sent) > 0, summary
    wait_for(lambda: set().union(*[reader.read() for reader in everybody]) >= sent, "all records")
    for reader in team:
        reader.end(signal.SIGTERM)
        assert reader.said("shutdown_complete")
    history = commits(jvm, cluster)
    # Where the producer has written nothing, members may commit that they are at 0, or nothing.
    written = {part: max(o + 1 for p, o in sent if p == part) for part in {p for p, _ in sent}}
    assert {part: offsets[-1] for part, offsets in history.items() if offsets[-1]} == written
    assert all(offsets == sorted(offsets) for offsets in history.values()), "a committed offset went back"


def test_they_end_by_themselves(clusters, run):
    cluster = clusters(**PATIENT)  # The producer does not retry, so it loses records when a leader changes.
    cluster.create("t", partitions=PARTITIONS)
    writer = run(Program, "kafka-verifiable-producer", cluster, "--max-messages", 500, "--acks", -1)
    reader = run(Program, "kafka-verifiable-consumer", cluster, "--group-id", "g", "--max-messages", 500, "--verbose")
    for program in writer, reader:
        assert program.process.wait(GUARD_S) == 0
        program.listener.join(GUARD_S)
    assert writer.events[-1]["name"] == "tool_data" and writer.events[-1]["acked"] == 500
    values = [event["value"] for event in reader.said("record_data")]
    assert sorted(map(int, values)) == list(range(500))
    assert sum(event["count"] for event in reader.said("records_consumed")) == 500 and reader.said("shutdown_complete")
