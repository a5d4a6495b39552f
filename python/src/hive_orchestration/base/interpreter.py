"""All that the workflow runtime reads or changes of the internals of CPython and asyncio.

``tests/test_interpreter.py`` fails when one of them disappears. An object without the attribute counts as having none.
"""

import asyncio
import contextvars
import functools
import inspect
import sys
from collections.abc import Iterator, Sequence
from contextlib import suppress
from types import FrameType
from typing import Any

thread_loop, set_thread_loop = asyncio._get_running_loop, asyncio._set_running_loop
# asyncio keeps the current task for each thread, and not for each loop.
swap_current_task = vars(asyncio.tasks)["_swap_current_task"]

_RUN_CALLBACK = asyncio.Handle._run.__code__
_AWAITING = inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR
_HEAP_TYPE = 1 << 9


def waiter_of(task: object) -> Any:
    """The future that a task waits for; None while it is ready to run."""
    return getattr(task, "_fut_waiter", None)


def callbacks_of(future: object) -> Sequence[tuple[Any, contextvars.Context]]:
    """The done callbacks of a future, each with its variables."""
    return getattr(future, "_callbacks", None) or ()


def gathered_by(future: object) -> Sequence[Any]:
    """The members, if ``asyncio.gather`` has made the future."""
    return getattr(future, "_children", ())


def unhandled_error_of(task: Any) -> BaseException | None:
    """The exception of a task, if nobody has retrieved it. This does not retrieve it."""
    return task._exception if getattr(task, "_log_traceback", False) else None


def allow_dropping(task: Any) -> None:
    """asyncio does not complain if this task is collected unfinished. ``gather`` does the same for its own tasks."""
    task._log_destroy_pending = False


def parent_task_of(group: object) -> Any:
    """The task that has entered an ``asyncio.TaskGroup``."""
    return getattr(group, "_parent_task", None)


def bound_to(callback: object) -> Any:
    """The object of a method, or the task that a callback of asyncio starts or wakes; otherwise None."""
    return getattr(callback, "__self__", None)


def has_cancel_due(task: object) -> bool:
    """Whether a running task has been canceled, which it learns when it next waits."""
    return getattr(task, "_must_cancel", False)


def held_by(callback: Any) -> Iterator[Any]:
    """The objects that a callback is bound to, or closes over."""
    if isinstance(callback, functools.partial):
        yield from callback.args
        callback = callback.func
    yield bound_to(callback)
    for cell in getattr(callback, "__closure__", None) or ():
        with suppress(ValueError):  # it is empty
            yield cell.cell_contents


def is_built_in(kind: type) -> bool:
    """Whether the class is compiled into the interpreter or an extension, and not made at run time."""
    return not kind.__flags__ & _HEAP_TYPE


def asyncio_name_of(callback: object) -> str:
    """The qualified name of a function of asyncio; empty for any other callback."""
    is_asyncio = (getattr(callback, "__module__", None) or "").startswith("asyncio.")
    return getattr(callback, "__qualname__", "") if is_asyncio else ""


def is_observer(callback: object) -> bool:
    """Whether it is the done callback of wait or shield, which pass no cancel on."""
    return asyncio_name_of(callback).startswith(("_wait.", "shield."))


def is_in_unordered_join(task: object) -> bool:
    """Whether ``asyncio.as_completed`` awaits it, which starts coroutines in a set's order."""
    return any(asyncio_name_of(one).startswith(("as_completed.", "_AsCompleted")) for one, _ in callbacks_of(task))


def is_thread_job(future: object) -> bool:
    """Whether ``run_in_executor`` or ``wrap_future`` has made the future."""
    return any(asyncio_name_of(one).endswith("_call_check_cancel") for one, _ in callbacks_of(future))


def is_loop_main(task: object) -> bool:
    """Whether its loop runs only until this task ends."""
    return any("run_until_complete" in getattr(one, "__qualname__", "") for one, _ in callbacks_of(task))


def frames_of(task: Any) -> Iterator[FrameType]:
    """The frames in which a task waits, from the outermost one. A running task shows only that one.

    Another thread than that of the task's loop may read only the first."""
    return frames_in(task.get_coro())


def frames_in(awaited: Any) -> Iterator[FrameType]:
    """Like :func:`frames_of`, for a coroutine."""
    while True:
        for kind, link in (("cr", "cr_await"), ("gi", "gi_yieldfrom"), ("ag", "ag_await")):
            if (frame := getattr(awaited, f"{kind}_frame", None)) is not None:
                yield frame
                awaited = getattr(awaited, link)
                break
        else:
            return


def module_of(frame: FrameType) -> str:
    """The name of the module whose code the frame runs."""
    return str(frame.f_globals.get("__name__", ""))


def function_of(frame: FrameType) -> str:
    """The name of the function that the frame runs."""
    return frame.f_code.co_name


def calling_module() -> str:
    """The name of the module that has called the function that asks."""
    return module_of(sys._getframe(2))


def is_loop_on_stack() -> bool:
    """Whether the calling code runs inside a coroutine, or a callback of asyncio's own loop."""
    frame: FrameType | None = sys._getframe(1)
    while frame is not None:
        code = frame.f_code
        if code.co_flags & _AWAITING or code is _RUN_CALLBACK:
            return True
        frame = frame.f_back
    return False


def waited_by(task: object) -> Sequence[Any]:
    """The members of the ``asyncio.wait`` in which a task waits."""
    for frame in frames_of(task):
        if (module_of(frame), frame.f_code.co_name) == ("asyncio.tasks", "_wait"):
            return list(frame.f_locals.get("fs", ()))
    return ()
