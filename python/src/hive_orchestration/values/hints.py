"""Reads the annotations of a task function, including postponed ones and those that cannot be evaluated."""

import inspect
import sys
import typing
from annotationlib import Format
from collections.abc import Callable
from types import FrameType, SimpleNamespace
from typing import Any


def signature_of(function: Callable[..., Any], *, follow_wrapped: bool = True) -> inspect.Signature:
    """The signature, without failing on a name that is imported only under ``TYPE_CHECKING``."""
    return inspect.signature(function, follow_wrapped=follow_wrapped, annotation_format=Format.FORWARDREF)


class Hints:
    """Evaluates annotations in the scope of one function. Create it while the function is being decorated."""

    def __init__(self, function: Callable[..., Any]) -> None:
        while hasattr(function, "func"):  # functools.partial
            function = function.func
        function = inspect.unwrap(function)
        module = sys.modules.get(getattr(function, "__module__", ""))
        self._globals: dict[str, Any] = getattr(function, "__globals__", None) or getattr(module, "__dict__", {})
        self._locals = _local_classes(function)

    def resolve(self, annotation: Any) -> Any:
        """The type that an annotation means; ``Any`` if there is none, or if it names something undefined."""
        if annotation is inspect.Parameter.empty:
            return Any
        try:
            holder: Any = SimpleNamespace(__annotations__={"value": annotation})
            return typing.get_type_hints(holder, self._globals, self._locals, include_extras=True)["value"]
        except Exception:  # An annotation can be any expression, and is none of our business unless it is a type.
            return Any


def text_of_annotation(annotation: Any) -> str:
    """The source text of a postponed annotation; empty for one that is already evaluated."""
    return annotation if isinstance(annotation, str) else str(getattr(annotation, "__forward_arg__", ""))


def _local_classes(function: Callable[..., Any]) -> dict[str, Any]:
    """The classes in the function that defines ``function``. Postponed annotations have no other way to them."""
    code = getattr(function, "__code__", None)
    if code is None or "<locals>" not in function.__qualname__:
        return {}
    frame: FrameType | None = sys._getframe(1)
    while frame is not None and not any(constant is code for constant in frame.f_code.co_consts):
        frame = frame.f_back
    names = {} if frame is None else frame.f_locals
    return {name: value for name, value in names.items() if isinstance(value, type)}
