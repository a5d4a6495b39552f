"""Keeps a suspension from reaching a function as a value.

``asyncio.wait``, ``gather`` with ``return_exceptions``, and a task's ``exception()`` hand over errors without raising
them. Reading a suspension from them raises it instead. The joins themselves raise it when they would have returned, so
that their members can clean up. Code that is already being unwound is exempt, because its cleanup must not be cut
short.

The event loop cannot do this. It hears nothing when a task reads or awaits a future that is already done, and does not
see whether a task is in its cleanup. A task factory chooses the class of its tasks. So this module replaces methods of
single futures, and only once the attempt has ended.
"""

from __future__ import annotations

import asyncio
import functools
import sys
from collections.abc import Callable, Generator, Iterable, Iterator
from typing import Any

from ...base.awaiters import awaiters_of, children_of, woken_by
from ...base.interpreter import override, waiter_of
from ..drivers.places import branch_here
from ..outcomes import Suspended
from .pending import Pending, has_ended, prefer_suspension, suspension_of


def _reading(method: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps a method of ``list`` that reads the items without ``__iter__``, so that they are checked too."""

    def read(results: _Results, *args: Any) -> Any:
        return method(list(results), *args)

    return read


class _Results(list[Any]):
    """The results of a ``gather``. Each passes through ``check`` when the function reads it."""

    def __init__(self, results: Iterable[Any], check: Callable[[Any], Any]) -> None:
        super().__init__(results)
        self._check = check

    def __iter__(self) -> Iterator[Any]:
        return map(self._check, super().__iter__())

    def __getitem__(self, index: Any) -> Any:
        part = super().__getitem__(index)
        return _Results(part, self._check) if isinstance(index, slice) else self._check(part)

    def __radd__(self, other: list[Any]) -> list[Any]:
        return [*other, *self]

    def pop(self, index: Any = -1) -> Any:
        return self._check(super().pop(index))


for _name in ("__add__", "__contains__", "__eq__", "__ne__", "__repr__", "__reversed__", "copy", "count", "index"):
    setattr(_Results, _name, _reading(getattr(list, _name)))


class Joins:
    """Patches the futures of one attempt on one event loop, so that reading a suspension from them raises it. Make it
    on that loop, before the attempt's ending is first raised."""

    def __init__(self, tasks: Iterable[asyncio.Task[Any]]) -> None:
        self._first_waiters: dict[object, Any] = {task: waiter_of(task) for task in tasks}
        self._unwound: set[object] = set()
        self._members: dict[asyncio.Future[Any], list[asyncio.Future[Any]]] = {}
        self._followed: set[asyncio.Future[Any]] = set()

    def exempt_caller(self) -> None:
        """Marks the calling task as being unwound, so that its cleanup can read a suspension without raising it."""
        self._unwound.add(branch_here())

    def follow(self, future: asyncio.Future[Any], awaiter: object = None) -> None:
        """Patches a future that may end with the suspension, and the joins that await it later. Its present joins are
        patched too, unless their ``awaiter`` is being unwound."""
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
        """Follows a journal call's future, and replaces its ``done()``. Call just before it gets the suspension,
        because until then the original ``done()`` must see who calls it."""
        self.follow(pending, pending.listener)
        override(pending, done=functools.partial(self._done, pending))

    def follow_new(self, task: asyncio.Task[Any]) -> None:
        """Follows a new task. Call where it is created, because a task that cleanup starts is exempt too."""
        if self._is_caller_exempt():
            self._unwound.add(task)
        self.follow(task)

    def _is_unwound(self, task: object) -> bool:
        waiter = self._first_waiters.get(task)
        return task in self._unwound or (waiter is not None and suspension_of([waiter]) is not None)

    def _is_caller_exempt(self) -> bool:
        """Whether the calling code may read a suspension as a value, because it is cleanup or a callback.

        A task group passes a suspension on as a cancel, or in a group, so handling any exception that is no
        ``Exception`` counts as cleanup. A callback has nothing to unwind."""
        task, handled = branch_here(), sys.exc_info()[1]
        is_cleanup = handled is not None and not isinstance(handled, Exception)
        return is_cleanup or not isinstance(task, asyncio.Task) or self._is_unwound(task)

    def _checked(self, value: Any) -> Any:
        if isinstance(value, Suspended) and not self._is_caller_exempt():
            self.exempt_caller()
            raise value
        return value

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
                    override(join, set_exception=functools.partial(_set_exception, join))
                    self.follow(join)
            self._members[join].append(member)

    def _check_when_awaited(self, join: asyncio.Future[Any]) -> None:
        """Puts off the check of a ``gather`` until it is awaited, because the code that awaits it may be exempt."""

        def wait(_: object) -> Generator[Any, None, Any]:
            results = yield from asyncio.Future.__await__(join)
            self._checked(suspension_of(self._members[join]))
            return self._guarded(results)

        join.__class__ = type(type(join).__name__, (type(join),), {"__await__": wait})

    def _guarded(self, result: Any) -> Any:
        return _Results(result, self._checked) if type(result) is list else result

    # ---- the replaced methods

    def _add_done_callback(self, future: asyncio.Future[Any], callback: Any, /, **options: Any) -> None:
        if not self._is_caller_exempt():  # gather makes its own future only after it has added its callbacks
            future.get_loop().call_soon(lambda: self._cover(woken_by(callback), future))
        type(future).add_done_callback(future, callback, **options)

    def _done(self, future: asyncio.Future[Any]) -> bool:
        """Replaces ``done()``, to find a new ``gather`` over a suspended future. Since Python 3.12, ``gather`` adds no
        callback to a member that has ended."""

        def cover(task: object) -> None:
            if future in children_of(join := waiter_of(task)):
                self._cover([join], future)

        if suspension_of([future]) is not None and not self._is_caller_exempt():
            future.get_loop().call_soon(cover, branch_here())
        return has_ended(future)

    def _exception(self, future: asyncio.Future[Any]) -> BaseException | None:
        """Replaces ``exception()``, and raises a suspension instead of returning it. A done callback is exempt: it must
        run to its end, because it may release a lock or pass the suspension on."""
        error = type(future).exception(future)
        self._checked(error)
        return error

    def _set_result(self, join: asyncio.Future[Any], result: Any) -> None:
        if suspension := suspension_of(children_of(join) or self._members[join]):
            join.set_exception(suspension)
        else:
            type(join).set_result(join, self._guarded(result))


def _set_exception(join: asyncio.Future[Any], failure: BaseException) -> None:
    """Fails a join, with a member's suspension in place of a cancel. A canceled ``gather`` with ``return_exceptions``
    would raise the cancel, however its members have ended."""
    type(join).set_exception(join, prefer_suspension(failure, children_of(join)))


def _has_awaiter(join: asyncio.Future[Any]) -> bool:
    """Whether anything awaits the join. Since Python 3.14, a callback of ``gather`` refers to the task that has made it
    even if that task does not wait, so a task counts only if it does."""
    return any(not isinstance(one, asyncio.Task) or waiter_of(one) is join for one in awaiters_of(join))
