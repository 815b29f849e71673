"""What the tests of OAUTHBEARER share: configs, a login by hand, and tokens with the outcome that each must have."""

import hashlib
import hmac
import re
import socket
import struct
import time

from support.cluster import CONTROLLER_PORT, GUARD_S, wait_for
from support.identity_provider import AUDIENCE, ISSUER, Key, claims, encode, unsecured

PACKAGE = "org.apache.kafka.common.security.oauthbearer."
MODULE = PACKAGE + "OAuthBearerLoginModule required "
VALIDATOR, LOGIN = PACKAGE + "OAuthBearerValidatorCallbackHandler", PACKAGE + "OAuthBearerLoginCallbackHandler"
UNSECURED_VALIDATOR = PACKAGE + "internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"
UNSECURED_LOGIN = PACKAGE + "internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler"
INVALID = '{"status":"invalid_token"}'
NO_VERDICT = "the connection was closed without a verdict"
MALFORMED = "Authentication failed during authentication due to invalid credentials with SASL mechanism OAUTHBEARER"
SASL_HANDSHAKE, SASL_AUTHENTICATE, API_VERSIONS, AUTHENTICATION_FAILED = 17, 36, 18, 58


def validator_settings(listener, jwks_url, options=""):
    prefix = f"listener.name.{listener}.oauthbearer."
    return {"sasl.enabled.mechanisms": "OAUTHBEARER", prefix + "sasl.jaas.config": MODULE + options + ";",
            prefix + "sasl.server.callback.handler.class": VALIDATOR, "sasl.oauthbearer.jwks.endpoint.url": jwks_url,
            "sasl.oauthbearer.expected.audience": f"other,{AUDIENCE}", "sasl.oauthbearer.expected.issuer": ISSUER}


def launch(clusters, settings, environment=()):
    """Starts a node with the SASL listener CLIENT at node.oauth, and does not wait for it."""
    cluster = clusters(nodes=1, start=False, environment=environment, inter_broker_listener_name="PLAINTEXT", num_io_threads=2,
                       connection_failed_authentication_delay_ms=0, connection_failed_authentication_max_rate=10000,
                       listener_security_protocol_map="CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CLIENT:SASL_PLAINTEXT,"
                                                      "ADDED:SASL_PLAINTEXT")
    cluster.settings.update(settings)
    node = cluster.nodes[1]
    node.oauth, node.added = (node.host, 9094), (node.host, 9095)
    node.listeners = f"PLAINTEXT://{node.address},CLIENT://{node.host}:9094,CONTROLLER://{node.host}:{CONTROLLER_PORT}"
    node.start(listeners=node.listeners)
    return node


def add_listener(node, configs):
    """Asks a node of launch() to open the listener ADDED at node.added. Returns the command's result."""
    def is_open():
        with socket.socket() as connection:
            return connection.connect_ex(node.added) == 0

    changes = [f"listeners=[{node.listeners},ADDED://{node.host}:{node.added[1]}]",
               *(f"listener.name.added.{name}=[{value}]" for name, value in configs.items())]
    done = node.cluster.run("kafka-configs", "--alter", "--broker", 1, "--add-config", ",".join(changes))
    if done.returncode == 0:
        wait_for(is_open, "the added listener")
    return done


def message(token, user=""):
    return f"n,{'a=' + user if user else ''},\1auth=Bearer {token}\1\1".encode()


