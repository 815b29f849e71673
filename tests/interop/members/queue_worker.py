"""A worker of a share group by confluent-kafka; see ../queue_workers.py."""
import sys
import time

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer

servers, group, topic, fail_until_ms = sys.argv[1:]
consumer = ShareConsumer({"bootstrap.servers": servers, "group.id": group, "share.acknowledgement.mode": "explicit"})
consumer.subscribe([topic])
accepted = 0

while True:
    try:
        records = consumer.poll(1)
    except KafkaException as error:
        print(error, file=sys.stderr)
        continue

    at_ms, lines = int(time.time() * 1000), []
    for record in records:
        time.sleep(2 * record.value().startswith(b"s"))
        fails = at_ms < int(fail_until_ms) or (record.value().startswith(b"r") and record.delivery_count() == 1)
        consumer.acknowledge(record, AcknowledgeType.RELEASE if fails else AcknowledgeType.ACCEPT)
        accepted += not fails
        if not record.value().startswith(b"q"):
            lines.append(f"read {record.offset()} {record.delivery_count()} {at_ms} {record.timestamp()[1]}")

    if len(records):
        is_committed = not any(consumer.commit_sync().values())
        print("".join(f"{line} {is_committed:d}\n" for line in lines) + f"accepted {accepted} {at_ms}", flush=True)
