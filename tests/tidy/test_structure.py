"""`make tidy` stops include cycles, whatever would make struct node a global, and copies of operations/."""

import pathlib
import random
import subprocess

import pytest
import structure

TIDY = pathlib.Path(__file__).with_name("tidy.py")


def tidy(root, files):
    for path, text in files.items():
        file = root / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f"/* {file.name} - planted. */\n{text}\n")
    done = subprocess.run([TIDY, root], capture_output=True, text=True, check=False)
    return done.returncode, done.stdout


def include(path):
    return f'#include "{path}"'


def node_with(fields):
    return "struct node {\n" + "    int a, b;\n" * (fields // 2) + "    void (*c)(int, int);\n" * (fields % 2) + "};"


@pytest.mark.parametrize("files, complaint", [
    ({"raft/a.h": include("raft/b.h"), "raft/b.h": include("raft/c.h"), "raft/c.h": include("raft/a.h")},
     "raft/c.h:2: include cycle between headers: raft/a.h -> raft/b.h -> raft/c.h -> raft/a.h"),
    ({"raft/a.h": include("b.h"), "raft/b.h": include("a.h")}, "include cycle between headers"),
    ({"raft/a.h": include("raft/a.h")}, "include cycle between headers: raft/a.h -> raft/a.h"),
    ({"broker/core/cluster/a.c": include("broker/core/quorum/b.h"), "broker/core/quorum/b.c": include("broker/core/cluster/a.h")},
     "include cycle between folders: broker/core/cluster/ -> broker/core/quorum/ -> broker/core/cluster/"),
    ({"broker/front/api/data/a.c": include("broker/front/api/txn/txn_api.h")}, "broker/front/api/data/ must not know"),
    ({"broker/core/quorum/a.c": include("broker/node/node.h")}, "broker/core/quorum/ must not know"),
    ({"broker/core/quorum/a.h": "struct node;"}, "a.h:2: only broker/node/ names struct node"),
    ({"broker/node/node.h": node_with(21)}, "struct node has 21 fields"),
    ({"broker/front/api/group/a.c": "int x = api->common->quorum->x;"}, "its own pointer to `quorum`"),
    ({"broker/front/api/group/a.c": "int x = api_common_of(request)->replicas->x;"}, "its own pointer to `replicas`"),
    ({"broker/tools/cli/a.c": "struct list_offsets_request_topic topic;"},
     "a.c:2: list_offsets_request is built by broker/front/operations/offsets.h"),
    ({"broker/tools/cli/kafka/a.c": "void *x = wire_new(arena, offset_commit_request);"}, "operations/reset.h"),
    ({"broker/front/http/a.c": "struct describe_groups_request request;"}, "operations/groups.h"),
    ({"broker/front/http/routes/a.c": "struct streams_group_describe_request request;"}, "operations/groups.h"),
])
def test_tidy_stops(tmp_path, files, complaint):
    status, said = tidy(tmp_path, files)
    assert status == 1 and complaint in said, said


def test_tidy_passes_what_is_allowed(tmp_path):
    status, said = tidy(tmp_path, {
        "raft/a.h": include("raft/b.h") + "\n" + include("raft/c.h"),
        "raft/b.h": include("raft/c.h"),
        "raft/c.h": "/* Not struct node. */",
        "broker/node/node.h": node_with(20),
        "broker/front/api/common/a.c": "int x = common->quorum->x;",
        "broker/front/operations/a.c": "struct list_offsets_request request;",
        "broker/tools/cli/a.c": "struct list_offsets_response *response; struct txn_offset_commit_request request;",
        "tests/a.c": "struct node *node;",
    })
    assert status == 0, said


@pytest.mark.parametrize("seed", range(5))
def test_a_cycle_is_found_if_and_only_if_there_is_one(seed):
    draw = random.Random(seed)
    for _ in range(200):
        edges = {name: {other for other in range(7) if draw.random() < 0.13} for name in range(7)}
        left = set(edges)
        while leaves := {name for name in left if not edges[name] & left}:
            left -= leaves
        found = list(structure.cycles(edges))
        assert bool(found) == bool(left), edges
        for cycle in found:
            assert cycle[0] == cycle[-1] and all(b in edges[a] for a, b in zip(cycle, cycle[1:], strict=False))
