"""What tests do with stock clients."""
import socket
import struct
import subprocess

import confluent_kafka

from support.cluster import GUARD_S, wait_for

# For kafka-python, which otherwise gives up when a broker does not answer within two seconds.
PATIENTLY = {"api_version_auto_timeout_ms": GUARD_S * 1000}
# What librdkafka says while a coordinator moves, and leaves asking again to us.
MOVING = {getattr(confluent_kafka.KafkaError, name) for name in (
    "NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE", "COORDINATOR_LOAD_IN_PROGRESS", "_WAIT_COORD", "_TRANSPORT", "_TIMED_OUT")}


def kcat(cluster, *arguments, text=None):
    command = ["kcat", "-b", cluster.bootstrap, "-m", str(GUARD_S), *map(str, arguments)]
    done = subprocess.run(command, input=text, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=GUARD_S)
    assert done.returncode == 0, "%s\n%s" % (" ".join(command), done.stderr)
    return done.stdout


class Writer:
    """Counts what was acknowledged; a record that comes to nothing fails the test."""

    def __init__(self, cluster, topic, on_throttle=None, **settings):
        self.topic = topic
        self.acknowledged = []
        self.failed = []
        options = {"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True, "linger.ms": 1,
                   "message.timeout.ms": GUARD_S * 1000, "topic.metadata.refresh.interval.ms": 1000}
        options.update({name.replace("_", "."): value for name, value in settings.items()})
        if on_throttle:
            options["throttle_cb"] = on_throttle
        self.producer = confluent_kafka.Producer(options)

    def _done(self, error, message):
        if error:
            self.failed.append(str(error))
        else:
            self.acknowledged.append((message.partition(), message.offset(), message.value()))

    def write(self, value, **how):
        while True:
            try:
                self.producer.produce(self.topic, value, on_delivery=self._done, **how)
                break
            except BufferError:
                self.producer.poll(0.05)
        self.producer.poll(0)

    def finish(self):
        left = self.producer.flush(GUARD_S)
        assert not left and not self.failed, (left, self.failed[:3])
        return self.acknowledged


def lines_of(cluster, topic, form, **settings):
    """
    A line for each record from the start to the end as it is now.

    A new leader hears from the other replicas how much is committed, and until then its fetches end too early, as
    with Kafka. Who asks for the end waits for that (KIP-207); kcat does not ask.
    """
    cluster.cairn("topic", "offsets", topic)
    options = [part for name, value in settings.items() for part in ("-X", "%s=%s" % (name.replace("_", "."), value))]
    return kcat(cluster, "-C", "-t", topic, "-e", "-q", "-f", form + "\n", *options).splitlines()


def read_all(cluster, topic, partitions=1, **settings):
    """{partition: [(offset, value), ...]}"""
    records = {p: [] for p in range(partitions)}
    for line in lines_of(cluster, topic, "%p %o %s", **settings):
        partition, offset, value = line.split(" ", 2)
        records[int(partition)].append((int(offset), value.encode()))
    return records


def check_complete(cluster, topic, writer, partitions=1):
    """All that was acknowledged is there once, at the place that was told, in order."""
    acknowledged = writer.finish()
    records = read_all(cluster, topic, partitions)
    for partition, found in records.items():
        offsets = [offset for offset, _ in found]
        assert offsets == sorted(set(offsets))
        expected = sorted((offset, value) for p, offset, value in acknowledged if p == partition)
        assert found == expected


def read_committed(cluster, topic, count, partitions=1):
    """
    The values, sorted, once there are so many.

    A commit is answered when it is decided. What it committed shows a moment later, as with Kafka.
    """
    def values():
        records = read_all(cluster, topic, partitions, isolation_level="read_committed")
        found = sorted(value for part in records.values() for _, value in part)
        return found if len(found) >= count else None

    return wait_for(values, "%d committed records" % count)


def committed_offsets(consumer, partitions):
    """The same with the offsets that its group has committed."""
    def ask():
        try:
            return consumer.committed(partitions, timeout=GUARD_S)
        except confluent_kafka.KafkaException as error:
            assert error.args[0].code() in MOVING, error

    return wait_for(ask, "the coordinator")


def coordinator_of(cluster, name, topic="__consumer_offsets"):
    """Of a group, or in __transaction_state of a transactional id: who leads the partition it hashes to in Java."""
    number = 0
    for character in name:
        number = (number * 31 + ord(character)) & 0xFFFFFFFF
    number = number - (1 << 32) if number >= 1 << 31 else number
    return cluster.leader(topic, abs(number) % 50)


def ask(node, key, version, body):
    """Sends a request that the clients at hand do not know, and yields the answer behind its correlation id."""
    frame = struct.pack(">hhih", key, version, 7, -1) + body
    with socket.create_connection((node.host, node.port), GUARD_S) as connection:
        connection.sendall(struct.pack(">i", len(frame)) + frame)
        answer = connection.makefile("rb")
        return answer.read(struct.unpack(">i", answer.read(4))[0])[4:]


def text(value):
    return struct.pack(">h", -1) if value is None else struct.pack(">h", len(value)) + value.encode()


def produce(node, topic, batch, version, acks=1, timeout_ms=GUARD_S * 1000):
    """The error code that a batch gets."""
    request = struct.pack(">hhii", -1, acks, timeout_ms, 1) + text(topic) + struct.pack(">iii", 1, 0, len(batch)) + batch
    return struct.unpack_from(">h", ask(node, 0, version, request), 4 + len(text(topic)) + 8)[0]


