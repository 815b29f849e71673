"""The rows of `make bench W=breadth`, by scene. tests/tidy/test_breadth.py requires a row or a reason for each command, route and request.

To add a row, put a step of steps.py into the scene that has its input, or into FIXED if it has none that grows. Work
that cannot be repeated as it is goes into a Row with the steps that undo it. `shows` names something that the output must have.
"""
import dataclasses
from typing import Any

from breadth import scenes, scripts
from breadth.scenes import TIMEOUT_MS, Scene, batch, crowd_without
from breadth.sites import ANY_ACL, PASSWORD, PREFIXED, READ, TOPIC, USER, WRITE, acl
from breadth.steps import UNRELATED_RATIO_MAX, Row, Step, command, http, local, registry, request

ELECTION_NOT_NEEDED = 84
RETENTION = {"configs": {"retention.ms": "86400000"}}
BROKER_RETENTION = {"configs": {"log.retention.ms": "86400000"}}
CONNECTIONS_OF_NO_BROKER = bytes([0x7f, 0, 0, 0, 1, 0, 0, 0, 0, 0, 1, 0, 0])  # A connection_filter with only a broker_id.
FORM = {"Content-Type": "application/x-www-form-urlencoded"}


def each_partition(**fields: Any) -> Any:
    return lambda site: site.each_partition(**site.resolve(fields))


def each_index(site: Any) -> Any:
    return site.each_index()


def each_name(key: str = "name", **fields: Any) -> Any:
    return lambda site: [{key: name, **fields} for name in site.names]


def names(site: Any) -> Any:
    return site.names


def plan(*replicas: int) -> Any:
    return lambda site: [{"topic": site.topic, "partition": index, "replicas": replicas} for index in range(site.n)]


def on_prefix(operation: int) -> Any:
    return lambda site: [acl(name, "new-", operation=operation, pattern=PREFIXED) for name in site.names[::2]]


def move_to(*replicas: int) -> Step:
    return request("alter_partition_reassignments", topics=each_partition(replicas=list(replicas)))


produce = request("produce", acks=-1, timeout_ms=TIMEOUT_MS, topics=each_partition(records=lambda site: batch([b"next"])))
commit = request("offset_commit", group_id="{group}", topics=each_partition(committed_offset=0))
rewind_queue = request("alter_share_group_offsets", group_id="{share_group}", topics=each_partition(start_offset=0))
new_producer = request("init_producer_id", transactional_id=None)
all_metadata = request("metadata", topics=None, shows="{last}")
create_each = request("create_topics", topics=each_name(num_partitions=1, replication_factor=1))
delete_each = request("delete_topics", topics=each_name(), timeout_ms=TIMEOUT_MS)
create_new = request("create_topics", topics=[{"name": "new", "num_partitions": 1, "replication_factor": 1}])
create_own = request("create_topics", topics=[{"name": "{topic}", "num_partitions": 1, "replication_factor": 1}])
delete_new = request("delete_topics", topics=[{"name": "new"}], timeout_ms=TIMEOUT_MS)
delete_own = request("delete_topics", topics=[{"name": "{topic}"}], timeout_ms=TIMEOUT_MS)
delete_new_group = request("delete_groups", groups_names=["new"])

