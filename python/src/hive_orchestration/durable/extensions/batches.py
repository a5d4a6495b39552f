"""``ctx.batch``: collects the signals of one name."""

import asyncio
import inspect
import weakref
from collections.abc import Sequence
from typing import Any

from ...base.awaiters import awaiters_of, chain_of
from ...base.interpreter import unhandled_error_of
from ...base.running_loop import running_loop
from ...errors import InvalidArgumentError
from ...messages.durations import Duration
from ...messages.entries import check_name, suffixed_name
from ...messages.exchange import signed_milliseconds
from ..extension import Branch, Claim, Runtime, Script, described, flaw_of, misfit_signal, run_script

_NONE_CAME: Any = object()
_coroutines: weakref.WeakSet[Any] = weakref.WeakSet()


def batch(
    runtime: Runtime,
    name: str,
    *,
    max_wait: Duration,
    quiet: Duration | None,
    max_size: int,
    timeout: Duration | None,
    result_type: Any,
) -> Any:
    """``ctx.batch``: returns the signals' values, or a coroutine for them. It first checks all options."""
    check_name(name)
    if isinstance(max_size, bool) or not isinstance(max_size, int) or max_size < 1:
        raise InvalidArgumentError(f"must be a whole number from 1, got {max_size!r:.200}", field="max_size")
    if max_wait is None:
        raise InvalidArgumentError(
            "is required, so that steady signals cannot delay a batch for ever", field="max_wait"
        )
    for field, duration in (("max_wait", max_wait), ("quiet", quiet), ("timeout", timeout)):
        if duration is not None:
            signed_milliseconds(duration, field)  # a wrong one must raise before the first wait
    collecting = run_script(_Batch(runtime, name, result_type).run(max_wait, quiet, max_size, timeout))
    if inspect.iscoroutine(collecting):
        _coroutines.add(collecting)
    return collecting


def cancel_losing_batches(
    race: asyncio.Future[Any], members: Sequence[Any], futures: Sequence[asyncio.Future[Any]]
) -> None:
    """Cancels the batches that were passed straight to ``ctx.first``, once the race has ended. Nobody could await such
    a batch later, so it must give its signals back."""
    batches = [
        future for one, future in zip(members, futures, strict=False) if inspect.iscoroutine(one) and one in _coroutines
    ]

    def cancel(_: object) -> None:
        if race.cancelled() or race.exception() is None:  # an exception unwinds the batches too
            for future in batches:
                future.cancel()

    if batches:
        race.add_done_callback(cancel)


class _Batch:
    def __init__(self, runtime: Runtime, name: str, result_type: Any) -> None:
        self._runtime = runtime
        self._ctx = runtime.context
        self._name = name
        self._result_type = result_type
        self._claim = Claim(name)
        self._values: list[Any] = []
        self._is_keyed = False  # whether a successor would have got one of its signals

    def run(self, max_wait: Duration, quiet: Duration | None, max_size: int, timeout: Duration | None) -> Script:
        try:
            left = yield from self._collect(max_wait, quiet, max_size, timeout)
        except GeneratorExit:
            raise
        except BaseException:
            self._give_back()
            raise
        self._runtime.keep(self._claim, left)
        if self._values and running_loop() is not None:
            holders = chain_of(asyncio.current_task(), end=self._runtime.main_task)
            loser = holders[0] if self._is_keyed and self._runtime.has_lost_race() else None
            self._runtime.review_at_rest(_Holders(self._runtime, self._name, len(self._values), holders, loser).review)
        return self._values

    def _collect(self, max_wait: Duration, quiet: Duration | None, max_size: int, timeout: Duration | None) -> Script:
        """Collects signals until the batch is full or its time is up. Returns the timer that still runs, if any."""
        ctx = self._ctx
        while not self._values:
            if not self._add((yield ctx.first(self._next(timeout)))):
                return None
        if max_size == 1:
            return None
        deadline = ctx.start(ctx.sleep, suffixed_name(self._name, ".max_wait"), max_wait)
        while len(self._values) < max_size:
            following = self._next(quiet)
            if (yield ctx.first(following, deadline)) is deadline:
                return None if quiet is None else following
            if not self._add(following):
                break
        return deadline

    def _next(self, timeout: Duration | None) -> Any:
        ctx = self._ctx
        handle = ctx.start(ctx.signal, self._name, timeout=timeout, default=_NONE_CAME, result_type=self._result_type)
        self._runtime.claim(handle, self._claim)
        return handle

    def _add(self, ended: Any) -> bool:
        """Adds the value of an ended wait to the batch, or logs why it is skipped. Returns False after a timeout."""
        try:
            value = ended.result()
        except InvalidArgumentError as failure:
            if not misfit_signal(failure):
                raise
            self._ctx.log(f"hive: the batch skips a signal: {failure.message}", "stderr")
            return True
        if value is _NONE_CAME:
            return False
        if flaw := flaw_of(entry := self._runtime.delivered_entry(ended)):
            self._ctx.log(f"hive: the batch skips a signal: {described(entry.key)} {flaw}", "stderr")
        else:
            self._values.append(value)
            self._is_keyed |= bool(entry.fields.get("origin", {}).get("has_start"))
        return True

    def _give_back(self) -> None:
        claim = self._claim
        self._runtime.give_back(claim)
        if claim.stranded and not self._runtime.machine.will_be_repeated:
            why = f"the batch {self._name!r} was cut short after another wait had taken a later signal"
            self._ctx.log(f"hive: {why}, so its signals are dropped: {claim.stranded}", "stderr")


