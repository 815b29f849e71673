"""Kafka's own Java clients (java/Clients.java) against three brokers."""
import confluent_kafka
import pytest

from jvm import NEW, OLD
from support.clients import kcat, read_all, read_committed, wear_out


@pytest.fixture(params=(NEW, *OLD))
def each_jvm(jvms, request):
    return jvms[request.param]


def test_records_come_out_as_they_went_in(each_jvm, cluster):
    cluster.create("t", partitions=2)
    each_jvm.run("Clients", "records", cluster.bootstrap, "t")


def test_transactions(jvm, cluster):
    cluster.create("t", partitions=2)
    jvm.run("Clients", "transactions", cluster.bootstrap, "t")


def test_a_chain_processes_each_record_once_while_brokers_die(each_jvm, cluster):
    cluster.create("in", partitions=3)
    cluster.create("out", partitions=3)
    fed = 0

    def feed(count):
        nonlocal fed
        kcat(cluster, "-P", "-t", "in", "-X", "enable.idempotence=true", text="".join("%d\n" % i for i in range(fed, fed + count)))
        fed += count

    def done():
        return max([int(line) for line in chain.out.splitlines() if line.isdigit()], default=0)

    chain = each_jvm.start("Clients", "chain", cluster.bootstrap, "in", "out", 3 * 2000)
    for node in cluster.nodes.values():
        before = fed
        feed(1000)
        chain.wait_for(lambda: done() > before, "progress")
        node.kill()
        feed(1000)
        chain.wait_for(lambda: done() == fed, "all records without node %d" % node.id)
        node.start()
        cluster.wait_in_sync("out")
    chain.wait()
    assert read_committed(cluster, "out", fed, partitions=3) == sorted(b"%d" % i for i in range(fed))


def test_a_chain_goes_on_when_the_epochs_of_its_producer_id_are_used_up(jvm, clusters):
    """Each transaction takes one, and has the next producer told to the client."""
    cluster = clusters(nodes=1)
    cluster.create("in")
    cluster.create("out")
    confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "x"}).init_transactions()  # There is a coordinator now.
    worn_out = wear_out(cluster.nodes[1], "out", 32750)
    kcat(cluster, "-P", "-t", "in", "-X", "enable.idempotence=true", text="".join("%d\n" % i for i in range(2000)))
    jvm.run("Clients", "chain", cluster.bootstrap, "in", "out", 2000)  # 50 records in a transaction.
    read_committed(cluster, "out", 2000)
    assert [value for _, value in read_all(cluster, "out", isolation_level="read_committed")[0]] == [b"%d" % i for i in range(2000)]
    producer, = [txn["producer"] for txn in cluster.ask("txn", "list") if txn["id"] == "out"]
    assert producer != worn_out
