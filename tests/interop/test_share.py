"""Share groups, with Kafka's own share consumer (java/ShareMember.java) and its commands."""
import collections

import pytest

import names
from support.clients import kcat
from support.cluster import wait_for
from transcript import TOOLS


@pytest.fixture(params=["stock", "ours"])
def command(request, jvm, cluster):
    """Runs one of Kafka's commands, as Java has it or as Cairn does, and yields what it printed."""
    def run(name, *words):
        words = ["--bootstrap-server", cluster.bootstrap, *words]
        return jvm.run(TOOLS[name], *words) if request.param == "stock" else names.Command(name, *words).wait()
    return run


def join(jvm, cluster, topic, group="g"):
    return jvm.start("ShareMember", cluster.bootstrap, group, topic)


def said(members, word):
    """What any of them has told of records: (partition, offset, ...)."""
    return [tuple(line.split()[1:]) for member in members for line in member.out[:member.out.rfind("\n") + 1].splitlines()
            if line.startswith(word + " ")]


def leave(members):
    for member in members:
        member.stop()
    for member in members:
        assert member.wait().endswith("left\n")


def begin_early(cluster, group="g"):
    cluster.cairn("config", "set", "share.auto.offset.reset=earliest", "--group", group)


def test_a_record_goes_as_its_member_says(jvm, cluster):
    cluster.create("t")
    begin_early(cluster)
    kcat(cluster, "-P", "-t", "t", text="good\nrelease\nreject\nlast\n")
    member = join(jvm, cluster, "t")
    member.wait_for(lambda: len(said([member], "ended")) == 6, "all deliveries")
    leave([member])
    deliveries = collections.Counter(record[2] for record in said([member], "read"))
    assert deliveries == {"good": 1, "release": 3, "reject": 1, "last": 1}
    assert not said([member], "failed")
    other = join(jvm, cluster, "t")  # It finds nothing of that.
    kcat(cluster, "-P", "-t", "t", text="new\n")
    other.wait_for(lambda: said([other], "ended"), "the new record")
    assert [record[2] for record in said([other], "read")] == ["new"]
    leave([other])


def test_nothing_is_lost_or_ended_twice_while_brokers_die(jvm, cluster):
    cluster.create("t", partitions=4)
    begin_early(cluster)
    members = [join(jvm, cluster, "t") for _ in range(6)]  # More than there are partitions.
    sent = 0

    def send(count):
        nonlocal sent
        kcat(cluster, "-P", "-t", "t", "-X", "enable.idempotence=true", text="".join("%d\n" % i for i in range(sent, sent + count)))
        sent += count

    def values(*words):
        told = [record for word in words for record in said(members, word)]  # First: more may come in meanwhile.
        names = {record[:2]: int(record[2]) for record in said(members, "read")}
        return [names[record[:2]] for record in told]

    def all_ended():
        """Whose broker dies before it answers never learns whether a record has ended, and does not ask again. The group knows."""
        return (len(set(values("ended", "failed"))) == sent and
                {place["lag"] for place in cluster.ask("group", "describe", "g")} == {0})

    for node in cluster.nodes.values():
        send(500)
        wait_for(lambda: len(set(values("ended"))) > sent - 500, "progress")
        node.kill()
        send(500)
        wait_for(all_ended, "all records without node %d" % node.id)
        node.start()
        cluster.wait_in_sync("t")
    # Who asks first gets all that is there, and goes behind the others then.
    wait_for(lambda: send(20) or all(said([member], "read") for member in members), "records for each member")
    wait_for(all_ended, "the rest")
    leave(members)
    twice = [value for value, count in collections.Counter(values("ended")).items() if count > 1]
    assert not twice, twice


def test_the_console_takes_turns(command, cluster):
    cluster.create("t", partitions=3)
    begin_early(cluster)
    kcat(cluster, "-P", "-t", "t", text="".join("%d\n" % i for i in range(300)))
    read = ["kafka-console-share-consumer", "--topic", "t", "--group", "g", "--max-messages"]
    assert len(command(*read, 50, "--release").split()) == 50
    first, rest = command(*read, 100), command(*read, 200)
    assert sorted(map(int, (first + rest).split())) == list(range(300))
    kcat(cluster, "-P", "-t", "t", text="bad\ngood\n")
    assert sorted(command(*read, 1, "--reject").split() + command(*read, 1).split()) == ["bad", "good"]


def rows(text, *columns):
    """A table's rows as texts, by the names over the columns."""
    lines = [line.split() for line in text.splitlines() if line.strip()]
    places = [lines[0].index(column) for column in columns]
    return sorted(" ".join(line[place] for place in places) for line in lines[1:])


def test_administrators_see_and_move_groups(jvm, command, cluster):
    def groups(*words):
        return command("kafka-share-groups", *words)

    def read(count):
        member = join(jvm, cluster, "t")
        member.wait_for(lambda: len(said([member], "ended")) == count, "%d records" % count)
        leave([member])

    cluster.create("t")
    begin_early(cluster)
    kcat(cluster, "-P", "-t", "t", text="".join("%d\n" % i for i in range(10)))
    read(10)
    kcat(cluster, "-P", "-t", "t", text="a\nb\nc\n")
    assert groups("--list").split() == ["g"]
    assert rows(groups("--describe", "--group", "g"), "GROUP", "TOPIC", "PARTITION", "START-OFFSET", "LAG") == ["g t 0 10 3"]
    assert rows(cluster.cairn("group", "describe", "g"), "GROUP", "COMMITTED", "END", "LAG") == ["g 10 13 3"]
    groups("--reset-offsets", "--group", "g", "--topic", "t", "--to-earliest", "--execute")
    read(13)
    cluster.cairn("group", "reset-offsets", "g", "--topic", "t", "--to", "11", "--execute")
    read(2)
    groups("--delete-offsets", "--group", "g", "--topic", "t")
    read(13)
    groups("--delete", "--group", "g")
    assert groups("--list").split() == []
    read(13)  # Another group of that name begins anew.
