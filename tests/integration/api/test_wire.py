"""Raw requests to one node: ListOffsets after DeleteRecords, gzip members, and compressed coordinator logs."""
import glob
import gzip
import os
import random
import struct

import pytest

from support.clients import ask, delete_records, packed, produce, text
from support.cluster import PATIENT, wait_for
from support.wire_numbers import crc32c, uvarint, varint

LATEST, EARLIEST, MAX_TIMESTAMP = -1, -2, -3
GZIP = 1
UNKNOWN_SERVER_ERROR, INVALID_REQUEST, GROUP_MAX_SIZE_REACHED = -1, 42, 81
COORDINATOR_NOT_READY = {14, 15, 16}


def blob(data):
    return struct.pack(">i", len(data)) + data


def gzip_batch(*timestamps):
    """Each record is a gzip member of its own, with its timestamp as its value."""
    members = b""
    for delta, timestamp in enumerate(timestamps):
        record = b"\0" + varint(timestamp - timestamps[0]) + varint(delta) + varint(-1) + varint(4) + b"%d" % timestamp + b"\0"
        members += gzip.compress(varint(len(record)) + record)
    rest = struct.pack(">hiqqqhii", GZIP, len(timestamps) - 1, timestamps[0], max(timestamps), -1, -1, -1, len(timestamps)) + members
    return bytes(8) + blob(struct.pack(">ibI", -1, 2, crc32c(rest)) + rest)


def list_offset(node, timestamp):
    """(offset, timestamp, leader epoch) in partition 0 of "t"."""
    body = b"\0" + struct.pack(">ib", -1, 0) + packed([packed("t") + packed([struct.pack(">iiq", 0, -1, timestamp) + b"\0"]) + b"\0"]) + b"\0"
    error, found, offset, epoch = struct.unpack(">hqqi", ask(node, 2, 7, body)[-25:-3])
    assert error == 0
    return offset, found, epoch


def test_list_offsets_after_delete_records_answers_as_kafka_does(clusters):
    cluster = clusters(nodes=1, **PATIENT)
    node = cluster.nodes[1]
    cluster.create("t", retention_ms=-1)
    wait_for(lambda: produce(node, "t", gzip_batch(1000, 9000, 2000, 3000), 7) == 0, "the first batch")
    assert produce(node, "t", gzip_batch(5000, 9000, 4000), 7) == 0
    assert cluster.cairn("kafka-console-consumer", "--topic", "t", "--partition", 0, "--offset", 0, "--max-messages", 7).split() == \
        ["1000", "9000", "2000", "3000", "5000", "9000", "4000"]
    epoch, nothing = list_offset(node, LATEST)[2], (-1, -1, -1)
    # The log start offset, and then the first record at or after 2500.
    for start, first in (1, (1, 9000, epoch)), (2, (3, 3000, epoch)), (4, (4, 5000, epoch)), (6, (6, 4000, epoch)):
        assert delete_records(node, "t", start) == (0, start)
        assert list_offset(node, EARLIEST) == (start, -1, epoch)
        assert list_offset(node, 2500) == first
        assert list_offset(node, MAX_TIMESTAMP) == (1, 9000, epoch)  # Its segment still exists.
    assert list_offset(node, 4001) == nothing
    assert delete_records(node, "t", 7) == (0, 7)
    assert list_offset(node, 0) == nothing
    assert list_offset(node, EARLIEST) == list_offset(node, LATEST) == (7, -1, epoch)
    assert node.stop() == 0
    cluster.start()
    assert list_offset(node, EARLIEST) == list_offset(node, LATEST)
    assert list_offset(node, LATEST)[2] > epoch


def until_loaded(request):
    """The response, which begins with an error code after the throttle time."""
    def attempt():
        response = request()[4:]
        return struct.unpack_from(">h", response)[0] not in COORDINATOR_NOT_READY and response
    return wait_for(attempt, "the group coordinator")


