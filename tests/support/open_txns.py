"""Test helpers for open transactions."""

from support.clients import Writer
from support.cluster import GUARD_S


def open_transaction(cluster, topic):
    writer = Writer(cluster, topic, transactional_id=topic, transaction_timeout_ms=GUARD_S * 1000)
    writer.producer.init_transactions(GUARD_S)
    writer.producer.begin_transaction()
    writer.write(b"in a transaction")
    writer.finish()
    return writer.producer
