"""Carries requests without blocking."""

from __future__ import annotations

import asyncio
import base64
import functools
import ssl
import time
from collections import OrderedDict, defaultdict, deque
from typing import TYPE_CHECKING, AsyncGenerator, AsyncIterator, Callable, Dict, Optional, TypeVar
from urllib.parse import unquote_to_bytes, urlsplit

from ..base.time_limit import current_deadline, seconds_until
from ..errors import HiveError, UnavailableError
from ..messages.event_models import Event
from ..messages.exchange import Reply, Request, Steps, reply_or_error
from .calls import Preparation
from . import in_process
from .credentials import Credentials
from .event_stream import SILENCE_SECONDS, EventParser
from .http_messages import Headers, request_text
from .loop_connection import LoopConnection, connect
from .retries import Nodes, NotReachedError, Tries, untrusted_node
from .settings import Settings

if TYPE_CHECKING:
    from .cookies import Cookies

T = TypeVar("T")
Opened = tuple[LoopConnection, Credentials]

_CONNECTIONS_MAX = 256
_CONNECT_SECONDS = 10.0
_ROUNDS_TO_NOTICE = 3
"""After so many rounds a loop that was held up knows which connections have ended: it reads the end, closes, and
tells. What must not be sent twice should not go out on one of those."""


class _Lane:
    """The requests that share ``_CONNECTIONS_MAX`` connections."""

    def __init__(self) -> None:
        self._request_count = 0  # including those that wait for a turn
        self.turns: OrderedDict[asyncio.Future[None], None] = OrderedDict()

    def enter(self) -> Optional[asyncio.Future[None]]:
        """The turn that a new request must await, if the lane is full. Pass the result to :meth:`leave`."""
        self._request_count += 1
        if self._request_count <= _CONNECTIONS_MAX:
            return None
        turn = asyncio.get_running_loop().create_future()
        self.turns[turn] = None
        return turn

    def leave(self, turn: Optional[asyncio.Future[None]]) -> None:
        """A request has ended. Unless it was still waiting, the first one that waits takes its place."""
        self._request_count -= 1
        if turn is not None and turn in self.turns:
            del self.turns[turn]
        elif self.turns:
            following, _ = self.turns.popitem(last=False)
            if not following.done():  # a canceled request is about to pass its turn on
                following.set_result(None)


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
        self._idle: dict[str, deque[Opened]] = {url: deque() for url in nodes.urls}
        self._cookies: Cookies | None = None
        self._life = self._live()
        self._has_begun = self._is_closed = False
        self._lanes: Dict[str, _Lane] = defaultdict(_Lane)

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
        ends_at = time.monotonic() + timeout
        # Long polls must not hold up short requests. Nor must readers (GET) hold up messages and results (POST).
        lane = self._lanes[request.method if request.wait else ""]
        turn = lane.enter()
        try:
            if turn is not None:
                await asyncio.wait_for(turn, timeout)
            return await self._exchange(url, request, ends_at)
        except HiveError:  # DeadlineExceededError is a TimeoutError too
            raise
        except asyncio.TimeoutError:
            if turn in lane.turns:
                raise UnavailableError(
                    f"all {_CONNECTIONS_MAX} connections of this client for such calls are in use",
                    next_step="each call holds one until its answer comes, so spread the calls over more clients",
                ) from None
            raise UnavailableError(f"no answer from {url} within {timeout:.1f} s") from None
        finally:
            lane.leave(turn)

    async def _exchange(self, url: str, request: Request, ends_at: float) -> Reply:
        """Raises HiveError, or ``asyncio.TimeoutError`` at ``ends_at``."""
        connection = None
        try:
            connection, credentials = self._take_idle(url) or await self._connect(url, seconds_until(ends_at))
            text = self._request_text(url, request, credentials, "*/*")
            status, headers, body = await connection.exchange(text, seconds_until(ends_at))
        except TimeoutError:  # it is an OSError too
            raise
        except ssl.CertificateError as failure:
            raise untrusted_node(url, failure) from None
        except OSError as failure:
            if connection is None:
                raise NotReachedError(f"no connection to {url}: {failure}") from None
            raise UnavailableError(f"lost the connection to {url}: {failure}") from None
        self._store_cookies(url, request, headers)
        outcome = reply_or_error(url, status, headers, body)
        is_misrouted = isinstance(outcome, HiveError) and outcome.is_from_proxy
        if is_misrouted or self._is_closed:  # a balancer may lead a new connection to a node
            connection.close()
        else:
            self._idle[url].append((connection, credentials))
        return self._settings.credentials.accept(outcome, credentials, request.path)

    async def events(self, url: str, path: str, opened: Callable[[Callable[[], object]], None]) -> AsyncIterator[Event]:
        """Server-sent events as they come. Raises UnavailableError at the end of the connection. ``opened`` is told
        what ends it, from any thread."""
        request, parser, connection = Request("GET", path), EventParser(), None
        try:
            credentials = self._settings.credentials.reread()
            connection = await connect(url, credentials.tls, _CONNECT_SECONDS)
            opened(functools.partial(asyncio.get_running_loop().call_soon_threadsafe, connection.close))
            text = self._request_text(url, request, credentials, "text/event-stream")
            response, receive = connection.begin_stream(text, SILENCE_SECONDS)
            while not response.status or (response.status != 200 and not response.is_complete):
                await receive()
            self._store_cookies(url, request, response.headers)
            if response.status != 200:
                refusal = reply_or_error(url, *response.whole())
                if isinstance(refusal, HiveError):
                    raise refusal
                raise UnavailableError(f"{url} did not return an event stream")
            while True:
                for event in parser.feed(response.take_body()):
                    yield event
                if response.is_complete:
                    raise UnavailableError("the node closed the event stream")
                await receive()
        except HiveError:  # some of these are OSErrors too
            raise
        except ssl.CertificateError as failure:
            raise untrusted_node(url, failure) from None
        except OSError as failure:
            raise UnavailableError(f"lost the event stream: {str(failure) or type(failure).__name__}") from None
        finally:
            if connection is not None:
                connection.close()

    def _request_text(self, url: str, request: Request, credentials: Credentials, accepted: str) -> bytes:
        # Without the first two headers, a proxy may refuse the request, or compress the response.
        headers = f"accept: {accepted}\r\naccept-encoding: identity\r\n"
        if "@" in url and not credentials.token:
            headers += _login_header(url)
        if self._cookies is not None:
            headers += self._cookies.header_line(url + request.path)
        return request_text(url, request, credentials, headers)

    def _store_cookies(self, url: str, request: Request, headers: Headers) -> None:
        if "set-cookie" in headers:
            from .cookies import Cookies  # slow to import, and few programs need it

            self._cookies = self._cookies or Cookies()
            self._cookies.store(url + request.path, headers["set-cookie"])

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

    async def _begin_life(self) -> None:
        if not self._has_begun:
            self._has_begun = True
            await self._life.__anext__()

    async def _live(self) -> AsyncGenerator[None, None]:
        try:
            yield
        finally:
            self._closed()
            self._is_closed = True
            for idle in self._idle.values():
                while idle:
                    idle.pop()[0].close()


def _login_header(url: str) -> str:
    """The header line for the user and the password in a URL, which a proxy may ask for."""
    parts = urlsplit(url)
    if parts.username is None:
        return ""
    login = unquote_to_bytes(f"{parts.username}:{parts.password or ''}")
    return f"Authorization: Basic {base64.b64encode(login).decode()}\r\n"