def form_group(node, group, subscription):
    """The error codes of JoinGroup and, if that succeeds, of SyncGroup."""
    join = text(group) + struct.pack(">ii", 60000, 60000) + text("") + text("test") + struct.pack(">i", 1) + text("range") + blob(subscription)
    joined = until_loaded(lambda: ask(node, 11, 3, join))
    error, generation = struct.unpack_from(">hi", joined)
    if error:
        return [error]
    at = 6 + len(text("range"))
    member = joined[at:at + 2 + struct.unpack_from(">h", joined, at)[0]]
    synced = ask(node, 14, 1, text(group) + struct.pack(">i", generation) + member + struct.pack(">i", 1) + member + blob(b"assignment"))
    return [error, struct.unpack_from(">h", synced, 4)[0]]


def subscribe(node, group, names):
    """The error code of a first ConsumerGroupHeartbeat."""
    body = b"\0" + packed(group) + packed("member") + bytes(4) + packed(None) * 2 + struct.pack(">i", 60000)
    body += uvarint(len(names) + 1) + b"".join(map(packed, names)) + packed(None) * 2 + packed([]) + b"\0"
    return struct.unpack_from(">h", ask(node, 68, 1, body), 5)[0]


def codecs_in(node, topic):
    found = set()
    for path in glob.glob(os.path.join(node.disks[0], topic + "-0", "*.log")):
        with open(path, "rb") as file:
            data = file.read()
        while len(data) > 22:
            found.add(data[22] & 7)
            data = data[12 + struct.unpack_from(">i", data, 8)[0]:]
    return found


@pytest.mark.parametrize("codec", [1, 2, 3, 4])
def test_the_offsets_codec_lets_larger_groups_form_and_load(clusters, codec):
    cluster = clusters(nodes=1, offsets_topic_compression_codec=codec, offsets_topic_num_partitions=1, message_max_bytes=100000, **PATIENT)
    node, noise = cluster.nodes[1], random.Random(codec)
    ask(node, 10, 1, text("any") + b"\0")
    names = ["orders.of.the.department.with.the.longest.names.%06d" % number for number in range(4000)]
    large = "".join(names).encode()
    assert form_group(node, "classic", large) == [0, 0]
    assert form_group(node, "incompressible", noise.randbytes(200000)) == [0, UNKNOWN_SERVER_ERROR]
    assert form_group(node, "above-the-bound", bytes(9 << 20)) == [GROUP_MAX_SIZE_REACHED]
    assert subscribe(node, "consumer", names) == 0
    assert subscribe(node, "incompressible-names", [noise.randbytes(50).hex() for _ in range(4000)]) == INVALID_REQUEST
    assert node.stop() == 0
    assert codecs_in(node, "__consumer_offsets") == {codec}
    node.start(offsets_topic_compression_codec=0)
    cluster.wait_ready()
    assert form_group(node, "uncompressed", large) == [GROUP_MAX_SIZE_REACHED]
    assert large in ask(node, 15, 1, struct.pack(">i", 1) + text("classic"))
    assert packed(names[-1]) in ask(node, 69, 0, b"\0" + packed([packed("consumer")]) + b"\0\0")


def test_the_share_codec_compresses_the_share_state_topic(clusters):
    cluster = clusters(nodes=1, share_coordinator_state_topic_compression_codec=GZIP, share_coordinator_state_topic_num_partitions=1,
                       offsets_topic_num_partitions=1, **PATIENT)
    cluster.create("t")
    cluster.cairn("produce", "t", text="one\n")
    cluster.cairn("config", "set", "share.auto.offset.reset=earliest", "--group", "g")
    assert cluster.cairn("kafka-console-share-consumer", "--topic", "t", "--group", "g", "--max-messages", 1) == "one\n"
    assert cluster.nodes[1].stop() == 0
    assert codecs_in(cluster.nodes[1], "__share_group_state") == {GZIP}
    assert codecs_in(cluster.nodes[1], "__consumer_offsets") == {0}
