"""A mirror between two tiered topics."""
import pytest

from mirror_tools import Mirror
from tiered_tools import EARLIEST, shared


@pytest.fixture
def source(request):
    yield from shared(request)


@pytest.fixture
def target(request):
    yield from shared(request)


def test_remote_records_are_kept_and_compared_before_and_after_the_promotion(source, target):
    def verified():
        (row,) = target.ask("mirror", "verify", "m")
        return row["result"], row["from"], row["to"], row["records"]

    source.tiered("t")
    source.fill("t")
    source.wait_offloaded("t")
    mirror = Mirror(target, "m", source.bootstrap)
    mirror.wait_for("t", "the records", lambda row: row["end"] == 300)
    mirror.pause("t")
    target.configure("t", remote_storage_enable="true", local_retention_ms=1, retention_ms=1)
    target.wait_offloaded("t", 300)
    assert verified() == ("equal", 0, 300, 300) and target.offset("t", EARLIEST) == 0

    mirror.run("resume")
    mirror.run("promote")
    target.fill("t")
    target.wait_offloaded("t", 600)
    assert verified() == ("equal", 0, 300, 300)
