"""The options of a step that release 1.1.0 passed on to the step's function."""

from __future__ import annotations

import functools
import threading
from contextlib import suppress
from typing import Any, Callable

from ..errors import InvalidArgumentError
from ..messages.exchange import milliseconds
from ..values.hints import signature_of
from .journal import Journal
from .typed_errors import Classes, classes_of

_PASSED_ON = {
    "step_timeout": ("is no time limit for", "for a limit"),
    "raises": ("keeps no exception of", "to keep them"),
}


class StepOptions:
    """Each method removes its keyword, unless that goes to the function."""

    def __init__(self, journal: Journal) -> None:
        self._journal = journal
        self._passed_on: set[str] = set()

    def take_timeout(self, name: str, function: Callable[..., Any], kwargs: dict[str, Any]) -> float:
        """``step_timeout`` in seconds; 0 for none."""
        if (timeout := self._take("step_timeout", name, function, kwargs)) is None:
            return 0.0
        if (limit_ms := milliseconds(timeout, "step_timeout")) <= 0:
            raise InvalidArgumentError(f"must be more than 0 seconds, got {timeout!r}", field="step_timeout")
        return min(limit_ms / 1000, threading.TIMEOUT_MAX)

    def take_raises(self, name: str, function: Callable[..., Any], kwargs: dict[str, Any]) -> Classes:
        """The classes of ``raises``."""
        if (raises := self._take("raises", name, function, kwargs)) is None:
            return ()
        self._journal.require_level("raises=")
        return classes_of(raises)

    def _take(self, option: str, name: str, function: Callable[..., Any], kwargs: dict[str, Any]) -> Any:
        journal = self._journal
        if _declares(function, option):
            return None
        if journal.policy.reserves_step_options or not _may_take_any(function):
            return kwargs.pop(option)
        if option not in self._passed_on and not journal.is_replaying:
            self._passed_on.add(option)
            effect, purpose = _PASSED_ON[option]
            problem = f"{option} {effect} the step {name!r}, because it goes to the function"
            journal.warn(f"{problem}; {purpose}, use @workflow or an undecorated function without **kwargs")
        return None


def _declares(function: Callable[..., Any], name: str) -> bool:
    """Whether the function, or the one that it wraps, has a parameter of this name."""
    for follow_wrapped in (False, True):
        with suppress(TypeError, ValueError):  # many built-in functions have no signature
            if name in signature_of(function, follow_wrapped=follow_wrapped).parameters:
                return True
    return False


def _may_take_any(function: Callable[..., Any]) -> bool:
    """Whether the function may accept a keyword that it does not declare. A wrapper can use one for itself."""
    while isinstance(function, functools.partial):
        function = function.func
    if hasattr(function, "__signature__"):  # hides the real parameters
        return True
    try:
        parameters = signature_of(function, follow_wrapped=False).parameters
    except (TypeError, ValueError):
        return True
    return any(one.kind is one.VAR_KEYWORD for one in parameters.values())
