"""Test helpers for creating tiered topics."""
import time

from support.cluster import GUARD_S
from support.schemas import call

ON = {"remote.storage.enable": "true"}
HOUR_MS = 3600000


def now_ms():
    return int(time.time() * 1000)


def creation(cluster, configs, name="checked"):
    topic = {"name": name, "num_partitions": 1, "replication_factor": 1,
             "configs": [{"name": key, "value": str(value)} for key, value in configs.items()]}
    row, = call(cluster.nodes[1], "create_topics", 4, topics=[topic], timeout_ms=GUARD_S * 1000, validate_only=True)["topics"]
    return row["error_code"], row["error_message"]
