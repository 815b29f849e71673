"""What the rows work on. Each scene has `site.n` of one kind of thing, and some unrelated topics, groups and ACLs."""
import contextlib
import dataclasses
import json
import pathlib
import time
from collections.abc import Callable
from typing import Any

from kafka.record.default_records import DefaultRecordBatchBuilder

from breadth.sites import ALL, ANY_ACL, PREFIXED, USER, Site, Words, acl, numbered, run_command
from support.cluster import Cluster, Node, wait_for
from support.restoring import wait_for_cut
from support.wire_numbers import crc32c

# The usual number of each kind of unrelated thing, and the large one.
CROWD = {"topics": (100, 1000), "groups": (200, 2000), "acls": (200, 2000)}
TIMEOUT_MS, TXN_TIMEOUT_MS, REQUEST_ITEMS = 120_000, 900_000, 1000
TXN_KEY, GROUP_CONFIG, CLIENT_METRICS_CONFIG = 1, 32, 16
EVENT = {"type": "record", "name": "event", "fields": [{"name": name, "type": kind} for name, kind in (
    ("id", "long"), ("user", "string"), ("page", "string"), ("price", "double"), ("paid", "boolean"))]}


@dataclasses.dataclass(frozen=True)
class Scene:
    name: str
    size: int  # The usual `site.n`.
    build: Callable[[Site], None]
    rows: list[Any]  # Rows, and steps that are a row each.
    grows: bool = True  # Whether it is also measured at ten times the size.
    crowd: dict[str, tuple[int, int]] = dataclasses.field(default_factory=CROWD.copy)
    nodes: int = 1
    settings: dict[str, Any] = dataclasses.field(default_factory=dict)


def crowd_without(*kinds: str) -> dict[str, tuple[int, int]]:
    """For rows whose input is all of the cluster's things of these kinds."""
    return {kind: counts for kind, counts in CROWD.items() if kind not in kinds}


def chunks(items: list[Any]) -> list[list[Any]]:
    return [items[first:first + REQUEST_ITEMS] for first in range(0, len(items), REQUEST_ITEMS)]


def batch(values: list[bytes], producer: dict[str, int] | None = None) -> bytes:
    """With a `producer`, it is the first batch of that producer's transaction."""
    identity = (True, producer["producer_id"], producer["producer_epoch"], 0) if producer else (False, -1, -1, -1)
    builder = DefaultRecordBatchBuilder(2, 0, *identity, 1 << 30)
    for offset, value in enumerate(values):
        builder.append(offset, int(time.time() * 1000), None, value, [])
    return bytes(builder.build())


def create_topics(site: Site, layout: dict[str, int], **configs: str) -> None:
    """Their replicas are on the first broker, so that one connection reaches all leaders."""
    settings = [{"name": name.replace("_", "."), "value": value} for name, value in configs.items()]
    for names in chunks(list(layout)):
        topics = [{"name": name, "num_partitions": -1, "replication_factor": -1, "configs": settings,
                   "assignments": [{"partition_index": index, "broker_ids": [1]} for index in range(layout[name])]} for name in names]
        site.topic_ids.update({topic["name"]: topic["topic_id"] for topic in site.root.call("create_topics", topics=topics)["topics"]})


def commit(site: Site, group: str, topic: str) -> None:
    site.coordinator(group).insist("offset_commit", group_id=group, topics=[{**site.naming(topic), "partitions": [{"committed_offset": 0}]}])


def configure(site: Site, kind: int, names: list[str], config: str, value: str) -> None:
    resources = [{"resource_type": kind, "resource_name": name, "configs": [{"name": config, "value": value}]} for name in names]
    site.root.call("incremental_alter_configs", resources=resources)


def create_acls(site: Site, creations: list[dict[str, Any]]) -> None:
    for part in chunks(creations):
        site.root.call("create_acls", creations=part)


def add_crowd(site: Site, topics: int = 0, groups: int = 0, acls: int = 0) -> None:
    others = numbered("other-", max(topics, 1))
    create_topics(site, dict.fromkeys(others, 1))
    for number, group in enumerate(numbered("other-", groups)):
        commit(site, group, others[number % len(others)])

    # Each is of another user, in turn for a topic, for a prefix and for all topics.
    create_acls(site, [(acl(name, name), acl(name, name, pattern=PREFIXED), acl(name, "*"))[number % 3]
                       for number, name in enumerate(numbered("other-", acls))])


def fill(site: Site, layout: dict[str, int], **configs: str) -> None:
    """Creates the scene's topics. Each partition has a record, which the site's group has not consumed."""
    site.layout = layout
    site.records = sum(layout.values())
    create_topics(site, layout, **configs)
    site.root.insist("list_offsets", replica_id=-1, topics=site.each_partition(timestamp=-1))
    site.root.call("produce", acks=-1, timeout_ms=TIMEOUT_MS, topics=site.each_partition(records=batch([b"first"])))
    site.coordinator(site.group).insist("offset_commit", group_id=site.group, topics=site.each_partition(committed_offset=0))

    pairs = [{"topic": topic, "partition": index} for topic, count in layout.items() for index in range(count)]
    site.write("topics.json", json.dumps({"version": 1, "topics": [{"topic": topic} for topic in layout]}))
    site.write("partitions.json", json.dumps({"version": 1, "partitions": [{**pair, "offset": 0} for pair in pairs]}))
    site.write("plan.json", json.dumps({"version": 1, "partitions": [{**pair, "replicas": [1]} for pair in pairs]}))


