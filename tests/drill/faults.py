"""The faults. Each strikes while a load goes on, and yields what brings the cluster back to full strength.

Between the two the load has to go on: the others take over. A fault that leaves nobody to take over ends by itself.
"""
import contextlib
import glob
import itertools
import json
import os
import random
import re
import shutil
import signal
import subprocess
import tempfile
import time

from kafka.errors import RequestTimedOutError
from kafka.record import MemoryRecordsBuilder

import loads
import net
from support.bad_clock import SkewedCluster
from support.bad_disk import break_disk, failing_disks, mend_disk
from support.clients import coordinator_of, metric, produce
from support.cluster import CAIRN, GUARD_S, Cluster, wait_for

FAULTS = {}
# So long processes hang and links are cut: whoever is back sooner is waited for longer the next time.
LONG_S = 3
OTHER = os.environ.get("OTHER")  # A binary of another version.


class Fault:
    def __init__(self, strike, healing, aim_ms=None, load=loads.Records, cluster_class=Cluster, **settings):
        self.name, self.about = strike.__name__.replace("_", "-"), strike.__doc__
        self.strike, self.healing, self.aim_ms, self.load = strike, healing, aim_ms, load
        self.cluster_class, self.settings = cluster_class, settings

    def cluster(self):
        return self.cluster_class(**self.settings)


def fault(healing, **how):
    def enter(strike):
        made = Fault(strike, healing, **how)
        FAULTS[made.name] = made
        return strike
    return enter


def nothing():
    """It is over already."""


def some_node(cluster):
    return random.choice([node for node in cluster.nodes.values() if node is not cluster.spared])


@fault("by itself")
def calm(cluster, load):
    """nothing happens for a second: how much of the gaps is this machine's own"""
    time.sleep(1)
    return nothing


def sees_all_in_sync(node):
    done = subprocess.run([CAIRN, "topic", "describe", "-o", "json", "--bootstrap-server", node.address],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=GUARD_S * 2)
    rows = json.loads(done.stdout) if done.returncode == 0 else []
    return bool(rows) and all(len(row["isr"]) == len(row["replicas"]) and row["leader"] > 0 for row in rows)


def is_whole(cluster):
    """Every replica is in sync and every controller has its vote. All are asked: one that was cut off knows of no trouble."""
    quorum = cluster.quorum()  # Who lost its disk is there twice at first: as a voter that is gone, and as an observer.
    return (all(map(sees_all_in_sync, cluster.nodes.values()))
            and len(quorum) == len(cluster.nodes) and all(row["role"] != "observer" for row in quorum))


# ---- processes ----

@fault("node started again", aim_ms=100)
def stop(cluster, load):
    """a leader is asked to end (SIGTERM)"""
    node = cluster.leader(load.topic, random.randrange(loads.PARTITIONS))
    assert node.stop() == 0
    return node.start


@fault("nodes started again", aim_ms=100)
def roll(cluster, load):
    """every node is stopped and started, one after the other"""
    for node in cluster.nodes.values():
        assert node.stop() == 0
        node.start()
        cluster.wait_ready()
        cluster.wait_in_sync(load.topic)
    return nothing


@fault("all of this version again", aim_ms=100)
def versions(cluster, load):
    """the same, to the version that OTHER=BINARY names and back"""
    for binary in OTHER, CAIRN:
        for node in cluster.nodes.values():
            assert node.stop() == 0
            node.launch([binary, *node.configure()[1:]])
            cluster.wait_ready()
            cluster.wait_in_sync(load.topic)
    return nothing


@fault("node started again", aim_ms=200)
def kill(cluster, load):
    """kill -9 of a node"""
    node = some_node(cluster)
    node.kill()
    return node.start


@fault("node started again", aim_ms=300)
def kill_controller(cluster, load):
    """kill -9 of the node that leads the quorum"""
    node = cluster.controller()
    node.kill()
    return node.start


@fault("nodes started again", aim_ms=1000)
def kill_all(cluster, load):
    """kill -9 of all three nodes at once"""
    for node in cluster.nodes.values():
        node.process.kill()
    for node in cluster.nodes.values():
        node.process.wait()
    for node in cluster.nodes.values():
        node.start()
    return nothing


@fault("by itself")
def pause(cluster, load):
    """a node hangs for a second (SIGSTOP)"""
    node = some_node(cluster)
    node.signal(signal.SIGSTOP)
    time.sleep(1)
    node.signal(signal.SIGCONT)
    return nothing


