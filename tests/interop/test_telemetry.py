"""Kafka's own clients tell of themselves (KIP-714) as soon as somebody subscribes to it."""
from support.cluster import wait_for
from support.metrics import read, total
from support.schemas import call
from transcript import TOOLS

RECORDS = 50


def test_java_clients_tell_what_they_do(jvm, cluster):
    cluster.cairn("kafka-client-metrics", "--alter", "--name", "all", "--metrics", "*", "--interval", 500)
    cluster.create("t")
    # A client that finds no subscription asks again in five minutes. A broker that has the topic has the subscription.
    wait_for(lambda: all(call(node, "metadata", 0, topics=[])["topics"] for node in cluster.nodes.values()), "the topic on each broker")

    where = "--bootstrap-server", cluster.bootstrap, "--topic", "t"
    consumer = jvm.start(TOOLS["kafka-console-consumer"], *where, "--from-beginning", "--command-property", "client.id=reader", text=None)
    producer = jvm.start(TOOLS["kafka-console-producer"], *where, "--command-property", "client.id=writer", text=None)
    producer.write("".join("%d\n" % i for i in range(RECORDS)))

    def told(name, client, count):
        return total(read(cluster), "org_apache_kafka_" + name, client_id=client, topic="t") == count

    wait_for(lambda: told("producer_topic_record_send_total", "writer", RECORDS), "the producer to tell what it wrote")
    wait_for(lambda: told("consumer_fetch_manager_records_consumed_total", "reader", RECORDS), "the consumer to tell what it read")
    # It counts a record when it sends it, and the time when the answer has come.
    writer, = wait_for(lambda: [c for c in cluster.ask("clients") if c["client"] == "writer" and c["produce_ms"] is not None],
                       "the producer to tell how long it took")
    assert writer["software"] == "apache-kafka-java"
    assert writer["errors"] == 0 and writer["produce_ms"] >= 0
    assert wait_for(lambda: [c for c in cluster.ask("clients") if c["client"] == "reader" and c["lag"] == 0], "a lag of none")
    producer.write_end()
    producer.wait()
    consumer.stop()
    wait_for(lambda: cluster.ask("clients") == [], "both to be forgotten")
