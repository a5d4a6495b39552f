"""Which keyword arguments a step's function takes."""

from __future__ import annotations

import functools
from contextlib import suppress
from typing import Any, Callable

from ..values.hints import signature_of


def declares(function: Callable[..., Any], name: str) -> bool:
    """Whether the function, or the one that it wraps, has a parameter of this name."""
    for follow_wrapped in (False, True):
        with suppress(TypeError, ValueError):  # many built-in functions have no signature
            if name in signature_of(function, follow_wrapped=follow_wrapped).parameters:
                return True
    return False


def may_take_any(function: Callable[..., Any]) -> bool:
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
