"""The event bus: publish, and follow what happens, without a gap over lost connections."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import logging
import threading
from types import TracebackType
from typing import Any, AsyncIterator, Callable, Dict, Generator, Iterator, List, Optional, Sequence, Type, Union

from ..errors import HiveError, InvalidArgumentError, UnavailableError
from ..messages.event_models import AgentEvent as AgentEvent  # noqa: PLC0414
from ..messages.event_models import Event, OwnEvent, is_own_id, published
from ..messages.event_models import TaskEvent as TaskEvent  # noqa: PLC0414
from ..messages.event_models import WorkflowEvent as WorkflowEvent  # noqa: PLC0414
from ..messages.exchange import API, QueryValue, Steps, change, get, once, query_text
from ..messages.records import Awaited, Items, Record
from ..transport.retries import Nodes, pause_after
from . import Client, get_client
from .core import is_loop_running

_log = logging.getLogger("hive_orchestration")

Callback = Callable[[Event], Any]


class EventBus(Awaited):
    """What happened, in order, and what programs add to it."""

    def __init__(self, client: Optional[Client] = None) -> None:
        self._client = client

    @property
    def client(self) -> Client:
        """Its own, or the default one."""
        return self._client or get_client()

    def publish(self, event: OwnEvent) -> Record:
        """Adds an event to the log, for all subscribers. Returns once it is on disk.

        An ``event_type`` without a dot gets ``task.``, ``workflow.`` or ``agent.`` before it.
        """
        return self.client.ask(change("POST", "/events", published(event)), Record)

    async def publish_async(self, event: OwnEvent) -> Record:
        """The same as a coroutine function."""
        return await self.publish(event)

    def get_events(self, event_type: str = "", *, after: str = "", limit: int = 1000) -> Items[Event]:
        """Events that are in the log, oldest first; ``after``: the ``next_page_token`` of the list before, or the
        ``cursor`` of an event."""
        query: Dict[str, QueryValue] = {"name": _names(event_type), "after": after, "limit": limit}
        return self.client.ask(get("/events", query), _page)

    def subscribe(
        self,
        event_type: Union[str, Sequence[str]] = "",
        callback: Optional[Callback] = None,
        subscriber_name: str = "",
        *,
        after: Optional[str] = None,
        task_id: Union[str, Sequence[str]] = (),
        workflow_id: str = "",
        worker_id: str = "",
        task_type: str = "",
        event_pattern: str = "",
    ) -> Subscription:
        """Follows events that match all that is given; ``event_type`` may end with a star: ``task.*``. One without a
        dot, such as ``started``, also matches ``task.started``. ``event_pattern`` is another name for it.

        With ``callback``, a plain or an async function, it is called for each, in order: on a thread of its own, or
        as a task of the event loop that runs. Without one, read them: ``for event in bus.subscribe("task.*")``, or
        ``async for``. It begins behind ``after``, the ``cursor`` of an event (``"0"``: all that is kept), by default
        now. Inside ``async def`` "now" is when the subscription is awaited or first read.
        """
        query: Dict[str, QueryValue] = {
            "name": _names(event_type or event_pattern),
            **_subject_query(task_id=task_id, plan_id=workflow_id),
            "worker_id": worker_id,
            "task_type": task_type,
        }
        subscription = Subscription(self.client, query, after)
        if callback is not None:
            subscription.deliver(callback, subscriber_name)
        elif not is_loop_running():
            subscription.begin()
        return subscription

    async def subscribe_async(
        self,
        event_type: Union[str, Sequence[str]] = "",
        callback: Optional[Callback] = None,
        subscriber_name: str = "",
        **filters: Any,
    ) -> Subscription:
        """The same as a coroutine function. The subscription gets every event that is published after it returns."""
        subscription = await self.subscribe(event_type, **filters)
        if callback is not None:
            subscription.deliver(callback, subscriber_name)
        return subscription

    def unsubscribe(self, subscription_id: object) -> bool:
        """Closes what :meth:`subscribe` returned. False if it is no open subscription."""
        if not isinstance(subscription_id, Subscription) or subscription_id._closed.is_set():
            return False
        subscription_id.close()
        return True


def _names(patterns: Union[str, Sequence[str]]) -> List[str]:
    names = []
    for pattern in [patterns] if isinstance(patterns, str) else patterns:
        is_short = pattern and not set(pattern) & set(".*,")
        names += [pattern, *(f"{kind}.{pattern}" for kind in ("task", "workflow", "agent") if is_short)]
    return names


def _subject_query(**given: Union[str, Sequence[str]]) -> Dict[str, QueryValue]:
    """The filter for ids of hive's own, and for the subjects of published events."""
    query: Dict[str, QueryValue] = {}
    for field, value in given.items():
        ids = [one for one in ([value] if isinstance(value, str) else value) if one]
        parts = [part for one in ids for part in str(one).split(",")]
        if all(map(is_own_id, parts)):
            query[field] = ids
        elif any(map(is_own_id, parts)) or len(parts) > len(ids) or "subject" in query:
            raise InvalidArgumentError(
                "must be either ids of hive, or other subjects without commas",
                field=field,
                next_step="use one subscription for each",
            )
        else:
            query["subject"] = ids
    return query


