"""Kafka Streams and Kafka Connect lose their whole cluster under load, and go on after `cairn restore`.

test_restored_applications.py runs this on the directory store, and tests/s3/test_applications.py on SeaweedFS and Azurite.
"""
import collections
import contextlib
import itertools
import json
import pathlib
import random
import re
import threading
import time

from jvm import java
from support.backup_tools import halt_while_current, notes_of, topic_id
from support.clients import Writer, lines_of
from support.cluster import wait_for
from support.interop_connect import Lines, Worker
from support.restoring import lose, offsets_of, restore

PARTITIONS, LINES_MIN = 3, 1500
WORDS = [f"w{number}" for number in range(200)]
CHANGELOG, REPARTITION = (f"words-KSTREAM-AGGREGATE-STATE-STORE-0000000003-{kind}" for kind in ("changelog", "repartition"))
BROKER = {"remote.backup.enable": "true", "remote.log.upload.interval.ms": 5000, "remote.backup.delete.delay.ms": 1000,
          "log.cleaner.backoff.ms": 200, "log.cleaner.min.cleanable.ratio": 0.01, "log.retention.check.interval.ms": 500,
          "offsets.topic.num.partitions": 3, "offsets.topic.segment.bytes": 16384, "transaction.state.log.num.partitions": 3,
          "group.streams.initial.rebalance.delay.ms": 0, "group.streams.heartbeat.interval.ms": 500,
          "group.streams.min.heartbeat.interval.ms": 500}
# Without a cache, each word of the input gives one record in the output and one in the changelog.
STREAMS = ["statestore.cache.max.bytes=0", "repartition.purge.interval.ms=2000", "topic.segment.ms=3000", "num.stream.threads=1",
           "commit.interval.ms=500", "producer.transaction.timeout.ms=60000"]
CONNECT = {"offset.storage.partitions": 1, "offset.storage.segment.ms": 3000, "status.storage.partitions": 1,
           "offset.flush.interval.ms": 500}


def committed(cluster, topic, form):
    return lines_of(cluster, topic, form, isolation_level="read_committed", fetch_wait_max_ms=1)


def start_offsets(cluster, topic):
    return [int(line.rpartition(":")[2]) for line in cluster.cairn("kafka-get-offsets", "--topic", topic, "--time", "earliest").split()]


def was_compacted(cluster, topic):
    return any(re.search(f"compacted a partition.*topic={topic} ", node.log()) for node in cluster.nodes.values())


def wait_for_restorable_point(cluster):
    """Until the brokers say that a restore would have all that was done so far."""
    def point_ms():
        time.sleep(0.2)  # The commands would take a core.
        return json.loads(cluster.run("backup", "status", "-o", "json").stdout)[0]["point_ms"] or 0

    now_ms = time.time() * 1000
    wait_for(lambda: point_ms() > now_ms, "a restorable point")


