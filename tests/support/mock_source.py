"""A mirror's source whose logs a test writes itself: one broker with the API versions of Kafka 2.1, so without topic ids."""
import contextlib
import socketserver
import struct
import threading
import time
import zlib

from support.cluster import BROKER_PORT, own_address
from support.mirror_tools import header
from support.schemas import Codec, api_keys
from support.wire_numbers import crc32c, varint

VERSIONS = {"api_versions": 2, "metadata": 7, "fetch": 10, "list_offsets": 4, "offset_for_leader_epoch": 2, "describe_configs": 2,
            "list_groups": 2, "describe_acls": 1}
OFFSET_OUT_OF_RANGE, UNKNOWN_TOPIC, SECURITY_DISABLED, FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH = 1, 3, 54, 74, 75
TRANSACTIONAL, CONTROL = 16, 32


def batch(values, offset=0, epoch=-1, producer=(-1, -1, -1), timestamp=None, attributes=0):
    """A value of None is a record that compaction has removed. `producer` is (id, epoch, sequence)."""
    timestamp = timestamp or int(time.time() * 1000)
    records = [b"\0\0" + varint(delta) + (varint(len(value)) + value) * 2 + b"\0" for delta, value in enumerate(values) if value is not None]
    rest = struct.pack(">hiqqqhii", attributes, len(values) - 1, timestamp, timestamp, *producer, len(records))
    rest += b"".join(varint(len(record)) + record for record in records)
    return struct.pack(">qiibI", offset, len(rest) + 9, epoch, 2, crc32c(rest)) + rest


def marker(offset, producer_id, commit):
    record, now = b"\0\0\0" + varint(4) + struct.pack(">hh", 0, commit) + varint(6) + bytes(7), int(time.time() * 1000)
    rest = struct.pack(">hiqqqhii", TRANSACTIONAL | CONTROL, 0, now, now, producer_id, 0, -1, 1) + varint(len(record)) + record
    return struct.pack(">qiibI", offset, len(rest) + 9, 0, 2, crc32c(rest)) + rest


def message_v1(value, offset):
    rest = struct.pack(">bbqii", 1, 0, int(time.time() * 1000), -1, len(value)) + value
    return struct.pack(">qiI", offset, len(rest) + 4, zlib.crc32(rest)) + rest


def next_offset(data):
    return header(data).next_offset if data[16] == 2 else struct.unpack_from(">q", data)[0] + 1


class Log:
    """The only partition of a topic. With a leader epoch of -1 it has none. `end` may leave a gap after the batches."""

    def __init__(self, batches=(), epoch=0, start=0, configs=(), end=0):
        self.least_end = end
        self.aborted = []  # (producer id, first offset, last offset)
        self.batches, self.epoch, self.start, self.configs = list(batches), epoch, start, dict(configs)

    @property
    def end(self):
        return max(self.least_end, next_offset(self.batches[-1]) if self.batches else self.start)

    def append(self, *values):
        self.batches.append(batch(values, self.end, self.epoch))

    def end_of_epoch(self, epoch):
        heads = [header(one) for one in self.batches]
        return {"leader_epoch": max((head.epoch for head in heads if head.epoch <= epoch), default=epoch),
                "end_offset": next((head.offset for head in heads if head.epoch > epoch), self.end)}

    def read(self, offset, max_bytes):
        if not self.start <= offset <= self.end:
            return {"error_code": OFFSET_OUT_OF_RANGE, "high_watermark": -1}
        batches = [one for one in self.batches if next_offset(one) > offset] or [b""]
        return {"high_watermark": self.end, "last_stable_offset": self.end, "log_start_offset": self.start,
                "aborted_transactions": [{"producer_id": who, "first_offset": first} for who, first, last in self.aborted if last >= offset],
                "records": b"".join(batches)[:max(max_bytes, len(batches[0]))]}


class Connection(socketserver.StreamRequestHandler):
    def handle(self):
        names = {key: name for name, key in api_keys().items()}
        with contextlib.suppress(ConnectionError):
            while size := self.rfile.read(4):
                frame = self.rfile.read(struct.unpack(">i", size)[0])
                key, version, correlation, client = struct.unpack_from(">hhih", frame)
                api = names[key]
                assert version <= VERSIONS[api], (api, version)
                response = getattr(self.server, api)(Codec(api, "request", version).decode(frame[10 + max(client, 0):]))
                body = Codec(api, "response", version).encode(response)
                self.wfile.write(struct.pack(">ii", len(body) + 4, correlation) + body)


class MockSource(socketserver.ThreadingTCPServer):
    """`logs` maps topic names to Logs; replace one to change several things at once."""

    daemon_threads = allow_reuse_address = True

    def __init__(self):
        self.host, self.logs, self.errors = own_address(), {}, []
        self.bootstrap = "%s:%d" % (self.host, BROKER_PORT)
        super().__init__((self.host, BROKER_PORT), Connection)
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def handle_error(self, request, client_address):
        self.errors.append(client_address)
        super().handle_error(request, client_address)

    def close(self):
        self.shutdown()
        self.server_close()
        assert not self.errors, "the mock source could not answer a request"

    def _each_partition(self, request, answer):
        def one(log, asked):
            epoch = asked["current_leader_epoch"]
            if not log:
                return {"error_code": UNKNOWN_TOPIC}
            if epoch not in (-1, log.epoch):
                return {"error_code": FENCED_LEADER_EPOCH if epoch < log.epoch else UNKNOWN_LEADER_EPOCH}
            return answer(log, asked)

        names = [topic.get("name") or topic["topic"] for topic in request["topics"]]
        return {"topics": [{"name": name, "topic": name, "partitions": [one(self.logs.get(name), asked) for asked in topic["partitions"]]}
                           for name, topic in zip(names, request["topics"], strict=True)]}

    def api_versions(self, _):
        return {"api_keys": [{"api_key": api_keys()[api], "max_version": version} for api, version in VERSIONS.items()]}

    def metadata(self, request):
        logs = dict(self.logs)
        names = logs if request["topics"] is None else [topic["name"] for topic in request["topics"]]
        return {"brokers": [{"node_id": 1, "host": self.host, "port": BROKER_PORT}], "cluster_id": "mock-source", "controller_id": 1, "topics": [
            {"name": name, "partitions": [{"leader_id": 1, "leader_epoch": logs[name].epoch, "replica_nodes": [1], "isr_nodes": [1]}]}
            if name in logs else {"name": name, "error_code": UNKNOWN_TOPIC} for name in names]}

    def fetch(self, request):
        time.sleep(min(request["max_wait_ms"], 20) / 1000)
        return self._each_partition(request, lambda log, asked: log.read(asked["fetch_offset"], asked["partition_max_bytes"]))

    def list_offsets(self, request):
        return self._each_partition(request, lambda log, asked: {"offset": log.start if asked["timestamp"] == -2 else log.end})

    def offset_for_leader_epoch(self, request):
        return self._each_partition(request, lambda log, asked: log.end_of_epoch(asked["leader_epoch"]))

    def describe_configs(self, request):
        return {"results": [{**resource, "configs": [{"name": name, "value": value, "config_source": 1}
                                                     for name, value in self.logs.get(resource["resource_name"], Log()).configs.items()]}
                            for resource in request["resources"]]}

    def list_groups(self, _):
        return {}

    def describe_acls(self, _):
        return {"error_code": SECURITY_DISABLED}
