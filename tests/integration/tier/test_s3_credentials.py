"""Where the credentials for an S3 bucket come from, and their renewal. Every service is a mock on loopback."""
import pytest

from support.cluster import wait_for
from support.s3_mock import QUICK, S3, Issuer, first_probe, store_check


@pytest.fixture
def issuer(s3):
    with Issuer(s3) as server:
        yield server


def sources(s3, issuer, home):
    """For each source in the order of the chain: its broker configs, and its environment variables."""
    s3.keys.update({"settings": ("s1", "t1"), "environment": ("s2", "t2"), "profile": ("s3", None)})
    (home / "token").write_text(issuer.token + "\r\n")
    (home / "keys").write_text("[default]\naws_access_key_id = profile\naws_secret_access_key = s3\n")
    return {
        "settings": ({S3 + "access.key.id": "settings", S3 + "secret.access.key": "s1", S3 + "session.token": "t1"}, {}),
        "environment": ({}, {"AWS_ACCESS_KEY_ID": "environment", "AWS_SECRET_ACCESS_KEY": "s2\n", "AWS_SESSION_TOKEN": "t2"}),
        "profile": ({}, {"AWS_SHARED_CREDENTIALS_FILE": "~/keys"}),
        "web": ({}, {"AWS_WEB_IDENTITY_TOKEN_FILE": f"{home}/token", "AWS_ROLE_ARN": issuer.role, "AWS_ENDPOINT_URL_STS": issuer.url}),
        "container": ({}, {"AWS_CONTAINER_CREDENTIALS_FULL_URI": issuer.url + "/container",
                           "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": f"{home}/token"}),
        "instance": ({S3 + "instance.metadata.enable": "true", S3 + "instance.metadata.endpoint": issuer.url}, {}),
    }


@pytest.fixture
def start_from(start_isolated, s3, issuer, tmp_path):
    """Starts a node for which this source and all later ones are configured."""
    chain = sources(s3, issuer, tmp_path)

    def start_node(source, settings=(), **variables):
        chosen = list(chain.values())[list(chain).index(source):]
        return start_isolated({**s3.settings(keys=False), **{name: value for own, _ in chosen for name, value in own.items()}, **dict(settings)},
                     **{**{name: value for _, own in chosen for name, value in own.items()}, **variables})

    return start_node


@pytest.mark.parametrize("source", ["settings", "environment", "profile", "web", "container", "instance"])
def test_the_first_source_is_used(start_from, s3, source):
    assert first_probe(start_from(source)) is None
    assert {key.partition("-")[0] for key in s3.used_keys} == {source}


def test_instance_metadata_is_used_only_when_a_config_asks(start_from, s3, issuer):
    off = {S3 + "instance.metadata.enable": "false"}
    assert "no credentials were found" in first_probe(start_from("instance", off))
    assert not issuer.requests and not s3.requests
    provider = "software.amazon.awssdk.auth.credentials.InstanceProfileCredentialsProvider"
    assert first_probe(start_from("environment", {**off, "rsm.config.storage.aws.credentials.provider.class": provider})) is None
    assert s3.used_keys[0].startswith("instance")


def test_a_source_that_fails_is_named_and_not_replaced(start_from, s3, issuer, tmp_path):
    token, issuer.token = issuer.token, "another"
    problem = first_probe(start_from("web"))
    assert "cannot get credentials from the web identity" in problem and "InvalidIdentityToken" in problem
    assert token not in problem and set(issuer.requests) == {("POST", "/")}
    assert "AWS_PROFILE names the profile absent" in first_probe(start_from("profile", AWS_PROFILE="absent"))
    (tmp_path / "keys").write_text("[default]\ncredential_process = /bin/true\n")
    assert "uses credential_process, which is not supported" in first_probe(start_from("profile"))
    assert not s3.requests


def keep_uploading(node, condition, what):
    node.cluster.wait_ready()
    node.cluster.run("topic", "create", "t", "--config", "remote.storage.enable=true")
    wait_for(lambda: node.cluster.cairn("produce", "t", text="x\n") is None or condition(), what)


def test_keys_are_renewed_before_they_expire_with_the_new_token_file(start_from, s3, issuer, tmp_path):
    issuer.lifetime_s = 3
    node = start_from("web", QUICK)
    assert first_probe(node) is None
    issuer.token = "second"
    (tmp_path / "token").write_text(issuer.token)
    issued = set(s3.keys)
    keep_uploading(node, lambda: s3.used_keys[-1] not in issued, "new keys")


def test_rejected_keys_are_read_again(start_from, s3, tmp_path):
    node = start_from("profile", QUICK)
    assert first_probe(node) is None
    (tmp_path / "keys").write_text("[default]\naws_access_key_id = rotated\naws_secret_access_key = s4\n")
    s3.keys = {"rotated": ("s4", None)}
    keep_uploading(node, lambda: s3.used_keys[-1] == "rotated" and store_check(node)["ok"], "the rotated keys")