class WordCount:
    """java/Streams.java counts the words of `lines` in `counts`."""

    def __init__(self, cluster, protocol):
        self.cluster, self.protocol, self.process = cluster, protocol, None
        for topic in "lines", "counts":
            cluster.create(topic, PARTITIONS)
        self.writer, self.chance, self.starts = Writer(cluster, "lines"), random.Random(1), itertools.count()
        self.written = [[] for _ in range(PARTITIONS)]

    def start(self):
        """Each time with an empty state directory."""
        state = pathlib.Path(self.cluster.directory, f"streams{next(self.starts)}")
        self.process = java("Streams", "words", self.cluster.bootstrap, "lines", "counts", state, *STREAMS, "group.protocol=" + self.protocol)

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.writer.producer.purge()  # Or it would write on to the restored cluster.

    def feed(self):
        for partition, lines in enumerate(self.written):
            lines.append(" ".join(self.chance.choices(WORDS, k=5)))
            self.writer.write(lines[-1], partition=partition)

    def counts(self):
        """All counts that each word has had, in order."""
        assert self.process.poll() is None, "Streams has ended"
        counts = collections.defaultdict(list)
        for word, count in map(str.split, committed(self.cluster, "counts", "%k %s")):
            counts[word].append(int(count))
        return counts

    def check_restored(self, acknowledged):
        """Each partition has a beginning of what was written, with all of `acknowledged`. Returns how often each word is there."""
        restored = [[] for _ in range(PARTITIONS)]
        for line in committed(self.cluster, "lines", "%p %o %s"):
            partition, offset, text = line.split(" ", 2)
            assert int(offset) == len(restored[int(partition)])
            restored[int(partition)].append(text)
        assert restored == [written[:len(lines)] for written, lines in zip(self.written, restored, strict=True)]
        assert all(offset < len(restored[partition]) for partition, offset, _ in acknowledged)

        offsets = offsets_of(self.cluster, "words", *(("lines", partition) for partition in range(PARTITIONS)))
        assert all(0 < offset <= len(lines) for offset, lines in zip(offsets, restored, strict=True)), offsets
        assert all(start_offsets(self.cluster, REPARTITION)), "the repartition topic is not restored as it was purged"
        changes, outputs = (len(committed(self.cluster, topic, "%o")) for topic in (CHANGELOG, "counts"))
        assert len(WORDS) <= changes < outputs, "the changelog is not restored as it was compacted"

        print(f"lines: {sum(map(len, self.written))} written, {sum(map(len, restored))} restored, {sum(offsets)} of them consumed;",
              f"{outputs} counts, {changes} in the changelog")
        return collections.Counter(word for lines in restored for line in lines for word in line.split())

    def check_counts(self, expected, name, line=None):
        """Writes the line, then new words that follow all else through each partition. Once those are counted, all is."""
        writer, last_words = Writer(self.cluster, "lines"), set()
        if line:
            writer.write(line, partition=0)
        for partition in range(PARTITIONS):
            words = [f"{name}-{partition}-{number}" for number in range(30)]
            writer.write(" ".join(words), partition=partition)
            last_words.update(words)
        writer.finish()

        wait_for(lambda: last_words <= set(self.counts()), "Streams to reach the end of its input")
        counts = self.counts()
        assert {word: counts[word][-1:] for word in WORDS} == {word: [expected[word]] for word in WORDS}
        assert [word for word in WORDS if counts[word] != list(range(1, expected[word] + 1))] == []


class FileCopy:
    """A worker copies a file to the topic `file`, exactly once, and from there to another file."""

    def __init__(self, cluster):
        self.cluster, self.lines, self.worker = cluster, Lines(cluster.directory), None
        cluster.create("file")
        self.lines.feed(1)

    def start(self):
        self.worker = Worker(self.cluster, 1, CONNECT)

    def kill(self):
        self.worker.kill()

    def feed(self):
        self.lines.feed(PARTITIONS)

    def create_connectors(self):
        self.worker.create("source", connector_class="FileStreamSource", file=self.lines.source, topic="file", exactly_once_support="required")
        self.worker.create("sink", connector_class="FileStreamSink", file=self.lines.sink, topics="file")

    def configs(self):
        def config_of(name):
            return wait_for(lambda: self.worker.ask(f"/connectors/{name}/config"), "the config of " + name)

        return {name: config_of(name) for name in wait_for(lambda: self.worker.ask("/connectors"), "the connectors")}

    def records(self):
        return [(int(offset), text + "\n") for offset, text in (line.split(" ", 1) for line in committed(self.cluster, "file", "%o %s"))]

    def sink_offset(self):
        return offsets_of(self.cluster, "connect-sink", ("file", 0))[0]

    def check_restored(self, copied):
        """The source's offset is where its topic ends. Returns the sink's offset, and removes its file."""
        restored = [text for _, text in self.records()]
        assert len(restored) >= copied and restored == self.lines.all[:len(restored)]
        assert json.loads(committed(self.cluster, "connect-offsets", "%s")[-1]) == {"position": len("".join(restored))}

        offset = self.sink_offset()
        assert 0 < sum(at < offset for at, _ in self.records()) <= len(self.lines.found())
        pathlib.Path(self.lines.sink).unlink()

        print(f"file: {len(self.lines.all)} lines, {len(restored)} restored; the sink is at offset {offset}")
        return offset

    def check_copies(self, sink_offset):
        """The topic equals the file, and the sink has gone on at its offset."""
        sink = pathlib.Path(self.lines.sink)
        # The source takes 2000 lines at a time, and may keep the last few to itself until there is another one.
        wait_for(lambda: len(self.records()) > len(self.lines.all) - 1000, "the source to go on")
        self.lines.feed(1)
        wait_for(lambda: sink.exists() and sink.read_text().endswith(self.lines.all[-1]), "the last line to be copied")

        records = self.records()
        assert "".join(text for _, text in records) == pathlib.Path(self.lines.source).read_text()
        assert sink.read_text() == "".join(text for offset, text in records if offset >= sink_offset)
        offsets = wait_for(lambda: self.worker.ask("/connectors/source/offsets"), "the source's offsets")["offsets"]
        assert [entry["offset"] for entry in offsets] == [{"position": pathlib.Path(self.lines.source).stat().st_size}]


