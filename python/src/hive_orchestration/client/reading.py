"""Reads published state and streams. Each read names its place, so it can be repeated at any node."""

import json
from collections import deque
from collections.abc import Callable, Mapping
from typing import Any, cast

from ..base.time_limit import time_limit
from ..errors import DeadlineExceededError, InvalidArgumentError, NotFoundError
from ..messages.durations import Duration, seconds_of
from ..messages.entries import check_name
from ..messages.exchange import Steps
from ..messages.states import FINAL_STATES
from ..messages.streams import NO_TASK_REVISION, PublishedState, StreamItem, published_state_of, stream_item_of
from .core import ClientCore
from .submit_timeout import or_default
from .targets import Target, checked_wait, decoder
from .waiting import Deadline


class Selection:
    """The part of the published state that a caller wants: one name's value, or a dict of all."""

    def __init__(self, name: str | None, default: Any, result_type: Any) -> None:
        if name is not None:
            check_name(name)
        self.name = name or ""
        self._default = default
        self._decode = decoder(result_type, name or "published")

    def value_in(self, state: PublishedState) -> Any:
        """The rebuilt value, or the default."""
        if not self.name:
            return self._decode(state.values)
        return self._decode(state.values[self.name]) if self.name in state.values else self._default


def read_published(client: ClientCore, target: Target, selection: Selection) -> Any:
    """The current value, or an awaitable of it where an event loop runs."""

    def read() -> Steps[Any]:
        state = yield from _state(target, selection.name)
        with client._with_files():
            return selection.value_in(state)

    return client._run_limited(time_limit(or_default(None)), read())


def read_published_state(client: ClientCore, target: Target, after: str, timeout: Duration | None) -> PublishedState:
    """The current state, or with ``after`` the next one. Returns an awaitable where an event loop runs."""
    seconds = seconds_of(checked_wait(timeout))
    if not isinstance(after, str):
        raise InvalidArgumentError(f"must be an earlier state's revision, got {after!r:.200}", field="after")
    if not after:
        limit = time_limit(or_default(seconds or None))
        return cast(PublishedState, client._run_limited(limit, _state(target, "")))

    def wait() -> Steps[PublishedState]:
        deadline = Deadline(seconds)
        while True:
            state = yield from _state(target, "", after, deadline)
            if state.revision != after or _is_last(target, state):
                return state
            _check(deadline, f"{target} has published no change", seconds)

    return client.run(wait())


def _state(target: Target, name: str, after: str = "", deadline: Deadline | None = None) -> Steps[PublishedState]:
    query = {"name": name, "after": "" if after == NO_TASK_REVISION else after}  # without one, a wait is for a task
    try:
        return published_state_of((yield from target.read("published", query, deadline)))
    except NotFoundError:
        if target.task_id:
            raise
        return published_state_of({})  # no task has held the key yet


def _is_last(target: Target, state: PublishedState) -> bool:
    """A key can always get another holder."""
    return bool(target.task_id) and state.state in FINAL_STATES


def _check(deadline: Deadline, what: str, seconds: float | None) -> None:
    if not deadline.seconds_left():
        raise DeadlineExceededError(f"{what} within {seconds:g} s", next_step="explain_task says what a task is doing")


class _Feed[T]:
    """An iterator for ``for`` and ``async for``. After an error, the next call continues at the same place."""

    _silence = ""

    def __init__(self, client: ClientCore, target: Target, timeout: Duration | None) -> None:
        self._client = client
        self._target = target
        self._timeout = seconds_of(checked_wait(timeout))
        self._ready: deque[Any] = deque()
        self._is_ended = False

    def __iter__(self) -> _Feed[T]:
        return self

    def __next__(self) -> T:
        if not self._ready:
            self._client.blocking.run(self._fill())
        if not self._ready:
            raise StopIteration
        with self._client._with_files():
            return self._take()

    def __aiter__(self) -> _Feed[T]:
        return self

    async def __anext__(self) -> T:
        if not self._ready:
            await self._client.here().run(self._fill())
        if not self._ready:
            raise StopAsyncIteration
        with self._client._with_files():
            return self._take()

    def _fill(self) -> Steps[None]:
        deadline = Deadline(self._timeout)
        while not self._is_ended:
            yield from self._fetch(deadline)
            if self._ready or self._is_ended:
                return
            _check(deadline, f"{self._target} {self._silence}", self._timeout)

    def _fetch(self, deadline: Deadline) -> Steps[None]:
        """Asks the node once, and updates ``_ready`` and ``_is_ended``."""
        raise NotImplementedError

    def _take(self) -> T:
        raise NotImplementedError


class Watch(_Feed[Any]):
    """Yields a published value, and then its changes. A slow reader gets only the latest one."""

    _silence = "has published no change"

    def __init__(self, client: ClientCore, target: Target, selection: Selection, timeout: Duration | None) -> None:
        super().__init__(client, target, timeout)
        self._selection = selection
        self._revision = ""
        self._seen = ""

    def _fetch(self, deadline: Deadline) -> Steps[None]:
        name = self._selection.name
        state = yield from _state(self._target, name, self._revision, deadline if self._revision else None)
        self._revision, self._is_ended = state.revision, _is_last(self._target, state)
        text = json.dumps(state.values.get(name) if name else state.values)  # the revision covers the other names too
        if text != self._seen:
            self._seen = text
            self._ready.append(state)

    def _take(self) -> Any:
        return self._selection.value_in(self._ready.popleft())


class Stream(_Feed[StreamItem]):
    """Yields the items of a stream until its task has ended."""

    _silence = "has emitted nothing"

    def __init__(
        self, client: ClientCore, target: Target, after: str | int, timeout: Duration | None, result_type: Any
    ) -> None:
        super().__init__(client, target, timeout)
        if not isinstance(after, str) and after != 0:
            raise InvalidArgumentError(f"must be 0 or an item's id, got {after!r:.200}", field="after")
        self.after = str(after or 0)
        """The place behind the last item that was yielded. Pass it to ``stream`` to continue there."""
        self._after_page = self.after
        self._decode: Callable[[Any], Any] = decoder(result_type, "value")

    def _fetch(self, deadline: Deadline) -> Steps[None]:
        page = yield from self._target.read("stream", {"after": self.after}, deadline)
        self._ready.extend(page.get("items", ()))
        self._after_page, self._is_ended = page.get("next_after") or self.after, page.get("is_ended", False)
        if not self._ready:
            self.after = self._after_page

    def _take(self) -> StreamItem:
        fields: Mapping[str, Any] = self._ready[0]
        try:
            item = stream_item_of(fields, self._decode(fields.get("value")) if fields["kind"] == "value" else None)
        except InvalidArgumentError as misfit:
            misfit._reword(next_step=f"to skip this item, read the stream with after={fields['id']!r}")
            raise
        self._ready.popleft()
        self.after = item.id if self._ready else self._after_page
        return item
