"""read_to_end.py CLIENT BOOTSTRAP TOPIC ISOLATION FETCH_BYTES END: reads partition 0 from its start.

It prints "offset key value" for each record, and exits with 0 once the client has reached END without an error.
The share consumer has no position, so the record before END has to exist. Its group is TOPIC-ISOLATION-END.
"""
import asyncio
import sys

client, bootstrap, topic, isolation = sys.argv[1:5]
fetch_bytes, end = map(int, sys.argv[5:])
SETTINGS = {"bootstrap_servers": bootstrap.split(","), "isolation_level": isolation, "max_partition_fetch_bytes": fetch_bytes,
            "auto_offset_reset": "earliest", "enable_auto_commit": False, "fetch_max_wait_ms": 20}


def show(offset, key, value):
    print(offset, key.decode(), (value or b"").decode().strip(), flush=True)


def read_by_kafka_python():
    import kafka
    consumer, partition = kafka.KafkaConsumer(**SETTINGS), kafka.TopicPartition(topic, 0)
    consumer.assign([partition])
    while (consumer.position(partition) or 0) < end:
        for record in consumer.poll(100).get(partition, ()):
            show(record.offset, record.key, record.value)
    consumer.close()


async def read_by_aiokafka():
    import aiokafka
    partition = aiokafka.TopicPartition(topic, 0)
    async with aiokafka.AIOKafkaConsumer(**SETTINGS) as consumer:
        consumer.assign([partition])
        while await consumer.position(partition) < end:
            for record in (await consumer.getmany(timeout_ms=100)).get(partition, ()):
                show(record.offset, record.key, record.value)


def read_by_share_consumer():
    import confluent_kafka
    offset = -1
    with confluent_kafka.ShareConsumer({"bootstrap.servers": bootstrap, "group.id": f"{topic}-{isolation}-{end}"}) as consumer:
        consumer.subscribe([topic])
        while offset < end - 1:
            for record in consumer.poll(0.1):
                if record.error():
                    raise confluent_kafka.KafkaException(record.error())
                offset = record.offset()
                show(offset, record.key(), record.value())


{"kafka-python": read_by_kafka_python, "aiokafka": lambda: asyncio.run(read_by_aiokafka()), "share": read_by_share_consumer}[client]()
