"""The operator drill's checks of the balancer, and the configs with which it does not have to wait 15 minutes."""
import contextlib
import shutil

from operator_client import admin_session, metadata
from operator_cluster import expect
from operator_history import require

THRESHOLD_S = 5
HURRIED = {"balancer.heal.broker.failure.threshold.ms": THRESHOLD_S * 1000}
CRAWLING = {"balancer.throttle.bytes.per.second": 1024}  # Moves then last long enough to meet a kill.


def full_disks(run):
    """The nodes share one disk, so a limit below its use leaves no room for any move."""
    disk = shutil.disk_usage(run.site.directory)
    return {"balancer.disk.max.load": "%.6f" % ((1 - disk.free / disk.total) / 2)}


@contextlib.contextmanager
def configured(run, configs):
    run.cairn("config set %s --all-brokers" % " ".join("%s=%s" % item for item in configs.items()))
    yield
    run.cairn("config unset %s --all-brokers" % " ".join(configs))


def status(cluster):
    node = next(node for node in cluster.nodes if node.process)
    with admin_session(node) as session:
        response = session.call("describe_balancer", 0)
    expect(not response["error_code"], "DescribeBalancer fails: %s" % response["error_message"])
    expect(response["is_current"], "the balancer has no recent plan")
    return response


def placement(cluster):
    """The replicas of each partition, with those that a move is adding."""
    node = next(node for node in cluster.nodes if node.process)
    return {name: one["replica_nodes"] for name, one in metadata(node)[1].items()}


def check_unmoved(cluster, before, why):
    moved = {name: (before[name], replicas) for name, replicas in placement(cluster).items() if before.get(name, replicas) != replicas}
    require(not moved, "replicas have moved although %s: %s" % (why, moved))


def check_moved(cluster, before):
    expect(placement(cluster) != before, "the balancer moves nothing")


def check_stalled(cluster, before, cause):
    """Until a repair is reported as stalled for this cause, and also then, nothing may move."""
    check_unmoved(cluster, before, "the balancer has to stall with " + cause)
    stalls = status(cluster)["stalls"]
    expect(any((one["reason"], one["cause"]) == ("repair", cause) for one in stalls), "no repair stalls with %s: %s" % (cause, stalls))


def check_idle(cluster):
    """The moves have stopped, none is waiting, and the controller has forgotten the brokers that were removed."""
    found = status(cluster)
    has_work = found["running_count"] or found["waiting_count"] or found["stalls"] or found["replications"]
    expect(found["state"] == "idle" and not has_work, "the balancer is not idle: %s" % found)

    brokers = {one["broker_id"]: one for one in found["brokers"]}
    expect(set(brokers) == {node.id for node in cluster.nodes}, "the brokers %s are registered" % sorted(brokers))
    for one in brokers.values():
        expect(one["replica_count"] and not one["is_removing"] and not one["is_in_maintenance"], "a broker is not in use: %s" % one)


def check_refused(cluster, line, reason):
    """The command may not succeed even once, and has to give the reason in the end."""
    done = cluster.run(line)
    require(done.returncode == 1, "`cairn %s` exits with %d: %s" % (line, done.returncode, done.stdout + done.stderr))
    expect(reason in done.stderr, "`cairn %s` does not name %s: %s" % (line, reason, done.stderr))


def check_leads_nothing(cluster, node):
    led = [name for name, one in metadata(cluster.nodes[0])[1].items() if one["leader_id"] == node.id]
    expect(not led, "%s is in maintenance, but leads %s" % (node, led))


def controller(cluster):
    active_id = status(cluster)["controller_id"]
    found = [node for node in cluster.nodes if node.id == active_id]
    expect(found, "node %d is the controller" % active_id)
    return found[0]
