"""What Kafka's tools print against Cairn, beside what they print against Apache Kafka.

The second stands in golden/. `REFEREE=kafka make interop` runs the tests on Apache Kafka and writes it anew.
The commands that Cairn has under the same names (names.py) have to print it as well. differences.py says where Cairn departs from it.
"""
import difflib
import os
import re

import differences
import names
from referee import KafkaCluster

GOLDEN = os.path.join(os.path.dirname(os.path.abspath(__file__)), "golden")
RECORD = os.environ.get("REFEREE") == "kafka"
TOOLS = {
    "kafka-acls": "org.apache.kafka.tools.AclCommand",
    "kafka-broker-api-versions": "org.apache.kafka.tools.BrokerApiVersionsCommand",
    "kafka-client-metrics": "org.apache.kafka.tools.ClientMetricsCommand",
    "kafka-cluster": "org.apache.kafka.tools.ClusterTool",
    "kafka-configs": "org.apache.kafka.tools.ConfigCommand",
    "kafka-console-consumer": "org.apache.kafka.tools.consumer.ConsoleConsumer",
    "kafka-console-producer": "org.apache.kafka.tools.ConsoleProducer",
    "kafka-console-share-consumer": "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
    "kafka-consumer-groups": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
    "kafka-consumer-perf-test": "org.apache.kafka.tools.ConsumerPerformance",
    "kafka-delegation-tokens": "org.apache.kafka.tools.DelegationTokenCommand",
    "kafka-delete-records": "org.apache.kafka.tools.DeleteRecordsCommand",
    "kafka-dump-log": "org.apache.kafka.tools.DumpLogSegments",
    "kafka-replica-verification": "org.apache.kafka.tools.ReplicaVerificationTool",
    "kafka-e2e-latency": "org.apache.kafka.tools.EndToEndLatency",
    "kafka-features": "org.apache.kafka.tools.FeatureCommand",
    "kafka-get-offsets": "org.apache.kafka.tools.GetOffsetShell",
    "kafka-groups": "org.apache.kafka.tools.GroupsCommand",
    "kafka-leader-election": "org.apache.kafka.tools.LeaderElectionCommand",
    "kafka-log-dirs": "org.apache.kafka.tools.LogDirsCommand",
    "kafka-metadata-quorum": "org.apache.kafka.tools.MetadataQuorumCommand",
    "kafka-producer-perf-test": "org.apache.kafka.tools.ProducerPerformance",
    "kafka-reassign-partitions": "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
    "kafka-share-groups": "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
    "kafka-storage": "kafka.tools.StorageTool",
    "kafka-streams-groups": "org.apache.kafka.tools.streams.StreamsGroupCommand",
    "kafka-topics": "org.apache.kafka.tools.TopicCommand",
    "kafka-transactions": "org.apache.kafka.tools.TransactionsCommand",
    "kafka-verifiable-consumer": "org.apache.kafka.tools.VerifiableConsumer",
    "kafka-verifiable-producer": "org.apache.kafka.tools.VerifiableProducer",
}


# What is another in each run, and the words that explain an error.
DIFFERS = [(r"\b1[6-9]\d{11}\b", "TIME"), (r"(TopicId: |Cluster ID: )\S+", r"\1ID"), (r"-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "-UUID"),
           *((one.pattern, one.instead) for one in differences.WORDS), (r"[ \t]+", " ")]
# What the clients log, stack traces, and groups of consumers that asked for none.
NOISE = re.compile(r"\s+at |\[.*\] (WARN|ERROR) |The consumer rebalance protocol|console-consumer-\d+ ")


class Transcript:
    """Commands and their output, without what differs from run to run."""

    def __init__(self, jvm, cluster, ours=False):
        self.jvm, self.cluster, self.ours = jvm, cluster, ours
        self.lines = []

    def plain(self, text):
        for node in self.cluster.nodes.values():
            text = text.replace(node.host, "host%d" % node.id).replace(node.directory, "DIR%d" % node.id)
        text = text.replace(self.cluster.directory, "DIR")
        for pattern, instead in DIFFERS:
            text = re.sub(pattern, instead, text)
        return text.rstrip()

    def tool(self, name, *arguments, text="", sort=False, bootstrap=True, hide=()):
        """Output and errors of a tool go into the transcript; ask() is for those that only lead there."""
        command = self.start(name, *arguments, text=text, bootstrap=bootstrap)
        command.wait(None)
        words = ["'%s'" % word if re.search(r"[^\w./:=,@%-]", str(word)) else str(word) for word in (name, *arguments)]
        said = [self.plain(line) for line in (command.out + command.err).splitlines() if line.strip() and not NOISE.match(line)]
        for pattern in hide:
            said = [re.sub(pattern, "#", line) for line in said]
        self.lines += [self.plain("$ " + " ".join(words)), *(sorted(said) if sort else said)]
        if command.status:
            self.lines.append("=> %d" % command.status)
        return command.out

    def start(self, name, *arguments, text="", bootstrap=True, stock=False):
        where = ["--bootstrap-server", self.cluster.bootstrap] if bootstrap else []
        words = [*arguments, *where] if name == "kafka-cluster" else [*where, *arguments]
        if self.ours and name in names.SERVED and not stock:
            return names.Command(name, *words, text=text)
        return self.jvm.start(TOOLS[name], *words, text=text)

    def ask(self, name, *arguments, status=0, **how):
        return self.start(name, *arguments, **how).wait(status)

    def check(self, name):
        path = os.path.join(GOLDEN, name + ".txt")
        text = "\n".join(self.lines) + "\n"
        if self.ours:
            text = differences.without(differences.JAVA, text)
        if RECORD:
            assert isinstance(self.cluster, KafkaCluster)
            os.makedirs(GOLDEN, exist_ok=True)
            with open(path, "w") as file:
                file.write(text)
            return
        with open(path) as file:
            expected = differences.expected(name, file.read())
        if self.ours:
            expected = differences.without(differences.JAVA, expected)
        difference = "\n".join(difflib.unified_diff(expected.splitlines(), text.splitlines(), "Apache Kafka", "Cairn", n=1, lineterm=""))
        assert not difference, "\n" + difference
