"""Test helpers for checking the responses of the HTTP API."""

import functools
import json
import pathlib
import re
from typing import Any

from support.cluster import ROOT
from support.http_api import Api

TYPES = {"object": dict, "array": list, "string": str, "integer": int, "number": (int, float), "boolean": bool}


@functools.cache
def fragments() -> dict[str, Any]:
    parts = [json.loads(pathlib.Path(ROOT, "broker/front/http/openapi", name).read_text())
             for name in ("balancer.json", "cluster.json", "configs.json", "connections.json", "deleted_topics.json", "groups.json", "tables.json")]
    return {key: {name: value for part in parts for name, value in part[key].items()} for key in ("paths", "schemas")}


def resolved(schema: dict[str, Any]) -> dict[str, Any]:
    if "allOf" in schema:
        return {"type": "object", "properties": {key: value for part in schema["allOf"] for key, value in resolved(part)["properties"].items()}}
    return resolved(fragments()["schemas"][schema["$ref"].split("/")[-1]]) if "$ref" in schema else schema


def check_schema(value: Any, schema: dict[str, Any], where: str) -> None:
    schema = resolved(schema)
    if value is None and schema.get("nullable"):
        return
    assert isinstance(value, TYPES[schema["type"]]) and value in schema.get("enum", [value]), f"{where}: {value!r}"
    if isinstance(value, dict):
        assert set(value) == set(schema["properties"]), where
        for key, member in value.items():
            check_schema(member, schema["properties"][key], f"{where}.{key}")
    for item in value if isinstance(value, list) else ():
        check_schema(item, schema["items"], where + "[]")


class CheckedApi(Api):
    """Compares each response with the OpenAPI file."""

    def call(self, method: str, path: str, body: Any = None, status: int | None = None) -> Any:
        document = super().call(method, path, body, status)
        if document and not status:
            route, = (route for pattern, route in fragments()["paths"].items()
                      if re.fullmatch(re.sub(r"{\w+}", "[^/]+", pattern), path.partition("?")[0]))
            check_schema(document, route[method.lower()]["responses"]["200"]["content"]["application/json"]["schema"], path)
        return document

    def error(self, method: str, path: str, body: Any = None) -> tuple[int, str]:
        response = self.request(method, path, body)
        assert response.status >= 400, response.body
        return response.status, response.code
