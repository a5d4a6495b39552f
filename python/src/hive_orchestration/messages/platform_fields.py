"""Where the platform's fields and call shapes go in hive. The fields that hive lacks are annotations of the task."""

import functools
import json
from collections.abc import Callable, Mapping, Sequence
from typing import Any, TypeVar, cast

from ..base.framework import is_lazy_text
from ..errors import InvalidArgumentError
from .exchange import encode

Function = TypeVar("Function", bound=Callable[..., Any])

FIRST_PHASE = "start"


def annotations_of(values: Mapping[str, Any], field: str) -> dict[str, str]:
    """The values as annotations: a string as it is, and anything else as JSON."""
    try:
        return {key: _text_of(value) for key, value in values.items()}
    except InvalidArgumentError as failure:
        failure._reword(field=field)
        raise


def _text_of(value: Any) -> str:
    if isinstance(value, str):
        return value
    return str(value) if is_lazy_text(value) else encode(value).decode()


def fields_of(annotations: Mapping[str, str]) -> dict[str, Any]:
    """The platform's fields of a task with these annotations."""
    if not annotations:
        return {"current_phase": FIRST_PHASE, "assigned_worker": None, "workflow": None, "tags": []}
    return {
        "current_phase": annotations.get("current_phase", FIRST_PHASE),
        "assigned_worker": annotations.get("assigned_worker"),
        "workflow": _parsed(annotations.get("workflow")),
        "tags": _parsed(annotations.get("tags")) or [],
    }


def _parsed(text: Any) -> Any:
    try:
        return json.loads(text)
    except TypeError, ValueError:  # Any client can set an annotation to any text.
        return text


def with_title_first(positions: Sequence[str], skip: int = 0) -> Callable[[Function], Function]:
    """Lets ``create_task`` take the platform's order of arguments wherever hive's order would be a TypeError.

    ``positions`` are the names after title and type. ``skip`` is 1 for a method.
    """
    names = ("title", "task_type", *positions)

    def decorate(function: Function) -> Function:
        @functools.wraps(function)
        def create_task(*args: Any, **kwargs: Any) -> Any:
            count = len(args) - skip
            has_clash = count > 2 or (count == 2 and "payload" in kwargs) or (count == 1 and "task_type" in kwargs)
            if has_clash and count <= len(names) and all(isinstance(one, str) for one in args[skip : skip + 2]):
                return function(*args[:skip], **dict(zip(names, args[skip:], strict=False)), **kwargs)
            return function(*args, **kwargs)

        return cast(Function, create_task)

    return decorate
