"""A small S3 server, and the services that give out AWS credentials, on loopback."""
import base64
import ctypes
import email.utils
import hashlib
import json
import os
import re
import ssl
import time
import urllib.parse
from xml.etree import ElementTree
from xml.sax.saxutils import escape

from support.cluster import wait_for
from support.fault_proxy import Handler, Server
from support.s3_client import UNSIGNED, signature

BUCKET, KEY_ID, SECRET = "bucket", "TESTKEYID", "test/secret+key"
ISAL = ctypes.CDLL("libisal.so.2")
S3 = "remote.log.storage.s3."
QUICK = {"remote.log.manager.task.interval.ms": 50, "remote.log.manager.task.retry.backoff.ms": 20,
         "log.retention.check.interval.ms": 50, "log.segment.delete.delay.ms": 0, "remote.log.upload.interval.ms": 200}


def isolated(home, **variables):
    """An environment with none of this machine's AWS or Azure settings, in which the default endpoints are on loopback."""
    own = [name for name in os.environ if name.startswith(("AWS_", "AZURE_")) or name.lower().endswith("_proxy")]
    return {**dict.fromkeys([*own, "SSL_CERT_FILE"], ""), "HOME": str(home), "AWS_ENDPOINT_URL": "http://127.0.0.1:1",
            "AWS_EC2_METADATA_SERVICE_ENDPOINT": "http://127.0.0.1:1", "AZURE_AUTHORITY_HOST": "http://127.0.0.1:1", **variables}


def store_check(node):
    """What /readyz?verbose says about the store."""
    [check] = [check for check in json.loads(node.get("/readyz?verbose", None))["checks"] if check["name"] == "store"]
    return check


def first_probe(node):
    """Waits for the node's first check of the store, and returns its problem, or None."""
    def logged():
        assert node.process.poll() is None, node.log()
        return re.search(r'the remote store (?:works|cannot be used.*error="(.*)")', node.log())

    return wait_for(logged, "the check of the store")[1]


def crc32c(data):
    return (~ISAL.crc32_iscsi(data, len(data), -1) & 0xFFFFFFFF).to_bytes(4, "big")


def error_body(code, message="", more=""):
    return f"<Error><Code>{code}</Code><Message>{escape(message)}</Message>{more}</Error>".encode()


class S3Error(Exception):
    """Its arguments are the status and those of error_body()."""


class S3Handler(Handler):
    def serve(self):
        mock = self.server
        body = self.rfile.read(self.body_size())
        if len(body) < self.body_size():
            raise ConnectionError
        path, _, query = self.path.partition("?")
        bucket, _, key = urllib.parse.unquote(path[1:]).partition("/")
        query = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        operation = self.command.lower() if key else {"GET": "list", "POST": "delete_many"}[self.command]
        mock.requests.append((operation, query, self.headers))
        mock.connections.add(self.client_address)
        try:
            self.authorize(body)
            if bucket != BUCKET:
                raise S3Error(404, "NoSuchBucket")
            response = mock.responses.get(operation) or getattr(self, operation)(key, query, body)
        except S3Error as error:
            response = error.args[0], error_body(*error.args[1:]), {"Date": email.utils.formatdate(mock.now(), usegmt=True)}
        self.respond(*response)

    def authorize(self, body):
        mock, headers = self.server, self.headers
        key_id, region, names, given = re.fullmatch(
            r"AWS4-HMAC-SHA256 Credential=(.*)/\d{8}/(.*)/s3/aws4_request, ?SignedHeaders=(.*), ?Signature=(.*)",
            headers["authorization"]).groups()
        signed = {name: headers[name] for name in names.split(";")}
        if key_id not in mock.keys:
            raise S3Error(403, "InvalidAccessKeyId", f"The key {key_id} does not exist.")
        if region != mock.region:
            raise S3Error(400, "AuthorizationHeaderMalformed", "", f"<Region>{mock.region}</Region>")
        if abs(time.time() - mock.now()) > 900:
            raise S3Error(403, "RequestTimeTooSkewed")
        secret, token = mock.keys[key_id]
        needed = {name.lower() for name in headers if re.match("host|content-md5|x-amz-", name, re.I)}
        if given != signature(secret, region, self.command, self.path, signed) or not needed <= set(signed):
            raise S3Error(403, "SignatureDoesNotMatch")
        if headers["x-amz-security-token"] != token:
            raise S3Error(400, "ExpiredToken", f"The token {headers['x-amz-security-token']} has expired.")
        if self.command in ("PUT", "POST"):
            self.verify_checksum(body)
        if headers["x-amz-content-sha256"] not in (UNSIGNED, hashlib.sha256(body).hexdigest()):
            raise S3Error(400, "XAmzContentSHA256Mismatch")
        mock.used_keys.append(key_id)

    def verify_checksum(self, body):
        given, use = self.headers["x-amz-checksum-crc32c"], self.server.crc32c
        if given and use == "rejected":
            raise S3Error(501, "NotImplemented")
        if given and use == "ignored":
            return

        digest = crc32c(body) if given else hashlib.md5(body).digest()
        if (given or self.headers["content-md5"]) != base64.b64encode(digest).decode():
            raise S3Error(400, "BadDigest")

    def put(self, key, _query, body):
        self.server.objects[key] = body
        self.server.on_put(key)
        return 200, b"", {"ETag": '"1"'}

    def get(self, key, _query, _body):
        self.server.on_get(key)
        data = self.server.objects.get(key)
        if data is None:
            raise S3Error(404, "NoSuchKey")
        first, last = map(int, self.headers["range"].removeprefix("bytes=").split("-"))
        if first >= len(data):
            raise S3Error(416, "InvalidRange")
        part = data[first:last + 1]
        return 206, part, {"Content-Range": f"bytes {first}-{first + len(part) - 1}/{len(data)}"}

    def list(self, _key, query, _body):
        objects, size = dict(self.server.objects), self.server.page_size
        after = base64.b64decode(query.get("continuation-token", "")).decode() or query.get("start-after", "")
        keys = sorted(key for key in objects if key.startswith(query["prefix"]) and key > after)
        text = "".join(f"<Contents><Key>{escape(key)}</Key><Size>{len(objects[key])}</Size></Contents>" for key in keys[:size])
        if keys[size:]:
            token = base64.b64encode(keys[size - 1].encode()).decode()
            text += f"<IsTruncated>true</IsTruncated><NextContinuationToken>{token}</NextContinuationToken>"
        return 200, f'<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">{text}</ListBucketResult>'.encode()

    def delete(self, key, _query, _body):
        self.server.objects.pop(key, None)
        return 204, b""

    def delete_many(self, _key, _query, body):
        for key in ElementTree.fromstring(body).iterfind("{*}Object/{*}Key"):
            self.server.objects.pop(key.text, None)
        return 200, b"<DeleteResult/>"


