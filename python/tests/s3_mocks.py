"""Stand-ins on loopback for Amazon S3, its token service and a proxy."""

import hashlib
import hmac
import re
import select
import socket
import threading
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, quote, urlsplit

AUTHORIZATION = re.compile(r"AWS4-HMAC-SHA256 Credential=([^/]+)/([^,]+), ?SignedHeaders=([^,]+), ?Signature=(\w+)")


def refusal(status, code, message=""):
    return status, f"<Error><Code>{code}</Code><Message>{message}</Message></Error>".encode()


class Mock:
    """A server whose ``answer(request, body)`` returns a status, a body and perhaps headers.

    ``requests`` has each method and path.
    """

    def __init__(self, tls=None):
        self.requests = []
        mock = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def serve(self):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                mock.requests.append((self.command, self.path))
                if answer := mock.answer(self, body):
                    self.send_response(answer[0])
                    self.send_header("Content-Length", str(len(answer[1])))
                    for name, value in (answer[2] if answer[2:] else {}).items():
                        self.send_header(name, value)
                    self.end_headers()
                    self.wfile.write(b"" if self.command == "HEAD" else answer[1])

            def log_message(self, *_):
                pass

        for method in ("GET", "HEAD", "PUT", "POST", "DELETE", "CONNECT"):
            setattr(Handler, f"do_{method}", Handler.serve)
        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        if tls:
            self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)
        self.port = self._server.server_address[1]
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"

    def answer(self, _request, _body):
        return refusal(404, "NotFound")

    def __enter__(self):
        threading.Thread(target=self._server.serve_forever, args=(0.01,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self._server.shutdown()
        self._server.server_close()


class Bucket(Mock):
    """The bucket ``hive``. Checks Signature Version 4, session tokens and rights."""

    def __init__(self, tls=None):
        super().__init__(tls)
        self.objects = {}
        self.region = "us-east-1"
        self.keys = {"first": ("secret", None)}  # by access key: the secret key and the session token
        self.expired = set()
        self.rights = {"GetObject", "PutObject", "DeleteObject", "ListBucket"}
        self.headers = {"ETag": '"tag"', "x-amz-request-id": "1"}  # of a success
        self.absent = refusal(404, "NoSuchKey")
        self.interfere = lambda _method, _path: None  # may return another answer

    def pieces(self):
        return [path for path in self.objects if not path.endswith("hive-mark")]

    def answer(self, request, body):
        method, url = request.command, urlsplit(request.path)
        if other := self.interfere(method, url.path) or self._authenticate(request, url, body):
            return other
        if url.path.split("/")[1] != "hive":
            return refusal(404, "NoSuchBucket")
        right = {"PUT": "PutObject", "DELETE": "DeleteObject"}.get(method, "ListBucket" if url.query else "GetObject")
        is_absent = right == "GetObject" and url.path not in self.objects
        if right not in self.rights or (is_absent and "ListBucket" not in self.rights):
            return refusal(403, "AccessDenied")
        if is_absent:
            return self.absent
        if right == "ListBucket":
            prefix = "/hive/" + dict(parse_qsl(url.query))["prefix"]
            keys = [path.removeprefix("/hive/") for path in list(self.objects) if path.startswith(prefix)]
            contents = "".join(f"<Contents><Key>{key}</Key></Contents>" for key in keys)
            return 200, f"<ListBucketResult>{contents}</ListBucketResult>".encode()
        if right == "PutObject":
            self.objects[url.path] = body
        elif right == "DeleteObject":
            self.objects.pop(url.path, None)
        return 200, self.objects[url.path] if right == "GetObject" else b"", self.headers

    def _authenticate(self, request, url, body):
        headers = request.headers
        key, scope, signed, signature = AUTHORIZATION.fullmatch(headers["Authorization"]).groups()
        if key not in self.keys:
            return refusal(403, "InvalidAccessKeyId")
        secret, token = self.keys[key]
        if scope.split("/")[1:] != [self.region, "s3", "aws4_request"]:
            return refusal(400, "AuthorizationHeaderMalformed")
        if headers["x-amz-security-token"] != token:
            return refusal(400, "InvalidToken")
        if key in self.expired:
            return refusal(400, "ExpiredToken")
        names = sorted({*signed.split(";"), "host", *(n for n in map(str.lower, headers) if n.startswith("x-amz-"))})
        query = "&".join(f"{name}={quote(value, safe='')}" for name, value in sorted(parse_qsl(url.query)))
        lines = [request.command, url.path, query, *(f"{name}:{headers[name]}" for name in names), "", ";".join(names)]
        digest = hashlib.sha256("\n".join([*lines, hashlib.sha256(body).hexdigest()]).encode()).hexdigest()
        mac = f"AWS4{secret}".encode()
        for part in [*scope.split("/"), "\n".join(["AWS4-HMAC-SHA256", headers["x-amz-date"], scope, digest])]:
            mac = hmac.digest(mac, part.encode(), "sha256")
        return None if mac.hex() == signature else refusal(403, "SignatureDoesNotMatch")


class TokenService(Mock):
    """Issues keys for the bucket in exchange for ``token``. ``forms`` has the parameters of each request."""

    def __init__(self, bucket, token, tls=None):
        super().__init__(tls)
        self.token = token
        self.forms = []
        self.issued = 0
        self.lifetime_seconds = 3600
        self.other_answer = None
        self._bucket = bucket

    def answer(self, _request, body):
        self.forms.append(form := dict(parse_qsl(body.decode())))
        if self.other_answer:
            return self.other_answer
        if form["WebIdentityToken"] != self.token:
            return refusal(400, "InvalidIdentityToken", "Incorrect token audience")
        key = f"temporary{len(self.forms)}"
        secret, session = self._bucket.keys[key] = f"se/cr+et{key}", f"{'se/ss+ion' * 200}{key}=="
        expiry = datetime.now(UTC) + timedelta(seconds=self.lifetime_seconds)
        self.issued += 1
        document = f"""<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
          <AssumeRoleWithWebIdentityResult><Credentials>
            <SessionToken>{session}</SessionToken><SecretAccessKey>{secret}</SecretAccessKey>
            <Expiration>{expiry:%Y-%m-%dT%H:%M:%S.%fZ}</Expiration><AccessKeyId>{key}</AccessKeyId>
          </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>"""
        return 200, document.encode()


class Proxy(Mock):
    """Opens tunnels, to ports of 127.0.0.1 only."""

    def answer(self, request, _body):
        host, _, port = request.path.partition(":")
        if (request.command, host) != ("CONNECT", "127.0.0.1"):
            return refusal(403, "Forbidden")
        request.close_connection = True
        with socket.create_connection((host, int(port))) as target:
            request.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
            peers = {request.connection: target, target: request.connection}
            while data := (source := select.select(list(peers), [], [])[0][0]).recv(65536):
                peers[source].sendall(data)
        return None
