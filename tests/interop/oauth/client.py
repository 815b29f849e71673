"""librdkafka produces a record and consumes the topic: client.py TOPIC NAME=VALUE... Prints the values, or an error."""

import sys

from confluent_kafka import Consumer, KafkaException, Producer

WAIT_S = 60


def fail(error, *_):
    if error:
        print(error.name(), error.str())
        sys.exit(1)


def main():
    topic, settings = sys.argv[1], dict(word.split("=", 1) for word in sys.argv[2:])
    settings["error_cb"] = lambda error: fail(error) if error.name() == "_AUTHENTICATION" else None
    producer = Producer(settings)
    producer.produce(topic, b"from librdkafka", on_delivery=fail)
    assert producer.flush(WAIT_S) == 0
    consumer = Consumer(settings | {"group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    record = consumer.poll(WAIT_S)
    if record.error():
        raise KafkaException(record.error())
    print(record.value().decode())
    consumer.close()


main()