@fault("by itself")
def blink(cluster, load):
    """for half a second: that is no reason for an election, or for anybody to fall out of sync"""
    with nobody_deposed(cluster):
        hang(some_node(cluster), 0.5)()
        time.sleep(1)  # For what comes of it.
    return nothing


@fault("by itself", broker_hang_timeout_ms=0)
def doze(cluster, load):
    """nor are 3 s of a node that does not lead the quorum, with broker.hang.timeout.ms=0: clients wait for it instead"""
    with nobody_deposed(cluster):
        long_pause(cluster, load)()
        time.sleep(1)
    return nothing


def hang(node, seconds=LONG_S):
    node.signal(signal.SIGSTOP)
    time.sleep(seconds)
    return lambda: node.signal(signal.SIGCONT)


@fault("woken up", aim_ms=1500)
def long_pause(cluster, load):
    """a node that does not lead the quorum hangs until others have taken over (SIGSTOP)"""
    controller = cluster.controller()
    return hang(random.choice([node for node in cluster.nodes.values() if node is not controller]))


@fault("woken up", aim_ms=1500)
def hang_controller(cluster, load):
    """the node that leads the quorum hangs; the others probe it and elect another within a second"""
    return hang(cluster.controller())


@fault("woken up")
def coma(cluster, load):
    """a node hangs for 15 s, longer than its session lasts"""
    return hang(some_node(cluster), 15)


@fault("woken up", load=loads.Inquisitive)
def astray(cluster, load):
    """others take over from a node that hangs; when it wakes, it tells clients without leader epochs who led before"""
    cluster.run("kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions")
    load.mark()
    hang(cluster.leader(load.topic, random.randrange(loads.PARTITIONS)), 2 * LONG_S)()
    return nothing


@fault("node started again", aim_ms=1000, load=loads.Group)
def kill_group(cluster, load):
    """kill -9 of a consumer group's coordinator; the gap is between commits of offsets"""
    node = coordinator_of(cluster, load.ID)
    node.kill()
    return node.start


@fault("node started again", aim_ms=1000, load=loads.Transactions)
def kill_txn(cluster, load):
    """kill -9 of a transaction's coordinator; the gap is between commits (librdkafka waits 500 ms before it asks)"""
    node = coordinator_of(cluster, load.ID, "__transaction_state")
    node.kill()
    return node.start


# ---- clocks ----

def strobe(cluster, node):
    """Not a whole hour: records from further in its future it would refuse (log.message.timestamp.after.max.ms)."""
    for seconds in [3540, -3540] * 5 + [random.choice([3540, -3540])] * 5:
        cluster.turn(node, seconds)
        time.sleep(0.2)
    return lambda: cluster.turn(node, 0)


@fault("clock set right", aim_ms=100, cluster_class=SkewedCluster)
def clock(cluster, load):
    """the clock of a node jumps an hour ahead and an hour behind, five times a second"""
    return strobe(cluster, some_node(cluster))


@fault("clock set right", load=loads.Transactions, cluster_class=SkewedCluster)
def clock_txn(cluster, load):
    """the same at a transaction's coordinator"""
    return strobe(cluster, coordinator_of(cluster, load.ID, "__transaction_state"))


# ---- links ----

@contextlib.contextmanager
def nobody_deposed(cluster):
    def offices():
        shrinks = [metric(node, "kafka_server_replicamanager_isrshrinks_total") for node in cluster.nodes.values()]
        return {row["epoch"] for row in cluster.ask("quorum", "describe") if row["role"] == "leader"}, shrinks

    before = offices()
    yield
    assert offices() == before, "a controller was elected, or a replica fell out of sync"


@fault("links mended", aim_ms=3000, cluster_class=net.FarCluster)
def cut(cluster, load):
    """the links between a node and the others are cut"""
    node = some_node(cluster)
    node.mute()
    node.deafen()
    time.sleep(LONG_S)
    return cluster.mend_links


@fault("links mended", aim_ms=3000, cluster_class=net.FarCluster)
def cut_out(cluster, load):
    """what a node says does not reach the others"""
    some_node(cluster).mute()
    time.sleep(LONG_S)
    return cluster.mend_links


@fault("links mended", aim_ms=3000, cluster_class=net.FarCluster)
def cut_in(cluster, load):
    """what the others say does not reach a node"""
    some_node(cluster).deafen()
    time.sleep(LONG_S)
    return cluster.mend_links


@fault("links mended", cluster_class=net.FarCluster)
def ring(cluster, load):
    """two nodes do not reach each other, and both reach the third"""
    cluster.part(*random.sample(list(cluster.nodes.values()), 2))
    time.sleep(LONG_S)
    return cluster.mend_links


