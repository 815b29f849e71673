"""The requests with which the operator drill examines one node. They do not go through Cairn's own client."""
import base64
import contextlib
import functools
import hashlib
import hmac
import secrets
import struct

from kafka.record.default_records import DefaultRecordBatch
from operator_cluster import CLIENT_PORT, NotYet, expect
from operator_history import Log
from support.cluster import BROKER_PORT
from support.listener_tools import Connection

LATEST, EARLIEST, EARLIEST_LOCAL, LATEST_TIERED = -1, -2, -4, -5
SASL_AUTHENTICATION_FAILED = 58
salted_password = functools.lru_cache(hashlib.pbkdf2_hmac)


class Session:
    """A connection as the administrator, or to the clients' listener."""

    def __init__(self, node, admin=True):
        self.node, self.is_closed = node, False
        port, tls = (BROKER_PORT, node.site.admin_tls) if admin else (CLIENT_PORT, node.site.user_tls)
        try:
            self.connection = Connection(node, port, tls)
        except OSError as error:
            raise NotYet("%s cannot be reached: %s" % (node, error)) from None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.connection.socket.close()

    def call(self, api, version, **request):
        response = self.connection.call(api, version, **request)
        self.is_closed = response is None
        expect(response, "%s does not respond to %s" % (self.node, api))
        return response

    def logs_in(self, user, password, bits=512):
        """SCRAM, as in RFC 5802."""
        self.call("sasl_handshake", 1, mechanism="SCRAM-SHA-%d" % bits)
        digest, first = "sha%d" % bits, "n=%s,r=%s" % (user, secrets.token_hex(8))
        challenge = self._authenticate("n,," + first)
        if challenge is None:
            return False

        fields = dict(part.split("=", 1) for part in challenge.split(","))
        salted = salted_password(digest, password.encode(), base64.b64decode(fields["s"]), int(fields["i"]))
        key, last = hmac.digest(salted, b"Client Key", digest), "c=biws,r=" + fields["r"]
        signature = hmac.digest(hashlib.new(digest, key).digest(), ",".join((first, challenge, last)).encode(), digest)
        proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True)))
        return self._authenticate(last + ",p=" + proof.decode()) is not None

    def _authenticate(self, text):
        response = self.call("sasl_authenticate", 1, auth_bytes=text.encode())
        error = response["error_code"]
        expect(error in (0, SASL_AUTHENTICATION_FAILED), "%s fails a login with error %d" % (self.node, error))
        return None if error else response["auth_bytes"].decode()

    def fetch(self, partition, offset):
        wanted = {"partition": partition[1], "fetch_offset": offset, "partition_max_bytes": 1 << 20}
        response = self.call("fetch", 5, max_wait_ms=2000, min_bytes=1, isolation_level=1,
                             topics=[{"topic": partition[0], "partitions": [wanted]}])
        return response["topics"][0]["partitions"][0]

    def produce(self, partition, batch):
        response = self.call("produce", 7, acks=1, timeout_ms=1000,
                             topics=[{"name": partition[0], "partitions": [{"index": partition[1], "records": batch}]}])
        return response["topics"][0]["partitions"][0]

    def offset(self, partition, which):
        response = self.call("list_offsets", 9, replica_id=-1,
                             topics=[{"name": partition[0], "partitions": [{"partition_index": partition[1], "timestamp": which}]}])
        found = response["topics"][0]["partitions"][0]
        expect(not found["error_code"], "ListOffsets of %s-%d fails with error %d" % (*partition, found["error_code"]))
        return found["offset"]


@contextlib.contextmanager
def admin_session(node):
    """It is kept for the node's next request, because TLS handshakes are most of the drill's CPU time."""
    node.session = node.session or Session(node)
    try:
        yield node.session
    finally:
        if node.session.is_closed:
            node.session = None


def metadata(node):
    """Returns the ids of the unfenced brokers, and the state of each partition."""
    with admin_session(node) as session:
        response = session.call("metadata", 7, topics=None)
    return ({broker["node_id"] for broker in response["brokers"]},
            {(topic["name"], one["partition_index"]): one for topic in response["topics"] for one in topic["partitions"]})


def leader_session(cluster, partition):
    leader_id = metadata(cluster.nodes[0])[1].get(partition, {}).get("leader_id")
    leaders = [node for node in cluster.nodes if node.id == leader_id]
    expect(leaders, "%s-%d has no leader" % partition)
    return admin_session(leaders[0])


def offset_of(cluster, partition, which):
    with leader_session(cluster, partition) as session:
        return session.offset(partition, which)


def committed_in(response, offset):
    """Returns the records from `offset` on that a read_committed consumer delivers, and its next offset."""
    aborted = sorted((one["first_offset"], one["producer_id"]) for one in response["aborted_transactions"] or ())
    data, pos, aborting, records = response["records"] or b"", 0, set(), []
    header = struct.Struct(">qi11xi16xq")

    while pos + header.size <= len(data):
        base, size, last_delta, producer = header.unpack_from(data, pos)
        end = pos + 12 + size
        if end > len(data):
            break
        while aborted and aborted[0][0] <= base + last_delta:
            aborting.add(aborted.pop(0)[1])

        batch = DefaultRecordBatch(data[pos:end])
        if batch.is_control_batch:
            if any(marker.key == bytes(4) for marker in batch):
                aborting.discard(producer)
        elif producer not in aborting:
            records += [(record.offset, record.value) for record in batch if record.offset >= offset]
        pos, offset = end, max(offset, base + last_delta + 1)
    return records, offset


def read(cluster, partition):
    """Reads up to the present high watermark, so a transaction that never ends is a finding too."""
    with leader_session(cluster, partition) as session:
        offset, end = session.offset(partition, EARLIEST), session.offset(partition, LATEST)
        log = Log(offset, [])
        while offset < end:
            response = session.fetch(partition, offset)
            records, after = committed_in(response, offset)
            expect(after > offset, "%s-%d cannot be read at offset %d of %d: error %d, last stable offset %d"
                   % (*partition, offset, end, response["error_code"], response["last_stable_offset"]))
            log.records += records
            offset = after
    return log