FIXED = [
    command("ready"),
    command("cluster describe"),
    command("quorum describe"),
    command("config list", "--topic {topic} --defaults", shows="retention.ms"),
    command("config get", "retention.ms --topic {topic}", shows="retention.ms"),
    Row(command("config set", "segment.ms=3600000 --topic {topic}"), command("config unset", "segment.ms --topic {topic}")),
    Row(command("acl add", "{user} read --topic {topic}"), command("acl remove", "{user} read --topic {topic}", shows="{user}")),
    command("acl list", "--topic {topic}", shows=USER),
    command("connection list"),
    command("connection close", "--client-id absent --yes"),
    http("GET /v1/connections"),
    http("POST /v1/connections/close", {"clientId": "absent"}),
    request("describe_connections", filter=CONNECTIONS_OF_NO_BROKER, max_rows=1000),
    request("close_connections", filter=CONNECTIONS_OF_NO_BROKER),
    command("cluster confirm-recovery"),
    command("kafka-broker-api-versions", shows="Produce"),
    command("kafka-cluster", "cluster-id"),
    command("kafka-features", "describe", shows="metadata.version"),
    command("kafka-metadata-quorum", "describe --status", shows="LeaderId"),
    *(http("GET " + path) for path in ("/livez", "/readyz", "/v1/ready", "/v1/status/ready", "/v1/openapi.json", "/v1/session", "/v1/quorum",
                                       "/v1/failovers", "/v1/brokers/{id}/configs", "/v1/topics/{topic}/configs", "/v1/groups/{group}/configs")),
    http("POST /v1/session", {"username": USER, "password": PASSWORD}, shows="token"),
    http("PATCH /v1/topics/{topic}/configs", RETENTION),
    http("PATCH /v1/brokers/{id}/configs", {"configs": {"log.cleaner.backoff.ms": "20000"}}),
    http("PATCH /v1/groups/{group}/configs", {"configs": {"consumer.session.timeout.ms": "50000"}}),
    request("api_versions", client_software_name="breadth", client_software_version="1"),
    request("describe_cluster", include_cluster_authorized_operations=True),
    request("describe_quorum", topics=[{"topic_name": "__cluster_metadata", "partitions": [{}]}]),
    request("update_features", feature_updates=[{"feature": "group.version", "max_version_level": 1}], validate_only=True),
    scripts.login,
]

# These take all partitions of the scene, whether those are of one topic or of many.
SPREAD = [
    command("topic describe", "{topics}", shows="{topic}"),
    command("topic offsets", "{topics} --time -1h", shows="{topic}"),
    command("topic elect-leaders", "{topics}"),
    command("consume", "{topics} --until-end", shows="first"),
    Row(command("consume", "{topics} --group new --until-end", shows="first"), after=(delete_new_group,)),
    command("group describe", "{group}", shows="{topic}"),
    command("group describe", "{share_group}", shows="{topic}"),
    command("group reset-offsets", "{group} {topics:--topic} --to earliest --execute", shows="{topic}"),
    command("kafka-consumer-groups", "--describe --group {group}", shows="{topic}"),
    command("kafka-consumer-groups", "--reset-offsets --group {group} --all-topics --to-earliest --execute", shows="{topic}"),
    command("kafka-share-groups", "--describe --group {share_group}", shows="{topic}"),
    command("kafka-share-groups", "--reset-offsets --group {share_group} --all-topics --to-earliest --execute", shows="{topic}"),
    command("kafka-delete-records", "--offset-json-file {dir}/partitions.json", shows="low_watermark"),
    command("kafka-leader-election", "--election-type preferred --path-to-json-file {dir}/partitions.json"),
    command("kafka-log-dirs", "--describe --topic-list {topics:,}", shows="{topic}-0"),
    command("kafka-reassign-partitions", "--verify --reassignment-json-file {dir}/plan.json --preserve-throttles", shows="{topic}-0"),
    http("GET /v1/groups/{group}", shows="{topic}"),
    http("POST /v1/groups/{group}/reset-offsets", {"to": "earliest"}, shows="{topic}"),
    request("metadata", topics=each_index, include_topic_authorized_operations=True),
    request("describe_topic_partitions", topics=each_index),
    request("fetch", topics=each_partition(partition_max_bytes=1 << 20), shows="first"),
    request("list_offsets", replica_id=-1, topics=each_partition(timestamp=0)),
    request("offset_for_leader_epoch", topics=each_partition()),
    request("describe_producers", topics=each_index),
    request("describe_log_dirs", topics=each_index, shows="{topic}"),
    request("alter_replica_log_dirs", dirs=[{"path": "{log_dir}", "topics": each_index}]),
    request("elect_leaders", topic_partitions=each_index, allowed=(ELECTION_NOT_NEEDED,)),
    request("list_partition_reassignments", topics=each_index),
    request("offset_fetch", groups=[{"group_id": "{group}", "topics": each_index}]),
    commit,
    Row(request("offset_delete", group_id="{group}", topics=each_partition()), after=(commit,)),
    request("describe_share_group_offsets", groups=[{"group_id": "{share_group}", "topics": each_index}]),
    rewind_queue,
    Row(request("delete_share_group_offsets", group_id="{share_group}", topics=each_index), after=(rewind_queue,)),
    Row(scripts.share_session, after=(rewind_queue,)),
    Row(*(request(api.format("share_group_state"), group_id="state", topics=each_partition()) for api in (
        "initialize_{}", "read_{}", "write_{}", "read_{}_summary", "delete_{}"))),
]

