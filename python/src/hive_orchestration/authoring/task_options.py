"""Checks the options of ``@app.task`` and ``with_options`` where they are written."""

import difflib
from collections.abc import Iterator, Mapping
from typing import Any

from ..base.framework import is_lazy_text
from ..client.plan_document import RULE_KEYS
from ..client.task_calls import TASK_OPTIONS
from ..errors import InvalidArgumentError
from ..messages.celery_hints import OPTIONS, celery_hint
from ..messages.removed import refuse_removed
from .durable_options import DURABLE_OPTIONS
from .schedule_options import SCHEDULE_OPTIONS

_EXCEPTION_OPTIONS = ("retry_on", "no_retry_on")
_KEY_OPTIONS = ("unique", "idempotency_key", "fair_key")
_WORKER_OPTIONS = frozenset((*DURABLE_OPTIONS, *SCHEDULE_OPTIONS, *_EXCEPTION_OPTIONS))
_KNOWN = TASK_OPTIONS | _WORKER_OPTIONS | {"needs", "submit_timeout", *RULE_KEYS}


class UnknownOptionError(InvalidArgumentError, TypeError):
    """A keyword that is no option. Python raises TypeError for those, so this is one too."""


def split_options(options: Mapping[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
    """The options of the task or step, and those that the worker applies. Raises InvalidArgumentError.

    Cache keys hash both, so nothing in them may be in the order of a set."""
    for name in sorted(options.keys() - _KNOWN):
        refuse_removed([name])
        similar = difflib.get_close_matches(name, _KNOWN, n=1, cutoff=0.5)
        hint = f"did you mean {similar[0]}?" if similar else "see help(create_task) for the options"
        if name == "name":
            hint = 'pass the task type first, as in @app.task("resize")'
        raise UnknownOptionError("unknown task option", field=name, next_step=celery_hint(name, OPTIONS) or hint)
    of_task = {name: value for name, value in options.items() if name not in _WORKER_OPTIONS}
    if isinstance(of_task.get("items"), Iterator):  # It would be empty from the second call on.
        of_task["items"] = list(of_task["items"])
    for name in of_task.keys() & _KEY_OPTIONS:  # Other texts are translated for each call, but a key must not change.
        of_task[name] = str(of_task[name]) if is_lazy_text(of_task[name]) else of_task[name]
    of_worker = {name: value for name, value in options.items() if name in _WORKER_OPTIONS}
    for name in of_worker.keys() & _EXCEPTION_OPTIONS:
        of_worker[name] = _exception_types(of_worker[name], name)
    return of_task, of_worker


def _exception_types(given: Any, field: str) -> tuple[type[BaseException], ...]:
    kinds = tuple(given) if isinstance(given, (list, tuple, set, frozenset)) else (given,)
    if not all(isinstance(kind, type) and issubclass(kind, BaseException) for kind in kinds):
        raise InvalidArgumentError(f"must be exception types, got {given!r}", field=field)
    return tuple(sorted(kinds, key=repr)) if isinstance(given, (set, frozenset)) else kinds
