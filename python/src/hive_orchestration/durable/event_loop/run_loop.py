"""The event loop on which one attempt of an async workflow runs its own code.

It has no thread and no selector. It runs inside a callback of its *host*, which is the worker's loop, or the caller's
in a direct call. Steps and hooks stay on the host. So the code is at rest when this loop's queue is empty, and whatever
the code starts outside steps passes through one of these methods.
"""

import asyncio
import contextvars
import functools
import sys
from collections import deque
from collections.abc import AsyncGenerator, Callable, Coroutine
from typing import Any

from ...base.compatibility import is_in_thread_call
from ...base.interpreter import frames_in, is_thread_job, set_thread_loop, unhandled_error_of
from ...base.running_loop import host_loop
from ..drivers.places import in_step, note_task
from ..drivers.replayer import Replayer
from ..machine.findings import OUTSIDE
from ..machine.state import MachineState
from ..outcomes import Suspended
from .tasks import Branch
from .turns import turns_of

# A turn is short, so that it does not hold up the host's other tasks.
_RESTS_MAX = 16
_ROUNDS_MAX = 20
_BUSY_TURNS_MAX = 50  # code that spins on sleep(0) never comes to rest, and counts as resting after these
_TASKS_KEPT_MIN = 64

_THREAD_WAIT = "the function waits outside steps for a thread that is no job of run_in_executor or asyncio.to_thread"


