"""An OpenID Connect provider on loopback, which logs in whoever comes."""

import base64
import contextlib
import json
import re
import ssl
import threading
import time
from functools import cached_property
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, urlencode, urlsplit

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa, utils
from outgoing_peers import reply

_HASHES = {"256": hashes.SHA256, "384": hashes.SHA384, "512": hashes.SHA512}
_CURVES = {"ES256": ec.SECP256R1, "ES384": ec.SECP384R1, "ES512": ec.SECP521R1}
_MANUAL = Path(__file__).resolve().parents[2] / "docs/operate"
_PAGES = ("single-sign-on.md", "dashboard-login.md", "service-accounts.md")


def manual_example(containing: str) -> str:
    """The one code block of the manual's pages that contains the text."""
    text = "".join((_MANUAL / page).read_text() for page in _PAGES)
    blocks: list[str] = re.findall(r"```\w+\n(.*?)```", text, re.DOTALL)
    (block,) = (one for one in blocks if containing in one)
    return block


def encode(value: object) -> str:
    """Bytes, or the JSON of another value, in base64url."""
    data = value if isinstance(value, bytes) else json.dumps(value).encode()
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def _bytes_of(number: int, bits: int = 0) -> bytes:
    return number.to_bytes(((bits or number.bit_length()) + 7) // 8, "big")


class Key:
    """A key pair, which is generated at its first use."""

    def __init__(self, kid: str, algorithm: str = "RS256", rsa_bits: int = 2048) -> None:
        self.algorithm = algorithm
        self._kid = kid
        self._rsa_bits = rsa_bits

    @cached_property
    def _private(self) -> ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey:
        if self.algorithm in _CURVES:
            return ec.generate_private_key(_CURVES[self.algorithm]())
        return rsa.generate_private_key(65537, self._rsa_bits)

    @cached_property
    def jwk(self) -> dict[str, str]:
        """The public half."""
        public, bits = self._private.public_key().public_numbers(), self._private.key_size
        if isinstance(public, rsa.RSAPublicNumbers):
            members = {"kty": "RSA", "n": encode(_bytes_of(public.n)), "e": encode(_bytes_of(public.e))}
        else:
            x, y = (encode(_bytes_of(number, bits)) for number in (public.x, public.y))
            members = {"kty": "EC", "crv": f"P-{bits}", "x": x, "y": y}
        return {"kid": self._kid, "use": "sig", **members}

    def sign(self, claims: object, **changes: Any) -> str:
        """A JWT. ``changes`` go into its header, where None removes a member."""
        header = _without_none({"alg": self.algorithm, "kid": self.jwk["kid"], "typ": "JWT", **changes})
        signed = f"{encode(header)}.{encode(claims)}".encode()
        digest = _HASHES[header["alg"][2:]]()
        if isinstance(self._private, ec.EllipticCurvePrivateKey):
            numbers = utils.decode_dss_signature(self._private.sign(signed, ec.ECDSA(digest)))
            signature = b"".join(_bytes_of(number, self._private.key_size) for number in numbers)
        elif header["alg"].startswith("PS"):
            signature = self._private.sign(signed, padding.PSS(padding.MGF1(digest), digest.digest_size), digest)
        else:
            signature = self._private.sign(signed, padding.PKCS1v15(), digest)
        return f"{signed.decode()}.{encode(signature)}"


def _without_none(members: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in members.items() if value is not None}


class Provider:
    """Publishes ``keys``, and signs with the first."""

    def __init__(self, *keys: Key, tls: ssl.SSLContext | None = None) -> None:
        self.keys = list(keys)
        self.key_set()  # generates the keys before two threads can do so at once
        self.person: dict[str, Any] = {"sub": "00u1ab", "email": "alice@example.org", "groups": ["platform"]}
        self.lifetime_s = 600
        self.key_reads: list[str] = []
        """The Authorization header of each request for the keys."""
        self.fault: tuple[int, dict[str, str], bytes] | None = None
        """The status, headers and body of every response, while it is set."""
        self.is_answering = threading.Event()
        self.is_answering.set()
        provider = self

        class Handler(BaseHTTPRequestHandler):
            def answer(self) -> None:
                with contextlib.suppress(OSError):
                    self.rfile.read(int(self.headers.get("Content-Length", 0)))
                    reply(self, *provider.respond(self.path, self.headers.get("Authorization", "")))

            do_GET = do_POST = answer  # noqa: N815

        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler, bind_and_activate=False)
        self._server.socket.bind(("127.0.0.1", 0))  # server_bind() would look up the address in DNS
        self._server.server_activate()
        if tls:
            self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self._server.socket.getsockname()[1]}"
        self._thread = threading.Thread(target=self._server.serve_forever, args=(0.02,))
        self._thread.start()

    def claims(self, **changes: Any) -> dict[str, Any]:
        """Valid claims for ``person``. A change to None removes a claim."""
        now = int(time.time())
        usual = {"iss": self.url, "aud": "hive", "iat": now, "exp": now + self.lifetime_s}
        return _without_none({**usual, **self.person, **changes})

    def token(self, **changes: Any) -> str:
        return self.keys[0].sign(self.claims(**changes))

    def key_set(self) -> dict[str, Any]:
        return {"keys": [key.jwk for key in self.keys]}

    def issuers(self) -> str:
        """The manual's issuers file, for this provider."""
        return manual_example('name = "company"').replace("https://login.example.org", self.url)

    def respond(self, target: str, authorization: str) -> tuple[int, dict[str, str], bytes]:
        url = urlsplit(target)
        if url.path == "/keys":
            self.key_reads.append(authorization)
        self.is_answering.wait()
        if self.fault:
            return self.fault
        if url.path == "/authorize":
            query = dict(parse_qsl(url.query))
            return (
                302,
                {"Location": f"{query['redirect_uri']}?{urlencode({'code': 'c', 'state': query['state']})}"},
                b"",
            )
        if url.path == "/keys":
            body = self.key_set()
        elif url.path == "/token":
            body = {"id_token": self.token(), "access_token": "a", "refresh_token": "r", "token_type": "Bearer"}
            body["expires_in"] = self.lifetime_s
        else:
            body = {"issuer": self.url, "jwks_uri": f"{self.url}/keys", "token_endpoint": f"{self.url}/token"}
            body["authorization_endpoint"] = f"{self.url}/authorize"
        return 200, {"Content-Type": "application/json"}, json.dumps(body).encode()

    def __enter__(self) -> Provider:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> None:
        """Closes the port."""
        self.is_answering.set()
        self._server.shutdown()
        self._thread.join()
        self._server.server_close()
