"""Runs tasks, so many at a time: plain functions on threads, async ones on one event loop. In process mode
every task has a thread, which waits for a child process.

A slot travels with the task that uses it. Whoever ends a task, a thread or the loop, takes the next one from the line
and goes on with it; so short tasks need no change of threads in between.
"""

from __future__ import annotations

import asyncio
import contextvars
import logging
import sys
import threading
import time
import traceback
from collections import deque
from queue import Empty, SimpleQueue
from typing import Any, Callable, Deque, Dict, Iterable, List, Optional, Set

from ..base.loop_thread import LoopThread
from ..base.running_loop import separate_loop
from ..context import current
from ..reports.encoding import Report
from ..resources.held_shares import PATIENCE_SECONDS, HeldShares
from .handlers import Handler, Handlers
from .kept_entities import KeptEntities
from .monitor_process import BLOCKED_REASON
from .processes import Processes
from .run import CANCELED, LEASE_POLL_SECONDS, Run
from .thread_jobs import ThreadJobs

_log = logging.getLogger("hive_orchestration.worker")

_AHEAD_SECONDS = 0.02  # how much work is worth holding beyond the slots
_SHORT_SECONDS = 0.005  # longer tasks are not held ahead at all
_OVERHEAD_SECONDS = 0.00004  # what each task costs beside its function
_SHARES_POLL_SECONDS = 0.02


class Pace:
    """How long tasks take here: a moving mean, good enough without a lock."""

    def __init__(self, ahead_max: int) -> None:
        self._ahead_max = ahead_max
        self._mean = _SHORT_SECONDS * 2  # nothing ahead until some have shown that they are short

    def note(self, seconds: float) -> None:
        """One task took so long."""
        self._mean += (seconds - self._mean) / 16

    def slow_down(self) -> None:
        """Tasks waited too long: as if one had taken that long."""
        self._mean = max(self._mean, _SHORT_SECONDS * 2)

    def tasks_ahead(self, slots: int) -> int:
        """How many tasks beyond its slots the worker works off in 20 ms; 0 if they take more than a few."""
        if self._mean > _SHORT_SECONDS:
            return 0
        return min(int(_AHEAD_SECONDS / max(self._mean / slots, _OVERHEAD_SECONDS)), self._ahead_max)


