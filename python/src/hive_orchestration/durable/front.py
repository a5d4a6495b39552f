"""Turns a function's calls into entries, waits and work."""

from __future__ import annotations

import asyncio
import functools
import json
import threading
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any, Callable, NoReturn

from ..base.running_loop import running_loop
from ..context.durable_calls import Duration
from ..errors import InvalidArgumentError
from ..files.renewal import renew_for_journal
from ..messages.entries import APPROVAL, CALL, CANCELED, SLEEP, STEP, TIMEOUT, Key
from ..messages.exchange import encode, milliseconds
from ..messages.specs import _names, _put_payload, _retry, _time_text
from . import blocking, values
from .blocking import Started
from .children import child_of
from .journal import Journal, Work, in_step
from .looping import LoopDriver, Pending
from .outcomes import Restarted, Suspended
from .steps import Change, LoopStep, Step, ThreadStep
from .waits import CancelReached, Group, Outcome, Signal, Single, Wait

if TYPE_CHECKING:
    from ..authoring.signatures import Signature

_RETRY_OPTIONS = ("max_attempts", "backoff", "backoff_multiplier", "backoff_max", "backoff_jitter")


class Front:
    """The journal calls of one attempt. With ``waits``, a call in a plain function blocks; otherwise it gives a
    handle."""

    def __init__(self, journal: Journal, signature: Signature | None = None, thread: int = 0) -> None:
        """``thread``: the one that runs a plain function."""
        self.journal = journal
        self.main: asyncio.Task[Any] | None = None
        """The task that runs an async function."""
        self._signature = signature
        self._thread = thread or threading.get_ident()
        self._drivers: dict[asyncio.AbstractEventLoop, LoopDriver] = {}

    def step_key(self) -> str:
        """See :attr:`Context.step_key`."""
        step = in_step.get()
        if step is None or step[0] is not self.journal:
            return ""
        key = step[1]
        return f"{self.journal.context.task_id or 'local'}/{self.journal.generation}/{key.name}#{key.ordinal}"

    def step(
        self, name: str, function: Callable[..., Any], args: Sequence[Any], kwargs: dict[str, Any], *, waits: bool
    ) -> Any:
        """See :meth:`Context.step`."""
        if not callable(function):
            getattr(function, "close", bool)()  # a coroutine would warn that it was never awaited
            raise InvalidArgumentError(
                f"must be callable, got {function!r:.200}",
                field="function",
                next_step="pass the function and its arguments, as in ctx.step(name, function, argument)",
            )
        hint = kwargs.pop("result_type", None)
        retry = _retry(*(kwargs.pop(option, 0) for option in _RETRY_OPTIONS)) if kwargs else {}
        codec = values.codec_of(function) if hint is None else values.codec_for(hint)
        driver = self._driver()
        kind = LoopStep if driver else Step if waits else ThreadStep

        def work(key: Key) -> Work:
            bound: Callable[[], Any] = function
            if args or kwargs:
                bound = functools.partial(function, *args, **kwargs)
            return kind(self.journal, key, bound, codec, retry)

        key = self._next_key(STEP, name)
        wait = Single(key, functools.partial(values.step_outcome, codec))
        return self._give(driver, wait, None if key in self.journal.ledger.closed else work(key), waits)

    def sleep(self, name: str, duration: Duration | datetime, *, waits: bool) -> Any:
        """See :meth:`Context.sleep`."""
        if isinstance(duration, datetime):
            body: dict[str, Any] = {"until_at": _time_text(duration, "duration")}
        else:
            body = {"duration_ms": _milliseconds(duration, "duration")}
        return self._wait(SLEEP, name, body, lambda _: None, waits)

    def approval(
        self, name: str, *, prompt: str = "", by: Iterable[str] = (), timeout: Duration | None = None, waits: bool
    ) -> Any:
        """See :meth:`Context.approval`."""
        body = {"prompt": prompt, "approvers": _names(by if isinstance(by, str) else list(by), "by")}
        limit = {} if timeout is None else {"duration_ms": max(_milliseconds(timeout, "timeout"), 1)}
        return self._wait(APPROVAL, name, _snapshot({**body, **limit}), values.approval_outcome, waits)

    def signal(
        self, name: str, *, timeout: Duration | None = None, default: Any = None, result_type: Any = None, waits: bool
    ) -> Any:
        """See :meth:`Context.signal`."""
        body = None if timeout is None else {"wait": {"duration_ms": _milliseconds(timeout, "timeout")}}
        outcome = functools.partial(values.signal_outcome, values.codec_for(result_type), default)
        wait = Signal(self._next_key(TIMEOUT, name), outcome, self.journal.seen_number)
        work = None if body is None or self._is_recorded(wait.key) else Work(self.journal, wait.key, body, wait)
        return self._give(self._driver(), wait, work, waits)

    def call(self, target: Any, args: Sequence[Any], kwargs: dict[str, Any], *, waits: bool) -> Any:
        """See :meth:`Context.call`."""
        # A cluster that counts the attempts left has no member of release 1.1.0, which would refuse a module.
        has_modules = bool(self.journal.context._assignment.get("attempts_left"))
        child = child_of(target, args, kwargs, has_modules=has_modules)
        key = self._next_key(CALL, child.name)
        work = None
        if not self._is_recorded(key):
            work = Work(self.journal, key, {"call": _snapshot(child.call(), self.journal)})
            self.journal.link.introduce(key, target)
        return self._give(self._driver(), Single(key, functools.partial(values.call_outcome, child.codec)), work, waits)

    def start(self, method: str, args: Sequence[Any], kwargs: dict[str, Any]) -> Any:
        """Makes the call of a context's method without waiting."""
        if method == "step" and len(args) > 1:
            return self.step(args[0], args[1], args[2:], kwargs, waits=False)
        if method not in ("sleep", "signal", "approval"):
            raise InvalidArgumentError(
                "must be a child, ctx.sleep, ctx.signal, ctx.approval, or ctx.step with a name and a function",
                field="child",
            )
        return getattr(self, method)(*args, **kwargs, waits=False)

    def changed(self, name: str) -> Any:
        """See :meth:`Context.changed`."""
        key = self._next_key(STEP, name)
        work = None if key in self.journal.ledger.closed else Change(self.journal, key)
        return self._give(self._driver(), Single(key, functools.partial(values.step_outcome, None)), work, waits=True)

    def all(self, handles: Sequence[Any], *, return_exceptions: bool) -> Any:
        """See :meth:`Context.all`."""
        driver = self._driver()
        if driver is not None and not all(isinstance(handle, Pending) for handle in handles):
            return _gathered([asyncio.ensure_future(handle) for handle in handles], return_exceptions)
        outcome = functools.partial(_all_values, return_exceptions)
        return self._give(driver, Group(self._waits_of(handles), outcome, is_all=True), None, waits=True)

    def first(self, handles: Sequence[Any]) -> Any:
        """See :meth:`Context.first`."""
        if not handles:
            raise InvalidArgumentError("must not be empty", field="handles")
        driver = self._driver()
        if driver is not None and not all(isinstance(handle, Pending) for handle in handles):
            return _raced([asyncio.ensure_future(handle) for handle in handles])
        group = Group(self._waits_of(handles), functools.partial(_winner, handles), is_all=False)
        return self._give(driver, group, None, waits=True)

    def restart(self, payload: Any, arguments: Mapping[str, Any]) -> NoReturn:
        """See :meth:`Context.restart`."""
        if arguments and payload is not None:
            raise InvalidArgumentError("cannot be combined with keyword arguments", field="payload")
        given = payload = arguments or payload
        if (signature := self._signature) is not None:
            if signature.is_whole and not arguments:
                payload = signature.payload_of((payload,), {})
            elif isinstance(payload, Mapping):
                payload = signature.payload_of((), payload)
        body: dict[str, Any] = {"content_type": "application/json"}
        _put_payload(body, payload)
        body = _snapshot(body, self.journal)
        journal, driver = self.journal, self._driver()
        with journal.lock:
            journal.check_call("restart")
            taken = journal.take_work(driver.agenda if driver else None)  # such as a detached child
        for work in taken:
            work.start()
        journal.end("restarted", body, functools.partial(Restarted, given))
        raise journal.unwinding()

    def finish(self) -> None:
        """Waits for the work that a plain function has left behind."""
        blocking.finish(self.journal)

    async def finish_async(self, failure: BaseException | None = None) -> None:
        """The same for an async function, which may have ended with ``failure``."""
        driver = self._driver()
        assert driver is not None
        is_canceled = isinstance(failure, asyncio.CancelledError) and self.journal.ledger.canceled_number > 0
        await driver.finish(is_canceled=is_canceled)

    def _next_key(self, kind: str, name: str) -> Key:
        with self.journal.lock:
            if threading.get_ident() != self._thread:
                self.journal.is_threaded = True
            return self.journal.next_key(kind, name)

    def _is_recorded(self, key: Key) -> bool:
        with self.journal.lock:
            return key in self.journal.ledger.closed or key in self.journal.ledger.open

    def _wait(self, kind: str, name: str, body: Mapping[str, Any], outcome: Outcome, waits: bool) -> Any:
        key = self._next_key(kind, name)
        work = None if self._is_recorded(key) else Work(self.journal, key, {"wait": body})
        return self._give(self._driver(), Single(key, outcome), work, waits)

    def _waits_of(self, handles: Sequence[Any]) -> list[Wait]:
        with self.journal.lock:
            self.journal.check_call("result of another entry")
        for handle in handles:
            if not isinstance(handle, (Pending, Started)) or handle.journal is not self.journal:
                raise InvalidArgumentError(
                    f"must be handles of this task's journal, got {handle!r:.200}",
                    field="handles",
                    next_step="in a plain function, get them from ctx.start",
                )
        return [handle.wait for handle in handles]

    def _driver(self) -> LoopDriver | None:
        """The driver of the running event loop; None where no loop runs."""
        loop = running_loop()
        if loop is None:
            return None
        driver = self._drivers.get(loop)
        if driver is None:
            with self.journal.lock:
                driver = self._drivers[loop] = LoopDriver(self.journal, loop)
            driver.main = self.main if self.main is not None and self.main.get_loop() is loop else None
        return driver

    def _give(self, driver: LoopDriver | None, wait: Wait, work: Work | None, waits: bool) -> Any:
        """Queues the work, and returns the result or a handle."""
        journal = self.journal
        if isinstance(wait, Single) and wait.key.kind != STEP:
            journal.has_waits = True
        if driver is None and waits:
            return blocking.result_of(journal, wait, work)
        if work is not None:
            work.agenda = None if driver is None else driver.agenda
            with journal.lock:
                journal.add_work(work)
        if driver is None:
            if not journal.has_entries_ahead:
                blocking.start_work(journal)
            return Started(journal, wait)
        driver.note_caller()
        driver.wake()
        return Pending(driver, wait)