class Subscription:
    """Events as they happen, each once and in order, over lost connections and dead nodes. Ends with :meth:`close`,
    or by an error, such as that of a cursor that is older than the log."""

    def __init__(self, client: Client, query: Dict[str, QueryValue], after: Optional[str] = None) -> None:
        self._client = client
        self._query = query
        self._cursor = after
        self._nodes = Nodes(client.settings.urls)
        self._interrupt: Callable[[], object] = lambda: None
        self._task: Optional[asyncio.Task[None]] = None  # held here, for its loop does not
        self._closed = threading.Event()

    def begin(self) -> None:
        """Settles where "now" is. Blocks."""
        if self._cursor is None:
            self._cursor = self._client.blocking.run(_last_cursor())

    def __await__(self) -> Generator[Any, None, Subscription]:
        """Settles the same for ``async def``: ``subscription = await bus.subscribe(...)``."""
        return self._begun().__await__()

    def __iter__(self) -> Iterator[Event]:
        self.begin()
        pause = 0.0
        while not self._closed.wait(pause):
            url = self._nodes.current
            try:
                stream = self._client.blocking.open_events(url, self._path())
                self._note_opened(stream.interrupt)
                for event in stream.read():
                    if self._closed.is_set():
                        return
                    pause = 0.0
                    self._cursor = event.cursor
                    if event.event_type:
                        yield event
            except UnavailableError:
                self._nodes.leave(url)
                pause = pause_after(pause)

    async def __aiter__(self) -> AsyncIterator[Event]:
        await self
        pause = 0.0
        while not self._closed.is_set():
            await asyncio.sleep(pause)
            url = self._nodes.current
            try:
                async for event in self._client.here().connections.events(url, self._path(), self._note_opened):
                    if self._closed.is_set():
                        return
                    pause = 0.0
                    self._cursor = event.cursor
                    if event.event_type:
                        yield event
            except UnavailableError:
                self._nodes.leave(url)
                pause = pause_after(pause)

    def deliver(self, callback: Callback, name: str = "") -> None:
        """Calls ``callback`` for each event from now on; returns at once. What it raises is logged, and the next event
        comes all the same."""
        if is_loop_running():
            self._task = asyncio.get_running_loop().create_task(self._deliver_async(callback))
            return
        self.begin()

        def follow() -> None:
            if inspect.iscoroutinefunction(callback):
                asyncio.run(self._deliver_async(callback))
                return
            with _telling_why_it_ended():
                for event in self:
                    _call(callback, event)

        threading.Thread(target=follow, name=name or "hive-events", daemon=True).start()

    def close(self) -> None:
        """Ends it, from any thread; an iteration in another thread or coroutine ends too. Returns at once. A callback
        that runs goes on to its end."""
        self._closed.set()
        with contextlib.suppress(RuntimeError):  # the event loop that read has ended
            self._interrupt()

    def __enter__(self) -> Subscription:
        return self

    def __exit__(
        self, kind: Optional[Type[BaseException]], failure: Optional[BaseException], where: Optional[TracebackType]
    ) -> None:
        self.close()

    async def _begun(self) -> Subscription:
        if self._cursor is None:
            self._cursor = await self._client.here().run(_last_cursor())
        return self

    def _note_opened(self, interrupt: Callable[[], object]) -> None:
        self._interrupt = interrupt
        if self._closed.is_set():  # before there was anything to interrupt
            interrupt()

    async def _deliver_async(self, callback: Callback) -> None:
        with _telling_why_it_ended():
            async for event in self:
                called = _call(callback, event)
                if inspect.isawaitable(called):
                    try:
                        await called
                    except Exception:
                        _log.exception("a subscriber failed while handling %s", event.event_type)

    def _path(self) -> str:
        return f"{API}/events" + query_text({**self._query, "after": self._cursor or ""})


@contextlib.contextmanager
def _telling_why_it_ended() -> Iterator[None]:
    """There is nobody who could catch it."""
    try:
        yield
    except HiveError as failure:
        _log.error("a subscription has ended: %s", failure)


def _call(callback: Callback, event: Event) -> Any:
    try:
        return callback(event)
    except Exception:
        _log.exception("a subscriber failed while handling %s", event.event_type)


def _last_cursor() -> Steps[str]:
    answer = yield from once(get("/events", {"limit": 1}))
    return str(answer["last_cursor"])


def _page(answer: Any) -> Items[Event]:
    return Items(map(Event.of, answer["events"]), answer.get("cursor", ""))


def get_async_event_bus() -> EventBus:
    """The event bus of the default client."""
    return _default_bus


get_event_bus = get_async_event_bus
"""Another name for :func:`get_async_event_bus`: one bus serves blocking and asynchronous programs."""

_default_bus = EventBus()
