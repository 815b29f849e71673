"""A mirror between two tiered topics."""
import pytest

from mirror_tools import Mirror
from test_mirror_sync import own_configs, problem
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


def test_a_planned_promotion_waits_for_configs_that_a_tiered_topic_refuses(source, target):
    source.create("t")
    mirror = Mirror(target, "m", source.bootstrap)
    mirror.wait_for_state("t", "MIRRORING")
    target.configure("t", remote_storage_enable="true")
    source.configure("t", cleanup_policy="compact")
    mirror.run("promote", "t", "--timeout", "0", status=1)
    problem(target, "waits for its configs")

    target.configure("t", remote_storage_enable="false", remote_log_delete_on_disable="true")
    mirror.run("promote", "t")
    assert own_configs(target, "t")["cleanup.policy"] == "compact"
