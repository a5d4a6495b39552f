"""``ctx.all`` and ``ctx.first``."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from ..messages.entries import CANCELED
from . import values
from .outcomes import Suspended
from .pending import Pending
from .waits import CancelReached, Group, Single

if TYPE_CHECKING:
    _Future = asyncio.Future[Any]
else:
    _Future = asyncio.Future


def all_values(return_exceptions: bool, group: Group) -> list[Any]:
    """The outcome of ``ctx.all`` over handles."""
    results: list[Any] = []
    failures: list[Exception] = []
    for member in group.members:  # a cancel passes, and goes before any failure
        try:
            results.append(member.value())
        except Exception as failure:
            results.append(failure)
            failures.append(failure)
    if failures and not return_exceptions:
        values.note_earliest(failures)
        raise failures[0]
    return results


def winner_of(handles: Sequence[Any], group: Group) -> Any:
    """The outcome of ``ctx.first`` over handles."""
    winner = group.winner
    if isinstance(winner, Single) and winner.entry is not None and winner.entry.outcome == CANCELED:
        raise CancelReached
    handle = next(handle for handle in handles if handle.wait is winner)
    if isinstance(handle, Pending):
        handle.resolve()
    return handle


def gathered(futures: Sequence[asyncio.Future[Any]], return_exceptions: bool) -> asyncio.Future[list[Any]]:
    """``ctx.all`` over coroutines of the function's own."""

    async def gather() -> list[Any]:
        results: list[Any] = await asyncio.gather(*futures, return_exceptions=True)
        failed = [one for one, future in zip(results, futures) if future.cancelled() or future.exception() is not None]
        urgent = [one for one, future in zip(results, futures) if _unwinds(future)]
        if urgent or (failed and not return_exceptions):
            raise (urgent or failed)[0]
        return results

    return asyncio.ensure_future(gather())


class Race(_Future):
    """``ctx.first`` over coroutines of the function's own. Results come one at a time, so a replay has the same
    winner."""

    def __init__(self, futures: Sequence[asyncio.Future[Any]], *, is_structured: bool) -> None:
        super().__init__(loop=futures[0].get_loop())
        self._children = futures  # as asyncio's gather names them
        self._is_structured = is_structured
        self._is_canceling = False
        for future in futures:
            future.add_done_callback(self._settle)
        self.add_done_callback(self._release)

    def cancel(self, msg: Any = None) -> bool:
        """In a structured function, cancels all members, and ends when they have."""
        if not self._is_structured or self.done():
            return super().cancel(msg)
        self._is_canceling = True
        for future in self._children:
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
        elif all(future.done() for future in self._children):
            super().cancel()

    def _release(self, _: object) -> None:
        for future in self._children:
            future.remove_done_callback(self._settle)


def _unwinds(ended: asyncio.Future[Any]) -> bool:
    """Whether it has ended by a suspension or a cancel. The cancel of a single handle does not count."""
    if ended.cancelled():
        return not (isinstance(ended, Pending) and ended.is_withdrawn)
    return isinstance(ended.exception(), (Suspended, asyncio.CancelledError))
