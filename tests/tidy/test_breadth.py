"""Each command, HTTP route and request has a row in `make bench W=breadth`, or a reason why it has none."""
import pathlib
import sys

import pytest

sys.path.append(str(pathlib.Path(__file__).parents[1] / "bench"))

from breadth import inventory  # noqa: E402
from breadth.table import REASONS, SCENES, SENT_BY, named_rows  # noqa: E402

MEASURED = {name for _, row in named_rows().values() for name in row.covers}
EXCUSED = [*SENT_BY, *(name for names in REASONS.values() for name in names)]


@pytest.mark.parametrize("name", ["cairn topic list", "cairn help", "cairn kafka-acls", "cairn kafka-cluster", "GET /metrics",
                                  "GET /v1/topics/{topic}/records/tail", "GET /iceberg/v1/config", "registry GET /subjects/S/versions",
                                  "request produce", "request update_mirror"])
def test_each_table_of_the_product_is_read(name):
    assert name in inventory.everything()


def test_everything_has_a_row_or_a_reason():
    assert not inventory.everything() - MEASURED - set(EXCUSED), "add a row for each of these to tests/bench/breadth/table.py"


def test_rows_and_reasons_name_only_what_exists():
    assert not MEASURED.union(EXCUSED) - inventory.everything()


def test_a_reason_is_given_once_and_only_without_a_row():
    assert not MEASURED.intersection(EXCUSED)
    assert len(EXCUSED) == len(set(EXCUSED))


def test_what_sends_a_request_has_a_row():
    assert not set(SENT_BY.values()) - MEASURED


def test_no_row_hides_another_of_the_same_name():
    assert len(named_rows()) == sum(len(scene.rows) for scene in SCENES)