class RunLoop(asyncio.AbstractEventLoop):
    """Make it on the host's thread. Other threads may call ``call_at_rest`` and ``call_soon_threadsafe``."""

    def __init__(self, replayer: Replayer, *, is_guest: bool = False) -> None:
        """``is_guest``: the code runs on the host instead, whose queue is hidden. It then counts as always busy."""
        self.host = host_loop() or asyncio.get_running_loop()
        self.turns = turns_of(self.host)
        self.is_guest = is_guest
        self.machine: MachineState = replayer.machine
        self.unwinding = replayer.unwinding
        self.tasks: list[Branch] = []
        """The tasks that the function has created. Some that have ended well are dropped."""
        self._replayer = replayer
        self._caller = None if is_guest else asyncio.current_task()
        self._ready: deque[tuple[Any, Callable[..., object], tuple[Any, ...], contextvars.Context]] = deque()
        self._jobs: deque[tuple[asyncio.Future[Any], asyncio.Future[Any]]] = deque()  # on the host, and on this loop
        self._thread_waits: dict[asyncio.Future[Any], None] = {}
        self._timers: dict[object, asyncio.TimerHandle] = {}
        self._at_rest: Callable[[], None] | None = None
        self._is_scheduled = self._is_woken = False
        self._busy_turns = 0
        self._tasks_max = _TASKS_KEPT_MIN

    # ---- for the driver

    def call_at_rest(self, callback: Callable[[], None], *, wakes: bool = True) -> None:
        """Calls ``callback`` once, when no code is ready to run. It replaces an earlier one. Without ``wakes``, that
        happens only after something else has woken the loop."""
        self._at_rest = callback
        if wakes:
            self._wake()

    def is_quiet(self) -> bool:
        """Whether the function has created no task, and has nothing scheduled."""
        return not (self.tasks or self._ready or self._jobs or self._thread_waits or self._timers or self.is_guest)

    def has_timer(self) -> bool:
        """Whether a timer is still to fire."""
        while self._timers and self._timers[first := next(iter(self._timers))].cancelled():
            del self._timers[first]
        return bool(self._timers)

    def has_job(self) -> bool:
        """Whether the function waits for a thread, or for a client's call. Call between callbacks."""
        return bool(self._jobs or self._thread_waits)

    def has_only_ordered_jobs(self) -> bool:
        """Whether it has jobs, and every replay gets their results in the same order."""
        return bool(self._jobs) and not self._thread_waits

    # ---- running

    def _wake(self, _: object = None) -> None:
        self._is_woken = True
        if not self._is_scheduled:
            self._is_scheduled = True
            self.turns.add(self._turn)

    def _turn(self) -> None:
        hooks = sys.get_asyncgen_hooks()
        sys.set_asyncgen_hooks(None, self._close_generator)
        set_thread_loop(self)
        self.turns.running_for = self._caller
        try:
            for _ in range(_RESTS_MAX):
                if not self._run_to_rest():
                    break
                self._is_woken = False
                if (callback := self._at_rest) is not None:
                    self._at_rest = None
                    callback()
                if not self._is_woken:
                    break
        finally:
            self.turns.running_for = None
            set_thread_loop(self.host)
            sys.set_asyncgen_hooks(*hooks)
            self._is_scheduled = False
            if self._is_woken or self._ready:
                self._wake()

    def _run_to_rest(self) -> bool:
        """Runs the code that is ready. Returns False if it needs another turn."""
        ready = self._ready
        for _ in range(_ROUNDS_MAX):
            if not ready:
                if self.is_guest:
                    break
                self._busy_turns = 0
                if not (self._jobs and self._end_first_job()):
                    return True
            for _ in range(len(ready)):
                handle, callback, args, context = ready.popleft()
                try:
                    if not handle.cancelled():
                        context.run(callback, *args)
                except SystemExit, KeyboardInterrupt:  # a task raises them here too, but its awaiter gets them
                    pass
                except BaseException as failure:
                    self.call_exception_handler({"message": f"Exception in {callback!r}", "exception": failure})
        self._busy_turns = (self._busy_turns + 1) % _BUSY_TURNS_MAX
        return not self._busy_turns

    def _close_generator(self, generator: AsyncGenerator[Any]) -> None:
        self.call_soon(self.create_task, generator.aclose())

    def call_soon(self, callback: Any, *args: Any, context: Any = None) -> asyncio.Handle:  # type: ignore[override]
        variables = contextvars.copy_context() if context is None else context
        handle = asyncio.Handle(callback, args, self, variables)
        self._ready.append((handle, callback, args, variables))
        self._wake()
        return handle

    def create_future(self) -> asyncio.Future[Any]:
        return asyncio.Future(loop=self)

    def create_task(self, coro: Any, **options: Any) -> Any:
        if isinstance(coro, asyncio.Future):  # a journal call
            if coro.stands_for_task(options.get("name")):  # type: ignore[attr-defined]
                return coro
        elif not asyncio.iscoroutine(coro):
            raise TypeError(f"a coroutine was expected, got {coro!r}")
        task = Branch(coro, self, **options)
        if len(self.tasks) >= self._tasks_max:
            self.tasks = [one for one in self.tasks if not one.done() or unhandled_error_of(one) is not None]
            self._tasks_max = max(2 * len(self.tasks), _TASKS_KEPT_MIN)
        self.tasks.append(task)
        note_task(task, self._replayer.context)
        return task

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        if not isinstance(context.get("exception"), Suspended):
            self.host.call_exception_handler(context)

    def time(self) -> float:
        return self.host.time()

    def get_debug(self) -> bool:
        return False

    def get_task_factory(self) -> None:
        return None

    def is_running(self) -> bool:
        return self.host.is_running()

    def is_closed(self) -> bool:
        return self.host.is_closed()

    # ---- outside work

    def run_in_executor(self, executor: Any, func: Any, *args: Any) -> asyncio.Future[Any]:  # type: ignore[override]
        return self._add_job(self.host.run_in_executor(executor, func, *args))

    def run_on_host(self, coroutine: Coroutine[Any, Any, Any]) -> asyncio.Future[Any]:
        """Runs one of the package's own coroutines on the host, where it can use the network."""
        return self._add_job(asyncio.Task(coroutine, loop=self.host))

    def _add_job(self, job: asyncio.Future[Any]) -> asyncio.Future[Any]:
        future = self.create_future()
        future.add_done_callback(lambda _: job.cancel())
        job.add_done_callback(self._wake)
        self._jobs.append((job, future))
        return future

    def _end_first_job(self) -> bool:
        """Returns whether that job has ended. Jobs end in the order of their starts, so every replay sees the same."""
        job, future = self._jobs[0]
        if not (job.done() or future.done()):
            return False
        self._jobs.popleft()
        if future.done() or job.cancelled():
            future.cancel()
        elif (failure := job.exception()) is not None:
            future.set_exception(failure)
        else:
            future.set_result(job.result())
        return True

    def note_wait(self, coroutine: object, future: asyncio.Future[Any]) -> None:
        """Counts a wait for a thread as a job, although the loop has not started that thread."""
        if is_thread_job(future) or any(map(is_in_thread_call, frames_in(coroutine))):
            self._thread_waits[future] = None
            future.add_done_callback(self._thread_waits.pop)

    def call_later(self, delay: float, callback: Any, *args: Any, context: Any = None) -> Any:  # type: ignore[override]
        if delay <= 0:
            return self.call_soon(callback, *args, context=context)
        return self.call_at(self.time() + delay, callback, *args, context=context)

    def call_at(self, when: float, callback: Any, *args: Any, context: Any = None) -> Any:  # type: ignore[override]
        key, variables = object(), contextvars.copy_context() if context is None else context
        self.has_timer()  # drops those that are canceled
        timer = self._timers[key] = self.host.call_at(when, self._fire, key, callback, args, variables)
        return timer

    def _fire(self, key: object, callback: Callable[..., object], args: Any, variables: contextvars.Context) -> None:
        self._ready.append((self._timers.pop(key), callback, args, variables))
        self._wake()

    def call_soon_threadsafe(self, callback: Any, *args: Any, context: Any = None) -> asyncio.Handle:  # type: ignore[override]
        """An unknown thread is a bug during a journal call, because a replay may see the two in another order."""
        if host_loop() is not self.host and in_step.get() is None and self.machine.is_waiting:
            self.call_soon(self._check_thread)
        return self.call_soon(callback, *args, context=context)

    def _check_thread(self) -> None:
        """Runs on the loop, because a known thread can end before the code that has started it begins to wait."""
        if not self.has_job() and self.machine.ending is None:
            self._refuse(f"{_THREAD_WAIT}, during a journal call; move that wait into a step")

    def _refuse(self, message: str) -> None:
        self._replayer.note(OUTSIDE, message)

    def _refuse_io(self, method: str, /, *_: object, **__: object) -> None:
        self._refuse(f"the function does I/O outside steps, through the event loop's {method}; move it into a step")
        self._replayer.raise_if_over()


_IO_PREFIXES = ("add_", "connect_", "create_", "get", "sendfile", "sock_", "start_tls", "subprocess_")
for _name in vars(asyncio.AbstractEventLoop).keys() - vars(RunLoop).keys() - {"get_exception_handler"}:
    if _name.startswith(_IO_PREFIXES):
        setattr(RunLoop, _name, functools.partialmethod(RunLoop._refuse_io, _name))
