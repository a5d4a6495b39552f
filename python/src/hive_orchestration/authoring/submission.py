"""The hooks that an app runs before it sends a call of one of its functions."""

import inspect
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..errors import InvalidArgumentError
from ..messages.specs import check_label_values


@dataclass(frozen=True)
class Submission:
    """A call that is about to be sent, as a hook of :meth:`Hive.on_submit` sees it."""

    task_type: str
    """The function's type, such as ``shop.ship``."""
    payload: Any
    """The encoded arguments, by name. Do not change them."""
    labels: dict[str, str | None]
    """The task's labels. A hook can change them, and the task reads them as ``ctx.labels``. None omits a label."""


SubmitHook = Callable[[Submission], object]


def check_hook(hook: SubmitHook) -> None:
    """Raises InvalidArgumentError if a call of ``hook`` would not run its body."""
    is_async = inspect.iscoroutinefunction(hook) or inspect.isasyncgenfunction(hook)
    if not callable(hook) or is_async or inspect.isgeneratorfunction(hook):
        raise _not_plain()


def _not_plain() -> InvalidArgumentError:
    return InvalidArgumentError(
        "must be a plain function", field="hook", next_step="write it with def, and without yield"
    )


def run_hooks(hooks: Sequence[SubmitHook], task_type: str, payload: Any, options: Mapping[str, Any]) -> dict[str, Any]:
    """The options of a call, with the labels that the hooks have chosen. Raises what a hook raises.

    Those that they add can differ between two calls with one idempotency key."""
    given = dict(options.get("labels") or {})
    submission = Submission(task_type, payload, dict(given))
    for hook in hooks:
        if inspect.iscoroutine(returned := hook(submission)):  # a decorator has hidden its async def
            returned.close()
            raise _not_plain()
    chosen = {name: value for name, value in submission.labels.items() if value is not None}
    check_label_values(chosen)
    labels = {name: value for name, value in chosen.items() if name in given}
    added = {name: value for name, value in chosen.items() if name not in given}
    return {**options, "labels": labels, "_context_labels": added}
