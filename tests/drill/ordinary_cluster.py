"""The clusters of `make drill W=ordinary`: the operator drill's, on machines that reboot and whose clocks step."""
import pathlib
import shutil
import struct
import subprocess
import uuid

from operator_cluster import Cluster, Node
from support.cluster import ADMIN_PORT, ROOT

DAY_S = 24 * 3600
IN_MACHINE = 'mount --bind "$0/shm" /dev/shm && mount --bind "$0/boot_id" /proc/sys/kernel/random/boot_id && exec "$@"'


class Clock:
    """The wall clock of all nodes, commands and records. It starts ahead, so that no step back precedes the certificates."""

    def __init__(self, directory):
        library, self.path, self.ahead_s = directory / "bad_clock.so", directory / "clock", 0
        subprocess.run(["gcc", "-O1", "-shared", "-fPIC", "-o", library, pathlib.Path(ROOT, "tests/support/bad_clock.c")], check=True)
        self.path.touch()
        self.step(30 * DAY_S)
        self.environment = {"LD_PRELOAD": str(library), "BAD_CLOCK": str(self.path)}

    def step(self, seconds):
        self.ahead_s = max(0, self.ahead_s + seconds)
        with open(self.path, "r+b") as file:  # The processes have it mapped.
            file.write(struct.pack("qq", -1, self.ahead_s))


class Machine(Node):
    """A node with a boot id, a /dev/shm and a home directory of its own."""

    def __init__(self, cluster, *arguments):
        super().__init__(cluster, *arguments)
        self.home, self.shm = self.directory / "home", self.directory / "shm"
        self.home.mkdir()
        self.shm.mkdir()
        self.disks = 1
        self.reboot()

        self.wrapper = ["unshare", "--map-root-user", "--mount", "sh", "-c", IN_MACHINE, self.directory]
        self.environment = {**cluster.clock.environment, "HOME": str(self.home), "XDG_STATE_HOME": str(self.home)}

    def configure(self, quorum):
        count = self.cluster.factor
        marker = {"controller.quorum.formation.marker.file": self.directory / "marker"} if self.cluster.has_markers else {}
        delay = {"remote.move.delete.delay.ms": 10000} if self.cluster.has_short_delay else {}
        super().configure({
            **quorum, **marker, **delay, "admin.listeners": "http://%s:%d" % (self.host, ADMIN_PORT),
            "default.replication.factor": count, "min.insync.replicas": min(count, 2),
            "offsets.topic.replication.factor": count, "transaction.state.log.replication.factor": count,
            "remote.backup.enable": "true",
            "iceberg.url": "file://%s/tables" % self.cluster.directory, "iceberg.commit.interval.ms": 2000})

    def stray_files(self):
        return [str(path) for path in (*self.home.iterdir(), *self.shm.iterdir())]

    def reboot(self):
        (self.directory / "boot_id").write_text("%s\n" % uuid.uuid4())

    def copy_volume(self, has_new_path):
        """Each file becomes another one, as on a larger disk."""
        self.disks += 1
        copy = self.directory / ("data%d" % self.disks)
        subprocess.run(["cp", "-a", self.data, copy], check=True)
        shutil.rmtree(self.data)

        self.data = copy if has_new_path else copy.rename(self.data)
        self.configure({"controller.quorum.voters": self.cluster.voter_list()})


class OrdinaryCluster(Cluster):
    """Each node is a voter, and has a replica of each partition."""

    node_class = Machine

    def __init__(self, site, binary, random):
        self.clock = Clock(site.directory)
        self.factor, self.has_markers = random.choice((1, 3, 3, 3, 5)), random.random() < 0.5
        self.has_short_delay = random.random() < 0.5  # Then the deletions that wait after a reboot happen in the drill.
        super().__init__(site, binary, random)

    def command(self, line):
        return ["env", *("%s=%s" % item for item in self.clock.environment.items()), *super().command(line)]

    def running(self):
        return [node for node in self.nodes if node.process]
