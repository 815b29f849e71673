"""A stream processor that turns each order into exactly one invoice, through its own crash and a failover drill.

    orders -> processor -> invoices

One transaction holds a batch of invoices and the offsets of their orders, so either both count or neither does.
Run it in the directory where `cairn dev` was started: the drill kills the brokers of ./cairn-dev.
"""
import collections
import dataclasses
import multiprocessing
import os
import signal
import subprocess
import uuid

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition  # type: ignore[import]
from confluent_kafka.admin import AdminClient, NewTopic  # type: ignore[import]

# The drill breaks connections on purpose, so the client logs only critical errors.
CLUSTER = {"bootstrap.servers": os.environ.get("CAIRN_BOOTSTRAP", "localhost:9092"), "log_level": 2}
DRILL = ["cairn", "drill", "kill-leader", "--times", "3", "--dir", "cairn-dev"]
PARTITIONS = 3
BATCH = 50


@dataclasses.dataclass
class Names:
    orders: str
    invoices: str
    processor: str  # This is both its group id and its transactional id.


def partitions_of(topic: str) -> list[TopicPartition]:
    return [TopicPartition(topic, number) for number in range(PARTITIONS)]


def new_consumer(group: str, settings: dict[str, object]) -> Consumer:
    return Consumer(CLUSTER | {"group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False} | settings)


# ---- The processor ----

def take_over(names: Names) -> Producer:
    """Fences the previous producer with this id, and waits until its last transaction is committed or aborted."""
    producer = Producer(CLUSTER | {"transactional.id": names.processor})
    producer.init_transactions()
    return producer


def process(names: Names, crash: bool) -> None:
    producer = take_over(names)
    consumer = new_consumer(names.processor, {"isolation.level": "read_committed"})
    consumer.assign(partitions_of(names.orders))

    while True:
        orders = consumer.consume(BATCH, timeout=0.1)
        if not orders:
            continue

        producer.begin_transaction()
        next_offsets = {}
        for order in orders:
            if order.error():
                raise KafkaException(order.error())
            producer.produce(names.invoices, key=order.key(), value=b"invoice for " + order.value())
            next_offsets[order.partition()] = order.offset() + 1

        # This is the worst moment for a crash: the invoices are in the log, and the offsets are not.
        if crash:
            producer.flush()
            os.kill(os.getpid(), signal.SIGKILL)

        offsets = [TopicPartition(names.orders, partition, offset) for partition, offset in next_offsets.items()]
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
        producer.commit_transaction()


def run_processor(names: Names, crash: bool) -> None:
    """Any error ends the process. The next one continues at the offsets of the last committed transaction."""
    try:
        process(names, crash)
    except KafkaException as error:
        raise SystemExit(f"The processor will be restarted: {error}") from error


# ---- The load, the faults and the check ----

class Experiment:
    def __init__(self, names: Names) -> None:
        self.names = names
        self.producer = Producer(CLUSTER | {"enable.idempotence": True})
        self.sent = 0
        self.start_processor(crash=True)

    def start_processor(self, crash: bool) -> None:
        # The client library has threads, which do not survive a fork.
        context = multiprocessing.get_context("spawn")
        self.processor = context.Process(target=run_processor, args=(self.names, crash), daemon=True)
        self.processor.start()

    def supervise(self) -> None:
        """Restarts the processor if it has ended, as systemd or Kubernetes would."""
        self.processor.join(timeout=0.05)
        if not self.processor.is_alive():
            self.start_processor(crash=False)

    def send_orders(self, count: int) -> None:
        for number in range(self.sent, self.sent + count):
            self.producer.produce(self.names.orders, key=str(number), value=f"order {number}")
        self.sent += count

    def wait_until_processed(self) -> None:
        self.producer.flush()
        consumer = new_consumer(self.names.processor, {})

        # A partition without a committed offset reports a negative one.
        while sum(max(0, one.offset) for one in consumer.committed(partitions_of(self.names.orders))) < self.sent:
            self.supervise()
        consumer.close()

    def run_drill(self) -> None:
        with subprocess.Popen(DRILL) as drill:
            while drill.poll() is None:
                self.send_orders(10)
                self.supervise()

        if drill.returncode:
            raise SystemExit("The drill failed; see its error above.")

    def stop_processor(self) -> None:
        self.processor.kill()
        self.processor.join()
        take_over(self.names)


def read_all(topic: str, isolation: str) -> collections.Counter[str]:
    consumer = new_consumer("invoice-check", {"isolation.level": isolation, "enable.partition.eof": True})
    consumer.assign(partitions_of(topic))
    values: collections.Counter[str] = collections.Counter()
    finished: set[int] = set()

    while len(finished) < PARTITIONS:
        message = consumer.poll()
        if not message.error():
            values[message.value().decode()] += 1
        elif message.error().code() == KafkaError._PARTITION_EOF:
            finished.add(message.partition())
        else:
            raise KafkaException(message.error())

    consumer.close()
    return values


def check(names: Names, sent: int) -> None:
    expected = collections.Counter(f"invoice for order {number}" for number in range(sent))
    committed = read_all(names.invoices, "read_committed")
    aborted = read_all(names.invoices, "read_uncommitted") - committed
    missing, extra = expected - committed, committed - expected

    print(f"{sent} orders, {committed.total()} invoices: {missing.total()} missing, {extra.total()} duplicated")
    print(f"{aborted.total()} more invoices are in aborted transactions, which read_committed consumers skip")
    if missing or extra:
        raise SystemExit(1)


def main() -> None:
    # Each run has topics of its own, so that the check sees only its records.
    prefix = f"billing-{uuid.uuid4().hex[:6]}"
    names = Names(orders=f"{prefix}.orders", invoices=f"{prefix}.invoices", processor=prefix)
    admin = AdminClient(CLUSTER)
    for future in admin.create_topics([NewTopic(names.orders, PARTITIONS), NewTopic(names.invoices, PARTITIONS)]).values():
        future.result()

    print("Killing the processor in the middle of a transaction", flush=True)
    experiment = Experiment(names)
    experiment.send_orders(100)
    experiment.wait_until_processed()

    print("Killing a partition leader three times, while orders arrive", flush=True)
    experiment.run_drill()
    experiment.wait_until_processed()

    experiment.stop_processor()
    check(names, experiment.sent)


if __name__ == "__main__":
    main()