# These add records, so they come last in their scenes.
WRITES = [
    produce,
    scripts.transaction,
    Row(request("delete_records", topics=each_partition(offset=-1), timeout_ms=TIMEOUT_MS), before=(produce,)),
]

PARTITIONS = [
    command("txn describe", "{topic}"),
    command("kafka-topics", "--describe --topic {topic}", shows="PartitionCount: {n}"),
    command("kafka-get-offsets", "--topic {topic}", shows="{topic}:0:1"),
    Row(command("kafka-console-consumer", "--topic {topic} --group new --from-beginning --max-messages {n}", shows="first"),
        after=(delete_new_group,)),
    command("kafka-transactions", "find-hanging --topic {topic} --broker-id 1"),
    http("GET /v1/topic?name={topic}"),
    http("GET /v1/topics/{topic}?limit=10000"),
    http("GET /v1/topics/{topic}/producers"),
    http("GET /v1/topics/{topic}/records?limit=10000", shows="first"),
    http("POST /v1/topics/{topic}/elect-leaders", {}),
    http("POST /v1/topics/{topic}/delete-records", {"offset": 0}),
    http("POST /v1/topics/{topic}/configs/preview", RETENTION),
]

CREATION = [
    Row(command("topic create", "{names}"), after=(delete_each,)),
    Row(command("topic delete", "{names}"), before=(create_each,)),
    Row(create_each, after=(delete_each,)),
    Row(delete_each, before=(create_each,)),
    Row(command("topic add-partitions", "{names}"), before=(create_each,), after=(delete_each,)),
    Row(request("create_partitions", topics=each_name(count=2, assignments=None)), before=(create_each,), after=(delete_each,)),
    Row(command("kafka-topics", "--create --topic new --partitions {n}"), command("kafka-topics", "--delete --topic new")),
    Row(http("POST /v1/topics", {"name": "{topic}", "partitions": lambda site: site.n}), http("DELETE /v1/topics/{topic}")),
    Row(http("POST /v1/topics/{topic}/partitions", {"count": lambda site: site.n + 1}), before=(create_own,), after=(delete_own,)),
]

TOPICS = [
    command("topic list", shows="{last}"),
    command("kafka-topics", "--describe", shows="{last}"),
    command("kafka-get-offsets", shows="{last}:0:1"),
    command("kafka-configs", "--describe --entity-type topics", shows="{last}"),
    http("GET /v1/topics?sort=-bytes&limit=1000"),
    http("POST /v1/brokers/{id}/configs/preview", BROKER_RETENTION),
    all_metadata,
    request("list_config_resources", resource_types=[TOPIC], shows="{last}"),
    request("describe_configs", resources=each_name("resource_name", resource_type=TOPIC, configuration_keys=["retention.ms"])),
    request("alter_configs", resources=each_name("resource_name", resource_type=TOPIC, configs=[{"name": "segment.ms", "value": "3600000"}])),
    request("incremental_alter_configs",
            resources=each_name("resource_name", resource_type=TOPIC, configs=[{"name": "segment.ms", "value": "7200000"}])),
]

GROUPS = [
    command("group list", shows="{last}"),
    command("kafka-groups", "--list", shows="{last}"),
    command("kafka-consumer-groups", "--list --state", shows="{last}"),
    http("GET /v1/consumer-groups?topic={topic}&limit=1000"),
    request("list_groups", shows="{last}"),
    request("find_coordinator", coordinator_keys=names, shows="{last}"),
    request("describe_groups", groups=names, include_authorized_operations=True, shows="{last}"),
    request("offset_fetch", groups=each_name("group_id", topics=None), shows="{last}"),
    Row(command("group delete", "{names}"), after=(scripts.commit_in_each_group,)),
    Row(request("delete_groups", groups_names=names), after=(scripts.commit_in_each_group,)),
]

