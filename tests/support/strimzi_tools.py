"""Options of Strimzi's validator, and tokens with the user that each must give. None: the token is rejected."""

import time

from support.identity_provider import AUDIENCE, ISSUER, Key, claims, unsecured
from support.oauth_tools import MODULE

STRIMZI = "io.strimzi.kafka.oauth."
VALIDATOR = STRIMZI + "server.JaasServerOauthValidatorCallbackHandler"


def jaas(jwks_url, changes):
    """The names in `changes` lack "oauth.", and None removes an option."""
    options = {"jwks.endpoint.uri": jwks_url, "valid.issuer.uri": ISSUER, "config.id": "CLIENT"} | changes
    return (MODULE + 'unsecuredLoginStringClaim_sub="unused" '
            + " ".join(f'oauth.{name}="{value}"' for name, value in options.items() if value is not None) + ";")


def bearer(**changes):
    return claims(**{"typ": "Bearer"} | changes)


KEYS = {key.id: key for key in (Key("ec", use="sig"), Key("rsa", 2048, use="sig", alg="RS256"), Key("bare"),
                                Key("enc", use="enc"), Key("ed", "Ed25519", use="sig"))}


def token(key="ec", **changes):
    return KEYS[key].sign(bearer(**changes))


def verdicts():
    """A list of (options, [(token, user)])."""
    now = int(time.time())
    return [
        ({}, [(token(), "alice"), (token("rsa"), "alice"), (KEYS["rsa"].sign(bearer(), alg="PS384"), "alice"),
              (token("bare"), None), (token("enc"), None), (token("ed"), None), (unsecured(bearer()), None),
              (KEYS["ec"].sign(bearer(), kid=None), None), (Key("ec").sign(bearer()), None),
              (KEYS["ec"].sign(bearer(), kid="rsa"), None), (token(typ=None), None), (token(typ="bearer"), None),
              (token(typ="ID", token_type="Bearer"), None), (token(typ=None, token_type="Bearer"), "alice"),
              (token(aud="other", iat=None, scope=""), "alice"), (token(nbf=now + 900), "alice"),
              (token(exp=now - 2), None), (token(exp=None), None), (token(exp=str(now + 900)), "alice"),
              (token(exp=now + 900.5), "alice"), (token(iss=None), None), (token(iss=ISSUER + "/"), None),
              (token(sub=None), None), (token(sub=2 ** 60 + 1), str(2 ** 60 + 1)), (token(sub=" a "), " a ")]),
        ({"check.audience": "Yes", "client.id": AUDIENCE, "check.issuer": "false", "jwks.ignore.key.use": "1",
          "check.access.token.type": "false"},
         [(token("bare", typ=None), "alice"), (token("enc"), "alice"), (token(iss="other"), None),
          (token(aud=["x", AUDIENCE]), "alice"), (token(aud=f"x {AUDIENCE}"), "alice"),
          (token(aud=[f"x {AUDIENCE}"]), None), (token(aud=AUDIENCE + "2"), None), (token(aud=None), None)]),
        ({"username.claim": "a.b", "username.prefix": "user-", "fallback.username.claim": "['c'].['d.e'][1]",
          "fallback.username.prefix": "app-", "valid.issuer.uri": None, "check.issuer": "n"},
         [(token(**{"a.b": "x"}, iss=None), "user-x"), (token(a={"b": "x"}), None), (token(), None),
          (token(**{"a.b": ""}, c={"d.e": ["x", " y "]}), "app-y"), (token(**{"a.b": ["x"]}, c={"d.e": [1, 2]}), "app-2"),
          (token(c={"d.e": ["x"]}), None), (token(c="x"), None)]),
        ({"username.claim": "$.a.b", "fallback.username.claim": "sub", "force.jsonpath.username.extraction": "true",
          "validation.skip.type.check": "true"},
         [(token(a={"b": "x"}, typ=None), "x"), (token(a={"b": None}), "alice")])]
