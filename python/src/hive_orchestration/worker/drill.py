"""Drills: a workflow runs in eager mode, once for each of its steps and each fault."""

import asyncio
import contextvars
import functools
import inspect
import io
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext, redirect_stderr
from dataclasses import dataclass
from typing import Any

from ..authoring.tasks import TaskFunction, submitting_to
from ..base.running_loop import running_loop, separate_loop
from ..context import TaskError
from ..durable.api.step_options import misfit_of
from ..durable.checks.bugs import is_bug, text_of
from ..durable.links.link import Item
from ..durable.links.local import WouldParkError
from ..durable.machine.calls import Call
from ..errors import InvalidArgumentError
from ..messages.answers import Task
from ..messages.entries import APPROVAL, CANCELED, COMPLETED, FAILED, SIGNAL, SLEEP, TIMEOUT, WITHDRAWN, Key
from ..messages.specs import Spec
from .eager import (
    _as_stored,
    _attempts,
    _attempts_max,
    _expect_messages,
    _handle,
    _run,
    _store,
    _submit,
    _submit_async,
    eager,
)
from .eager_keys import EagerLink, MailboxLink, SentMessage
from .run import Run

_NO_FAULT = "no fault"
_TWICE = "{} runs twice"
_BEFORE = "{} fails before its effect"
_AFTER = "{} fails after its effect"
_CANCEL = "the run is canceled at {}"
_THEN = ", then "
_LISTED_MAX = 40
# A function that cannot be suspended in these ten seconds repeats its step in place, as it would on a node.
_LOST_AT, _REPEATED_AT = "2000-01-01T00:00:00Z", "2000-01-01T00:00:10Z"


@dataclass(frozen=True)
class DrillRun:
    """How one run of a drill has ended."""

    case: str
    """Its faults, such as ``charge runs twice``, or ``no fault``."""
    state: str
    """``completed``, ``failed`` or ``canceled``."""
    result: Any
    """What the workflow has returned; None unless it has completed."""
    message: str
    """Why the run has failed; empty unless it has."""


def drill(
    workflow: TaskFunction[Any, Any, Any],
    args: Sequence[Any] | Mapping[str, Any] = (),
    *,
    check: Callable[..., object],
    setup: Callable[[], object] = lambda: None,
    signals: Mapping[str, Iterable[Any]] | None = None,
    approvals: Mapping[str, Iterable[Any]] | None = None,
    only: str = "",
    max_runs: int = 1000,
) -> list[DrillRun]:
    """Runs a workflow without a node: first without a fault, and then once for each step and fault. The step runs
    twice, fails for good before or after its effect, or the run is canceled there.

    ``args``: a tuple of the workflow's arguments, or a dict of its keywords. ``setup()`` resets the test's state before
    each run. ``check(run)`` follows each run, and raises or returns False if that state is wrong. Both can be async.
    ``signals`` and ``approvals`` are as in :class:`Context`. ``only`` repeats the case of this name, and shows its log.

    Returns the runs. Raises AssertionError with a line for each case that went wrong, or if there are more than
    ``max_runs`` cases.

    The cases follow from the run without a fault. If that run's check fails, the drill ends there. A step or child
    task gets every fault, and other parts get these:

    - A step with ``max_attempts=1`` does not run twice.
    - An undo step, or a step that only a fault leads to, only runs twice.
    - A step in a shield, a child workflow or an entity gets no cancel. A child's step is named as in
      ``shop.deliver/ship``.
    - A sleep, an approval, and a signal outside a shield get only the cancel.

    Before a step runs again, the other steps finish and the workflow is replayed, so the drill also finds an effect
    outside steps. A failure is not retryable, because an outage only parks a run. The drill adds no fault to the
    delivery of a message, or to tasks that a step submits, and children always run to their end. After a restart, or
    among the items of an array, only the first step of a name gets the fault.

    Each run has its own eager mode, and async code gets a new event loop each time. If ``only`` names a repeat, the
    drill first runs the workflow without that repeat, to compare their states."""
    if not (isinstance(workflow, TaskFunction) and workflow.durable.is_workflow):
        raise InvalidArgumentError(f"must be a workflow, got {workflow!r:.200}", field="workflow")
    if not isinstance(args, (tuple, list, Mapping)):
        raise InvalidArgumentError(f"must be a tuple or a dict, got {args!r:.200}", field="args")
    arguments = ((), args) if isinstance(args, Mapping) else (tuple(args), {})
    given = {"signals": _lists(signals), "approvals": _lists(approvals)}

    def attempt(case: str, earlier: DrillRun | None) -> _Trial:
        trial = _Trial(case)
        with eager(), submitting_to(_submit, _submit_async, lambda one: _expect_messages(one, trial.receiver_link)):
            _store.clear()  # an outer block would keep the keys and entities of the previous run
            _settle(setup())
            with nullcontext() if case == only else redirect_stderr(io.StringIO()):
                trial.perform(workflow, workflow.spec_of(*arguments), given)
            trial.judge(check, earlier, is_chosen=case == only)
            return trial

    explore = functools.partial(_explore, workflow.task_type, attempt, only, max_runs)
    if running_loop() is None:
        return explore()
    with ThreadPoolExecutor(1, initializer=separate_loop) as thread:
        context = contextvars.copy_context()
        return thread.submit(lambda: context.run(explore)).result()


