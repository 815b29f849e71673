"""A command retries the store and the token service for the configured time.

The stores are empty, so a command that has got through says that there is nothing to restore.
"""
import contextlib
import email.utils
import os
import subprocess
import time

import pytest

from support.azure_mock import AzureMock, Entra
from support.cluster import CAIRN, GUARD_S
from support.fault_proxy import FaultProxy, ProxyHandler
from support.s3_mock import S3, Issuer, S3Mock, error_body, isolated

SERVICES = ["s3", "azure", "sts", "container", "instance", "entra"]
GOT_THROUGH = "has no intact metadata checkpoint"


class ScriptedHandler(ProxyHandler):
    def serve(self):
        self.server.times.append(time.time())
        response = self.server.script.pop(0) if self.server.script else None
        if isinstance(response, tuple):
            self.rfile.read(self.body_size())
            self.respond(*response)
        else:
            self.server.plan(self.command, "", response)
            super().serve()


class Service(FaultProxy):
    """Stands before one service. Each entry of `script` is the response or the fault for one request."""

    def __init__(self, name, directory, stack):
        super().__init__(None)
        self.RequestHandlerClass, self.script, self.times = ScriptedHandler, [], []
        self.name, self.directory = name, directory
        self.kind = "azure" if name in ("azure", "entra") else "s3"

        self.store = self.mock = stack.enter_context(AzureMock() if self.kind == "azure" else S3Mock())
        if name != self.kind:
            self.mock = stack.enter_context(Entra(self.store, directory / "token") if name == "entra" else Issuer(self.store))
        self.upstream = self.mock.address

    def configs_and_variables(self):
        url = f"http://{self.address}"
        if self.mock is self.store:
            self.store.url = url
            return self.store.settings(), {}
        if self.name == "entra":
            return self.store.settings(credentials={}), {**self.mock.variables(), "AZURE_AUTHORITY_HOST": url}

        configs, token = self.store.settings(keys=False), self.directory / "token"
        token.write_text(self.mock.token)
        return {
            "sts": (configs, {"AWS_WEB_IDENTITY_TOKEN_FILE": token, "AWS_ROLE_ARN": self.mock.role, "AWS_ENDPOINT_URL_STS": url}),
            "container": (configs, {"AWS_CONTAINER_CREDENTIALS_FULL_URI": url + "/container", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": token}),
            "instance": ({**configs, S3 + "instance.metadata.enable": "true", S3 + "instance.metadata.endpoint": url}, {}),
        }[self.name]

    def restore(self, timeout_ms=600_000):
        """The default is longer than GUARD_S, so a command that retries in vain fails the test."""
        configs, variables = self.configs_and_variables()
        return dry_run(self.directory, {**configs, f"remote.log.storage.{self.kind}.timeout.ms": timeout_ms}, variables)


def dry_run(directory, configs, variables):
    node = {"listeners": "PLAINTEXT://127.0.0.1:1,CONTROLLER://127.0.0.1:2", "log.dirs": directory / "data"}
    file = directory / "server.properties"
    file.write_text("".join(f"{name}={value}\n" for name, value in {**node, **configs}.items()))
    done = subprocess.run([CAIRN, "restore", file, "--dry-run"], env={**os.environ, **isolated(directory, **variables)},
                          capture_output=True, text=True, timeout=GUARD_S, check=False)
    assert done.returncode == 1, done.stdout + done.stderr
    return done.stderr


@pytest.fixture(params=SERVICES)
def service(request, tmp_path):
    with contextlib.ExitStack() as stack:
        yield stack.enter_context(Service(request.param, tmp_path, stack))


def test_more_failures_than_a_node_takes_are_outlasted(service):
    service.script = ["reset", (429,), (500,), (503,), (408,), "cut"]
    assert GOT_THROUGH in service.restore()
    assert not service.script


def test_it_gives_up_only_at_the_end_of_the_time(service):
    service.script = [(503,)] * 100
    assert "HTTP 503" in service.restore(timeout_ms=2000)
    assert time.time() - service.times[0] >= 1.99 and len(service.times) < 10


def test_a_refused_connection_is_retried_and_the_config_is_named(service):
    service.shutdown()
    service.server_close()
    began = time.monotonic()
    assert f"more than 500 ms, raise remote.log.storage.{service.kind}.timeout.ms" in service.restore(timeout_ms=500)
    assert time.monotonic() - began >= 0.5


def test_retry_after_is_obeyed(service):
    service.script = [(429, b"", {"Retry-After": 1})]
    assert GOT_THROUGH in service.restore()
    assert service.times[1] - service.times[0] >= 1


def test_a_denial_or_too_long_a_wait_ends_it_at_once(service):
    tomorrow = email.utils.formatdate(time.time() + 86400, usegmt=True)
    for response in (403,), (503, b"", {"Retry-After": "9" * 30}), (503, b"", {"Retry-After": tomorrow}):
        service.script, service.times = [response], []
        assert f"HTTP {response[0]}" in service.restore()
        assert len(service.times) == 1


@pytest.mark.parametrize("service, script", [
    ("s3", ["stall"]),
    ("sts", [(400, error_body("Throttling")), (400, error_body("IDPCommunicationError"))]),
    ("entra", [(400, b'{"error": "temporarily_unavailable"}')]),
    ("instance", [None, (503,), None, (429,)]),
], indirect=["service"])
def test_other_passing_failures_are_outlasted(service, script):
    service.script = list(script)
    assert GOT_THROUGH in service.restore(timeout_ms=3000)
    assert not service.script


def test_missing_credentials_are_not_waited_for(s3, tmp_path):
    with AzureMock() as azure:
        for kind, configs in ("s3", s3.settings(keys=False)), ("azure", azure.settings(credentials={})):
            assert "no credentials were found" in dry_run(tmp_path, {**configs, f"remote.log.storage.{kind}.timeout.ms": 600_000}, {})
