"""The rules of `make tidy` that concern the source tree as a whole.

Includes form no cycle, neither between folders nor between headers. Only node/ names `struct node`,
which stays small. A family of handlers reaches other components by its own struct, not by the shared one.
The commands and the HTTP server leave the requests that operations/ builds to it.
"""

import collections
import os
import re

Source = collections.namedtuple("Source", "text code")  # `code` is `text` without comments and strings.

NODE_FIELDS_MAX = 20
NODE_FOLDER = "broker/node/"
FAMILY = re.compile(r"broker/front/api/(?!common/)\w+/")
THROUGH_COMMON = re.compile(r"(?:\bcommon|\bapi_common_of\([^()]*\))\s*->\s*"
                            r"(server|peers|quorum|replicas|replication|coordinators)\b")
FRONT_ENDS = ("broker/tools/cli/", "broker/front/http/")
# Each file of broker/front/operations/, and the requests that it builds.
OPERATIONS = {
    "offsets": "list_offsets",
    "reset": "offset_commit|alter_share_group_offsets",
    "groups": "describe_groups|(?:consumer|share|streams)_group_describe|offset_fetch|describe_share_group_offsets",
}


def line_of(text, match):
    return text.count("\n", 0, match.start()) + 1


def includes(sources):
    """(file, line, included file) for each include within the tree."""
    for path, source in sorted(sources.items()):
        for match in re.finditer(r'^[ \t]*#[ \t]*include "([^"]+)"', source.text, re.M):
            beside = os.path.normpath(os.path.join(os.path.dirname(path), match[1]))
            yield path, line_of(source.text, match), beside if beside in sources else match[1]


def cycles(edges):
    """`edges` maps a name to the names that it includes. Yields one path for each edge that closes a cycle."""
    done = set()

    def visit(name, trail):
        if name in trail:
            yield [*trail[trail.index(name):], name]
        elif name not in done:
            for other in sorted(edges.get(name, ())):
                yield from visit(other, [*trail, name])
            done.add(name)

    for name in sorted(edges):
        yield from visit(name, [])


def include_cycles(sources):
    headers, folders = collections.defaultdict(dict), collections.defaultdict(dict)
    for path, line, other in includes(sources):
        headers[path].setdefault(other, (path, line))
        if os.path.dirname(path) != os.path.dirname(other):
            folders[os.path.dirname(path) + "/"].setdefault(os.path.dirname(other) + "/", (path, line))
    for kind, edges in ("headers", headers), ("folders", folders):
        for cycle in cycles(edges):
            yield *edges[cycle[-2]][cycle[-1]], f"include cycle between {kind}: {' -> '.join(cycle)}"


def count_fields(body):
    """Those of a nested struct count too, and `int a, b;` is two."""
    return len(re.findall(r"[;,]", re.sub(r"\([^()]*\)", "", body)))


def node_uses(sources):
    for path, (_, code) in sorted(sources.items()):
        for match in re.finditer(r"\bstruct\s+node\b", code):
            if not path.startswith(NODE_FOLDER):
                yield path, line_of(code, match), "only broker/node/ names struct node"
        for match in re.finditer(r"^struct node \{(.*?)^\};", code, re.M | re.S):
            if (count := count_fields(match[1])) > NODE_FIELDS_MAX:
                yield path, line_of(code, match), (f"struct node has {count} fields, and may have {NODE_FIELDS_MAX}; "
                                                   "put the state into the component that uses it")
        for match in THROUGH_COMMON.finditer(code) if FAMILY.match(path) else ():
            yield path, line_of(code, match), f"give this family's struct its own pointer to `{match[1]}`"


def own_requests(sources):
    for path, (_, code) in sorted(sources.items()):
        for name, requests in OPERATIONS.items() if path.startswith(FRONT_ENDS) else ():
            for match in re.finditer(rf"\b(?:{requests})_request", code):
                yield path, line_of(code, match), f"{match[0]} is built by broker/front/operations/{name}.h; use that"


def breaches(sources):
    """`sources` maps a path to its Source. Yields (path, line, what is wrong)."""
    yield from include_cycles(sources)
    yield from node_uses(sources)
    yield from own_requests(sources)