# Each topic has a group with a member, and all of both are the input.
WHOLE_CLUSTER = [
    command("doctor", statuses=(0, 1)),
    command("cluster racks"),
    http("GET /v1/racks"),
    command("group describe", "{names}", shows="{last}"),
    command("kafka-consumer-groups", "--describe --all-groups", shows="{last}"),
    *(http("GET " + path) for path in ("/metrics", "/v1/cluster", "/v1/groups", "/v1/overview", "/v1/doctor", "/v1/events", "/v1/brokers",
                                       "/v1/brokers/{id}", "/v1/consumer-groups?sort=-lag&limit=1000")),
]

MEMBERS = [
    *(Row(scripts.joins(kind), after=(scripts.leaves(kind),)) for kind in scripts.FIRST_HEARTBEATS),
    *(Row(scripts.leaves(kind), before=(scripts.joins(kind),)) for kind in scripts.FIRST_HEARTBEATS),
    scripts.life_of_a_classic_group,
    scripts.topology_description,
    request("describe_groups", groups=["classic"]),
    *(request(kind + "_group_describe", group_ids=[kind], shows="{last}") for kind in scripts.FIRST_HEARTBEATS),
    command("group describe", "classic consumer share streams"),
    command("kafka-consumer-groups", "--describe --group consumer --members --verbose", shows="{last}"),
    http("GET /v1/groups/{group}", shows="{last}"),
]

# A request changes at most 10,000 ACLs, so half of them are for each of two operations.
create_on_prefix = tuple(request("create_acls", creations=on_prefix(operation)) for operation in (READ, WRITE))
delete_on_prefix = tuple(request("delete_acls", filters=[{**ANY_ACL, "resource_name_filter": "new-", "operation": operation}], shows="x000000")
                         for operation in (READ, WRITE))

ACLS = [
    command("acl list", shows="{last}"),
    command("kafka-acls", "--list", shows="{last}"),
    http("GET /v1/acls", shows="{last}"),
    request("describe_acls", **ANY_ACL, resource_name_filter=None, shows="{last}"),
    Row(*create_on_prefix, after=delete_on_prefix),
    Row(*delete_on_prefix, before=create_on_prefix),
]

USERS = [
    command("user list", shows="{last}"),
    Row(command("user add", "{user}", stdin="{dir}/password"), command("user remove", "{user}")),
    Row(command("acl add", "{user} read {names:--topic}"), command("acl remove", "{user} read {names:--topic}", shows="{last}")),
    command("token list", shows="{token}"),
    command("token renew", "{tokens}"),
    command("token expire", "{tokens} --in 12h"),
    command("kafka-delegation-tokens", f"--describe --owner-principal User:{USER}", shows="{token}"),
    command("kafka-configs", "--describe --entity-type users", shows="{last}"),
    command("kafka-client-metrics", "--describe", shows="{last}"),
    http("GET /v1/users", shows="{last}"),
    Row(http("PUT /v1/users/{user}", {"password": "a-long-secret"}), http("DELETE /v1/users/{user}")),
    command("quota list", shows="{last}"),
    Row(command("quota set", "consumer_byte_rate=1000000 --user {user}"), command("quota delete", "--user {user}")),
    http("GET /v1/quotas", shows="{last}"),
    http("PATCH /v1/quotas", {"entity": {"user": "{last}"}, "values": {"consumer_byte_rate": 1000000}}),
    Row(http("POST /v1/acls", {"acls": each_name("resourceName", resourceType="TOPIC", principal="User:someone", operation="READ")}),
        http("DELETE /v1/acls?principal=User:someone", shows="{last}")),
    request("describe_user_scram_credentials", users=each_name(), shows="{last}"),
    request("alter_user_scram_credentials", upsertions=scenes.credentials),
    request("describe_client_quotas", shows="{last}"),
    Row(request("alter_client_quotas", entries=lambda site: scenes.quotas(site, remove=True)), request("alter_client_quotas", entries=scenes.quotas)),
    request("describe_delegation_token", owners=None, shows="{token}"),
    request("renew_delegation_token", hmac=lambda site: site.hmac, renew_period_ms=-1),
    scripts.life_of_a_token,
    command("token create"),
    scripts.first_and_last_push_of_metrics,
    command("clients"),
]

