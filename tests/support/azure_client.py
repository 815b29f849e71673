"""A small client of Azure Blob Storage for tests. Its signer shares no code with Cairn's."""
import base64
import email.utils
import hmac
import http.client
import urllib.parse
from xml.etree import ElementTree

from support.cluster import GUARD_S

AZURE = "remote.log.storage.azure."
ACCOUNT, CONTAINER, VERSION = "testaccount", "tier", "2021-12-02"
KEY = base64.b64encode(bytes(range(190, 254))).decode()
SIGNED = ("content-encoding", "content-language", "content-length", "content-md5", "content-type", "date", "if-modified-since",
          "if-match", "if-none-match", "if-unmodified-since", "range")


def sign(key, lines):
    return base64.b64encode(hmac.digest(base64.b64decode(key), "\n".join(lines).encode(), "sha256")).decode()


def shared_key(key, method, target, headers):
    """The header Authorization. `target` is the path and query as sent."""
    headers = {name.lower(): value for name, value in headers.items() if (name.lower(), value) != ("content-length", "0")}
    path, _, query = target.partition("?")
    lines = [method, *(headers.get(name, "") for name in SIGNED),
             *(f"{name}:{headers[name]}" for name in sorted(headers) if name.startswith("x-ms-")), f"/{ACCOUNT}{path}",
             *(f"{name}:{value}" for name, value in sorted(urllib.parse.parse_qsl(query, keep_blank_values=True)))]
    return f"SharedKey {ACCOUNT}:{sign(key, lines)}"


def sas_token(permissions="rwdl", expiry="2999-01-01T00:00:00Z"):
    """A service SAS for the container."""
    lines = [permissions, "", expiry, f"/blob/{ACCOUNT}/{CONTAINER}", "", "", "", VERSION, "c", *[""] * 7]
    return urllib.parse.urlencode({"sv": VERSION, "sr": "c", "sp": permissions, "se": expiry, "sig": sign(KEY, lines)})


def settings_for(url, prefix="cairn", credentials=None):
    """The broker configs for the server at `url`. Without other `credentials` they have the account key."""
    return {"remote.log.storage.system.enable": "true", "remote.log.storage.url": f"azure://{ACCOUNT}/{CONTAINER}/{prefix}",
            AZURE + "endpoint": f"{url}/{ACCOUNT}", **({AZURE + "account.key": KEY} if credentials is None else credentials)}


class AzureClient:
    """One connection, for one thread."""

    def __init__(self, address, key=KEY):
        self.key = key
        self.connection = http.client.HTTPConnection(address, timeout=GUARD_S)

    def request(self, method, name="", query=(), body=b""):
        """The status and the body."""
        target = urllib.parse.quote(f"/{ACCOUNT}/{CONTAINER}/{name}" if name else f"/{ACCOUNT}/{CONTAINER}")
        if not name:
            target += "?" + urllib.parse.urlencode({"restype": "container", **dict(query)}, quote_via=urllib.parse.quote)
        headers = {"x-ms-date": email.utils.formatdate(usegmt=True), "x-ms-version": VERSION, "content-length": str(len(body))}
        if name and method == "PUT":
            headers["x-ms-blob-type"] = "BlockBlob"

        try:
            self.connection.request(method, target, body, {**headers, "authorization": shared_key(self.key, method, target, headers)})
            response = self.connection.getresponse()
            return response.status, response.read()
        except (OSError, http.client.HTTPException):
            self.connection.close()
            raise

    def list(self, prefix):
        """{name: size}"""
        sizes, query = {}, {"comp": "list", "prefix": prefix}
        while True:
            status, body = self.request("GET", query=query)
            assert status == 200, body
            page = ElementTree.fromstring(body)
            sizes.update((blob.findtext("Name"), int(blob.findtext("Properties/Content-Length"))) for blob in page.iter("Blob"))
            if not page.findtext("NextMarker"):
                return sizes
            query["marker"] = page.findtext("NextMarker")

    def close(self):
        self.connection.close()
