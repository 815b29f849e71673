"""Test helpers for the audit lines of the HTTP API."""

import json
from typing import Any

from support.cluster import Node


def audit_lines(node: Node) -> list[dict[str, Any]]:
    return [json.loads(line) for line in node.log().splitlines() if line.startswith("{") and '"audit"' in line]
