"""Nodes in network namespaces of their own, whose links can be cut and slowed down.

The drill itself lives in a namespace that ends with it (enter_room), so nothing here touches the machine's own
network. Each node is connected to it by a pair of virtual cards; what nodes say to each other is forwarded, and
what is forwarded can be dropped by address, in one direction too. Clients are not behind that door: they reach
every node all the time.
"""
import itertools
import os
import shutil
import subprocess
import sys

from support.cluster import Cluster, Node

HERE = os.path.dirname(os.path.abspath(__file__))
INSIDE = "CAIRN_DRILL_ROOM"

_numbers = itertools.count(1)


def run(command, *values):
    subprocess.run((command % values).split(), check=True)


def enter_room():
    """Starts this program again in a namespace of its own. Yields why there is none, or None when we are in it."""
    if os.environ.get(INSIDE):
        run("ip link set lo up")
        with open("/proc/sys/net/ipv4/ip_forward", "w") as file:
            file.write("1")
        return None
    for tool in ("ip", "tc", "iptables", "nsenter"):
        if not shutil.which(tool):
            return "there is no command `%s`" % tool
    for how in (["unshare", "-n"], ["unshare", "-rn"]):  # Who is not root may be it in a namespace.
        trial = how + ["sh", "-c", "iptables -A FORWARD -j DROP && echo 1 >/proc/sys/net/ipv4/ip_forward"]
        if subprocess.run(trial, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).returncode == 0:
            os.environ[INSIDE] = "1"
            os.execvp(how[0], [*how, sys.executable, *sys.argv])
    return "this user may not make network namespaces with iptables: root may"


class FarNode(Node):
    def __init__(self, cluster, node_id):
        super().__init__(cluster, node_id)
        self.net = "10.77.%d" % next(_numbers)
        self.host = self.net + ".2"
        card = self.card = "node" + self.net.rpartition(".")[2]
        self.room = subprocess.Popen(["unshare", "-n", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.room.stdout.readline()
        run("ip link add %s type veth peer name eth0 netns %d", card, self.room.pid)
        run("ip address add %s.1/24 dev %s", self.net, card)
        run("ip link set %s up", card)
        for command in ("link set lo up", "address add %s.2/24 dev eth0" % self.net, "link set eth0 up",
                        "route add default via %s.1" % self.net):
            run("nsenter -t %d -n ip %s", self.room.pid, command)

    def command(self, properties):
        return ["nsenter", "-t", str(self.room.pid), "-n", *super().command(properties)]

    def mute(self):
        """Nothing that it says reaches the others."""
        run("iptables -A FORWARD -s %s -j DROP", self.host)

    def narrow(self, rate=None):
        """What the others say to it has a line of that rate; None: of any."""
        if rate:
            run("tc qdisc add dev %s root handle 1: htb", self.card)
            run("tc class add dev %s parent 1: classid 1:1 htb rate %s", self.card, rate)
            for other in self.cluster.nodes.values():
                run("tc filter add dev %s parent 1: protocol ip u32 match ip src %s flowid 1:1", self.card, other.host)
        else:
            run("tc qdisc del dev %s root", self.card)

    def deafen(self):
        """Nothing that the others say reaches it."""
        run("iptables -A FORWARD -d %s -j DROP", self.host)


class FarCluster(Cluster):
    node_class = FarNode

    def part(self, one, other):
        """These two do not reach each other."""
        run("iptables -A FORWARD -s %s -d %s -j DROP", one.host, other.host)
        run("iptables -A FORWARD -s %s -d %s -j DROP", other.host, one.host)

    def lose(self, part):
        run("iptables -A FORWARD -m statistic --mode random --probability %s -j DROP", part)

    def mend_links(self):
        run("iptables -F FORWARD")

    def close(self, keep=False):
        super().close(keep)
        self.mend_links()
        for node in self.nodes.values():
            node.room.stdin.close()
            node.room.wait()


class SlowCluster(FarCluster):
    """What nodes say to each other goes through proxy.py, which can hold it back."""

    def start(self):
        self.proxy = subprocess.Popen([sys.executable, os.path.join(HERE, "proxy.py")], stdin=subprocess.PIPE,
                                      stdout=subprocess.PIPE, text=True)
        port = int(self.proxy.stdout.readline())
        for node in self.nodes.values():
            run("iptables -t nat -A PREROUTING -p tcp -s %s -j REDIRECT --to-ports %d", node.host, port)
        return super().start()

    def delay(self, ms):
        self.proxy.stdin.write("%d\n" % ms)
        self.proxy.stdin.flush()

    def close(self, keep=False):
        super().close(keep)
        run("iptables -t nat -F PREROUTING")
        self.proxy.stdin.close()
        self.proxy.wait()
