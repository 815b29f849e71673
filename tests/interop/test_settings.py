"""No setting of Kafka's broker is unknown here: it works, is said to have no effect, or is refused with a reason."""
import json
import re
import subprocess

import pytest

from jvm import java
from support.cluster import CAIRN, GUARD_S
from support.exporting import kafka_configs
from transcript import RECORD

pytestmark = pytest.mark.skipif(RECORD, reason="needs no referee")


def test_each_setting_of_kafka_is_known(clusters):
    theirs = dict(line.split("=", 1) for line in java("Settings").communicate(timeout=GUARD_S)[0].splitlines())
    assert len(theirs) > 300 and "log.initial.task.delay.ms" in theirs
    assert theirs.keys() == kafka_configs()
    rows = json.loads(subprocess.check_output([CAIRN, "config", "explain", "-o", "json"]))
    ours = {row["name"]: row for row in rows if row["of"] == "brokers"}
    assert theirs.keys() - ours.keys() == {"broker.id"}  # Another name of node.id.

    inert = {name: value for name, value in theirs.items() if name in ours and "without effect" in ours[name]["scope"]}
    assert len(inert) > 100 and all(ours[name]["meaning"] for name in inert)
    node = clusters(nodes=1, broker_id=1, **inert).nodes[1]
    assert set(re.findall(r'no effect in Cairn" setting=(\S+)', node.log())) == inert.keys()


@pytest.mark.parametrize("name, reason", [("config.providers", "Mine.class: not set"), ("group.share.persister.class.name", "cannot load Java classes")])
def test_what_must_not_be_ignored_is_refused(clusters, name, reason):
    command = clusters(nodes=1, start=False).nodes[1].configure(**{name: "Mine"})
    done = subprocess.run(command, capture_output=True, text=True, timeout=GUARD_S)
    assert done.returncode and reason in done.stderr