class Slots:
    """``count`` of them. ``ended`` is told of each task with the report of its end, on the thread that ran it,
    and whether that thread has nothing else to do and may block. ``ahead_max``: tasks to hold beyond the slots, at
    most. While ``may_go_on`` returns False, no task starts. Call :meth:`add` when that may have changed."""

    def __init__(
        self,
        count: int,
        ended: Callable[[Run, Report, bool], None],
        ahead_max: int,
        processes: Optional[Processes],
        shares: HeldShares,
        *,
        may_go_on: Callable[[], bool],
        handlers: Handlers,
    ) -> None:
        self._handlers = handlers if processes is None else Handlers()  # a child that hangs is killed instead
        self._may_go_on = may_go_on
        self._shares = shares
        self._processes = processes
        self._has_loop = processes is None
        self.pace = Pace(ahead_max)
        self.begun: Deque[Run] = deque()
        """What began, in order, for who tells the node of it."""
        self.kept = KeptEntities(self._attempt_async, self._start_async)
        self._ended = ended
        self._free = count  # negative while tasks still use extra slots that are gone
        self.extra = 0
        """The slots beyond ``count``. See :meth:`set_extra`."""
        self._line: Deque[Run] = deque()
        self._lock = threading.Lock()  # of _free; the line itself may be popped without it
        self._plain: SimpleQueue[Optional[Run]] = SimpleQueue()
        self._threads: List[threading.Thread] = []
        self._idle: SimpleQueue[None] = SimpleQueue()  # an item for each idle thread; a Semaphore is slow
        self._loop_thread: Optional[LoopThread] = None
        self.thread_jobs = ThreadJobs()
        # Since when each run waits for the loop. The thread that removes a run starts or returns it.
        self._unstarted: Dict[Run, float] = {}
        self._slotless: Set[Run] = set()  # hung, and their slots are free again
        self._tasks: Dict[Run, asyncio.Task[None]] = {}  # a loop holds its tasks only weakly

    def add(self, runs: Iterable[Run], keep: int = 0) -> None:
        """Puts tasks in line and starts as many as there are free slots. ``keep`` of them stay in line, for a caller
        whose own slot is about to become free."""
        plain: List[Run] = []
        on_loop: List[Run] = []
        with self._lock:
            self._line.extend(runs)
            while self._free > 0 and len(self._line) > keep and self._may_go_on():
                run = self._pop()
                if run is None:
                    break
                self._free -= 1
                (on_loop if run.function.is_async and self._has_loop else plain).append(run)
        if on_loop:  # waking the loop is a system call, so all share one
            self._unstarted.update(dict.fromkeys(on_loop, time.monotonic()))
            self.loop().call_soon_threadsafe(self._start_async, *on_loop)
        for run in plain:
            self._start(run)

    def take_waiting(self, older_than: float = 0.0) -> List[Run]:
        """Takes those out of the line that have waited for more than so many seconds."""
        taken: List[Run] = []
        latest = time.monotonic() - older_than
        while True:
            run = self._pop()
            if run is None:
                return taken
            if run.arrived_at > latest:
                self._line.appendleft(run)
                return taken
            taken.append(run)

    def take_unstarted(self, older_than: float) -> List[Run]:
        """Takes the tasks that have waited for the event loop for so many seconds, or for half of their run timeouts,
        and frees their slots."""
        now, taken = time.monotonic(), []
        for run, since in self._unstarted.copy().items():
            left = run.seconds_left
            if now - since >= (older_than if left is None else min(older_than, left)) and self._unstarted.pop(run, 0.0):
                taken.append(run)
        if taken:
            with self._lock:
                self._free += len(taken)
            self.add(())
        return taken

    def free_slot_of(self, run: Run) -> None:
        """Lets other tasks use the slot of a hung function, which has been asked to stop."""
        with self._lock:
            if not run.has_ended:
                self._slotless.add(run)
                self._free += 1
        self.add(())

    def set_extra(self, count: int) -> None:
        """Sets how many slots are added for workflows that only wait, but cannot be suspended."""
        with self._lock:
            self._free += count - self.extra
            self.extra = count
        self.add(())

    def hung_in_children(self) -> List[Dict[str, Any]]:
        """See :meth:`Processes.list_hung`."""
        return [] if self._processes is None else self._processes.list_hung()

    def is_full(self) -> bool:
        """Whether every slot is in use."""
        return self._free <= 0

    def cancel(self, run: Run) -> None:
        """Pass on the node's notice of a cancel. A durable function may get time to undo its work."""
        if not run.check_cancel(lambda: self.stop(run, CANCELED)):
            self.stop(run, CANCELED)

    def stop(self, run: Run, reason: str) -> None:
        """Ask a task to stop."""
        run.stop(reason)
        if self._processes is not None:
            self._processes.stop(run)

    def force_stop(self, run: Run) -> None:
        """Kill the process of a task that did not stop when asked. A thread cannot be killed, so log where it is."""
        if self._processes is not None:
            _log.warning("killing the process of a task that did not stop %s", run.describe())
            self._processes.kill(run)
            return
        frame = sys._current_frames().get(run.thread_id)
        place = "\n" + "".join(traceback.format_stack(frame)).rstrip() if frame else ""
        _log.warning("a task does not stop; process mode can kill it %s%s", run.describe(), place)

    def close(self) -> None:
        """Ends the threads that are idle and the loop. To be called when no task runs any more, or none that
        matters."""
        if self._processes is not None:
            self._processes.close()
        for _ in self._threads:
            self._plain.put(None)
        if self._loop_thread is not None:
            self._loop_thread.close()

    def _pop(self) -> Optional[Run]:
        try:
            return self._line.popleft()
        except IndexError:
            return None

    def _next(self, ended: Run) -> Optional[Run]:
        """The next task for the slot of one that has ended; None: it stays free, or has been freed before."""
        if ended.stop_reason:
            with self._lock:
                has_slot = ended not in self._slotless
                self._slotless.discard(ended)
            if not has_slot:
                self.add(())  # its report may have kept a task in line for it
                return None
        run = self._pop() if self._line and self._free >= 0 and self._may_go_on() else None
        if run is None:
            with self._lock:
                run = self._pop() if self._line and self._free >= 0 and self._may_go_on() else None
                if run is None:
                    self._free += 1
        return run

    def _start(self, run: Run) -> None:
        if run.function.is_async and self._has_loop:
            self._unstarted[run] = time.monotonic()
            self.loop().call_soon_threadsafe(self._start_async, run)
            return
        try:
            self._idle.get_nowait()
        except Empty:
            thread = threading.Thread(target=self._work, name=f"hive-slot-{len(self._threads)}", daemon=True)
            self._threads.append(thread)
            thread.start()
        self._plain.put(run)

    def _work(self) -> None:
        """A thread: waits for a task, runs it and all that follow in its slot."""
        separate_loop()
        call: Callable[[Run], Report] = _execute if self._processes is None else self._processes.call
        run = self._plain.get()
        while run is not None:
            while run is not None and not (run.function.is_async and self._has_loop) and (run := self._claim(run)):
                self._note_start(run)
                with Handler(self._handlers, run, is_async=False, is_function=True):
                    report = self._call_with_shares(run, call) if run.has_grant else call(run)
                self._note_end(run, report, may_block=True)
                run = self._next(run)
            if run is not None:
                self._start(run)
            self._idle.put(None)
            run = self._plain.get()

    def _start_async(self, *runs: Run) -> None:
        create_task: Callable[..., asyncio.Task[None]] = asyncio.get_running_loop().create_task
        for run in runs:
            if run.function.durable.is_workflow and self.kept.hand_over(run):
                continue
            # The caller is often the previous task, whose context variables must not reach this one.
            task = contextvars.Context().run(create_task, self._work_async(run))
            if not task.done():  # an eager task factory has run it already
                self._tasks[run] = task

    async def _work_async(self, run: Run) -> None:
        await self._attempt_async(run)
        if run.entity is not None:
            await self.kept.serve(run.entity)

    async def _attempt_async(self, run: Run) -> None:
        if not (self._unstarted.pop(run, 0.0) and self._claim(run)):  # it was returned while the loop was blocked
            self._tasks.pop(run, None)
            return
        self._note_start(run)
        while not self._may_go_on() and not run.stop_reason:  # another task may have blocked the loop for long
            await asyncio.sleep(LEASE_POLL_SECONDS)
        with Handler(self._handlers, run, is_async=True, is_function=True):
            report = await (self._execute_with_shares(run) if run.has_grant else run.execute_async())
        self._tasks.pop(run, None)  # a done callback would cost the loop another call
        if run.entity is not None and run.entity.has_paused(run):
            self.kept.add(run.entity, report)
        self._note_end(run, report, may_block=False)
        following = self._next(run)
        if following is None:
            return
        if following.function.is_async:
            self._unstarted[following] = time.monotonic()
            self._start_async(following)
        else:
            self._start(following)

    def _call_with_shares(self, run: Run, call: Callable[[Run], Report]) -> Report:
        shares = run.resources
        while not (self._may_go_on() and self._shares.take(shares)):
            if report := _give_up_waiting(run):
                return report
            time.sleep(_SHARES_POLL_SECONDS)
        try:
            return call(run)
        finally:
            self._shares.release(shares)

    async def _execute_with_shares(self, run: Run) -> Report:
        shares = run.resources
        while not (self._may_go_on() and self._shares.take(shares)):
            if report := _give_up_waiting(run):
                return report
            await asyncio.sleep(_SHARES_POLL_SECONDS)
        try:
            report = await run.execute_async()
            if run.was_stopped(report):
                # The report frees the shares at the node, so it waits for the threads that may still use them.
                jobs_ended = threading.Event()
                self.thread_jobs.call_after(run, jobs_ended.set)
                while not jobs_ended.is_set():
                    await asyncio.sleep(_SHARES_POLL_SECONDS)
            return report
        finally:
            self._shares.release(shares)

    def _claim(self, run: Run) -> Optional[Run]:
        """The task, if it may start. None, and its slot is free, if the monitor may have returned it."""
        if (monitor := self._handlers.monitor) is None or monitor.claim(run.name):
            return run
        self._ended(run, Report("returned", {"why": BLOCKED_REASON, "is_untouched": True}), False)
        with self._lock:
            self._free += 1
        self.add(())
        return None

    def _note_start(self, run: Run) -> None:
        current.set(run)
        run.note_begun()
        self.begun.append(run)

    def _note_end(self, run: Run, report: Report, *, may_block: bool) -> None:
        self.pace.note(time.monotonic() - run.began_at)
        self._ended(run, report, may_block and not self._line)

    def loop_if_any(self) -> Optional[asyncio.AbstractEventLoop]:
        """The result of :meth:`loop`, if that has been called."""
        return None if self._loop_thread is None else self._loop_thread.loop

    def loop(self) -> asyncio.AbstractEventLoop:
        """Of the async functions; begins with the first of them."""
        with self._lock:
            if self._loop_thread is None:
                self._loop_thread = LoopThread("hive-async")
                self.thread_jobs.serve(self._loop_thread.loop)
            return self._loop_thread.loop


def _execute(run: Run) -> Report:
    return run.isolate(Run.execute)


def _give_up_waiting(run: Run) -> Optional[Report]:
    """The last report of a task that is to wait no longer for its shares; otherwise None."""
    if run.stop_reason:
        return run.stopped()
    if time.monotonic() - run.began_at < PATIENCE_SECONDS:
        return None
    why = "an attempt that did not stop still uses its resources"
    return Report("returned", {"why": why, "is_workers_cause": True})
