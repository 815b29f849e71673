"""Random schemas that evolve, in Avro, Protobuf and JSON Schema, and the rows that their records must give.

A Type describes a schema in any format. The format's own library decodes each record, and `cell` puts the result
into the form that docs give for a table.
"""
import base64
import copy
import dataclasses
import datetime
import decimal
import io
import itertools
import json
import os
import struct as packing
import sys
import uuid

from support.cluster import ROOT
from support.table_readers import EPOCH, Map, instant, real, struct

sys.path += [os.path.join(ROOT, "build/interop", folder) for folder in ("protobuf", "registry/python")]

import fastavro  # noqa: E402
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, timestamp_pb2  # noqa: E402

import protobuf_generator  # noqa: E402

FieldProto = descriptor_pb2.FieldDescriptorProto
DEPTH_MAX = 4
MICROS_MIN, MICROS_MAX = -62135596800 * 10**6, 253402300800 * 10**6 - 1  # The years 1 to 9999.
SYMBOLS = ["RED", "GREEN", "BLUE"]


@dataclasses.dataclass
class Field:
    id: int  # It stays when the field is renamed or widened, and is its number in Protobuf.
    name: str
    type: "Type"
    aliases: tuple = ()
    is_optional: bool = False


@dataclasses.dataclass
class Type:
    kind: str
    name: str
    fields: list = dataclasses.field(default_factory=list)  # Of a record, or the branches of a union.
    items: "Type" = None
    precision: int = 0
    scale: int = 0


class Format:
    """One topic's schemas. `columns` has the name that each field's column must have in the end."""

    SCALARS, CONTAINERS, WIDER, KEEPS_RENAMED = (), ("record", "list", "map"), (), True

    def __init__(self, random):
        self.random, self.ids, self.columns = random, itertools.count(1), {}

    def new_type(self, depth, kind=None):
        is_scalar = depth >= DEPTH_MAX or self.random.random() < 0.6
        new = Type(kind or self.random.choice(self.SCALARS if is_scalar else self.CONTAINERS), f"T{next(self.ids)}")

        if new.kind == "record":
            new.fields = [self.new_field(depth + 1) for _ in range(self.random.randint(1, 4))]
        elif new.kind in ("list", "map"):
            new.items = self.new_items(depth + 1)
        elif new.kind == "union":
            kinds = self.random.sample(["long", "string", "double", "list", "record", "record"], self.random.randint(2, 4))
            new.fields = [self.new_type(depth + 1, kind) for kind in kinds]
        elif new.kind == "decimal":
            new.precision = self.random.choice([1, 4, 9, 10, 18, 19, 30])
            new.scale = self.random.randint(0, min(new.precision, 6))
        return new

    def new_items(self, depth):
        return self.new_type(depth, "record" if self.random.random() < 0.5 else None)

    def new_field(self, depth, kind=None, name=None):
        number = next(self.ids)
        self.columns[number] = name or f"f{number}"
        return Field(number, self.columns[number], self.new_type(depth, kind), is_optional=self.random.random() < 0.4)

    def first(self):
        root = self.new_type(0, "record")
        root.fields += [self.new_field(1, kind) for kind in (*self.CONTAINERS, *dict(self.WIDER))]
        return root

    def widen(self, one):
        one = one.items or one
        one.precision = min(38, one.precision + self.random.randint(1, 10)) if one.precision else 0
        one.kind = dict(self.WIDER).get(one.kind, one.kind)

    def rename(self, field):
        field.aliases, field.name = (*field.aliases, field.name), f"renamed{next(self.ids)}"
        if not self.KEEPS_RENAMED:
            field.id = next(self.ids)
        self.columns[field.id] = field.name

    def retype(self, record, field, depth):
        """The newest type gets the name, and the earlier column a suffix."""
        if field.type.kind != "boolean" and self.columns[field.id] == field.name:
            new = self.new_field(depth + 1, "boolean", field.name)
            self.columns[field.id] += "_2"
            record.fields[record.fields.index(field)] = new

    def change_fields(self, record, depth):
        for field in list(record.fields):
            choice = self.random.random()
            if choice < 0.08 and len(record.fields) > 1:
                record.fields.remove(field)
            elif choice < 0.2:
                self.rename(field)
            elif choice < 0.26:
                self.retype(record, field, depth)
            elif choice < 0.6:
                self.widen(field.type)

    def change(self, one, depth):
        if one.kind == "record":
            self.change_fields(one, depth)
        for inner in [one.items] if one.items else [getattr(field, "type", field) for field in one.fields]:
            self.change(inner, depth + 1)

        if one.kind == "record" and (depth == 0 or self.random.random() < 0.3):
            one.fields.append(self.new_field(depth + 1))
        self.random.shuffle(one.fields)

    def evolved(self, root):
        root = copy.deepcopy(root)
        self.change(root, 0)
        return root

    def integer(self, bits):
        limit = 2**(bits - 1)
        return self.random.choice([0, -1, -limit, limit - 1, *(self.random.randrange(-size, size) for size in (100, 100, limit))])

    def text(self):
        return "".join(self.random.choices('ab "\\\n\0\u00e9\U0001f600', k=self.random.choice([0, 1, 5, 70])))

    def moment(self):
        return instant(self.random.choice([MICROS_MIN, MICROS_MAX, -1, self.random.randrange(2 * 10**15)]))

    def several(self):
        return range(self.random.choice([0, 1, 2, 3]))


