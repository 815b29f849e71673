"""An OpenID Connect provider on loopback, whose answers a test can make wrong."""
from __future__ import annotations

import base64
import hashlib
import secrets
import urllib.parse
from collections.abc import Callable
from typing import Any

from support.identity_provider import Handler, IdentityProvider, Key, claims, encode

CLIENT_ID, CLIENT_SECRET = "cairn-console", "a secret: with+signs%"


def parameters(query: str) -> dict[str, str]:
    return dict(urllib.parse.parse_qsl(query, strict_parsing=True))


class OidcHandler(Handler):
    def do_GET(self) -> None:
        provider = self.server.provider  # type: ignore[attr-defined]
        if self.path == "/.well-known/openid-configuration":
            self.respond(200, provider.document)
        elif self.path == "/userinfo":
            user_info = provider.user_infos.get(self.headers["Authorization"].removeprefix("Bearer "))
            self.respond(*((200, user_info) if user_info else (500, {})))
        else:
            super().do_GET()

    def do_POST(self) -> None:
        provider = self.server.provider  # type: ignore[attr-defined]
        form = parameters(self.rfile.read(int(self.headers["Content-Length"])).decode())
        client = [form.get("client_id"), form.get("client_secret")]
        if "Authorization" in self.headers:
            pair = base64.b64decode(self.headers["Authorization"].split()[1]).decode()
            client = [urllib.parse.unquote_plus(part) for part in pair.split(":")]
        provider.token_requests.append(form)

        request, tokens = provider.codes.pop(form["code"], (None, None))
        challenge = encode(hashlib.sha256(form["code_verifier"].encode()).digest())
        if client != [CLIENT_ID, provider.secret]:
            self.respond(401, {"error": "invalid_client"})
        elif not request:
            self.respond(400, {"error": "invalid_grant", "error_description": f"unknown code {form['code']}"})
        elif request["redirect_uri"] != form["redirect_uri"] or (provider.checks_pkce and request["code_challenge"] != challenge):
            self.respond(400, {"error": "invalid_grant"})
        else:
            self.respond(200, tokens)


class OidcProvider(IdentityProvider):
    def __init__(self, **options: Any) -> None:
        super().__init__(Key("first"), **options)
        self.server.RequestHandlerClass = OidcHandler
        self.issuer = self.jwks_url.removesuffix("/jwks")
        self.secret: str | None = CLIENT_SECRET
        self.checks_pkce = True
        self.codes: dict[str, tuple[dict[str, str], dict[str, str]]] = {}
        self.user_infos: dict[str, dict[str, Any]] = {}
        self.document: dict[str, Any] = {
            "issuer": self.issuer, "authorization_endpoint": f"{self.issuer}/authorize?tenant=1", "jwks_uri": self.jwks_url,
            "token_endpoint": self.token_url, "userinfo_endpoint": f"{self.issuer}/userinfo",
            "end_session_endpoint": f"{self.issuer}/logout", "authorization_response_iss_parameter_supported": True}

    def authorize(self, url: str, user_info: dict[str, Any] | None = None, sign: Callable[[Any], str] | None = None,
                  **changes: Any) -> str:
        """The code for a user who has logged in at `url`. `changes` are to the ID token. An empty `user_info` fails."""
        request = parameters(urllib.parse.urlsplit(url).query)
        payload = claims(**{"iss": self.issuer, "aud": request["client_id"], "nonce": request["nonce"]} | changes)
        code, access_token = secrets.token_urlsafe() + "/+", secrets.token_urlsafe()
        self.codes[code] = request, {"id_token": (sign or self.keys[0].sign)(payload), "access_token": access_token}
        self.user_infos[access_token] = {"sub": payload.get("sub")} if user_info is None else user_info
        return code
