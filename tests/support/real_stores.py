"""SeaweedFS and Azurite behind one interface. With the fixture `real_store`, a test runs once on each:

    def test_something(real_store, clusters):
        cluster = clusters(environment=real_store.environment, **real_store.settings)
        real_store.proxy.rate = 0.05     # The nodes' requests pass a fault_proxy.FaultProxy, which begins without faults.
        real_store.objects()             # {key: size}
"""
import contextlib
import uuid

import pytest

from support import azurite
from support import seaweed
from support.fault_proxy import FaultProxy
from support.s3_mock import isolated

SERVERS = {"seaweedfs": (seaweed.install, seaweed.Seaweed, "micromamba, for SeaweedFS from conda-forge"),
           "azurite": (azurite.install, azurite.Azurite, "Node.js and npm, for Azurite")}


def running(name):
    """A context in which that server runs. The test is skipped if the tool that installs it is missing."""
    install, server_class, needs = SERVERS[name]
    if not install():
        pytest.skip("needs " + needs)
    return server_class()


class RealStore:
    def __init__(self, server, home):
        self.server, self.prefix = server, f"test-{uuid.uuid4().hex[:8]}"
        self.proxy = FaultProxy(server.address)
        self.environment = isolated(home)
        # A short timeout lets a stalled request cost little.
        self.settings = {**server.settings(self.proxy.address, self.prefix), server.TIMEOUT: 3000}

    def __enter__(self):
        self.proxy.__enter__()
        return self

    def __exit__(self, *_):
        self.proxy.__exit__()

    def objects(self):
        """The sizes by key, which is relative to the prefix."""
        with contextlib.closing(self.server.client()) as client:
            return {key.removeprefix(self.prefix + "/"): size for key, size in client.list(self.prefix + "/").items()}
