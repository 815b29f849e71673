"""What the commands send for many partitions, topics and groups, and the fetch sessions of `cairn consume`."""
import contextlib
import json
import signal
import subprocess

import pytest

from support.clients import kcat
from support.cluster import CAIRN, GUARD_S, wait_for
from support.relay import Relay
from support.schemas import call

MANY = 40
FETCH_SESSION_ID_NOT_FOUND = 70


@pytest.fixture
def relayed(clusters):
    """Starts one node whose clients come through a relay."""
    with contextlib.ExitStack() as stack:
        def start(**settings):
            cluster = clusters(1, start=False, offsets_topic_num_partitions=1, **settings)
            relay = stack.enter_context(Relay(cluster.nodes[1]))
            cluster.nodes[1].start(advertised_listeners=relay.listener)
            cluster.wait_ready()
            return cluster, relay

        yield start


@pytest.fixture
def follow(tmp_path):
    """Starts `cairn consume`, and returns a function that yields the values that it has printed."""
    with contextlib.ExitStack() as stack:
        def start(cluster, *words):
            path = tmp_path / "consumed"
            process = subprocess.Popen([CAIRN, "consume", *words, "--bootstrap-server", cluster.bootstrap],
                                       stdout=stack.enter_context(path.open("w")))
            stack.callback(process.wait)
            stack.callback(process.kill)
            return lambda: path.read_text().split()

        yield start


def through(relay, *words):
    """Runs a command whose first request goes through the relay too."""
    relay.frames.clear()
    address = "{}:{}".format(*relay.server_address)
    return subprocess.run([CAIRN, *words, "--bootstrap-server", address], capture_output=True, text=True, check=True,
                          timeout=GUARD_S).stdout


def write(cluster, value, partition, topic="t"):
    kcat(cluster, "-P", "-t", topic, "-p", partition, text=value + "\n")


def partitions_in(request):
    return sum(len(topic["partitions"]) for topic in request["topics"])


def topics_asked_for(relay):
    return sum(len(request["topics"] or ()) for request in relay.requests("metadata"))


def create_topics(cluster):
    names = [f"t{number}" for number in range(MANY)]
    cluster.cairn("topic", "create", *names)
    for name in names:
        cluster.cairn("produce", name, text=name + "\n")
    return names


def test_a_new_group_lists_the_offsets_once_for_all_partitions(relayed):
    cluster, relay = relayed()
    cluster.create("t", partitions=MANY)
    write(cluster, "last", MANY - 1)

    assert through(relay, "consume", "t", "--group", "g", "--until-end").split() == ["last"]
    assert sum(map(partitions_in, relay.requests("list_offsets"))) <= 5 * MANY
    assert through(relay, "consume", "t", "--group", "g", "--until-end") == ""


def test_no_command_asks_for_all_topics_again_for_each(relayed):
    cluster, relay = relayed()
    names = create_topics(cluster)

    for options in (), ("--group", "g"):
        assert sorted(through(relay, "consume", *names, "--until-end", *options).split()) == sorted(names)
        assert topics_asked_for(relay) <= 5 * MANY

    rows = json.loads(through(relay, "group", "describe", "g", "-o", "json"))
    assert {row["topic"]: row["lag"] for row in rows} == dict.fromkeys(names, 0)
    assert topics_asked_for(relay) <= 5 * MANY

    through(relay, "doctor")
    assert topics_asked_for(relay) <= 5 * MANY


def test_idle_partitions_are_named_once_and_again_after_an_eviction(relayed, follow):
    cluster, relay = relayed()
    cluster.create("t", partitions=MANY)
    consumed = follow(cluster, "t")
    wait_for(lambda: len(relay.requests("fetch")) > 1, "two polls")
    write(cluster, "a", 7)
    wait_for(lambda: consumed() and [partitions_in(one) for one in relay.requests("fetch")].count(1), "a new offset")
    assert sum(map(partitions_in, relay.requests("fetch"))) == MANY + 1

    session = relay.requests("fetch")[-1]["session_id"]
    call(cluster.nodes[1], "fetch", 13, session_id=session, session_epoch=-1)
    write(cluster, "b", 7)
    write(cluster, "c", 8)
    wait_for(lambda: len(consumed()) >= 3 and relay.requests("fetch")[-1]["session_id"] not in (0, session), "a new session")
    assert sorted(consumed()) == ["a", "b", "c"]


def test_the_session_is_closed_at_the_end(relayed):
    cluster, relay = relayed()
    cluster.create("t", partitions=2)
    write(cluster, "a", 1)
    assert through(relay, "consume", "t", "--until-end") == "a\n"

    closing = wait_for(lambda: [one for one in relay.requests("fetch") if one["session_epoch"] == -1], "the last request")
    wait_for(lambda: call(cluster.nodes[1], "fetch", 13, session_id=closing[0]["session_id"], session_epoch=99)["error_code"] ==
             FETCH_SESSION_ID_NOT_FOUND, "the session to go")


def test_a_broker_without_room_for_a_session_gets_full_requests(relayed, follow):
    cluster, relay = relayed(max_incremental_fetch_session_cache_slots=0)
    cluster.create("t", partitions=3)
    consumed = follow(cluster, "t")
    for count, value in enumerate("abcd", 1):
        write(cluster, value, count % 3)
        wait_for(lambda count=count: len(consumed()) >= count, "the record")

    assert consumed() == list("abcd")
    assert {(one["session_epoch"], partitions_in(one)) for one in relay.requests("fetch")} == {(0, 3)}


def test_each_record_comes_once_while_leaders_move_die_and_hang(cluster, follow):
    cluster.create("t", partitions=6)
    consumed = follow(cluster, "t")
    written = []

    def write_to_all(name):
        for partition in range(6):
            written.append(f"{name}{partition}")
            write(cluster, written[-1], partition)
        wait_for(lambda: set(consumed()) >= set(written), "the records")

    write_to_all("first")
    node = cluster.nodes[1]
    for name, fault in ("stopped", node.stop), ("killed", node.kill), ("hung", lambda: node.signal(signal.SIGSTOP)):
        fault()
        others = ",".join(other.address for other in cluster.nodes.values() if other is not node)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(type(cluster), "bootstrap", others)
            wait_for(lambda: all(row["leader"] > 1 for row in cluster.ask("topic", "describe", "t")), "other leaders")
            write_to_all(name)

        if name == "hung":
            node.signal(signal.SIGCONT)
        else:
            node.start()
        cluster.wait_ready()
        cluster.wait_in_sync("t")
        cluster.cairn("topic", "elect-leaders", "t")
        write_to_all("back-from-" + name)
    assert sorted(consumed()) == sorted(written)
