"""Readers of Iceberg tables get what the formats' own libraries decode, and no record breaks their queries."""
import decimal
import json
import math
import os
import random

import pytest

from support.table_readers import IS_LONG, Map, instant
from table_schemas import Avro, JsonSchema, Protobuf
from table_topics import TIME_MS, Containing, Topic, UpsertTopic, avro, decimal_type, framed, record

FIRST_SEED = int(os.environ.get("SEED", "0"))
SEEDS = range(FIRST_SEED, FIRST_SEED + (8 if IS_LONG else 3))


# ---- random schemas ----

@pytest.fixture(scope="module", params=[(kind, seed) for kind in (Avro, Protobuf, JsonSchema) for seed in SEEDS],
                ids=lambda param: f"{param[0].TYPE}-{param[1]}")
def evolved(request, table_node):
    """Five versions follow each other, and then their records alternate."""
    kind, seed = request.param
    form, topic = kind(random.Random(seed)), Topic(table_node, f"random-{kind.TYPE}-{seed}")
    versions = [form.first()]
    for _ in range(4):
        versions.append(form.evolved(versions[-1]))
    ids = [topic.register(form.source(version), kind.TYPE) for version in versions]

    for indexes in [*([index] * 8 for index in range(len(versions))), form.random.choices(range(len(versions)), k=20)]:
        for index in indexes:
            payload = form.encode(versions[index])
            topic.write_framed(ids[index], payload, form.decode(versions[index], payload))
        topic.commit()
    return topic


def test_rows_match_the_decoding_of_the_formats_own_library(evolved, table_reader):
    evolved.check(table_reader)


# ---- filters ----

@pytest.fixture(scope="module")
def widened(table_node):
    """Each file has a range of its own, so a wrong bound loses rows. The first three files have narrow columns."""
    topic = Topic(table_node, "widened")
    for file in range(-2, 4):
        is_wide = file > 0
        whole, fraction = ("long", "double") if is_wide else ("int", "float")
        money = decimal_type(25 if is_wide else 6, 2)
        schema = record(whole=whole, fraction=["null", fraction], money=money, inner=record("Inner", whole=whole))
        schema["fields"][0].update({"name": "amount", "aliases": ["whole"]} if is_wide else {})

        for step in range(4):
            number = (file * 4 + step) * (2**33 if file == 3 else 1)
            values = {"fraction": None if step == 1 else number + 0.5, "money": decimal.Decimal(number), "inner": {"whole": number}}
            value = {**values, "amount": number, "whole": number}
            topic.write(framed(topic.register(schema), avro(schema, value)), timestamp=TIME_MS + len(topic.rows), columns={
                **values, "amount": number, "_schema_id": topic.register(schema), "_timestamp": instant((TIME_MS + len(topic.rows)) * 1000)})
        topic.commit()
    return topic


FILTERS = {
    "amount = -8": lambda row: row["amount"] == -8,
    "amount < 0": lambda row: row["amount"] < 0,
    "amount >= 3": lambda row: row["amount"] >= 3,
    "amount > 4294967296": lambda row: row["amount"] > 2**32,
    "fraction <= -4.5": lambda row: row.get("fraction", math.nan) <= -4.5,
    "fraction > 3.25": lambda row: row.get("fraction", math.nan) > 3.25,
    "fraction IS NULL": lambda row: "fraction" not in row,
    "fraction IS NOT NULL": lambda row: "fraction" in row,
    "money < 2.50": lambda row: row["money"] < 2.5,
    "money > 5.50": lambda row: row["money"] > 5.5,
    "_offset >= 11": lambda row: row["_offset"] >= 11,
    "_kafka_partition = 0": lambda _: True,
}


def test_filters_on_widened_and_renamed_columns_lose_no_row(widened, table_reader):
    widened.check(table_reader)
    for condition, holds in FILTERS.items():
        table_reader.check(widened.table, [row for row in widened.rows if holds(row)], condition)


def test_filter_on_the_timestamp_loses_no_row(widened, table_reader):
    text = "'2023-11-14T22:13:20.007+00:00'"
    literal = {"clickhouse": f"parseDateTime64BestEffort({text}, 6)", "polars": f"CAST({text} AS TIMESTAMPTZ)"}.get(table_reader.name, text)
    table_reader.check(widened.table, widened.rows[7:], "_timestamp >= " + literal)


# ---- changed types ----

def largest(precision, scale):
    return decimal.Decimal(f"{10**precision - 1}e-{scale}")


