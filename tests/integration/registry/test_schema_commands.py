"""`cairn schema`, `cairn consume --decode` and `cairn produce --value-subject`."""
import base64
import json
import uuid

import pytest

from support.cluster import Cluster
from support.registry_tools import RegistryCluster

ID = {"name": "id", "type": "long"}
NOTE = {"name": "note", "type": "string"}
BIG = 2 ** 63 - 1


def record(*fields, name="Order"):
    return json.dumps({"type": "record", "name": name, "fields": list(fields)}, indent=2)


SCHEMAS = {
    "order.avsc": record(ID, NOTE),
    "order.proto": 'syntax = "proto3";\nmessage Order {\n  int64 id = 1;\n  string note = 2;\n}\n',
    "order.json": json.dumps({"type": "object", "properties": {"id": {"type": "integer"}, "note": {"type": "string"}}}),
}


@pytest.fixture(scope="module")
def shared():
    cluster = RegistryCluster(1).start()
    cluster.registry.wait_ready()
    yield cluster
    cluster.end(False)


class Case:
    """A topic of its own, and the subject of its values."""

    def __init__(self, cluster, directory):
        self.cluster, self.directory, self.topic = cluster, directory, uuid.uuid4().hex
        self.subject = self.topic + "-value"

    def file(self, name, content):
        path = self.directory / name
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
        return path

    def register(self, name, content, *options, subject=None):
        return self.cluster.ask("schema", "register", subject or self.subject, self.file(name, content), *options)[0]

    def produce(self, lines, *options, status=0):
        return self.cluster.cairn("produce", self.topic, "--partition", 0, *options, text=lines, status=status)

    def consume(self, *options):
        done = self.cluster.run("consume", self.topic, "--until-end", *options)
        assert done.returncode == 0, done.stderr
        return done

    def lines(self, *options):
        return [json.loads(line) for line in self.consume("-o", "json", *options).stdout.split("\n") if line]


@pytest.fixture
def case(shared, tmp_path):
    return Case(shared, tmp_path)


def raw_line(value, **members):
    return json.dumps({"value_base64": base64.b64encode(value).decode(), **members}) + "\n"


@pytest.mark.parametrize("name", SCHEMAS)
def test_json_is_produced_by_a_schema_and_decoded_again(case, name):
    registered = case.register(name, SCHEMAS[name], *(["--type", "json"] if name.endswith(".json") else []))
    orders = [{"id": BIG, "note": "é \u202e"}, {"id": -1, "note": "b"}]
    case.produce("".join(json.dumps(order) + "\n\n" for order in orders), "--value-subject", case.subject)

    assert [json.loads(line) for line in case.consume("--decode").stdout.splitlines()] == orders
    decoded = case.lines("--decode")
    assert [(line["value_decoded"], line["value_schema_id"]) for line in decoded] == [(one, registered["id"]) for one in orders]
    assert "\u202e" not in case.consume("--decode", "-o", "json").stdout
    assert [{key: line[key] for key in line if key not in ("value_decoded", "value_schema_id", "value_message")} for line in decoded] == case.lines()
    assert [line["offset"] for line in case.lines("--decode", "--contains", str(BIG))] == [0]


def test_a_subject_is_listed_printed_and_deleted(case, shared):
    first = case.register("a.avsc", record(ID))
    second = case.register("b.json", record(ID, {**NOTE, "default": ""}))
    assert (first["version"], second["version"], second["type"]) == (1, 2, "AVRO")
    assert case.register("a.avsc", record(ID)) == first

    assert second in shared.ask("schema", "list")
    assert shared.ask("schema", "list", case.subject) == [first, second]
    assert json.loads(shared.cairn("schema", "get", case.subject, "--version", 1)) == json.loads(record(ID))
    assert shared.ask("schema", "get", "--id", second["id"])[0]["schema"] == shared.cairn("schema", "get", case.subject).strip()

    assert "without --permanent first" in shared.cairn("schema", "delete", case.subject, "--permanent", status=1)
    assert shared.ask("schema", "delete", case.subject, "--version", 1) == [{"subject": case.subject, "version": 1}]
    assert shared.ask("schema", "list", case.subject) == [second]
    shared.cairn("schema", "delete", case.subject)
    assert [row["version"] for row in shared.ask("schema", "delete", case.subject, "--permanent")] == [1, 2]
    assert "40401" in shared.cairn("schema", "get", case.subject, status=1)


