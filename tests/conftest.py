"""Fixtures for every suite that starts real processes."""
import contextlib
import os
import pathlib
import sys

import pytest

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
pytest.register_assert_rewrite("support")

from support.cluster import Cluster  # noqa: E402
from support.real_stores import SERVERS, RealStore, running  # noqa: E402
from support.s3_mock import S3Mock, isolated  # noqa: E402
from support.table_readers import READERS, Readers  # noqa: E402

# Without this, a machine with two cores would test a single loop. Node.launch() applies it.
os.environ["LOOPS"] = os.environ.get("LOOPS") or "4"
PART = os.environ.get("PART") or "all"
QUICK = set(pathlib.Path(__file__).with_name("quick").read_text().splitlines())


def is_in_part(item):
    """tests/run.sh explains PART."""
    if PART == "limits":
        return "time_limit" in item.fixturenames
    if PART == "all" or item.path.parents[1].name != "integration":
        return True
    return (f"{item.path.parent.name}/{item.path.name}::{item.name}" in QUICK) == (PART == "quick")


def shares_state(item):
    """Whether it can see what the tests before it in its file have left behind."""
    scopes = {definitions[-1].scope for definitions in item._fixtureinfo.name2fixturedefs.values()}
    return item.path.parent.name == "interop" or "module" in scopes


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    """Keeps one test of PART in SLICE, as tests/slice.sh does. Tests that share state stay together, in one worker."""
    items[:] = filter(is_in_part, items)
    for item in filter(shares_state, items):
        item.add_marker(pytest.mark.xdist_group(item.path.stem))

    every, offset = int(os.environ.get("SLICE", 1)), int(os.environ.get("OFFSET", 0))
    groups = [item.path if shares_state(item) else item for item in items]
    kept = set(list(dict.fromkeys(groups))[offset % every::every])
    items[:] = [item for item, group in zip(items, groups) if group in kept]


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    outcome = yield
    if call.when == "call":
        item.failed = outcome.get_result().failed


@pytest.fixture
def time_limit():
    """An upper limit on wall time holds only on a quiet machine, so only `make bench W=limits` enforces it."""
    def check(what, seconds, most):
        print(f"{what}: {seconds:.3f} s, limit {most:.3f} s")
        if PART == "limits":
            assert seconds < most, what

    return check


@pytest.fixture
def dev_loops(monkeypatch):
    """Gives LOOPS to the nodes that `cairn dev` starts."""
    monkeypatch.setenv("KAFKA_NUM_IO_THREADS", os.environ["LOOPS"])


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


@pytest.fixture(scope="module", params=SERVERS)
def store_server(request):
    with running(request.param) as server:
        yield server


@pytest.fixture
def real_store(store_server, tmp_path):
    """An unused prefix on SeaweedFS, then on Azurite; see real_stores.py. Name it before `clusters`, so that it ends later."""
    with RealStore(store_server, tmp_path) as store:
        yield store


@pytest.fixture(scope="session")
def table_readers(tmp_path_factory):
    with contextlib.closing(Readers(tmp_path_factory.mktemp("readers"))) as readers:
        yield readers


@pytest.fixture(params=READERS)
def table_reader(request, table_readers):
    """Each reader of Iceberg tables in turn; see table_readers.py."""
    return table_readers[request.param]
