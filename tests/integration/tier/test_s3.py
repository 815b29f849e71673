"""Tiered storage in an S3 bucket, against a mock. tests/s3 has the tests against a real server."""
import pathlib
import socket
import subprocess

import pytest

from support.clients import Writer, check_complete, delete_records
from support.cluster import GUARD_S, wait_for
from support.fault_proxy import FaultProxy
from support.s3_mock import BUCKET, KEY_ID, QUICK, S3, SECRET, S3Error, S3Mock, error_body, first_probe, isolated, store_check
from support.s3_tiers import AIVEN, write_tiered
from support.stores import Identity


def leave_old_probes(s3):
    """The second probe finds objects to delete, over several pages of a list. It comes soon, as the first cannot delete."""
    keys = []

    def on_put(key):
        if not keys:
            s3.objects.update({f"{key.rpartition('/')[0]}/old{n}": b"x" for n in range(7)})
            s3.responses["delete"] = 403, error_body("AccessDenied")
        else:
            s3.objects.pop(keys[-1], None)
            s3.responses.pop("delete", None)
        keys.append(key)

    s3.on_put = on_put


def test_records_survive_each_fault_and_are_deleted_with_the_topic(start_isolated, s3):
    with FaultProxy(s3.address) as proxy:
        for method in "PUT", "GET":
            proxy.plan(method, ".log", "503", "reset", "lost", "cut", "wrong")
        proxy.plan("GET", "list-type", "cut")
        node = start_isolated({**s3.settings(), **QUICK, S3 + "endpoint": f"http://{proxy.address}", S3 + "storage.class": "STANDARD_IA",
                      "remote.log.storage.url": f"s3://{BUCKET}/a b&c+\\u00e9"})
        check_complete(node.cluster, "t", write_tiered(node.cluster))
        assert not proxy.planned
        assert all(key.startswith("a b&c+é/") for key in list(s3.objects))
        assert {headers["x-amz-storage-class"] for name, _, headers in s3.requests if name == "put"} == {"STANDARD_IA"}
        assert {headers["content-type"] for name, _, headers in s3.requests if name == "put"} == {"application/x-cairn"}
        first = min(key for key in list(s3.objects) if key.endswith(".log"))
        assert delete_records(node, "t", 1000)[0] == 0
        wait_for(lambda: first not in s3.objects, "the oldest segment to be deleted")
        node.cluster.cairn("topic", "delete", "t", "--permanent")
        wait_for(lambda: not any(key.endswith((".log", ".index")) for key in list(s3.objects)), "the objects to be deleted")


def test_errors_at_different_segments_do_not_lengthen_the_wait_to_read_back(start_isolated, s3):
    """With a growing wait, these segments would take a quarter of an hour."""
    segments, refused = 36, set()
    node = start_isolated({**s3.settings(), **QUICK, "remote.log.segment.bytes": 20_000})
    cluster = node.cluster
    cluster.wait_ready()
    cluster.create("t", remote_storage_enable="true")
    writer = Writer(cluster, "t", batch_size=10_000)
    for number in range(segments * 20):
        writer.write(f"{number:01000}")
    writer.finish()
    wait_for(lambda: sum(len(data) for key, data in list(s3.objects.items()) if key.endswith(".log")) >= segments * 20_000, "the uploads")

    def refuse_once(key):
        if key.endswith(".log") and key not in refused:
            refused.add(key)
            raise S3Error(403, "AccessDenied")

    s3.on_get = refuse_once
    cluster.cairn("kafka-configs", "--alter", "--topic", "t", "--add-config", "local.retention.ms=1")
    wait_for(lambda: not pathlib.Path(node.disks[0], "t-0", f"{0:020}.log").exists(), "the local segment to go")
    assert len(refused) >= segments

    s3.on_get = lambda key: None
    check_complete(cluster, "t", writer)


def checksums_of_large_uploads(s3):
    return [name for operation, _, headers in s3.requests if operation == "put" and int(headers["content-length"]) >= 256 << 10
            for name in ("content-md5", "x-amz-checksum-crc32c") if headers[name]]


@pytest.mark.parametrize("use, header", [("verified", "x-amz-checksum-crc32c"), ("ignored", "content-md5"), ("rejected", "content-md5")])
def test_an_upload_goes_without_an_md5_only_if_the_store_verifies_its_crc(start_isolated, s3, use, header):
    s3.crc32c = use
    cluster = start_isolated({**s3.settings(), **QUICK}).cluster
    check_complete(cluster, "t", write_tiered(cluster))
    assert set(checksums_of_large_uploads(s3)) == {header}
    assert not any(key.endswith("crc32c") for key in list(s3.objects))

    s3.crc32c = "rejected"
    check_complete(cluster, "later", write_tiered(cluster, "later"))


