"""Replays a journal without a node. No step runs, and nothing is recorded or logged."""

import asyncio
import contextvars
import json
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, field
from typing import Any

from ...authoring.durable_options import WORKFLOW_DEFAULTS
from ...authoring.tasks import TaskFunction
from ...context import Context
from ...messages.entries import SIGNAL, Key
from ...reports.failures import text_of
from ..api.context_calls import ContextCalls
from ..checks.bugs import RUN_ON_TASK, is_bug
from ..checks.creates import FunctionCode
from ..drivers.places import in_step
from ..drivers.replayer import Replayer
from ..machine.findings import EXCEPTION, LOST_SIGNAL, ORDER, SHIELD, STRAY, THREADS, USAGE, Finding
from ..machine.policy import Mode
from ..machine.protocol import OWN_END, Fate
from ..old_runs import assignment_fields
from ..outcomes import DivergedError
from ..rules import Rules
from .link import Answer, Item, in_background
from .local import LocalLink
from .saved import page_of

Arguments = tuple[Sequence[Any], Mapping[str, Any]]

_UNRELATED_WARNINGS = (LOST_SIGNAL, ORDER, SHIELD, STRAY, THREADS)
"""The kinds of warning that a dry run leaves out, because they do not show whether the code fits the journal."""


@dataclass(frozen=True)
class DryRun:
    """What a real attempt would do with a journal."""

    findings: tuple[Finding, ...]
    """The attempt's warnings. A bug, if there is one, comes last."""
    is_finished: bool
    """Whether the function has returned, raised, restarted or ended as canceled."""
    result: Any = None
    failure: BaseException | None = None
    """The function's uncaught exception."""
    next: tuple[str, ...] = ()
    """If it has not finished: the entries that it would start or wait for."""
    unasked: tuple[str, ...] = ()
    """The first recorded entries that it has not asked for, without markers."""
    is_threaded: bool = False
    """Whether the function has used threads. One of them may still have been about to ask for ``unasked``."""
    unawaited_signals: frozenset[Key] = frozenset()
    """The journal's open waits for signals, without those at which the function has stopped."""


class _SilentContext(Context):
    __slots__ = ()

    def attach(self, calls: ContextCalls) -> ContextCalls:
        self._durable = calls
        return calls

    def log(self, text: str, stream: str = "stdout") -> None:
        """Drops the line, because a replay logs nothing."""


class _DryLink(LocalLink):
    """Answers the records of markers, which are the only ones that a dry run sends."""

    def __init__(self, page: Mapping[str, Any]) -> None:
        super().__init__(run_in_place=None)
        self._last_number = max((entry.get("number", 0) for entry in page.get("entries", ())), default=0)

    def ask_soon(self, report: bytes) -> Answer:
        answer = Answer()
        answer.set_result(self.ask(report))
        return answer

    def ask(self, report: bytes) -> Item:
        record = json.loads(report)["record"]
        if "key" not in record:
            return {"journal": {"known_number": self._last_number}}
        self._last_number += 1
        entry = {**record, **record["step"], "number": self._last_number}
        return {"journal": {"entry": entry, "known_number": self._last_number, "last_number": self._last_number}}


