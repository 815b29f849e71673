"""A share consumer that acknowledges exactly what a test tells it to, and a reader of dead-letter topics."""
import socket
import struct

import confluent_kafka
from support.cluster import GUARD_S, wait_for
from support.schemas import Codec, api_keys, call

ACCEPT, RELEASE, REJECT = 1, 2, 3
COORDINATOR_NOT_READY = 14, 15, 16
REJECTED, EXCEEDED = "Offset rejected by client.", "Offset delivery count exceeded the threshold."


class ShareConsumer:
    """Of one partition. Its share session ends with close()."""

    def __init__(self, cluster, topic, partition=0, group="g"):
        self.cluster, self.topic, self.partition, self.group = cluster, topic, partition, group
        self.connection, self.epoch, self.topic_id = None, 0, None

    def close(self):
        if self.connection:
            self.connection.close()
        self.connection, self.epoch = None, 0

    def leave(self):
        """Closes it, and leaves the group."""
        self.close()
        found = call(self.cluster.nodes[1], "find_coordinator", 4, coordinator_keys=[self.group])["coordinators"][0]
        with socket.create_connection((found["host"], found["port"]), GUARD_S) as coordinator:
            self._send(coordinator, "share_group_heartbeat", 1, {"group_id": self.group, "member_id": "A" * 22, "member_epoch": -1})

    def _send(self, connection, api, version, request):
        frame = struct.pack(">hhih", api_keys()[api], version, 7, -1) + Codec(api, "request", version).encode(request)
        connection.sendall(struct.pack(">i", len(frame)) + frame)
        with connection.makefile("rb") as stream:
            return stream.read(struct.unpack(">i", stream.read(4))[0])[4:]

    def _connect(self):
        """Joins the group, which initializes its state, and connects to the partition's leader."""
        nodes = self.cluster.nodes
        node = next(node for node in nodes.values() if node.process.poll() is None)
        found = call(node, "find_coordinator", 4, coordinator_keys=[self.group])["coordinators"][0]
        topic = call(node, "metadata", 12, topics=[{"name": self.topic}])["topics"][0]
        leader = next((one["leader_id"] for one in topic["partitions"] if one["partition_index"] == self.partition), -1)
        if found["error_code"] or leader < 0:
            return
        with socket.create_connection((found["host"], found["port"]), GUARD_S) as coordinator:
            joined = self._send(coordinator, "share_group_heartbeat", 1,
                                {"group_id": self.group, "member_id": "A" * 22, "subscribed_topic_names": [self.topic]})
        # The error code follows the header's tags and the throttle time.
        if struct.unpack_from(">5xh", joined)[0] in COORDINATOR_NOT_READY:
            return
        self.topic_id = topic["topic_id"]
        self.connection = socket.create_connection((nodes[leader].host, nodes[leader].port), GUARD_S)

    def _call(self, api, batches=(), partitions=None, **request):
        partitions = partitions or [{"partition_index": self.partition, "acknowledgement_batches": batches}]
        topics = [{"topic_id": self.topic_id, "partitions": partitions}]
        request.update(group_id=self.group, member_id="A" * 22, share_session_epoch=self.epoch, topics=topics)
        self.epoch += 1
        response = Codec(api, "response", 2).decode(self._send(self.connection, api, 2, request))
        return response["error_code"], [one for topic in response["responses"] for one in topic["partitions"]]

    def poll(self, max_records=500, max_wait_ms=100, min_bytes=1, **request):
        """The offsets that one ShareFetch acquires."""
        try:
            if not self.connection:
                self._connect()
            if not self.connection:
                return []
            error, partitions = self._call("share_fetch", max_wait_ms=max_wait_ms, min_bytes=min_bytes, max_records=max_records,
                                           batch_size=max_records, share_acquire_mode=1, **request)
        except ConnectionError:
            error, partitions = True, []
        if error or any(one["error_code"] for one in partitions):
            self.close()
        return [offset for one in partitions for run in one["acquired_records"] for offset in range(run["first_offset"], run["last_offset"] + 1)]

    def acquire(self, count):
        offsets = []
        wait_for(lambda: offsets.extend(self.poll(count - len(offsets))) or len(offsets) == count, "%d records" % count)
        return offsets

    def acknowledge(self, types):
        """`types` by offset."""
        batches = [{"first_offset": offset, "last_offset": offset, "acknowledge_types": [kind]} for offset, kind in sorted(types.items())]
        error, partitions = self._call("share_acknowledge", batches)
        assert not error and not partitions[0]["error_code"], (error, partitions)

    def reject(self, count):
        offsets = self.acquire(count)
        self.acknowledge(dict.fromkeys(offsets, REJECT))
        return offsets


