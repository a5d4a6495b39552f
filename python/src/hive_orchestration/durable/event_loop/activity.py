"""Makes an event loop report which callbacks, timers and tasks a function starts.

The loop is an instance of a subclass of whichever class is installed, which overrides a few public methods. So this
works with any loop and task factory.
"""

from __future__ import annotations

import asyncio
import contextvars
import functools
import itertools
import math
from collections.abc import Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from typing import Any
from weakref import WeakSet

from ...base.awaiters import variables_of
from ...base.forks import lock_of_module
from ...base.interpreter import bound_to, handles_of, is_task_step, is_timeout, unhandled_error_of
from ...context import Context, current
from ..drivers.places import in_hook, in_step, note_task
from ..outcomes import Suspended

_KEPT_MIN = 64

next_ticket = itertools.count().__next__
"""Orders the callbacks that are scheduled on any loop."""

_lock = lock_of_module()
_activities: dict[tuple[object, int], Activity] = {}  # by loop, and by the id of the task's context


class Timer:
    """A function's timer. It wraps the timer's callback, to note when that has fired."""

    handle: asyncio.Handle

    def __init__(self, when: float, callback: Callable[..., object], args: tuple[Any, ...], *, is_hooks: bool) -> None:
        self.when = when
        self.callback = callback
        self.args = args
        self.is_hooks = is_hooks
        self.has_fired = False

    def __call__(self, *args: Any) -> None:
        self.has_fired = True
        self.callback(*args)

    def __repr__(self) -> str:
        return repr(self.callback)


