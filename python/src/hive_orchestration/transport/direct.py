"""Carries async requests on the package's own connections, which take less CPU time than aiohttp's."""

from __future__ import annotations

import ssl
from collections import deque
from contextlib import suppress
from functools import cached_property
from http.cookies import CookieError, SimpleCookie

import aiohttp
from yarl import URL

from ..base.time_limit import seconds_until
from ..errors import HiveError, UnavailableError
from ..messages.exchange import Reply, Request, reply_or_error
from .asynchronous import AsyncConnections
from .credentials import Credentials
from .http_messages import request_text
from .loop_connection import LoopConnection, connect
from .retries import NotReachedError, untrusted_node

_PROXY_HEADERS = "accept: */*\r\naccept-encoding: identity\r\n"
"""Without these, a proxy may refuse the request, or compress the response."""

Opened = tuple[LoopConnection, Credentials]


class DirectConnections(AsyncConnections):
    """Leaves only event streams, and URLs with a login, to aiohttp."""

    _cookies: aiohttp.CookieJar | None = None
    _is_closed = False

    @cached_property
    def _idle(self) -> dict[str, deque[Opened]]:
        return {url: deque() for url in self._nodes.urls}

    async def _exchange(self, url: str, request: Request, ends_at: float) -> Reply:
        if "@" in url:  # aiohttp sends the URL's login
            return await super()._exchange(url, request, ends_at)
        connection = None
        try:
            connection, credentials = self._take_idle(url) or await self._connect(url, seconds_until(ends_at))
            text = request_text(url, request, credentials, _PROXY_HEADERS + self._cookie_header(url + request.path))
            status, headers, body = await connection.exchange(text, seconds_until(ends_at))
        except TimeoutError:  # it is an OSError too
            raise
        except ssl.CertificateError as failure:
            raise untrusted_node(url, failure) from None
        except OSError as failure:
            if connection is None:
                raise NotReachedError(f"no connection to {url}: {failure}") from None
            raise UnavailableError(f"lost the connection to {url}: {failure}") from None
        if "set-cookie" in headers:
            self._store_cookies(url + request.path, headers["set-cookie"])
        outcome = reply_or_error(url, status, headers, body)
        is_misrouted = isinstance(outcome, HiveError) and outcome.is_from_proxy
        if is_misrouted or self._is_closed:  # a balancer may lead a new connection to a node
            connection.close()
        else:
            self._idle[url].append((connection, credentials))
        return self._settings.credentials.accept(outcome, credentials, request.path)

    def _cookie_header(self, target: str) -> str:
        if self._cookies is None or not (cookies := self._cookies.filter_cookies(URL(target, encoded=True))):
            return ""
        pairs = "; ".join(f"{name}={cookie.coded_value}" for name, cookie in sorted(cookies.items()))
        return f"cookie: {pairs}\r\n"

    def _store_cookies(self, target: str, lines: str) -> None:
        """A node sets no cookies, but a load balancer may route by them."""
        if self._cookies is None:
            self._cookies = aiohttp.CookieJar()
        for line in lines.split("\n"):
            with suppress(CookieError):
                self._cookies.update_cookies(SimpleCookie(line), URL(target, encoded=True))

    def _take_idle(self, url: str) -> Opened | None:
        idle, current = self._idle[url], self._settings.credentials.current()
        while len(idle) > 1 and not idle[0][0].is_usable():  # left over from a burst
            idle.popleft()[0].close()
        while idle:
            connection, credentials = idle.pop()
            if credentials is current and connection.is_usable():
                return connection, credentials
            connection.close()
        return None

    async def _connect(self, url: str, timeout: float) -> Opened:
        await self._begin_life()
        credentials = self._settings.credentials.current()
        return await connect(url, credentials.tls, timeout), credentials

    async def _close(self) -> None:
        self._is_closed = True
        for idle in self._idle.values():
            while idle:
                idle.pop()[0].close()
        await super()._close()