# The precision and the scale of each version. Parquet has another type for up to 9, up to 18 and up to 38 digits.
DECIMALS = {"9": [(9, 2)], "18": [(18, 2)], "38": [(38, 2)], "widened": [(9, 2), (18, 2), (38, 2)],
            "rescaled": [(9, 2), (12, 3), (38, 10)]}


@pytest.fixture(scope="module", ids="-".join, params=[
    *((name, "appends") for name in DECIMALS), ("widened", "upserts"), ("rescaled", "upserts")])
def decimals(request, table_node):
    """Each version has a file of large, one of negative and one of small values. The first version comes again at the end."""
    name, mode = request.param
    topic = (Topic if mode == "appends" else UpsertTopic)(table_node, f"decimals-{name}-{mode}")

    for version, (precision, scale) in enumerate([*DECIMALS[name], DECIMALS[name][0]]):
        schema = record(money=decimal_type(precision, scale), many={"type": "array", "items": decimal_type(precision, scale)})
        most, least = largest(precision, scale), largest(1, scale)

        for file, values in enumerate([[most, 300], [most.copy_negate(), decimal.Decimal("-1.25")], [0, least, least.copy_negate()]]):
            for index, money in enumerate(map(decimal.Decimal, values)):
                value = {"money": money, "many": [money, least]}
                if mode == "appends":
                    topic.write_avro(schema, value, value)
                else:
                    topic.put(b"replaced" if (file, index) == (2, 0) else b"%d %d %d" % (version, file, index), schema, value)
            topic.commit()

    [kind] = [field["type"] for field in topic.table.fields() if field["name"].startswith("money")]
    assert kind.replace(" ", "") == "decimal(%d,%d)" % DECIMALS[name][-1]
    return topic, DECIMALS[name][-1][1]


def test_decimals_keep_their_values_in_one_column(decimals, table_reader):
    """PyIceberg takes only literals with the column's scale."""
    topic, scale = decimals
    topic.check_queries(table_reader, {f"money > {300.5:.{scale}f}": ("money", lambda money: money > 300.5),
                                       f"money < {-1:.{scale}f}": ("money", lambda money: money < -1),
                                       f"money = {-1.25:.{scale}f}": ("money", lambda money: money == -1.25)})


@pytest.fixture(scope="module")
def swapped(table_node):
    """The numbers are first in `code`, then in `code_2`, and at last in `code` again. The texts have the other name."""
    topic = Topic(table_node, "swapped")
    for file, kind in enumerate(["long", "string", "long"]):
        schema = record(code=kind, **{f"file{file}": "int"})
        for number in range(3 * file, 3 * file + 3):
            code = number if kind == "long" else f"c{number}"
            topic.write_avro(schema, {"code": code, f"file{file}": 1}, {"code" if kind == "long" else "code_2": code, f"file{file}": 1})
        topic.commit()
    return topic


def test_columns_that_swap_their_names_keep_their_values(swapped, table_reader):
    swapped.check_queries(table_reader, {"code < 2": ("code", lambda code: code < 2), "code >= 2": ("code", lambda code: code >= 2),
                                         "code IS NOT NULL": ("code", lambda _: True), "code_2 = 'c4'": ("code_2", lambda code: code == "c4")})


# ---- bad records ----

def write_bad_text(topic):
    topic.write(b"plain \xc3\xa9", {"_value": "plain \u00e9", "_key": b"\xff"}, key=b"\xff")
    topic.write(b"", {"_value": ""})
    topic.write(None, {"_key": b"gone"}, key=b"gone")
    for value in b"\xff\xfe", b"cut \xc3", b"surrogate \xed\xa0\x80", b"overlong \xc0\x80":
        topic.write(value, {"_raw": value, "_error": Containing("UTF-8")})

    headers = [{"key": "a", "value": b"\xff"}, {"key": "a"}]
    topic.write(b"headers", {"_value": "headers", "_headers": headers}, headers=[("a", b"\xff"), ("a", None)])

    schema_id = topic.register(record(text="string", counts={"type": "map", "values": "int"}))
    topic.write_framed(schema_id, b"\2a\2\2k\2\0", {"text": "a", "counts": Map(k=1)})
    topic.write_bad(schema_id, b"\2\xff\0", "UTF-8")
    topic.write_bad(schema_id, b"\2a\2\2\xff\2\0", "UTF-8")
    topic.write_bad(schema_id, b"\2a\4\2k\2\2k\4\0", "key twice", text="a")

    schema_id = topic.register('syntax = "proto2"; message M { optional string text = 1; }', "PROTOBUF")
    topic.write_bad(schema_id, b"\0\x0a\1\xff", "UTF-8")
    schema_id = topic.register({"properties": {"text": {"type": "string"}, "any": {}}}, "JSON")
    topic.write_bad(schema_id, b'{"text": "\xff"}', "")
    topic.write_bad(schema_id, b'{"text": "\\ud800"}', "")
    topic.write_bad(schema_id, b'{"any": "\\ud800"}', "")