TRANSACTIONS = [
    command("txn list", shows="{last}"),
    command("txn describe", "{topic}", shows="{producer_id}"),
    command("kafka-transactions", "list", shows="{last}"),
    http("GET /v1/topics/{topic}/producers", shows="{producer_id}"),
    request("list_transactions", shows="{last}"),
    request("describe_transactions", transactional_ids=names, shows="{last}"),
    scripts.transaction,
    command("txn abort", "{topic} --partition 0 --producer {producer_id} --epoch 0 --coordinator-epoch 0"),
]

RECORDS = [
    command("consume", "{topic} --until-end", shows="{last}"),
    command("consume", "{topic} --until-end -o json", shows="{last}"),
    command("consume", "{topic} --until-end --contains {last}", shows="{last}"),
    command("consume", "avro --until-end --decode", shows="{last}"),
    command("kafka-console-consumer", "--topic {topic} --partition 0 --offset earliest --max-messages {n}", shows="{last}"),
    Row(command("kafka-consumer-perf-test", "--topic {topic} --group new --num-records {n}", shows="{n}"), after=(delete_new_group,)),
    local("kafka-dump-log", "--print-data-log --files {log_dir}/t-0/00000000000000000000.log", shows="{last}"),
    http("GET /v1/topics/{topic}/records?from=earliest&contains={last}", shows="{last}"),
    request("search_records", topic="{topic}", contains=lambda site: site.last.encode(), max_records=1, max_bytes=1 << 20,
            max_scan_bytes=1 << 30, max_time_ms=10000, shows="{last}"),
    command("produce", "sink", stdin="{dir}/lines"),
    *(Row(command("produce", "sink " + options, stdin="{dir}/" + file), peer=scripts.kcat_lines) for options, file in (
        ("--input json", "json"), ("--value-subject avro-value", "lines"), ("--input json --value-subject avro-value", "json"))),
    command("kafka-console-producer", "--topic sink", stdin="{dir}/lines"),
    command("kafka-producer-perf-test", "--topic sink --num-records {n} --record-size 100 --throughput -1", shows="{n} records sent"),
]

FEW_RECORDS = [
    http("GET /v1/topics/{topic}/records?from=earliest&limit={n}", shows="{last}"),
    http("GET /v1/topics/{topic}/records/export?from=earliest&limit={n}", shows="{last}"),
    scripts.tail,
    Row(command("kafka-console-share-consumer", "--topic {topic} --group {share_group} --max-messages {n}", shows="{last}"), after=(rewind_queue,)),
    command("kafka-e2e-latency", "--topic sink --num-records {n} --producer-acks 1 --record-size 100", shows="Avg latency"),
    http("POST /v1/topics/{topic}/records", {"records": lambda site: [{"key": "order-0000000001", "value": value} for value in site.values]}),
    request("produce", acks=-1, timeout_ms=TIMEOUT_MS, topics=each_partition(records=lambda site: batch([name.encode() for name in site.names]))),
]

DEAD_LETTERS = [
    command("group send-back", "{share_group} --topic {topic}", shows="The original"),
    Row(command("group send-back", "{share_group} --topic {topic} --execute", shows="sent"),
        after=(command("group delete", "{share_group}.send-back"),)),
    http("POST /v1/topics/{topic}/send-back", {"partition": 0, "offset": 0}, shows="sent"),
]

SCHEMA, NEXT_SCHEMA = {"schema": "{schema}"}, {"schema": "{next_schema}"}
register_next = registry("POST /subjects/S/versions", NEXT_SCHEMA)
remove_next = tuple(registry("DELETE /subjects/S/versions/V" + query, V="{next_version}") for query in ("", "?permanent=true"))
register_new = registry("POST /subjects/S/versions", NEXT_SCHEMA, S="new")

