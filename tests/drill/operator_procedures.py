"""The manual's procedures, as the operator drill follows them. Each names its section: change both together."""
import copy
import json
import subprocess
import time

import operator_balancer as balancer
import operator_checks as checks
from operator_client import EARLIEST, EARLIEST_LOCAL, LATEST, LATEST_TIERED, offset_of
from operator_cluster import CLIENT_PORT, expect, write_properties
from operator_history import ARCHIVE, PARTITIONS, TOPICS, require
from operator_load import now_ms
from operator_mistakes import MISTAKES
from operator_run import says
from support.cluster import CAIRN

TIERED = [partition for partition in PARTITIONS if partition[0] == ARCHIVE]


def wait_ready(run):
    run.cairn("ready --wait 60 --brokers %d" % len(run.cluster.nodes))


def offsets(run, partitions, which):
    return {partition: run.wait(offset_of, run.cluster, partition, which) for partition in partitions}


def check_reached(cluster, which, goals):
    for partition, goal in goals.items():
        offset = offset_of(cluster, partition, which)
        expect(offset >= goal, "ListOffsets %d of %s-%d is %d, below %d" % (which, *partition, offset, goal))


# ---- nodes ----

def roll(run):
    """upgrading.md, and operations.md, "Restart a node"."""
    before = run.wait_settled()
    for node in run.random.sample(run.cluster.nodes, len(run.cluster.nodes)):
        in_maintenance = run.is_upgraded() and run.random.random() < 0.5
        if in_maintenance:
            run.cairn("broker maintenance %d" % node.id)
        run.stop(node)
        node.binary = CAIRN
        run.start(node)
        wait_ready(run)
        if in_maintenance:
            run.cairn("broker maintenance %d --end" % node.id)

        if run.is_upgraded():
            run.wait_healthy()
        else:
            run.wait_in_sync(run.cluster)
            run.wait_commits()
        run.wait(balancer.check_unmoved, run.cluster, before, "the nodes were only restarted")


def maintain(run):
    """operations.md, "Restart a node": a rolling restart, and then one node stays down beyond the repair's threshold."""
    cluster, before = run.cluster, run.wait_settled()
    roll(run)

    node = run.random.choice(cluster.nodes)
    sharing = {one for replicas in before.values() if node.id in replicas for one in replicas} - {node.id}
    run.kill_chance = 0  # The kill of another node would be a reason for a repair.
    with balancer.configured(run, balancer.HURRIED):
        run.cairn("broker maintenance %d --for 10m" % node.id)
        run.wait(balancer.check_leads_nothing, cluster, node)
        voters, second = {one.id for one in cluster.voters}, min(sharing)
        keeps_quorum = 2 * len(voters - {node.id, second}) > len(voters)
        reason = "min.insync.replicas" if keeps_quorum else "would cost the metadata quorum"
        run.wait(balancer.check_refused, cluster, "broker maintenance %d" % second, reason)

        run.random.choice((run.stop, run.kill))(node)
        run.wait(balancer.check_stalled, cluster, before, "maintenance")
        end = time.monotonic() + 2 * balancer.THRESHOLD_S
        while time.monotonic() < end:
            run.wait_commits()
            run.wait(balancer.check_stalled, cluster, before, "maintenance")

        run.start(node)
        run.wait_in_sync(cluster)
        run.cairn("broker maintenance %d --end" % node.id)
        run.wait_settled()
        run.wait(balancer.check_unmoved, cluster, before, "%s was in maintenance" % node)
    run.allow_kills()


def list_voters_in_configs(run):
    run.wait_in_sync(run.cluster)
    for node in run.cluster.nodes:
        node.configure(run.cluster.quorum_servers())
    roll(run)


def check_observer(cluster, node):
    expect((node.id, "observer") in checks.roles(cluster), "%s is not an observer" % node)


