"""Lists the program's code that is running in this process, so that the watchdog can tell which of it hangs."""

import asyncio
import math
import sys
import threading
import time
import traceback
from typing import Any

from ..base.interpreter import frames_of, waiter_of
from ..durable.event_loop.tasks import function_task_of
from .monitor import Monitor
from .monitor_process import GRACE_SECONDS
lazy from ..durable.drivers.steps import Step

HUNG_LINE = "a handler is hung %s: it has ignored its timeout or cancel%s"


class _ThreadIds(threading.local):
    """Asking for the native id is a system call, which would double the cost of a handler."""

    def __init__(self) -> None:
        self.both = threading.get_ident(), threading.get_native_id()


class Handlers:
    """The handlers of one process. Thread-safe."""

    def __init__(self) -> None:
        self.running: set[Handler] = set()
        self.monitor: Monitor | None = None
        self.thread_ids = _ThreadIds()

    def has_leftovers(self) -> bool:
        """Call when no attempt is to run any more. Whether code runs on that was asked to stop."""
        return any(one.run.stop_reason or (one.step and one.step.hung_at < math.inf) for one in self.running.copy())


class Handler:
    """An attempt's function, a try of a step, or an event loop's thread job. Enter it where that code runs."""

    __slots__ = ("_handlers", "_record", "is_function", "native_id", "run", "step", "task", "thread_id")

    def __init__(
        self, handlers: Handlers, run: Any, step: Step | None = None, *, is_async: bool, is_function: bool = False
    ) -> None:
        """``run`` is a ``worker.run.Run``. A job has the ``step`` that has submitted it, if any."""
        self._handlers = handlers
        self.run = run
        self.step = step
        self.is_function = is_function
        self.task = asyncio.current_task() if is_async else None
        self.thread_id, self.native_id = handlers.thread_ids.both

    def __enter__(self) -> None:
        self._handlers.running.add(self)
        if (monitor := self._handlers.monitor) is not None:
            run, step = self.run, self.step
            function, hung_at = (run.function.function, math.inf) if step is None else (step.function, step.hung_at)
            step_name = "" if self.is_function else self.step_name  # every task passes here, so it saves a call
            text = f"{run.name}\n{getattr(function, '__name__', '')}\n{run.function.task_type}\n{step_name}"
            ends_at, encoded = run._ends_at or math.inf, text.encode("utf-8", "replace")
            self._record = monitor.add(self.native_id, self.thread_id, ends_at, hung_at, encoded)

    def __exit__(self, *_: object) -> None:
        self._handlers.running.discard(self)
        if (monitor := self._handlers.monitor) is not None:
            monitor.remove(self._record)

    @property
    def step_name(self) -> str:
        """Empty for a function. The node lists a handler that outlives its attempt only as a step."""
        return "" if self.is_function else "(thread job)" if self.step is None else str(self.step.key)

    def is_left_behind(self, grace: float = 0.0) -> bool:
        """Whether it has outlived its attempt, which was asked to stop at least ``grace`` seconds ago."""
        run = self.run
        return bool(run.has_ended and run.stop_reason and time.monotonic() - run.stop_asked_at >= grace)

    def is_overdue(self) -> bool:
        """For a step's try or a thread job: whether it has ignored its stop for too long."""
        return (self.step is not None and time.monotonic() > self.step.hung_at) or self.is_left_behind(GRACE_SECONDS)

    def is_awaited(self) -> bool:
        """For the same: whether its attempt waits for it, and so keeps its slot."""
        return bool(self.step is not None and self.step.is_awaited and not self.run.has_ended)

    def entry(self, *, keeps_slot: bool) -> dict[str, Any]:
        """Lists it as hung in a heartbeat."""
        run = self.run
        return {"task_id": run.task_id, "attempt": run.attempt, "step": self.step_name, "keeps_slot": keeps_slot}

    def describe(self) -> str:
        """The task and the step, for the worker's log."""
        return f"{self.run.describe()} step={self.step_name}" if self.step_name else str(self.run.describe())

    def stack(self) -> str:
        """Lines to append to a log message: the stack of its thread, or on its event loop that of its task."""
        if self.task is not None and self.thread_id == threading.get_ident():
            task = function_task_of(waiter_of(self.task)) or self.task
            stack = traceback.StackSummary.extract((one, one.f_lineno) for one in frames_of(task))
        else:
            frame = sys._current_frames().get(self.thread_id)
            stack = traceback.StackSummary() if frame is None else traceback.extract_stack(frame)
        return ("\n" + "".join(stack.format())).rstrip()
