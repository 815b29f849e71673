"""Test helpers for losing a cluster and restoring it."""
import glob
import json
import shutil
import subprocess
import time

import confluent_kafka
from confluent_kafka import TopicPartition
from support.clients import committed_offsets, kcat, lines_of
from support.cluster import CAIRN, GUARD_S, wait_for

TIERED = {"remote_storage_enable": "true"}


def settings(store, interval_ms=200, **more):
    return {"remote_log_storage_system_enable": "true", "remote_log_storage_url": "file://%s" % store,
            "remote_log_upload_interval_ms": interval_ms, "offsets_topic_num_partitions": 3,
            "transaction_state_log_num_partitions": 3, **more}


def command(node, *more):
    return [CAIRN, "restore", node.configure()[-1], *more]


def run(node, *more):
    return subprocess.run(command(node, *more), capture_output=True, text=True, timeout=GUARD_S)


def restore(node, *more):
    done = run(node, "-o", "json", *more)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)[0]


def preview(node, *more):
    """A dry run's report beside a running cluster, whose newest segments may not be in a checkpoint yet."""
    return restore(node, "--dry-run", "--allow-incomplete", *more)


def refusal(node, *more):
    done = run(node, *more)
    assert done.returncode == 1, done.stdout + done.stderr
    return done.stderr


def accept(failed):
    """Runs the command that a failed one has printed last."""
    assert failed.returncode == 1, failed.stdout + failed.stderr
    line = failed.stderr.splitlines()[-1]
    return subprocess.run(["sh", "-c", f'cairn() {{ "$0" "$@"; }}; {line}', CAIRN], capture_output=True, text=True, timeout=GUARD_S)


def incomplete(node, *more):
    """The report of a restore that succeeds only when its gaps are accepted."""
    done = accept(run(node, "-o", "json", *more))
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)[0]


def lose(cluster):
    for node in cluster.nodes.values():
        node.process.kill()
    for node in cluster.nodes.values():
        node.process.wait()
        for disk in node.disks:
            shutil.rmtree(disk)


def wait_for_cut(node, *more):
    """Until a restore would have all that was done so far. Returns the dry run's report."""
    now_ms = time.time() * 1000

    def report():
        found = json.loads(run(node, "--dry-run", "--new", "-o", "json", *more).stdout)[0]
        return found if (found["cut_ms"] or 0) > now_ms and not any("caught up" in note for note in found["differences"]) else None

    return wait_for(report, "a checkpoint")


def write(cluster, topic, values):
    kcat(cluster, "-P", "-t", topic, "-p", 0, text="".join(value + "\n" for value in values))


def values_of(cluster, topic):
    return lines_of(cluster, topic, "%s", isolation_level="read_committed", fetch_wait_max_ms=10)


def offsets_of(cluster, group, *partitions):
    consumer = confluent_kafka.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group})
    found = [part.offset for part in committed_offsets(consumer, [TopicPartition(*part) for part in partitions])]
    consumer.close()
    return found


def checkpoints(store, ending, generation="*"):
    return sorted(glob.glob("%s/*/%s/checkpoints/*/*.%s" % (store, generation, ending)))
