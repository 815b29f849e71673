"""Tiered storage on Azure Blob Storage, against a mock. tests/s3 has the tests against Azurite."""
import json
import urllib.parse

import pytest

from support import restoring
from support.azure_client import ACCOUNT, AZURE, CONTAINER, KEY, sas_token
from support.azure_mock import AzureMock, Entra, blob, error, page
from support.clients import check_complete
from support.cluster import wait_for
from support.fault_proxy import FaultProxy
from support.s3_mock import QUICK, first_probe, isolated, store_check
from support.s3_tiers import AIVEN, write_tiered
from support.stores import Identity

SAS = sas_token()
WITH_SAS = {AZURE + "sas.token": SAS}


@pytest.fixture
def azure():
    with AzureMock() as mock:
        yield mock


@pytest.fixture
def entra(azure, tmp_path):
    with Entra(azure, tmp_path / "token") as mock:
        yield mock


def check_hidden(text, sas=SAS):
    signature = sas.partition("sig=")[2]
    for secret in KEY[:20], signature[:20], urllib.parse.unquote(signature)[:20], "access.token", "federated/token", "federated%2F":
        assert secret not in text


def test_records_survive_each_fault_and_are_deleted_with_the_topic(azure, start_isolated):
    with FaultProxy(azure.address) as proxy:
        for method in "PUT", "GET":
            proxy.plan(method, ".log", "503", "reset", "lost", "cut", "wrong")
        proxy.plan("GET", "comp=list", "cut")
        proxy.plan("DELETE", ".log", "503", "lost")
        node = start_isolated({**azure.settings(), **QUICK, AZURE + "endpoint": f"http://{proxy.address}/{ACCOUNT}",
                               "remote.log.storage.url": f"azure://{ACCOUNT}/{CONTAINER}/a b&c+\\u00e9"})
        check_complete(node.cluster, "t", write_tiered(node.cluster))
        assert all(name.startswith("a b&c+é/") for name in list(azure.objects))

        node.cluster.cairn("topic", "delete", "t", "--permanent")
        wait_for(lambda: not any(name.endswith((".log", ".index")) for name in list(azure.objects)), "the objects to be deleted")
        assert not proxy.planned


def test_a_cluster_is_restored_from_a_hierarchical_namespace_and_no_secret_shows(azure, clusters, tmp_path):
    azure.hierarchical = True
    cluster = clusters(nodes=1, environment=isolated(tmp_path), remote_log_upload_interval_ms=400, **azure.settings(WITH_SAS))
    node = cluster.nodes[1]
    cluster.create("t", remote_storage_enable="true")
    restoring.write(cluster, "t", ["one"])
    restoring.wait_for_cut(node)
    restoring.lose(cluster)

    report = restoring.restore(node)
    cluster.start()
    assert restoring.values_of(cluster, "t") == ["one"]
    check_hidden(json.dumps(report) + node.log() + b"".join(list(azure.objects.values())).decode("latin-1"))


@pytest.mark.parametrize("spelling", ["rsm.config.storage.azure.", "rsm.config.azure."])
@pytest.mark.parametrize("credentials", ["key", "sas", "string with key", "string with sas"])
def test_a_file_for_aivens_plugin_works_and_its_secrets_are_hidden(azure, start_isolated, spelling, credentials):
    endpoint = f"{azure.url}/{ACCOUNT}"
    keys = {"key": {"account.name": ACCOUNT, "account.key": KEY, "endpoint.url": endpoint},
            "sas": {"sas.token": "?" + SAS, "endpoint.url": endpoint},
            "string with key": {"connection.string": f"AccountName={ACCOUNT};AccountKey={KEY};BlobEndpoint={endpoint};"},
            "string with sas": {"connection.string": f"BlobEndpoint={endpoint}/;SharedAccessSignature={SAS}"}}[credentials]
    node = start_isolated({"remote.log.storage.system.enable": "true", "rsm.config.key.prefix": "aiven/",
                           "remote.log.storage.manager.class.name": AIVEN + "RemoteStorageManager",
                           "rsm.config.storage.backend.class": AIVEN + "storage.azure.AzureBlobStorage",
                           **{spelling + name: value for name, value in {**keys, "container.name": CONTAINER}.items()}})
    assert first_probe(node) is None
    assert any(query.get("prefix", "").startswith("aiven/") for _, query, _ in azure.requests)

    node.cluster.wait_ready()
    described = node.cluster.cairn("config", "list", "--broker", 1)
    assert all(spelling + name in described for name in keys)
    check_hidden(described + node.log())


@pytest.mark.parametrize("change, cause", [
    ({AZURE + "account.key": "d3Jvbmc="}, f"the account key from {AZURE}account.key is wrong"),
    ({AZURE + "sas.token": SAS.replace("2999", "2001")}, f"the SAS token from {AZURE}sas.token is wrong, has expired"),
    ({AZURE + "sas.token": sas_token("rwl")}, "must allow to read, write, delete and list in the container tier"),
    ({**WITH_SAS, "remote.log.storage.url": f"azure://{ACCOUNT}/other"}, "the container other does not exist; create it"),
    ({**WITH_SAS, AZURE + "endpoint": "http://127.0.0.1:1"}, f"check {AZURE}endpoint and the network"),
    ({}, "no credentials were found"),
], ids=["key", "expired", "permission", "container", "endpoint", "none"])
def test_a_mistake_is_named_without_secrets(azure, start_isolated, change, cause):
    node = start_isolated({**azure.settings({}), **change})
    assert cause in first_probe(node)

    node.cluster.wait_ready()
    doctor = node.cluster.run("doctor").stdout
    check_hidden(node.log() + doctor + str(store_check(node)), change.get(AZURE + "sas.token", SAS))


