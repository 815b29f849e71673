"""Test helpers for failing disks."""
import os

import pytest

from support.bad_disk import failing_disks


@pytest.fixture(scope="session")
def layer(tmp_path_factory):
    return failing_disks(str(tmp_path_factory.mktemp("layer")))


def partitions_on(disk, topic):
    return {int(name.rpartition("-")[2]) for name in os.listdir(disk) if name.rpartition("-")[0] == topic}


def write_to_all(writer, partitions, count, name):
    for i in range(count):
        writer.write("%s-%d" % (name, i), partition=i % partitions)


def home_of(node, topic, partition=0):
    return next((disk for disk in node.disks if partition in partitions_on(disk, topic)), None)
