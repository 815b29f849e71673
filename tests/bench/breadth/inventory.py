"""The commands, HTTP routes and requests that the product has, read from its sources, under the names that rows use."""
import functools
import json
import pathlib
import re

from support.cluster import ROOT

BROKER = pathlib.Path(ROOT, "broker")
METHODS = "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"


def commands() -> set[str]:
    table = re.search(r"commands\[\] = \{\n(.*?)\n\};", (BROKER / "tools/main/main.c").read_text(), re.DOTALL)[1]
    tools = "".join(path.read_text() for path in BROKER.glob("tools/cli/kafka/*.c"))
    names = re.findall(r'^    \{"([^"]+)"', table, re.MULTILINE) + re.findall(r'struct tool \w+ = \{\s*\.name = "([^"]+)"', tools)
    return {"cairn " + name for name in names}


def api_routes() -> set[str]:
    """With the Iceberg catalog's. A few are not in a table of routes, so the OpenAPI files count too."""
    paths = [item for file in BROKER.glob("front/http/openapi/*.json") for item in json.loads(file.read_text()).get("paths", {}).items()]
    described = {f"{method.upper()} {path}" for path, methods in paths for method in methods if method.upper() in METHODS}

    return described | {route for file in BROKER.glob("front/http/routes/*.c") for route in routes_in(file, "/")}


def registry_routes() -> set[str]:
    return {"registry " + route.replace(" ", " /") for route in routes_in(BROKER / "services/registry/call_routes.c", "")}


def routes_in(file: pathlib.Path, beginning: str) -> set[str]:
    return {" ".join(route) for route in re.findall(rf'\{{"({"|".join(METHODS)})", "({beginning}[^"]*)", \w', file.read_text())}


@functools.cache
def request_versions() -> dict[str, int]:
    """The highest version of each request that a node serves."""
    rows = re.findall(r"ROW\(API_(\w+), \d+, (\d+),", (BROKER / "front/api/requests.h").read_text())
    return {name.lower(): int(version) for name, version in rows}


def requests() -> set[str]:
    return {"request " + name for name in request_versions()}


def everything() -> set[str]:
    return commands() | api_routes() | registry_routes() | requests()