def test_check_names_the_field_and_the_rule_and_changes_nothing(case, shared):
    good, bad = case.file("good.avsc", record(ID, {**NOTE, "default": ""})), case.file("bad.avsc", record(ID, NOTE))
    assert "--allow-new" in shared.cairn("schema", "check", case.subject, good, status=1)
    shared.cairn("schema", "check", case.subject, good, "--allow-new")
    shared.cairn("schema", "check", case.subject, case.file("broken.avsc", "{"), "--allow-new", status=1)

    case.register("a.avsc", record(ID))
    assert "is compatible" in shared.cairn("schema", "check", case.subject, good)
    refused = shared.run("schema", "check", case.subject, bad)
    assert refused.returncode == 1 and "note" in refused.stdout and "READER_FIELD_MISSING_DEFAULT_VALUE" in refused.stdout
    assert json.loads(shared.run("schema", "check", case.subject, bad, "-o", "json").stdout)[0]["compatible"] is False
    assert "READER_FIELD_MISSING_DEFAULT_VALUE" in shared.cairn("schema", "register", case.subject, bad, status=1)
    assert len(shared.ask("schema", "list", case.subject)) == 1


@pytest.mark.parametrize("name", ["order.avsc", "order.proto"])
def test_files_of_all_editors_are_the_same_schema(case, name):
    text = SCHEMAS[name]
    first = case.register(name, text)
    for variant in ("\ufeff" + text, text.replace("\n", "\r\n"), text.encode("utf-16"), "// A.\n/* B. */\n" + text,
                    ("// A.\n" + text).replace("\n", "\r")):
        assert case.register(name, variant) == first


@pytest.mark.parametrize("name", ["order.avsc", "order.proto"])
def test_an_extension_may_have_any_case(case, name):
    assert case.register(name.upper(), SCHEMAS[name]) == case.register(name, SCHEMAS[name])


def test_the_registry_ends_a_protobuf_comment_at_a_lone_cr(case, shared):
    text = SCHEMAS["order.proto"].replace("1;", "1; // The key.")
    first = case.register("order.proto", text)
    body = {"schemaType": "PROTOBUF", "schema": (text + "// End.\n").replace("\n", "\r")}
    assert shared.registry.ok("POST", f"/subjects/{case.subject}/versions", body)["id"] == first["id"]


