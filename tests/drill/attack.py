"""make drill W=attack: what hostile clients cost a node, and a client that only wants to do its work.

A producer sends a record every ten milliseconds, come what may, and waits for all replicas. Meanwhile the leader of
its partition is attacked in one way after the other. Times count from when a record was due. FAILED stands behind
a row when the node took more memory than the attack may cost, or the good client saw an error, or waited
longer than 100 ms for one record in a hundred.
"""
import functools
import itertools
import multiprocessing
import os
import random
import select
import signal
import socket
import struct
import sys
import threading
import time
import zlib

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, ".."))

from support.bad_disk import break_disk, failing_disks  # noqa: E402
from support.clients import move_replica  # noqa: E402
from support.cluster import CONTROLLER_PORT, GUARD_S, Cluster, wait_for  # noqa: E402
from support.wire_numbers import crc32c, uvarint  # noqa: E402

TOPIC = "good"
RECORD = b"\x18\0\0\0\x01\x0cgood!!\0"
EVERY_S, QUIET_S, ATTACK_S = 0.01, 2, 5
MB = 1 << 20
came = multiprocessing.Value("i", 0)  # Connections since the attack began.
API_VERSIONS = struct.pack(">ihhih", 10, 18, 0, 1, -1)
ALL_SETTINGS = struct.pack(">ihhihibh1si??", 24, 32, 3, 1, -1, 1, 4, 1, b"1", -1, True, True)  # Half a millisecond each.
OTHERS_SETTINGS = ALL_SETTINGS.replace(b"\1" b"1", b"\1" b"2")  # Node 1 is attacked, and refuses that at once.
TOPIC_SETTINGS = struct.pack(">ihhihibh4si??", 27, 32, 3, 1, -1, 1, 2, 4, TOPIC.encode(), -1, True, True)

# ---- requests by hand ----


def produce(records, codec=0, topic=TOPIC):
    """A request with a batch of one record."""
    now = int(time.time() * 1000)
    rest = struct.pack(">hiqqqhii", codec, 0, now, now, -1, -1, -1, 1) + records
    batch = struct.pack(">qiibI", 0, len(rest) + 9, 0, 2, crc32c(rest)) + rest
    body = struct.pack(">hhiih", -1, -1, 30000, 1, len(topic)) + topic.encode() + struct.pack(">iii", 1, 0, len(batch)) + batch
    return struct.pack(">ihhih", len(body) + 10, 0, 7, 0, -1) + body


def read_answer(stream):
    head = stream.read(4)
    if len(head) < 4:
        raise ConnectionError("the broker hung up")
    return stream.read(struct.unpack(">i", head)[0])


def connect(address):
    connection = socket.create_connection(address, GUARD_S)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    came.value += 1
    return connection


# ---- the good client ----


def work(address, pipe):
    """Yields, whenever it is asked, how long its records took since the last time, and what went wrong."""
    request = produce(RECORD)
    times, errors, lock = [], [], threading.Lock()
    due = []
    connection = connect(address)

    def read():
        stream = connection.makefile("rb")
        while True:
            try:
                error, = struct.unpack_from(">h", read_answer(stream), 4 + 4 + 2 + len(TOPIC) + 4 + 4)
            except OSError as broken:
                errors.append(str(broken))
                return
            with lock:
                times.append(time.monotonic() - due.pop(0))
                if error:
                    errors.append("error %d" % error)

    threading.Thread(target=read, daemon=True).start()
    at = time.monotonic()
    while True:
        at += EVERY_S
        while pipe.poll(max(0, at - time.monotonic())):
            if pipe.recv() is None:
                return
            with lock:
                pipe.send((times[:] + [time.monotonic() - sent for sent in due if time.monotonic() - sent > 1], errors[:]))
                times.clear()
                errors.clear()
        due.append(at)
        try:
            connection.sendall(request)
        except OSError as broken:
            errors.append(str(broken))
            due.pop()
            time.sleep(0.1)


# ---- the attacks ----


def announce(address):
    """1,000 connections announce 100 MiB each"""
    held = [connect(address) for _ in range(1000)]
    for connection in held:
        connection.sendall(struct.pack(">i", 100 * MB) + bytes(1000))
    signal.pause()


def idle(address):
    """10,000 connections say nothing"""
    held = [connect(address) for _ in range(10000)]
    signal.pause()
    del held


def opening(size):
    """Of a record whose value has so many bytes; all of them are zero."""
    start = b"\0\0\0\x01" + uvarint(size * 2)
    return uvarint((len(start) + size + 1) * 2) + start


# By hand, as packing a gigabyte takes longer than all the attacks.


