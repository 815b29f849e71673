"""A small Azure Blob service, and the service that gives out its access tokens, on loopback."""
import base64
import email.utils
import hashlib
import json
import ssl
import time
import urllib.parse
from xml.sax.saxutils import escape

from support.azure_client import ACCOUNT, CONTAINER, KEY, sas_token, settings_for, shared_key
from support.fault_proxy import Handler, Server

BOM = "\ufeff<?xml version='1.0' encoding='utf-8'?>"


def error(status, code, message="", **headers):
    body = f"{BOM}<Error><Code>{code}</Code><Message>{escape(message)}</Message></Error>".encode()
    return status, body, {"x-ms-error-code": code, **headers}


def page(entries="", marker=""):
    return 200, f"{BOM}<EnumerationResults><Blobs>{entries}</Blobs><NextMarker>{marker}</NextMarker></EnumerationResults>".encode()


def blob(name, size, kind="file"):
    return (f"<Blob><Name>{escape(name)}</Name><Properties><ResourceType>{kind}</ResourceType>"
            f"<Content-Length>{size}</Content-Length></Properties></Blob>")


class AzureHandler(Handler):
    def serve(self):
        mock = self.server
        body = self.rfile.read(self.body_size())
        if len(body) < self.body_size():
            raise ConnectionError
        path, _, query = self.path.partition("?")
        container, _, name = urllib.parse.unquote(path).removeprefix(f"/{ACCOUNT}/").partition("/")
        query = dict(urllib.parse.parse_qsl(query))
        operation = self.command.lower() if name else "list"
        mock.requests.append((operation, query, time.monotonic()))

        response = self.rejection(query)
        if not response and container != CONTAINER:
            response = error(404, "ContainerNotFound")
        if not response and mock.once.get(operation):
            response = mock.once[operation].pop(0)
        self.respond(*(response or getattr(self, operation)(name, query, body)))

    def rejection(self, query):
        """Its message repeats the request, as a careless proxy's might."""
        mock, given = self.server, self.headers["authorization"]
        echo = f"{self.path} {given}"
        if given and given.startswith("Bearer "):
            if given.split()[1] not in mock.tokens:
                return error(401, "InvalidAuthenticationInfo", echo)
            mock.used_tokens.append(given.split()[1])
            return None

        if given:
            is_valid = given == shared_key(KEY, self.command, self.path, self.headers) and abs(mock.skew_s) <= 900
        else:
            is_valid = dict(urllib.parse.parse_qsl(sas_token(query.get("sp", "")))).items() <= query.items()
        if not is_valid:
            return error(403, "AuthenticationFailed", echo, Date=email.utils.formatdate(time.time() + mock.skew_s, usegmt=True))
        needed = "l" if "comp" in query else {"GET": "r", "PUT": "w", "DELETE": "d"}[self.command]
        return None if given or needed in query["sp"] else error(403, "AuthorizationPermissionMismatch", echo)

    def put(self, name, _query, body):
        if self.headers["x-ms-blob-type"] != "BlockBlob":
            return error(400, "MissingRequiredHeader")
        if self.headers["content-md5"] != base64.b64encode(hashlib.md5(body).digest()).decode():
            return error(400, "Md5Mismatch")
        self.server.objects[name] = body
        self.server.directories.update(name[:at] for at, character in enumerate(name) if character == "/")
        return 201, b""

    def get(self, name, _query, _body):
        data = self.server.objects.get(name)
        if data is None:
            return error(404, "BlobNotFound")
        first, last = map(int, self.headers["x-ms-range"].removeprefix("bytes=").split("-"))
        if first >= len(data):
            return error(416, "InvalidRange")
        part = data[first:last + 1]
        return 206, part, {"Content-Range": f"bytes {first}-{first + len(part) - 1}/{len(data)}"}

    def entries(self, prefix, delimiter):
        """{name: XML}"""
        mock, found = self.server, {}
        for name, data in dict(mock.objects).items():
            if name.startswith(prefix):
                end = name.find(delimiter, len(prefix)) + 1 if delimiter else 0
                found[name[:end or None]] = f"<BlobPrefix><Name>{escape(name[:end])}</Name></BlobPrefix>" if end else blob(name, len(data))
        if mock.hierarchical and not delimiter:
            found.update((name, blob(name, 0, "directory")) for name in set(mock.directories) if name.startswith(prefix))
        return found

    def list(self, _name, query, _body):
        """Each page with entries follows an empty one, and repeats a directory that the last one ended with."""
        if not query.get("marker", "").startswith("2!"):
            return page(marker="2!" + query.get("marker", ""))

        last = base64.b64decode(query["marker"][2:]).decode()
        entries = self.entries(query.get("prefix", ""), query.get("delimiter"))
        names = sorted(name for name in entries if name > last or name == last and name.endswith("/"))
        size = min(self.server.page_size, int(query["maxresults"]))
        self.server.listed += names[:size]
        return page("".join(map(entries.get, names[:size])), base64.b64encode(names[size - 1].encode()).decode() if names[size:] else "")

    def delete(self, name, _query, _body):
        return error(404, "BlobNotFound") if self.server.objects.pop(name, None) is None else (202, b"")


