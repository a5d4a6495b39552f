"""Tells whether an event loop runs the current code, also under gevent.

asyncio records one running loop for each thread of the operating system. All greenlets of that thread see this loop,
although it runs in only one of them. After gevent's monkey patching, every thread is such a greenlet.
"""

import asyncio
import sys
import weakref
from collections.abc import Awaitable, Coroutine
from typing import Any

from .interpreter import is_loop_on_stack, set_thread_loop, swap_current_task, thread_loop


def running_loop() -> asyncio.AbstractEventLoop | None:
    """The event loop that runs the calling code; None if there is none, or if it runs in another greenlet."""
    loop = thread_loop()
    if loop is None or "greenlet" not in sys.modules or is_loop_on_stack():  # each greenlet has its own stack
        return loop
    # A loop that is written in C, such as uvloop, leaves no frame below its plain callbacks.
    is_native = not isinstance(loop, asyncio.BaseEventLoop)
    return loop if is_native and sys.modules["greenlet"].getcurrent().parent is None else None


def host_loop() -> asyncio.AbstractEventLoop | None:
    """Like :func:`running_loop`, but in a workflow's code, the loop that hosts the workflow's own."""
    loop = running_loop()
    return getattr(loop, "host", None) if hasattr(loop, "run_on_host") else loop


def on_host[T](coroutine: Coroutine[Any, Any, T]) -> Awaitable[T]:
    """Lets a workflow's code await a coroutine that uses the network. Elsewhere, this returns the coroutine."""
    run = getattr(thread_loop(), "run_on_host", None)
    return coroutine if run is None else run(coroutine)


def separate_loop() -> None:
    """Call at the start of a thread. If gevent has made it a greenlet, it still gets a running loop of its own.

    It can then call ``asyncio.run`` while other greenlets run loops, and they do not see its loop.
    """
    monkey = sys.modules.get("gevent.monkey")
    if monkey is not None and monkey.is_module_patched("threading"):
        _switcher_of(sys.modules["gevent"].get_hub()).separate()


class _LoopState:
    """What asyncio keeps for each thread."""

    def __init__(self) -> None:
        self._loop: asyncio.AbstractEventLoop | None = None
        self._generator_hooks: Any = (None, None)
        self._task: Any = None

    def switch_to(self, other: _LoopState) -> None:
        self._loop, self._generator_hooks = thread_loop(), sys.get_asyncgen_hooks()
        if self._loop is not None:
            self._task = swap_current_task(self._loop, None)
        set_thread_loop(other._loop)
        if other._loop is not None:
            swap_current_task(other._loop, other._task)
        sys.set_asyncgen_hooks(*other._generator_hooks)


class _Switcher:
    """Swaps asyncio's state at each switch to or from a separated greenlet of one thread."""

    def __init__(self) -> None:
        self._greenlet = sys.modules["greenlet"]
        self._states: weakref.WeakKeyDictionary[Any, _LoopState] = weakref.WeakKeyDictionary()
        self._shared = self._current = _LoopState()
        self._earlier_trace = self._greenlet.settrace(self._trace)

    def separate(self) -> None:
        current = self._greenlet.getcurrent()
        self._states.setdefault(current, _LoopState())
        self._enter(current)

    def _trace(self, event: str, greenlets: tuple[Any, Any]) -> None:
        self._enter(greenlets[1])
        if self._earlier_trace is not None:
            self._earlier_trace(event, greenlets)

    def _enter(self, greenlet: Any) -> None:
        while greenlet is not None and greenlet not in self._states:  # SQLAlchemy's greenlets use their parent's loop
            greenlet = greenlet.parent
        state = self._shared if greenlet is None else self._states[greenlet]
        if state is not self._current:
            self._current.switch_to(state)
            self._current = state


_switchers: weakref.WeakKeyDictionary[Any, _Switcher] = weakref.WeakKeyDictionary()


def _switcher_of(hub: Any) -> _Switcher:
    """gevent has one hub for each thread of the operating system."""
    if hub not in _switchers:
        _switchers[hub] = _Switcher()
    return _switchers[hub]
