"""Test helpers for transactions."""

import confluent_kafka

from support.cluster import GUARD_S


def producer_of(cluster, txn_id, **settings):
    options = {"bootstrap.servers": cluster.bootstrap, "transactional.id": txn_id, "linger.ms": 1,
               "transaction.timeout.ms": 60000, "topic.metadata.refresh.interval.ms": 1000}
    options.update({name.replace("_", "."): value for name, value in settings.items()})
    producer = confluent_kafka.Producer(options)
    producer.init_transactions(GUARD_S)
    return producer
