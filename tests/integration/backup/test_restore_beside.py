"""A restored node whose file still names the voters of the original, which is running."""
import pytest
from support.backup_tools import backup_settings, produce, wait_for_backup
from support.cluster import CONTROLLER_PORT, GUARD_S, PATIENT, Cluster, wait_for
from support.restoring import restore


def voters_of(cluster):
    return ",".join(f"{node.id}@{node.host}:{CONTROLLER_PORT}" for node in cluster.nodes.values())


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    cluster = Cluster(3, num_io_threads=3, **PATIENT, **backup_settings(tmp_path_factory.mktemp("store"), 1000)).start()
    cluster.create("t")
    produce(cluster, "t", [("k", "v")])
    wait_for_backup(cluster)
    yield cluster
    cluster.end(False)


def state_of(cluster):
    return [(row["node"], row["role"], row["epoch"], row["address"]) for row in cluster.quorum()], cluster.ask("cluster", "describe"), cluster.partition("t")


@pytest.mark.parametrize("roles", ["broker", "controller", "broker,controller"])
@pytest.mark.parametrize("key", ["controller.quorum.voters", "controller.quorum.bootstrap.servers"])
def test_it_disturbs_nothing_and_names_the_config(original, clusters, roles, key):
    copy = clusters(3, start=False)
    copy.settings.update(original.settings)
    node = copy.nodes[original.controller().id % 3 + 1]
    others = [other for other in copy.nodes.values() if other is not node]

    own = {"broker": f"PLAINTEXT://{node.address}", "controller": f"CONTROLLER://{node.host}:{CONTROLLER_PORT}"}
    copy.settings.update({"process.roles": roles, "listeners": ",".join(own[role] for role in roles.split(","))})
    voters = ",".join(f"{voter.id}@{voter.host}:{CONTROLLER_PORT}" for voter in (others if roles == "broker" else copy.nodes.values()))
    brokers = ["--brokers", ",".join(str(other.id) for other in others)] if roles == "controller" else []
    restore(node, "--override", f"controller.quorum.voters={voters}", *brokers)

    before = state_of(original)
    command = node.configure()
    with open(command[-1]) as file:
        lines = [line for line in file if not line.startswith("controller.quorum.voters")]
    value = voters_of(original) if key.endswith("voters") else ",".join(entry[2:] for entry in voters_of(original).split(","))
    with open(command[-1], "w") as file:
        file.writelines([*lines, f"{key}={value}\n"])

    node.launch(command)
    assert node.process.wait(GUARD_S) != 0
    node.process = None
    assert f"restored separately from the cluster that {key} names" in node.log()
    assert state_of(original) == before
    wait_for(lambda: any("rejected a node that was restored" in other.log() for other in original.nodes.values()), "a warning")
