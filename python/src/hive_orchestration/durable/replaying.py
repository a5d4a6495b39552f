"""Checks code against a saved journal."""

from __future__ import annotations

import asyncio
import contextvars
import json
import os
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Callable

from ..authoring.tasks import TaskFunction
from ..base.running_loop import separate_loop
from ..context import Context
from ..errors import InvalidArgumentError
from ..messages.entries import Key
from .front import Front
from .journal import Journal
from .local import LocalLink
from .outcomes import DivergedError


@dataclass(frozen=True)
class Replay:
    """How far a function came with a saved journal."""

    is_finished: bool
    result: Any = None
    next: tuple[str, ...] = ()
    """If it has not finished: the entries that it would start or wait for."""


def replay(function: Callable[..., Any], journal: Any, /, *args: Any, **kwargs: Any) -> Replay:
    """Calls ``function`` with these arguments against a saved journal. Needs no node, and runs no step.

    ``journal``: what ``get_journal`` returns, or the output of ``hivectl task journal -o json``, parsed or as a path.
    Raises :class:`DivergedError` if the function does not ask for every recorded entry, and else what it raises."""
    known = function if isinstance(function, TaskFunction) else TaskFunction(function)
    context = Context()
    state = Journal(context, LocalLink(run_in_place=None), _page_of(journal))
    state.is_dry = True

    async def run_async(front: Front) -> Any:
        front.main = asyncio.current_task()
        return await known(*args, **kwargs)

    def run() -> object:
        front = context._durable = Front(state, known.signature)
        with context:
            return asyncio.run(run_async(front)) if known.is_async else known(*args, **kwargs)

    with ThreadPoolExecutor(1, initializer=separate_loop) as thread:  # this thread may be running an event loop
        variables = contextvars.copy_context()
        ended = thread.submit(lambda: variables.run(run))
        failure = ended.exception()
    if names := state.changes.passed_by():
        raise DivergedError(f"the function does not ask for {', '.join(names)}") from failure
    kind, body = state.ending or ("", {})
    if kind == "suspended":
        return Replay(is_finished=False, next=tuple(dict.fromkeys(str(Key.of(key)) for key in body["awaited"])))
    return Replay(is_finished=True, result=None if kind == "restarted" else ended.result())


def _page_of(journal: Any) -> Mapping[str, Any]:
    if isinstance(journal, (str, os.PathLike)):
        journal = json.loads(Path(journal).read_text(encoding="utf-8"))
    if isinstance(journal, Mapping) and ("journal" in journal or "entries" in journal):
        journal = journal.get("journal", journal).get("entries", ())
    if not isinstance(journal, Sequence) or not all(isinstance(one, Mapping) and "key" in one for one in journal):
        raise InvalidArgumentError(
            "must be a list of journal entries", field="journal", next_step="save one with hivectl task journal -o json"
        )
    return {"entries": journal}
