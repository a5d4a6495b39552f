"""Carries requests without blocking. Event streams use aiohttp."""

from __future__ import annotations

import asyncio
import functools
import ssl
import time
from collections import OrderedDict, deque
from contextlib import suppress
from http.cookies import CookieError, SimpleCookie
from typing import Any, AsyncGenerator, AsyncIterator, Callable, Deque, Dict, Optional, Tuple, TypeVar

import aiohttp
from yarl import URL

from ..base.time_limit import current_deadline, seconds_until
from ..errors import HiveError, UnavailableError
from ..messages.event_models import Event
from ..messages.exchange import Reply, Request, Steps, reply_or_error
from .calls import Preparation
from . import in_process
from .credentials import Credentials
from .event_stream import SILENCE_SECONDS, EventParser
from .http_messages import request_text
from .loop_connection import LoopConnection, connect
from .retries import Nodes, NotReachedError, Tries, untrusted_node
from .settings import Settings

T = TypeVar("T")

_CONNECTIONS_MAX = 256
_CONNECT_SECONDS = 10.0
_ROUNDS_TO_NOTICE = 3
"""After so many rounds a loop that was held up knows which connections have ended: it reads the end, closes, and
tells. What must not be sent twice should not go out on one of those."""
_PROXY_HEADERS = "accept: */*\r\naccept-encoding: identity\r\n"
"""Without these, a proxy may refuse the request, or compress the response."""

Opened = Tuple[LoopConnection, Credentials]


