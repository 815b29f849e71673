"""What tests do with mirrors, and with the batches on both sides of one."""
import glob
import os
import struct
from typing import NamedTuple

from support.cluster import wait_for
from support.schemas import call

NOT_SERVED = {3, 5, 6, 9, 78}  # Errors of a broker that does not lead the partition yet.
INTERVALS = "metadata.max.age.ms", "topic.config.sync.ms", "consumer.offset.sync.ms"


class Header(NamedTuple):
    offset: int
    next_offset: int
    epoch: int
    count: int


def header(batch):
    offset, epoch, last_delta, count = struct.unpack_from(">q4xi7xi30xi", batch)
    return Header(offset, offset + last_delta + 1, epoch, count)


def split(data):
    """Its whole batches."""
    batches, at = [], 0
    while at + 12 <= len(data) and 12 < (size := 12 + struct.unpack_from(">i", data, at + 8)[0]) <= len(data) - at:
        batches.append(data[at:at + size])
        at += size
    return batches


def stored(node, topic, partition=0):
    """The batches in the segment files of a replica. None: a file was removed meanwhile."""
    batches = []
    try:
        for path in sorted(glob.glob(os.path.join(node.disks[0], "%s-%d" % (topic, partition), "*.log"))):
            with open(path, "rb") as file:
                batches += split(file.read())
    except FileNotFoundError:
        return None
    return batches


def leader(cluster, topic, partition=0):
    """(node, leader epoch), as the first running node has it."""
    def find():
        node = next(node for node in cluster.nodes.values() if node.process.poll() is None)
        rows = call(node, "metadata", 7, topics=[{"name": topic}], allow_auto_topic_creation=False)["topics"][0]["partitions"]
        return next(((cluster.nodes[row["leader_id"]], row["leader_epoch"]) for row in rows if row["partition_index"] == partition
                     and row["leader_id"] > 0 and cluster.nodes[row["leader_id"]].process.poll() is None), None)

    return wait_for(find, "a leader of " + topic)


def ask_leader(cluster, api, version, topic, partition=0, request=(), **fields):
    """The leader's answer for one partition."""
    asked = {"index": partition, "partition": partition, "partition_index": partition, **fields}

    def attempt():
        response = call(leader(cluster, topic, partition)[0], api, version, **dict(request),
                        topics=[{"name": topic, "topic": topic, "partitions": [asked]}])
        answer = response["topics"][0]["partitions"][0]
        return answer["error_code"] not in NOT_SERVED and answer

    return wait_for(attempt, "the leader of " + topic)


def offsets(cluster, topic, partition=0, isolation_level=0):
    """(start, end), as a consumer sees them."""
    return tuple(ask_leader(cluster, "list_offsets", 4, topic, partition, {"replica_id": -1, "isolation_level": isolation_level},
                            timestamp=timestamp)["offset"] for timestamp in (-2, -1))


def fetched(cluster, topic, partition=0):
    """The batches that a consumer gets, from the start to the end."""
    (offset, end), batches = offsets(cluster, topic, partition), []
    while offset < end:
        answer = ask_leader(cluster, "fetch", 10, topic, partition, fetch_offset=offset, partition_max_bytes=8 << 20)
        assert answer["error_code"] == 0, answer
        batches += split(answer["records"])
        offset = header(batches[-1]).next_offset if batches else offset
    return batches


class Mirror:
    """A mirror in the cluster `target`, which asks its source for changes as often as it may."""

    def __init__(self, target, name, bootstrap, *options, **config):
        self.target, self.name = target, name
        config = {**dict.fromkeys(INTERVALS, 100), **{key.replace("_", "."): value for key, value in config.items()}}
        self.run("create", "--source", bootstrap, *options, *(word for item in config.items() for word in ("--config", "%s=%s" % item)))

    def run(self, command, *arguments, status=0):
        return self.target.cairn("mirror", command, self.name, *arguments, status=status)

    def describe(self):
        return self.target.ask("mirror", "describe", self.name)[0]

    def partitions(self):
        """{(topic, partition): row}"""
        return {(row["topic"], row["partition"]): {**row, "notes": {note["kind"]: note["text"] for note in row["notes"]}}
                for row in self.describe()["partitions"]}

    def wait_for(self, topic, what, condition):
        """The row of the topic's first partition, once it meets the condition."""
        def check():
            row = self.partitions().get((topic, 0))
            return row and condition(row) and row

        return wait_for(check, what)

    def wait_for_state(self, topic, state):
        return self.wait_for(topic, "the state " + state, lambda row: row["state"] == state)

    def wait_for_note(self, topic, kind):
        return self.wait_for(topic, "a note of the kind " + kind, lambda row: row["notes"].get(kind))["notes"][kind]

    def pause(self, topic):
        """Returns when the leader of the topic's first partition has stopped copying."""
        self.run("pause")
        self.wait_for_state(topic, "PAUSED")