# These take one subject, whether that has many versions, a large schema, or many subjects that refer to it.
SUBJECT = [
    command("schema get", "{subject}", shows="record"),
    command("schema list", "{subject}"),
    command("schema check", "{subject} {dir}/next.avsc"),
    Row(command("schema register", "{subject} {dir}/next.avsc"), after=remove_next),
    http("GET /v1/subjects/{subject}"),
    http("GET /v1/subjects/{subject}/versions/{version}", shows="record"),
    http("POST /v1/subjects/{subject}/compatibility", NEXT_SCHEMA),
    Row(http("POST /v1/subjects/{subject}/versions", NEXT_SCHEMA), after=remove_next),
    *(registry("GET " + path) for path in ("/subjects/S/versions", "/subjects/S/versions/V", "/subjects/S/versions/V/schema",
                                           "/cairn/subjects/S/versions", "/schemas/ids/V", "/schemas/ids/V/schema")),
    registry("POST /subjects/S", SCHEMA),
    registry("POST /compatibility/subjects/S/versions", NEXT_SCHEMA, shows="true"),
    registry("POST /compatibility/subjects/S/versions/V", NEXT_SCHEMA, shows="true"),
    Row(register_next, *remove_next),
]

SUBJECTS = [
    command("schema list", shows="{last}"),
    Row(command("schema delete", "new"), command("schema delete", "new --permanent"), before=(register_new,)),
    Row(registry("DELETE /subjects/S", S="new"), registry("DELETE /subjects/S?permanent=true", S="new"), before=(register_new,)),
    http("GET /v1/subjects?limit=1000", shows="x000000"),
    *(registry("GET " + path, shows="{last}") for path in ("/subjects", "/cairn/subjects", "/schemas/ids/V/subjects", "/schemas/ids/V/versions")),
    *(registry("GET " + path) for path in ("/schemas", "/subjects/S/versions/V/referencedby", "/contexts", "/schemas/types", "/",
                                           "/associations/resources/*", "/associations/resources/*/*", "/associations/subjects/*")),
    registry("POST /", {}),
    dataclasses.replace(registry("DELETE /contexts/.empty"), covers=("registry DELETE /",)),
    registry("GET /schemas/guids/V", V="{guid}"),
    registry("GET /schemas/guids/V/ids", V="{guid}"),
    *(Row(registry("PUT " + path, body), registry("GET " + path), registry("DELETE " + path)) for path, body in (
        ("/config", {"compatibility": "FULL"}), ("/config/C", {"compatibility": "FULL"}),
        ("/mode", {"mode": "READONLY"}), ("/mode/C", {"mode": "READONLY"}))),
    request("schema_registry", method="GET", target="/subjects", shows="{last}"),
]

VERSIONS = [
    registry("GET /subjects/S/metadata?key=name&value=x000000", shows="x000000"),
    Row(http("DELETE /v1/subjects/{subject}/versions/{version}"), http("DELETE /v1/subjects/{subject}"),
        http("DELETE /v1/subjects/{subject}?permanent=true"), after=(scripts.register_versions,)),
]

DELETED = [
    command("topic list", "--deleted", shows="{last}"),
    Row(command("topic undelete", "{topic}"), before=(delete_own,)),
    http("GET /v1/deleted-topics", shows="{last}"),
    Row(http("POST /v1/deleted-topics/{topic}/undelete", {}), before=(delete_own,)),
    request("describe_deleted_topics", shows="{last}"),
]

TABLES = [
    command("table list", shows="{last}"),
    command("table describe", "{table}", shows="{last}"),
    *(http("GET " + path, shows="{last}") for path in ("/v1/tables", "/v1/tables/{topic}", "/iceberg/v1/namespaces/{namespace}/tables",
                                                       "/iceberg/v1/namespaces/{namespace}/tables/{table}")),
    *(http("GET /iceberg/v1/" + path) for path in ("config", "namespaces", "namespaces/{namespace}")),
    http("POST /iceberg/v1/oauth/tokens", f"grant_type=client_credentials&client_id={USER}&client_secret={PASSWORD}".encode(), headers=FORM),
    request("describe_tables", shows="{last}"),
    Row(command("table drop", "new --yes"), before=(scripts.abandoned_table,)),
]

BACKUP = [
    command("backup status", statuses=(0, 1)),
    local("backup verify", "{server_config}"),
    local("backup read", "{server_config} {topic}", shows="first"),
    local("restore", "{server_config} --dry-run --new --allow-incomplete"),
    command("cluster confirm-store", "--yes"),
    http("GET /v1/backup"),
    http("GET /v1/tiered-storage"),
]

