"""Changes requests before Schemathesis sends them. No response is changed or filtered.

Most random names match nothing, so half of them are replaced by names that exist. And the API can rightly make a
cluster unavailable, after which 503 is the correct response, so such requests are made harmless.
"""
import json
import os
import zlib
from typing import Any

import schemathesis

NAMES = json.loads(os.environ["CAIRN_NAMES"])  # From run.py.
PARTITIONS_MAX = 4
SCRATCH_TOPICS = ["scratch1", "scratch2"]  # The run creates and deletes them.
TAIL_MS = 50
CONFIG_VALUES = ["-1", "0", "1", "50000", "2147483647", "9223372036854775807", "0.5", "true", "compact", "latest"]
HARMLESS_BROKER_CONFIGS = ["log.retention.bytes", "log.retention.ms", "log.roll.ms", "log.cleaner.delete.retention.ms"]


def pick(name: Any, known: list[str]) -> Any:
    """Depends only on the name, so that a request can be repeated."""
    number = zlib.crc32(ascii(name).encode())
    return known[number // 2 % len(known)] if isinstance(name, str) and number % 2 else name


def use_existing_partition(move: Any) -> Any:
    """The prepared topics have three partitions, and the brokers are 1 to 3."""
    topic = pick(move.get("topic"), NAMES["topics"]) if isinstance(move, dict) else None
    try:
        return move if topic not in NAMES["topics"] else {
            **move, "topic": topic, "partition": move["partition"] % 3,
            "replicas": list(dict.fromkeys(broker % 3 + 1 for broker in move["replicas"]))}
    except (KeyError, TypeError, ValueError):  # It is meant to be invalid.
        return move


def use_existing_names(case: schemathesis.Case, body: dict[str, Any]) -> None:
    path = case.path_parameters or {}
    if "topic" in path:
        path["topic"] = pick(path["topic"], NAMES["topics"] + SCRATCH_TOPICS)
    if "group" in path:
        path["group"] = pick(path["group"], NAMES["groups"])
    if case.path == "/v1/topics" and pick(body.get("name"), SCRATCH_TOPICS) in SCRATCH_TOPICS:
        body["name"] = pick(body["name"], SCRATCH_TOPICS)
        body.update({key: body[key] % 3 + 1 for key in ("partitions", "replicationFactor") if isinstance(body.get(key), int)})
    if case.path.endswith("/replication-factor") and isinstance(body.get("replicationFactor"), int):
        body["replicationFactor"] = body["replicationFactor"] % 4 + 1
    if "topic" in body:
        body["topic"] = pick(body["topic"], NAMES["topics"])
    if case.path == "/v1/reassignments" and isinstance(body.get("partitions"), list):
        body["partitions"] = [use_existing_partition(move) for move in body["partitions"]]
    if isinstance(body.get("configs"), dict):
        known = NAMES["configs"].get(case.path.split("/")[2], HARMLESS_BROKER_CONFIGS)
        body["configs"] = {pick(name, known): pick(value, CONFIG_VALUES) for name, value in body["configs"].items()}


def keep_topics(method: str, route: str, path: dict[str, Any]) -> None:
    """The prepared topics are not deleted. The last of them keeps its records, and internal topics are only read."""
    if method != "GET" and path.get("topic") in (*NAMES["internalTopics"], NAMES["topics"][-1]):
        path["topic"] = NAMES["topics"][0]
    if (method, route) == ("DELETE", "/v1/topics/{topic}") and path.get("topic") in NAMES["topics"]:
        path["topic"] = SCRATCH_TOPICS[0]


def keep_broker_configs(body: dict[str, Any]) -> None:
    """Listeners, files, addresses and limits stay as they are: any name that a broker knows becomes an unknown one."""
    def is_known(name: str) -> bool:
        return name in NAMES["brokerConfigs"] or name.startswith("listener.name.")

    if isinstance(body.get("configs"), dict):
        body["configs"] = {"unknown." + name if is_known(name) and name not in HARMLESS_BROKER_CONFIGS else name: value
                           for name, value in body["configs"].items()}


def throttles_the_run(body: dict[str, Any]) -> bool:
    entity = body.get("entity")
    return isinstance(entity, dict) and entity.get("user") in (None, *NAMES["principals"])


def is_too_many(count: Any) -> bool:
    return isinstance(count, int) and count > PARTITIONS_MAX


@schemathesis.hook
def after_load_schema(_context: Any, schema: Any) -> None:
    schema.validate()  # Against the JSON Schema of OpenAPI 3.0.


@schemathesis.hook
def before_call(_context: Any, case: schemathesis.Case, _arguments: Any) -> None:
    body = case.body if isinstance(case.body, dict) else {}
    path = case.path_parameters or {}
    use_existing_names(case, body)
    keep_topics(case.method.upper(), case.path, path)
    if case.path == "/v1/brokers/{id}/configs":
        keep_broker_configs(body)
    if is_too_many(body.get("partitions")) or is_too_many(body.get("count")) or throttles_the_run(body):
        body["dryRun"] = True
    if case.path.endswith("/tail"):  # A stream has no end otherwise.
        case.query = {**(case.query or {}), "timeoutMs": TAIL_MS}