def _explore(name: str, attempt: Callable[[str, DrillRun | None], _Trial], only: str, max_runs: int) -> list[DrillRun]:
    compared = attempt(only.rpartition(_THEN)[0] or _NO_FAULT, None).run if only.endswith(_TWICE.format("")) else None
    first = attempt(only or _NO_FAULT, compared)
    runs, failed = [first.run], [first] if first.problem else []
    cases = [] if only or failed else [(case, first.run) for case in first.offered]
    for case, earlier in cases:  # the list grows meanwhile
        if len(cases) >= max_runs:
            break
        trial = attempt(case, earlier)
        runs.append(trial.run)
        if trial.problem:
            failed.append(trial)
        elif earlier is first.run:  # the steps that only this fault leads to, such as undos, must be safe to repeat too
            repeats = [one for one, fault in trial.offered.items() if fault == _TWICE and one not in first.offered]
            cases += [(case + _THEN + repeat, trial.run) for repeat in repeats]
    lines = [f"{trial.run.case}: {trial.problem}" for trial in failed]
    if len(runs) <= len(cases):
        lines.append(f"it needs at least {len(cases) + 1} runs; use a smaller input, or raise max_runs")
    if not (lines or first.offered):
        lines.append(f"the run has {first.run.state} without any step")
    if lines:
        cause = next((trial.error for trial in failed if trial.error), None)
        raise AssertionError("\n  ".join([f"the drill of {name} has failed:", *lines])) from cause
    return runs


