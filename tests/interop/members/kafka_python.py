"""A group member by kafka-python; see confluent.py."""
import os
import signal
import sys

import kafka

servers, group, topic = sys.argv[1:4]
running, joined = [True], []
signal.signal(signal.SIGTERM, lambda *_: running.clear())
consumer = kafka.KafkaConsumer(bootstrap_servers=servers.split(","), group_id=group, auto_offset_reset="earliest", enable_auto_commit=False,
                               session_timeout_ms=6000, heartbeat_interval_ms=500)


def say(*words):
    print(*words, flush=True)


def begin_anew(*_):
    """Version 3.0.12 can stop for ever amid a rebalance, with nothing under way, in poll() or while that returns nothing.

    Somebody has to restart it. If we owe it an answer, it waits.
    """
    if consumer._client.in_flight_request_count():
        signal.alarm(1)
        return
    say("#", "it hangs")
    signal.alarm(0)
    os.execv(sys.executable, [sys.executable, *sys.argv])


class Listener(kafka.ConsumerRebalanceListener):
    def on_partitions_revoked(self, revoked):
        joined.clear()
        say("holds", "?")  # Nothing may be committed here; that is done after each poll.

    def on_partitions_assigned(self, assigned):
        joined[:] = [True]
        say("holds", consumer.group_metadata().generation_id, *sorted(part.partition for part in consumer.assignment()))


signal.signal(signal.SIGALRM, begin_anew)
consumer.subscribe([topic], listener=Listener())
signal.alarm(10)
while running:
    if joined:
        signal.alarm(10)
    try:
        found = consumer.poll(100)
    except kafka.errors.KafkaConnectionError as error:
        say("#", repr(error))  # It comes out here when a broker dies while the client looks for the coordinator.
        continue
    for part, records in found.items():
        for record in records:
            say("read", part.partition, record.offset, record.value.decode())
    try:
        if found:
            consumer.commit()
    except kafka.errors.KafkaError as error:
        say("#", repr(error))  # No longer ours: then somebody reads it again.
signal.alarm(0)
consumer.close()
say("left")
