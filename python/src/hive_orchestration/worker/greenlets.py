"""What process mode must do differently under gevent's monkey patching."""

import importlib
import sys
from collections.abc import Callable
from typing import Any

_PATCHED_MODULES = ("os", "queue", "select", "signal", "socket", "ssl", "subprocess", "time")


def are_threads_greenlets() -> bool:
    """If so, a blocking system call stops all threads."""
    return _is_patched("threading")


def as_signal_handler(function: Callable[[], None]) -> Callable[[], None]:
    """gevent runs signal handlers in its event loop, where nothing may block, not even the start of a thread."""

    def spawn() -> None:
        sys.modules["gevent"].spawn(function)

    return spawn if are_threads_greenlets() else function


def patching_code() -> str:
    """Statements that patch a new interpreter like this one. They must run before it imports this package."""
    choices = {"thread": are_threads_greenlets(), **{module: _is_patched(module) for module in _PATCHED_MODULES}}
    return f"import gevent.monkey; gevent.monkey.patch_all(**{choices!r}); " if any(choices.values()) else ""


def unpatched(module: str, name: str) -> Any:
    """A function of the standard library as it was before any monkey patching by gevent."""
    monkey = sys.modules.get("gevent.monkey")
    return getattr(importlib.import_module(module), name) if monkey is None else monkey.get_original(module, name)


def forget_greenlets() -> None:
    """In a forked process: keep the program's other greenlets from running. Unlike threads, they survive a fork."""
    if not are_threads_greenlets() and not _is_patched("socket"):
        return
    gevent = sys.modules["gevent"]
    gevent.reinit()  # or destroying the event loop would change that of the parent
    hub, current = gevent.get_hub(), gevent.getcurrent()
    if current is not hub.parent:  # a destroyed hub switches to its parent, which must be this greenlet
        current.parent = hub.parent
        hub.parent = current
    hub.destroy(destroy_loop=True)


def _is_patched(module: str) -> bool:
    monkey = sys.modules.get("gevent.monkey")
    return monkey is not None and bool(monkey.is_module_patched(module))