MIRROR = [
    command("mirror list"),
    command("mirror describe", "m", shows="{last}"),
    command("mirror verify", "m"),
    command("mirror alter", "m --throttle 100000000"),
    Row(command("mirror pause", "m"), command("mirror resume", "m")),
    Row(command("mirror create", "new --source {source} --topics y.*"), command("mirror promote", "new"), command("mirror delete", "new"),
        after=(command("topic delete", "{copies}"),)),
    http("GET /v1/mirrors"),
    request("describe_mirrors", shows="{last}"),
]

MOVES = [
    command("rebalance", "--dry-run"),
    Row(command("topic set-replication", "{topic} 2"), command("topic set-replication", "{topic} 1")),
    Row(command("broker maintenance", "2 --force"), command("broker maintenance", "2 --end")),
    command("broker release", "2"),
    http("GET /v1/balancer"),
    Row(http("POST /v1/balancer/cancel"), http("POST /v1/balancer/resume")),
    Row(http("PUT /v1/brokers/{id}/maintenance", {"force": True}), http("DELETE /v1/brokers/{id}/maintenance")),
    Row(http("PUT /v1/racks/{rack}/maintenance", {"force": True}), http("DELETE /v1/racks/{rack}/maintenance")),
    http("PUT /v1/topics/{topic}/replication-factor", {"replicationFactor": 1}),
    request("describe_balancer"),
    Row(move_to(2), scripts.end_of_the_moves, after=(move_to(1), scripts.end_of_the_moves)),
    Row(command("broker remove", "2"), before=(move_to(2), scripts.end_of_the_moves), after=(command("broker remove", "2 --cancel"),)),
    Row(http("PUT /v1/brokers/{id}/removal"), http("DELETE /v1/brokers/{id}/removal")),
]

STALLED = [
    Row(http("POST /v1/reassignments", {"partitions": plan(2)}), http("GET /v1/reassignments", shows="{topic}"),
        http("DELETE /v1/reassignments?topic={topic}")),
    Row(command("rebalance", "--status", statuses=(0, 1), shows="{topic}"), before=(move_to(2),)),
    Row(command("kafka-reassign-partitions", "--list", shows="{topic}-0"), before=(move_to(2),)),
]

STOPPED = [
    local("export", "{server_config} --to {dir}/exported --dry-run"),
    local("quorum recover", "{server_config} --dry-run"),
]

SET_ASIDE = [
    local("set-aside list", "{dir}/aside", shows="{last}"),
    Row(local("set-aside remove", "{strays}"), after=(scripts.strays,)),
]