SIEGES = itertools.cycle([net.FarNode.mute, net.FarNode.deafen,
                          lambda node: node.cluster.part(node, node.cluster.nodes[node.id % 3 + 1])])


@fault("links mended", cluster_class=net.FarCluster)
def siege(cluster, load):
    """those three in turn, at the leader of the quorum and for a minute: there are three elections at most"""
    def epoch():
        return wait_for(lambda: next((row["epoch"] for row in cluster.quorum() if row["role"] == "leader"), None), "a controller")

    def mend():
        cluster.mend_links()
        wait_for(lambda: is_whole(cluster), "the cluster to be whole again")
        assert epoch() - before <= 3, "%d elections" % (epoch() - before)

    before = epoch()
    next(SIEGES)(cluster.controller())
    time.sleep(60)
    return mend


@fault("links mended", cluster_class=net.FarCluster)
def loss(cluster, load):
    """of the packets between nodes 1, 10 or 30 in a hundred get lost"""
    cluster.lose(random.choice([0.01, 0.1, 0.3]))
    time.sleep(LONG_S)
    return cluster.mend_links


@fault("links mended", cluster_class=net.FarCluster)
def downpour(cluster, load):
    """always 30 of them"""
    cluster.lose(0.3)
    time.sleep(LONG_S)
    return cluster.mend_links


@fault("links mended", load=loads.Transactions, cluster_class=net.FarCluster)
def loss_txn(cluster, load):
    """30 in a hundred get lost until two more transactions are committed"""
    cluster.lose(0.3)
    time.sleep(LONG_S)
    return cluster.mend_links


@fault("links mended", cluster_class=net.FarCluster)
def drizzle(cluster, load):
    """for 10 s one in a hundred gets lost: that is no reason for an election, or for anybody to fall out of sync"""
    with nobody_deposed(cluster):
        cluster.lose(0.01)
        time.sleep(10)
    return cluster.mend_links


@fault("links mended", cluster_class=net.FarCluster)
def deadlines(cluster, load):
    """30 in a hundred get lost until three writes have timed out: each of them gives 0.5 s, and is answered within 1 s"""
    batch = MemoryRecordsBuilder(2, 0, 1 << 20)
    batch.append(int(time.time() * 1000), None, bytes(100000))
    batch.close()
    cluster.cairn("kafka-topics", "--create", "--if-not-exists", "--topic", "urgent")
    errors = []

    def write_to_all():
        for node in cluster.nodes.values():
            begin = time.monotonic()
            errors.append(produce(node, "urgent", bytes(batch.buffer()), 7, acks=-1, timeout_ms=500))
            took = time.monotonic() - begin
            assert took < 1, "node %d answered %d after %.1f s" % (node.id, errors[-1], took)
        return errors.count(RequestTimedOutError.errno) >= 3

    cluster.lose(0.3)
    wait_for(write_to_all, "writes to time out")
    cluster.mend_links()
    return nothing


@fault("links mended", cluster_class=net.FarCluster)
def storm(cluster, load):
    """for 10 s 30 in a hundred get lost, whether or not the load goes on meanwhile"""
    cluster.lose(0.3)
    time.sleep(10)
    cluster.mend_links()
    return nothing


@fault("line wide again", cluster_class=net.FarCluster)
def narrow(cluster, load):
    """the line from the others to a node has 1 Mbit a second"""
    node = some_node(cluster)
    node.narrow("1mbit")
    time.sleep(LONG_S)
    return node.narrow


@fault("links fast again", cluster_class=net.SlowCluster)
def slow(cluster, load):
    """what nodes say to each other takes 100 ms each way"""
    cluster.delay(100)
    time.sleep(1)
    return lambda: cluster.delay(0)


@fault("links fast again", cluster_class=net.SlowCluster)
def far(cluster, load):
    """for 10 s an answer takes 300 ms: that is no reason for an election, or for anybody to fall out of sync"""
    with nobody_deposed(cluster):
        cluster.delay(150)
        time.sleep(10)
    return lambda: cluster.delay(0)


# ---- disks ----

class FragileCluster(Cluster):
    """Metadata is on the first disk of each node, and the second one can fail."""

    def __init__(self, **settings):
        super().__init__(disks=2, **settings)
        self.environment = failing_disks(tempfile.mkdtemp(dir=self.directory))


