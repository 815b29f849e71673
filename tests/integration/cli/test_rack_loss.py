"""What the loss of a rack would cost, in `cairn cluster racks`, `doctor` and the HTTP API; and the bytes between racks."""
import json
import shlex
from collections.abc import Callable, Sequence
from typing import Any

from support.clients import kcat
from support.cluster import CONTROLLER_PORT, GUARD_S, PATIENT, Cluster, wait_for
from support.metrics import read, total

Clusters = Callable[..., Cluster]
SENT = "cairn_rack_sent_bytes_total"
SELECTOR = "org.apache.kafka.common.replica.RackAwareReplicaSelector"


def start(clusters: Clusters, racks: Sequence[str], dedicated: int = 0, **settings: object) -> Cluster:
    """The first three nodes are the voters. The first `dedicated` ones are not brokers."""
    cluster = clusters(len(racks), start=False, **{"balancer_enable": "false", "admin_access": "full", **PATIENT, **settings})
    nodes = list(cluster.nodes.values())
    cluster.settings["controller.quorum.voters"] = ",".join(f"{node.id}@{node.host}:{CONTROLLER_PORT}" for node in nodes[:3])
    for node, rack in zip(nodes, racks, strict=True):
        own = {"broker_rack": rack} if rack else {}
        if node.id <= dedicated:
            own |= {"process_roles": "controller", "listeners": f"CONTROLLER://{node.host}:{CONTROLLER_PORT}"}
        elif node.id > 3:
            own |= {"process_roles": "broker", "listeners": f"PLAINTEXT://{node.address}"}
        node.start(**own)
    for node in nodes[dedicated:]:
        wait_for(node.answers, "a broker")
    cluster.cairn("ready", "--wait", GUARD_S, "--brokers", len(racks) - dedicated)
    return cluster


def report(cluster: Cluster) -> Any:
    return json.loads(cluster.nodes[len(cluster.nodes)].get("/v1/doctor"))


def expect_findings(cluster: Cluster, *texts: str) -> Any:
    wait_for(lambda: [row["finding"] for row in report(cluster)["findings"]] == list(texts), f"the findings {texts}")
    found = json.loads(cluster.run("doctor", "-o", "json").stdout)
    assert [row["finding"] for row in found] == list(texts)
    return found


def expect_racks(cluster: Cluster, *rows: tuple[object, ...]) -> None:
    """Rack, brokers, voters, would be offline, would be under min ISR, and whether the quorum survives."""
    def brief(found: Any) -> list[tuple[object, ...]]:
        return [(*list(row.values())[:3], *list(row.values())[5:]) for row in found]

    wait_for(lambda: brief(json.loads(cluster.nodes[len(cluster.nodes)].get("/v1/racks"))["racks"]) == list(rows), f"the racks {rows}")
    wait_for(lambda: brief(cluster.ask("cluster", "racks")) == list(rows), "the same from the command")


def test_replicas_that_share_a_rack_are_reported_and_cured(clusters: Clusters) -> None:
    cluster = start(clusters, "abca")
    cluster.place("single", "2", "min.insync.replicas=1")
    cluster.place("wide", "1:2:3:4")
    expect_findings(cluster)

    cluster.place("t", "1:4:2,2:3:4")
    finding, = expect_findings(cluster, "1 partition has two replicas in one rack and none in another, for example t-0")
    expect_racks(cluster, ("a", [1, 4], [1], 0, 1, True), ("b", [2], [2], 1, 0, True), ("c", [3], [3], 0, 0, True))

    cluster.cairn(*shlex.split(finding["cure"])[1:])
    expect_findings(cluster)
    assert [row["would_be_under_min_isr"] for row in cluster.ask("cluster", "racks")] == [0, 0, 0]


