"""The client with which a worker or a relay creates schedules and tasks."""

import os
import ssl
from dataclasses import replace

from ..errors import InvalidArgumentError
from ..transport.credentials import CredentialSource
from ..transport.settings import Settings
from . import Client

_VARIABLE = "HIVE_SUBMITTER_TOKEN"
_TIMEOUT_SECONDS = 10.0


class _TokenOnly(CredentialSource):
    """Shows no client certificate, because the node would use its roles instead of the token's."""

    def _read_tls(self) -> ssl.SSLContext:
        self._certificate = ""
        return super()._read_tls()


def submitter_client(own: Settings, token: str | None = None) -> Client:
    """A client of the same nodes, with ``token``, else ``HIVE_SUBMITTER_TOKEN``, else the credentials of ``own``."""
    field, token = (_VARIABLE, os.environ.get(_VARIABLE, "")) if token is None else ("submitter_token", token)
    if not isinstance(token, str) or not token.isascii() or not token.strip().isprintable():
        raise InvalidArgumentError("must be one line of ASCII", field=field)
    credentials = _TokenOnly(token, has_tls=own.tls is not None) if token.strip() else own.credentials
    client = Client(own.urls, token="", is_blocking=True)
    client._reconnect(replace(own, credentials=credentials, timeout=_TIMEOUT_SECONDS))
    return client