@contextlib.contextmanager
def feeding(*applications):
    def feed():
        for number in itertools.count():  # A burst, then a rate that a busy machine keeps up with.
            if enough.wait(0 if number < LINES_MIN / PARTITIONS else 0.05):
                return
            for application in applications:
                application.feed()

    enough, thread = threading.Event(), threading.Thread(target=feed)
    thread.start()
    try:
        yield
        assert thread.is_alive()
    finally:
        enough.set()
        thread.join()


def wait_for_steady_state(cluster, words, copy, keys):
    """Until compaction and purges have replaced all that the store had of the changelog and the repartition topic."""
    def segments(topic):
        name = topic_id(cluster, topic)
        return {key for key in keys() if f"/{name}/" in key and key.endswith(".log")}

    wait_for(lambda: len(words.writer.acknowledged) >= LINES_MIN and set(words.counts()) == set(WORDS), "counts")
    wait_for(lambda: len(copy.lines.found()) >= LINES_MIN and copy.sink_offset() > 0, "copied lines")
    for topic in CHANGELOG, "connect-offsets", "__consumer_offsets":
        wait_for(lambda topic=topic: was_compacted(cluster, topic), "the compaction of " + topic)
    wait_for(lambda: all(start_offsets(cluster, REPARTITION)), "Streams to purge its repartition topic")

    wait_for_restorable_point(cluster)
    earlier = {topic: segments(topic) for topic in (CHANGELOG, REPARTITION)}
    assert all(earlier.values())
    wait_for(lambda: not any(found & segments(topic) for topic, found in earlier.items()), "the backup to follow")


def check_applications_are_restored(clusters, store_settings, keys, protocol="classic", environment=()):
    """`keys` lists the store."""
    cluster = clusters(environment=environment, **store_settings, **BROKER)
    words, copy = WordCount(cluster, protocol), FileCopy(cluster)
    with contextlib.ExitStack() as running:
        for application in words, copy:
            application.start()
            running.callback(application.kill)
        copy.create_connectors()
        configs = copy.configs()

        with feeding(words, copy):
            wait_for_steady_state(cluster, words, copy, keys)
            acknowledged, copied = list(words.writer.acknowledged), len(copy.lines.found())
            wait_for_restorable_point(cluster)
            assert words.process.poll() is None and copy.worker.process.poll() is None
            halt_while_current(cluster)
            lose(cluster)
        words.kill()
        copy.kill()

        for node in cluster.nodes.values():
            report = restore(node)
            assert (report["missing"], notes_of(report), report["empty_topics"]) == ([], [], [])
        cluster.start()
        expected, sink_offset = words.check_restored(acknowledged), copy.check_restored(copied)

        words.start()
        copy.start()
        assert copy.configs() == configs and set(configs) == {"source", "sink"}
        copy.check_copies(sink_offset)
        words.check_counts(expected, "restored")
        # The next count of a word shows its state, also if the restored input had no more of it.
        words.check_counts(expected + collections.Counter(WORDS), "later", " ".join(WORDS))
