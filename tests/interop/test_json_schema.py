"""Validation by JSON Schema against Python's jsonschema, on generated schemas and values.

JSON_SCHEMAS=N sets the number of schemas of each draft, and JSON_SEED=N chooses others.
"""
import base64
import inspect
import json
import os

import pytest
from jsonschema import validators

from json_schemas import DRAFTS, Generator
from schema_probe import probe

COUNT = int(os.environ.get("JSON_SCHEMAS") or (600 if os.environ.get("LONG") else 100))
SEED = int(os.environ.get("JSON_SEED") or 1)


@pytest.mark.parametrize("draft", DRAFTS)
def test_values_get_the_verdicts_of_jsonschema(draft, monkeypatch):
    # For an error message, jsonschema 4.10 sorts the extra items of an array, which fails if their types differ.
    monkeypatch.setitem(vars(inspect.getmodule(validators.Draft7Validator.VALIDATORS["additionalItems"])), "extras_msg",
                        lambda extras: (extras, "were"))

    generators = [Generator(f"{SEED} {draft} {number}", draft) for number in range(COUNT)]
    cases = [(generator.document(), [generator.value() for _ in range(20)]) for generator in generators]
    responses = probe({"schema": {"type": "JSON", "text": json.dumps(schema)}, "encode": list(map(json.dumps, values))}
                      for schema, values in cases)

    verdicts = []
    for (schema, values), response in zip(cases, responses, strict=True):
        assert "error" not in response, schema
        referee = validators.validator_for(schema)(schema)
        for value, result in zip(values, response["encoded"], strict=True):
            verdicts.append(referee.is_valid(value))
            if verdicts[-1]:
                assert "base64" in result and json.loads(base64.b64decode(result["base64"])) == value, (schema, value, result)
            else:
                assert result.get("error", "").startswith("The value at #"), (schema, value, result)

    assert 0.2 < sum(verdicts) / len(verdicts) < 0.8