def write_clashing_names(topic):
    topic.write_avro(record(id="int", ID="int", inner=record("Inner", a="int", A="int")), {"id": 1, "ID": 2, "inner": {"a": 3, "A": 4}},
                     {"Id": 1, "ID_2": 2, "inner": {"a": 3, "A_2": 4}})
    topic.write_avro(record(Id="int"), {"Id": 5}, {"Id": 5})  # A change of case alone renames the column.

    reserved = ["_offset", "_KEY", "_kafka_partition", "_partition", "_file", "_pos", "_spec_id", "_deleted", "_row_id"]
    topic.write_avro(record(**dict.fromkeys(reserved, "int")), dict.fromkeys(reserved, 6), {name + "_2": 6 for name in reserved})

    columns = {"a.b": "a_b", "a b": "a_b_2", "": "_", "1st": "1st", "`\"'": "___", "select": "select", "\u00e9": "\u00e9",
               "\u00c9": "\u00c9_2", "\u540d\u524d": "\u540d\u524d", "x" * 300: "x" * 200, "element": "element",
               "k": "k", "\u212a": "\u212a_2"}
    values = {name: number for number, name in enumerate(columns)}
    properties = {name: {"type": "integer"} for name in columns}
    cells = {columns[name]: number for name, number in values.items()}
    schema_id = topic.register({"properties": {**properties, "nested": {"properties": properties}}}, "JSON")
    topic.write_framed(schema_id, json.dumps({**values, "nested": values}).encode(), {**cells, "nested": cells})

    # Some readers have columns of their own with these names, which give way to the table's.
    own = dict.fromkeys(["filename", "file_row_number", "rowid", "_path", "_time"], 7)
    topic.write_avro(record(**dict.fromkeys(own, "int")), own, own)

    # Parquet's rules for old files take these names for parts of a list or a map.
    pairs = record(items={"type": "array", "items": record("A", array="int")}, pairs={"type": "array", "items": record("B", key="int", value="int")},
                   single=record("C", list=record("D", element="int")))
    value = {"items": [{"array": 1}], "pairs": [{"key": 2, "value": 3}], "single": {"list": {"element": 4}}}
    topic.write_avro(pairs, value, value)


def write_empty_records(topic):
    topic.write_avro(record(), {}, {"value": "{}"})
    topic.write_avro(record(nothing=record("Nothing"), null="null", many={"type": "array", "items": "Nothing"}),
                     {"nothing": {}, "null": None, "many": [{}]}, {"nothing": "{}", "many": ["{}"]})
    topic.write_avro({"type": "long"}, 7, {"value_2": 7})

    schema_id = topic.register('syntax = "proto3"; message M { message Empty {} Empty empty = 1; }', "PROTOBUF")
    topic.write_framed(schema_id, b"\0\x0a\0", {"empty": "{}"})
    topic.write_framed(schema_id, b"\0", {})
    topic.write_framed(topic.register({"type": "object"}, "JSON"), b'{"a":[1]}', {"value": '{"a":[1]}'})


def write_far_times(topic):
    last_ms = 253402300799999
    topic.write(b"far", {"_value": "far", "_timestamp": None, "_error": Containing("year")}, timestamp=last_ms + 1)
    topic.write(b"last", {"_value": "last", "_timestamp": instant(last_ms * 1000)}, timestamp=last_ms)

    for logical, kind, number in [("timestamp-millis", "long", last_ms + 1), ("timestamp-millis", "long", 2**63 - 1),
                                  ("timestamp-micros", "long", -2**63), ("local-timestamp-micros", "long", 2**63 - 1),
                                  ("date", "int", 2932897), ("date", "int", -719163)]:
        schema_id = topic.register(record(**{logical.replace("-", "_"): {"type": kind, "logicalType": logical}}))
        topic.write_bad(schema_id, avro("long", number), "year")

    schema_id = topic.register({"properties": {"at": {"type": "string", "format": "date-time"}}}, "JSON")
    for text in "9999-12-31T23:59:59-01:00", "0000-01-01T00:00:00Z", "10000-01-01T00:00:00Z", "2026-02-30T00:00:00Z", "soon":
        topic.write_bad(schema_id, json.dumps({"at": text}).encode(), "")

    source = 'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M { google.protobuf.Timestamp at = 1; }'
    topic.write_bad(topic.register(source, "PROTOBUF"), b"\0\x0a\7\x08" + b"\xff" * 5 + b"\x7f", "")