class Activity:
    """What the code of one function, without its steps, has started on one loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop, owner: object) -> None:
        self.tasks: list[asyncio.Task[Any]] = []
        """The tasks that the function has created, without those of hooks. Some that have ended well are dropped."""
        self.timers: list[Timer] = []
        """The function's timers. Some may have fired or been canceled."""
        self.woken_ticket = next_ticket()
        """The :func:`next_ticket` of the latest callback that was scheduled for the function."""
        self.only_task: asyncio.Task[Any] | None = None
        """The function's task, as long as the function has started no other task, callback or timer."""
        self.has_set_timeout = False
        self.is_told = False
        """Whether the loop reports the function's callbacks, timers and tasks to this object."""
        self._loop = loop
        self._owner = owner
        self._outer_step = in_step.get()  # an eager child can run inside its parent's step
        self._users = 0
        self._first_due = math.inf  # no pending timer is due earlier
        self._started: WeakSet[asyncio.Task[Any]] | None = None  # also tasks that create_task has not made
        self._markers: list[asyncio.TimerHandle] = []  # they tell when the timers from before the watch have fired
        self._on_task: Callable[[asyncio.Task[Any]], None] | None = None
        self._may_miss_tasks = False
        self._tasks_max = self._timers_max = _KEPT_MIN

    def owns(self, variables: contextvars.Context) -> bool:
        """Whether code that has these context variables belongs to the function, and not to one of its steps."""
        return variables.get(current) is self._owner and variables.get(in_step) is self._outer_step

    def own_tasks(self, branches: Iterable[asyncio.Task[Any]]) -> list[asyncio.Task[Any]]:
        """The waiting tasks that run with the function's variables. A branch can have been given others."""
        waiting = ((task, variables_of(task)) for task in {*branches, *(self._started or ())})
        return [task for task, variables in waiting if variables is not None and self._is_branch(variables)]

    def pending_timers(self) -> list[Timer]:
        """The timers that are still to fire."""
        self.timers = [timer for timer in self.timers if not (timer.has_fired or timer.handle.cancelled())]
        return self.timers

    def has_due_timer(self) -> bool:
        """Whether the loop is about to run one of the timers."""
        now = self._loop.time()
        if self._first_due <= now:
            self._first_due = min((timer.when for timer in self.pending_timers()), default=math.inf)
        return self._first_due <= now

    def find_missed_tasks(self) -> None:
        """Adds the tasks that were running or ready when the watch began, and so could not be seen. Call at rest."""
        if self._may_miss_tasks:
            self._find_tasks({})
            self._may_miss_tasks = False

    def report_tasks(self, on_task: Callable[[asyncio.Task[Any]], None]) -> None:
        """From now on, calls ``on_task`` where the function creates a task."""
        self._on_task = on_task

    def release(self) -> None:
        """Ends one :func:`watch`. Any thread may call it."""
        loop = self._loop
        with _lock:
            self._users -= 1
            if self._users or not self.is_told:
                return
            self.is_told, self._on_task = False, None
            del _activities[loop, id(self._owner)]
        while self._markers:
            with suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(self._markers.pop().cancel, context=unowned_variables())

    def _is_branch(self, variables: contextvars.Context) -> bool:
        return self.owns(variables) and not variables.get(in_hook)

    def _note_started(self, task: asyncio.Task[Any]) -> None:
        if self._started is None:
            self._started = WeakSet()
        self._started.add(task)

    def _add_task(self, task: asyncio.Task[Any]) -> None:
        if len(self.tasks) >= self._tasks_max:
            self.tasks = [one for one in self.tasks if not one.done() or unhandled_error_of(one) is not None]
            self._tasks_max = max(2 * len(self.tasks), _KEPT_MIN)
        self.tasks.append(task)
        self.only_task = None
        if self._on_task is not None:
            self._on_task(task)

    def _add_timer(self, timer: Timer, handle: asyncio.Handle) -> None:
        if len(self.timers) >= self._timers_max:
            self._timers_max = max(2 * len(self.pending_timers()), _KEPT_MIN)
        timer.handle = handle
        self._first_due = min(self._first_due, timer.when)
        self.has_set_timeout |= is_timeout(timer.callback)
        self.timers.append(timer)
        self.only_task = None

    def _find_tasks(self, starting: dict[int, contextvars.Context]) -> None:
        for task in asyncio.all_tasks(self._loop).difference(self.tasks):
            variables = variables_of(task) or starting.get(id(task))
            if variables is not None and self._is_branch(variables):
                self._add_task(task)

    def _catch_up(self) -> None:
        """Looks once for what the function has started before anybody knew that it is durable."""
        loop = self._loop
        ready = handles_of(loop, are_timers=False) or ()
        self._find_tasks({id(bound_to(callback)): variables for _, callback, _, variables in ready})
        self._may_miss_tasks = True
        for handle, callback, args, variables in handles_of(loop, are_timers=True) or ():
            if not handle.cancelled() and self.owns(variables):
                timer = Timer(handle.when(), callback, args, is_hooks=variables.get(in_hook) is True)
                self._add_timer(timer, handle)
                marker = loop.call_at(timer.when, setattr, timer, "has_fired", True, context=unowned_variables())
                self._markers.append(marker)


def take_over(loop: asyncio.AbstractEventLoop) -> bool:
    """Makes the loop report its work from now on. Returns False if its class is written in C, and cannot be replaced.

    The installed policy makes and configures a loop, so the subclass can only be set afterwards."""
    if not hasattr(loop, "_tells_hive"):
        try:
            loop.__class__ = _telling_class(type(loop))  # type: ignore[arg-type]
        except TypeError:
            return False
    return True


def watch(owner: object, *, has_begun: bool = False) -> Activity:
    """Begins to watch what the task context ``owner`` starts on the running loop. End with :meth:`Activity.release`.

    ``has_begun``: the function may have started things already."""
    loop = asyncio.get_running_loop()
    is_told = take_over(loop)  # a plain function can run a loop of its own
    with _lock:
        is_new = (loop, id(owner)) not in _activities
        activity = Activity(loop, owner) if is_new else _activities[loop, id(owner)]
        if is_told:
            _activities[loop, id(owner)], activity.is_told = activity, True
        activity._users += 1
    if is_new and has_begun:
        activity._catch_up()
    elif is_new and is_told:
        activity.only_task = asyncio.current_task(loop)
    return activity


def unowned_variables() -> contextvars.Context:
    """Context variables for a callback of the runtime itself, so that it counts as no function's work."""
    variables = contextvars.Context()
    variables.run(in_step.set, object())
    return variables