def test_a_stalled_request_is_cut_and_does_not_delay_a_stop(start_isolated, s3):
    with FaultProxy(s3.address) as proxy:
        proxy.plan("GET", "probe", "stall")
        settings = {**s3.settings(), S3 + "endpoint": f"http://{proxy.address}"}
        waiting = start_isolated({**settings, S3 + "timeout.ms": 600_000})  # Longer than the stop may take.
        wait_for(lambda: not proxy.planned, "the request")
        assert waiting.stop() == 0
        proxy.plan("GET", "probe", "stall")
        assert "no progress for 600 ms" in first_probe(start_isolated({**settings, S3 + "timeout.ms": 600}))


def test_doctor_and_readyz_name_a_problem_until_it_is_gone(start_isolated, s3):
    s3.region = "eu-west-1"
    node = start_isolated(s3.settings())
    cure = f"the bucket is in region eu-west-1, not us-east-1; set {S3}region=eu-west-1"
    assert cure in first_probe(node)
    node.cluster.wait_ready()
    assert cure in node.get("/readyz") and cure in store_check(node)["problem"]
    doctor = node.cluster.run("doctor", "-o", "json")
    assert doctor.returncode == 1 and "broker 1 cannot use the remote store" in doctor.stdout and cure in doctor.stdout
    s3.region = "us-east-1"
    wait_for(lambda: store_check(node)["ok"], "the next check")
    node.cluster.cairn("doctor")
    configs = node.cluster.cairn("kafka-configs", "--describe", "--all", "--broker", 1)
    assert f"{S3}secret.access.key=null sensitive=true" in configs
    assert SECRET not in configs + node.log() and KEY_ID not in configs + node.log()


@pytest.mark.parametrize("settings, skew_s, cause", [
    ({"remote.log.storage.url": "s3://other"}, 0, "the bucket other does not exist; create it, or correct remote.log.storage.url"),
    ({S3 + "access.key.id": "OTHERKEY"}, 0, "the store does not know the access key id from the broker's configs"),
    ({S3 + "secret.access.key": "OTHERKEY"}, 0, "the secret access key from the broker's configs is wrong"),
    ({}, 3600, "this machine's clock is 60 minutes behind the store's"),
], ids=["bucket", "key id", "secret", "clock"])
def test_a_wrong_config_is_named(start_isolated, s3, settings, skew_s, cause):
    s3.skew_s = skew_s
    problem = first_probe(start_isolated({**s3.settings(), **settings}))
    assert cause in problem and "OTHERKEY" not in problem


def page(*keys, more=""):
    contents = "".join(f"<Contents><Key>{key}</Key><Size>1</Size></Contents>" for key in keys)
    return 200, f"<ListBucketResult>{contents}{more}</ListBucketResult>".encode()


BAD_RESPONSES = {
    "denied": ("put", (403, error_body("AccessDenied")), "needs s3:PutObject on the bucket bucket"),
    "overloaded": ("put", (503, error_body("SlowDown")), "the store is failing or overloaded (HTTP 503 SlowDown)"),
    "error in a 200": ("put", (200, error_body("InternalError"), {"ETag": "1"}), "(HTTP 200 InternalError)"),
    "web server": ("put", (200, b"<html>Welcome</html>"), "not from an S3 store"),
    "range ignored": ("get", (200, b"x" * 500), "did not respond with the range bytes=1-"),
    "other range": ("get", (206, b"xx", {"Content-Range": "bytes 0-1/2"}), "Content-Range 'bytes 0-1/2'"),
    "short object": ("get", (206, b"x", {"Content-Range": "bytes 1-1/2"}), "too short: it has no byte 2"),
    "huge list": ("list", page(more=" " * (5 << 20)), "not a list of objects"),
    "list without token": ("list", page(more="<IsTruncated>true</IsTruncated>"), "must support ListObjectsV2"),
    "stale list": ("list", page(), "does not list an object that was just written"),
    "key not deleted": ("delete_many", (200, b"<DeleteResult>" + error_body("AccessDenied", more="<Key>k</Key>") + b"</DeleteResult>"),
                        "1 objects were not deleted, such as k (AccessDenied)"),
}


@pytest.mark.parametrize("case", BAD_RESPONSES)
def test_a_bad_response_is_an_error(start_isolated, s3, case):
    operation, s3.responses[operation], cause = BAD_RESPONSES[case]
    leave_old_probes(s3)
    node = start_isolated({**s3.settings(), S3 + "timeout.ms": 300})  # A short timeout allows few retries.
    first_probe(node)
    wait_for(lambda: cause in (store_check(node)["problem"] or ""), f"'{cause}', not '{first_probe(node)}'")


def test_a_redirect_is_not_followed(start_isolated, s3):
    with S3Mock() as other:
        s3.responses["put"] = 307, b"", {"Location": f"{other.url}/{BUCKET}/x"}
        assert "redirects are not followed" in first_probe(start_isolated(s3.settings()))
        assert not other.requests


