"""The steps that take more than one command, call or request."""
import contextlib
import functools
import struct
import subprocess
import uuid
from typing import Any

from breadth import scenes
from breadth.sites import PASSWORD, USER, Link, Request, Site, Work, run_command
from breadth.steps import Step, script
from support.cluster import wait_for
from support.share_client import ACCEPT
from support.streams_groups import NO_TASKS
from support.tables import start_table

MEMBER_ID_REQUIRED = 79
SESSION_MS, MEMBERS_PARTITIONS, LEAVE_EPOCH = 1_800_000, 200, -1
FIRST_HEARTBEATS = {
    "consumer": {"rebalance_timeout_ms": SESSION_MS, "subscribed_topic_names": [Site.topic], "topic_partitions": []},
    "share": {"subscribed_topic_names": [Site.topic]},
    "streams": {"rebalance_timeout_ms": SESSION_MS, **NO_TASKS,
                "topology": {"subtopologies": [{"subtopology_id": "0", "source_topics": [Site.topic]}]}},
}
# The members of the scene send no heartbeats after their first, and those of a classic group join in one rebalance.
MEMBER_SETTINGS = {"group.initial.rebalance.delay.ms": 200,
                   **{f"group.{kind}.{bound}session.timeout.ms": SESSION_MS for kind in FIRST_HEARTBEATS for bound in ("", "max.")}}


# ---- groups ----

def member_ids(site: Site, count: int | None = None) -> list[str]:
    return [name.ljust(22, "A") for name in site.names[:count]]


def join(site: Site, kind: str, group: str, count: int | None = None) -> None:
    for member in member_ids(site, count):
        site.link.call(kind + "_group_heartbeat", group_id=group, member_id=member, process_id=member, **FIRST_HEARTBEATS[kind])


def leave(site: Site, kind: str, group: str, count: int | None = None) -> None:
    for member in member_ids(site, count):
        site.link.call(kind + "_group_heartbeat", group_id=group, member_id=member, member_epoch=LEAVE_EPOCH)


def joins(kind: str) -> Step:
    return Step(f"joins of a {kind} group", (f"request {kind}_group_heartbeat",), lambda site: lambda: join(site, kind, "new-" + kind) or b"")


def leaves(kind: str) -> Step:
    return Step(f"leaves of a {kind} group", (f"request {kind}_group_heartbeat",), lambda site: lambda: leave(site, kind, "new-" + kind) or b"")


def all_at_once(links: list[Link], requests: list[Request], allowed: tuple[int, ...] = ()) -> list[dict[str, Any]]:
    for link, request in zip(links, requests, strict=True):
        link.send(request)
    return [request.check(link.receive(), allowed) for link, request in zip(links, requests, strict=True)]


def join_classic(site: Site, group: str) -> list[dict[str, Any]]:
    """Returns the fields that name the members."""
    subscription = struct.pack(">hih", 0, 1, len(site.topic)) + site.topic.encode() + struct.pack(">i", -1)
    joining = functools.partial(Request, "join_group", group_id=group, session_timeout_ms=SESSION_MS, rebalance_timeout_ms=SESSION_MS,
                                protocol_type="consumer", protocols=[{"name": "range", "metadata": subscription}])
    ids = [response["member_id"] for response in all_at_once(site.links, [joining()] * site.n, (MEMBER_ID_REQUIRED,))]
    joined = all_at_once(site.links, [joining(member_id=member) for member in ids])

    members = [{"group_id": group, "member_id": one["member_id"], "generation_id": one["generation_id"]} for one in joined]
    syncing = functools.partial(Request, "sync_group", protocol_type="consumer", protocol_name="range")
    assignments = [{"member_id": member, "assignment": struct.pack(">hii", 0, 0, -1)} for member in ids]
    all_at_once(site.links, [syncing(**member, assignments=assignments if member["member_id"] == joined[0]["leader"] else []) for member in members])
    return members


def members(site: Site) -> None:
    """A scene with a group of each kind, which has that kind as its name."""
    scenes.fill(site, {site.topic: MEMBERS_PARTITIONS})
    site.links = [site.connect(site.node.host) for _ in site.names]
    site.group = "consumer"
    join_classic(site, "classic")
    for kind in FIRST_HEARTBEATS:
        join(site, kind, kind)


def topics_with_consumers(site: Site) -> None:
    """A scene. `doctor` looks only at groups that have members."""
    scenes.topics_with_groups(site)
    for name in site.names:
        heartbeat = {**FIRST_HEARTBEATS["consumer"], "subscribed_topic_names": [name]}
        site.link.call("consumer_group_heartbeat", group_id=name, member_id=name, **heartbeat)


@script("join_group", "sync_group", "heartbeat", "leave_group")
def life_of_a_classic_group(site: Site) -> None:
    joined = join_classic(site, "new-classic")
    all_at_once(site.links, [Request("heartbeat", **member) for member in joined])
    for member in joined:
        site.link.call("leave_group", group_id=member["group_id"], members=[member])


