"""The token and TLS context of a client, which follow their files when those are renewed."""

import codecs
import os
import re
import ssl
import time
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any

from ..errors import DeadlineExceededError, HiveError, InvalidArgumentError, PermissionDeniedError, UnavailableError
from ..messages.exchange import API, Reply

_CHECK_SECONDS = 1.0
_HANDOVER_SECONDS = 60.0  # a worker notices new credentials within a quarter of its grace
_TOKEN_HAS_ENDED = "the token is unknown, revoked or expired"
# A refusal of a transfer would fail a running task for good.
_TRANSFER = re.compile(API + r"(/tasks/[^/?]+)?/(files|pieces|inputs)([/?]|$)")
_PART_OF_TASK = re.compile(API + r"/tasks/[^/?]+/")


@dataclass(frozen=True, eq=False)
class Credentials:
    """One version of the credentials."""

    token: str = field(repr=False)
    tls: ssl.SSLContext | None

    @cached_property
    def headers(self) -> dict[str, str]:
        """The headers of every request."""
        headers = {"Content-Type": "application/json", "User-Agent": "hive-orchestration (Python)"}
        headers["Hive-Markers"] = "keep"  # workers resolve them, because only they can pass bytes as an argument
        if self.token:
            headers["Authorization"] = f"Bearer {self.token}"
        return headers

    @cached_property
    def header_lines(self) -> str:
        """The headers as HTTP/1.1 sends them."""
        return "".join(f"{name}: {value}\r\n" for name, value in self.headers.items())


class CredentialSource:
    """Reads the environment once, and the files that it names whenever they change. Thread-safe."""

    def __init__(self, token: str | None, *, has_tls: bool) -> None:
        """Raises InvalidArgumentError for a token or file that cannot be used."""
        self._token = os.environ.get("HIVE_TOKEN", "") if token is None else token
        self._token_file = _path_in("HIVE_CLIENT_TOKEN_FILE") if token is None and not self._token else ""
        self._has_tls = has_tls
        self._authority = _path_in("HIVE_CLIENT_TLS_AUTHORITY") if has_tls else ""
        self._certificate = _path_in("HIVE_CLIENT_TLS_CERTIFICATE") if has_tls else ""
        self._key = _path_in("HIVE_CLIENT_TLS_KEY") if has_tls else ""
        self._server_name = os.environ.get("HIVE_CLIENT_TLS_SERVER_NAME", "")
        self._files = [path for path in (self._token_file, self._authority, self._certificate, self._key) if path]
        self._latest = self._stamps(), self._read()
        self._seen_stamps = self._latest[0]
        self._check_at = 0.0
        self._was_accepted = False
        """After the first successful answer, a proxy's refusal counts as an outage."""

    @property
    def fixed_token(self) -> str | None:
        """The token; None if it is read from a file."""
        return None if self._token_file else self._token

    @property
    def tls_settings(self) -> tuple[str, str, str, str]:
        """The files of the CA, the certificate and the key, and the server name. Each may be empty."""
        return self._authority, self._certificate, self._key, self._server_name

    def latest(self) -> Credentials:
        """The credentials of the latest request. Unlike :meth:`current`, this reads no file."""
        return self._latest[1]

    def current(self) -> Credentials:
        """The credentials for a request. A renewal is noticed at once, because all processes of a worker must agree:
        one uploads a file, and another reports it. Files that could not be read are tried again every second."""
        if self._files and (self._stamps() != self._seen_stamps or time.monotonic() >= self._check_at):
            return self.reread()
        return self._latest[1]

    def reread(self) -> Credentials:
        """Check the files now. The previous credentials stay in use while a file is missing or half written."""
        self._check_at = time.monotonic() + _CHECK_SECONDS
        stamps = self._stamps()
        with suppress(InvalidArgumentError):
            if stamps != self._latest[0]:
                renewed = self._read()
                if renewed.token or not self._token_file:
                    self._latest = stamps, renewed
        self._seen_stamps = stamps
        return self._latest[1]

    def accept(self, outcome: Reply | HiveError, used: Credentials, path: str) -> Reply:
        """Returns the reply to a request for ``path``, or raises the error that its refusal amounts to."""
        if isinstance(outcome, HiveError):
            raise self._after_refusal(outcome, used, path)
        self._was_accepted = True
        return outcome

    def _after_refusal(self, failure: HiveError, used: Credentials, path: str) -> HiveError:
        """The error to raise for ``failure`` of a request for ``path``. It is a temporary one if the refused
        credentials have been replaced since, are due to be, or are so new that the worker may not have registered
        with them."""
        if self._was_accepted and failure.is_from_proxy and not isinstance(failure, DeadlineExceededError):
            return UnavailableError(failure.message, next_step=failure.next_step)
        if not isinstance(failure, PermissionDeniedError):
            return failure
        if self.reread() is not used:
            return UnavailableError(f"the credentials were renewed during the request: {failure.message}")
        ends_transfer = self._was_accepted and failure.message == _TOKEN_HAS_ENDED and _TRANSFER.match(path)
        if self._token_file and (ends_transfer or failure.message == "the JWT has expired"):
            return UnavailableError(f"{failure.message}: {self._token_file}", next_step="renew the file")
        is_not_held = failure.message.startswith("no worker of ") and _PART_OF_TASK.match(path)
        if is_not_held and any(map(_is_new, self._files)):
            return UnavailableError(f"the worker has yet to register with its new credentials: {failure.message}")
        return failure

    def _stamps(self) -> list[tuple[int, ...]]:
        return [_stamp(path) for path in self._files]

    def _read(self) -> Credentials:
        return Credentials(self._read_token(), self._read_tls() if self._has_tls else None)

    def _read_token(self) -> str:
        try:
            token = (_read_text(self._token_file) if self._token_file else self._token).strip()
        except OSError as failure:
            raise InvalidArgumentError(f"cannot be read: {failure}", field="HIVE_CLIENT_TOKEN_FILE") from None
        if not token.isascii() or not token.isprintable():
            raise InvalidArgumentError("must be one line of ASCII", field="token")
        return token

    def _read_tls(self) -> ssl.SSLContext:
        context = _NodeContext(ssl.PROTOCOL_TLS_CLIENT)
        context.server_name = self._server_name
        name, path = "HIVE_CLIENT_TLS_AUTHORITY", self._authority
        try:
            if path:
                context.load_verify_locations(path)
            else:
                context.load_default_certs()
            name, path = "HIVE_CLIENT_TLS_CERTIFICATE", self._certificate
            if path:
                context.load_cert_chain(path, self._key or None)
        except OSError as failure:
            raise InvalidArgumentError(f"{path!r} cannot be used: {failure}", field=name) from None
        return context


