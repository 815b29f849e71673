"""Test helpers for members of consumer groups."""
import threading

import confluent_kafka

from support.cluster import GUARD_S


class Member(threading.Thread):
    """A consumer that counts what it was given and commits after each record."""

    def __init__(self, cluster, group, topic, **settings):
        super().__init__(daemon=True)
        options = {"bootstrap.servers": cluster.bootstrap, "group.id": group, "auto.offset.reset": "earliest",
                   "enable.auto.commit": False, "heartbeat.interval.ms": 300}
        options.update({name.replace("_", "."): value for name, value in settings.items()})
        self.seen, self.errors, self.assigned = [], [], set()
        self.ending = threading.Event()
        self.consumer = confluent_kafka.Consumer(options)
        self.consumer.subscribe([topic], on_assign=self._on_assign, on_revoke=self._on_revoke)
        self.start()

    def _on_assign(self, consumer, partitions):
        self.assigned = self.assigned | {p.partition for p in partitions}

    def _on_revoke(self, consumer, partitions):
        self.assigned = self.assigned - {p.partition for p in partitions}

    def run(self):
        while not self.ending.is_set():
            message = self.consumer.poll(0.1)
            if message is None:
                continue
            if message.error():
                self.errors.append(message.error())
                continue
            self.seen.append((message.partition(), message.offset()))
            try:
                self.consumer.commit(message, asynchronous=False)
            except confluent_kafka.KafkaException as error:
                self.errors.append(error)
        self.consumer.close()

    def stop(self):
        self.ending.set()
        self.join(GUARD_S)
        assert not self.is_alive()
