"""Options, numbers and times on the command line are read as they were meant, or refused."""
import json
import os
import re
import subprocess

import pytest

from support.cluster import CAIRN, GUARD_S, Cluster

BERLIN, HAVANA = "CET-1CEST,M3.5.0,M10.5.0/3", "CST5CDT,M3.2.0/0,M11.1.0/1"


@pytest.fixture(scope="module")
def shared():
    cluster = Cluster(1, num_io_threads=3).start()
    cluster.create("t")
    yield cluster
    cluster.end(False)


def run(*words, **environment):
    return subprocess.run([CAIRN, *words], capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=GUARD_S,
                          env={**os.environ, **environment}, check=False)


def test_values_follow_an_equals_sign(shared):
    shared.cairn("topic", "create", "--partitions=3", "joined", "--config=retention.ms=7654321")
    shared.cairn("produce", "joined", "--partition=2", "--header=a=b=c", "--header", "--raw=", text="x\n")
    assert shared.cairn("consume", "--format=%p %h", "joined", "--until-end") == "2 a=b=c,--raw="
    assert shared.cairn("consume", "--format=", "joined", "--until-end") == ""

    done = run("config", "get", "--bootstrap-server=" + shared.bootstrap, "-o=json", "retention.ms", "--topic=joined")
    assert json.loads(done.stdout)[0]["value"] == "7654321"


def test_every_option_in_the_help_is_read_so():
    usages = re.findall(r"^  (?!server|help)([a-z][a-z -]*) ([A-Z\[].*)", run("help", "all").stdout, re.M)
    assert len(usages) > 30
    for command, usage in usages:
        options = [option + "=1" for option in re.findall(r"(--[a-z-]+) [A-Z]", usage)]
        assert "for this command: --last\n" in run(*command.split(), *options, "--last=1").stderr
        for switch in re.findall(r"(--[a-z-]+)[]|]", usage):
            assert switch + " takes no value" in run(*command.split(), switch + "=false", "--last").stderr


def test_the_server_takes_overrides_so(clusters):
    cluster = clusters(1, start=False)
    node, plain = cluster.nodes[1], cluster.nodes[1].command
    node.command = lambda properties: [*plain(properties), "--override=broker.rack=a=b", "--override", "num.partitions=7"]
    cluster.start()
    configs = cluster.ask("config", "get", "broker.rack", "num.partitions", "--broker=1")
    assert {config["value"] for config in configs} == {"a=b", "7"}


@pytest.mark.parametrize("words", [
    "user add bob --password=hunter2", "--password=hunter2 topic list", "topic list password=hunter2",
    "rebalance --execute=hunter2", "server /dev/null --overide=ssl.key.password=hunter2", "server /dev/null --override=hunter2",
    "server /dev/null ssl.key.password=hunter2", "config unset ssl.key.password=hunter2 --broker=1"])
def test_a_mistake_echoes_no_secret(shared, words):
    done = run(*words.split(), CAIRN_BOOTSTRAP=shared.bootstrap)
    assert done.returncode > 0 and done.stderr and "hunter2" not in done.stdout + done.stderr


@pytest.mark.parametrize("words, number", [
    ("topic create n --partitions=%s", "3x"), ("consume t --count=%s", "9" * 20), ("consume t --from=%s", "9" * 20),
    ("kafka-cluster unregister --id %s", "4294967297"), ("kafka-log-dirs --describe --broker-list %s", "1x"),
    ("kafka-topics --alter --topic t --partitions %s", "4294967297"),
    ("kafka-configs --describe --broker %s", "4294967297"), ("kafka-get-offsets --partitions %s", "4294967296"),
    ("kafka-get-offsets --topic-partitions t:0-%s", "1-2"),
    ("kafka-leader-election --election-type preferred --topic t --partition %s", "4294967296")])
def test_a_number_is_not_cut_to_fit(shared, words, number):
    done = shared.run(*(words % number).split())
    assert done.returncode > 0 and number in done.stdout + done.stderr


@pytest.mark.parametrize("time, zone, status, said", [
    ("2025-04-31", "UTC", 2, "day does not exist"), ("2025-04-30T24:00Z", "UTC", 2, "time does not exist"),
    ("2025-03-30T02:30", BERLIN, 2, "skip"), ("2025-03-30T02:30:00.5+01:00", BERLIN, 0, ""),
    ("2025-10-26T02:30", BERLIN, 0, "twice"), ("2025-03-09", HAVANA, 0, "")])
def test_times_that_do_not_exist_or_exist_twice(shared, time, zone, status, said):
    done = run("topic", "offsets", "t", "--time=" + time, CAIRN_BOOTSTRAP=shared.bootstrap, TZ=zone)
    assert done.returncode == status and said in done.stderr and bool(said) == bool(done.stderr)
