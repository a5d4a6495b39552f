"""Where the nodes are and who we are, from arguments or the environment."""

from __future__ import annotations

import os
import ssl
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Dict, Optional, Sequence, Tuple, Union

from .errors import InvalidArgumentError

DEFAULT_URL = "http://127.0.0.1:7119"
DEFAULT_TIMEOUT = 60.0


@dataclass(frozen=True)
class Settings:
    """How to reach hive. Made by :func:`read_settings`, which checks them."""

    urls: Tuple[str, ...]
    """One or more nodes of one cluster, without a slash at the end."""
    token: str = field(default="", repr=False)
    timeout: float = DEFAULT_TIMEOUT
    """Longest time of a call with all its retries, in seconds."""
    tls: Optional[ssl.SSLContext] = None


def read_settings(
    url: Union[str, Sequence[str], None] = None, token: Optional[str] = None, timeout: float = DEFAULT_TIMEOUT
) -> Settings:
    """Fills what is not given from ``HIVE_URL``, ``HIVE_TOKEN`` (or the file ``HIVE_CLIENT_TOKEN_FILE``) and, for
    https, ``HIVE_CLIENT_TLS_AUTHORITY``, ``HIVE_CLIENT_TLS_CERTIFICATE`` and ``HIVE_CLIENT_TLS_KEY`` (PEM files) and
    ``HIVE_CLIENT_TLS_SERVER_NAME``, as for hivectl.

    Raises :class:`InvalidArgumentError` for what is no URL of a node, and for files that cannot be used.
    """
    named = url or os.environ.get("HIVE_URL") or DEFAULT_URL
    urls = tuple(_checked(one) for one in (named.split(",") if isinstance(named, str) else named) if one.strip())
    if not urls:
        raise InvalidArgumentError(
            "must contain at least one node URL", field="url", next_step=f"set HIVE_URL, for example to {DEFAULT_URL}"
        )
    if timeout <= 0:
        raise InvalidArgumentError("must be more than 0 seconds", field="timeout")
    is_tls = any(one.startswith("https:") for one in urls)
    token = _token_of_environment() if token is None else token.strip()
    if not token.isascii() or not token.isprintable():
        raise InvalidArgumentError("must be one line of ASCII", field="token")
    return Settings(urls=urls, token=token, timeout=timeout, tls=_tls_context() if is_tls else None)


def _token_of_environment() -> str:
    token, path = os.environ.get("HIVE_TOKEN", ""), os.environ.get("HIVE_CLIENT_TOKEN_FILE", "")
    if token or not path:
        return token.strip()
    try:
        return Path(path).read_text().strip()
    except OSError as failure:
        raise InvalidArgumentError(f"cannot be read: {failure}", field="HIVE_CLIENT_TOKEN_FILE") from None


def headers_of(settings: Settings) -> Dict[str, str]:
    """What every request carries."""
    headers = {"Content-Type": "application/json", "User-Agent": "hive-orchestration (Python)"}
    if settings.token:
        headers["Authorization"] = f"Bearer {settings.token}"
    return headers


def _checked(url: str) -> str:
    url = url.strip().rstrip("/")
    scheme, separator, rest = url.partition("://")
    if not separator or scheme not in ("http", "https") or not rest or "/" in rest:
        raise InvalidArgumentError(f"{url!r} is not a valid node URL", field="url", next_step="write http://HOST:PORT")
    return url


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

    def _named(self, options: Dict[str, Any]) -> Dict[str, Any]:
        return {**options, "server_hostname": self.server_name} if self.server_name else options


def _tls_context() -> ssl.SSLContext:
    context = _NodeContext(ssl.PROTOCOL_TLS_CLIENT)
    context.server_name = os.environ.get("HIVE_CLIENT_TLS_SERVER_NAME", "")
    name = "HIVE_CLIENT_TLS_AUTHORITY"
    try:
        if os.environ.get(name):
            context.load_verify_locations(os.environ[name])
        else:
            context.load_default_certs()
        name = "HIVE_CLIENT_TLS_CERTIFICATE"
        if os.environ.get(name):
            context.load_cert_chain(os.environ[name], os.environ.get("HIVE_CLIENT_TLS_KEY") or None)
    except OSError as failure:
        raise InvalidArgumentError(f"{os.environ.get(name)!r} cannot be used: {failure}", field=name) from None
    return context
