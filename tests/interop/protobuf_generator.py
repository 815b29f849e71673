"""Seeded .proto files that protoc accepts, and random records for any message."""
import struct

from google.protobuf.descriptor import FieldDescriptor as Field

KEYS = ["int32", "int64", "uint32", "uint64", "sint32", "sint64", "fixed32", "fixed64", "sfixed32", "sfixed64", "bool",
        "string"]
SCALARS = [*KEYS, "double", "float", "bytes"]
WELL_KNOWN = {"any": ["Any"], "duration": ["Duration"], "empty": ["Empty"], "field_mask": ["FieldMask"],
              "struct": ["Struct", "Value", "ListValue"], "timestamp": ["Timestamp"],
              "wrappers": ["Int64Value", "UInt32Value", "FloatValue", "BoolValue", "StringValue", "BytesValue"]}
DEFAULTS = {"bool": ["true", "false"], "string": ['"a\\tb\\"c" \'d\'', '"\\u00e9\\x41"', '""'],
            "bytes": ['"\\000\\377x\\n\'"'], "float": ["1.1", "-inf", "nan", "1e10", "16777217", ".5"],
            "double": ["0.1", "inf", "-1.5e-300", "0.30000000000000004", "12"]}

OPTIONS_FILE = """syntax = "proto2";
package opt;
import "google/protobuf/descriptor.proto";
enum Level { LOW = 0; HIGH = -1; }
message Note {
  optional string text = 1; repeated sint64 codes = 2; optional Note inner = 3; optional Level level = 4;
  map<string, int32> counts = 5; optional float ratio = 6; extensions 100 to 199;
}
extend Note { optional bytes extra = 100; }
""" + "".join(f"extend google.protobuf.{place}Options {{ optional Note {place.lower()}_note = 50001; "
              f"repeated fixed32 {place.lower()}_tag = 50002; }}\n"
              for place in ["File", "Message", "Field", "Oneof", "Enum", "EnumValue", "Service", "Method", "ExtensionRange"])
NOTES = ['_note) = { text: "a" codes: [1, -2] inner { level: HIGH } }', "_note).inner.ratio = 0.1",
         "_note) = { codes: 0x10; codes: 010, counts: [{key: 'k' value: 3}] inner: < text: '' > }",
         '_note) = { [opt.extra]: "\\xff" }', '_note).(opt.extra) = "x"', "_note) = {}", "_tag) = 7"]


