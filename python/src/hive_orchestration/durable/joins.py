"""Keeps a suspension from reaching a function as a value.

``asyncio.wait``, ``gather`` with ``return_exceptions``, and a task's ``exception()`` hand over errors without raising
them. They raise a suspension instead, but only when they would have returned, so that their members can clean up.
Code that is already being unwound is exempt, because its cleanup must not be cut short.

The event loop cannot do this. It hears nothing when a task reads or awaits a future that is already done, and does not
see whether a task is in its cleanup. A task factory chooses the class of its tasks. So this module replaces methods of
single futures, and only once the attempt has ended.
"""

from __future__ import annotations

import asyncio
import functools
import sys
from collections.abc import Generator, Iterable
from typing import Any, Callable

from ..base.awaiters import awaiters_of, children_of, woken_by
from ..base.compatibility import passes_errors_on
from ..base.interpreter import calling_module, override, unhandled_error_of, waiter_of
from .outcomes import Suspended
from .pending import Pending
from .places import branch_here, has_read_suspension

_READ_BY_CALLBACK = (
    "a done callback has got a suspension from exception(), and may take it for a failure; handle errors inside the"
    " task instead"
)


class Joins:
    """For one attempt on one event loop. Make it there, before its ending is first raised."""

    def __init__(self, tasks: Iterable[asyncio.Task[Any]], warn: Callable[[str], None]) -> None:
        self._warn = warn
        self._first_waiters: dict[object, Any] = {task: waiter_of(task) for task in tasks}
        self._unwound: set[object] = set()
        self._members: dict[asyncio.Future[Any], list[asyncio.Future[Any]]] = {}
        self._followed: set[asyncio.Future[Any]] = set()

    def exempt_caller(self) -> None:
        """The calling task is being unwound."""
        self._unwound.add(branch_here())

    def follow(self, future: asyncio.Future[Any], awaiter: object = None) -> None:
        """``future`` may end with the suspension. Covers its later joins, and the present ones unless their
        ``awaiter`` is exempt."""
        if future in self._followed:
            return
        self._followed.add(future)
        override(
            future,
            add_done_callback=functools.partial(self._add_done_callback, future),
            exception=functools.partial(self._exception, future),
        )
        if not isinstance(future, Pending):
            override(future, done=functools.partial(self._done, future))
        if not self._is_unwound(awaiter):
            self._cover(awaiters_of(future), future)

    def follow_call(self, pending: Pending) -> None:
        """Call just before it gets the suspension. Until then, its own ``done()`` must see who calls it."""
        self.follow(pending, pending.listener)
        override(pending, done=functools.partial(self._done, pending))

    def follow_new(self, task: asyncio.Task[Any]) -> None:
        """Call where a task is created. One that cleanup starts is cleanup too."""
        if self._is_caller_exempt():
            self._unwound.add(task)
        self.follow(task)

    def _is_unwound(self, task: object) -> bool:
        waiter = self._first_waiters.get(task)
        return task in self._unwound or (waiter is not None and self._suspension_of([waiter]) is not None)

    def _is_caller_exempt(self) -> bool:
        """A task group passes a suspension on as a cancel, or in a group. A callback has nothing to unwind."""
        task, handled = branch_here(), sys.exc_info()[1]
        is_cleanup = handled is not None and not isinstance(handled, Exception)
        return is_cleanup or not isinstance(task, asyncio.Task) or self._is_unwound(task)

    def _suspension_of(self, futures: Iterable[asyncio.Future[Any]]) -> BaseException | None:
        """Leaves other errors unretrieved."""
        ended = (one for one in futures if _is_done(one) and not one.cancelled())
        errors = (unhandled_error_of(one) or type(one).exception(one) for one in ended)
        return next((error for error in errors if isinstance(error, Suspended)), None)

    def _raise_suspension_of(self, futures: Iterable[asyncio.Future[Any]]) -> None:
        if (suspension := self._suspension_of(futures)) is not None and not self._is_caller_exempt():
            self.exempt_caller()
            raise suspension

    def _cover(self, awaiters: Iterable[asyncio.Future[Any]], member: asyncio.Future[Any]) -> None:
        for join in awaiters:
            if isinstance(join, asyncio.Task):
                continue
            if join not in self._members:
                self._members[join] = []
                if children_of(join) and not _has_awaiter(join):
                    self._check_when_awaited(join)
                else:
                    override(join, set_result=functools.partial(self._set_result, join))
                    self.follow(join)
            self._members[join].append(member)

    def _check_when_awaited(self, join: asyncio.Future[Any]) -> None:
        """Nobody awaits this ``gather`` yet, and it may be cleanup that does."""

        def wait(_: object) -> Generator[Any, None, Any]:
            results = yield from asyncio.Future.__await__(join)
            self._raise_suspension_of(self._members[join])
            return results

        join.__class__ = type(type(join).__name__, (type(join),), {"__await__": wait})

    # ---- the replaced methods

    def _add_done_callback(self, future: asyncio.Future[Any], callback: Any, /, **options: Any) -> None:
        if not self._is_caller_exempt():  # gather makes its own future only after it has added its callbacks
            future.get_loop().call_soon(lambda: self._cover(woken_by(callback), future))
        type(future).add_done_callback(future, callback, **options)

    def _done(self, future: asyncio.Future[Any]) -> bool:
        """Since Python 3.12, ``gather`` adds no callback to a member that has ended."""

        def cover(task: object) -> None:
            if future in children_of(join := waiter_of(task)):
                self._cover([join], future)

        if self._suspension_of([future]) is not None and not self._is_caller_exempt():
            future.get_loop().call_soon(cover, branch_here())
        return _is_done(future)

    def _exception(self, future: asyncio.Future[Any]) -> BaseException | None:
        """A done callback must run to its end, because it may release a lock or pass the suspension on."""
        error = type(future).exception(future)
        if isinstance(error, Suspended) and branch_here() is None:
            has_read_suspension.set(True)
            if not passes_errors_on(calling_module()):
                self._warn(_READ_BY_CALLBACK)
        self._raise_suspension_of([future])
        return error

    def _set_result(self, join: asyncio.Future[Any], result: Any) -> None:
        if (suspension := self._suspension_of(children_of(join) or self._members[join])) is None:
            type(join).set_result(join, result)
        else:
            join.set_exception(suspension)


def _is_done(future: asyncio.Future[Any]) -> bool:
    """Without the look at the journal that a call's own ``done()`` takes."""
    return asyncio.Future.done(future) if isinstance(future, Pending) else type(future).done(future)


def _has_awaiter(join: asyncio.Future[Any]) -> bool:
    """Since Python 3.14, a callback of ``gather`` refers to the task that has made it, even if that does not wait."""
    return any(not isinstance(one, asyncio.Task) or waiter_of(one) is join for one in awaiters_of(join))
