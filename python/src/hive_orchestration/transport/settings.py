"""Where the nodes are and who we are, from arguments or the environment."""

from __future__ import annotations

import os
import re
import ssl
from dataclasses import dataclass
from typing import Optional, Sequence, Tuple, Union

from ..errors import InvalidArgumentError
from ..messages.durations import Duration, seconds_of
from .credentials import CredentialSource

DEFAULT_URL = "http://127.0.0.1:7119"
DEFAULT_TIMEOUT = 60.0

_PREFIX = re.compile(r"[\w.~%/-]*", re.ASCII)


@dataclass(frozen=True)
class Settings:
    """How to reach hive. Made by :func:`read_settings`, which checks them."""

    urls: Tuple[str, ...]
    """One or more nodes of one cluster, without a slash at the end."""
    credentials: CredentialSource
    timeout: float = DEFAULT_TIMEOUT
    """Longest time of a call with all its retries, in seconds."""

    @property
    def token(self) -> str:
        """The current API token; empty if there is none."""
        return self.credentials.current().token

    @property
    def tls(self) -> Optional[ssl.SSLContext]:
        """The current TLS context; None without https."""
        return self.credentials.current().tls


def read_settings(
    url: Union[str, Sequence[str], None] = None, token: Optional[str] = None, timeout: Duration = DEFAULT_TIMEOUT
) -> Settings:
    """Fills what is not given from ``HIVE_URL``, ``HIVE_TOKEN`` (or the file ``HIVE_CLIENT_TOKEN_FILE``) and, for
    https, ``HIVE_CLIENT_TLS_AUTHORITY``, ``HIVE_CLIENT_TLS_CERTIFICATE`` and ``HIVE_CLIENT_TLS_KEY`` (PEM files) and
    ``HIVE_CLIENT_TLS_SERVER_NAME``, as for hivectl.

    Raises :class:`InvalidArgumentError` for what is no URL of a node, and for files that cannot be used.
    """
    urls = read_urls(url)
    timeout = seconds_of(timeout)
    if timeout <= 0:
        raise InvalidArgumentError("must be more than 0 seconds", field="timeout")
    return Settings(urls, CredentialSource(token, has_tls=any(one.startswith("https:") for one in urls)), timeout)


def read_urls(url: Union[str, Sequence[str], None]) -> Tuple[str, ...]:
    """The checked URLs of ``url``, or of ``HIVE_URL`` if it is empty."""
    named = url or os.environ.get("HIVE_URL") or DEFAULT_URL
    urls = tuple(_checked(one) for one in (named.split(",") if isinstance(named, str) else named) if one.strip())
    if not urls:
        raise InvalidArgumentError(
            "must contain at least one node URL", field="url", next_step=f"set HIVE_URL, for example to {DEFAULT_URL}"
        )
    return urls


def _checked(url: str) -> str:
    url = url.strip().rstrip("/")
    scheme, separator, rest = url.partition("://")
    host, _, prefix = rest.partition("/")  # a reverse proxy may serve the node below a path
    is_prefix = _PREFIX.fullmatch(prefix) and not f"/{prefix}".endswith(("/api", "/api/v1"))
    if not separator or scheme not in ("http", "https") or not host or not is_prefix:
        raise InvalidArgumentError(f"{url!r} is not a valid node URL", field="url", next_step="write http://HOST:PORT")
    return url