class ProtoFile:
    """One file, which may use the types of the earlier ones."""

    def __init__(self, rng, index, earlier):
        self.rng, self.count = rng, 0
        self.path, self.package = f"g{index}.proto", f"p{index % 3}.q{index}"
        self.proto3 = rng.random() < 0.6
        imported = rng.sample(earlier, min(len(earlier), rng.randrange(3)))
        known = rng.sample(sorted(WELL_KNOWN), rng.randrange(4))

        self.messages, self.enums = [], []
        self.foreign = [name for file in imported for name in file.messages]
        self.foreign += [f"google.protobuf.{name}" for file in known for name in WELL_KNOWN[file]]
        paths = [file.path for file in imported] + [f"google/protobuf/{file}.proto" for file in known] + ["opt.proto"]

        statements = [f'import {rng.choice(["", "", "public "])}"{path}";' for path in paths]
        statements += rng.sample(['option java_package = "a.b";', "option optimize_for = CODE_SIZE;",
                                  "option java_multiple_files = true;", 'option go_package = "x/y";'], 2)
        statements += [self.option("file"), self.enum(self.package), f"package {self.package};"]
        statements += [self.message(self.package, 0) for _ in range(rng.randint(1, 3))] + [self.service()]
        rng.shuffle(statements)

        syntax = 'syntax = "proto3";' if self.proto3 else rng.choice(["", "syntax = 'proto2';"])
        self.text = rng.choice(["\n", "\r\n", " // a comment\n", " /* a\n comment */ "]).join([syntax, *statements])

    def name(self, *stems):
        self.count += 1
        return f"{self.rng.choice(stems)}{self.count}"

    def custom(self, place):
        return [f"(opt.{place}{self.rng.choice(NOTES)}"] if self.rng.random() < 0.2 else []

    def option(self, place):
        return "".join(f"option {option};" for option in self.custom(place))

    def bracketed(self, place, *options):
        chosen = [*options, *self.custom(place)]
        self.rng.shuffle(chosen)
        return f" [{', '.join(chosen)}]" if chosen else ""

    def enum(self, scope):
        name = self.name("Kind")
        numbers = [0, *self.rng.sample([1, 2, -1, 2**31 - 1, -2**31, 300], self.rng.randrange(4))]
        values = [self.name("V_") for _ in numbers]
        self.enums.append((f"{scope}.{name}", values))
        body = "".join(f"{value} = {number}{self.bracketed('enumvalue')}; "
                       for value, number in zip(values, numbers, strict=True))
        reserved = self.rng.choice(["", 'reserved 5, 7 to 9; reserved "OLD";', "reserved -9 to -5;"])
        return f"enum {name} {{ {self.option('enum')} {body} {reserved} }}"

    def written(self, full_name, scope):
        """One of the ways to name a type from within the scope."""
        ways = ["." + full_name, full_name]
        parts = scope.split(".")
        prefixes = [".".join(parts[:size]) + "." for size in range(2, len(parts) + 1)]
        return self.rng.choice(ways + [full_name[len(prefix):] for prefix in prefixes if full_name.startswith(prefix)])

    def type(self, scope):
        """The type, its defaults, and whether it can be packed."""
        kind = self.rng.random()
        if kind < 0.3:
            return self.written(self.rng.choice(self.rng.choice([self.messages, self.foreign or self.messages])), scope), [], False
        if kind < 0.4:
            name, values = self.rng.choice(self.enums)
            return self.written(name, scope), values, True
        name = self.rng.choice(SCALARS)
        integers = ["0x7f", "017", "5"] + ([] if name[0] in "uf" else ["-2147483648"])
        return name, DEFAULTS.get(name, integers), name not in ("string", "bytes")

    def field(self, scope, number, label, may_rename=True):
        name = self.name("f", "some_name_", "mixedCase_x", "_under", "a__b")
        written, defaults, is_packable = self.type(scope)
        chance = self.rng.random()
        options = []
        if label == "repeated" and is_packable and chance < 0.5:
            options.append(f"packed = {self.rng.choice(['true', 'false'])}")
        if label != "repeated" and not self.proto3 and defaults and chance < 0.5:
            options.append(f"default = {self.rng.choice(defaults)}")
        if chance > 0.9 and may_rename:
            options += [f'json_name = "json {name}"', "deprecated = true"]
        return f"{label} {written} {name} = {number}{self.bracketed('field', *options)};"

    def member(self, scope, numbers):
        kind = self.rng.random()
        if kind < 0.12:
            return f"map<{self.rng.choice(KEYS)}, {self.type(scope)[0]}> {self.name('m', 'by_id_')} = {numbers.pop()};"
        if kind < 0.24:
            fields = " ".join(self.field(scope, numbers.pop(), "") for _ in range(self.rng.randint(1, 3)))
            return f"oneof {self.name('choice')} {{ {self.option('oneof')} {fields} }}"
        if kind < 0.32 and not self.proto3:
            label, name = self.rng.choice(["optional", "repeated"]), self.name("Group")
            return f"{label} group {name} = {numbers.pop()} {{ required int32 id = 1; {self.field(scope, 2, 'repeated')} }}"
        return self.field(scope, numbers.pop(), self.rng.choice(["optional", "repeated", "" if self.proto3 else "optional"]))

    def message(self, scope, depth):
        name = self.name("Message")
        scope = f"{scope}.{name}"
        self.messages.append(scope)

        parts = [self.message(scope, depth + 1) for _ in range(self.rng.randrange(3 - depth))]
        parts += [self.enum(scope) for _ in range(self.rng.randrange(2))]
        numbers = self.rng.sample([*range(1, 40), 2047, 2048, 2**29 - 1], 30)
        parts += [self.member(scope, numbers) for _ in range(self.rng.randrange(9))]
        parts += [self.option("message"), self.rng.choice(["", ";", "reserved 50, 60 to 69, 55 to 55;", 'reserved "b", "a";'])]
        if not self.proto3 and self.rng.random() < 0.3:
            parts.append(f"extensions 200, 100 to 199{self.bracketed('extensionrange')};")
            parts += [f"extend {name} {{ {self.field(scope, number, label, False)} }}"
                      for number, label in [(200, "optional"), (100, "repeated")]]
        self.rng.shuffle(parts)
        return f"message {name} {{\n" + "\n".join(parts) + "\n}"

    def service(self):
        def side():
            return f"({self.rng.choice(['', 'stream '])}{self.written(self.rng.choice(self.messages), self.package)})"

        bodies = [";", "{}", f"{{ option idempotency_level = IDEMPOTENT; {self.option('method')} }}"]
        methods = " ".join(f"rpc {self.name('Call')} {side()} returns {side()} {body}" for body in bodies)
        return f"service {self.name('Service')} {{ {self.option('service')} {methods} }}"