@fault("room made", cluster_class=FragileCluster)
def full(cluster, load):
    """a disk has no room left"""
    disk = some_node(cluster).disks[1]
    break_disk(disk, "little")
    time.sleep(1.5)  # It is looked at once a second.
    return lambda: mend_disk(disk)


@fault("disk mended, node started again", cluster_class=FragileCluster, log_flush_interval_messages=1)
def sync(cluster, load):
    """a disk fails when it is synced"""
    node = some_node(cluster)
    break_disk(node.disks[1], "sync")

    def mend():
        node.stop()
        mend_disk(node.disks[1])
        node.start()
    return mend


@fault("disk answers again", aim_ms=3000, cluster_class=FragileCluster)
def stall(cluster, load):
    """no sync ends on the disk on which the leader of the quorum has the metadata, and there is something to decide"""
    disk = cluster.controller().disks[0]
    break_disk(disk, "hang")
    for _ in range(25):  # After 20 s it steps down.
        cluster.cairn("config", "set", "retention.ms=%d" % random.randrange(10 ** 9, 10 ** 10), "--topic", load.topic)
        time.sleep(1)
    return lambda: mend_disk(disk)


@fault("disk fast again", cluster_class=FragileCluster)
def tardy(cluster, load):
    """each sync takes 5 s on the disk on which a node has its metadata and records, and there is something to decide"""
    disk = some_node(cluster).disks[0]
    break_disk(disk, "tardy 5000")
    for _ in range(3):
        cluster.cairn("config", "set", "retention.ms=%d" % random.randrange(10 ** 9, 10 ** 10), "--topic", load.topic)
        time.sleep(2)
    return lambda: mend_disk(disk)


@fault("started with an empty disk", aim_ms=200, controller_quorum_auto_join_enable="true")
def wipe(cluster, load):
    """a node dies and its disk is lost, metadata and vote with it"""
    node = some_node(cluster)
    node.kill()
    shutil.rmtree(node.disks[0])
    return node.start


def damage(path):
    """What a crash of the machine can do to the last write: a part of it is missing, wrong, or something else."""
    size = os.path.getsize(path)
    with open(path, "r+b") as file:
        how = random.randrange(3)
        if how == 0:
            file.truncate(max(0, size - random.randrange(1, 100)))
        elif how == 1 and size > 100:
            file.seek(size - random.randrange(1, 100))
            byte = file.read(1)
            file.seek(-1, os.SEEK_CUR)
            file.write(bytes([byte[0] ^ 1 << random.randrange(8)]))
        else:
            file.seek(size)
            file.write(os.urandom(random.randrange(1, 200)))


@fault("node started again", aim_ms=200)
def tear(cluster, load):
    """kill -9, and the ends of all its logs are torn or have a wrong bit"""
    node = some_node(cluster)
    node.kill()
    for path in glob.glob("%s/%s-*/*.log" % (node.disks[0], load.topic)):
        damage(path)
    return node.start


def flip_bits(node, *patterns):
    """One in each file of these names."""
    for path in (path for pattern in patterns for path in glob.glob(os.path.join(node.disks[0], pattern))):
        with open(path, "r+b") as file:
            data = bytearray(file.read())
            if data:
                data[random.randrange(len(data))] ^= 1 << random.randrange(8)
                file.seek(0)
                file.write(data)


@fault("node started again", log_scrub_interval_ms=500)
def rot(cluster, load):
    """a node is stopped, and a bit flips in each file beside its logs, and in each checkpoint"""
    node = some_node(cluster)
    assert node.stop() == 0
    flip_bits(node, "*-checkpoint", *("*/" + name for name in ("*index", "*.digest", "*.snapshot", "partition.metadata", "*-checkpoint")))
    return node.start


@fault("started again; if it refused, with an empty disk", controller_quorum_auto_join_enable="true")
def rot_identity(cluster, load):
    """a node is stopped, and a bit flips in what says who it is (meta.properties) or how it has voted (quorum-state)"""
    node = some_node(cluster)
    assert node.stop() == 0
    flip_bits(node, random.choice(["meta.properties", "__cluster_metadata-0/quorum-state"]))

    def mend():
        said = len(node.log())
        node.start()
        wait_for(lambda: node.process.poll() is not None or re.search("RECOVERY to RUNNING|a controller has a different cluster id", node.log()[said:]), "it to serve or to refuse")
        if "RECOVERY to RUNNING" not in node.log()[said:]:
            assert node.stop() in (0, 1) and node.disks[0] in node.log()[said:], "it does not say what is wrong"
            shutil.rmtree(node.disks[0])
            node.start()
    return mend
