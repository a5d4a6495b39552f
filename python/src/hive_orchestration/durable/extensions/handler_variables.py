"""Gives each handler its own context variables, without the cost of an asyncio task."""

import contextvars
import inspect
from collections.abc import Callable, Coroutine, Generator
from typing import Any

from ..extension import Suspended

_UNSET = object()


def call_isolated(handler: Callable[..., Any], *args: Any) -> Any:
    """Runs the handler, and the coroutine that it may return, in a copy of the current context."""
    variables = contextvars.copy_context()
    result = _run(variables, handler, *args)
    return _Isolated(result, variables) if inspect.iscoroutine(result) else result


def _run(variables: contextvars.Context, function: Callable[..., Any], *args: Any) -> Any:
    try:
        return variables.run(function, *args)
    except Suspended:  # no handler follows, and the function's cleanup must know that it has restarted
        _set_here(variables)
        raise


def _set_here(variables: contextvars.Context) -> list[contextvars.Token[Any]]:
    return [variable.set(value) for variable, value in variables.items() if variable.get(_UNSET) is not value]


class _Isolated(Generator[Any, Any, Any]):
    """Runs a coroutine in its own context ``variables``. While it waits, its task gets their values too, because the
    runtime reads shields and scopes from the task."""

    def __init__(self, coroutine: Coroutine[Any, Any, Any], variables: contextvars.Context) -> None:
        self._coroutine = coroutine
        self._variables = variables
        self._tokens: list[contextvars.Token[Any]] = []

    def __await__(self) -> Generator[Any, Any, Any]:
        return self

    def __getattr__(self, name: str) -> Any:
        """Forwards to the coroutine, so that code that follows a chain of awaits still finds where it waits."""
        return getattr(self._coroutine, name)

    def send(self, value: Any) -> Any:
        return self._advance(self._coroutine.send, value)

    def throw(self, *failure: Any) -> Any:
        return self._advance(self._coroutine.throw, *failure)

    def close(self) -> None:
        """Closes the coroutine without resetting the tokens. The garbage collector calls this in any context, where
        they are not valid."""
        self._variables.run(self._coroutine.close)

    def _advance(self, resume: Callable[..., Any], *args: Any) -> Any:
        for token in self._tokens:
            token.var.reset(token)
        awaited = _run(self._variables, resume, *args)
        self._tokens = _set_here(self._variables)
        return awaited