def _milliseconds(duration: Duration, field: str) -> int:
    return max(milliseconds(duration.total_seconds() if isinstance(duration, timedelta) else duration, field), 0)


def _snapshot(body: Mapping[str, Any], journal: Journal | None = None) -> dict[str, Any]:
    """A copy that the function cannot change before it is sent. Raises InvalidArgumentError unless it is JSON.

    With a ``journal``, the files that it names are renewed.
    """
    text = encode(body)
    if journal is not None:
        renew_for_journal(journal.context, text)
    copy: dict[str, Any] = json.loads(text)
    return copy


def _all_values(return_exceptions: bool, group: Group) -> list[Any]:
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


def _winner(handles: Sequence[Any], group: Group) -> Any:
    winner = group.winner
    if isinstance(winner, Single) and winner.entry is not None and winner.entry.outcome == CANCELED:
        raise CancelReached
    handle = next(handle for handle in handles if handle.wait is winner)
    if isinstance(handle, Pending):
        handle.resolve()
    return handle


def _gathered(futures: Sequence[asyncio.Future[Any]], return_exceptions: bool) -> asyncio.Future[list[Any]]:
    """``ctx.all`` over coroutines of the function's own."""

    async def gather() -> list[Any]:
        results: list[Any] = await asyncio.gather(*futures, return_exceptions=True)
        failed = [one for one, future in zip(results, futures) if future.cancelled() or future.exception() is not None]
        urgent = [one for one in failed if isinstance(one, (Suspended, asyncio.CancelledError))]
        if urgent or (failed and not return_exceptions):
            raise (urgent or failed)[0]
        return results

    return asyncio.ensure_future(gather())


def _raced(futures: Sequence[asyncio.Future[Any]]) -> asyncio.Future[Any]:
    """``ctx.first`` over coroutines of the function's own. Results come one at a time, so a replay has the same
    winner."""
    winner = futures[0].get_loop().create_future()

    def settle(ended: asyncio.Future[Any]) -> None:
        if winner.done():
            return
        failure = asyncio.CancelledError() if ended.cancelled() else ended.exception()
        if isinstance(failure, (Suspended, asyncio.CancelledError)):
            winner.set_exception(failure)
        else:
            winner.set_result(ended)

    def release(_: object) -> None:
        for future in futures:
            future.remove_done_callback(settle)

    for future in futures:
        future.add_done_callback(settle)
    winner.add_done_callback(release)
    return winner