def gzip_bomb():
    packer = zlib.compressobj(9, zlib.DEFLATED, -15)
    first, again = (packer.compress(data) + packer.flush(zlib.Z_FULL_FLUSH) for data in (opening(980 * MB), bytes(MB)))
    return b"\x1f\x8b\x08\0\0\0\0\0\0\x03" + first + again * 980


def snappy_bomb():
    """Copies of 64 bytes from one byte before; it has none that are longer."""
    head, count = opening(20 * MB), 20 * MB // 64
    return uvarint(len(head) + 1 + count * 64) + bytes([(len(head) - 1) << 2]) + head + b"\0\0" + b"\xfe\x01\0" * count


def lz4_bomb():
    """Blocks of 64 KiB, each a zero that is repeated up to the five bytes that have to be there."""
    head, block = opening(240 * MB), b"\x1f\0\x01\0" + b"\xff" * 256 + b"\xe7\x50\0\0\0\0\0"
    return b"\x04\x22\x4d\x18\x60\x40\x82" + struct.pack("<I", len(head) | 1 << 31) + head + (struct.pack("<I", len(block)) + block) * 3840


def zstd_bomb():
    """Blocks of 128 KiB that say which byte to repeat."""
    head = opening(1000 * MB)
    return b"\x28\xb5\x2f\xfd\0\x38" + struct.pack("<I", len(head) << 3)[:3] + head + struct.pack("<I", 128 * 1024 << 3 | 1 << 1) * 8000


BOMBS = {"gzip": (1, gzip_bomb, 980), "snappy": (2, snappy_bomb, 20), "lz4": (3, lz4_bomb, 240), "zstd": (4, zstd_bomb, 1000)}


def throw(address, request):
    while True:
        with connect(address) as connection:
            connection.sendall(request)
            connection.recv(1)


def slow_loris(address):
    """1,000 connections send a byte a second"""
    held = [connect(address) for _ in range(1000)]
    for byte in API_VERSIONS * 100:
        for connection in held:
            connection.sendall(bytes([byte]))
        time.sleep(1)


def knock(address):
    """1,000 connections a second come, ask and go"""
    at = time.monotonic()
    while True:
        at += 0.001
        time.sleep(max(0, at - time.monotonic()))
        with connect(address) as connection:
            connection.sendall(API_VERSIONS)
            connection.recv(1000)


def flood(address):
    """connections come and are reset, on both ports"""
    for port in itertools.cycle((address[1], CONTROLLER_PORT)):
        with connect((address[0], port)) as connection:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


def babble(address):
    """garbage of every kind"""
    dice = random.Random(1)
    lying = struct.pack(">hhihi", 3, 1, 1, -1, 0x7FFFFFFF)  # Metadata of two billion topics.
    while True:
        noises = [b"GET / HTTP/1.1\r\n\r\n", b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03", bytes(4), b"\xff\xff\xff\xff",
                  struct.pack(">i", len(lying)) + lying, struct.pack(">ihhih", 10, 999, 0, 1, -1), struct.pack(">ihhih", 10, 3, 99, 1, -1)]
        for key in range(95):
            body = struct.pack(">hhih", key, dice.randrange(14), 1, -1) + dice.randbytes(dice.randrange(300))
            noises.append(struct.pack(">i", len(body)) + body)
        for noise in noises:
            with connect(address) as connection:
                connection.settimeout(0.01)
                try:
                    connection.sendall(noise)
                    connection.recv(1)
                except OSError:
                    pass


def pester(address, request):
    held = [connect(address) for _ in range(100)]
    while True:
        for connection in held:
            connection.setblocking(False)
            try:
                connection.send(request * 10)
                connection.recv(MB)
            except BlockingIOError:
                pass


def ask_dear_things(address):
    """100 clients ask for all settings, without a pause"""
    pester(address, ALL_SETTINGS)


def ask_cheap_things(address):
    """100 clients ask for what is refused, without a pause"""
    pester(address, OTHERS_SETTINGS)


def ask_middling_things(address):
    """100 clients ask for one topic's settings, in tens"""
    held = [connect(address) for _ in range(100)]
    streams = [connection.makefile("rb") for connection in held]
    for connection in held:
        connection.sendall(TOPIC_SETTINGS * 10)
    while True:
        for connection, stream in zip(held, streams):
            for _ in range(10):
                read_answer(stream)
            connection.sendall(TOPIC_SETTINGS * 10)


def never_read(address):
    """100 clients ask for all settings and never read"""
    held = [connect(address) for _ in range(100)]
    for connection in held:
        connection.sendall(ALL_SETTINGS * 1000)
    signal.pause()


