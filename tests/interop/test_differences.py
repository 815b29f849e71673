"""The table of differences (differences.py) is about transcripts that exist, and no command is left without one unnoticed."""
import pathlib
import re

import pytest

import differences
import names
from transcript import GOLDEN, RECORD

pytestmark = pytest.mark.skipif(RECORD, reason="the transcripts are being written")


def recorded():
    return {path.stem: path.read_text() for path in pathlib.Path(GOLDEN).glob("*.txt")}


def test_each_difference_is_in_a_transcript_and_has_a_reason():
    for one in differences.KNOWN:
        assert one.kafka in recorded()[one.transcript] and one.kafka != one.cairn and one.reason, one


def test_commands_were_recorded_on_kafka():
    """The others are compared with Kafka's commands on Cairn alone."""
    commands = set(re.findall(r"(?m)^\$ (\S+)", "".join(recorded().values())))
    assert names.SERVED - commands == {"kafka-acls", "kafka-console-share-consumer", "kafka-delegation-tokens", "kafka-share-groups"}