def write_cut_values(topic):
    """A record that fails halfway must leave nothing in the columns that it has filled."""
    line = record("Line", name="string", tags={"type": "map", "values": ["null", "long"]})
    schema = record(lines={"type": "array", "items": line}, total="double")
    value = {"lines": [{"name": "a", "tags": Map(x=1, y=None)}, {"name": "b", "tags": Map()}], "total": 1.5}
    schema_id, payload = topic.register(schema), avro(schema, value)

    for size in range(len(payload)):
        topic.write_bad(schema_id, payload[:size], "")
        topic.write_framed(schema_id, payload, value)
    topic.write_bad(schema_id, payload + b"\0", "")
    topic.write_bad(2**31 - 1, payload, "2147483647")

    money = record(money=decimal_type(2, 0))
    topic.write_bad(topic.register(money), b"\2\x64", "digits")
    schema_id = topic.register({"properties": {"count": {"type": "integer"}}}, "JSON")
    for text in b'{"count": 1', b'{"count": "1"}', b'{"count": 1.5}', b'{"count": 9223372036854775808}', b"[1]":
        topic.write_bad(schema_id, text, "")


def write_repeated_fields(topic):
    """A column gets one value for each row, however often the record has its field."""
    source = """syntax = "proto3";
        message M { int32 one = 1; repeated int32 many = 2; map<string, int32> counts = 3; N inner = 4; oneof o { int32 a = 5; int32 b = 6; } }
        message N { int32 x = 1; int32 y = 2; }"""
    payload = bytes.fromhex("00 0801 1001 1a050a016b1001 22020801 2801 0802 1002 1a050a016b1002 22021002 3002")
    cells = {"one": 2, "many": [1, 2], "counts": Map(k=2), "inner": {"x": 1, "y": 2}, "b": 2}
    schema_id = topic.register(source, "PROTOBUF")
    topic.write_framed(schema_id, payload, cells)

    unknown = payload + b"\x38\1"
    topic.write_framed(schema_id, unknown, {**cells, "_raw": framed(schema_id, unknown), "_error": Containing("fields that its schema lacks")})
    topic.write_framed(topic.register({"properties": {"twice": {"type": "integer"}}}, "JSON"), b'{"twice": 1, "twice": 2}', {"twice": 2})


def write_deep_values(topic):
    """Below 16 levels, and where a type contains itself, the rest is JSON text."""
    for name, wrap_schema, wrap in [
            ("lists", lambda kind, _: {"type": "array", "items": kind}, lambda item: [item]),
            ("maps", lambda kind, _: {"type": "map", "values": kind}, lambda item: Map(a=item)),
            ("records", lambda kind, level: record(f"R{level}", a=kind), lambda item: {"a": item})]:
        schema, value, cell = "int", 1, None
        for level in range(20):
            schema, value = wrap_schema(schema, level), wrap(value)
            cell = wrap(cell) if level > 4 else json.dumps(value, separators=(",", ":"))
        topic.write_avro(record(**{name: schema}), {name: value}, {name: cell})

    tree = record("Tree", number="int", children={"type": "array", "items": "Tree"})
    topic.write_avro(tree, {"number": 1, "children": [{"number": 2, "children": []}]},
                     {"number": 1, "children": ['{"number":2,"children":[]}']})
    topic.write_bad(topic.register(tree), b"\2\2" * 5000 + b"\2" + b"\0" * 5001, "")


def write_wide_values(topic):
    def wide(prefix, count):
        return record(**{f"{prefix}{number}": "int" for number in range(count)})

    topic.write_bad(topic.register(wide("a", 1001)), b"\2" * 1001, "1000")
    topic.write_framed(topic.register(wide("b", 980)), b"\2" * 980, {f"b{number}": 1 for number in range(980)})
    topic.write_bad(topic.register(wide("c", 20)), b"\2" * 20, "1000")
    topic.write_framed(topic.register(wide("d", 1)), b"\2", {"d0": 1})


def write_nothing(_topic):
    pass


@pytest.fixture(scope="module", ids=lambda write: write.__name__.removeprefix("write_"), params=[
    write_bad_text, write_clashing_names, write_empty_records, write_far_times, write_cut_values, write_repeated_fields,
    write_deep_values, write_wide_values, write_nothing])
def unusual(request, table_node):
    topic = Topic(table_node, request.param.__name__)
    request.param(topic)
    return topic.commit()


def test_no_record_breaks_a_query(unusual, table_reader):
    unusual.check(table_reader)
