"""make bench W=connections: the longest iteration of each event loop while 10,000 connections are listed.

It takes up to three minutes, since the metric has to forget how the connections were opened. Run it on an idle machine.
"""
import contextlib
import resource
import sys
import time

from support.clients import produce_frame
from support.cluster import Cluster
from support.data_loops import FOUR_LOOPS, by_loop, connected
from support.raw_requests import batch_of

CONNECTIONS, LISTINGS, LONGEST_MS, METRIC_WINDOW_S = 10000, 10, 5, 120


def longest_ms(cluster: Cluster) -> dict[str, float]:
    return {loop: round(seconds * 1000, 2) for loop, seconds in by_loop(cluster.nodes[1], "cairn_loop_iteration_max_seconds").items()}


def main() -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    cluster = Cluster(1, environment=FOUR_LOOPS, log_write_caching="true")
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.close)
        cluster.start().create("t", partitions=4)
        for number in range(CONNECTIONS):
            send, receive = stack.enter_context(connected(cluster.nodes[1]))
            send(produce_frame("t", [(number % 4, batch_of(b"x", 0))], 1))
            receive()

        time.sleep(METRIC_WINDOW_S)
        print("ms before listing:", longest_ms(cluster))
        for _ in range(LISTINGS):
            assert f"of {CONNECTIONS} connections" in cluster.run("connection", "list").stderr
            assert cluster.ask("connection", "list", "--by", "user", "--topic", "t")[0]["connections"] == CONNECTIONS

        after = longest_ms(cluster)
        print("ms after listing: ", after)
        if max(after.values()) > LONGEST_MS:
            sys.exit(f"an iteration took more than {LONGEST_MS} ms")
