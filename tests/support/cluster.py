"""A cluster of real processes for one test: its own loopback address, its own directory."""
import http.client
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time


ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
CAIRN = os.path.join(ROOT, os.environ.get("CAIRN", "build/release/cairn"))
BROKER_PORT, CONTROLLER_PORT, ADMIN_PORT = 9092, 9093, 9644
KILL = signal.SIGUSR2 if "/cov/" in CAIRN else signal.SIGKILL  # See cov_end.c.
GUARD_S = int(os.environ.get("GUARD_S", "180"))  # Against hangs only: nothing is expected to take this long.
# For tests that hold on to a leader: who is slow stays in office. That a process has ended is noticed all the same.
PATIENT = {"broker_hang_timeout_ms": 0, "broker_session_timeout_ms": GUARD_S * 1000}
# After a write, each heartbeat brings a directory stamp, whose metadata record pauses the loops.
RARE_STAMPS = {"broker_heartbeat_interval_ms": GUARD_S * 1000 // 3}

_numbers = itertools.count()


def own_address():
    """127.0.0.0/8 has room for an address for each node of each process: no port is ever shared."""
    number = (os.getpid() * 1009 + next(_numbers)) % (254 << 16)
    return "127.%d.%d.%d" % (number // 254 >> 8, number // 254 & 255, number % 254 + 1)


def free_port():
    """Free on all addresses of this machine, and below those that the system gives to clients: it stays free until it is used."""
    while True:
        port = 10000 + (os.getpid() * 101 + next(_numbers)) % 20000
        with socket.socket() as one:
            try:
                one.bind(("", port))
                return port
            except OSError:
                pass


def wait_for(condition, what):
    end = time.monotonic() + GUARD_S
    while True:
        result = condition()
        if result:
            return result
        assert time.monotonic() < end, "waited in vain for " + what
        time.sleep(0.02)


def default_loops(command, environment):
    """The variable that gives a node LOOPS loops, unless its command, file or environment has a number of threads."""
    words = [str(word) for word in command]
    files = [pathlib.Path(word).read_text("latin-1") for word in words if word.endswith(".properties") and os.path.isfile(word)]
    has_own = re.search(r"num[._](io|network)[._]threads", " ".join([*words, *files, *environment]), re.IGNORECASE)
    return {"KAFKA_NUM_IO_THREADS": os.environ["LOOPS"]} if os.environ.get("LOOPS") and not has_own else {}


class Node:
    def __init__(self, cluster, node_id):
        self.id = node_id
        self.cluster = cluster
        self.host = own_address()
        self.port = BROKER_PORT
        self.directory = os.path.join(cluster.directory, str(node_id))
        self.disks = [os.path.join(self.directory, "data" + str(n or "")) for n in range(cluster.disks)]
        self.process = None

    @property
    def address(self):
        return "%s:%d" % (self.host, self.port)

    def start_everywhere(self):
        """On all addresses of this machine."""
        self.port = free_port()
        return self.start(listeners="PLAINTEXT://:%d,CONTROLLER://%s:%d" % (self.port, self.host, CONTROLLER_PORT))

    def start(self, **settings):
        return self.launch(self.configure(**settings))

    def configure(self, **settings):
        """Writes its server.properties; yields the command that starts it."""
        os.makedirs(self.directory, exist_ok=True)
        properties = {
            "node.id": self.id,
            "process.roles": "broker,controller",
            "listeners": "PLAINTEXT://%s:%d,CONTROLLER://%s:%d" % (self.host, BROKER_PORT, self.host, CONTROLLER_PORT),
            "controller.quorum.voters": ",".join(
                "%d@%s:%d" % (node.id, node.host, CONTROLLER_PORT) for node in self.cluster.nodes.values()
            ),
            "admin.listeners": "http://%s:%d" % (self.host, ADMIN_PORT),
            "log.dirs": ",".join(self.disks),
            "default.replication.factor": min(3, len(self.cluster.nodes)),
            "min.insync.replicas": 2 if len(self.cluster.nodes) > 2 else 1,
            "group.initial.rebalance.delay.ms": 0,
        }
        properties.update(self.cluster.settings)
        properties.update({name.replace("_", "."): value for name, value in settings.items()})
        path = os.path.join(self.directory, "server.properties")
        with open(path, "w") as file:
            file.writelines("%s=%s\n" % item for item in properties.items())
        return self.command(path)

    def launch(self, command):
        log = open(os.path.join(self.directory, "log"), "a")
        loops = default_loops(command, self.cluster.environment)
        self.process = subprocess.Popen(command, stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                                        env={**loops, **os.environ, **self.cluster.environment})
        log.close()
        return self

    def command(self, properties):
        return [CAIRN, "server", properties]

    def signal(self, number):
        self.process.send_signal(number)
        if number == signal.SIGSTOP and self.process.returncode is None:
            # The other threads go on until the one that takes the signal gets a processor.
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def kill(self):
        """As a crash of the process: the page cache survives."""
        self.signal(KILL)
        if KILL != signal.SIGKILL and self.process.returncode is None:  # One that is stopped cannot act on the other.
            os.waitid(os.P_PID, self.process.pid, os.WEXITED | os.WSTOPPED | os.WNOWAIT)
            self.signal(signal.SIGKILL)
        self.process.wait()

    def stop(self):
        self.process.terminate()
        return self.process.wait(GUARD_S)

    def answers(self):
        assert self.process.poll() is None, "node %d has ended: %s" % (self.id, self.log()[-1000:])
        with socket.socket() as connection:
            return connection.connect_ex((self.host, self.port)) == 0

    def get(self, path, status=200):
        """What it answers over HTTP, as text."""
        connection = http.client.HTTPConnection(self.host, ADMIN_PORT, timeout=GUARD_S)
        try:
            connection.request("GET", path)
            answer = connection.getresponse()
            body = answer.read().decode()
            assert status in (None, answer.status), "%s: %d %s" % (path, answer.status, body)
            return body
        finally:
            connection.close()

    def log(self):
        with open(os.path.join(self.directory, "log"), errors="replace") as file:
            return file.read()


class Cluster:
    node_class = Node

    def __init__(self, nodes=3, disks=1, environment=(), **settings):
        self.directory = tempfile.mkdtemp(prefix="cairn-test-")
        self.disks = disks  # Data directories of each node.
        self.environment = dict(environment)
        self.settings = {name.replace("_", "."): value for name, value in settings.items()}
        self.spared = None  # The node that no fault may strike.
        self.nodes = {}
        for node_id in range(1, nodes + 1):
            self.nodes[node_id] = self.node_class(self, node_id)

    @property
    def bootstrap(self):
        return ",".join(node.address for node in self.nodes.values())

    def start(self):
        for node in self.nodes.values():
            node.start()
        self.wait_ready()
        return self

    def wait_ready(self):
        """Each node has to answer itself: one that was killed and started again counts as alive before it listens."""
        for node in self.nodes.values():
            wait_for(node.answers, "node %d to let clients in" % node.id)
        self.cairn("ready", "--wait", GUARD_S, "--brokers", len(self.nodes))

    def run(self, *arguments, text=None):
        """A command of ours, however it ends."""
        return subprocess.run([CAIRN, *map(str, arguments), "--bootstrap-server", self.bootstrap], input=text,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=GUARD_S * 2)

    def cairn(self, *arguments, text=None, status=0):
        """The same, but it must end with `status`; yields what it printed, or its complaint."""
        done = self.run(*arguments, text=text)
        assert done.returncode == status, "%s\n%s%s" % (" ".join(done.args), done.stdout, done.stderr)
        return done.stderr if status else done.stdout

    def ask(self, *arguments):
        return json.loads(self.cairn(*arguments, "-o", "json"))

    def create(self, topic, partitions=1, replicas=None, **config):
        options = ["--partitions", partitions]
        if replicas:
            options += ["--replication-factor", replicas]
        for name, value in config.items():
            options += ["--config", "%s=%s" % (name.replace("_", "."), value)]
        self.cairn("topic", "create", topic, *options)

    def place(self, topic, assignment, *config):
        """Creates it with its replicas on these brokers: "1:2,2:3"."""
        self.cairn("kafka-topics", "--create", "--topic", topic, "--replica-assignment", assignment,
                   *(word for setting in config for word in ("--config", setting)))

    def move(self, topic, *replicas):
        """Begins to move its first partition."""
        plan = os.path.join(self.directory, "plan.json")
        with open(plan, "w") as file:
            json.dump({"version": 1, "partitions": [{"topic": topic, "partition": 0, "replicas": replicas}]}, file)
        self.cairn("kafka-reassign-partitions", "--execute", "--reassignment-json-file", plan)

    def partition(self, topic, number=0):
        return self.ask("topic", "describe", topic)[number]

    def leader(self, topic, number=0):
        return self.nodes[wait_for(lambda: max(0, self.partition(topic, number)["leader"]), "a leader")]

    def allow_rollback(self):
        """The manual's step before a return to an older release, for a cluster that uses no newer feature."""
        wait_for(lambda: re.search(r"cairn.version.*FinalizedVersionLevel: 9", self.cairn("kafka-features", "describe")), "the level")
        self.cairn("kafka-features", "disable", "--feature", "cairn.version")

    def accept_loss(self, *topics):
        """Lets blank replicas lead, once their brokers have reported their logs. No topics: all."""
        wait_for(lambda: self.run("topic", "elect-leaders", "--unclean", *(topics or ["--all"])).returncode == 0,
                 "the unclean election")

    def quorum(self):
        """Its members; nothing while they elect a leader."""
        try:
            return self.ask("quorum", "describe")
        except AssertionError:
            return []

    def controller(self):
        return self.nodes[wait_for(
            lambda: next((row["node"] for row in self.quorum() if row["role"] == "leader"), None), "a controller")]

    def wait_in_sync(self, topic):
        wait_for(
            lambda: all(len(row["isr"]) == len(row["replicas"]) for row in self.ask("topic", "describe", topic)),
            "all replicas of %s to be in sync" % topic,
        )

    def close(self, keep=False):
        for node in self.nodes.values():
            if node.process and node.process.poll() is None:
                node.process.send_signal(signal.SIGCONT)
                node.kill()
        if not keep:
            shutil.rmtree(self.directory, ignore_errors=True)

    def end(self, failed):
        """Closes it; a node that ended by itself is a failure, and any failure shows the logs."""
        crashed = [node.id for node in self.nodes.values() if node.process and node.process.poll() in (-6, -11, 1)]
        if crashed or failed:
            for node in (node for node in self.nodes.values() if os.path.exists(os.path.join(node.directory, "log"))):
                print("---- the end of node %d's log" % node.id)
                print("\n".join(node.log().splitlines()[-40:]))
        self.close()
        assert not crashed, "nodes %s ended by themselves" % crashed


class SideNode(Node):
    def configure(self, **settings):
        last = self.cluster.nodes[len(self.cluster.nodes)]
        roles = {} if self is last else {"process_roles": "broker", "listeners": "PLAINTEXT://" + self.address}
        return super().configure(controller_quorum_voters="%d@%s:%d" % (last.id, last.host, CONTROLLER_PORT), **{**roles, **settings})


class OneController(Cluster):
    """The last node alone is a controller, and is the one that clients ask: all others may be away at once."""

    node_class = SideNode

    @property
    def bootstrap(self):
        return self.nodes[len(self.nodes)].address
