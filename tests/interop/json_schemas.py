"""Generates JSON Schemas of every draft, and values that have a fair chance to be valid by them."""
import random
from typing import Any

DRAFTS = {
    4: "http://json-schema.org/draft-04/schema#",
    6: "http://json-schema.org/draft-06/schema#",
    7: "http://json-schema.org/draft-07/schema#",
    2019: "https://json-schema.org/draft/2019-09/schema",
    2020: "https://json-schema.org/draft/2020-12/schema",
}
TYPES = ["null", "boolean", "integer", "number", "string", "array", "object"]
NAMES = ["a", "b", "ab", "x1"]
STRINGS = [*NAMES, "", "ba", "a-b", "é", "😀😀", "12345"]
PATTERNS = ["^a", "b$", "^[a-z]+$", "[0-9]", "^..$", "a|x"]
# Binary floats hold these exactly, so a referee that computes with floats is right about them.
NUMBERS = [-3, -1, 0, 1, 2, 3, 4, 6, 10, 0.5, 1.5, -0.25, 2.75, 2**40]


class Generator:
    def __init__(self, seed, draft):
        self.random = random.Random(seed)
        self.draft = draft
        self.definitions = "$defs" if draft >= 2019 else "definitions"

    def some(self, items, least=1):
        return self.random.sample(items, self.random.randint(least, 3))

    def value(self, depth=2):
        choose = self.random.choice
        kind = self.random.randrange(8 if depth else 4)
        if kind < 4:
            return choose([[None, True, False], NUMBERS, NUMBERS, STRINGS][kind])
        if kind < 6:
            return [self.value(depth - 1) for _ in range(self.random.randrange(4))]
        return {name: self.value(depth - 1) for name in self.some(NAMES, 0)}

    def plain_keywords(self):
        choose, count = self.random.choice, lambda: self.random.randrange(4)
        makers = {
            "type": lambda: choose([choose(TYPES), self.some(TYPES)]),
            "enum": lambda: self.some([*NUMBERS[:5], *STRINGS[:4], None, False, [2], {"a": 2}]),
            "multipleOf": lambda: choose([1, 2, 3, 4, 6, 0.5, 0.25]),
            "pattern": lambda: choose(PATTERNS),
            "uniqueItems": lambda: choose([True, False]),
            "required": lambda: self.some(NAMES),
            "default": self.value,
            **dict.fromkeys(["maximum", "minimum"], lambda: choose(NUMBERS)),
            **{side + what: count for side in ("min", "max") for what in ("Length", "Items", "Properties")},
        }
        if self.draft >= 6:
            makers["const"] = lambda: choose([*NUMBERS, *STRINGS])
            makers.update(dict.fromkeys(["exclusiveMaximum", "exclusiveMinimum"], lambda: choose(NUMBERS)))
        if self.draft >= 2019:
            makers["dependentRequired"] = lambda: {name: self.some(NAMES) for name in self.some(NAMES)}
            makers.update(minContains=count, maxContains=count)
        return makers

    def nested_keywords(self, depth, refs):
        """A $ref may lead back to an outer schema only inside a keyword that moves on to an item or a member."""
        def same():
            return self.schema(depth - 1, refs)

        def inner():
            return self.schema(depth - 1, ["#", f"#/{self.definitions}/p", f"#/{self.definitions}/q"])

        def rest():
            return self.random.choice([False, False, True, inner(), inner()])

        def several(make):
            return lambda: [make() for _ in range(self.random.randint(1, 3))]

        def by_name(names, make):
            return lambda: {name: make() for name in self.some(names)}

        makers = {"not": same, "items": inner, "additionalProperties": rest, "properties": by_name(NAMES, inner),
                  "patternProperties": by_name(PATTERNS, inner), **dict.fromkeys(["allOf", "anyOf", "oneOf"], several(same))}
        if self.draft <= 7:
            makers["items"] = lambda: self.random.choice([self.schema_object(depth - 1, refs), several(inner)()])
            makers["additionalItems"] = rest
            makers["dependencies"] = by_name(NAMES, lambda: self.random.choice([same(), self.some(NAMES)]))
        if self.draft >= 6:
            makers.update(contains=inner, propertyNames=same)
        if self.draft >= 7:
            makers.update(dict.fromkeys(["if", "then", "else"], same))
        if self.draft >= 2019:
            makers["dependentSchemas"] = by_name(NAMES, same)
        if self.draft == 2020:
            makers.update(items=rest, prefixItems=several(inner), unevaluatedItems=rest, unevaluatedProperties=rest)
        return makers

    def schema_object(self, depth, refs):
        """Most keywords of a schema are about one type, so that they affect each other."""
        makers = self.plain_keywords() | (self.nested_keywords(depth, refs) if depth else {})
        topic = self.random.choice([("ropert", "required", "dependen"), ("tems", "ontains"), ("imum", "multiple"),
                                    ("Length", "pattern"), ("Of", "if", "then", "else", "not"), ("type", "enum", "const")])
        related = [name for name in makers if any(word in name for word in topic)]
        names = self.random.choices(related, k=self.random.randint(1, 3))
        names += self.random.choices([*makers, *["type"] * 12], k=self.random.randint(0, 2))
        self.random.shuffle(names)

        schema: dict[str, Any] = {name: makers[name]() for name in names}
        for flag, bound in ("exclusiveMaximum", "maximum"), ("exclusiveMinimum", "minimum"):
            if self.draft == 4 and bound in schema and self.random.random() < 0.5:
                schema[flag] = self.random.random() < 0.7
        return schema

    def schema(self, depth, refs):
        chance = self.random.random()
        if chance < 0.08:
            return self.random.choice([{}, True, False] if self.draft >= 6 else [{}])
        if chance < 0.2 and refs:
            return (self.schema_object(0, refs) if chance < 0.11 else {}) | {"$ref": self.random.choice(refs)}
        return self.schema_object(depth, refs)

    def document(self):
        p, q = (f"#/{self.definitions}/{name}" for name in "pq")
        definitions = {"p": self.schema_object(1, [q]), "q": self.schema_object(1, [])}
        return {"$schema": DRAFTS[self.draft], **self.schema_object(2, [p, q]), self.definitions: definitions}
