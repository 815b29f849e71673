"""The contract of common/store.h, tests/unit/tier/store_contract_test.c, on each kind of store: make test-s3"""
import os
import subprocess

import pytest

from support.azure_mock import AzureMock, error
from support.cluster import ROOT
from support.s3_mock import isolated

PROGRAM = os.environ.get("STORE_CONTRACT") or os.path.join(ROOT, "build/release/store_contract")


def check_contract(settings, home, tests="*"):
    configs = "\n".join(f"{name}={value}" for name, value in settings.items())
    done = subprocess.run([PROGRAM, "--jobs=1", "--verbose", f"--filter=store_contract/{tests}"], capture_output=True, text=True, check=False,
                          env={**os.environ, **isolated(home), "STORE_CONFIGS": configs})
    assert done.returncode == 0 and "[PASS]" in done.stderr, done.stderr[-4000:]


def test_a_directory(tmp_path):
    check_contract({"remote.log.storage.url": f"file://{tmp_path}"}, tmp_path)
    assert list(tmp_path.iterdir())


def test_a_real_server(real_store, tmp_path):
    """No flipped bit is planned for a download: finding that is the caller's part."""
    proxy = real_store.proxy
    proxy.plan("PUT", "/ranges/", "503", "reset", "lost", "wrong")
    proxy.plan("GET", "/ranges/", "503", "reset", "cut")
    proxy.plan("GET", "prefix=", "503", "cut")
    proxy.plan("DELETE", "/remove/", "503", "lost")

    check_contract({**real_store.settings, real_store.server.TIMEOUT: 30000}, tmp_path)
    assert not proxy.planned


@pytest.mark.parametrize("hierarchical", [False, True])
def test_azures_empty_pages_and_directories(tmp_path, hierarchical):
    """Azurite has neither."""
    with AzureMock() as azure:
        azure.hierarchical = hierarchical
        check_contract(azure.settings(), tmp_path, "lists_agree*")


def test_azure_skips_a_directory_without_reading_it(tmp_path):
    with AzureMock() as azure:
        check_contract(azure.settings(), tmp_path, "a_list_skips*")
        assert azure.listed and not [name for name in azure.listed if "/skipped/" in name.rstrip("/")]


def test_azure_reports_one_denied_key_among_a_thousand(tmp_path):
    with AzureMock() as azure:
        azure.page_size = 1000
        azure.once["delete"] = [None] * 500 + [error(403, "AuthorizationPermissionMismatch")]
        with pytest.raises(AssertionError, match="access is denied.*in Delete Blob of azure://testaccount/tier/cairn/pages/"):
            check_contract(azure.settings(), tmp_path, "a_list_spans*")


def test_a_missing_container_is_no_missing_object(tmp_path):
    with AzureMock() as azure:
        azure.once["get"] = [None] * 5 + [error(404, "ContainerNotFound")]
        with pytest.raises(AssertionError, match="the container tier does not exist"):
            check_contract(azure.settings(), tmp_path, "a_short_object*")