DECIMAL = {"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}


@pytest.mark.parametrize("field, reason", [
    ({"type": {**DECIMAL, "precision": "10"}}, "whole numbers without quotes"),
    ({"type": ["null", {**DECIMAL, "scale": 11}]}, "the scale from 0 to the precision"),
    ({"type": {"type": "array", "items": {**DECIMAL, "type": "fixed", "name": "F", "size": 2}}}, "what the type holds"),
    ({"type": {"type": "int", "logicalType": "timestamp-millis"}}, "does not define it for this type"),
    ({"type": {"type": "long", "logicalType": "timestamp_millis"}}, "none with that name"),
    ({"type": "int", "logicalType": "date"}, "belongs inside"),
    ({"type": DECIMAL}, None),
    ({"type": {"type": "fixed", "name": "F", "size": 16, "logicalType": "uuid"}}, None),
])
def test_a_logical_type_without_effect_gets_a_warning(case, shared, field, reason):
    path = case.file("a.avsc", record(ID, {"name": "amount", **field}))
    runs = [shared.run("schema", command, case.subject, path) for command in ("register", "check")]
    runs.append(shared.run("produce", case.topic, "--value-subject", case.subject, text=""))

    for done in runs:
        assert done.returncode == 0, done.stderr
        warnings = [line for line in done.stderr.splitlines() if "Field 'amount': the logical type" in line]
        assert [reason in line for line in warnings] == ([True] if reason else [])


@pytest.mark.parametrize("name", SCHEMAS)
@pytest.mark.parametrize("shape, options", [("%s", []), ('{"value": "%s"}', ["--input", "json"]), ('{"value": %s}', ["--input", "json"])])
def test_an_error_in_a_line_names_no_other_line(case, name, shape, options):
    case.register(name, SCHEMAS[name], *(["--type", "json"] if name.endswith(".json") else []))
    lines = ['{"id": 1, "note": ""}', '{"id": 2, "note": x}']
    text = "".join(shape % (line.replace('"', '\\"') if '"%s"' in shape else line) + "\n" for line in lines)

    said = case.produce(text, "--value-subject", case.subject, *options, status=1)
    cause = next(line for line in said.splitlines() if "a value is expected" in line)
    assert cause.startswith("cairn: line 2: ") and "line 1" not in cause and "at column" in cause


def test_wrong_files_and_options_are_explained(case, shared):
    def refusal(name, content, *options, status=1):
        return shared.cairn("schema", "register", case.subject, case.file(name, content), *options, status=status)

    assert "UTF-16 without a byte order mark" in refusal("a.avsc", '"long"'.encode("utf-16-le"))
    assert "line 2 is not UTF-8" in refusal("a.avsc", b'\n"\xe9"')
    assert "has 0 bytes" in refusal("a.avsc", "")
    assert "--type" in refusal("a.json", "{}", status=2)
    assert "--type must be" in refusal("a.avsc", '"int"', "--type", "xml", status=2)
    assert "NAME=SUBJECT:VERSION" in refusal("a.avsc", '"int"', "--reference", "a=b", status=2)
    assert "missing.avsc" in shared.cairn("schema", "register", case.subject, case.directory / "missing.avsc", status=1)

    assert "not found" in case.produce("1\n", "--value-subject", case.subject, status=1)
    assert "--value-subject" in case.produce("1\n", "--value-version", 1, status=2)
    assert "needs keys" in case.produce("1\n", "--key-subject", case.subject, status=2)
    assert case.topic not in shared.cairn("topic", "list")


def test_references_keys_and_subjects_with_slashes(case):
    inner = case.topic + "/inner type"
    case.register("inner.proto", 'syntax = "proto3"; message Inner { uint64 n = 1; }', subject=inner)
    case.register("outer.proto", 'syntax = "proto3"; import "inner.proto"; message A {} message B { Inner inner = 1; }',
                  "--reference", f"inner.proto={inner}:1")
    case.register("key.avsc", '"string"', subject=case.topic + "-key")

    value = {"inner": {"n": 2 ** 64 - 1}}
    options = ["--value-subject", case.subject, "--value-message", "B", "--key-subject", case.topic + "-key"]
    case.produce(f'"k"|{json.dumps(value)}\n', "--key-separator", "|", *options)
    case.produce(json.dumps({"key": '"k"', "value": value}) + '\n{"key": "\\"k\\"", "value": null}\n', "--input", "json", *options)
    case.produce(case.consume("--decode", "-o", "json", "--count", 1).stdout, "--input", "json", *options)
    assert [(line["key_decoded"], line.get("value_decoded")) for line in case.lines("--decode")] == [
        ("k", value), ("k", value), ("k", None), ("k", value)]


def test_a_copy_keeps_each_records_protobuf_message(case):
    case.register("a.proto", 'syntax = "proto3"; package p; message Created { int64 id = 1; } message Cancelled { int64 id = 1; }')
    for message in "Cancelled", "Created":
        case.produce('{"id": 7}\n', "--value-subject", case.subject, "--value-message", message)

    dump = case.consume("--decode", "-o", "json").stdout
    assert "add --value-subject" in case.produce(dump, "--input", "json", status=1)
    case.produce(dump, "--input", "json", "--value-subject", case.subject)
    assert [line["value_message"] for line in case.lines("--decode")] == ["p.Cancelled", "p.Created"] * 2


def test_a_line_that_does_not_fit_stops_the_load_there(case):
    case.register("a.avsc", record(ID))
    said = case.produce('{"id": 1}\n{"id": "two"}\n{"id": 3}\n', "--value-subject", case.subject, status=1)
    assert "line 2: cannot encode the value by version 1" in said and "id" in said
    assert case.consume("--decode").stdout == '{"id":1}\n'


def test_what_does_not_decode_is_shown_raw_with_the_reason(case, shared):
    prefix = b"\0" + case.register("a.avsc", record(ID))["id"].to_bytes(4, "big")
    guid = uuid.UUID(shared.registry.ok("GET", f"/subjects/{case.subject}/versions/1")["guid"])
    header = {"name": "__value_schema_id", "value_base64": base64.b64encode(b"\1" + guid.bytes).decode()}
    case.produce(raw_line(b"plain") + raw_line(prefix + b"\2\2") + raw_line(b"\0\x7f\0\0\0\2") + raw_line(prefix + b"\2")
                 + raw_line(b"\4", headers=[header]), "--input", "json")

    lines = case.lines("--decode")
    assert [line.get("value_decoded") for line in lines] == [None, None, None, {"id": 1}, {"id": 2}]
    assert ["value_decode_error" in line for line in lines] == [False, True, True, False, False]
    assert "not found" in lines[2]["value_decode_error"]

    shown = case.consume("--decode", "--format", "%S\\n")
    assert shown.stdout.split() == ["5", "7", "6", "8", "8"]
    assert "offset 1: the value is shown raw" in shown.stderr and "offset 2:" in shown.stderr


def test_decoding_by_another_context_warns_once(case, shared):
    old = case.register("a.avsc", record(ID))["id"]
    case.produce('{"id": 1}\n{"id": 2}\n', "--value-subject", case.subject)
    other = f":.{case.topic}:{case.subject}"
    shared.registry.ok("PUT", f"/mode/{other}", {"mode": "IMPORT"})
    shared.registry.ok("POST", f"/subjects/{other}/versions", {"id": old, "schema": record(ID, name="Refund")})
    assert "warning" not in case.consume("--decode").stderr

    shared.cairn("schema", "delete", case.subject)
    shared.registry.ok("DELETE", f"/subjects/{case.subject}?permanent=true")
    shown = case.consume("--decode")
    assert len(shown.stdout.splitlines()) == 2
    assert shown.stderr.count(f"id {old} is decoded by the subject {other}") == 1


def test_a_cluster_without_the_registry_says_how_to_get_one():
    cluster = Cluster(1).start()
    try:
        assert "schema.registry.listeners" in cluster.cairn("schema", "list", status=1)
    finally:
        cluster.end(False)


@pytest.mark.parametrize("name", SCHEMAS)
def test_an_indented_record_gets_a_hint(case, name):
    case.register(name, SCHEMAS[name], *(["--type", "json"] if name.endswith(".json") else []))

    def error(text):
        done = case.cluster.run("produce", case.topic, "--value-subject", case.subject, text=text)
        assert done.returncode == 1
        return done.stderr

    assert "jq -c ." in error(json.dumps({"id": 1, "note": "a"}, indent=2))
    assert "jq -c ." in error('{"note": "}\\"}",\n "id": 1}\n')
    assert "jq" not in error('{"id": "{", "note": "a"}\n')


def test_only_what_is_shown_gets_a_warning(case):
    case.register("order.avsc", record(ID))
    case.produce('\0\0\0\0\0\0\0\1|{"id": 7}\n', "--raw", "--key-separator", "|", "--value-subject", case.subject)

    for options in ((), ("--contains", "7"), ("--format", "%s%%k\\n")):
        done = case.consume("--decode", *options)
        assert done.stdout.startswith('{"id":7}') and not done.stderr
    assert "the key is shown raw" in case.consume("--decode", "--format", "%k %s\\n").stderr


def test_a_list_of_several_pages_is_complete():
    count = 10001
    versions = [(f"s{number:05}", 1) for number in range(count)] + [("t", number + 1) for number in range(count)]
    lines = [{"key": json.dumps({"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1}),
              "value": json.dumps({"subject": subject, "version": version, "id": 1, "schema": '"int"'})}
             for subject, version in versions]

    cluster = RegistryCluster(1).start()
    try:
        cluster.cairn("topic", "create", "_schemas", "--partitions", 1, "--config", "cleanup.policy=compact")
        cluster.cairn("produce", "_schemas", "--input", "json", text="".join(json.dumps(line) + "\n" for line in lines))
        assert [(row["subject"], row["version"]) for row in cluster.ask("schema", "list")] == [*versions[:count], ("t", count)]
        assert [row["version"] for row in cluster.ask("schema", "list", "t")] == list(range(1, count + 1))
    finally:
        cluster.end(False)