class Login:
    """One connection. `error` is None, or the message that ended the authentication."""

    def __init__(self, address, first_message):
        self.socket = socket.create_connection(address, GUARD_S)
        self.responses = self.socket.makefile("rb")
        assert self.request(SASL_HANDSHAKE, 1, struct.pack(">h", 11) + b"OAUTHBEARER")[:2] == b"\0\0"
        self.error, challenge, self.session_ms = self.authenticate(first_message)
        if challenge:
            self.error, _, _ = self.authenticate(b"\1")
            assert self.error == challenge

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.responses.close()
        self.socket.close()

    def request(self, key, version=0, body=b""):
        """The response's body. None: the broker has closed the connection."""
        frame = struct.pack(">hhih", key, version, 1, -1) + body
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)
        size = self.responses.read(4)
        return self.responses.read(struct.unpack(">i", size)[0])[4:] if size else None

    def authenticate(self, data):
        response = self.request(SASL_AUTHENTICATE, 1, struct.pack(">i", len(data)) + data)
        if response is None:
            return NO_VERDICT, "", 0
        code, size = struct.unpack_from(">hh", response)
        assert code in (0, AUTHENTICATION_FAILED)
        error, rest = response[4:4 + max(size, 0)].decode(), response[4 + max(size, 0):]
        return error if code else None, rest[4:-8].decode(), struct.unpack(">q", rest[-8:])[0]


def error_of(address, first_message):
    with Login(address, first_message) as login:
        return login.error


def outcome(address, token):
    """User:NAME, or the error. A broker names the principal when the client asks to be somebody else."""
    error = error_of(address, message(token))
    if error:
        return error
    return "User:" + re.fullmatch(r".* the token's principal name \((.*)\)", error_of(address, message(token, "-")))[1]


def signing_keys():
    keys = [Key("p256"), Key("p384", "P-384"), Key("p521", "P-521"), Key("ed", "Ed25519"), Key("rsa", 2048),
            Key("weak", 1024), Key("encrypts", use="enc"), Key("wraps", key_ops=["wrapKey"])]
    return {key.id: key for key in keys}


def with_hmac(secret, key_id):
    signed = f"{encode({'alg': 'HS256', 'kid': key_id})}.{encode(claims())}"
    return f"{signed}.{encode(hmac.digest(secret, signed.encode(), hashlib.sha256))}"


def accepted_tokens(keys):
    """Name -> (token, principal)."""
    key, now = keys["p256"], int(time.time())
    tokens = {name: keys[name].sign(claims()) for name in ("p256", "p384", "p521", "ed")}
    tokens |= {kind + bits: keys["rsa"].sign(claims(), alg=kind + bits)
               for kind in ("RS", "PS") for bits in ("256", "384", "512")}
    tokens |= {"no key id": keys["rsa"].sign(claims(), kid=None), "typ": key.sign(claims(), typ="at+jwt")}
    tokens |= {name: key.sign(claims(**changes)) for name, changes in {
        "audiences": {"aud": ["x", AUDIENCE]}, "scopes": {"scope": ["a", "b"]}, "scope": {"scope": "a a"},
        "numeric scope": {"scope": 1}, "fractions": {"exp": now + 600.5}, "issued later": {"iat": now + 600},
        "valid within the skew": {"nbf": now + 20}, "large": {"groups": ["g" * 36] * 300},
        "huge number": {"n": 10 ** 30}, "spaces": {"sub": " alice\t"}}.items()}
    cases = {name: (token, "User:alice") for name, token in tokens.items()}
    return cases | {name: (key.sign(claims(sub=name)), f"User:{name}") for name in ("Zoë", "a@b.example", "CN=a, O=b")}


