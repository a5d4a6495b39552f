"""What the machine does not know of ``ctx.all`` and ``ctx.first``: the function's own coroutines, and siblings."""

from __future__ import annotations

import asyncio
import contextvars
import weakref
from collections.abc import Sequence
from typing import Any

from ...base.awaiters import Join
from ...base.interpreter import allow_dropping
from ...messages.entries import ASK, FAILED, TIMED_OUT, TIMEOUT
from ..event_loop.pending import Pending, SlowToCancel, has_ended
from ..machine.calls import Call
from ..outcomes import Suspended
from .handles import Handle

_enclosing: contextvars.ContextVar[tuple[Sequence[object], ...]] = contextvars.ContextVar("hive_siblings", default=())
"""In the coroutines of ``ctx.all``: the members of each such group around the running code."""
required_signals: weakref.WeakSet[Call] = weakref.WeakSet()
"""The waits for signals that raise at their timeout."""


def as_siblings(members: Sequence[Any], *, starts_tasks: bool) -> list[Any]:
    """Notes that the failure of one of these members fails their ``ctx.all``, and returns them. With ``starts_tasks``,
    coroutines become futures."""
    siblings: list[Any] = []
    token = _enclosing.set((*_enclosing.get(), siblings))
    try:
        siblings += map(future_of, members) if starts_tasks else members
    finally:
        _enclosing.reset(token)
    for member in siblings:
        for call in member.wait.calls() if isinstance(member, Handle) else ():
            call.add_siblings(siblings)
    return siblings


def has_failed_sibling(call: Call, variables: contextvars.Context) -> bool:
    """Whether a ``ctx.all`` only waits for this call to raise another's error. ``variables``: those of the caller."""
    return any(_has_failed(one) for members in (*call.siblings, *variables.get(_enclosing, ())) for one in members)


def _has_failed(member: object) -> bool:
    if isinstance(member, Handle) and isinstance(call := member.wait, Call):
        if (entry := call.entry) is None:
            return False
        if entry.key.kind == TIMEOUT:
            return call in required_signals and not call.is_withdrawn
        return entry.outcome == FAILED or (entry.key.kind == ASK and entry.outcome == TIMED_OUT)
    if not isinstance(member, asyncio.Future) or not has_ended(member) or member.cancelled():
        return False
    return isinstance(asyncio.Future.exception(member), Exception)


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
    futures: Sequence[asyncio.Future[Any]], return_exceptions: bool, *, by_time: bool
) -> asyncio.Future[list[Any]]:
    """``ctx.all`` over coroutines of the function's own. It raises the first failure in the list, or ``by_time`` the
    earliest. Results come one at a time, so a replay has the same order."""

    async def gather() -> list[Any]:
        ended: list[asyncio.Future[Any]] = []
        for future in futures if by_time else ():
            future.add_done_callback(ended.append)
        results: list[Any] = await asyncio.gather(*futures, return_exceptions=True)
        result_of = dict(zip(futures, results))
        failed = [result_of[one] for one in ended or futures if one.cancelled() or one.exception() is not None]
        urgent = [one for one, future in zip(results, futures) if _unwinds(future)]
        if urgent or (failed and not return_exceptions):
            raise (urgent or failed)[0]
        return results

    return future_of(gather())


class Race(Join, SlowToCancel):
    """``ctx.first`` over coroutines of the function's own. Results come one at a time, so a replay has the same
    winner."""

    def __init__(self, futures: Sequence[asyncio.Future[Any]], *, cancels_members: bool) -> None:
        super().__init__(loop=futures[0].get_loop())
        self.children = futures
        self._cancels_members = cancels_members
        self._is_canceling = False
        for future in futures:
            future.add_done_callback(self._settle)
        self.add_done_callback(self._release)

    def cancel(self, msg: Any = None) -> bool:
        """In a structured function, cancels all members, and ends when they have."""
        if not self._cancels_members or self.done():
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