SCENES = [
    Scene("fixed", 1, scenes.one_topic, [*FIXED, Row(http("DELETE /v1/groups/{group}"), after=(commit,)), new_producer], grows=False),
    Scene("partitions", 200, scenes.with_queue(scenes.partitions),
          [*SPREAD, *PARTITIONS, Row(scripts.follow, limit=UNRELATED_RATIO_MAX), *WRITES]),
    Scene("topics", 400, scenes.with_queue(scenes.topics), [*SPREAD, *TOPICS, *WRITES], crowd=crowd_without("topics")),
    Scene("creation", 50, lambda site: None, CREATION),
    Scene("groups", 400, scenes.groups, GROUPS, crowd=crowd_without("groups")),
    Scene("cluster", 400, scripts.topics_with_consumers, WHOLE_CLUSTER, crowd=crowd_without("topics", "groups"),
          settings=scripts.MEMBER_SETTINGS),
    Scene("members", 20, scripts.members, MEMBERS, settings=scripts.MEMBER_SETTINGS),
    Scene("acls", 2000, scenes.acls, ACLS, crowd=crowd_without("acls")),
    Scene("beside-acls", 200, scenes.topics_by_prefix, [new_producer, all_metadata, produce], grows=False, crowd={"acls": (10, 20000)}),
    Scene("beside-groups", 200, lambda site: None, [Row(step, before=(create_each,)) for step in (delete_each, scripts.deleting_topics_one_by_one)],
          grows=False, crowd={"groups": (10, 5000)}),
    Scene("users", 100, scenes.users, USERS),
    Scene("transactions", 100, scenes.transactions, TRANSACTIONS),
    Scene("records", 20000, scenes.records, RECORDS),
    Scene("few-records", 1000, scenes.with_queue(scenes.records), FEW_RECORDS),
    Scene("dead-letters", 20, scenes.dead_letters, DEAD_LETTERS),
    Scene("subjects", 100, scenes.subjects, [*SUBJECT, *SUBJECTS]),
    Scene("versions", 100, scenes.versions, [*SUBJECT, *VERSIONS]),
    Scene("fields", 100, scenes.fields, SUBJECT),
    Scene("deleted", 100, scenes.deleted_topics, DELETED, settings={"deleted.topic.retention.ms": 3_600_000}),
    Scene("tables", 10, scenes.tables, TABLES, settings={"iceberg.url": "file://{dir}/tables", "iceberg.commit.interval.ms": 1000}),
    Scene("backup", 100, scenes.backed_up, BACKUP, crowd={},
          settings={"remote.log.storage.system.enable": "true", "remote.log.storage.url": "file://{dir}/store",
                    "remote.backup.enable": "true", "remote.log.upload.interval.ms": 2000}),
    Scene("mirror", 20, scenes.mirrored, MIRROR),
    Scene("moves", 20, scenes.second_broker, MOVES, nodes=2, crowd=crowd_without("topics"),
          settings={"balancer.max.moves.per.broker": 1000, "broker.rack": "{rack}"}),
    Scene("stalled", 100, scenes.stopped_broker, STALLED, nodes=2),
    Scene("plan", 400, scenes.partitions,
          [command("kafka-reassign-partitions", "--generate --topics-to-move-json-file {dir}/topics.json --broker-list 1", shows="Proposed")]),
    Scene("stopped", 200, scenes.stopped, STOPPED, crowd={}),
    Scene("set-aside", 100, scenes.set_aside, SET_ASIDE, crowd={}),
]

# What has no row, by reason.
REASONS = {
    "has no input that grows": [
        "cairn version", "cairn help", "cairn completion", "cairn config explain", "cairn mirror explain", "cairn kafka-storage",
        "registry POST /associations", "registry PUT /associations", "request act_as", "request allocate_producer_ids"],
    "its input is the few nodes and users of a trial on one machine": ["cairn dev", "cairn drill", "cairn certs dev"],
    "runs until it is stopped": ["cairn drill watch", "cairn kafka-replica-verification"],
    "changes or elects the few controllers": [
        "cairn quorum add", "cairn quorum update", "cairn quorum remove", "request add_raft_voter", "request update_raft_voter",
        "request remove_raft_voter", "request vote", "request begin_quorum_epoch", "request end_quorum_epoch",
        "request controller_registration", "request unregister_controller"],
    "its input is one user's claims at an identity provider": ["POST /v1/session/oidc/start", "POST /v1/session/oidc/finish"],
    "only carries another request": ["request envelope"],
    "W=growth measures a node's start": ["cairn server", "cairn kafka-server-start"],
    "W=import measures it": ["cairn import"],
    "W=large measures it": ["request broker_registration", "request broker_heartbeat", "request fetch_snapshot"],
    "only nodes send it, in the background": [
        "request assign_replicas_to_dirs", "request update_tier", "request update_table", "request update_mirror",
        "request commit_mirror_offsets"],
    "can be done only once for a broker": ["request unregister_broker"],
}

# Requests that are measured within the row of a command or route that causes them.
SENT_BY = {
    "request alter_balancer": "cairn broker maintenance", "request alter_deleted_topic": "cairn topic undelete",
    "request alter_mirror": "cairn mirror create", "request verify_mirror": "cairn mirror verify",
    "request drop_table": "cairn table drop", "request describe_node": "GET /v1/brokers/{id}",
    "request alter_partition": "cairn topic set-replication",
}


def named_rows() -> dict[str, tuple[Scene, Row]]:
    rows = [(scene, row if isinstance(row, Row) else Row(row)) for scene in SCENES for row in scene.rows]
    return {f"{scene.name}: {row.label}": (scene, row) for scene, row in rows}
