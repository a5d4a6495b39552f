"""Separates the options of a step from the keywords for its function, and chooses its retry policy."""

import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ...authoring.defaults import check_options
from ...errors import InvalidArgumentError
from ...messages.exchange import milliseconds
from ...messages.specs import _retry
from ...values.hints import signature_of
from ..drivers.places import Scope, scope_here
from ..drivers.replayer import Replayer
from ..results.typed_errors import Classes, classes_of

_RETRY_OPTIONS = ("max_attempts", "backoff", "backoff_multiplier", "backoff_max", "backoff_jitter")
_DEFAULT_ATTEMPTS = 10


class Options(NamedTuple):
    """The options of one step."""

    retry: Mapping[str, int]
    persists: bool
    """Whether the step parks its run from its first failure, and ends only by a deliberate error or its own limit."""
    keeps_trying: bool
    """Whether the step parks its run after the tries in ``retry``, because nobody has chosen that number."""
    is_undoable: bool
    """Whether the step is in an undo block. A stopped try then lasts until its threads have ended, so that the undo
    cannot overtake its effect."""
    timeout_seconds: float
    raises: Classes
    result_type: Any


class StepOptions:
    """Reads the options of each step in one attempt."""

    def __init__(self, replayer: Replayer) -> None:
        self._replayer = replayer
        self._usual: Options | None = None  # of a step without keywords, outside all scopes

    def take(self, name: str, function: Callable[..., Any], kwargs: dict[str, Any]) -> Options:
        """Removes the step's options from ``kwargs``, and returns them. Raises InvalidArgumentError."""
        if not callable(function):
            getattr(function, "close", bool)()  # a coroutine would warn that it was never awaited
            raise InvalidArgumentError(
                f"must be callable, got {function!r:.200}",
                field="function",
                next_step="pass the function and its arguments, as in ctx.step(name, function, argument)",
            )
        scope = scope_here(self._replayer.context)
        if kwargs or scope is not None or not self._replayer.policy.has_node:  # direct calls bring their own rules
            return self._take_all(name, function, kwargs, scope)
        if self._usual is None:
            self._usual = self._take_all(name, function, kwargs, None)
        return self._usual

    def _take_all(
        self, name: str, function: Callable[..., Any], kwargs: dict[str, Any], scope: Scope | None
    ) -> Options:
        persists = scope is not None and scope.persists
        retry = self._take_retry(name, function, kwargs) if kwargs else {}
        has_own_rule = persists or retry.get("max_attempts")
        keeps_trying = not has_own_rule and self._has_default_attempts()
        retry = {**self._inherited_retry(persists=persists), **retry}
        timeout = _timeout_of(_take("step_timeout", function, kwargs))
        raises = () if (classes := _take("raises", function, kwargs)) is None else classes_of(classes)
        is_undoable = scope is not None and scope.is_undoable
        return Options(retry, persists, keeps_trying, is_undoable, timeout, raises, kwargs.pop("result_type", None))

    def _take_retry(self, name: str, function: Callable[..., Any], kwargs: dict[str, Any]) -> dict[str, int]:
        replayer = self._replayer
        given = {option: kwargs.pop(option) for option in _RETRY_OPTIONS if option in kwargs}
        check_options(given)
        for option in () if replayer.is_replaying else given:
            if _declares(function, option) and option not in getattr(function, "keywords", ()):
                problem = f"{option} is an option of the step {name!r}, so its function does not get it"
                replayer.warn_once(f"{problem}; to pass it, use functools.partial")
        return _retry(*(given.get(option, 0) for option in _RETRY_OPTIONS))

    def _inherited_retry(self, *, persists: bool) -> dict[str, int]:
        """The retry policy that a step inherits from the workflow. The task's sender or queue can lower the tries."""
        replayer = self._replayer
        retry = dict(replayer.declared_retry)
        sent = replayer.context._assignment["spec"].get("retry", {})
        chosen = retry.pop("max_attempts", 0), 0 if sent.get("has_default_attempts") else sent.get("max_attempts")
        if not persists:
            retry["max_attempts"] = min(filter(None, chosen), default=_DEFAULT_ATTEMPTS)
        return retry

    def _has_default_attempts(self) -> bool:
        """Whether neither the workflow, nor its sender, nor its queue has set ``max_attempts``."""
        sent = self._replayer.context._assignment["spec"].get("retry", {})
        is_default = sent.get("has_default_attempts") or sent.get("max_attempts") == sent.get("fallback_attempts")
        return is_default and not self._replayer.declared_retry.get("max_attempts")


def _take(option: str, function: Callable[..., Any], kwargs: dict[str, Any]) -> Any:
    """Removes an option from ``kwargs``, and returns it. None if it is missing, or is a parameter of the function."""
    return kwargs.pop(option) if option in kwargs and not _declares(function, option) else None


def _timeout_of(timeout: Any) -> float:
    """A ``step_timeout`` in seconds; 0 for none."""
    if timeout is None:
        return 0.0
    if (limit_ms := milliseconds(timeout, "step_timeout")) <= 0:
        raise InvalidArgumentError(f"must be more than 0 seconds, got {timeout!r}", field="step_timeout")
    return min(limit_ms / 1000, threading.TIMEOUT_MAX)


def misfit_of(function: Callable[..., Any], args: Sequence[Any], kwargs: Mapping[str, Any]) -> str:
    """Why the function cannot take these arguments; empty if it can, or if that is unknown."""
    with suppress(TypeError, ValueError):  # many built-in functions have no signature
        signature = signature_of(function, follow_wrapped=False)
        try:
            signature.bind(*args, **kwargs)
        except TypeError as failure:
            return str(failure)
    return ""


def _declares(function: Callable[..., Any], name: str) -> bool:
    """Whether the function, or the one that it wraps, has a parameter of this name."""
    for follow_wrapped in (False, True):
        with suppress(TypeError, ValueError):  # many built-in functions have no signature
            if name in signature_of(function, follow_wrapped=follow_wrapped).parameters:
                return True
    return False
