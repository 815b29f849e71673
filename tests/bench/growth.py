"""make bench W=growth: what a node's parts cost as they grow from few to many.

Each table ends with the cost of one more unit. That may fall, since there is always something that does not grow,
but where it rises by more than half from one line to the next it is marked: that is work that nobody asked for.
"""
import time

from support.cluster import Cluster
from workloads import READ_MUCH, Meter, Visitors, fill, load, restarted_ms, result_of, start_load, wait_idle


def show(what, columns, rows):
    """`rows`: the number of units, then a value for each column. Cost per unit stands behind it."""
    print("\n%s" % what)
    print("%10s" % "" + "".join("%22s%14s" % (column, "each") for column in columns))
    before = None
    for units, *values in rows:
        each = [value / units for value in values]
        marks = ["!" if before and one > 1.5 * old > 0 else " " for one, old in zip(each, before or each)]
        print("%10s" % format(units, ",") + "".join("%22.1f%13.4f%s" % cells for cells in zip(values, each, marks)), flush=True)
        before = each


def with_node(measure, units, **settings):
    cluster = Cluster(1, auto_create_topics_enable="false", **settings)
    try:
        cluster.start()
        return (units, *measure(cluster, units))
    finally:
        cluster.close()


def partitions(cluster, count):
    meter = Meter(cluster)
    before = meter.memory_mb()
    begin = time.monotonic()
    cluster.create("t", partitions=count, replicas=1)
    created_ms = (time.monotonic() - begin) * 1000
    wait_idle(cluster, rests=True)
    meter = Meter(cluster)
    time.sleep(10)
    memory_kb, idle_ms = (meter.memory_mb() - before) * 1024, meter.used_cpu_s() * 1000
    clean_ms = restarted_ms(cluster, lambda node: node.stop())
    return created_ms, memory_kb, idle_ms, clean_ms, restarted_ms(cluster, lambda node: node.kill())


def connections(cluster, count):
    Visitors(cluster.nodes[1], 100).close()
    before = Meter(cluster).memory_mb()
    meter = Meter(cluster)
    visitors = Visitors(cluster.nodes[1], count)
    greeting_ms, memory_kb = meter.used_cpu_s() * 1000, (meter.memory_mb() - before) * 1024
    meter = Meter(cluster)
    time.sleep(10)
    idle_ms = meter.used_cpu_s() * 1000
    visitors.close()
    return greeting_ms, memory_kb, idle_ms


def readers(cluster, count):
    fill(cluster, "t", 500000)
    meter = Meter(cluster)
    for process in [start_load("consume", cluster, "t", 500000, **READ_MUCH) for _ in range(count)]:
        result_of(process)
    return (meter.used_cpu_s() * 1000,)


def old_records(cluster, gigabytes):
    fill(cluster, "t", 1000000 * gigabytes)
    clean_ms = restarted_ms(cluster, lambda node: node.stop())
    load("produce", cluster, "t", 1, 100, 0)
    return clean_ms, restarted_ms(cluster, lambda node: node.kill())


def main():
    show("Partitions of a node", ("made in ms", "memory KB", "CPU ms idle for 10 s", "restart ms", "after kill -9 ms"),
         [with_node(partitions, count) for count in (1, 1000, 10000)])
    show("Idle connections", ("CPU ms to let them in", "memory KB", "CPU ms idle for 10 s"),
         [with_node(connections, count) for count in (1, 1000, 10000)])
    show("Consumers of the same 500 MB", ("CPU ms",), [with_node(readers, count) for count in (1, 4, 16)])
    show("GB of old records", ("restart ms", "after kill -9 ms"), [with_node(old_records, size) for size in (1, 5, 20)])
