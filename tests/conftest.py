"""Fixtures for every suite that starts real processes."""
import os
import sys

import pytest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "integration"))

from cluster import Cluster  # noqa: E402
from s3_mock import S3Mock, isolated  # noqa: E402


def pytest_collection_modifyitems(items):
    """Keeps one test in SLICE, as tests/slice.sh does. The tests of an interop file share a cluster and stay together."""
    every, offset = int(os.environ.get("SLICE", 1)), int(os.environ.get("OFFSET", 0))
    groups = [item.path if item.path.parent.name == "interop" else item for item in items]
    kept = set(list(dict.fromkeys(groups))[offset % every::every])
    items[:] = [item for item, group in zip(items, groups) if group in kept]


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    outcome = yield
    if call.when == "call":
        item.failed = outcome.get_result().failed


@pytest.fixture
def cluster_class():
    return Cluster


@pytest.fixture
def clusters(request, cluster_class):
    """Makes clusters that end with the test; logs of a failed one are shown."""
    made = []

    def make(nodes=3, start=True, **settings):
        made.append(cluster_class(nodes, **settings))
        return made[-1].start() if start else made[-1]

    yield make
    for cluster in made:
        cluster.end(getattr(request.node, "failed", False))


@pytest.fixture
def cluster(clusters):
    return clusters()


@pytest.fixture
def s3():
    with S3Mock() as mock:
        yield mock


@pytest.fixture
def start_isolated(s3, clusters, tmp_path):
    """Starts one node that sees none of this machine's AWS settings, and does not wait for it. It ends before `s3`."""
    def start(settings, **variables):
        return clusters(nodes=1, start=False, environment=isolated(tmp_path, **variables), **settings).nodes[1].start()

    return start