@script("streams_group_topology_description_update")
def topology_description(site: Site) -> None:
    nodes = [{"name": name, "node_type": 2, "successors": [site.last]} for name in site.names]
    join(site, "streams", "described", 1)
    site.link.call("streams_group_topology_description_update", group_id="described", member_id=member_ids(site)[0],
                   topology_description={"subtopologies": [{"subtopology_id": "0", "nodes": nodes}]})
    leave(site, "streams", "described", 1)


@script("share_fetch", "share_acknowledge")
def share_session(site: Site) -> None:
    """Acquires and accepts the first record of each partition."""
    session = {"group_id": site.share_group, "member_id": member_ids(site, 1)[0]}
    acquired, epoch = set(), 0

    def has_all() -> bool:
        nonlocal epoch
        response = site.link.call("share_fetch", **session, share_session_epoch=epoch, max_wait_ms=500, min_bytes=1, max_records=site.records,
                                  batch_size=1, topics=[] if epoch else site.each_partition())
        acquired.update((topic["topic_id"], one["partition_index"]) for topic in response["responses"] for one in topic["partitions"]
                        if one["acquired_records"])
        epoch += 1
        return len(acquired) == site.records

    wait_for(has_all, "a record of each partition")
    accepted = [{"first_offset": 0, "last_offset": 0, "acknowledge_types": [ACCEPT]}]
    site.link.call("share_acknowledge", **session, share_session_epoch=-1, topics=site.each_partition(acknowledgement_batches=accepted))


@script()
def commit_in_each_group(site: Site) -> None:
    for name in site.names:
        scenes.commit(site, name, site.topic)


# ---- other requests ----

@script("delete_topics")
def deleting_topics_one_by_one(site: Site) -> None:
    for name in site.names:
        site.link.call("delete_topics", topics=[{"name": name}], timeout_ms=scenes.TIMEOUT_MS)


@script("add_partitions_to_txn", "add_offsets_to_txn", "txn_offset_commit", "end_txn", "write_txn_markers")
def transaction(site: Site) -> None:
    producer = scenes.begin_transaction(site, "one")
    site.link.call("add_offsets_to_txn", **producer, group_id=site.group)
    site.link.call("txn_offset_commit", 4, **producer, group_id=site.group, topics=site.each_partition(committed_offset=0))
    site.link.call("end_txn", 4, **producer, committed=True)


@script("sasl_handshake", "sasl_authenticate")
def login(site: Site) -> None:
    Link(site.node.host).close()


@script("get_telemetry_subscriptions", "push_telemetry")
def first_and_last_push_of_metrics(site: Site) -> None:
    client = {"client_instance_id": uuid.uuid4().bytes}
    subscription = site.link.call("get_telemetry_subscriptions", **client)["subscription_id"]
    site.link.call("push_telemetry", **client, subscription_id=subscription, terminating=True)


@script("create_delegation_token", "expire_delegation_token")
def life_of_a_token(site: Site) -> None:
    token = site.link.call("create_delegation_token", owner_principal_type=None, owner_principal_name=None, max_lifetime_ms=-1)
    site.link.call("expire_delegation_token", hmac=token["hmac"], expiry_time_period_ms=-1)


# ---- commands ----

@script()
def abandoned_table(site: Site) -> None:
    """The table of a deleted topic `new`."""
    start_table(site.cluster, "new")
    site.cluster.cairn("topic", "delete", "new")


@script()
def end_of_the_moves(site: Site) -> None:
    wait_for(lambda: not site.root.call("list_partition_reassignments")["topics"], "the moves to end")


def prepare_follower(site: Site) -> Work:
    process = subprocess.Popen(site.command_line(["consume", site.topic]), stdout=subprocess.PIPE)
    site.row_stack.enter_context(process)
    site.row_stack.callback(process.kill)
    site.followers.append(process.pid)
    site.row_stack.callback(site.followers.clear)

    topics = [{**site.naming(site.topic), "partitions": [{"records": scenes.batch([b"next"])}]}]
    produce = Request("produce", acks=-1, timeout_ms=scenes.TIMEOUT_MS, topics=topics)
    for _ in range(site.records):
        process.stdout.readline()

    def work() -> bytes:
        produce.check(site.link.exchange(produce))
        return process.stdout.readline()

    return work


def prepare_kcat(site: Site) -> Work:
    login = "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", f"sasl.username={USER}", f"sasl.password={PASSWORD}"
    words = ["kcat", "-P", "-b", site.address, "-t", "sink", *(word for setting in login for word in ("-X", setting))]
    return functools.partial(run_command, words, site.resolve("{dir}/lines"))


def prepare_tail(site: Site) -> Work:
    def work() -> bytes:
        with contextlib.closing(site.api.events(f"/v1/topics/{site.topic}/records/tail?from=earliest&limit={site.n}")) as events:
            return next(text for _, data in events if site.last in (text := str(data))).encode()

    return work


follow = Step("cairn consume, following one busy partition", ("cairn consume",), prepare_follower, shows="next")
kcat_lines = Step("kcat on plain lines", (), prepare_kcat)
tail = Step("GET /v1/topics/{topic}/records/tail", ("GET /v1/topics/{topic}/records/tail",), prepare_tail)
strays = script()(scenes.set_aside)
register_versions = script()(scenes.versions)