def proto_files(rng, count):
    """Path -> text."""
    files = []
    for index in range(count):
        files.append(ProtoFile(rng, index, files[:10]))
    return {"opt.proto": OPTIONS_FILE} | {file.path: file.text for file in files}


RANGES = {Field.CPPTYPE_INT32: (-2**31, 2**31 - 1), Field.CPPTYPE_INT64: (-2**63, 2**63 - 1),
          Field.CPPTYPE_UINT32: (0, 2**32 - 1), Field.CPPTYPE_UINT64: (0, 2**64 - 1)}


def scalar(rng, field):
    if field.cpp_type in RANGES:
        return rng.choice([0, 1, 300, *RANGES[field.cpp_type], rng.randint(*RANGES[field.cpp_type])])
    if field.type == Field.TYPE_ENUM:
        return rng.choice([value.number for value in field.enum_type.values] + ([] if field.enum_type.is_closed else [77]))
    if field.type == Field.TYPE_BOOL:
        return rng.random() < 0.5
    if field.type == Field.TYPE_STRING:
        return "".join(rng.choices('ab "\\\n\x7f\u00e9\u202e\U0001f600', k=rng.choice([0, 1, 5, 130])))
    if field.type == Field.TYPE_BYTES:
        return rng.randbytes(rng.randrange(6))

    layout = "<f" if field.type == Field.TYPE_FLOAT else "<d"
    number = struct.unpack(layout, rng.randbytes(struct.calcsize(layout)))[0]
    return rng.choice([0.0, 0.1, 5.0, float("inf"), float("-inf"), float("nan"), number if number == number else 1.5])


def fill_well_known(rng, message):
    """False: any values of its fields have a JSON form."""
    name = message.DESCRIPTOR.full_name.removeprefix("google.protobuf.")
    if name in ("Timestamp", "Duration"):
        message.seconds = rng.choice([1, 253402300799, rng.randint(1, 2**31)] + [-62135596800] * (name == "Timestamp"))
        message.nanos = rng.choice([0, 1000, 5000000, 999999999])
    elif name == "FieldMask":
        message.paths.extend(rng.sample(["id", "user.display_name", "a1"], rng.randrange(3)))
    elif name == "Struct":
        message.update({"a": [1.5, None, {"b": True}], "": "text", "c": {}})
    elif name == "Value":
        setattr(message, *rng.choice([("null_value", 0), ("number_value", 0.0), ("string_value", ""), ("bool_value", False)]))
    elif name == "Any":
        message.type_url, message.value = "type.googleapis.com/google.protobuf.Duration", b"\x08\x03"
    else:
        return False
    return True


def fill_item(rng, field, container, key, depth):
    if field.message_type:
        fill(rng, container.add() if key is None else container[key], depth + 1)
    elif key is None:
        container.append(scalar(rng, field))
    else:
        container[key] = scalar(rng, field)


def fill(rng, message, depth=0):
    message.SetInParent()
    if fill_well_known(rng, message):
        return message

    descriptor = message.DESCRIPTOR
    for field in [*descriptor.fields, *descriptor.file.pool.FindAllExtensions(descriptor)]:
        if not field.is_required and rng.random() > 0.8 - 0.25 * depth:
            continue

        if field.is_repeated:
            container = message.Extensions[field] if field.is_extension else getattr(message, field.name)
            is_map = field.message_type and field.message_type.GetOptions().map_entry
            for _ in range(rng.randrange(3)):
                key = scalar(rng, field.message_type.fields[0]) if is_map else None
                fill_item(rng, field.message_type.fields[1] if is_map else field, container, key, depth)
        elif field.is_extension:
            fill_item(rng, field, message.Extensions, field, depth)
        elif field.message_type:
            fill(rng, getattr(message, field.name), depth + 1)
        else:
            setattr(message, field.name, scalar(rng, field))
    return message