def add_voter(run, node):
    run.wait(check_observer, run.cluster, node)
    run.cairn("quorum add " + node.voter, done=lambda _: {(node.id, "voter"), (node.id, "leader")} & checks.roles(run.cluster))


def rebalance(run):
    """operations.md, "Rebalancing"."""
    with balancer.configured(run, {"balancer.enable": "false"}):
        run.cairn("rebalance --cancel")  # The balancer may have begun.
        run.cairn("rebalance")
        run.cairn("rebalance --execute --throttle 50000000")
        run.wait_in_sync(run.cluster)
        run.cairn("rebalance --cancel")  # An interrupted rebalance leaves its throttles.


def add(run):
    """operations.md, "Add a node"."""
    cluster = run.cluster
    node = cluster.add(CAIRN, run.random)
    node.configure(cluster.quorum_servers())
    run.start(node)
    wait_ready(run)
    run.wait_in_sync(cluster)

    if run.random.random() < 0.3:
        rebalance(run)
    with balancer.configured(run, balancer.HURRIED):
        run.wait_settled()

    if run.random.random() < 0.7:
        add_voter(run, node)
        cluster.voters.append(node)
        list_voters_in_configs(run)


def choose_spare(run):
    """A node without which three voters remain."""
    cluster = run.cluster
    return run.random.choice([one for one in cluster.nodes if len(cluster.voters) > 3 or one not in cluster.voters])


def kill_for_good(run, node):
    node.registered = False
    run.kill(node)
    run.cluster.nodes.remove(node)
    run.wait(checks.check_doctor_reports, run.cluster, "%s is lost" % node, "broker %d is down" % node.id)


def check_drained(cluster, node):
    left = [name for name, replicas in balancer.placement(cluster).items() if node.id in replicas]
    expect(not left, "%s still has replicas of %s" % (node, left))


def retire(run, node):
    """The commands of "Remove a node" and of "A lost broker"."""
    cluster, is_voter = run.cluster, node in run.cluster.voters
    node.registered = False
    if is_voter:
        run.cairn("quorum remove %d" % node.id, done=says("is not a voter"))
        cluster.voters.remove(node)
    run.cairn("broker remove %d" % node.id)

    if node.process:
        run.stop(node)
        cluster.nodes.remove(node)
    run.wait(check_drained, cluster, node)
    if is_voter:
        list_voters_in_configs(run)


def remove(run):
    """operations.md, "Remove a node", for one that runs or one that is lost."""
    cluster, before, node = run.cluster, run.wait_settled(), choose_spare(run)
    with balancer.configured(run, balancer.full_disks(run)):
        run.wait_in_sync(cluster)
        run.wait(balancer.check_refused, cluster, "broker remove %d" % node.id, "disk")
        run.wait(balancer.check_unmoved, cluster, before, "all disks are above the limit")

    if run.random.random() < 0.3:
        kill_for_good(run, node)
    retire(run, node)


def lose(run):
    """recovery.md, "A lost broker". The repair first waits for disk space, and then loses its controller."""
    cluster, before, node = run.cluster, run.wait_settled(), choose_spare(run)
    with balancer.configured(run, balancer.CRAWLING):
        with balancer.configured(run, balancer.full_disks(run)):
            run.cairn("config set %s=%s --all-brokers" % next(iter(balancer.HURRIED.items())))
            kill_for_good(run, node)
            run.wait(balancer.check_stalled, cluster, before, "no_disk_space")

        run.wait(balancer.check_moved, cluster, before)
        run.crash(run.wait(balancer.controller, cluster))

    run.wait(check_drained, cluster, node)
    run.wait_in_sync(cluster)
    run.cairn("config unset %s --all-brokers" % " ".join(balancer.HURRIED))
    retire(run, node)


def replicate(run):
    """operations.md, "Change a replication factor": to another one, and back."""
    cluster, topic = run.cluster, run.random.choice(TOPICS)
    for factor in 4 if len(cluster.nodes) > 3 else 2, 3:
        run.cairn("topic set-replication %s %d" % (topic, factor))
        cluster.factors[topic] = factor
        run.wait_settled()
        run.check_records()