class _Trial:
    """One run, with the faults that ``case`` names."""

    def __init__(self, case: str) -> None:
        self.run = DrillRun(case, FAILED, None, "")
        self.offered: dict[str, str] = {}
        """The faults that this run could have had, with their templates."""
        self.attempts: list[Run] = []
        self.problem = ""
        self.error: BaseException | None = None
        self._faults = [] if case == _NO_FAULT else case.split(_THEN)
        self._left = set(self._faults)
        self._counts: Counter[str] = Counter()
        self._is_running = False  # the entities that setup and check ask get no faults

    def perform(self, workflow: TaskFunction[Any, Any, Any], spec: Spec, given: Mapping[str, Any]) -> None:
        """Runs the workflow, and sets :attr:`run`."""
        self._is_running = True
        link = _DrillLink(self, "", workflow, _as_stored(spec), **given)
        try:
            task = _run(workflow, _attempts(workflow, spec, lambda *_: link))
        except WouldParkError as parking:
            self.note_stuck(str(parking), parking)
            task = Task.of({"status": {"state": FAILED}})
        self._is_running = False
        state = CANCELED if link.is_canceled else task.state
        result = _handle(workflow, task).result() if state == COMPLETED else None
        self.run = DrillRun(self.run.case, state, result, task.message if state == FAILED else "")

    def next_name(self, prefix: str, function: TaskFunction[Any, Any, Any]) -> str:
        """The name of a new child or keyed run in the cases."""
        name = prefix + (function.call_name or function.task_type)
        self._counts[name] += 1
        return str(Key("", name, self._counts[name]))

    def receiver_link(
        self, function: TaskFunction[Any, Any, Any], spec: Spec, waiting: list[SentMessage]
    ) -> MailboxLink:
        """The journal of a run that a keyed message starts."""
        return _ReceiverLink(self, self.next_name("", function), function, spec, waiting=waiting)

    def note_stuck(self, message: str, error: BaseException | None = None) -> None:
        """Fails the case, because the run would not end on a node. The first reason counts."""
        if not self.problem:
            self.problem, self.error = f"the run cannot go on: {message}", error

    def offer(self, name: str, *faults: str) -> None:
        """Notes that these faults can happen to the step."""
        self.offered.update({fault.format(name): fault for fault in faults if self._is_running})

    def take(self, name: str, fault: str) -> bool:
        """Whether this fault is to happen now. Each happens once."""
        is_due = (text := fault.format(name)) in self._left and text in self.offered
        if is_due:
            self._left.discard(text)
        return is_due

    def strike(self, name: str, body: Callable[[], Any], *, repeats: bool) -> Any:
        """Calls the body of a step or task, with its fault. ``repeats``: no replay comes before a second call."""
        self._fail(name, _BEFORE)
        if inspect.isawaitable(value := body()):
            return self._strike_async(name, body, value, repeats=repeats)
        self._fail(name, _AFTER)
        return body() if repeats and self.take(name, _TWICE) else value

    def judge(self, check: Callable[..., object], earlier: DrillRun | None, *, is_chosen: bool) -> None:
        """Sets :attr:`problem`. ``earlier``: the same run without its last fault. ``is_chosen``: by ``only``."""
        run = self.run
        # In parallel branches, timing can decide where a cancel is possible, and which undos follow a fault.
        certain = [one for one in self._faults[:1] if not one.startswith(_CANCEL.format(""))]
        for stuck in filter(_is_stuck, self.attempts):
            self.note_stuck(stuck.failure_message, stuck.failure)
        if self.problem:
            return
        if missed := [one for one in (self._faults if is_chosen else certain) if one not in self.offered]:
            cases = ", ".join(map(repr, [_NO_FAULT, *self.offered][:_LISTED_MAX]))
            advice = f"set only to a case such as {cases}" if is_chosen else "check that setup resets everything"
            self.problem = f"the run has not come to {missed[0]!r}; {advice}"
        elif earlier and self.offered.get(self._faults[-1]) == _TWICE and run.state != earlier.state:
            self.problem = f"the run has {run.state}, and not {earlier.state}: {run.message}".removesuffix(": ")
        else:
            try:
                verdict = _settle(check() if misfit_of(check, (run,), {}) else check(run))
                self.problem = "" if verdict is None or verdict else "check failed"
            except KeyboardInterrupt, SystemExit:
                raise
            except BaseException as failure:  # pytest.fail raises no Exception
                self.problem, self.error = f"check failed: {text_of(failure).splitlines()[0]}", failure

    async def _strike_async(self, name: str, body: Callable[[], Any], first: Awaitable[Any], *, repeats: bool) -> Any:
        value = await first
        self._fail(name, _AFTER)
        return await body() if repeats and self.take(name, _TWICE) else value

    def _fail(self, name: str, fault: str) -> None:
        # A retryable error would only delay the step, or park the run until the fault is over.
        if self.take(name, fault):
            raise TaskError(f"the drill's fault: {fault.format(name)}", is_retryable=False)