class S3Mock(Server):
    def __init__(self, identity=None):
        """With a stores.Identity it speaks TLS."""
        super().__init__(S3Handler)
        self.objects = {}
        self.keys = {KEY_ID: (SECRET, None)}  # Id -> secret and session token.
        self.region, self.skew_s, self.page_size = "us-east-1", 0, 3
        self.responses = {}  # Name of a handler's method -> status, body and headers, in place of its own.
        self.crc32c = "verified"  # Or "ignored", or "rejected".
        self.on_put = self.on_get = lambda key: None
        self.requests, self.used_keys, self.connections = [], [], set()
        self.url = f"http{'s' if identity else ''}://{self.address}"
        if identity:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(identity.crt, identity.key)
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)

    def now(self):
        return time.time() + self.skew_s

    def operations(self):
        return [operation for operation, _, _ in self.requests]

    def settings(self, keys=True):
        secrets = {"remote.log.storage.s3.access.key.id": KEY_ID, "remote.log.storage.s3.secret.access.key": SECRET}
        return {"remote.log.storage.system.enable": "true", "remote.log.storage.url": f"s3://{BUCKET}/cairn",
                "remote.log.storage.s3.endpoint": self.url, **(secrets if keys else {})}


class IssuerHandler(Handler):
    def serve(self):
        issuer = self.server
        form = dict(urllib.parse.parse_qsl(self.rfile.read(self.body_size()).decode()))
        roles = "/latest/meta-data/iam/security-credentials/"
        has_session = self.headers["x-aws-ec2-metadata-token"] == "session"
        request = self.command, self.path
        issuer.requests.append(request)
        if request == ("POST", "/") and form["Action"] == "AssumeRoleWithWebIdentity" and form["RoleArn"] == issuer.role:
            self.assume_role(form["WebIdentityToken"])
        elif request == ("GET", "/container") and self.headers["authorization"] == issuer.token:
            self.respond(200, json.dumps(issuer.issue("container")).encode())
        elif request == ("PUT", "/latest/api/token") and self.headers["x-aws-ec2-metadata-token-ttl-seconds"]:
            self.respond(200, b"session")
        elif request == ("GET", roles) and has_session:
            self.respond(200, b"broker\n")
        elif request == ("GET", roles + "broker") and has_session:
            self.respond(200, json.dumps(issuer.issue("instance")).encode())
        else:
            self.respond(401)

    def assume_role(self, token):
        if token != self.server.token:
            self.respond(400, b"<ErrorResponse>" + error_body("InvalidIdentityToken", f"Not valid: {token}") + b"</ErrorResponse>")
            return
        keys = self.server.issue("web")
        keys["SessionToken"] = keys.pop("Token")
        text = "".join(f"<{name}>{value}</{name}>" for name, value in keys.items())
        for name in "Credentials", "AssumeRoleWithWebIdentityResult", "AssumeRoleWithWebIdentityResponse":
            text = f"<{name}>{text}</{name}>"
        self.respond(200, text.encode())


class Issuer(Server):
    """STS, a container's agent and the instance metadata service. `s3` accepts the keys that it gives out."""

    def __init__(self, s3):
        super().__init__(IssuerHandler)
        self.s3, self.url = s3, f"http://{self.address}"
        self.role, self.token, self.lifetime_s = "arn:aws:iam::1:role/broker", "first+identity/token=", 3600
        self.requests = []

    def issue(self, source):
        key_id = f"{source}-{len(self.s3.keys)}"
        secret, token = self.s3.keys[key_id] = f"secret-of-{key_id}", key_id + "+/=" * 400
        return {"AccessKeyId": key_id, "SecretAccessKey": secret, "Token": token,
                "Expiration": time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(time.time() + self.lifetime_s))}