def test_a_closed_port_is_named(start_isolated, s3):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = "http://{}:{}".format(*closed.getsockname())
        problem = first_probe(start_isolated({**s3.settings(), S3 + "endpoint": url, S3 + "timeout.ms": 300}))
    assert f"check {S3}endpoint" in problem and url in problem


@pytest.mark.parametrize("status", [None, 501])
def test_objects_are_deleted_together_or_one_by_one_over_one_connection(start_isolated, s3, status):
    leave_old_probes(s3)
    if status:
        s3.responses["delete_many"] = status, error_body("NotImplemented")
    node = start_isolated(s3.settings())
    wait_for(lambda: "the remote store works" in node.log(), "the second check")
    check = ["put", "get", *["list"] * 3]  # The first one deletes only its own object: the others may be in use.
    assert s3.operations() == [*check, "delete", *check, "delete_many", *["delete"] * (8 if status else 0)]
    assert not s3.objects and len(s3.connections) == 1


def test_a_certificate_is_verified(start_isolated, tmp_path):
    ca = Identity(tmp_path, "ca")
    right, wrong = (Identity(tmp_path, name, ca, extensions=[f"subjectAltName={host}"])
                    for name, host in (("right", "IP:127.0.0.1"), ("wrong", "DNS:other")))
    with S3Mock(right) as s3, S3Mock(wrong) as misnamed:
        assert f"name the CA of a private certificate in {S3}ssl.ca.location" in first_probe(start_isolated(s3.settings()))
        assert "subject name" in first_probe(start_isolated(misnamed.settings(), AWS_CA_BUNDLE=str(ca.crt)))
        assert not s3.requests and not misnamed.requests
        assert first_probe(start_isolated({**s3.settings(), S3 + "ssl.ca.location": ca.crt})) is None


def aiven_settings(s3):
    return {"remote.log.storage.system.enable": "true",
            "remote.log.storage.manager.class.name": AIVEN + "RemoteStorageManager",
            "remote.log.storage.manager.class.path": "/opt/tiered/core/*:/opt/tiered/s3/*",
            "remote.log.metadata.manager.listener.name": "PLAINTEXT",
            "rlmm.config.remote.log.metadata.topic.replication.factor": 1,
            **{"rsm.config." + name: value for name, value in {
                "chunk.size": 4194304, "key.prefix": "kafka/", "fetch.chunk.cache.size": 1 << 30,
                "upload.rate.limit.bytes.per.second": 1 << 20, "storage.backend.class": AIVEN + "storage.s3.S3Storage",
                "storage.s3.endpoint.url": s3.url, "storage.s3.bucket.name": BUCKET, "storage.s3.region": "eu-north-1",
                "storage.s3.path.style.access.enabled": "true", "storage.aws.access.key.id": KEY_ID,
                "storage.aws.secret.access.key": SECRET}.items()}}


def test_a_kafka_file_for_aivens_plugin_works_as_it_is(start_isolated, s3):
    s3.region, written = "eu-north-1", []
    s3.on_put = written.append
    node = start_isolated(aiven_settings(s3))
    assert first_probe(node) is None and written[0].startswith("kafka/")
    lines = node.log().splitlines()
    assert any("has no effect" in line and "rsm.config.chunk.size" in line for line in lines)
    assert [line for line in lines if "ignoring a config" in line] == [line for line in lines if "copy.max.bytes.per.second instead" in line] != []
    node.cluster.wait_ready()
    assert SECRET not in node.log() + node.cluster.cairn("kafka-configs", "--describe", "--all", "--broker", 1)


def test_what_cannot_be_honoured_stops_the_start(clusters, s3, tmp_path):
    for settings, message in (
            ({**aiven_settings(s3), "rsm.config.encryption.enabled": "true"}, "rsm.config.encryption.enabled: Cairn does not encrypt"),
            ({"remote.log.storage.system.enable": "true"}, "remote.log.storage.url: is not set")):
        command = clusters(nodes=1, start=False, **settings).nodes[1].configure()
        done = subprocess.run(command, capture_output=True, text=True, timeout=GUARD_S, env=isolated(tmp_path), check=False)
        assert done.returncode == 1 and message in done.stderr
    assert not s3.requests


def test_libcurl_is_mapped_only_with_a_bucket(start_isolated, s3, tmp_path):
    def libraries(node):
        maps = pathlib.Path(f"/proc/{node.process.pid}/maps").read_text()
        return [name for name in ("libcurl", "libexpat") if name in maps]

    off = start_isolated({**s3.settings(), "remote.log.storage.system.enable": "false"})
    directory = start_isolated({"remote.log.storage.system.enable": "true", "remote.log.storage.url": f"file://{tmp_path}/tier"})
    bucket = start_isolated(s3.settings())
    off.cluster.wait_ready()
    assert first_probe(directory) is None and first_probe(bucket) is None
    assert [libraries(node) for node in (off, directory, bucket)] == [[], [], ["libcurl", "libexpat"]]
    assert "tiered storage is off" in off.log()