def rejected_tokens(keys):
    """Name -> (token, part of the reason in the log)."""
    key, now = keys["p256"], int(time.time())
    header, payload, signature = key.sign(claims()).split(".")
    twice = b'{"sub":"admin","sub":"alice","iss":"%s","aud":"kafka","iat":1,"exp":%d}' % (ISSUER.encode(), now + 600)
    cases = {
        "none": (unsecured(claims()), "algorithm 'none' is not accepted"),
        "None": (f"{encode({'alg': 'None'})}.{payload}.{signature}", "algorithm 'None' is not accepted"),
        "HMAC with the public key": (with_hmac(keys["rsa"].pem(), "rsa"), "algorithm 'HS256' is not accepted"),
        "another payload": (f"{header}.{encode(claims(sub='admin'))}.{signature}", "signature is invalid"),
        "no signature": (f"{header}.{payload}.", "signature is invalid"),
        "zero signature": (f"{header}.{payload}.{encode(bytes(64))}", "signature is invalid"),
        "another signer": (Key("p256").sign(claims()), "signature is invalid"),
        "key in the header": ((own := Key("p256")).sign(claims(), jwk=own.jwk), "signature is invalid"),
        "unknown key": (Key("unknown").sign(claims()), "key 'unknown' is not in the JWKS"),
        "key type": (key.sign(claims(), kid="rsa"), "type or curve that does not fit"),
        "curve": (keys["p384"].sign(claims(), alg="ES256"), "type or curve that does not fit"),
        "weak": (keys["weak"].sign(claims()), "less than 2048"),
        "use": (keys["encrypts"].sign(claims()), "not for signatures"),
        "key_ops": (keys["wraps"].sign(claims()), "not for signatures"),
        "crit": (key.sign(claims(), crit=["x"], x=1), "(crit)"),
        "nested": (key.sign(claims(), cty="JWT"), "nested"),
        "two parts": (f"{header}.{payload}", "three parts"),
        "five parts": (f"{header}.{payload}.{signature}.a.b", "three parts"),
        "opaque": ("abcdef", "three parts"),
        "claim twice": (key.sign(twice), "unique names"),
        "array": (key.sign([]), "JSON object")}
    return cases | {name: (key.sign(claims(**changes)), reason) for name, (changes, reason) in {
        "wrong audience": ({"aud": "Kafka"}, "audience 'Kafka' is not in"), "no audience": ({"aud": None}, "'aud' is missing"),
        "empty audience": ({"aud": []}, "'aud' is missing"), "numeric audience": ({"aud": [AUDIENCE, 1]}, "'aud' is not"),
        "wrong issuer": ({"iss": ISSUER + "/"}, "is not sasl.oauthbearer.expected.issuer"),
        "no issuer": ({"iss": None}, "'iss' is missing"), "expired": ({"iat": 1, "exp": now - 31}, "expired"),
        "not yet valid": ({"nbf": now + 600}, "not valid for another"), "no expiry": ({"exp": None}, "'exp' is missing"),
        "expiry as text": ({"exp": str(now + 600)}, "'exp' is not a number"), "no iat": ({"iat": None}, "'iat' is missing"),
        "issued after expiry": ({"iat": now + 7200}, "is before its"), "negative iat": ({"iat": -1}, "before 1970"),
        "no subject": ({"sub": None}, "must name the principal"), "blank subject": ({"sub": " "}, "must name the principal"),
        "numeric subject": ({"sub": 1}, "must name the principal"), "numeric jti": ({"jti": 1}, "'jti' is not"),
        "empty scope": ({"scope": ""}, "has a scope"), "scope twice": ({"scope": ["a", " a"]}, "has a scope")}.items()}


def first_messages(token):
    """Message -> the error, or None."""
    auth = f"auth=Bearer {token}\1"
    cases = {f"n,,\1{auth}\1": None, f"n,a=alice,\1host=a b\1{auth}x=1\1\1": None, f"n,,\1auth=bEARER  {token}\1\1": None,
             f"n,a=bob,\1{auth}\1": "Authentication failed: Client requested an authorization id (bob) that is different "
                                    "from the token's principal name (alice)"}
    cases |= dict.fromkeys(["", "\1", "n,,\1\1", f"y,,\1{auth}\1", f"n,a=,\1{auth}\1", f"n,,\1{auth}", f"n,,\1{auth}\1\1",
                            f"n,,\1x1=a\1{auth}\1", f"n,,\1x=\1{auth}\1", "n,,\1auth=Bearer a b\1\1"], MALFORMED)
    return {text.encode(): error for text, error in cases.items()}