class AzureMock(Server):
    def __init__(self, identity=None):
        """With a stores.Identity it speaks TLS."""
        super().__init__(AzureHandler)
        self.objects, self.directories, self.tokens = {}, set(), set()
        self.hierarchical, self.skew_s, self.page_size = False, 0, 3
        self.once = {}  # Name of a handler's method -> the next responses, in place of its own.
        self.requests, self.used_tokens, self.listed = [], [], []
        self.url = f"http{'s' if identity else ''}://{self.address}"
        if identity:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(identity.crt, identity.key)
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)

    def times_of(self, operation):
        return [moment for name, _, moment in self.requests if name == operation]

    def settings(self, credentials=None):
        return settings_for(self.url, credentials=credentials)


class EntraHandler(Handler):
    def serve(self):
        entra = self.server
        form = dict(urllib.parse.parse_qsl(self.rfile.read(self.body_size()).decode()))
        expected = {"grant_type": "client_credentials", "client_id": "client", "scope": "https://storage.azure.com/.default",
                    "client_assertion_type": "urn:ietf:params:oauth:client-assertion-type:jwt-bearer", "client_assertion": entra.assertion}
        entra.assertions.append(form.get("client_assertion"))

        if entra.response:
            self.respond(*entra.response)
        elif (self.command, self.path, form) != ("POST", "/tenant/oauth2/v2.0/token", expected):
            self.respond(401, json.dumps({"error": "invalid_client", "error_description": str(form), "error_codes": [700213]}).encode())
        else:
            token = f"access.token-{len(entra.assertions)}-" + "x" * 1500
            entra.azure.tokens.add(token)
            self.respond(200, json.dumps({"token_type": "Bearer", "expires_in": entra.lifetime_s, "access_token": token}).encode())


class Entra(Server):
    """Microsoft Entra ID. `azure` accepts the tokens that it gives out for the assertion in `file`."""

    def __init__(self, azure, file):
        super().__init__(EntraHandler)
        self.azure, self.file, self.lifetime_s, self.response, self.assertions = azure, file, 3600, None, []
        self.rotate("first+federated/token=")

    def rotate(self, assertion):
        self.assertion = assertion
        self.file.with_suffix(".new").write_text(assertion + "\n")
        self.file.with_suffix(".new").replace(self.file)

    def variables(self):
        return {"AZURE_FEDERATED_TOKEN_FILE": str(self.file), "AZURE_CLIENT_ID": "client", "AZURE_TENANT_ID": "tenant",
                "AZURE_AUTHORITY_HOST": f"http://{self.address}/"}