class AsyncConnections:
    """Kept-alive connections of one event loop to the nodes of ``settings``.

    They close themselves when the loop ends: ``asyncio.run`` closes every asynchronous generator that has begun
    before it closes the loop, and the connections live in one. ``closed`` is called then.
    """

    def __init__(
        self,
        settings: Settings,
        nodes: Nodes,
        closed: Callable[[], object],
        *,
        preparation: Optional[Preparation] = None,
    ) -> None:
        self._settings = settings
        self._nodes = nodes
        self._preparation = preparation
        self._closed = closed
        self._session: Optional[aiohttp.ClientSession] = None
        self._cookies: Optional[aiohttp.CookieJar] = None
        self._life = self._live()
        self._has_begun = self._is_closed = False
        self._idle: Dict[str, Deque[Opened]] = {url: deque() for url in nodes.urls}
        self._request_count = 0  # including those that wait for a turn
        self._turns: OrderedDict[asyncio.Future[None], None] = OrderedDict()

    async def run(self, steps: Steps[T]) -> T:
        """Sends each request of ``steps`` in turn and returns their value."""
        try:
            request = next(steps)
            while True:
                try:
                    reply = await self.send(request)
                except HiveError as failure:
                    request = steps.throw(failure)
                else:
                    request = steps.send(reply)
        except StopIteration as end:
            value: T = end.value
            return value

    async def send(self, request: Request) -> Reply:
        """One request with all its tries. Raises :class:`HiveError`."""
        if in_process.answer is not None and (reply := in_process.answer(request)) is not None:
            return reply
        if self._preparation and (prepare := self._preparation(self._settings, request)):
            await self._prepare(prepare)
        tries = Tries(self._nodes, request, self._settings.timeout)
        if not request.is_repeatable:
            for _ in range(_ROUNDS_TO_NOTICE):
                await asyncio.sleep(0)
        while True:
            try:
                return await self.send_to(tries.url, tries.request, tries.seconds())
            except HiveError as failure:
                await asyncio.sleep(tries.pause_after(failure))

    async def _prepare(self, prepare: Callable[[], None]) -> None:
        """A time limit also covers the wait for a thread."""
        deadline = current_deadline()
        try:
            await asyncio.wait_for(asyncio.to_thread(prepare), deadline and seconds_until(deadline))
        except HiveError:  # DeadlineExceededError is a TimeoutError too
            raise
        except asyncio.TimeoutError:
            raise UnavailableError(f"no answer from {self._nodes.current} in time") from None

    async def send_to(self, url: str, request: Request, timeout: float) -> Reply:
        """One try at one node, within ``timeout`` seconds."""
        ends_at, turn, connection = time.monotonic() + timeout, None, None
        self._request_count += 1
        try:
            if self._request_count > _CONNECTIONS_MAX:
                turn = asyncio.get_running_loop().create_future()
                self._turns[turn] = None
                await asyncio.wait_for(turn, timeout)
            connection, credentials = self._take_idle(url) or await self._connect(url, seconds_until(ends_at))
            text = request_text(url, request, credentials, _PROXY_HEADERS + self._cookie_header(url + request.path))
            status, headers, body = await connection.exchange(text, seconds_until(ends_at))
        except asyncio.TimeoutError:
            if turn in self._turns:
                raise UnavailableError(
                    f"all {_CONNECTIONS_MAX} connections of this client on this event loop are in use",
                    next_step="each stream reader and each waiting call holds one, so spread them over more clients",
                ) from None
            raise UnavailableError(f"no answer from {url} within {timeout:.1f} s") from None
        except ssl.CertificateError as failure:
            raise untrusted_node(url, failure) from None
        except OSError as failure:
            if connection is None:
                raise NotReachedError(f"no connection to {url}: {failure}") from None
            raise UnavailableError(f"lost the connection to {url}: {failure}") from None
        finally:
            self._end_turn(turn)
        if "set-cookie" in headers:
            self._store_cookies(url + request.path, headers["set-cookie"])
        outcome = reply_or_error(status, headers, body)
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
        for line in lines.split("\n"):
            with suppress(CookieError):
                self._cookie_jar().update_cookies(SimpleCookie(line), URL(target, encoded=True))

    def _cookie_jar(self) -> aiohttp.CookieJar:
        """A node sets no cookies, but a load balancer may route by them."""
        if self._cookies is None:
            self._cookies = aiohttp.CookieJar()
        return self._cookies

    def _end_turn(self, turn: Optional[asyncio.Future[None]]) -> None:
        """A request has ended. Unless it was still waiting, the first one that waits takes its place."""
        self._request_count -= 1
        if turn is not None and turn in self._turns:
            del self._turns[turn]
        elif self._turns:
            following, _ = self._turns.popitem(last=False)
            if not following.done():  # a canceled request is about to pass its turn on
                following.set_result(None)

    def _take_idle(self, url: str) -> Optional[Opened]:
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

    async def events(self, url: str, path: str, opened: Callable[[Callable[[], object]], None]) -> AsyncIterator[Event]:
        """Server-sent events as they come. Raises UnavailableError at the end of the connection. ``opened`` is told
        what ends it, from any thread."""
        session = await self.session()
        limit = aiohttp.ClientTimeout(total=None, sock_connect=_CONNECT_SECONDS, sock_read=SILENCE_SECONDS)
        parser = EventParser()
        shown = _shown(self._settings.credentials.reread(), Accept="text/event-stream")
        try:
            async with session.get(URL(url + path, encoded=True), timeout=limit, **shown) as response:
                opened(functools.partial(asyncio.get_running_loop().call_soon_threadsafe, response.close))
                if response.status != 200:
                    outcome = reply_or_error(response.status, response.headers, await response.read())
                    raise (
                        outcome
                        if isinstance(outcome, HiveError)
                        else UnavailableError(f"{url} did not return an event stream")
                    )
                async for data in response.content.iter_any():
                    for event in parser.feed(data):
                        yield event
        except (aiohttp.ClientError, asyncio.TimeoutError) as failure:
            raise UnavailableError(f"lost the event stream: {failure or type(failure).__name__}") from None
        raise UnavailableError("the node closed the event stream")

    async def session(self) -> aiohttp.ClientSession:
        """The connections of event streams, opened at the first call."""
        if self._session is None:
            connector = aiohttp.TCPConnector(limit=_CONNECTIONS_MAX)
            self._session = aiohttp.ClientSession(connector=connector, cookie_jar=self._cookie_jar())
            await self._begin_life()
        return self._session

    async def _begin_life(self) -> None:
        if not self._has_begun:
            self._has_begun = True
            await self._life.__anext__()

    async def _live(self) -> AsyncGenerator[None, None]:
        try:
            yield
        finally:
            self._is_closed = True
            self._closed()
            for idle in self._idle.values():
                while idle:
                    idle.pop()[0].close()
            if self._session is not None:
                await self._session.close()


def _shown(credentials: Credentials, **headers: str) -> Dict[str, Any]:
    """Arguments of a request. aiohttp pools connections by TLS context, so a renewed certificate gets new ones."""
    arguments: Dict[str, Any] = {"headers": {**credentials.headers, **headers}}
    if credentials.tls is not None:
        arguments["ssl"] = credentials.tls
    return arguments
