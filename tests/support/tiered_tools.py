"""What tests do with tiered topics on the directory store."""
import base64
import contextlib
import itertools
import pathlib

from support.clients import Writer, read_all
from support.cluster import GUARD_S, PATIENT, Cluster, wait_for
from support.mirror_tools import ask_leader
from support.schemas import call

EARLIEST, LATEST, MAX_TIMESTAMP, LOCAL, TIERED, PENDING = -2, -1, -3, -4, -5, -6
OUT_OF_RANGE, TIMED_OUT, INVALID_CONFIG, STORAGE_ERROR, MOVED_TO_TIERED = 1, 7, 40, 56, 109
# Small segments, chunks and pages, so that a few hundred records make several of each.
SMALL = {"remote.log.storage.system.enable": "true", "remote.log.upload.interval.ms": 100, "remote.log.segment.bytes": 8192,
         "remote.log.chunk.bytes": 3000, "remote.log.index.page.segments": 2, "remote.log.manager.task.retry.backoff.ms": 20,
         "remote.log.manager.task.retry.backoff.max.ms": 50, "log.segment.delete.delay.ms": 0,
         "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1,
         "share.coordinator.state.topic.num.partitions": 1, **PATIENT}


def objects_in(store, pattern):
    """Those of a directory store, by key. A pattern that ends with * also finds unfinished uploads."""
    while True:
        with contextlib.suppress(FileNotFoundError):  # Empty directories are removed.
            return sorted(pathlib.Path(store).glob(pattern))


def claims_in(store, generation="*"):
    """A file with a ~ in its name is an unfinished upload, which no node sees."""
    return [path for path in objects_in(store, f"*/{generation}/claims/*") if "~" not in path.name]


def wait_claims(store, count):
    """Until the owner of the store has made so many more claims, at four a second."""
    def newest():
        return max(int(path.name[:16], 16) for path in claims_in(store))

    goal = newest() + count
    wait_for(lambda: newest() >= goal, "further claims")


class TieredCluster(Cluster):
    def __init__(self, nodes=1, **settings):
        super().__init__(nodes, **{**SMALL, **settings})
        self.probes = itertools.count()
        self.store = pathlib.Path(self.directory, "store")
        self.settings["remote.log.storage.url"] = f"file://{self.store}"

    def tiered(self, topic, **config):
        """Creates a topic that keeps no closed segment locally."""
        self.create(topic, **{"remote_storage_enable": "true", "local_retention_bytes": 1, "segment_bytes": 10000, **config})

    def configure(self, topic, **config):
        self.cairn("config", "set", *(f"{name.replace('_', '.')}={value}" for name, value in config.items()), "--topic", topic)

    def topic_id(self, topic):
        node = next(node for node in self.nodes.values() if node.process.poll() is None)
        row, = call(node, "metadata", 12, topics=[{"name": topic}], allow_auto_topic_creation=False)["topics"]
        return base64.urlsafe_b64encode(row["topic_id"]).decode().rstrip("=")

    def objects(self, topic, ending="log"):
        """Of its first partition, by base offset."""
        return self.objects_of_id(self.topic_id(topic), ending)

    def objects_of_id(self, topic_id, ending):
        return objects_in(self.store, f"*/*/{topic_id}/0/*.{ending}")

    def list_offset(self, topic, timestamp, **request):
        return ask_leader(self, "list_offsets", 11, topic, 0, {"replica_id": -1, **request}, timestamp=timestamp)

    def offset(self, topic, timestamp):
        answer = self.list_offset(topic, timestamp)
        assert answer["error_code"] == 0, answer
        return answer["offset"]

    def fetch(self, topic, offset, **request):
        return ask_leader(self, "fetch", 11, topic, 0, {"max_wait_ms": 10000, "min_bytes": 1, **request}, fetch_offset=offset,
                          partition_max_bytes=1 << 20)

    def fill(self, topic, count=300, first_ms=None, idempotent=False):
        """About 115 bytes a record, in batches of up to ten; yields the writer."""
        writer = Writer(self, topic, batch_num_messages=10, linger_ms=20, enable_idempotence=idempotent, max_in_flight=1)
        writer.producer.list_topics(topic, GUARD_S)  # Or it finds the leader only with its next timer.
        for number in range(count):
            writer.write(f"{number:0100d}", **({"timestamp": first_ms + number} if first_ms else {}))
        writer.finish()
        return writer

    def records(self, topic, **settings):
        """[(offset, value)], as kcat reads them."""
        return read_all(self, topic, fetch_wait_max_ms=10, fetch_error_backoff_ms=20, **settings)[0]

    def check_complete(self, topic, writer):
        assert self.records(topic) == [(offset, value) for _, offset, value in writer.acknowledged]

    def wait_uploaded(self, topic):
        wait_for(lambda: self.offset(topic, PENDING) == self.offset(topic, LATEST), "the upload of " + topic)

    def wait_offloaded(self, topic, least=200):
        """Until all is uploaded and so many records are only in the store; yields the local start offset."""
        self.wait_uploaded(topic)
        return wait_for(lambda: (start := self.offset(topic, LOCAL)) >= least and start, "local segments to be deleted")

    def wait_passes(self):
        """Until a single node has uploaded and deleted segments of another topic, and so has looked at all."""
        topic = f"probe{next(self.probes)}"
        self.tiered(topic)
        self.fill(topic, 100)
        self.wait_offloaded(topic, 1)

    @contextlib.contextmanager
    def store_gone(self):
        away = self.store.rename(self.store.with_name("away"))
        try:
            yield
        finally:
            away.rename(self.store)

    def restart(self):
        for node in self.nodes.values():
            assert node.stop() == 0
        self.start()


def shared(request, nodes=1, **settings):
    """The body of a fixture with one cluster for a module."""
    cluster, failed = TieredCluster(nodes, **settings), request.session.testsfailed
    try:
        yield cluster.start()
    finally:
        cluster.end(request.session.testsfailed > failed)


def remote_metrics(node, topic=None):
    """{short name: value} of a topic, or of the broker."""
    prefix, labels = "kafka_server_brokertopicmetrics_", f'{{topic="{topic}"}}' if topic else ""
    rows = (line.removeprefix(prefix).split() for line in node.get("/metrics").splitlines() if line.startswith(prefix))
    return {name.removesuffix(labels): int(value) for name, value in rows
            if "remote" in name.partition("{")[0] and (name.endswith(labels) if topic else "{" not in name)}


def base_of(path):
    return int(path.name[:20])