def _activity_of(loop: object, variables: contextvars.Context) -> Activity | None:
    owner = variables.get(current)
    activity = _activities.get((loop, id(owner)))
    return activity if activity is not None and variables.get(in_step) is activity._outer_step else None


def _telling_soon(base: type, method: str) -> Callable[..., Any]:
    def schedule(loop: Any, callback: Any, *args: Any, context: Any = None) -> Any:
        if not _activities:
            return getattr(base, method)(loop, callback, *args, context=context)
        variables = contextvars.copy_context() if context is None else context
        handle = getattr(base, method)(loop, callback, *args, context=variables)
        if activity := _activity_of(loop, variables):
            activity.woken_ticket = next_ticket()
            if (task := bound_to(callback)) is not activity.only_task or not is_task_step(callback):
                activity.only_task = None
            if not args and isinstance(task, asyncio.Task):
                activity._note_started(task)
        return handle

    return schedule


def _set_timer(loop: Any, schedule: Callable[..., Any], when: float, callback: Any, args: Any, *, context: Any) -> Any:
    variables = contextvars.copy_context() if context is None else context
    # Loops implement call_later with call_at, or the other way round.
    if type(callback) is Timer or (activity := _activity_of(loop, variables)) is None:
        return schedule(callback, *args, context=variables)
    timer = Timer(when, callback, args, is_hooks=variables.get(in_hook) is True)
    activity._add_timer(timer, schedule(timer, *args, context=variables))
    return timer.handle


def watched_job(function: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps a job for another thread, so that the worker notices if it outlives the calling task's stop."""
    owner, step = current.get(None), in_step.get()

    def call(*args: Any, **kwargs: Any) -> Any:
        with (owner or Context())._hive_handler(step if hasattr(step, "hung_at") else None, is_async=False):
            return function(*args, **kwargs)

    return call


@functools.cache
def _telling_class(base: Any) -> Any:
    class Telling(base):  # type: ignore[misc]
        __slots__ = ()
        _tells_hive = True

        call_soon = _telling_soon(base, "call_soon")
        call_soon_threadsafe = _telling_soon(base, "call_soon_threadsafe")

        def call_at(self, when: float, callback: Any, *args: Any, context: Any = None) -> Any:
            return _set_timer(self, functools.partial(base.call_at, self, when), when, callback, args, context=context)

        def call_later(self, delay: float, callback: Any, *args: Any, context: Any = None) -> Any:
            schedule = functools.partial(base.call_later, self, delay)
            return _set_timer(self, schedule, self.time() + delay, callback, args, context=context)

        def create_task(self, coro: Any, **options: Any) -> Any:
            activity = _activity_of(self, contextvars.copy_context()) if _activities else None
            if activity is None or in_hook.get():
                return base.create_task(self, coro, **options)
            is_journal_call = isinstance(coro, asyncio.Future) and hasattr(coro, "as_task")
            if is_journal_call:  # a task factory's wrapper would hide it
                if (task := coro.as_task(**options)) is coro:
                    return task
            else:
                task = base.create_task(self, coro, **options)
            activity._add_task(task)
            note_task(task, current.get(None))
            return task

        def run_in_executor(self, executor: Any, func: Any, *args: Any) -> Any:
            is_thread_pool = type(executor) is ThreadPoolExecutor  # a subclass may pickle the function
            job = base.run_in_executor(self, executor, watched_job(func) if is_thread_pool else func, *args)
            if not isinstance(unhandled_error_of(job), Suspended):
                return job
            # In Python 3.14, a fast job is done at once. Its joins must first be prepared for the suspension.
            later: Future[Any] = Future()
            self.call_soon(later.set_exception, job.exception())
            return asyncio.wrap_future(later, loop=self)

        def call_exception_handler(self, context: dict[str, Any]) -> None:
            if not isinstance(context.get("exception"), Suspended):  # a callback may let it pass, as a task does
                base.call_exception_handler(self, context)

    Telling.__name__, Telling.__qualname__, Telling.__module__ = base.__name__, base.__qualname__, base.__module__
    return Telling