def produce_frame(topic, batches, acks):
    """A request as it travels; `batches` is a list of (partition, batch)."""
    body = struct.pack(">hhii", -1, acks, 30000, 1) + text(topic) + struct.pack(">i", len(batches))
    body += b"".join(struct.pack(">ii", partition, len(batch)) + batch for partition, batch in batches)
    return struct.pack(">ihhih", len(body) + 10, 0, 7, 0, -1) + body


def metric(node, name):
    return next(int(line.split()[1]) for line in node.get("/metrics").splitlines() if line.startswith(name + " "))


def dropped(node, reason):
    return metric(node, 'kafka_server_socket_server_metrics_connection_dropped_total{reason="%s"}' % reason)


def wear_out(node, txn_id, epoch):
    """Begins new lives of a transactional id until it is in this epoch; yields its producer id."""
    body = text(txn_id) + struct.pack(">i", 60000)
    frame = struct.pack(">ihhih", 10 + len(body), 22, 0, 7, -1) + body
    with socket.create_connection((node.host, node.port), GUARD_S) as connection:
        answers = connection.makefile("rb")
        left = 1
        while left > 0:
            connection.sendall(frame * min(left, 500))
            for _ in range(min(left, 500)):
                error, producer, now = struct.unpack(">hqh", answers.read(24)[12:])
                assert not error, error
            left = epoch - now
    assert now == epoch, now
    return producer


def set_quota(cluster, entity, key, value):
    """AlterClientQuotas; `entity` is a list of types and names. None removes the quota. Yields the error code."""
    one = struct.pack(">i", 1)
    parts = b"".join(text(kind) + text(name) for kind, name in entity)
    ops = one + text(key) + struct.pack(">d?", value or 0, value is None)
    answer = ask(cluster.nodes[1], 49, 0, one + struct.pack(">i", len(entity)) + parts + ops + b"\0")
    return struct.unpack(">h", answer[8:10])[0]


def describe_from(node, topics, topic, partition, limit=2000):
    """DescribeTopicPartitions from a cursor on; yields the error code of the first topic in the answer."""
    def short(value):
        return bytes([len(value) + 1]) + value.encode()

    body = b"\0" + bytes([len(topics) + 1]) + b"".join(short(name) + b"\0" for name in topics)
    body += struct.pack(">ib", limit, 1) + short(topic) + struct.pack(">i", partition) + b"\0\0"
    return struct.unpack(">h", ask(node, 75, 0, body)[6:8])[0]


def packed(value):
    """As newer versions write texts and lists of items that are packed already; None is null."""
    if value is None:
        return b"\0"
    parts = value if isinstance(value, list) else [value.encode()]
    return bytes([(len(value) if isinstance(value, list) else len(parts[0])) + 1]) + b"".join(parts)


def heartbeat(node, group, member, epoch, names=None, regex=None, assignor=None, version=1):
    """ConsumerGroupHeartbeat; yields the error code."""
    body = b"\0" + packed(group) + packed(member) + struct.pack(">i", epoch) + packed(None) * 2 + struct.pack(">i", 60000 if epoch == 0 else -1)
    body += packed(names) + (packed(regex) if version else b"") + packed(assignor) + packed([] if epoch == 0 else None) + b"\0"
    return struct.unpack(">h", ask(node, 68, version, body)[5:7])[0]


def commit(node, group, member, generation, topic, version=9):
    """OffsetCommit of partition 0; yields the error code."""
    offset = struct.pack(">iqi", 0, 5, -1)
    if version >= 8:
        body = b"\0" + packed(group) + struct.pack(">i", generation) + packed(member) + packed(None)
        body += packed([packed(topic) + packed([offset + packed("") + b"\0"]) + b"\0"]) + b"\0"
        return struct.unpack(">h", ask(node, 8, version, body)[-5:-3])[0]
    body = text(group) + struct.pack(">i", generation) + text(member) + text(None)
    body += struct.pack(">i", 1) + text(topic) + struct.pack(">i", 1) + offset + text("")
    return struct.unpack(">h", ask(node, 8, version, body)[-2:])[0]


def delete_records(node, topic, offset, partition=0, timeout_ms=GUARD_S * 1000):
    """(error code, low watermark), asked of the leader."""
    answer = ask(node, 21, 1, struct.pack(">i", 1) + text(topic) + struct.pack(">iiqi", 1, partition, offset, timeout_ms))
    low_watermark, error = struct.unpack(">qh", answer[-10:])
    return error, low_watermark


def move_replica(node, topic, directory, partition=0):
    """AlterReplicaLogDirs; yields the error code."""
    one = struct.pack(">i", 1)
    answer = ask(node, 34, 1, one + text(directory) + one + text(topic) + one + struct.pack(">i", partition))
    return struct.unpack(">h", answer[-2:])[0]


def describe_dirs(node, topic, partition=0):
    """{directory: (size, lag, is a future replica)} of those that have the partition."""
    answer = memoryview(ask(node, 35, 1, struct.pack(">i", 1) + text(topic) + struct.pack(">ii", 1, partition)))
    at = 4

    def take(what):
        nonlocal at
        value, = struct.unpack_from(">" + what, answer, at)
        at += struct.calcsize(">" + what)
        return value

    def take_text():
        return bytes(take("%ds" % take("h"))).decode()

    found = {}
    for _ in range(take("i")):
        assert take("h") == 0
        directory = take_text()
        for _ in range(take("i")):
            assert take_text() == topic
            for _ in range(take("i")):
                assert take("i") == partition
                found[directory] = take("q"), take("q"), take("?")
    return found