def replace(run):
    """recovery.md, "Replace a node"."""
    node = run.random.choice(run.cluster.nodes)
    run.random.choice((run.stop, run.kill))(node)
    run.note("erase %s" % node)
    node.erase()
    node.registered = False
    run.start(node)

    if node in run.cluster.voters:
        run.wait(check_observer, run.cluster, node)
        run.wait(checks.check_doctor_reports, run.cluster, "%s has lost its vote" % node, "controller %d has a new directory" % node.id)
        run.cairn("quorum remove %d" % node.id, done=says("is not a voter"))
        add_voter(run, node)
    wait_ready(run)


# ---- passwords ----

def password(run):
    """security.md, "SASL". The user has a credential for each of the two mechanisms."""
    run.old_passwords.append(run.password)
    run.password = "%x" % run.random.getrandbits(64)
    run.cairn("user add app", text=run.password)
    run.load.kill()
    run.start_load()


# ---- backups ----

def backup(run):
    """operations.md, "Backup and restore". The restore takes back later records and a later password."""
    nodes = run.cluster.nodes
    run.stop(*nodes)
    history, saved_password = copy.deepcopy(run.load.update()), run.password
    run.note("back up all nodes")
    for node in nodes:
        subprocess.run(["tar", "-czf", node.directory / "backup.tar.gz", "-C", node.data, "."], check=True)
    run.start(*nodes)
    password(run)
    run.check()

    run.stop(*nodes)
    run.load.kill()
    run.note("restore all nodes")
    for node in nodes:
        node.erase()
        subprocess.run(["tar", "-xzf", node.directory / "backup.tar.gz", "-C", node.data, "--no-overwrite-dir"], check=True)
    run.load.history = history
    run.old_passwords[-1], run.password = run.password, saved_password
    run.start(*nodes)
    run.start_load()


def restore_command(node, *options):
    """A store may have several generations. The one with the newest checkpoint is that of the present cluster."""
    newest = max(node.cluster.store.glob("*/*/checkpoints/*"), key=lambda path: path.stat().st_mtime)
    if any(one not in node.cluster.voters for one in node.cluster.nodes):
        options = ("--brokers", ",".join(str(one.id) for one in node.cluster.nodes), *options)
    return [CAIRN, "restore", node.config, "--from", newest.parent.parent.name, "-o", "json",
            "--override", "controller.quorum.voters=" + node.cluster.voter_list(), *options]


def cut_of(output):
    report = json.loads(output)
    report = report[0] if isinstance(report, list) else report
    return report["cut_ms"]


def restore(run):
    """restore.md: all disks are lost, and the cluster is rebuilt from the remote store."""
    nodes, begin_ms = run.cluster.nodes, now_ms()

    def is_covered():
        status, output = run.execute(restore_command(nodes[0], "--dry-run"))
        expect(status == 0 and cut_of(output) > begin_ms, "the cut has not passed %d: %s" % (begin_ms, output))

    run.wait(is_covered)
    run.kill(*nodes)
    run.load.kill()

    cuts = set()
    for node in run.random.sample(nodes, len(nodes)):
        run.note("erase %s, and run cairn restore" % node)
        node.erase()
        status, output = run.execute(restore_command(node), kills=True)
        if status < 0:
            status, output = run.execute(restore_command(node))
            if status and "not empty" in output:  # It was killed after it had finished, or the node will not start.
                continue
        require(status == 0, "cairn restore fails on %s: %s" % (node, output))
        cuts.add(cut_of(output))

    require(len(cuts) == 1 and min(cuts) > begin_ms, "the cuts are %s, but a dry run had passed %d" % (cuts, begin_ms))
    run.load.history.restore_from_store(min(cuts))
    run.start(*nodes)
    run.start_load()


