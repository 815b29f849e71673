"""Apache Kafka in the place of Cairn: what it prints is what Cairn has to print."""
import base64
import os
import subprocess

from jvm import FLAGS, QUIET, class_path
from support.cluster import GUARD_S, Cluster, Node


class KafkaNode(Node):
    flags = FLAGS

    def configure(self, **settings):
        return super().configure(**{"controller.listener.names": "CONTROLLER", "log.cleaner.dedupe.buffer.size": 4 << 20,
                                    "initial.broker.registration.timeout.ms": 3 * GUARD_S * 1000, **settings})

    def command(self, properties):
        java = ["java", *self.flags, "-cp", class_path(hosted=False)]
        if not os.path.exists(os.path.join(self.directory, "data")):
            subprocess.run([*java, "kafka.tools.StorageTool", "format", "--cluster-id", self.cluster.id, "--config", properties],
                           check=True, stdout=subprocess.DEVNULL)
        return [*java, "kafka.Kafka", properties]


class KafkaCluster(Cluster):
    node_class = KafkaNode

    def __init__(self, *arguments, **settings):
        super().__init__(*arguments, **settings)
        self.id = base64.urlsafe_b64encode(os.urandom(16)).decode().rstrip("=").replace("-", "x")


class SwiftKafkaNode(KafkaNode):
    """With the JVM as Kafka's own scripts start it, for measuring."""

    flags = ["-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
             "-XX:+ExplicitGCInvokesConcurrent", "-Xmx1g", "-Xms1g", *QUIET]

    def configure(self, **settings):
        return super().configure(**{"log.initial.task.delay.ms": 500, **settings})  # It cleans up from the beginning, as ours does.


class SwiftKafkaCluster(KafkaCluster):
    node_class = SwiftKafkaNode
