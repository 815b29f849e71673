"""A listener that cannot serve its clients is reported."""
import pytest

from support.cluster import PATIENT, wait_for
from support.identity_provider import IdentityProvider, Key
from support.listener_tools import MAP, change, listeners, protocols, wait_for_findings
from support.oauth_tools import launch, validator_settings
from support.stores import Identity

PORT, OWN = 9094, "listener.name.partner."


@pytest.fixture
def identity(tmp_path):
    return Identity(tmp_path, "broker")


@pytest.fixture
def node(clusters, identity):
    cluster = clusters(nodes=1, start=False, num_io_threads=3, ssl_keystore_location=identity.pem, ssl_truststore_location=identity.crt, **PATIENT)
    cluster.settings |= {MAP: protocols(PARTNER="SSL"), "admin.access": "full"}
    return cluster.nodes[1]


def test_a_closed_listener_is_reported_until_it_is_removed(node, identity, tmp_path):
    file, store = {"advertised.listeners": "PLAINTEXT://" + node.address}, tmp_path / "store"
    store.write_text(identity.pem.read_text())
    node.start(**file).cluster.wait_ready()
    added = {"listeners": listeners(node, PARTNER=PORT), OWN + "ssl.keystore.location": str(store)}
    change(node, added)
    wait_for_findings(node)

    assert node.stop() == 0
    store.unlink()
    node.start(**file).cluster.wait_ready()
    wait_for_findings(node, "listener PARTNER of broker 1 is configured but closed")
    assert "PARTNER is configured but closed" in node.get("/readyz")

    change(node, dict.fromkeys(added))
    wait_for_findings(node)


@pytest.mark.parametrize("inter_broker, status", [("PLAINTEXT", 200), ("PARTNER", 503)])
def test_a_lost_truststore_is_reported_until_it_is_back(node, identity, tmp_path, inter_broker, status):
    file = {"listeners": listeners(node, PARTNER=PORT), "inter.broker.listener.name": inter_broker}
    store, http = tmp_path / "store", status == 200
    store.write_text(identity.crt.read_text())
    node.start(**file).cluster.wait_ready()
    change(node, {OWN + "ssl.truststore.location": str(store)})

    store.unlink()
    wait_for_findings(node, "listener PARTNER of broker 1 cannot apply", http=http)
    assert "PARTNER cannot apply" in node.get("/readyz")

    assert node.stop() == 0
    node.start(**file).cluster.wait_ready()
    wait_for_findings(node, "listener PARTNER of broker 1 rejects all certificates", http=http)
    assert "PARTNER rejects all certificates" in node.get("/readyz", status)

    store.write_text(identity.crt.read_text())
    wait_for_findings(node, http=http)
    wait_for(lambda: node.get("/readyz", None) == "ok\n", "the broker to be ready")


def test_a_missing_jwks_is_reported_until_it_arrives(clusters):
    with IdentityProvider(Key("first")) as provider:
        provider.status = 503
        node = launch(clusters, validator_settings("client", provider.jwks_url))
        node.cluster.wait_ready()
        wait_for_findings(node, "listener CLIENT of broker 1 cannot check OAUTHBEARER", http=False)
        assert node.cluster.run("doctor").returncode != 0

        provider.status = None
        wait_for_findings(node, http=False)