# ---- tiered storage ----

def tier_on(run):
    """tiered-storage.md. It ends when each partition has records that only the store has."""
    starts, ends = offsets(run, TIERED, EARLIEST), offsets(run, TIERED, LATEST)
    run.cairn("config set remote.storage.enable=true local.retention.ms=2000 --topic " + ARCHIVE)
    run.crash(run.random.choice(run.cluster.nodes))
    run.wait(check_reached, run.cluster, LATEST_TIERED, ends)
    run.wait(check_reached, run.cluster, EARLIEST_LOCAL, {partition: start + 1 for partition, start in starts.items()})


def tier_off(run):
    """tiered-storage.md, "Configs". Local retention ends first, so that the disks show which records have to stay."""
    run.cairn("config set local.retention.ms=-2 --topic " + ARCHIVE)
    run.check()
    for partition in TIERED:
        replicas = [list(node.data.glob("%s-%d/*.log" % partition)) for node in run.cluster.nodes]
        start = max(min(int(path.stem) for path in segments) for segments in replicas if segments)
        run.load.history.start_max[partition] = max(start, run.load.history.start_max.get(partition, 0))

    run.cairn("config set remote.storage.enable=false remote.log.delete.on.disable=true --topic " + ARCHIVE)


# ---- mirrors ----

def check_verified(target):
    done = target.run("mirror verify old -o json")
    require('"different"' not in done.stdout, "the mirror differs from its source: " + done.stdout + done.stderr)
    expect(done.returncode == 0, "cairn mirror verify fails: " + done.stdout + done.stderr)


def start_mirror(run):
    """mirroring.md. Returns the new cluster, and the last transaction that it certainly has."""
    target = run.new_cluster(CAIRN)
    run.cairn("user add mirror", text="mirror")
    for rights in "read describe-configs --topic *", "describe --group *", "describe alter --cluster":
        run.cairn("acl add mirror " + rights)
    config = target.directory / "source.properties"
    write_properties(config, run.cluster.client_config("mirror", "mirror"))

    run.allow_kills()
    run.cairn("mirror create old --source %s --source-config %s --topics shop-.*" % (run.cluster.bootstrap(CLIENT_PORT), config),
              target, done=says("already exists"))
    run.crash(run.random.choice(run.cluster.nodes + target.nodes))

    copied = run.load.update().last_committed()
    run.wait_commits()  # The markers of that transaction come before the records of the next one.
    run.wait(check_reached, target, LATEST, offsets(run, PARTITIONS, LATEST))
    run.wait(check_verified, target)
    return target, copied


def move_to(run, target):
    run.cairn("mirror delete old", target, done=says("no mirror of this name"))
    run.cluster = target
    run.start_load()

    # The copied ACLs also have to protect a topic that the source never had.
    topic = "shop-" + target.name
    run.cairn("topic create %s --partitions 3" % topic, done=says("already exists"))
    target.partitions += [(topic, index) for index in range(3)]


def promote(run):
    """mirroring.md, "Promoting": a planned move, which loses nothing."""
    target, _ = start_mirror(run)
    if run.random.random() < 0.5:
        run.load.stop()
        run.cairn("mirror promote old", target)
    else:
        run.cairn("mirror promote old --deny-writes", target)
        run.load.kill()

    run.wait(check_verified, target)
    run.kill(*run.cluster.nodes)
    move_to(run, target)


def fail_over(run):
    """mirroring.md, "Disaster recovery"."""
    target, copied = start_mirror(run)
    run.kill(*run.cluster.nodes)
    run.load.kill()
    run.load.history.fail_over(copied)

    run.cairn("mirror promote old --force", target)
    move_to(run, target)


PROCEDURES = {one.__name__: one for one in (roll, maintain, add, remove, lose, replicate, replace, password, backup, restore,
                                            tier_on, tier_off, promote, fail_over, *MISTAKES)}
