"""Test helpers for tiered topics on S3."""
import glob

from support.clients import Writer
from support.cluster import wait_for

AIVEN = "io.aiven.kafka.tieredstorage."


def write_tiered(cluster, topic="t"):
    """Returns when the first records are only in the store."""
    cluster.wait_ready()
    cluster.create(topic, remote_storage_enable="true", local_retention_bytes=1, segment_bytes=400_000)
    writer = Writer(cluster, topic, batch_size=100_000)
    for number in range(1500):
        writer.write(f"{number:01000}")
    writer.finish()
    wait_for(lambda: not glob.glob(f"{cluster.nodes[1].disks[0]}/{topic}-0/{0:020}.log"), "the first local segment to go")
    return writer
