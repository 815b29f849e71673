"""Kafka Streams and Kafka Connect across `cairn restore`, on SeaweedFS and on Azurite: make test-s3"""
import os
import sys

import pytest

from support.cluster import ROOT

sys.path.append(os.path.join(ROOT, "tests", "interop"))
pytest.register_assert_rewrite("applications")

from applications import check_applications_are_restored  # noqa: E402


def test_streams_and_connect_go_on_after_all_disks_are_lost(real_store, clusters):
    settings = real_store.server.settings(prefix=real_store.prefix)  # Without the proxy.
    settings[real_store.server.TIMEOUT] = 60000
    check_applications_are_restored(clusters, settings, real_store.objects, environment=real_store.environment)
