"""make drill W=line: what plain TCP carries through the links of the row `loss`. No broker takes part, and nobody nudges.

Six connections, as many as the followers of three nodes have, fetch for SECONDS at each rate of loss.
"""
import concurrent.futures
import os
import socket
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))

import net  # noqa: E402

CONNECTIONS, PORT = 6, 9092
ANSWER = 1 << 20  # replica.fetch.max.bytes
SECONDS = int(os.environ.get("SECONDS") or 30)


def answer(conn):
    while conn.recv(1):
        conn.sendall(bytes(ANSWER))


def lead(host):
    door = socket.create_server((host, PORT))
    print(flush=True)
    while True:
        threading.Thread(target=answer, args=(door.accept()[0],), daemon=True).start()


def fetch(conn):
    """kB a second."""
    got, end = 0, time.monotonic() + SECONDS
    while (left := end - time.monotonic()) > 0:
        conn.settimeout(left)
        if got % ANSWER == 0:
            conn.send(b"?")
        try:
            got += len(conn.recv(ANSWER))
        except TimeoutError:
            break
    return got // SECONDS // 1000


def follow(host):
    conns = [socket.create_connection((host, PORT)) for _ in range(CONNECTIONS)]
    print(flush=True)
    input()
    with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
        print(*sorted(pool.map(fetch, conns)), flush=True)
    input()


def measure(part):
    cluster, ends = net.FarCluster(), []
    try:
        for node, role in zip(cluster.nodes.values(), ("lead", "follow")):
            command = ["nsenter", "-t", str(node.room.pid), "-n", sys.executable, __file__, role, cluster.nodes[1].host]
            ends.append(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
            ends[-1].stdout.readline()
        cluster.lose(part)
        print(file=ends[-1].stdin, flush=True)
        return ends[-1].stdout.readline().strip()
    finally:
        for end in ends:
            end.kill()
            end.wait()
        cluster.close()


def main():
    if len(sys.argv) == 3:
        return {"lead": lead, "follow": follow}[sys.argv[1]](sys.argv[2])
    closed = net.enter_room()
    if closed:
        sys.exit("Not measured: %s." % closed)
    print("LOST  KB A SECOND ON EACH CONNECTION (the values of the drill's records alone are 200)")
    for percent in 1, 10, 30:
        print("%2d %%  %s" % (percent, measure(percent / 100)), flush=True)


if __name__ == "__main__":
    main()
