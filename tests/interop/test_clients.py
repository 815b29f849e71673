"""Groups of every client: members join and leave in bursts while brokers die.

A member is a small program that takes SERVERS GROUP TOPIC, says "holds GENERATION PARTITION..." when that
changes (? where the client does not tell the generation) and "read PARTITION OFFSET VALUE" for each record, commits
what it has read, and leaves when it is asked to end.
"""
import pytest

from history import commits
from programs import MEMBERS
from support.clients import Writer
from support.cluster import wait_for

PARTITIONS = 6


class Team:
    """Members of one group, and what they have said."""

    def __init__(self, start_member):
        self.start_member = start_member
        self.all, self.here = [], []

    def join(self, count):
        for _ in range(count):
            member = self.start_member()
            self.all.append(member)
            self.here.append(member)

    def leave(self, count):
        going, self.here = self.here[:count], self.here[count:]
        for member in going:
            member.stop()
        for member in going:
            member.wait()
            assert member.out.endswith("left\n"), member.out[-3000:]

    def said(self, member, word):
        return [line.split()[1:] for line in member.out[:member.out.rfind("\n") + 1].splitlines() if line.startswith(word + " ")]

    def shares(self):
        held = [([["?"]] + self.said(member, "holds"))[-1][1:] for member in self.here]
        return all(held) and sorted(int(part) for parts in held for part in parts) == list(range(PARTITIONS))

    def read(self):
        return {(int(part), int(offset)) for member in self.all for part, offset, _ in self.said(member, "read")}

    def check_owners(self):
        """No partition has two owners in one generation."""
        owners = {}
        for number, member in enumerate(self.all):
            for generation, *parts in self.said(member, "holds"):
                for part in parts if generation != "?" else []:
                    assert owners.setdefault((generation, part), number) == number, (generation, part)


@pytest.fixture
def cluster(clusters):
    """Whoever cannot tell a dead coordinator that he leaves is missed as soon as in the older protocol."""
    return clusters(group_consumer_session_timeout_ms=6000, group_consumer_heartbeat_interval_ms=500)


@pytest.fixture
def team(begin, cluster, request):
    return Team(lambda: begin(MEMBERS[request.param], cluster.bootstrap, "g", "t"))


@pytest.mark.parametrize("team", MEMBERS, indirect=True)
def test_members_come_and_go_while_a_broker_dies(jvm, cluster, team):
    cluster.create("t", partitions=PARTITIONS)
    writer = Writer(cluster, "t")

    def write():
        for i in range(60):
            writer.write(b"x", partition=i % PARTITIONS)

    write()
    team.join(2)
    wait_for(team.shares, "two members to share")
    write()
    team.join(2)
    team.leave(1)
    write()
    wait_for(team.shares, "three members to share")
    victim = cluster.leader("__consumer_offsets", 3)  # hash("g") % 50: the group's coordinator.
    victim.kill()
    write()
    team.join(1)
    team.leave(2)
    wait_for(team.shares, "two members to share without a broker")
    write()
    victim.start()
    cluster.wait_in_sync("t")
    write()
    sent = {(part, offset) for part, offset, _ in writer.finish()}
    assert len(sent) == 360
    wait_for(lambda: team.read() == sent, "all records")
    team.leave(2)
    team.check_owners()
    history = commits(jvm, cluster)
    assert {part: offsets[-1] for part, offsets in history.items()} == dict.fromkeys(range(PARTITIONS), 60)
    assert all(offsets == sorted(offsets) for offsets in history.values()), "a committed offset went back"