@pytest.mark.parametrize("operation, response, cause, tries", [
    ("put", error(503, "ServerBusy"), "the store is failing or overloaded (HTTP 503 ServerBusy)", 6),
    ("put", error(503, "ServerBusy", **{"Retry-After": 3600}), "HTTP 503 ServerBusy", 1),
    ("put", (200, b"<html>Welcome</html>", {"ETag": "1"}), "the status 200 instead of Azure's 201", 1),
    ("put", (307, b"", {"Location": "http://127.0.0.1:1/"}), "redirects are not followed", 1),
    ("get", error(409, "BlobArchived"), "the blob is archived", 1),
    ("get", error(403, "AuthorizationFailure"), "the account's firewall", 1),
    ("get", (206, b"x", {"Content-Range": "bytes 7-7/9"}), "did not respond with the range", 6),
    ("list", (200, b"<html/>"), "not a list of blobs", 6),
    ("list", page(blob("a", "many")), "not a list of blobs", 6),
    ("list", page(marker="again"), "does not end: 1000 pages had no new key", 1001),
    ("delete", error(404, "ContainerNotFound"), "the container tier does not exist", 1),
    ("delete", (404, b"Not Found"), "this is no response of Azure Blob Storage", 1),
    ("delete", error(409, "SnapshotsPresent"), "a snapshot, lease or immutability policy", 1),
], ids=lambda value: value if isinstance(value, str) and " " not in value else "")
def test_a_bad_response_is_explained(azure, start_isolated, operation, response, cause, tries):
    """One more try would succeed."""
    azure.once[operation] = [response] * tries
    assert cause in first_probe(start_isolated(azure.settings()))
    assert not azure.once[operation]


def test_throttling_is_waited_out(azure, start_isolated):
    azure.once = {"put": [error(503, "ServerBusy", **{"Retry-After": 1})], "list": [error(500, "InternalError")],
                  "get": [error(500, "OperationTimedOut")], "delete": [error(503, "ServerBusy", **{"Retry-After": "soon"})]}
    assert first_probe(start_isolated(azure.settings())) is None
    assert not any(azure.once.values())

    first, second, *_ = azure.times_of("put")
    assert second - first >= 1


def test_a_wrong_clock_is_named(azure, start_isolated):
    azure.skew_s = 1200
    assert "this machine's clock is 20 minutes behind the store's" in first_probe(start_isolated(azure.settings()))


def test_the_certificate_is_verified(start_isolated, tmp_path):
    identity = Identity(tmp_path, "azure", extensions=["subjectAltName=IP:127.0.0.1"])
    with AzureMock(identity) as azure:
        assert f"name the CA of a private certificate in {AZURE}ssl.ca.location" in first_probe(start_isolated(azure.settings()))
        assert not azure.requests
        assert first_probe(start_isolated({**azure.settings(), AZURE + "ssl.ca.location": identity.crt})) is None


def start_busy(azure, entra, start_isolated):
    """A node with a tiered topic, whose checkpoints keep it sending requests."""
    node = start_isolated({**azure.settings({}), **QUICK}, **entra.variables())
    assert first_probe(node) is None
    node.cluster.wait_ready()
    node.cluster.create("t", remote_storage_enable="true")
    return node


def wait_for_new_token(azure, node):
    known = set(azure.used_tokens) | azure.tokens

    def is_used():
        restoring.write(node.cluster, "t", ["more"])
        return set(azure.used_tokens) - known

    wait_for(is_used, "a new token to be used")


def test_a_workload_identitys_token_is_renewed_from_the_new_file(azure, entra, start_isolated):
    entra.lifetime_s = 4
    node = start_busy(azure, entra, start_isolated)
    entra.rotate("second+federated/token=")

    wait_for_new_token(azure, node)
    assert entra.assertions[-1] == "second+federated/token="
    check_hidden(node.log())


def test_a_revoked_token_is_replaced(azure, entra, start_isolated):
    node = start_busy(azure, entra, start_isolated)
    assert len(entra.assertions) == 1
    azure.tokens.clear()

    wait_for_new_token(azure, node)
    check_hidden(node.log())


@pytest.mark.parametrize("fault, cause", [
    (lambda entra: setattr(entra, "assertion", "other"), "HTTP 401 invalid_client AADSTS700213; check AZURE_CLIENT_ID"),
    (lambda entra: entra.file.unlink(), "cannot read"),
    (lambda entra: entra.file.write_text("\n"), "AZURE_FEDERATED_TOKEN_FILE is empty"),
    (lambda entra: setattr(entra, "response", (200, b'{"access_token": "a\\r\\nb: c", "expires_in": 60}')), "no valid access_token"),
    (lambda entra: setattr(entra, "response", (200, b"<html/>")), "no valid access_token"),
], ids=["rejected", "no file", "empty file", "two lines", "no JSON"])
def test_a_failing_workload_identity_is_explained(azure, entra, start_isolated, fault, cause):
    fault(entra)
    node = start_isolated(azure.settings({}), **entra.variables())
    problem = first_probe(node)
    assert "cannot get a token for the workload identity" in problem and cause in problem
    assert not azure.requests
    check_hidden(node.log())
