"""The runner's own connection to the HTTP API. It does not use the SDKs, because they are under test."""

import hashlib
import http.client
import json
import ssl
import time
import uuid
from typing import Any
from urllib.parse import urlsplit

from .errors import StepError
from .waiting import pause

_PATIENCE_SECONDS = 30
_TRY_AGAIN = (429, 503, 504)


class Api:
    """For one thread. Requests are repeated while the node is away or has no leader."""

    def __init__(self, url: str, tls: ssl.SSLContext | None = None) -> None:
        address = urlsplit(url).netloc
        self._connection = (
            http.client.HTTPSConnection(address, timeout=_PATIENCE_SECONDS, context=tls)
            if tls
            else http.client.HTTPConnection(address, timeout=_PATIENCE_SECONDS)
        )

    def close(self) -> None:
        self._connection.close()

    def raw(self, method: str, path: str, body: bytes | None = None) -> bytes:
        """The body of the response. Raises StepError for a refusal."""
        headers = {"Hive-Call-Id": str(uuid.uuid4())}
        deadline = time.monotonic() + _PATIENCE_SECONDS
        while True:
            try:
                self._connection.request(method, f"/api/v1{path}", body, headers)
                response = self._connection.getresponse()
                status, content = response.status, response.read()
            except (OSError, http.client.HTTPException) as failure:
                self._connection.close()
                status, content = 503, str(failure).encode()
            if status < 300:
                return content
            if status not in _TRY_AGAIN or time.monotonic() > deadline:
                raise StepError(f"{method} {path} failed: {content.decode(errors='replace')}")
            pause(0.05)

    def call(self, method: str, path: str, body: Any = None) -> Any:
        return json.loads(self.raw(method, path, None if body is None else json.dumps(body).encode()))

    def get(self, path: str) -> Any:
        return self.call("GET", path)

    def upload(self, content: bytes) -> dict[str, Any]:
        """Stores a file of one piece, up to 4 MiB, and returns its FileRef."""
        return self.call("POST", "/files", {"entries": [self._store_piece(content)]})["file"]

    def upload_folder(self, texts: dict[str, str]) -> dict[str, Any]:
        """Stores a folder with a text for each path, and returns its FileRef."""
        entries = [{"path": path, **self._store_piece(text.encode())} for path, text in sorted(texts.items())]
        return self.call("POST", "/files", {"entries": entries})["file"]

    def _store_piece(self, content: bytes) -> dict[str, Any]:
        piece = hashlib.sha256(content).hexdigest()
        if self.call("POST", "/pieces", {"pieces": [{"hash": piece, "bytes": len(content)}]})["missing"]:
            self.raw("PUT", f"/pieces/{piece}", content)
        return {"kind": "file", "bytes": len(content), "pieces": [piece]}