def dry_run(
    function: TaskFunction[Any, Any, Any],
    assignment: Mapping[str, Any],
    arguments: Arguments | None = None,
) -> DryRun:
    """Runs ``function`` as far as the assignment's ``journal`` goes, which must be a whole one.

    ``arguments``: positional and keyword arguments that replace the assignment's payload."""
    if not function.durable.is_workflow:
        return DryRun((Finding(RUN_ON_TASK, is_bug=True, kind=USAGE),), is_finished=False)
    page = assignment.get("journal", {})
    context = _SilentContext({"spec": {}, **assignment})
    rules = Rules.of(assignment, function, Mode.DRY)
    replayer = Replayer(context, _DryLink(page), {**page, "last_number": 0}, rules)
    variables = contextvars.copy_context()
    attempt: Future[tuple[Any, BaseException | None]] = Future()

    def run() -> None:
        try:
            attempt.set_result(variables.run(_attempt, function, context, replayer, arguments))
        except BaseException as failure:
            attempt.set_result((None, failure))

    in_background("hive-replay", run)  # this thread may be running an event loop
    result, failure = attempt.result()
    kind, body, *_ = replayer.machine.ending or OWN_END
    findings = [one for one in replayer.machine.findings if one.is_bug or one.kind not in _UNRELATED_WARNINGS]
    if kind != OWN_END.kind:
        result = failure = None
    elif failure is not None and is_bug(failure, function.no_retry_on):
        findings.append(Finding(f"{type(failure).__name__}: {text_of(failure)}", is_bug=True, kind=EXCEPTION))
    following = tuple(dict.fromkeys(str(Key.of(key)) for key in body.get("awaited", ())))
    is_finished = kind in (OWN_END.kind, "restarted", "canceled")
    open_keys = {Key.of(entry["key"]) for entry in page.get("entries", ()) if not entry.get("outcome")}
    return DryRun(
        tuple(findings),
        is_finished,
        result,
        failure,
        following,
        tuple(replayer.machine.passed_by()),
        replayer.machine.is_threaded,
        frozenset(key for key in open_keys if key.kind == SIGNAL).difference(map(Key.of, body.get("awaited", ()))),
    )


def _attempt(
    function: TaskFunction[Any, Any, Any], context: _SilentContext, replayer: Replayer, arguments: Arguments | None
) -> tuple[Any, BaseException | None]:
    in_step.set(None)

    def call() -> Any:
        if arguments is not None:
            args, kwargs = tuple(arguments[0]), arguments[1]
            defaults = function.signature.first_defaults(context, args, kwargs)
            return function.signature.call(function.function, context, args, {**defaults, **kwargs})
        keywords = function.signature.call_arguments(context, context.payload, context.inputs, is_workflow=True)
        return function.function(**keywords)

    def fate_of(failure: BaseException) -> Fate:
        if is_bug(failure, function.no_retry_on):
            return Fate.PARKED
        # Only a final failure lets unfinished branches ask for their recorded cleanup.
        has_cleanup = any(entry.fields.get("is_shielded") for entry in replayer.machine.unasked.values())
        return Fate.FINAL if has_cleanup else Fate.RETRIED

    async def call_async() -> tuple[Any, BaseException | None]:
        calls = context.attach(ContextCalls(replayer, function.signature))
        try:
            result = await calls.caller.run(call)
        except BaseException as failure:
            return None, await calls.caller.finish_async(failure, fate_of)
        return result, await calls.caller.finish_async(None, fate_of)

    with context, FunctionCode(context, function.durable):
        if function.is_async:
            return asyncio.run(call_async())
        calls = context.attach(ContextCalls(replayer, function.signature))
        try:
            result = call()
        except BaseException as failure:
            return None, calls.caller.finish(failure, fate_of)
        return result, calls.caller.finish(None, fate_of)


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
    known = function if isinstance(function, TaskFunction) else TaskFunction(function, **WORKFLOW_DEFAULTS)
    assignment = assignment_of(journal)
    run = dry_run(known, assignment, (args, kwargs))
    findings = [one for one in run.findings if one.kind != EXCEPTION]
    if run.unasked:
        raise DivergedError(f"the function does not ask for {', '.join(run.unasked)}") from run.failure
    if bug := next((one for one in findings if one.is_bug), None):
        raise DivergedError(bug.message) from run.failure
    if run.failure is not None:
        raise run.failure
    return Replay(run.is_finished, run.result, run.next, tuple(one.message for one in findings))


def assignment_of(journal: Any) -> dict[str, Any]:
    """The fields of an assignment that a saved journal decides. Raises as :func:`.saved.page_of`."""
    page = page_of(journal)
    return {**assignment_fields(page), "journal": page}
