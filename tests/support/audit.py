"""Test helpers for the audit log."""
import json

from support.cluster import Cluster


def authors(cluster: Cluster, message: str, **keys: object) -> list[str]:
    """The user of each line with this message and these keys."""
    wanted = {"msg": message, **{key: str(value) for key, value in keys.items()}}
    events = [json.loads(line) for node in cluster.nodes.values()
              for line in node.log().rpartition("\n")[0].splitlines() if '"subsystem":"audit"' in line]
    return [event["principal"].removeprefix("User:") for event in events if wanted.items() <= event.items()]
