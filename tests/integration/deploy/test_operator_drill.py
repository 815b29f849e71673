"""The checks of `make drill W=operator` can fail: each gets a history or a cluster with the fault that it looks for."""
import os
import sys

import pytest
from support.cluster import CAIRN, ROOT

sys.path.append(os.path.join(ROOT, "tests", "drill"))

import operator_checks as checks  # noqa: E402
from operator_cluster import NotYet, expect  # noqa: E402
from operator_drill import plan  # noqa: E402
from operator_history import PARTITIONS, Finding, History, Log, Transaction, value_of  # noqa: E402
from operator_procedures import PROCEDURES  # noqa: E402
from operator_run import Run  # noqa: E402

LAST = PARTITIONS[-1]


def history():
    """Transactions 1 and 4 are committed, 2 is aborted, and 3 is unknown. A number is also its offset and time."""
    return History({n: Transaction(dict.fromkeys(PARTITIONS, n), n, 0 if n == 3 else n) for n in (1, 3, 4)})


def logs(*numbers):
    return {partition: Log(0, [(n, value_of(n, partition)) for n in numbers]) for partition in PARTITIONS}


@pytest.mark.parametrize("log, finding", [
    (logs(1)[LAST], "4 has lost its record"),
    (logs(1, 2, 4)[LAST], "not committed"),
    (logs(1, 3, 4)[LAST], "3 is visible, but not in"),
    (logs(1, 4, 4)[LAST], "duplicated"),
    (logs(4, 1)[LAST], "out of order"),
    (Log(0, [(1, b"1 other")]), "other bytes"),
    (Log(0, [(0, value_of(1, LAST))]), "acknowledged at 1"),
    (Log(2, logs(4)[LAST].records), "starts at 2"),
])
def test_a_wrong_log_is_a_finding(log, finding):
    with pytest.raises(Finding, match=finding):
        history().check({**logs(1, 4), LAST: log}, 4)


@pytest.mark.parametrize("first, second", [((1, 4), (1, 3, 4)), ((1, 3, 4), (1, 4))])
def test_an_unknown_outcome_is_final_once_it_was_read(first, second):
    told = history()
    told.check(logs(*first), 4)
    with pytest.raises(Finding, match="transaction 3"):
        told.check(logs(*second), 4)


@pytest.mark.parametrize("disaster", [History.fail_over, History.restore_from_store])
def test_a_disaster_excuses_only_later_transactions(disaster):
    told = history()
    disaster(told, 2)
    with pytest.raises(Finding, match="1 has lost its record"):
        told.check(logs(), 4)


def test_a_seed_fixes_a_plan_with_every_procedure():
    for seed in range(20):
        assert plan(seed) == plan(seed) != plan(seed + 1)
        assert set(plan(seed)) == set(PROCEDURES)


@pytest.fixture
def run(tmp_path):
    run = Run(1, tmp_path)
    yield run
    run.close()


def test_faults_of_a_real_cluster_are_findings(run):
    run.set_up(CAIRN)
    run.kill_chance = 0
    run.check()
    first, _, third = run.cluster.nodes

    def finds(text, check, *arguments):
        with pytest.raises(Finding, match=text):
            run.wait(lambda: expect(check(*arguments), "there is no finding"))

    finds("doctor exits with 0", checks.check_doctor_reports, run.cluster, "a node is down", "no such finding")

    plan_file = run.site.directory / "delete.json"
    plan_file.write_text('{"version": 1, "partitions": [{"topic": "%s", "partition": %d, "offset": 1}]}' % LAST)
    run.cairn("kafka-delete-records --offset-json-file %s" % plan_file)
    finds("starts at 1", run.check_records)

    run.cairn("user add app --mechanism SCRAM-SHA-512", text="second")
    finds("old password with SCRAM-SHA-256", checks.check_passwords, first, "second", [run.password])

    run.cluster.run("acl remove denied --deny")
    finds("authorizes user 'denied'", run.site.check_alive)

    run.kill(third)
    with pytest.raises(NotYet, match="doctor fails"):
        checks.check_doctor_passes(run.cluster)
