"""Kafka's requests and responses as dictionaries, by the files in protocol/schema. Tagged fields are skipped."""
import functools
import glob
import io
import os
import re
import socket
import struct
from typing import NamedTuple

from support.cluster import GUARD_S, ROOT
from support.wire_numbers import uvarint

NUMBERS = {"bool": ">?", "int8": ">b", "int16": ">h", "uint16": ">H", "int32": ">i", "int64": ">q", "float64": ">d",
           "uuid": "16s"}


class Field(NamedTuple):
    name: str
    kind: str
    versions: range
    default: object
    fields: list


def versions(text):
    first, sign, last = re.fullmatch(r"(\d+)([-+]?)(\d*)", text).groups()
    return range(int(first), 1000 if sign == "+" else int(last or first) + 1)


def parse_field(line):
    line, _, default = line.partition(" = ")
    default, tag, _ = default.partition(" tag ")
    name, kind, *rest = (line + tag).split()
    kind = kind if kind == "{}?" else kind.partition("?")[0]
    empty = {"string": "", "records": b"", "bytes": b"", "uuid": bytes(16), "{}": {}}.get(kind, [] if kind.startswith("[]") else 0)
    words = {"": empty, "null": None, "true": True, "false": False}
    return Field(name, kind, range(0) if "tag" in rest else versions(rest[0] if rest else "0+"),
                 words[default] if default in words else int(default) if kind in NUMBERS else default, [])


@functools.cache
def definitions():
    """The text of each API from its first line on. A file may have several."""
    texts = {}
    for path in glob.glob(os.path.join(ROOT, "protocol", "schema", "*.schema")):
        with open(path) as file:
            texts.update({part.split()[2]: part for part in re.split(r"^(?=api \d)", file.read(), flags=re.MULTILINE)[1:]})
    return texts


@functools.cache
def api_keys():
    """As they are on the wire, where Cairn's own begin at 31000."""
    keys = {name: int(text.split()[1]) for name, text in definitions().items()}
    return {name: key if key < 95 else key - 95 + 31000 for name, key in keys.items()}


@functools.cache
def schema(api, side):
    """(fields, flexible versions) of its "request" or "response"."""
    text = re.sub(r"^#.*\n", "", definitions()[api], flags=re.MULTILINE)
    flexible, body = re.search(r"^%s \S+(?: flexible (\S+))?.*\n((?: .*\n)*)" % side, text, re.MULTILINE).groups()
    levels = [[]]
    for line in body.splitlines():
        depth, field = (len(line) - len(line.lstrip())) // 2, parse_field(line)
        levels[depth - 1].append(field)
        levels[depth:] = [field.fields]
    return levels[0], versions(flexible) if flexible else range(0)


class Codec:
    def __init__(self, api, side, version):
        self.fields, flexible = schema(api, side)
        self.version, self.flexible = version, version in flexible
        self.tags = b"\0" if self.flexible else b""
        self.data = io.BytesIO()

    def encode(self, message):
        """With the header's tagged fields before it."""
        return self.tags + self._put("{}", self.fields, message)

    def decode(self, data):
        self.data = io.BytesIO(data)
        self._skip_tags()
        return self._take("{}", self.fields)

    def _put(self, kind, fields, value):
        if kind in NUMBERS:
            return struct.pack(NUMBERS[kind], value)
        if kind == "{}?":
            return b"\xff" if value is None else b"\1" + self._put("{}", fields, value)
        if kind in ("{}", ""):
            return b"".join(self._put(one.kind, one.fields, value.get(one.name, one.default))
                            for one in fields if self.version in one.versions) + self.tags
        value = value.encode() if isinstance(value, str) else value
        size = -1 if value is None else len(value)
        head = uvarint(size + 1) if self.flexible else struct.pack(">h" if kind == "string" else ">i", size)
        return head + (b"".join(self._put(kind[2:], fields, item) for item in value or ()) if kind.startswith("[]") else value or b"")

    def _number(self, form):
        return struct.unpack(form, self.data.read(struct.calcsize(form)))[0]

    def _uvarint(self):
        byte = self._number("B")
        return byte if byte < 128 else byte & 127 | self._uvarint() << 7

    def _skip_tags(self):
        for _ in range(self._uvarint() if self.flexible else 0):
            self._uvarint()
            self.data.read(self._uvarint())

    def _take(self, kind, fields):
        if kind in NUMBERS:
            return self._number(NUMBERS[kind])
        if kind == "{}?":
            return None if self._number("b") < 0 else self._take("{}", fields)
        if kind in ("{}", ""):
            value = {one.name: self._take(one.kind, one.fields) if self.version in one.versions else one.default for one in fields}
            self._skip_tags()
            return value
        size = self._uvarint() - 1 if self.flexible else self._number(">h" if kind == "string" else ">i")
        if size < 0:
            return None
        if kind.startswith("[]"):
            return [self._take(kind[2:], fields) for _ in range(size)]
        return self.data.read(size).decode() if kind == "string" else self.data.read(size)


def call(node, api, version, **request):
    frame = struct.pack(">hhih", api_keys()[api], version, 7, -1) + Codec(api, "request", version).encode(request)
    with socket.create_connection((node.host, node.port), GUARD_S) as connection, connection.makefile("rb") as answer:
        connection.sendall(struct.pack(">i", len(frame)) + frame)
        return Codec(api, "response", version).decode(answer.read(struct.unpack(">i", answer.read(4))[0])[4:])
