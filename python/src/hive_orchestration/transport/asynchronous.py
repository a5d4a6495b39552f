"""Carries requests over aiohttp, without blocking."""

from __future__ import annotations

import asyncio
import functools
import time
from collections import OrderedDict, defaultdict
from typing import Any, AsyncGenerator, AsyncIterator, Callable, Dict, Optional, TypeVar

import aiohttp
from yarl import URL

from ..base.time_limit import current_deadline, seconds_until
from ..errors import HiveError, UnavailableError
from ..messages.event_models import Event
from ..messages.exchange import CALL_ID_HEADER, Reply, Request, Steps, reply_or_error
from .calls import Preparation
from . import in_process
from .credentials import Credentials
from .event_stream import SILENCE_SECONDS, EventParser
from .retries import Nodes, NotReachedError, Tries, untrusted_node
from .settings import Settings

T = TypeVar("T")

_CONNECTIONS_MAX = 256
_CACHED_URLS_MAX = 16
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
        self._session: Optional[aiohttp.ClientSession] = None
        self._life = self._live()
        self._has_begun = self._is_misrouted = False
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
        timeout = seconds_until(ends_at)
        asking = self._ask_aiohttp(url, request, timeout)
        # aiohttp rounds long timeouts up to a whole second.
        return await (asking if current_deadline() is None else asyncio.wait_for(asking, timeout))

    async def _ask_aiohttp(self, url: str, request: Request, timeout: float) -> Reply:
        session = self._session or await self.session()
        target = _parsed_url(url + request.path)
        limit = aiohttp.ClientTimeout(total=timeout)
        credentials = self._settings.credentials.current()
        shown = _shown(credentials, **({CALL_ID_HEADER: request.call_id} if request.call_id else {}))
        if self._is_misrouted:  # a balancer may lead a new connection to a node
            shown["headers"]["Connection"] = "close"
        try:
            async with session.request(
                request.method, target, data=request.body, timeout=limit, allow_redirects=False, **shown
            ) as response:
                outcome = reply_or_error(url, response.status, response.headers, await response.read())
        except aiohttp.ClientConnectorCertificateError as failure:
            raise untrusted_node(url, failure.certificate_error) from None
        except aiohttp.ClientConnectorError as failure:
            raise NotReachedError(f"no connection to {url}: {failure}") from None
        except aiohttp.ClientError as failure:
            raise UnavailableError(f"lost the connection to {url}: {failure or type(failure).__name__}") from None
        self._is_misrouted = isinstance(outcome, HiveError) and outcome.is_from_proxy
        return self._settings.credentials.accept(outcome, credentials, request.path)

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
                    outcome = reply_or_error(url, response.status, response.headers, await response.read())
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
        """aiohttp's connections, opened at the first call. The lanes limit their number."""
        if self._session is None:
            self._session = aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0))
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
            self._closed()
            await self._close()

    async def _close(self) -> None:
        if self._session is not None:
            await self._session.close()


@functools.lru_cache(maxsize=_CACHED_URLS_MAX)
def _parsed_url(text: str) -> URL:
    """A URL remembers the parts that aiohttp has asked for."""
    return URL(text, encoded=True)


def _shown(credentials: Credentials, **headers: str) -> Dict[str, Any]:
    """Arguments of a request. aiohttp pools connections by TLS context, so a renewed certificate gets new ones."""
    arguments: Dict[str, Any] = {"headers": {**credentials.headers, **headers}}
    if credentials.tls is not None:
        arguments["ssl"] = credentials.tls
    return arguments
