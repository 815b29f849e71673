"""The checks of `make drill W=ordinary` can fail. test_operator_drill.py has those that the two drills share."""
import json
import os
import sys
from collections import defaultdict
from types import SimpleNamespace

import pytest
from support.cluster import ROOT

sys.path.append(os.path.join(ROOT, "tests", "drill"))

import ordinary_checks as checks  # noqa: E402
from operator_cluster import NotYet  # noqa: E402
from operator_history import Finding  # noqa: E402
from ordinary_drill import plan  # noqa: E402
from ordinary_events import EVENTS  # noqa: E402

TABLE = {"table": "t", "status": "active", "problem": None, "rows": 5, "gaps": []}


def test_a_seed_fixes_a_plan_with_every_event():
    for seed in range(20):
        assert plan(seed) == plan(seed) != plan(seed + 1)
        assert sorted("+".join(plan(seed)).split("+")) == sorted(EVENTS)


@pytest.mark.parametrize("metric, labels, value, alerts", [
    ("kafka_controller_controllerstats_uncleanleaderelections_total", (), 1, ["CairnUncleanLeaderElection"]),
    ("kafka_server_raftmetrics_current_leader", (), -1, ["CairnNoActiveController"]),
    ("kafka_server_raftmetrics_current_leader", (), 1, []),
    ("cairn_log_set_aside_directories", (("state", "lost"),), 1, ["CairnRecordsSetAside"]),
    ("cairn_log_set_aside_directories", (("state", "uncommitted"),), 1, []),
])
def test_a_metric_meets_the_condition_of_its_alert(metric, labels, value, alerts):
    samples = defaultdict(dict, {metric: {labels: value}})
    assert [rule["alert"] for rule in checks.critical_alerts() if checks.is_met(rule, samples)] == alerts


@pytest.mark.parametrize("tables, error", [
    ([TABLE, TABLE], Finding), ([{**TABLE, "gaps": [{}]}], Finding),
    ([], NotYet), ([{**TABLE, "rows": 4}], NotYet), ([{**TABLE, "problem": "no store"}], NotYet),
])
def test_a_wrong_table_does_not_pass(tables, error):
    def cluster_with(rows):
        return SimpleNamespace(run=lambda _: SimpleNamespace(returncode=0, stdout=json.dumps(rows), stderr=""))

    assert checks.check_table(cluster_with([TABLE]), "t", 5) == 5
    with pytest.raises(error):
        checks.check_table(cluster_with(tables), "t", 5)
