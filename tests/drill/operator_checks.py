"""The operator drill's checks of access and of `cairn doctor`. Each raises Finding, or NotYet to be repeated."""
import json
import re

from kafka.record.default_records import DefaultRecordBatchBuilder
from operator_client import Session, metadata
from operator_cluster import expect
from operator_history import require

TOPIC_AUTHORIZATION_FAILED = 29
# The first one has an ALLOW and a wider DENY, and the second one has no ACL. Their passwords are their names.
DENIED_USERS = "denied", "unlisted"


def check_denied(node, user):
    batch = DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1024)
    batch.append(0, None, None, b"0 from a denied user", [])
    records = bytes(batch.build())

    with Session(node, admin=False) as session:
        expect(session.logs_in(user, user), "%s rejects the password of user %s" % (node, user))
        responses = {}
        try:
            for partition in node.cluster.partitions:
                responses["Produce to %s-%d" % partition] = session.produce(partition, records)
                responses["Fetch from %s-%d" % partition] = session.fetch(partition, 0)
        finally:
            allowed = {what: one["error_code"] for what, one in responses.items() if one["error_code"] != TOPIC_AUTHORIZATION_FAILED}
            require(not allowed, "%s authorizes user '%s', with these error codes: %s" % (node, user, allowed))


def check_passwords(node, password, old_passwords):
    def accepts(word, bits):
        with Session(node, admin=False) as session:
            return session.logs_in("app", word, bits)

    # A node that accepts the new password has applied the change.
    expect(accepts(password, 512), "%s rejects the current password with SCRAM-SHA-512" % node)
    for old in old_passwords:
        for bits in 256, 512:
            require(not accepts(old, bits), "%s accepts an old password with SCRAM-SHA-%d" % (node, bits))
    expect(accepts(password, 256), "%s rejects the current password with SCRAM-SHA-256" % node)


def check_in_sync(cluster):
    """Every node knows exactly the brokers that the drill runs, and has all replicas of each partition in sync."""
    ids = {node.id for node in cluster.nodes}
    for node in cluster.nodes:
        brokers, partitions = metadata(node)
        expect(brokers == ids, "%s lists the brokers %s instead of %s" % (node, brokers, ids))
        for name, one in partitions.items():
            replicas = set(one["replica_nodes"])
            is_whole = len(replicas) == cluster.factors.get(name[0], cluster.factor) and replicas <= ids and replicas == set(one["isr_nodes"])
            expect(is_whole and one["leader_id"] in replicas, "%s has %s-%d as %s" % (node, *name, one))


def roles(cluster):
    done = cluster.run("quorum describe -o json")
    expect(done.returncode == 0, done.stderr)
    return {(row["node"], row["role"]) for row in json.loads(done.stdout)}


def check_voters(cluster):
    voters = sorted(node_id for node_id, role in roles(cluster) if role != "observer")
    expect(voters == sorted(node.id for node in cluster.voters), "the voters are %s" % voters)


def check_doctor_passes(cluster):
    done = cluster.run("doctor -o json")
    require(done.returncode >= 0, "doctor has crashed with signal %d" % -done.returncode)
    if "cairn topic elect-leaders" in done.stdout:  # Older releases require this optional step of a restart.
        cluster.run("topic elect-leaders")
    expect(done.returncode == 0, "doctor fails although all nodes run and are in sync: " + done.stdout + done.stderr)


def check_doctor_reports(cluster, truth, pattern):
    """While `truth` holds, doctor may not pass even once, and has to name the problem in the end."""
    done = cluster.run("doctor -o json")
    require(done.returncode == 1, "doctor exits with %d although %s" % (done.returncode, truth))
    findings = [row["finding"] for row in json.loads(done.stdout or "[]")]
    expect(any(re.search(pattern, one) for one in findings), "doctor does not report that %s: %s %s" % (truth, findings, done.stderr))