def add_share_group(site: Site) -> None:
    configure(site, GROUP_CONFIG, [site.share_group], "share.auto.offset.reset", "earliest")
    site.root.insist("alter_share_group_offsets", group_id=site.share_group, topics=site.each_partition(start_offset=0))


def one_topic(site: Site) -> None:
    fill(site, {site.topic: 1})
    site.write("password", "secret\n")


def partitions(site: Site) -> None:
    fill(site, {site.topic: site.n})


def topics(site: Site) -> None:
    site.topic = site.table = site.last
    fill(site, dict.fromkeys(site.names, 1))


def topics_by_prefix(site: Site) -> None:
    """The user may use only these topics."""
    topics(site)
    site.root.call("delete_acls", filters=[{**ANY_ACL, "resource_name_filter": "*", "principal_filter": "User:" + USER}])
    create_acls(site, [acl(USER, "x", operation=ALL, pattern=PREFIXED)])


def with_queue(build: Callable[[Site], None]) -> Callable[[Site], None]:
    def build_both(site: Site) -> None:
        build(site)
        add_share_group(site)

    return build_both


def groups(site: Site) -> None:
    one_topic(site)
    for name in site.names:
        commit(site, name, site.topic)


def topics_with_groups(site: Site) -> None:
    topics(site)
    for name in site.names:
        commit(site, name, name)


def acls(site: Site) -> None:
    one_topic(site)
    create_acls(site, [acl(name, "shared-", pattern=PREFIXED) for name in site.names])


def records(site: Site) -> None:
    """Events in JSON: in the site's topic, in Avro in the topic `avro`, and in files. Rows write to the topic `sink`."""
    site.layout = {site.topic: 1}
    create_topics(site, {**site.layout, "avro": 1, "sink": 1})
    site.registry.register("avro-value", EVENT)

    site.values = [json.dumps({"id": number, "user": name, "page": "/products/shoes", "price": 59.9, "paid": True})
                   for number, name in enumerate(site.names)]
    lines = site.write("lines", "".join(value + "\n" for value in site.values))
    site.write("json", "".join(json.dumps({"key": name, "value": value}) + "\n" for name, value in zip(site.names, site.values, strict=True)))
    run_command(site.command_line(["produce", site.topic]), lines)
    run_command(site.command_line(["produce", "avro", "--value-subject", "avro-value"]), lines)


def dead_letters(site: Site) -> None:
    """The site's topic holds a dead letter of its share group for each record of the topic `jobs`."""
    site.layout = {site.topic: 1}
    create_topics(site, {**site.layout, "jobs": 1})
    fields = ({"topic": "jobs", "partition": 0, "offset": offset, "group": site.share_group} for offset in range(site.n))
    letters = ({"value": None, "headers": [{"name": "__dlq.errors." + name, "value": str(value)} for name, value in one.items()]} for one in fields)

    run_command(site.command_line(["produce", "jobs"]), site.write("jobs", "job\n" * site.n))
    run_command(site.command_line(["produce", site.topic, "--input", "json"]), site.write("letters", "".join(json.dumps(one) + "\n" for one in letters)))


def record_schema(doc: str, fields: int = 1) -> str:
    """All of these are compatible with each other."""
    return json.dumps({"type": "record", "name": "r", "doc": doc,
                       "fields": [{"name": name, "type": "long", "default": 0} for name in numbered("f", fields)]})


def one_schema(site: Site, fields: int = 1) -> None:
    site.schema, site.next_schema = record_schema("first", fields), record_schema("next", fields)
    site.write("next.avsc", site.next_schema)
    site.registry.register(site.subject, site.schema)
    site.next_version = 2


def subjects(site: Site) -> None:
    """They all have the first schema, and a second one that refers to the site's subject."""
    one_schema(site)
    site.guid = site.registry.ok("GET", "/schemas/ids/1")["guid"]
    for name in site.names:
        site.registry.register(name, site.schema)
        site.registry.ok("PUT", "/config/" + name, {"compatibility": "NONE"})
        site.registry.register(name, {"type": "record", "name": name, "fields": [{"name": "f", "type": "r"}]},
                               references=[{"name": "r", "subject": site.subject, "version": 1}])


def versions(site: Site) -> None:
    one_schema(site)
    site.next_version += site.n
    for name in site.names:
        site.registry.ok("POST", f"/subjects/{site.subject}/versions", {"schema": record_schema(name), "metadata": {"properties": {"name": name}}})