ATTACKS = [(announce, 64), (idle, 64), (never_read, 160), (slow_loris, 16), (knock, 16), (babble, 16), (ask_dear_things, 160),
           (ask_middling_things, 16), (ask_cheap_things, 160), (flood, 16)]


# ---- the table ----


def memory(pid):
    with open("/proc/%d/status" % pid) as file:
        return next(int(line.split()[1]) / 1024 for line in file if line.startswith("VmRSS"))


def percentiles(times):
    times = sorted(times) or [0]
    return "%7.1f %7.1f %7.1f" % tuple(times[min(len(times) - 1, len(times) * part // 1000)] * 1000 for part in (500, 990, 1000))


def play(name, limit_mb, attack, node, pipe):
    """A row of the table. false: the attack has cost more than it may."""
    pid, files = node.process.pid, "/proc/%d/fd" % node.process.pid

    def ask():
        pipe.send(True)
        return pipe.recv()

    ask()
    time.sleep(QUIET_S)
    before, old = ask()
    came.value = 0
    base, base_files, most, most_files = memory(pid), len(os.listdir(files)), 0, 0
    attacker = multiprocessing.Process(target=attack, args=((node.host, node.port),), daemon=True)
    attacker.start()
    for _ in range(ATTACK_S * 20):
        time.sleep(0.05)
        most, most_files = max(most, memory(pid) - base), max(most_files, len(os.listdir(files)) - base_files)
    during, errors = ask()
    if attacker.exitcode or not came.value:
        errors.append("the attack has not taken place")
    attacker.kill()
    attacker.join()
    good = most <= limit_mb and not errors + old and during and sorted(during)[len(during) * 99 // 100] <= 0.1
    print("%-52s%7d%7.1f%7d  %s  %s%7d%s" % (name, came.value, most, most_files, percentiles(before), percentiles(during), len(errors + old),
                                           "" if good else "  FAILED %s" % (errors + old)[:1]), flush=True)
    return good


def hostile_clients(cluster):
    """Yields the node, and (name, MiB that it may cost, attack) of each."""
    cluster.start().place(TOPIC, "1:2:3", "compression.type=uncompressed")  # So it has to unpack what comes.
    attacks = [(attack.__doc__, limit, attack) for attack, limit in ATTACKS]
    for codec, (number, pack, size) in BOMBS.items():
        bomb = produce(pack(), number)
        limit = 96 if codec == "snappy" else 16  # It is no larger than some records that are really sent.
        attacks.append(("%d KB of %s that are %d MB" % (len(bomb) // 1000, codec, size), limit, functools.partial(throw, request=bomb)))
    return cluster.leader(TOPIC), attacks


def slow_neighbour(cluster):
    """The same, for a client that means no harm: its partition lies on another disk of the node, which is slow."""
    cluster.environment = failing_disks(cluster.directory)
    node = cluster.start().nodes[1]
    for topic, disk, *config in (TOPIC, node.disks[0]), ("slow", node.disks[1], "flush.messages=1"):
        cluster.place(topic, "1:2:3", *config)
        wait_for(lambda: move_replica(node, topic, disk) == 0 and os.path.exists("%s/%s-0" % (disk, topic)), "its place")

    def wait_for_the_disk(address):
        break_disk(node.disks[1], "tardy 5000")
        held = [connect(address) for _ in range(100)]
        for connection in held:
            connection.sendall(produce(RECORD, topic="slow"))
        assert not select.select(held, [], [], 1)[0], "they do not wait"
        signal.pause()

    return node, [("100 clients wait for a disk whose syncs take 5 s", 16, wait_for_the_disk)]


def play_all(cluster, prepare):
    good = False
    try:
        node, attacks = prepare(cluster)
        pipe, far = multiprocessing.Pipe()
        multiprocessing.Process(target=work, args=((node.host, node.port), far), daemon=True).start()
        good = all([play(name, limit, attack, node, pipe) for name, limit, attack in attacks])
        pipe.send(None)
    finally:
        cluster.close(keep=not good)
    return good


def main():
    print("%-52s%7s%7s%7s  %-23s  %-23s" % ("", "", "MEMORY", "FILES", "  BEFORE: MILLISECONDS", "  DURING: MILLISECONDS"))
    print("%-52s%7s%7s%7s  %7s %7s %7s  %7s %7s %7s%7s" % ("ATTACK", "CAME", "+ MIB", "+", *("P50", "P99", "WORST") * 2, "ERRORS"), flush=True)
    sys.exit(not all([play_all(Cluster(), hostile_clients), play_all(Cluster(disks=2), slow_neighbour)]))


if __name__ == "__main__":
    main()