def dead_letters(cluster, topic, count, partition=0):
    """Waits for `count` records of the partition: (key, value, headers) of each."""
    consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "reader", "enable.auto.commit": False,
                                         "fetch.wait.max.ms": 20, "log_level": 0})
    records = []

    def read():
        records.extend((one.key(), one.value(), [(name, value.decode()) for name, value in one.headers()])
                       for one in consumer.consume(count - len(records), 0.05) if not one.error())
        return len(records) == count

    consumer.assign([confluent_kafka.TopicPartition(topic, partition, 0)])
    try:
        wait_for(read, "%d records in %s" % (count, topic))
    finally:
        consumer.close()
    return records


def headers(offset, deliveries=1, message=REJECTED, topic="t", partition=0, group="g"):
    values = {"topic": topic, "partition": partition, "offset": offset, "group": group, "delivery.count": deliveries, "message": message}
    return [("__dlq.errors." + name, str(value)) for name, value in values.items()]


def set_group(cluster, group="g", **configs):
    cluster.cairn("config", "set", "--group", group, *("%s=%s" % (name.replace("_", "."), value) for name, value in configs.items()))


def check_dead_letter_records(cluster, write):
    """What Cairn and Kafka 4.4 both do. `write(lines)` produces key:value lines with a header to t-2."""
    cluster.create("t", partitions=3)
    cluster.create("dlq.g", partitions=2, errors_deadletterqueue_group_enable="true", max_message_bytes=2000)
    set_group(cluster, share_auto_offset_reset="earliest", share_delivery_count_limit=2, errors_deadletterqueue_topic_name="dlq.g")
    write("k0:rejected\nk1:accepted\nk2:released\n")
    consumer = ShareConsumer(cluster, "t", 2)
    assert consumer.acquire(3) == [0, 1, 2]
    consumer.acknowledge({0: REJECT, 1: ACCEPT, 2: RELEASE})
    assert consumer.acquire(1) == [2]
    consumer.acknowledge({2: RELEASE})
    expected = [(None, None, headers(0, partition=2)), (None, None, headers(2, 2, EXCEEDED, partition=2))]
    assert dead_letters(cluster, "dlq.g", 2) == expected  # In partition 2 % 2.
    consumer.close()

    set_group(cluster, "copies", share_auto_offset_reset="earliest", errors_deadletterqueue_topic_name="dlq.g",
              errors_deadletterqueue_copy_record_enable="true")
    write("k3:%s\n" % ("x" * 3000))
    consumer = ShareConsumer(cluster, "t", 2, "copies")
    assert consumer.reject(4) == [0, 1, 2, 3]
    copies = [(b"k0", b"rejected"), (b"k1", b"accepted"), (b"k2", b"released"), (None, None)]
    expected += [(*copy, headers(offset, partition=2, group="copies")) for offset, copy in enumerate(copies)]
    assert sorted(dead_letters(cluster, "dlq.g", 6), key=str) == sorted(expected, key=str)
    consumer.close()

    refusal = cluster.cairn("config", "set", "--group", "g", "errors.deadletterqueue.topic.name=__consumer_offsets", status=1)
    assert "DLQ topic name must not start with '__'" in refusal
