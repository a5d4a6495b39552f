"""Checks code against a saved journal."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Callable

from ...authoring.tasks import TaskFunction
from ..machine.findings import EXCEPTION
from ..outcomes import DivergedError
from .dry_run import dry_run
from .saved import page_of


@dataclass(frozen=True)
class Replay:
    """How far a function came with a saved journal."""

    is_finished: bool
    """True if the function returned, restarted or ended as canceled; False if it needs an entry without an outcome."""
    result: Any = None
    """The function's return value; None if it has not returned."""
    next: tuple[str, ...] = ()
    """If it has not finished: the entries that it would start or wait for."""
    warnings: tuple[str, ...] = field(default=(), compare=False)
    """The differences from the journal that did not raise."""


def replay(function: Callable[..., Any], journal: Any, /, *args: Any, **kwargs: Any) -> Replay:
    """Calls ``function`` with these arguments against a saved journal. Needs no node, and runs no step.

    ``journal``: what ``get_journal`` returns, or the output of ``hivectl task journal -o json``, parsed or as a path.
    Raises :class:`DivergedError` if the function does not ask for every recorded entry, or if a worker would find a bug
    in how it uses the journal. Otherwise raises what the function raises, including the TaskStoppedError of a canceled
    run."""
    known = function if isinstance(function, TaskFunction) else TaskFunction(function)
    assignment = assignment_of(journal, is_structured=known.durable.structured)
    run = dry_run(known, assignment, (args, kwargs), is_test=True)
    findings = [one for one in run.findings if one.kind != EXCEPTION]
    if run.unasked:
        raise DivergedError(f"the function does not ask for {', '.join(run.unasked)}") from run.failure
    if bug := next((one for one in findings if one.is_bug), None):
        raise DivergedError(bug.message) from run.failure
    if run.failure is not None:
        raise run.failure
    return Replay(run.is_finished, run.result, run.next, tuple(one.message for one in findings))


def assignment_of(journal: Any, *, is_structured: bool = False) -> dict[str, Any]:
    """The fields of an assignment that a saved journal decides. Raises as :func:`.saved.page_of`.

    ``is_structured`` applies to a bare list of entries, which does not say how its run began."""
    page = page_of(journal)
    if "step_key_prefix" not in page and any(one.get("digest") or one.get("is_marker") for one in page["entries"]):
        page = {"step_key_prefix": "replay/0", "is_structured": is_structured, "is_guarded": True, **page}
    run = {name: page[name] for name in ("step_key_prefix", "is_structured", "is_guarded") if name in page}
    return {**run, "journal": page}