class Avro(Format):
    TYPE = "AVRO"
    LOGICAL = (("date", "int"), ("time-millis", "int"), ("time-micros", "long"), ("timestamp-millis", "long"),
               ("timestamp-micros", "long"), ("local-timestamp-micros", "long"), ("uuid", "string"))
    SCALARS = ("boolean", "int", "long", "float", "double", "string", "bytes", "enum", "fixed", "decimal", *dict(LOGICAL))
    CONTAINERS = (*Format.CONTAINERS, "union")
    WIDER = (("int", "long"), ("float", "double"), ("decimal", "decimal"))

    def field_schema(self, field):
        schema = self.schema(field.type)
        if field.is_optional:
            schema = ["null", *schema] if field.type.kind == "union" else ["null", schema]
        return {"name": field.name, "type": schema, "aliases": list(field.aliases)}

    def schema(self, one):
        if one.kind == "record":
            return {"type": "record", "name": one.name, "fields": [self.field_schema(field) for field in one.fields]}
        if one.kind == "union":
            return [self.schema(branch) for branch in one.fields]
        if one.items:
            kind, member = ("array", "items") if one.kind == "list" else ("map", "values")
            return {"type": kind, member: self.schema(one.items)}
        if one.kind in dict(self.LOGICAL):
            return {"type": dict(self.LOGICAL)[one.kind], "logicalType": one.kind}

        return {"enum": {"type": "enum", "name": one.name, "symbols": SYMBOLS}, "fixed": {"type": "fixed", "name": one.name, "size": 3},
                "decimal": {"type": "bytes", "logicalType": "decimal", "precision": one.precision, "scale": one.scale},
                }.get(one.kind, one.kind)

    def source(self, root):
        return json.dumps(self.schema(root))

    def scalar(self, one):
        random, limit = self.random, 10**one.precision - 1
        number = random.choice([0.0, 0.1, float("inf"), float("nan"), *(random.uniform(-size, size) for size in [9] * 9 + [1e30])])
        moment = self.moment()

        return {"boolean": random.random() < 0.5, "int": self.integer(32), "long": self.integer(64), "float": number, "double": number,
                "string": self.text(), "bytes": random.randbytes(random.randrange(5)), "fixed": random.randbytes(3),
                "enum": random.choice(SYMBOLS), "uuid": uuid.UUID(int=random.getrandbits(128)),
                "decimal": decimal.Decimal(f"{random.choice([limit, -limit, random.randint(-limit, limit)])}e-{one.scale}"),
                "date": moment.date(), "time-millis": moment.time(), "time-micros": moment.time(),
                "timestamp-millis": (moment - EPOCH) // datetime.timedelta(milliseconds=1), "timestamp-micros": moment,
                "local-timestamp-micros": (moment - EPOCH) // datetime.timedelta(microseconds=1)}[one.kind]

    @staticmethod
    def branch_name(branch):
        return {"record": branch.name, "list": "array"}.get(branch.kind, branch.kind)

    def value(self, one):
        if one.kind == "record":
            return {field.name: None if field.is_optional and self.random.random() < 0.3 else self.value(field.type) for field in one.fields}
        if one.kind == "union":
            branch = self.random.choice(one.fields)
            return self.branch_name(branch), self.value(branch)
        if one.kind == "list":
            return [self.value(one.items) for _ in self.several()]
        if one.kind == "map":
            return {self.text(): self.value(one.items) for _ in self.several()}
        return self.scalar(one)

    def encode(self, root):
        out = io.BytesIO()
        fastavro.schemaless_writer(out, self.schema(root), self.value(root))
        return out.getvalue()

    def decode(self, root, payload):
        return self.cell(root, fastavro.schemaless_reader(io.BytesIO(payload), self.schema(root), return_record_name=True))

    def cell(self, one, value):
        if value is None:
            return None
        if one.kind == "union":
            name = value[0] if isinstance(value, tuple) else {int: "long", str: "string", float: "double", list: "array"}[type(value)]
            return {name: self.cell(next(branch for branch in one.fields if self.branch_name(branch) == name), value)}

        value = value[1] if isinstance(value, tuple) else value
        if one.kind == "record":
            return struct({self.columns[field.id]: self.cell(field.type, value[field.name]) for field in one.fields})
        if one.kind == "list":
            return [self.cell(one.items, item) for item in value]
        if one.kind == "map":
            return Map((key, self.cell(one.items, item)) for key, item in value.items())
        if isinstance(value, datetime.time):
            return ((value.hour * 60 + value.minute) * 60 + value.second) * 10**6 + value.microsecond
        return str(value) if one.kind == "uuid" else real(value)


class Protobuf(Format):
    TYPE = "PROTOBUF"
    SCALARS = ("boolean", "int32", "int64", "uint32", "uint64", "sint32", "sint64", "fixed32", "fixed64", "sfixed32", "sfixed64",
               "float", "double", "string", "bytes", "enum", "timestamp")
    WIDER = (("int32", "int64"), ("sint32", "sint64"), ("float", "double"))

    def new_items(self, depth):
        return self.new_type(depth, self.random.choice(["record", self.random.choice(self.SCALARS)]))

    def set_type(self, file, field, one):
        if one.kind == "record":
            self.add_message(file, one)
        names = {"record": "." + one.name, "enum": ".Color", "timestamp": ".google.protobuf.Timestamp"}
        kind = {"record": "message", "timestamp": "message", "boolean": "bool"}.get(one.kind, one.kind)

        field.type = FieldProto.Type.Value("TYPE_" + kind.upper())
        if one.kind in names:
            field.type_name = names[one.kind]

    def add_message(self, file, record):
        """The optional fields are those of one oneof."""
        message = file.message_type.add(name=record.name)
        for field in sorted(record.fields, key=lambda field: field.is_optional and not field.type.items):
            label = FieldProto.LABEL_REPEATED if field.type.items else FieldProto.LABEL_OPTIONAL
            added = message.field.add(name=field.name, number=field.id, label=label)

            if field.type.kind == "map":
                entry = message.nested_type.add(name=field.name.capitalize() + "Entry", options={"map_entry": True})
                key_type = FieldProto.TYPE_STRING if field.id % 2 else FieldProto.TYPE_INT64
                entry.field.add(name="key", number=1, label=FieldProto.LABEL_OPTIONAL, type=key_type)
                self.set_type(file, entry.field.add(name="value", number=2, label=FieldProto.LABEL_OPTIONAL), field.type.items)
                added.type, added.type_name = FieldProto.TYPE_MESSAGE, f".{record.name}.{entry.name}"
            else:
                self.set_type(file, added, field.type.items or field.type)

            if field.is_optional and not field.type.items:
                added.oneof_index = 0
                if not message.oneof_decl:
                    message.oneof_decl.add(name="choice")

    def file(self, root):
        file = descriptor_pb2.FileDescriptorProto(name="topic.proto", syntax="proto3", dependency=["google/protobuf/timestamp.proto"])
        file.enum_type.add(name="Color", value=[{"name": name, "number": number} for number, name in enumerate(SYMBOLS)])
        self.add_message(file, root)
        return file

    def source(self, root):
        return base64.b64encode(self.file(root).SerializeToString()).decode()

    def message(self, root):
        pool = descriptor_pool.DescriptorPool()
        pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
        pool.Add(self.file(root))
        return message_factory.GetMessageClass(pool.FindMessageTypeByName(root.name))()

    def encode(self, root):
        return b"\0" + protobuf_generator.fill(self.random, self.message(root)).SerializeToString()

    def decode(self, root, payload):
        return self.cell(root, type(self.message(root)).FromString(payload[1:]))

    def cell(self, one, value):
        if one.kind == "record":
            present = [field for field in one.fields if not value.DESCRIPTOR.fields_by_name[field.name].has_presence or value.HasField(field.name)]
            return {self.columns[field.id]: self.cell(field.type, getattr(value, field.name)) for field in present}
        if one.kind == "list":
            return [self.cell(one.items, item) for item in value]
        if one.kind == "map":
            return Map((str(key), self.cell(one.items, item)) for key, item in value.items())
        if one.kind == "enum":
            return dict(enumerate(SYMBOLS)).get(value, str(value))
        if one.kind == "timestamp":
            return instant(value.seconds * 10**6 + value.nanos // 1000)
        return real(value)


class JsonSchema(Format):
    TYPE = "JSON"
    SCALARS = ("boolean", "integer", "number", "string", "enum", "date", "date-time")
    CONTAINERS, KEEPS_RENAMED = ("record", "list"), False

    def rename(self, field):
        """JSON Schema has no aliases, so the new name gets a new column, which has only the present members."""
        if not (field.type.fields or field.type.items):
            super().rename(field)

    def schema(self, one, is_optional=False):
        if is_optional:
            return {"oneOf": [{"type": "null"}, self.schema(one)]}
        if one.kind == "record":
            return {"type": "object", "properties": {field.name: self.schema(field.type, field.is_optional) for field in one.fields}}
        if one.kind == "list":
            return {"type": "array", "items": self.schema(one.items, is_optional=True)}
        if one.kind.startswith("date"):
            return {"type": "string", "format": one.kind}
        return {"enum": SYMBOLS} if one.kind == "enum" else {"type": one.kind}

    def source(self, root):
        return json.dumps(self.schema(root))

    def value(self, one, is_optional=False):
        random = self.random
        if is_optional and random.random() < 0.2:
            return None
        if one.kind == "record":
            fields = random.sample(one.fields, len(one.fields))
            return {field.name: self.value(field.type, field.is_optional) for field in fields if random.random() < 0.9}
        if one.kind == "list":
            return [self.value(one.items, is_optional=True) for _ in self.several()]

        zone = datetime.timezone(datetime.timedelta(minutes=random.choice([0, 330, -480])))
        moment = random.choice([self.moment(), instant(random.randrange(2 * 10**15)).astimezone(zone)])
        number = packing.unpack("<d", packing.pack("<Q", random.getrandbits(62)))[0]
        return {"boolean": random.random() < 0.5, "integer": self.integer(64), "number": random.choice([7, -0.1, 1e300, number]),
                "string": self.text(), "enum": random.choice(SYMBOLS), "date": moment.date().isoformat(),
                "date-time": moment.isoformat()}[one.kind]

    def encode(self, root):
        return json.dumps(self.value(root), ensure_ascii=self.random.random() < 0.5).encode()

    def decode(self, root, payload):
        return self.cell(root, json.loads(payload))

    def cell(self, one, value):
        if value is None:
            return None
        if one.kind == "record":
            return struct({self.columns[field.id]: self.cell(field.type, value.get(field.name)) for field in one.fields})
        if one.kind == "list":
            return [self.cell(one.items, item) for item in value]

        parse = {"date": datetime.date.fromisoformat, "date-time": datetime.datetime.fromisoformat}.get(one.kind)
        return parse(value) if parse else value