def _path_in(variable: str) -> str:
    """The absolute path, because the program may change its directory before the file is read again."""
    path = os.environ.get(variable, "")
    return path and str(Path(path).absolute())


def _read_text(path: str) -> str:
    """Reads UTF-8, or UTF-16 with a byte order mark, as PowerShell writes it."""
    data = Path(path).read_bytes()
    is_utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    return data.decode("utf-16" if is_utf16 else "utf-8-sig", "replace")


def _stamp(path: str) -> tuple[int, ...]:
    try:
        status = os.stat(path)
    except OSError:
        return ()
    return status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns


def _is_new(path: str) -> bool:
    try:
        return time.time() - max(os.stat(path).st_ctime, os.lstat(path).st_ctime) < _HANDOVER_SECONDS
    except OSError:
        return False


class _BriefObject(ssl.SSLObject):
    """Ends a connection of an event loop without waiting for the node's goodbye, which the end of the loop would cut
    off: its socket would stay open."""

    def unwrap(self) -> None:
        with suppress(ssl.SSLWantReadError):
            super().unwrap()


class _NodeContext(ssl.SSLContext):
    """Wants the node's certificate to be for the name that was set, where one was, and not for the host of its URL."""

    sslobject_class = _BriefObject
    server_name = ""

    def wrap_socket(self, *arguments: Any, **options: Any) -> ssl.SSLSocket:
        return super().wrap_socket(*arguments, **self._named(options))

    def wrap_bio(self, *arguments: Any, **options: Any) -> ssl.SSLObject:
        return super().wrap_bio(*arguments, **self._named(options))

    def _named(self, options: dict[str, Any]) -> dict[str, Any]:
        return {**options, "server_hostname": self.server_name} if self.server_name else options
