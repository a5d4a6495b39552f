"""What the machine does not know of ``ctx.all`` and ``ctx.first``: the function's own coroutines, and siblings."""

import asyncio
import contextvars
import weakref
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from ...base.awaiters import Join, children_of
from ...base.interpreter import allow_dropping, waited_by, waiter_of
from ...messages.entries import ASK, FAILED, TIMED_OUT, TIMEOUT
from ..drivers.places import scope_here
from ..drivers.replayer import Replayer
from ..drivers.shields import shields_here
from ..event_loop.pending import Pending, has_ended
from ..machine.calls import Call, Group
from ..outcomes import Suspended
from .handles import Handle

_enclosing: contextvars.ContextVar[tuple[list[Call], ...]] = contextvars.ContextVar("hive_siblings", default=())
"""In the coroutines of ``ctx.all``: the calls of each such member around the running code."""
required_signals: weakref.WeakSet[Call] = weakref.WeakSet()
"""The waits for signals that raise at their timeout."""


class Siblings:
    """The members of a ``ctx.all`` that raises their earliest failure. The replayer refers to it only weakly."""

    def __init__(self, replayer: Replayer, members: Sequence[Any], *, starts_tasks: bool) -> None:
        """With ``starts_tasks``, coroutines become futures."""
        self.members: list[Any] = []
        self._calls: list[list[Call]] = []  # of each member's coroutine, and of the tasks that it starts
        for member in members:
            self._calls.append([])
            token = _enclosing.set((*_enclosing.get(), self._calls[-1]))
            try:
                self.members.append(future_of(member) if starts_tasks else member)
            finally:
                _enclosing.reset(token)
        with replayer.lock:
            replayer.groups.add(self)

    def has_failed(self) -> bool:
        """Whether a member has failed for good."""
        return any(_has_failed(one.wait if isinstance(one, Handle) else one) for one in self.members)

    def doomed(self) -> list[Call]:
        """The calls for which the group only waits to raise another's error. Cleanup in a shield does not count."""
        if not self.has_failed():
            return []
        made = [
            call
            for one, calls in zip(self.members, self._calls, strict=False)
            if calls and not has_ended(one)
            for call in calls
        ]
        return [call for call in (*made, *_awaited_calls(self.members)) if not call.is_cleanup]


def note_call(call: Call, replayer: Replayer) -> None:
    """Adds a new call to the members around the calling code, and notes whether it is cleanup."""
    for calls in _enclosing.get():
        calls.append(call)
    if call.shield:
        scope = scope_here(replayer.context)
        entity_shields = 1 if scope is not None and scope.message else 0  # every handler runs in one
        call.is_cleanup = len(shields_here(replayer.machine)) > entity_shields


def _has_failed(member: object) -> bool:
    if isinstance(member, Group):
        return isinstance(member.siblings, Siblings) and member.siblings.has_failed()
    if isinstance(member, Call) and (entry := member.entry) is not None:
        if entry.key.kind == TIMEOUT:
            return member in required_signals and not member.is_withdrawn
        return entry.outcome == FAILED or (entry.key.kind == ASK and entry.outcome == TIMED_OUT)
    if not isinstance(member, asyncio.Future) or not has_ended(member) or member.cancelled():
        return False
    return isinstance(asyncio.Future.exception(member), Exception)


def _awaited_calls(members: Iterable[Any]) -> Iterator[Call]:
    """The calls that the members await now, also through tasks and joins that were made before the group."""
    left, seen = list(members), set()
    while left:
        part = left.pop()
        if isinstance(part, Handle):
            left.append(part.wait)
        elif isinstance(part, Call):
            yield part
        elif isinstance(part, Group) and not part.number:
            left += part.members
        elif isinstance(part, asyncio.Future) and not (has_ended(part) or part in seen):
            seen.add(part)
            left += (waiter_of(part), *waited_by(part)) if isinstance(part, asyncio.Task) else children_of(part)


def future_of(member: Any) -> asyncio.Future[Any]:
    """The future for a member of a group. A coroutine gets a task, which may be dropped unfinished without a warning,
    because the function has not asked for it."""
    if isinstance(member, Pending):
        return member
    future: asyncio.Future[Any] = asyncio.ensure_future(member)
    if future is not member:
        allow_dropping(future)
    return future


def gathered(
    futures: Sequence[asyncio.Future[Any]], return_exceptions: bool, siblings: Siblings | None
) -> asyncio.Future[list[Any]]:
    """``ctx.all`` over coroutines of the function's own. It raises the earliest failure. Results come one at a
    time, so a replay has the same order."""

    async def gather() -> list[Any]:
        ended: list[asyncio.Future[Any]] = []
        for future in futures if siblings else ():
            future.add_done_callback(ended.append)
        results: list[Any] = await asyncio.gather(*futures, return_exceptions=True)
        result_of = dict(zip(futures, results, strict=False))
        failed = [result_of[one] for one in ended or futures if one.cancelled() or one.exception() is not None]
        urgent = [one for one, future in zip(results, futures, strict=False) if _unwinds(future)]
        if urgent or (failed and not return_exceptions):
            raise (urgent or failed)[0]
        return results

    return future_of(gather())


class Race(Join, asyncio.Future[Any]):
    """``ctx.first`` over coroutines of the function's own. Results come one at a time, so a replay has the same
    winner."""

    def __init__(self, futures: Sequence[asyncio.Future[Any]]) -> None:
        super().__init__(loop=futures[0].get_loop())
        self.children = futures
        self._is_canceling = False
        for future in futures:
            future.add_done_callback(self._settle)
        self.add_done_callback(self._release)

    def cancel(self, msg: Any = None) -> bool:
        """Cancels all members, and ends when they have."""
        if self.done():
            return super().cancel(msg)
        self._is_canceling = True
        for future in self.children:
            future.cancel(msg)
        return False

    def _settle(self, ended: asyncio.Future[Any]) -> None:
        if self.done():
            return
        failure = asyncio.CancelledError() if ended.cancelled() else ended.exception()
        if isinstance(failure, Suspended) or (failure is not None and _unwinds(ended) and not self._is_canceling):
            self.set_exception(failure)
        elif not self._is_canceling:
            self.set_result(ended)
        elif all(future.done() for future in self.children):
            super().cancel()

    def _release(self, _: object) -> None:
        for future in self.children:
            future.remove_done_callback(self._settle)


def _unwinds(ended: asyncio.Future[Any]) -> bool:
    """Whether the future has ended by a suspension or a cancel. The cancel of a single handle does not count."""
    if ended.cancelled():
        return not (isinstance(ended, Pending) and ended.is_withdrawn)
    return isinstance(ended.exception(), (Suspended, asyncio.CancelledError))
