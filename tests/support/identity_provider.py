"""An OAuth identity provider on loopback: signing keys, a JWKS endpoint and a token endpoint."""

import base64
import http.server
import json
import ssl
import threading
import time

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa, utils
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

ISSUER, AUDIENCE = "https://idp.example", "kafka"
HASHES = {"256": hashes.SHA256, "384": hashes.SHA384, "512": hashes.SHA512}
CURVES = {"P-256": ec.SECP256R1, "P-384": ec.SECP384R1, "P-521": ec.SECP521R1}


def encode(data):
    if not isinstance(data, bytes):
        data = json.dumps(data).encode()
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def encode_number(number, size=0):
    return encode(number.to_bytes(size or (number.bit_length() + 7) // 8, "big"))


def claims(**changes):
    """Valid claims for alice. A change to None removes the claim."""
    now = int(time.time())
    merged = {"sub": "alice", "iss": ISSUER, "aud": AUDIENCE, "iat": now, "exp": now + 3600} | changes
    return {name: value for name, value in merged.items() if value is not None}


def unsecured(payload):
    return f"{encode({'alg': 'none'})}.{encode(payload)}."


class Key:
    """`kind` is a number of RSA bits, a name in CURVES, or "Ed25519". `members` go into the JWK."""

    def __init__(self, key_id, kind="P-256", **members):
        self.id = key_id
        if kind in CURVES:
            self.private = ec.generate_private_key(CURVES[kind]())
            point, self.size = self.private.public_key().public_numbers(), (self.private.key_size + 7) // 8
            self.algorithm = "ES" + kind[2:].replace("521", "512")
            public = {"kty": "EC", "crv": kind, "x": encode_number(point.x, self.size),
                      "y": encode_number(point.y, self.size)}
        elif kind == "Ed25519":
            self.private, self.algorithm = ed25519.Ed25519PrivateKey.generate(), "EdDSA"
            raw = self.private.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)
            public = {"kty": "OKP", "crv": kind, "x": encode(raw)}
        else:
            self.private, self.algorithm = rsa.generate_private_key(65537, kind), "RS256"
            numbers = self.private.public_key().public_numbers()
            public = {"kty": "RSA", "n": encode_number(numbers.n), "e": encode_number(numbers.e)}
        self.jwk = {"kid": key_id} | public | members

    def pem(self):
        return self.private.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)

    def signature(self, algorithm, data):
        if algorithm == "EdDSA":
            return self.private.sign(data)
        digest = HASHES[algorithm[2:]]()
        if algorithm.startswith("ES"):
            halves = utils.decode_dss_signature(self.private.sign(data, ec.ECDSA(digest)))
            return b"".join(half.to_bytes(self.size, "big") for half in halves)
        pss = padding.PSS(padding.MGF1(digest), digest.digest_size)
        return self.private.sign(data, pss if algorithm.startswith("PS") else padding.PKCS1v15(), digest)

    def sign(self, payload, **changes):
        """A token. `changes` are those of its header; None removes a member."""
        header = {name: value for name, value in ({"alg": self.algorithm, "kid": self.id} | changes).items()
                  if value is not None}
        signed = f"{encode(header)}.{encode(payload)}"
        return f"{signed}.{encode(self.signature(header['alg'], signed.encode()))}"


def jwks(*keys):
    return {"keys": [key.jwk for key in keys]}


class Handler(http.server.BaseHTTPRequestHandler):
    def respond(self, status, body):
        provider = self.server.provider
        provider.running.wait()
        data = json.dumps(body).encode()
        self.send_response(provider.status or status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def do_GET(self):
        self.server.provider.key_requests += 1
        self.server.provider.key_headers = self.headers
        self.respond(200, jwks(*self.server.provider.keys))

    def do_POST(self):
        provider = self.server.provider
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        client, _, secret = base64.b64decode(self.headers["Authorization"].split()[1]).decode().partition(":")
        provider.token_requests.append((client, secret, body))
        if secret != f"{client}-secret":
            return self.respond(401, {"error": "invalid_client", "error_description": "wrong secret"})
        payload = claims(sub=client, exp=int(time.time()) + provider.lifetime, **provider.claims)
        return self.respond(200, {"access_token": provider.keys[0].sign(payload), "token_type": "Bearer"})

    def log_message(self, *_):
        pass


class IdentityProvider:
    """Signs with keys[0]. The secret of the client NAME is NAME-secret. `tls`: a certificate file and its key's."""

    def __init__(self, *keys, tls=None, client_ca=None, host="127.0.0.1"):
        self.keys, self.lifetime = list(keys), 3600
        self.status = None  # Of every response, while it is set.
        self.running = threading.Event()  # While it is clear, requests hang.
        self.running.set()
        self.key_requests, self.token_requests = 0, []
        self.key_headers = None  # Of the last request for the keys.
        self.claims = {}  # They are added to each token that is issued.
        self.server = http.server.ThreadingHTTPServer((host, 0), Handler)
        self.server.provider = self
        self.server.handle_error = lambda *_: None  # A node that stops closes its connection.
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*tls)
            if client_ca:
                context.load_verify_locations(client_ca)
                context.verify_mode = ssl.CERT_REQUIRED
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        origin = f"{'https' if tls else 'http'}://{host}:{self.server.server_port}"
        self.jwks_url, self.token_url = f"{origin}/jwks", f"{origin}/token"
        threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.running.set()
        self.server.shutdown()
        self.server.server_close()
