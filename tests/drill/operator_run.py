"""One seed of the operator drill: the actions that procedures consist of, the kills among them, and the checks."""
import contextlib
import itertools
import os
import random
import subprocess
import threading
import time

import operator_balancer as balancer
import operator_checks as checks
from operator_client import metadata, read
from operator_cluster import Cluster, NotYet, Site, expect
from operator_history import PARTITION_COUNT, PARTITIONS, TOPICS, require
from operator_load import Load
from support.cluster import CAIRN, GUARD_S

KILL_CHANCE = float(os.environ.get("KILLS") or 25) / 100
KILL_DELAYS_S = 0.005, 0.02, 0.05, 0.1, 0.3, 1
PROBE_PAUSE_S = 1.5


def says(text):
    return lambda output: text in output


class Run:
    cluster_class = Cluster

    def __init__(self, seed, directory):
        self.random = random.Random(seed)  # No draw may depend on timing or on a response.
        self.site, self.load = Site(directory), Load(directory)
        self.cluster = None  # The one that the producer uses.
        self.password, self.old_passwords = "first", []
        self.kill_chance, self.kills = 0, 0
        self.wait = self.site.wait
        self.ended = threading.Event()
        self.prober = threading.Thread(target=self._probe)
        self.prober.start()

    def close(self):
        self.ended.set()
        self.site.close()
        self.load.kill()
        self.prober.join()

    def note(self, text):
        with open(self.site.directory / "steps", "a") as steps:
            print(time.strftime("%H:%M:%S", time.gmtime()), text, file=steps)

    # ---- setting up ----

    def new_cluster(self, binary):
        cluster = self.cluster_class(self.site, binary, self.random)
        self.kill_chance = 0
        self.start(*cluster.nodes)
        self.wait_in_sync(cluster)

        for bits in 256, 512:
            self.cairn("user add app --mechanism SCRAM-SHA-%d" % bits, cluster, text=self.password)
        for user in checks.DENIED_USERS:
            self.cairn("user add " + user, cluster, text=user)
        return cluster

    def set_up(self, binary):
        self.cluster = self.new_cluster(binary)
        self.cairn("acl add denied all --topic * --deny")
        for user in "app", "denied":
            self.cairn("acl add %s read write --topic shop- --prefix" % user)
        self.cairn("acl add app write --transaction shop")

        for topic in TOPICS:
            self.cairn("topic create %s --partitions %d --config segment.ms=3000" % (topic, PARTITION_COUNT), done=says("already exists"))
        for node in self.cluster.nodes:  # A node that has the topics also has the users and ACLs.
            self.wait(lambda one: expect(set(PARTITIONS) <= set(metadata(one)[1]), "%s lacks a topic" % one), node)
        self.start_load()
        self.allow_kills()

    def allow_kills(self):
        self.kill_chance = KILL_CHANCE

    # ---- actions ----

    def start_load(self):
        self.note("start the producer")
        self.load.start(self.cluster.client_config("app", self.password))

    def start(self, *nodes):
        for node in nodes:
            self.note("start %s: %s, %d loops" % (node, node.binary, node.loops))
            node.start()
        if self._kill_is_due():
            self.crash(self.random.choice(nodes[0].cluster.nodes))

    def stop(self, *nodes):
        for node in nodes:
            self.note("stop %s" % node)
            node.process.terminate()
        if self._kill_is_due():
            self.kill(self.random.choice(nodes))
        for node in nodes:
            if node.process:
                node.wait_stopped()

    def kill(self, *nodes):
        for node in nodes:
            self.note("kill %s" % node)
            self.kills += 1
            node.kill()

    def crash(self, node):
        """Kills a node and starts it again: at once, or after doctor has noticed."""
        self.kill(node)
        if self.random.random() < 0.5 and node.registered:
            self.wait(self._doctor_notices, node)
        self.note("start %s again" % node)
        node.start()

    def _doctor_notices(self, node):
        try:
            checks.check_doctor_reports(node.cluster, "%s is down" % node, r"broker %d (is down|is not registered|cannot be reached)" % node.id)
        except NotYet:
            # Without a quorum, brokers that have just started may serve no client. Then doctor only has to fail.
            if all(other.registered for other in node.cluster.voters):
                raise

    def _kill_is_due(self):
        if self.random.random() >= self.kill_chance:
            return False
        time.sleep(self.random.choice(KILL_DELAYS_S))
        return True

    def cairn(self, line, cluster=None, text="", done=None):
        """Runs a command until it succeeds. `done` tells from its error whether an earlier attempt has had its effect."""
        cluster = cluster or self.cluster
        self.note("on %s: cairn %s" % (cluster.name, line))
        status, output = self.execute(cluster.command(line), text, kills=True)

        def repeat():
            for node in cluster.nodes:  # The manual forbids a rebalance during a restart.
                expect(len(metadata(node)[0]) >= len(cluster.nodes), "%s does not list all brokers" % node)
            status, output = self.execute(cluster.command(line), text)
            expect(status == 0 or (done and done(output)), "`cairn %s` fails: %s" % (line, output))

        if status:
            self.note("repeat it after status %d: %s" % (status, output.strip()[-300:]))
            self.wait(repeat)

    def execute(self, command, text="", kills=False):
        """Returns the status, and the output or the errors. With `kills`, the command or a node may be killed meanwhile."""
        source = self.site.directory / "input"
        source.write_text(text + "\n")
        with open(source) as file, subprocess.Popen(command, stdin=file, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
            try:
                if kills and self._kill_is_due():
                    self._interrupt(process)
                output, errors = process.communicate(timeout=GUARD_S)
            finally:
                process.kill()

        require(process.returncode in (0, 1, -9), "`cairn %s` exits with %d: %s" % (command[1], process.returncode, errors))
        return process.returncode, output + errors if process.returncode else output

    def _interrupt(self, process):
        victim = self.random.choice([None, *(node for node in self.site.nodes if node.process)])
        if victim:
            self.crash(victim)
        else:
            self.note("kill the command")
            process.kill()

    # ---- checks ----

    def _probe(self):
        """Denied users keep trying, also at nodes that are starting and at a mirror that is being set up."""
        for turn in itertools.count():
            if self.ended.wait(PROBE_PAUSE_S):
                return
            pairs = [(node, user) for user in checks.DENIED_USERS for node in self.site.nodes if node.process]
            try:
                with contextlib.suppress(NotYet):
                    expect(pairs, "no node is running")
                    checks.check_denied(*pairs[turn % len(pairs)])
            except Exception as error:
                self.site.findings.append(error)

    def wait_in_sync(self, cluster):
        self.wait(checks.check_in_sync, cluster)
        for node in cluster.nodes:
            node.registered = True

    def wait_healthy(self):
        self.wait_in_sync(self.cluster)
        self.wait(checks.check_doctor_passes, self.cluster)

    def is_upgraded(self):
        return all(node.binary == CAIRN for node in self.cluster.nodes)

    def wait_settled(self):
        """All partitions have their replicas, and the moves have stopped. Returns where the replicas are."""
        if self.is_upgraded():
            self.wait(balancer.check_idle, self.cluster)
        self.wait_in_sync(self.cluster)
        return self.wait(balancer.placement, self.cluster)

    def wait_commits(self, count=2):
        self.load.update()
        goal = self.load.acknowledged + count * len(PARTITIONS)

        def has_committed():
            self.load.update()
            expect(self.load.acknowledged >= goal, "the producer cannot commit: see producer.log")

        self.wait(has_committed)

    def check_records(self):
        self.wait_commits()
        last = self.load.update().last_committed()
        logs = {partition: self.wait(read, self.cluster, partition) for partition in PARTITIONS}
        self.load.update().check(logs, last)

    def check_access(self):
        for node in self.cluster.nodes:
            self.wait(checks.check_passwords, node, self.password, self.old_passwords)
            for user in checks.DENIED_USERS:
                self.wait(checks.check_denied, node, user)

    def check(self):
        self.note("check access, records, voters, the balancer and doctor")
        self.check_access()
        self.check_records()
        self.wait(checks.check_voters, self.cluster)
        self.wait_settled()
        self.wait_healthy()
        self.site.check_alive()
