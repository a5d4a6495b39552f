"""Finds the handlers that hang or block others, names them, and contains them.

A handler is hung when it still runs after the grace period that follows its timeout or cancel. The worker logs it,
tells the node, and takes its slot back. Too many of them end the worker.
"""

import asyncio
import logging
import math
import threading
import time
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from typing import Any

from ..base.awaiters import chain_of
from ..client.nested_waits import unfinished_of
from ..durable.drivers.places import unowned_variables
from ..durable.event_loop.turns import running_task
from ..errors import HiveError
from .background_log import background_log
from .handlers import HUNG_LINE, Handler, Handlers
from .monitor_process import GRACE_SECONDS, NAMED_MAX, NAMING_SECONDS, state_of
from .options import WorkerOptions
from .run import Run
from .session import Registration
from .slots import Slots
lazy from ..durable.drivers.steps import Step

_log = logging.getLogger("hive_orchestration.worker")

LOOK_SECONDS = 0.25
LOOP_BLOCKED = "the worker's event loop is blocked"
STAY_SECONDS = 60.0
"""How long a hung handler may stay in a process that the worker owns, unless other tasks keep running."""
_WAITER_LINE = (
    "a task may be waiting for a hung handler %s hung_tasks={}: it has no timeout, so the process cannot be replaced"
    " until it ends; give it a timeout, cancel it, or restart the worker%s"
)
_HUNG_MIN = 4  # the bound of a worker with fewer slots
_LISTED_MAX = 4096
_BLOCKED_LOOKS = 4  # looks instead of seconds, because a pause of the whole process does not block the loop
_RETURN_SECONDS_MIN, _RETURN_SECONDS_MAX = 1.0, 5.0
_SPIN_SECONDS = 2.0
_SPIN_TICKS = 20  # a tenth of a core, which is about what a thread gets beside nine others that want the lock
_ALL_WAIT_SECONDS = 5.0
_NEWS_SECONDS = 5.0  # within this time, a new session shows whether its node takes news


class _LoopProbe:
    """Tells whether the event loop of the async functions still takes turns."""

    def __init__(self) -> None:
        self._has_turned = True
        self._looks = 0

    def blocked_seconds(self, loop: asyncio.AbstractEventLoop | None) -> float:
        """Call at each look. 0 unless the loop has been blocked for about a second."""
        self._looks += 1
        if self._has_turned:
            self._looks = 0
            if loop is not None:
                self._has_turned = False
                _call_soon(loop, self._note_turn)
        return self._looks * LOOK_SECONDS if self._looks >= _BLOCKED_LOOKS else 0.0

    def _note_turn(self) -> None:
        self._has_turned = True


