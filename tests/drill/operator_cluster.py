"""The operator drill's clusters: combined nodes on loopback, with TLS on every listener, SCRAM and an authorizer."""
import os
import shutil
import signal
import ssl
import subprocess
import time

from operator_history import PARTITIONS, Finding, require
from support.cluster import BROKER_PORT, CAIRN, CONTROLLER_PORT, GUARD_S, own_address

CLIENT_PORT = 9095
HOSTS = [own_address() for _ in range(40)]
CONFIGS = {
    "process.roles": "broker,controller",
    "listener.security.protocol.map": "INTERNAL:SSL,CLIENTS:SASL_SSL,CONTROLLER:SSL",
    "inter.broker.listener.name": "INTERNAL",
    "ssl.client.auth": "required",
    "listener.name.clients.sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512",
    "connection.failed.authentication.delay.ms": 0,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:CN=cairn;User:CN=client",
    "default.replication.factor": 3,
    "min.insync.replicas": 2,
    "offsets.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 2,
    "log.retention.check.interval.ms": 1000,
    "remote.log.storage.system.enable": "true",
    "remote.log.upload.interval.ms": 2000,
    "balancer.enable": "true",
    "balancer.disk.max.load": 1,  # This machine's disk may be nearly full.
}


class NotYet(Exception):
    """A state that is allowed for a while, such as a partition without a leader."""


def expect(condition, text):
    if not condition:
        raise NotYet(text)


def write_properties(path, properties):
    path.touch(0o600)
    path.write_text("".join("%s=%s\n" % item for item in properties.items()))


class Site:
    """What the clusters of one seed share: a directory, certificates and addresses."""

    def __init__(self, directory):
        self.directory, self.certs = directory, directory / "certs"
        self.hosts = list(HOSTS)
        self.clusters, self.nodes = [], []
        self.findings = []  # Other threads add theirs here.

        hosts = [word for host in HOSTS for word in ("--host", host)]
        subprocess.run([CAIRN, "certs", "dev", "--dir", self.certs, *hosts], check=True, stdout=subprocess.DEVNULL)
        self.ca = str(self.certs / "ca.crt")
        self.user_tls, self.admin_tls = (ssl.create_default_context(cafile=self.ca) for _ in range(2))
        self.admin_tls.load_cert_chain(self.certs / "client.pem")

    def check_alive(self):
        if self.findings:
            raise self.findings[0]
        for node in self.nodes:
            status = node.process and node.process.poll()
            require(status is None, "%s has exited by itself with status %s" % (node, status))

    def wait(self, attempt, *arguments):
        """Repeats `attempt` while it raises NotYet, and returns its result. A Finding is never retried."""
        end, pause_s = time.monotonic() + GUARD_S, 0.2
        while True:
            self.check_alive()
            try:
                return attempt(*arguments)
            except NotYet as reason:
                if time.monotonic() >= end:
                    raise Finding("after %d s, %s" % (GUARD_S, reason)) from None
            time.sleep(pause_s)
            pause_s = min(pause_s * 1.5, 3)

    def close(self):
        for node in self.nodes:
            node.kill()


class Node:
    def __init__(self, cluster, node_id, binary, loops, name=None):
        self.cluster, self.site, self.id, self.binary, self.loops = cluster, cluster.site, node_id, binary, loops
        self.host = self.site.hosts.pop()
        self.directory = cluster.directory / (name or str(node_id))
        self.environment, self.wrapper = {}, []  # The wrapper is a command that runs the node's.
        self.data, self.config = self.directory / "data", self.directory / "server.properties"
        self.data.mkdir(parents=True)
        self.voter = "%d@%s:%d" % (node_id, self.host, CONTROLLER_PORT)
        self.process = self.session = None
        self.registered = False  # The drill has seen it serve, and has not begun to unregister it.
        self.site.nodes.append(self)

    def __str__(self):
        return "node %s/%d" % (self.cluster.name, self.id)

    def configure(self, quorum):
        ports = {"INTERNAL": BROKER_PORT, "CLIENTS": CLIENT_PORT, "CONTROLLER": CONTROLLER_PORT}
        write_properties(self.config, {
            **CONFIGS, **quorum, "node.id": self.id, "log.dirs": self.data, "num.io.threads": self.loops,
            "listeners": ",".join("%s://%s:%d" % (name, self.host, port) for name, port in ports.items()),
            "ssl.keystore.location": self.site.certs / "server.pem", "ssl.truststore.location": self.site.ca,
            "remote.log.storage.url": "file://%s" % self.cluster.store})

    def start(self):
        command = [*self.wrapper, self.binary, "server", self.config]
        state = {"XDG_STATE_HOME": str(self.directory / "state")}  # Release 1.2.0 writes there.
        with open(self.directory / "log", "a") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            env={**os.environ, **state, **self.environment})

    def wait_stopped(self):
        """After SIGTERM. A process that has only just started has no handler for it yet."""
        process, self.process = self.process, None
        try:
            status = process.wait(GUARD_S)
        finally:
            process.kill()
        require(status in (0, -signal.SIGTERM), "%s has shut down with status %d" % (self, status))

    def kill(self):
        process, self.process = self.process, None
        if process:
            process.kill()
            if process.wait() not in (0, -signal.SIGKILL, -signal.SIGTERM):
                self.site.findings.append(Finding("%s has exited by itself with status %d" % (self, process.returncode)))

    def erase(self):
        shutil.rmtree(self.data)
        self.data.mkdir()


class Cluster:
    node_class = Node
    factor = 3  # The number of its first nodes, and the default replication factor.

    def __init__(self, site, binary, random):
        self.site, self.name = site, chr(ord("a") + len(site.clusters))
        self.directory = site.directory / self.name
        self.store = self.directory / "store"
        self.store.mkdir(parents=True)
        self.partitions = list(PARTITIONS)  # Those that denied users try.
        self.factors = {}  # Of the topics that do not have the default.
        self.nodes, self.last_id = [], 0
        self.voters = [self.add(binary, random) for _ in range(self.factor)]
        site.clusters.append(self)

        for node in self.nodes:
            node.configure({"controller.quorum.voters": self.voter_list()})

    def add(self, binary, random):
        self.last_id += 1
        self.nodes.append(self.node_class(self, self.last_id, binary, random.choice((2, 3, 4))))
        return self.nodes[-1]

    def voter_list(self):
        return ",".join(node.voter for node in self.voters)

    def quorum_servers(self):
        return {"controller.quorum.bootstrap.servers": ",".join("%s:%d" % (node.host, CONTROLLER_PORT) for node in self.voters)}

    def bootstrap(self, port):
        return ",".join("%s:%d" % (node.host, port) for node in self.nodes)

    def client_config(self, user, password):
        return {"bootstrap.servers": self.bootstrap(CLIENT_PORT), "security.protocol": "SASL_SSL", "ssl.ca.location": self.site.ca,
                "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": user, "sasl.password": password}

    def command(self, line):
        return [CAIRN, *line.split(), "--bootstrap-server", self.bootstrap(BROKER_PORT),
                "--command-config", self.site.certs / "client.properties"]

    def run(self, line):
        return subprocess.run(self.command(line), capture_output=True, text=True, timeout=GUARD_S, check=False)
