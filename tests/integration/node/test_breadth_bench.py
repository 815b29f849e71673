"""`make bench W=breadth` at a tiny size: its rows work, and one that fails is reported. No time is asserted."""
import os
import re
import subprocess
import sys

from support.cluster import CAIRN, GUARD_S, ROOT


def bench(rows, **variables):
    environment = {**os.environ, "W": "breadth", "ROWS": rows, "SCALE": "0.01", "PAIRS": "1", **variables}
    return subprocess.run([sys.executable, "-B", os.path.join(ROOT, "tests/bench/bench.py")], env=environment, capture_output=True,
                          text=True, timeout=GUARD_S * 2, check=False)


def measured(done):
    return re.findall(r"^(?:ok|MISSED) +[\d.]+(?: +[-\d.]+!?){3} +(.*)", done.stdout, re.MULTILINE)


def test_each_kind_of_row_works():
    rows = ["partitions: cairn topic describe {topics}", "partitions: GET /v1/groups/{group}", "partitions: request offset_delete",
            "partitions: cairn consume, following one busy partition", "partitions: transaction",
            "records: cairn produce sink --input json", "fields: registry POST /subjects/S"]
    done = bench("|".join(f"^{re.escape(row)}$" for row in rows))

    assert done.returncode == 0, done.stdout + done.stderr
    assert measured(done) == rows
    assert re.fullmatch(r"7 rows: \d miss their target, 0 failed", done.stdout.splitlines()[-1])


def test_work_that_fails_or_shows_nothing_gets_no_figure(tmp_path):
    broken = tmp_path / "cairn"
    broken.write_text(f'#!/bin/sh\ncase "$1" in\nkafka-cluster) exit 3 ;;\nkafka-features) exit 0 ;;\nesac\nexec "{CAIRN}" "$@"\n')
    broken.chmod(0o755)
    done = bench("^fixed: cairn (kafka-cluster|kafka-features|quorum)", CAIRN=str(broken))

    assert done.returncode == 1, done.stdout + done.stderr
    assert measured(done) == ["fixed: cairn quorum describe"]
    assert re.search(r"FAILED fixed: cairn kafka-cluster.*exit status 3", done.stdout)
    assert re.search(r"FAILED fixed: cairn kafka-features.*the output lacks", done.stdout)
    assert done.stdout.splitlines()[-1].endswith("2 failed")
