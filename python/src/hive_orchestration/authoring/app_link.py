"""The part of an app that its functions and plans know."""

from __future__ import annotations

import weakref
from collections.abc import Sequence
from typing import Any

from ..client import Client, get_client


class AppLink:
    """An app's name, and the way to its nodes. It opens nothing until :meth:`client` is used."""

    def __init__(self, name: str, url: str | Sequence[str] | None = None, worker: object = None) -> None:
        self.name = name
        self.worker = worker
        """The ``Hive``; None after unpickling."""
        self.point_to(url, None)

    def point_to(self, url: str | Sequence[str] | None, token: str | None) -> None:
        """Chooses the nodes and the token for later calls. None stands for the default."""
        self._url, self._token = url, token
        self._own: Client | None = None

    def client(self) -> Client:
        """The default client, unless the app has its own URL or token."""
        if not self._url and self._token is None:
            return get_client()
        own, url = self._own, self._url or get_client().settings.urls
        if own is None or (not self._url and own.settings.urls != url):
            own = self._own = Client(url, token=self._token)
            weakref.finalize(own, own.blocking.close)  # The program did not create it, so it will not close it.
        return own

    def __reduce__(self) -> tuple[Any, ...]:
        """Tokens are never pickled."""
        return AppLink, (self.name, self._url)

    def __deepcopy__(self, _memo: object) -> AppLink:
        return self
