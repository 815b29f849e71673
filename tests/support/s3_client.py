"""A small S3 client for tests and benchmarks. Its signer shares no code with Cairn's."""
import hashlib
import hmac
import http.client
import time
import urllib.parse
from xml.etree import ElementTree

from support.cluster import GUARD_S

UNSIGNED = "UNSIGNED-PAYLOAD"


def quote(text, safe=""):
    return urllib.parse.quote(text, safe=safe)


def signature(secret, region, method, target, headers):
    """Signature Version 4. `target` is the path and query as sent; `headers` are the signed ones, in lower case."""
    path, _, query = target.partition("?")
    pairs = sorted((quote(name), quote(value)) for name, value in urllib.parse.parse_qsl(query, keep_blank_values=True))
    request = "\n".join([method, quote(urllib.parse.unquote(path), "/"), "&".join(map("=".join, pairs)),
                         *(f"{name}:{headers[name]}" for name in sorted(headers)), "", ";".join(sorted(headers)),
                         headers["x-amz-content-sha256"]])
    scope = [headers["x-amz-date"][:8], region, "s3", "aws4_request"]
    key = b"AWS4" + secret.encode()
    for part in scope:
        key = hmac.digest(key, part.encode(), "sha256")
    text = "\n".join(["AWS4-HMAC-SHA256", headers["x-amz-date"], "/".join(scope), hashlib.sha256(request.encode()).hexdigest()])
    return hmac.digest(key, text.encode(), "sha256").hex()


class S3Client:
    """One connection, for one thread."""

    def __init__(self, address, bucket, key_id, secret, region="us-east-1"):
        self.address, self.bucket, self.key_id, self.secret, self.region = address, bucket, key_id, secret, region
        self.connection = http.client.HTTPConnection(address, timeout=GUARD_S)

    def signed_headers(self, method, target):
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        headers = {"host": self.address, "x-amz-date": now, "x-amz-content-sha256": UNSIGNED}
        return {**headers, "authorization": (
            f"AWS4-HMAC-SHA256 Credential={self.key_id}/{now[:8]}/{self.region}/s3/aws4_request, "
            f"SignedHeaders={';'.join(sorted(headers))}, Signature={signature(self.secret, self.region, method, target, headers)}")}

    def request(self, method, key="", query=(), body=None, headers=()):
        """The status and the body."""
        target = quote(f"/{self.bucket}/{key}" if key else f"/{self.bucket}", "/")
        if query:
            target += "?" + urllib.parse.urlencode(query, quote_via=urllib.parse.quote)
        try:
            self.connection.request(method, target, body, {**self.signed_headers(method, target), **dict(headers)})
            response = self.connection.getresponse()
            return response.status, response.read()
        except (OSError, http.client.HTTPException):
            self.connection.close()
            raise

    def get(self, key, first=0, last=""):
        status, body = self.request("GET", key, headers={"range": f"bytes={first}-{last}"})
        assert status in (200, 206), body
        return body

    def list(self, prefix=""):
        """{key: size}"""
        sizes, query = {}, {"list-type": 2, "prefix": prefix}
        while True:
            status, body = self.request("GET", query=query)
            assert status == 200, body
            page = ElementTree.fromstring(body)
            sizes.update((entry.findtext("{*}Key"), int(entry.findtext("{*}Size"))) for entry in page.iterfind("{*}Contents"))
            if page.findtext("{*}IsTruncated") != "true":
                return sizes
            query["continuation-token"] = page.findtext("{*}NextContinuationToken")

    def close(self):
        self.connection.close()