class _Holders:
    """Logs a batch whose values have ended up in a task that nothing awaits, such as the loser of a race.

    Such a batch is not canceled, because its task may handle the values itself. asyncio does not tell whether anybody
    reads a task's result later. So only a known ``loser`` with keyed signals is followed beyond its end."""

    def __init__(
        self,
        runtime: Runtime,
        name: str,
        count: int,
        holders: Sequence[asyncio.Future[Any]],
        loser: asyncio.Future[Any] | None,
    ) -> None:
        self._runtime = runtime
        self._name = name
        self._loser = loser if isinstance(loser, Branch) else None
        self._read_count: int | None = None  # of the loser when it ended, until the function reads it
        self._text = f"the batch {name!r} has returned {count} {'value' if count == 1 else 'values'}"
        self._are_awaited = {holder: _has_awaiter(holder) for holder in holders}
        _last_batches.update(dict.fromkeys(holders, id(self)))

    def review(self) -> bool:
        """Logs the holders that have ended with a result and no awaiter. Returns whether to look again. Awaiters are
        noted at each look, because a future that is done no longer shows them."""
        holders = [holder for holder in self._are_awaited if _last_batches[holder] == id(self)]
        for holder in holders:
            if holder.done() and not self._are_awaited[holder] and _has_result(holder):
                what = f"{self._text} to a task that nothing awaits"
                self._runtime.context.log(
                    f"hive: {what}; unless the function reads its result, they are lost", "stderr"
                )
                if holder is self._loser:
                    self._read_count = self._loser.read_count
        self._are_awaited = {holder: _has_awaiter(holder) for holder in holders if not holder.done()}
        if self._loser is not None and self._loser.read_count != self._read_count:
            self._read_count = None
        if self._read_count is not None and self._runtime.has_moved_on(self._name):
            self._read_count = None
            self._runtime.note_misreading(
                f"{self._text} to a task that has lost a race, which the run then misses; cancel that task after the"
                " race, read its result(), or pass the batch itself to ctx.first"
            )
        return bool(self._are_awaited) or self._read_count is not None


_last_batches: weakref.WeakKeyDictionary[Any, int] = weakref.WeakKeyDictionary()  # only a task's last batch counts


def _has_awaiter(future: asyncio.Future[Any]) -> bool:
    return next(awaiters_of(future), None) is not None


def _has_result(ended: asyncio.Future[Any]) -> bool:
    has_raised = ended.cancelled() or unhandled_error_of(ended) is not None or ended.exception() is not None
    return not has_raised and ended.result() is not None
