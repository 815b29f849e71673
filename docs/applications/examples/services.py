"""Four services of a shop that exchange events, and never call each other.

    checkout -> shop.orders -> payments -> shop.payments -> shipping
                                                         -> email

Each service is a process with a consumer group of its own, so shipping and email both get every payment.
"""
import json
import multiprocessing
import os
from collections.abc import Iterator
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer  # type: ignore[import]
from confluent_kafka.admin import AdminClient, NewTopic  # type: ignore[import]

Event = dict[str, Any]

# At level 4 the client logs only warnings and errors.
CLUSTER = {"bootstrap.servers": os.environ.get("CAIRN_BOOTSTRAP", "localhost:9092"), "log_level": 4}
CARD_LIMIT = 100
ORDERS: list[Event] = [
    {"order": "A-1", "customer": "alice", "amount": 30},
    {"order": "A-2", "customer": "alice", "amount": 250},
    {"order": "A-3", "customer": "alice", "amount": 45},
]


def report(line: str) -> None:
    """Prints the line with a single write, because the services share a terminal."""
    print(line + "\n", end="", flush=True)


def create_topics(*names: str) -> None:
    admin = AdminClient(CLUSTER)
    for future in admin.create_topics([NewTopic(name, num_partitions=3) for name in names]).values():
        error = future.exception()
        if error and error.args[0].code() != KafkaError.TOPIC_ALREADY_EXISTS:
            raise error


def new_producer() -> Producer:
    """An idempotent producer waits for all in-sync replicas, and its retries write no duplicates."""
    return Producer(CLUSTER | {"enable.idempotence": True})


def publish(producer: Producer, topic: str, event: Event) -> None:
    """Returns when the event is stored. The customer is the key, so a customer's events stay in order."""
    def check(error: KafkaError | None, _message: object) -> None:
        if error:
            raise KafkaException(error)

    producer.produce(topic, key=event["customer"], value=json.dumps(event), on_delivery=check)
    producer.flush()


def events(group: str, topic: str) -> Iterator[Event]:
    """Yields one event for each order of this run. A real service would go on for ever."""
    consumer = Consumer(CLUSTER | {"group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe([topic])

    for _ in ORDERS:
        message = consumer.poll()
        if message.error():
            raise KafkaException(message.error())

        yield json.loads(message.value())

        # The commit follows the work. After a crash between the two, the event is handled again: at least once.
        consumer.commit(message, asynchronous=False)

    consumer.close()


def checkout() -> None:
    producer = new_producer()
    for order in ORDERS:
        report(f"checkout: {order['order']} placed for {order['amount']}")
        publish(producer, "shop.orders", order)


def payments() -> None:
    producer = new_producer()
    for order in events("payments-service", "shop.orders"):
        status = "paid" if order["amount"] <= CARD_LIMIT else "declined"
        report(f"payments: {order['order']} {status}")
        publish(producer, "shop.payments", {**order, "status": status})


def shipping() -> None:
    for payment in events("shipping-service", "shop.payments"):
        if payment["status"] == "paid":
            report(f"shipping: {payment['order']} sent")


def email() -> None:
    for payment in events("email-service", "shop.payments"):
        report(f"email: told {payment['customer']} that {payment['order']} was {payment['status']}")


def main() -> None:
    create_topics("shop.orders", "shop.payments")

    # The client library has threads, which do not survive a fork.
    context = multiprocessing.get_context("spawn")
    services = [context.Process(target=service, daemon=True) for service in (checkout, payments, shipping, email)]
    for service in services:
        service.start()

    for service in services:
        service.join()
        if service.exitcode:
            raise SystemExit("A service failed; see its error above.")


if __name__ == "__main__":
    main()
