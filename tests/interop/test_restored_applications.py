"""Kafka Streams and Kafka Connect across `cairn restore`, on the directory store; see applications.py."""
import os

import pytest

pytest.register_assert_rewrite("applications")

from applications import check_applications_are_restored  # noqa: E402


@pytest.mark.parametrize("protocol", ["classic", "streams"])
def test_streams_and_connect_go_on_after_all_disks_are_lost(clusters, tmp_path, protocol):
    def keys():
        return [os.path.join(directory, name) for directory, _, names in os.walk(tmp_path) for name in names]

    settings = {"remote.log.storage.system.enable": "true", "remote.log.storage.url": f"file://{tmp_path}"}
    check_applications_are_restored(clusters, settings, keys, protocol)
