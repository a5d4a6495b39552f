"""The words of errors about a task function's signature."""

import functools
import inspect
from collections.abc import Callable, Iterable
from typing import Any

from ..client.task_calls import TASK_OPTIONS
from ..messages.celery_hints import OPTIONS, celery_hint


def name_and_place(function: Callable[..., Any]) -> str:
    """Such as ``resize() at /app/tasks.py:12``. It looks through decorators and partials."""
    function = inspect.unwrap(function)
    while isinstance(function, functools.partial):
        function = inspect.unwrap(function.func)
    name = getattr(function, "__name__", type(function).__name__)
    method = vars(function).get("__init__") if isinstance(function, type) else type(function).__call__
    code = getattr(function, "__code__", None) or getattr(method, "__code__", None)
    return f"{name}() at {code.co_filename}:{code.co_firstlineno}" if code else f"{name}()"


def keyword_hint(refused: Iterable[str]) -> str:
    """A hint for the first of these keywords that looks like an option; empty if none does."""
    for name in refused:
        if name in OPTIONS:
            return celery_hint(name, OPTIONS)
        if name in TASK_OPTIONS or name == "submit_timeout":
            return f"all keywords go to the function, so set the option with .with_options({name}=...)"
    return ""
