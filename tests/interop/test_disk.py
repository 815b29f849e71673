"""The files of a partition: what Apache Kafka wrote is read here, and the other way round."""
import os
import shutil

import pytest
from referee import KafkaCluster
from support.clients import kcat
from support.cluster import Cluster

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")


@pytest.fixture
def clusters_of(request):
    made = []

    def make(kind):
        made.append(kind(1))
        return made[-1].start()

    yield make
    for cluster in made:
        cluster.end(getattr(request.node, "failed", False))


def fill(cluster):
    for number, codec in enumerate(CODECS):
        lines = "".join("%s %d\n" % (codec, i) for i in range(1000))
        kcat(cluster, "-P", "-t", "t", "-X", "acks=all", "-X", "enable.idempotence=true", "-z", codec, text=lines)
    return ["%s %d" % (codec, i) for codec in CODECS for i in range(1000)]


@pytest.mark.parametrize("writer, reader", [(KafkaCluster, Cluster), (Cluster, KafkaCluster)], ids=["here", "there"])
def test_a_partition_opens(clusters_of, writer, reader):
    source, target = clusters_of(writer), clusters_of(reader)
    for cluster in (source, target):
        cluster.create("t")
    written = fill(source)
    assert source.nodes[1].stop() in (0, 143) and target.nodes[1].stop() in (0, 143)
    of, to = (os.path.join(cluster.nodes[1].directory, "data", "t-0") for cluster in (source, target))
    for name in os.listdir(to):
        if name != "partition.metadata":  # It names the topic there.
            os.remove(os.path.join(to, name))
    for name in os.listdir(of):
        if name != "partition.metadata":
            shutil.copy(os.path.join(of, name), to)
    with open(os.path.join(of, "partition.metadata")) as file:
        more = file.read().split("\n")[2:]
    with open(os.path.join(to, "partition.metadata"), "a") as file:  # Kafka has to pass over our copy of the id.
        file.writelines("\n" + line for line in more)
    target.nodes[1].start()
    target.wait_ready()
    assert kcat(target, "-C", "-t", "t", "-e", "-q", "-o", "beginning").splitlines() == written
    assert kcat(target, "-C", "-t", "t", "-e", "-q", "-o", "4321").splitlines() == written[4321:]
    kcat(target, "-P", "-t", "t", "-X", "acks=all", text="one more\n")
    assert kcat(target, "-C", "-t", "t", "-e", "-q", "-o", "-1").splitlines() == ["one more"]
