"""Test helpers for feature levels."""
import re

UNSUPPORTED_VERSION, INVALID_REPLICA_ASSIGNMENT = 35, 39


def levels(cluster):
    found = dict(re.findall(r"Feature: (\S+).*FinalizedVersionLevel: (\S+)", cluster.cairn("kafka-features", "describe")))
    return found["metadata.version"], found["share.version"]