def fields(site: Site) -> None:
    one_schema(site, site.n)


def credentials(site: Site) -> list[dict[str, Any]]:
    return [{"name": name, "mechanism": 1, "iterations": 4096, "salt": bytes(16), "salted_password": bytes(32)} for name in site.names]


def quotas(site: Site, **op: Any) -> list[dict[str, Any]]:
    return [{"entity": [{"entity_type": "user", "entity_name": name}], "ops": [{"key": "producer_byte_rate", "value": 1e6, **op}]}
            for name in site.names]


def users(site: Site) -> None:
    """With as many quotas, delegation tokens and subscriptions to client metrics."""
    one_topic(site)
    site.root.call("alter_user_scram_credentials", upsertions=credentials(site))
    site.root.call("alter_client_quotas", entries=quotas(site))
    configure(site, CLIENT_METRICS_CONFIG, site.names, "metrics", "org.apache.kafka.producer.")

    created = [site.link.call("create_delegation_token", owner_principal_type=None, owner_principal_name=None, max_lifetime_ms=-1)
               for _ in site.names]
    site.tokens = Words(token["token_id"] for token in created)
    site.token, site.hmac = created[-1]["token_id"], created[-1]["hmac"]


def begin_transaction(site: Site, name: str) -> dict[str, Any]:
    """It has a record in each partition. Returns the fields that name its producer."""
    site.link.insist("find_coordinator", key_type=TXN_KEY, coordinator_keys=[name])
    granted = site.link.insist("init_producer_id", transactional_id=name, transaction_timeout_ms=TXN_TIMEOUT_MS)
    producer = {"transactional_id": name, "producer_id": granted["producer_id"], "producer_epoch": granted["producer_epoch"]}
    site.link.call("add_partitions_to_txn", transactions=[{**producer, "topics": site.each_index()}])
    site.link.call("produce", 11, transactional_id=name, acks=-1, timeout_ms=TIMEOUT_MS,
                   topics=site.each_partition(records=batch([b"open"], producer)))
    return producer


def transactions(site: Site) -> None:
    one_topic(site)
    for name in site.names:
        site.producer_id = begin_transaction(site, name)["producer_id"]


def deleted_topics(site: Site) -> None:
    one_topic(site)
    create_topics(site, dict.fromkeys(site.names, 1))
    site.root.call("delete_topics", topics=[{"name": name} for name in site.names], timeout_ms=TIMEOUT_MS)


def tables(site: Site) -> None:
    site.topic = site.table = site.last
    fill(site, dict.fromkeys(site.names, 1), iceberg_enable="true")
    wait_for(lambda: sum(table["rows"] or 0 for table in site.cluster.ask("table", "list")) == site.n, "a row in each table")
    site.namespace, = site.api.get("/iceberg/v1/namespaces")["namespaces"][0]


def backed_up(site: Site) -> None:
    """wait_for_cut() rewrites the node's properties without the listeners that it runs with."""
    partitions(site)
    properties = pathlib.Path(site.server_config)
    text = properties.read_text()
    wait_for_cut(site.node)
    properties.write_text(text)


def mirrored(site: Site) -> None:
    """The mirror `m` copies the topics of another cluster, whose CPU time is not counted."""
    source = site.stack.enter_context(contextlib.closing(Cluster(1, num_io_threads=1))).start()
    site.source, site.copies = source.bootstrap, numbered("y", site.n)
    source.cairn("topic", "create", *site.names, *site.copies)
    for name in site.names:
        source.cairn("produce", name, text="first\n")

    site.cluster.cairn("mirror", "create", "m", "--source", site.source, "--topics", "x.*")
    wait_for(lambda: [row["end"] for row in site.cluster.ask("mirror", "describe", "m")[0]["partitions"]] == [1] * site.n, "the copy")


def stop(node: Node) -> None:
    node.stop()
    node.process = None


def second_broker(site: Site) -> None:
    partitions(site)
    site.id = 2


def stopped_broker(site: Site) -> None:
    """A move to broker 2 never ends."""
    partitions(site)
    stop(site.cluster.nodes[2])


def stopped(site: Site) -> None:
    topics_with_groups(site)
    stop(site.node)


def set_aside(site: Site) -> None:
    """Directories as a broker leaves them, outside of its log directory."""
    site.strays = Words(f"{site.dir}/aside/{name}-0.0-stray" for name in site.names)
    for name, path in zip(site.names, map(pathlib.Path, site.strays), strict=True):
        manifest = (f"version=0\ndirectory={path.name}\ntopic={name}\ntopic.id={'A' * 21}Q\npartition=0\nstate=lost\nfirst.offset=0\n"
                    "end.offset=1\nhigh.watermark=1\ncommitted.epoch=0\nlast.epoch=0\ntime.ms=0\n")
        path.mkdir(parents=True, exist_ok=True)
        (path / "set-aside.properties").write_text(f"{manifest}crc={crc32c(manifest.encode())}\n")
        (path / f"{0:020}.log").write_bytes(b"")