class _DrillLink(EagerLink):
    """The journal of a drilled run, or of the child with this ``name``."""

    def __init__(
        self, trial: _Trial, name: str, function: TaskFunction[Any, Any, Any], spec: Spec, **given: Any
    ) -> None:
        self.is_canceled = False
        self._trial, self._name, self._durable = trial, name, function.durable
        self._prefix = f"{name}/" if name else ""
        self._has_lost_step = False
        self._withheld: list[tuple[Key, dict[str, Any]]] = []  # the signal that gets the cancel, and those after it
        super().__init__(**given, max_attempts=_attempts_max(spec), run_in_place=self._drill_child)

    def around_task(self, run: Run, body: Callable[[], Any], /) -> Any:
        self._trial.attempts.append(run)
        self._attempt = run
        if self._durable.is_workflow:  # it may have steps, which a repeat would skip
            return body()
        self._trial.offer(self._name, _TWICE, _BEFORE, _AFTER)
        return self._trial.strike(self._name, body, repeats=True)

    def around_try(self, call: Call, body: Callable[[], Any]) -> Any:
        """Calls the body of a step. An undo is retried until it succeeds, so it does not fail."""
        name = self._prefix + str(call.key)
        if call.tries_max != 1:
            self._trial.offer(name, _TWICE)
        if call.undo_after is None:
            self._trial.offer(name, _BEFORE, _AFTER)
        return self._trial.strike(name, body, repeats=False)

    def skip_time(self, awaited: Sequence[Key]) -> Mapping[str, Any] | None:
        """First replays the function for a lost step, or ends the wait for a withheld signal. After a cancel, it ends
        the waits of the other branches instead."""
        with self._lock:
            if self._has_lost_step:
                self._has_lost_step, self.needs_replay = False, True
                self._suspend()
                return {}
            if self._withheld and (self._withheld[0][0] in awaited or self._timers.keys().isdisjoint(awaited)):
                return self._release_signals(awaited)
            for key in awaited if self.is_canceled else ():
                if key in self._entries and not self._entries[key].keys() & {"number", "is_shielded"}:
                    return {"last_number": super()._close(key, outcome=CANCELED)["number"]}
        return super().skip_time(awaited)

    def _release_signals(self, awaited: Sequence[Key]) -> Mapping[str, Any]:
        """The cancel takes the place of the first one, if code outside a shield waits for it."""
        withheld, self._withheld = self._withheld, []
        first, calls = withheld[0][0], self._attempt._durable
        if first in awaited and calls is not None and first not in calls.replayer.machine.shielded_signals():
            self.is_canceled, withheld[0] = True, (first, {"outcome": CANCELED})
        for key, fields in withheld:
            super()._close(key, **fields)
        return {"last_number": len(self._closed)}

    def _take(self, report: bytes) -> Item:
        item = super()._take(report)
        return {"journal": {**item["journal"], "now_at": _LOST_AT}} if item else item

    def _apply_step(self, key: Key, step: Mapping[str, Any] | None) -> Mapping[str, Any]:
        """Loses the result of a step that is to run twice. The step stays open until the function is replayed."""
        if not (step and step["outcome"] == COMPLETED and self._trial.take(self._prefix + str(key), _TWICE)):
            return super()._apply_step(key, step)
        self._has_lost_step = True
        return {"key": key.json(), "tries": step["try_number"] - 1, "due_at": _REPEATED_AT}

    def _close(self, key: Key, **fields: Any) -> dict[str, Any]:
        """Lets the cancel arrive just before an entry's outcome, so that a step has had its effect."""
        if key.kind == SIGNAL and not self._name:
            self._trial.offer(name := f"the signal {key}", _CANCEL)
            if self._trial.take(name, _CANCEL) or any(one.name == key.name for one, _ in self._withheld):
                self._withheld.append((key, fields))
                return {}
        opened = self._entries.get(key, {})
        is_point = key.kind in (SLEEP, APPROVAL, TIMEOUT) or _AFTER.format(key) in self._trial.offered
        is_spared = self._name or fields["outcome"] == WITHDRAWN or opened.get("is_shielded")
        if is_point and not is_spared:
            self._trial.offer(str(key), _CANCEL)
            if self._trial.take(str(key), _CANCEL):
                self.is_canceled, fields = True, {"outcome": CANCELED}
        return super()._close(key, **fields)

    def _drill_child(self, function: TaskFunction[Any, Any, Any], spec: Spec) -> Task:
        new_link = functools.partial(_DrillLink, self._trial, self._trial.next_name(self._prefix, function))
        return _run(function, _attempts(function, spec, new_link, is_child=True))


class _ReceiverLink(_DrillLink, MailboxLink):
    """The journal of a key's run, such as an entity. Its steps get the faults of a child's."""


def _is_stuck(run: Run) -> bool:
    """Whether a node would park this attempt, or the attempt waits for something that the drill has not given."""
    if (ending := run._durable and run._durable.replayer.machine.ending) and ending.is_bug:
        return True
    parks = run.function.durable.is_workflow
    return parks and run.failure is not None and is_bug(run.failure, run.function.no_retry_on)


def _lists(given: Mapping[str, Iterable[Any]] | None) -> dict[str, list[Any]]:
    return {name: list(values) for name, values in (given or {}).items()}


def _settle(value: object) -> object:
    return asyncio.run(value) if inspect.iscoroutine(value) else value
