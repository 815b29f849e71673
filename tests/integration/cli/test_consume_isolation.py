"""`cairn consume --isolation`: aborted and open transactions, alone, in a group and in a search."""
import subprocess
import uuid

import confluent_kafka
import pytest

from support.cluster import CAIRN, GUARD_S, Cluster, wait_for

COMMITTED = ("--isolation", "read_committed")


@pytest.fixture(scope="module")
def shared():
    cluster = Cluster(1).start()
    yield cluster
    cluster.end(False)


class History:
    """Offsets: 0 x-aborted, 2 x-committed, 4 x-open, 5 x-plain, 6 y-open. The markers are at 1 and 3."""

    def __init__(self, cluster):
        self.cluster, self.topic = cluster, uuid.uuid4().hex
        cluster.create(self.topic)
        self.producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": self.topic,
                                                  "transaction.timeout.ms": 600000})
        self.producer.init_transactions(GUARD_S)

        self.producer.begin_transaction()
        self.write("x-aborted")
        self.producer.abort_transaction(GUARD_S)
        self.producer.begin_transaction()
        self.write("x-committed")
        self.producer.commit_transaction(GUARD_S)
        self.producer.begin_transaction()
        self.write("x-open")
        cluster.cairn("produce", self.topic, text="x-plain\n")
        self.write("y-open")

    def write(self, value):
        self.producer.produce(self.topic, value)
        assert self.producer.flush(GUARD_S) == 0

    def end(self, commit):
        (self.producer.commit_transaction if commit else self.producer.abort_transaction)(GUARD_S)
        wait_for(lambda: "x-plain" in self.read(*COMMITTED), "the marker")

    def read(self, *options):
        return self.cluster.cairn("consume", self.topic, "--until-end", *options).split()


@pytest.fixture(scope="module")
def undecided(shared):
    return History(shared)


def test_by_default_it_ends_before_an_open_transaction_and_says_so(undecided):
    done = undecided.cluster.run("consume", undecided.topic, "--until-end")
    assert (done.returncode, done.stdout) == (0, "x-committed\n")
    assert "an open transaction holds back the records from offset 4 on" in done.stderr


def test_read_uncommitted_shows_everything(undecided):
    everything = ["x-aborted", "x-committed", "x-open", "x-plain", "y-open"]
    assert undecided.read("--isolation", "read_uncommitted") == everything
    assert undecided.read("--contains", "x-", "--isolation", "read_uncommitted") == everything[:4]
    said = undecided.cluster.cairn("consume", undecided.topic, "--isolation", "committed", status=2)
    assert "read_committed or read_uncommitted" in said


def test_the_last_records_are_counted_from_the_last_stable_offset(undecided):
    assert undecided.read("--from", "-2", *COMMITTED) == ["x-committed"]


@pytest.mark.parametrize("commit", [True, False])
def test_a_search_and_a_group_go_on_when_the_transaction_ends(shared, commit):
    history = History(shared)
    group, search = ("--group", history.topic, *COMMITTED), ("--contains", "x-", *COMMITTED)
    assert history.read(*search) == history.read(*group) == ["x-committed"]
    assert shared.ask("group", "describe", history.topic)[0]["committed"] == 4

    history.end(commit)
    assert history.read(*search) == (["x-committed", "x-open", "x-plain"] if commit else ["x-committed", "x-plain"])
    assert history.read(*group) == (["x-open", "x-plain", "y-open"] if commit else ["x-plain"])
    assert shared.run("consume", history.topic, "--until-end", *group).stderr == ""


@pytest.mark.parametrize(("start", "first"), [("latest", "x-open"), ("5", "x-plain")])
def test_a_start_inside_an_open_transaction_waits_for_it(shared, start, first):
    history = History(shared)
    with subprocess.Popen([CAIRN, "consume", history.topic, "--from", start, "--count", "1", "--group", history.topic, *COMMITTED,
                           "--bootstrap-server", shared.bootstrap], stdout=subprocess.PIPE, text=True) as consumer:
        try:
            wait_for(lambda: '"committed":%d' % (4 if start == "latest" else 5) in
                     shared.run("group", "describe", history.topic, "-o", "json").stdout, "the consumer's position")
            history.end(commit=True)
            assert consumer.communicate(timeout=GUARD_S)[0] == first + "\n"
        finally:
            consumer.kill()