def test_a_stopped_broker_is_a_finding_about_racks_only_if_an_isr_is_left_in_one(clusters: Clusters) -> None:
    cluster = start(clusters, "abca")
    cluster.place("spread", "1:2:3")
    cluster.place("pair", "1:2", "min.insync.replicas=1")
    cluster.place("t", "1:4:3")
    assert cluster.nodes[2].stop() == 0
    expect_racks(cluster, ("a", [1, 4], [1], 1, 2, False), ("b", [2], [2], 0, 0, True), ("c", [3], [3], 0, 1, False))
    assert not [row for row in report(cluster)["findings"] if "rack" in row["finding"]]

    cluster.nodes[2].start(broker_rack="b")
    cluster.wait_in_sync("spread")
    assert cluster.nodes[3].stop() == 0
    texts = ["1 partition has two replicas in one rack and none in another, for example t-0",
             "1 partition has its whole ISR in one rack, for example t-0"]
    wait_for(lambda: [row["finding"] for row in report(cluster)["findings"] if "rack" in row["finding"]] == texts, "the findings")


def test_two_voters_in_one_rack_and_a_broker_without_one(clusters: Clusters) -> None:
    odd = "a \x1b[2J<b>"
    cluster = start(clusters, [odd, odd, "b", "c", ""])
    expect_racks(cluster, (odd, [1, 2], [1, 2], 0, 0, False), ("b", [3], [3], 0, 0, True), ("c", [4], [], 0, 0, True),
                 (None, [5], [], None, None, None))
    without, voters = json.loads(cluster.run("doctor", "-o", "json").stdout)
    assert without["finding"] == "broker 5 has no rack, but other brokers have one"
    assert voters["finding"].endswith("has 2 of the 3 voters")
    assert "\x1b" not in cluster.run("doctor").stdout + cluster.cairn("cluster", "racks")


def test_misspelled_racks(clusters: Clusters) -> None:
    cluster = start(clusters, "abcCa")
    expect_findings(cluster, "racks C and c differ only in case or white space")
    assert any(note.startswith("rack a has 2 brokers, and rack C has 1.") for note in report(cluster)["notes"])


def test_with_two_racks_it_is_a_note(clusters: Clusters) -> None:
    cluster = start(clusters, "aab")
    cluster.create("t")
    expect_findings(cluster)
    assert "rack a has 2 of the 3 voters, so its loss stops the metadata quorum" in report(cluster)["notes"]


def test_the_racks_of_dedicated_controllers(clusters: Clusters) -> None:
    cluster = start(clusters, ["a", "a", "", "b", "c"], dedicated=3)
    expect_racks(cluster, ("a", [], [1, 2], 0, 0, False), ("b", [4], [], 0, 0, True), ("c", [5], [], 0, 0, True),
                 (None, [], [3], None, None, None))
    expect_findings(cluster, "rack a has 2 of the 3 voters")
    assert any(line.startswith("the rack of controller 3") for line in report(cluster)["unchecked"])


def test_a_cluster_without_racks_hears_nothing_of_them(clusters: Clusters) -> None:
    cluster = start(clusters, ["", "", ""])
    cluster.create("t")
    cluster.cairn("produce", "t", text="x\n")
    expect_findings(cluster)
    expect_racks(cluster, (None, [1, 2, 3], [1, 2, 3], None, None, None))
    assert "rack" not in json.dumps(report(cluster))
    assert SENT not in read(cluster)


def test_the_bytes_between_racks(clusters: Clusters) -> None:
    cluster = start(clusters, "abc", num_io_threads=4, replica_selector_class=SELECTOR)
    cluster.create("t", partitions=9)
    size, count = 10000, 300
    kcat(cluster, "-P", "-t", "t", "-K:", text="".join(f"{key}:{'x' * size}\n" for key in range(count)))

    def expect(copies: int, **labels: str) -> None:
        wait_for(lambda: total(read(cluster), SENT, **labels) >= copies * size * count, f"the bytes of {labels}")
        assert total(read(cluster), SENT, **labels) <= 1.02 * copies * size * count

    expect(2, kind="replication")
    for rack in "abc":
        expect(0, kind="replication", from_rack=rack, to_rack=rack)
    expect(0, to_rack="unknown")

    kcat(cluster, "-C", "-t", "t", "-c", count, "-q", "-X", "client.rack=b")
    expect(1, kind="consumer", from_rack="b", to_rack="b")
    expect(1, kind="consumer")

    kcat(cluster, "-C", "-t", "t", "-c", count, "-q")
    kcat(cluster, "-C", "-t", "t", "-c", count, "-q", "-X", "client.rack=elsewhere")
    expect(2, kind="consumer", to_rack="unknown")
    expect(3, kind="consumer")