class Watchdog:
    """Watches one worker. One thread calls :meth:`look`, and any may read the results."""

    def __init__(
        self,
        name: str,
        options: WorkerOptions,
        parts: tuple[Handlers, Slots, Registration],
        give_back: Callable[[Sequence[Run], str], None],
        types: Collection[str],
        *,
        needs_loop: bool,
    ) -> None:
        """``needs_loop``: all functions of the worker are async."""
        self._name = name
        self._options = options
        self._handlers, self._slots, self._registration = parts
        self._give_back = give_back
        self._types = types
        self._awaited: set[str] = set()  # the tasks that have been looked up
        self._needs_loop = needs_loop
        self._bound = max(options.slot_count, _HUNG_MIN)
        self._probe = _LoopProbe()
        self._hung: dict[Handler, bool] = {}  # whether each keeps a slot
        self._found_at: dict[Handler, float] = {}  # when each was found hung
        self._waiters: set[Run] = set()  # the long tasks without a timeout that have been named
        self._late: set[Run] = set()  # the workflows that wait for a try to succeed after its timeout
        self._looked_at = self._blocked_at = self._spin_at = self._busy_at = self._news_at = time.monotonic()
        self._loop_blocked_at = -math.inf
        self._ticks: dict[int, int] = {}
        self._is_spinning = self._has_named_blocker = self._has_warned_of_waits = False
        self._is_loop_lost = False
        self.owns_process = False
        """Whether the process ends with the worker, and with it the hung handlers."""
        self.blocker = ""
        """The id of the task whose hung handler blocks the event loop and so ends the worker, if it is known."""
        self.is_paused = False
        """Whether the worker takes no work, so that it can end once its running tasks have."""
        self.news: dict[str, Any] = {"hung": [], "is_blocked": False}
        """What the next heartbeat says."""

    def look(self, held: Collection[Run]) -> str:
        """Call every ``LOOK_SECONDS``. Returns why the worker must now drain and end; otherwise an empty text."""
        now = time.monotonic()
        if now - self._looked_at > _BLOCKED_LOOKS * LOOK_SECONDS:
            self._blocked_at = now
        self._looked_at = now
        running = self._handlers.running.copy()
        blocked_seconds = self._probe.blocked_seconds(self._slots.loop_if_any())
        blockers, is_certain = self._look_at_loop(running, blocked_seconds)
        self._find_hung(running, blockers)
        hung = [one in self._hung for one in blockers]
        self._is_loop_lost = any(hung) if is_certain else bool(hung) and all(hung)
        tasks = {one.run.task_id for one in blockers}
        self.blocker = tasks.pop() if self._is_loop_lost and is_certain and len(tasks) == 1 else ""
        listed = {(one.run, one.step_name): one.entry(keeps_slot=keeps) for one, keeps in self._hung.items()}
        reason = self._reason_to_end(held)
        is_full = self._name_waiters(running, is_loop_blocked=blocked_seconds > 0)
        is_blocked = self.is_paused or is_full or (self._needs_loop and blocked_seconds > 0)
        self.news = {
            "hung": [*listed.values(), *self._slots.hung_in_children()][:_LISTED_MAX],
            "is_blocked": is_blocked,
        }
        self._look_at_waits(held)
        return reason

    def cannot_end(self, run: Run) -> bool:
        """Whether a drain must not wait for this attempt. A workflow that waits for its hung step must stay here as
        long as that step can run, or another worker's undo could overtake it."""
        if run.has_ended:
            return False
        if self._is_loop_lost and run.function.is_async:
            return True
        hung = self._hung.copy().items()
        return any(one.run is run and (one.is_function or (keeps and self.owns_process)) for one, keeps in hung)

    def hung_steps(self, run: Run) -> list[Step]:
        """The hung tries of the attempt's workflow."""
        return [one.step for one in self._hung.copy() if one.run is run and one.step is not None]

    def _look_at_loop(self, running: Collection[Handler], seconds: float) -> tuple[list[Handler], bool]:
        """Gives back the tasks that a blocked loop has not started. Returns the handlers that may be blocking it, and
        whether it is certain that they do."""
        if not seconds:
            self._has_named_blocker = False
            return [], False
        # The node may send a returned task back here, so the returns slow down while the loop stays blocked.
        patience = min(max(seconds / 10, _RETURN_SECONDS_MIN), _RETURN_SECONDS_MAX)
        self._give_back(self._slots.take_unstarted(patience), LOOP_BLOCKED)
        task = None if (loop := self._slots.loop_if_any()) is None else running_task(loop)
        chain = chain_of(task) if task is not None else []
        known = [one for one in running if one.task in chain]
        blockers = known or [one for one in running if one.task is not None]
        if seconds >= NAMING_SECONDS and not self._has_named_blocker:
            self._has_named_blocker = True
            # Of a function and its step, the step says more.
            named = list({one.run: one for one in sorted(blockers, key=lambda one: one.step_name)}.values())
            verb = "blocks" if known else "may be blocking"
            for one in named[:NAMED_MAX]:
                _log.warning("a task %s the event loop %s%s", verb, one.describe(), one.stack())
        return blockers, bool(known)

    def _find_hung(self, running: Collection[Handler], blockers: Collection[Handler]) -> None:
        now, ended = time.monotonic(), self._registration.ended_attempts()
        for handler in [one for one in self._hung if one not in running]:
            del self._hung[handler], self._found_at[handler]
            _log.info("a hung handler has ended %s", handler.describe())
        if ended is not None or not self._registration.holds_leases():
            self._news_at = now
        if blockers:
            self._loop_blocked_at = now
        late = set()
        for handler in running:
            if handler in self._hung or not self._is_hung(handler, ended, blockers):
                continue
            if handler.step is not None and handler.step.is_late and handler not in blockers:
                late.add(handler)
            else:
                self._add_hung(handler, is_blocker=handler in blockers)
        self._replace_slots_of(late)
        freed = sum(not keeps for keeps in self._hung.values())
        for handler, keeps_slot in self._hung.copy().items():
            if not handler.is_function:
                self._hung[handler] = handler.is_awaited()
            elif keeps_slot and ended is not None and freed < self._bound:
                self._slots.free_slot_of(handler.run)
                self._hung[handler] = False
                freed += 1
        if self._hung:
            self._slots.thread_jobs.make_room(sum(not one.is_function and one.task is None for one in self._hung))

    def _add_hung(self, handler: Handler, *, is_blocker: bool) -> None:
        self._hung[handler], self._found_at[handler] = True, time.monotonic()
        _warn_with_stack(HUNG_LINE, handler, is_blocker=is_blocker)
        if handler.step is not None:
            handler.step.abandon()

    def _replace_slots_of(self, late: Collection[Handler]) -> None:
        """Adds a slot for each workflow that waits for a late try. The report of the log line tells the node."""
        waiting = {one.run: one.step_name for one in late}
        if waiting or self._late:
            self._slots.set_extra(min(len(waiting), self._bound))
        for run in waiting.keys() - self._late:
            run.log(f"hive: the step {waiting[run]} has timed out, and gets up to a minute to finish", "stderr")
        self._late = set(waiting)

    def _is_hung(self, handler: Handler, ended: Collection[str] | None, blockers: Collection[Handler]) -> bool:
        """A handler that others have kept from running first gets time to notice its stop."""
        run, now, kill_grace = handler.run, time.monotonic(), self._options.kill_grace
        is_held_up = handler.task is not None and handler not in blockers and now - self._loop_blocked_at <= kill_grace
        if is_held_up or now - self._blocked_at < kill_grace:
            return False
        if not handler.is_function:
            return handler.is_overdue()
        if not run.stop_reason or now - run.stop_asked_at < kill_grace:
            return False
        if run.is_lost:
            return bool(now - run.stop_asked_at > GRACE_SECONDS)
        return bool(run.seconds_over > GRACE_SECONDS if ended is None else run.name in ended)

    def _name_waiters(self, running: Collection[Handler], *, is_loop_blocked: bool) -> bool:
        """Logs each long task without a timeout once the hung handlers should be gone. It may be waiting for their lock
        or pool, but a healthy task looks the same, so it runs on. Returns whether such tasks leave no slot free."""
        if not (self._is_loop_lost or self._is_overstaying or self._reason()):
            return False
        kept, began_before = self._kept(), time.monotonic() - self._options.drain_timeout
        waiters = {
            one.run: one
            for one in sorted(running, key=lambda one: one.step_name)
            if one.run.began_at < began_before and one.run.seconds_left is None and not one.run.stop_reason
            if not (one.run.has_ended or one.run in kept or one.run in self._late or self.cannot_end(one.run))
        }
        hung_tasks = ",".join([*dict.fromkeys(one.run.task_id for one in self._hung)][:NAMED_MAX])
        for run in waiters.keys() - self._waiters:
            _warn_with_stack(_WAITER_LINE.format(hung_tasks), waiters[run], is_blocker=is_loop_blocked)
        self._waiters = {run for run in (*self._waiters, *waiters) if not run.has_ended}
        return bool(waiters) and len(waiters) + len(kept) >= self._options.slot_count

    def _kept(self) -> set[Run]:
        return {one.run for one, keeps in self._hung.items() if keeps}

    @property
    def _is_overstaying(self) -> bool:
        return time.monotonic() - min(self._found_at.values(), default=math.inf) > STAY_SECONDS

    def _reason(self) -> str:
        """Why the worker should end once its other tasks allow that; empty if it need not."""
        reasons = {
            "one keeps using the CPU": self._is_spinning,
            "they have reached their limit": len(self._hung) >= self._bound,
            "one has not ended in time": self.owns_process and self._is_overstaying,
        }
        return next((text for text, applies in reasons.items() if applies), "")

    def _reason_to_end(self, held: Collection[Run]) -> str:
        if self._is_loop_lost:
            return "one blocks the event loop"
        self._measure_spinning()
        beyond_bound = sum(not keeps for keeps in self._hung.values()) - self._bound
        if len(self._kept()) + max(beyond_bound, 0) >= self._options.slot_count:
            return "they keep all slots"
        now, hung_runs, reason = time.monotonic(), {one.run for one in self._hung}, self._reason()
        innocent = [run for run in held if run.began_at and not (run.has_ended or run.stop_reason or run in hung_runs)]
        # A drain cannot be undone, and would leave the other slots idle until a long task has ended.
        must_end = bool(reason) and not any(now - run.began_at > self._options.drain_timeout for run in innocent)
        was_paused, self.is_paused = self.is_paused, bool(must_end and innocent and now - self._news_at < _NEWS_SECONDS)
        if self.is_paused and not was_paused:
            template = "the worker pauses, because it cannot get rid of its hung handlers name=%s hung=%d: %s"
            _log.warning(template, self._name, len(self._hung), reason)
        return reason if must_end and not self.is_paused else ""

    def _measure_spinning(self) -> None:
        """A thread that computes makes every other wait 5 ms for the interpreter lock after each system call."""
        if time.monotonic() - self._spin_at < _SPIN_SECONDS:
            return
        threads = {one.native_id for one in self._hung if one.task is None}
        threads.discard(threading.get_native_id())  # under gevent, all code shares this thread
        ticks = {thread: state_of(f"/proc/self/task/{thread}")[1] for thread in threads}
        self._is_spinning = sum(used - self._ticks.get(thread, used) for thread, used in ticks.items()) >= _SPIN_TICKS
        self._ticks, self._spin_at = ticks, time.monotonic()

    def _look_at_waits(self, held: Collection[Run]) -> None:
        waits = [run.waits.copy() for run in held if run.waits and not run.has_ended]
        if len(waits) < self._options.slot_count:
            self._busy_at = time.monotonic()
        elif time.monotonic() - self._busy_at > _ALL_WAIT_SECONDS and not self._has_warned_of_waits:
            awaited = {task_id for of_run in waits for wait in of_run for task_id in wait}
            if new := awaited - self._awaited:
                threading.Thread(target=self._warn_of_waits, args=(new,), name="hive-waits", daemon=True).start()
            self._awaited, self._busy_at = awaited, time.monotonic()

    def _warn_of_waits(self, task_ids: Collection[str]) -> None:
        """Warns, unless the node shows that only other workers can run these tasks."""
        with suppress(HiveError):
            tasks = (one for task_id in task_ids for one in self._registration.fetch(unfinished_of(task_id, math.inf)))
            if not any(self._options.could_run(self._types, one["spec"]) for one in tasks):
                return
        if not self._has_warned_of_waits and not self._registration.is_closed:
            self._has_warned_of_waits = True
            _log.warning(
                "all slots wait for the results of other tasks name=%s slots=%d: those tasks cannot start on this"
                " worker; use ctx.call in a workflow",
                self._name,
                self._options.slot_count,
            )


def _call_soon(loop: asyncio.AbstractEventLoop, function: Callable[..., None], *args: object) -> None:
    with suppress(RuntimeError):  # the loop is closed
        loop.call_soon_threadsafe(function, *args, context=unowned_variables())


def _warn_with_stack(template: str, handler: Handler, *, is_blocker: bool) -> None:
    def warn() -> None:
        _log.warning(template, handler.describe(), handler.stack())

    if handler.task is None or is_blocker:
        warn()
    else:  # only its event loop may read where a coroutine waits
        _call_soon(handler.task.get_loop(), background_log.cover, warn)
