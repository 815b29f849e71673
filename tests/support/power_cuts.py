"""Nodes whose machines can lose power: what a file system has not written to its disk by then is gone.

A node's disk is a loop device. Its image is a file on a second file system, the holder, which exists only to be frozen:
that waits for the writes in flight and blocks all later ones. So a copy of the image is the disk at one point in time.
The node sees no error, only syncs that never return. The disk has no volatile cache, and tears no write.
"""
import concurrent.futures
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time
import uuid

from support.cluster import Cluster, Node

FILE_SYSTEMS = "ext4", "xfs"
WITH_BOOT_ID = 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"'


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise OSError("`%s` fails: %s" % (" ".join(map(str, command)), done.stderr.strip()))


def make_image(path, size, file_system, *options):
    run("truncate", "--size", size, path)
    run("mkfs." + file_system, "-q", *options, path)


def mount(image, point, options="loop"):
    point.mkdir(exist_ok=True)
    run("mount", "-o", options, image, point)


def unmount(point, *options):
    """It detaches the loop device. Removing the directory also unmounts it in the other nodes' mount namespaces."""
    if point.is_mount():
        run("umount", *options, point)
        point.rmdir()


def why_unavailable(file_system):
    """Returns None if this machine can give a node such a disk."""
    if not shutil.which("mkfs." + file_system):
        return "mkfs.%s is not in PATH; as root, `deploy/deps.sh drill` installs it" % file_system
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode:
        return "cannot make a mount namespace, which needs root and a root directory that is a mount point"

    with tempfile.TemporaryDirectory(prefix="cairn-disk-") as directory:
        try:
            with contextlib.closing(Disk(pathlib.Path(directory), file_system)) as disk:
                disk.create()
        except OSError as error:
            return "cannot mount %s on a loop device, which needs root and a kernel with both: %s" % (file_system, error)
    return None


class Disk:
    def __init__(self, directory, file_system):
        self.file_system, self.point, self.holder = file_system, directory / "disk", directory / "holder"
        self.image, self.copy = self.holder / "image", directory / "last-cut.img"

    def create(self):
        holder_image = self.holder.with_suffix(".img")
        make_image(holder_image, "5G", "ext4", "-O", "^has_journal", "-T", "largefile4")
        mount(holder_image, self.holder, "loop,nobarrier")
        make_image(self.image, "4G", self.file_system)
        mount(self.image, self.point)

    @contextlib.contextmanager
    def frozen(self):
        try:
            run("fsfreeze", "--freeze", self.holder)
            changed_ns = self.image.stat().st_mtime_ns
            yield
            assert self.image.stat().st_mtime_ns == changed_ns, "this kernel's loop devices write to a frozen file system"
        finally:
            subprocess.run(["fsfreeze", "--unfreeze", self.holder], capture_output=True, check=False)

    def save(self):
        self.copy.unlink(missing_ok=True)
        run("cp", "--sparse=always", self.image, self.copy)

    def restore(self):
        """The image becomes a new file, which nothing that is left of the old mount can write to."""
        unmount(self.point)
        self.image.unlink()
        run("cp", "--sparse=always", self.copy, self.image)
        mount(self.image, self.point)

    def close(self):
        try:
            unmount(self.point, "--lazy")
        finally:
            unmount(self.holder, "--lazy")


class Machine(Node):
    """A node with a disk of its own, and a new boot id at each start."""

    def __init__(self, cluster, node_id):
        super().__init__(cluster, node_id)
        self.directory = pathlib.Path(self.directory)
        self.directory.mkdir()
        self.disk = Disk(self.directory, cluster.file_system)
        self.data = self.disk.point / "data"
        self.disks = [str(self.data)]

    def __str__(self):
        return "node %d" % self.id

    def command(self, properties):
        boot_id = self.directory / "boot_id"
        boot_id.write_text("%s\n" % uuid.uuid4())
        return ["unshare", "--mount", "sh", "-c", WITH_BOOT_ID, boot_id, *super().command(properties)]


def at_once(action, nodes):
    with concurrent.futures.ThreadPoolExecutor(len(nodes)) as pool:
        list(pool.map(action, nodes))


class PowerCluster(Cluster):
    node_class = Machine

    def __init__(self, nodes=3, file_system="ext4", **settings):
        self.file_system = file_system
        super().__init__(nodes, **settings)

    def start(self):
        try:
            at_once(lambda node: node.disk.create(), self.nodes.values())
            return super().start()
        except BaseException:
            self.close(keep=True)
            raise

    def running(self):
        return [node for node in self.nodes.values() if node.process]

    def cut_power(self, nodes, stall_s=0):
        """The processes outlive their disks by `stall_s`, in which they must acknowledge nothing that is not on them."""
        with contextlib.ExitStack() as stack:
            at_once(lambda node: stack.enter_context(node.disk.frozen()), nodes)
            time.sleep(stall_s)
            for node in nodes:
                node.signal(signal.SIGKILL)
            at_once(lambda node: node.disk.save(), nodes)

        # A process that was in a sync exits only now.
        for node in nodes:
            status, node.process = node.process.wait(), None
            assert status == -signal.SIGKILL, "%s has exited by itself with status %d" % (node, status)
            with open(node.directory / "log", "a") as log:
                log.write("---- power cut\n")
        at_once(lambda node: node.disk.restore(), nodes)

    def close(self, keep=False):
        super().close(keep=True)
        with contextlib.ExitStack() as stack:
            for node in self.nodes.values():
                stack.callback(node.disk.close)
            for node in self.nodes.values():
                if keep and node.data.exists():
                    run("cp", "-a", node.data, node.directory)
        super().close(keep)


def write_back_some(node, random):
    """Starts to write a few pages near the ends of segments, as the kernel may at any time. A cut then leaves holes."""
    segments = sorted(node.data.glob("*/*.log"))
    for path in random.sample(segments, len(segments) // 4):
        with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
            pos = max(0, path.stat().st_size - random.randrange(1 << 16))
            os.posix_fadvise(file.fileno(), pos, random.randrange(1, 1 << 15), os.POSIX_FADV_DONTNEED)
