"""Tasks of a streams group stay with their state: they change their role in place, and return to the disk that has it."""
import pytest
from support.cluster import Cluster, wait_for
from support.streams_groups import INVALID_REQUEST, NO_TASKS, SETTINGS, Group

TOPOLOGY = {"subtopologies": [{"subtopology_id": "0", "source_topics": ["in"], "state_changelog_topics": [{"name": "log"}]}]}


@pytest.fixture(scope="module")
def cluster():
    cluster = Cluster(1, **SETTINGS, group_streams_num_standby_replicas=1).start()
    cluster.create("in", partitions=2)
    cluster.create("log", partitions=2)
    yield cluster
    cluster.end(False)


def tasks(partitions, subtopology="0"):
    return [{"subtopology_id": subtopology, "partitions": partitions}] if partitions else []


class Instance:
    """A process with one member, which does at once what it is told."""

    def __init__(self, group, name, on_disk=()):
        self.group, self.name, self.epoch, self.has = group, name, 0, ([], [])
        self.beat(topology=TOPOLOGY, rebalance_timeout_ms=60000, process_id=name,
                  task_offsets=[{"subtopology_id": "0", "partition": partition, "offset": 7} for partition in on_disk])

    def beat(self, **fields):
        """Returns its active and its standby tasks afterwards."""
        answer = self.group.beat(self.name, self.epoch, active_tasks=tasks(self.has[0]), standby_tasks=tasks(self.has[1]),
                                 warmup_tasks=[], **fields)
        assert answer["error_code"] == 0, answer
        self.epoch = answer["member_epoch"]
        if answer["active_tasks"] is not None:
            self.has = tuple([one for part in answer[role] for one in part["partitions"]] for role in ("active_tasks", "standby_tasks"))
        return self.has


def settle(*instances):
    for _ in range(3):
        for instance in instances:
            instance.beat()


def test_an_active_task_becomes_a_standby_in_one_assignment(cluster):
    group = Group(cluster, "demoted")
    first, second = Instance(group, "a"), Instance(group, "b")
    assert first.has == ([0, 1], [])

    assert first.beat() == ([0], [1])
    assert second.beat() == ([], [0]), "the first has not confirmed that the task has stopped"
    first.beat()
    assert second.beat() == ([1], [0])


def test_a_standby_becomes_active_in_one_assignment(cluster):
    group = Group(cluster, "promoted")
    first, second = Instance(group, "a"), Instance(group, "b")
    settle(first, second)
    assert second.has == ([1], [0])

    assert group.beat("a", -1)["error_code"] == 0
    assert second.beat() == ([0, 1], [])


@pytest.mark.parametrize("disks", [([0], [1]), ([1], [0])])
def test_tasks_go_to_the_members_that_report_their_state(cluster, disks):
    group = Group(cluster, "restarted-%d" % disks[0][0])
    cluster.cairn("kafka-configs", "--alter", "--group", group.name, "--add-config", "streams.initial.rebalance.delay.ms=2000")
    both = [Instance(group, name, on_disk) for name, on_disk in zip("ab", disks, strict=True)]

    wait_for(lambda: all([instance.beat()[0] for instance in both]), "tasks for both")
    assert tuple(instance.has[0] for instance in both) == disks


@pytest.mark.parametrize("role", NO_TASKS)
@pytest.mark.parametrize("reported", [tasks([2]), tasks([-1]), tasks([0], "other")])
def test_a_task_that_does_not_exist_cannot_be_reported(cluster, role, reported):
    group = Group(cluster, "invalid")
    member = Instance(group, "a")
    assert group.beat("a", member.epoch, **{**NO_TASKS, role: reported})["error_code"] == INVALID_REQUEST
