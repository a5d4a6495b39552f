"""Replays the unfinished runs of a cluster against a worker's code, without running a step or recording anything."""

import threading
from collections.abc import Callable, Iterator, Mapping
from concurrent import futures
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from typing import Any

from ..authoring.tasks import TaskFunction
from ..base.loop_thread import LoopThread
from ..client.journal_calls import journal_of
from ..context import Context
from ..durable.links.dry_run import DryRun, assignment_of, dry_run
from ..durable.machine.findings import UNASKED, USAGE, Finding
from ..errors import DataLossError, FailedPreconditionError, InternalError, InvalidArgumentError, NotFoundError
from ..messages.entries import Key, has_history
from ..messages.exchange import QueryValue, get, once
from ..messages.states import FINAL_STATES
from ..transport.blocking import BlockingConnections
from ..transport.retries import Nodes
from ..transport.settings import Settings
from .empty_results import with_empty_bytes
from .hooks import Hooks
from .modules import module_conflict
from .session import inputs_of

BUG, WARNING, UNCHECKED, UNCONFIRMED = "bug", "warning", "unchecked", "unconfirmed"

_UNFINISHED = ("scheduled", "blocked", "queued", "leased", "running")
_PAGE_MAX = 1000
_READS_MAX = 3


@dataclass(frozen=True)
class RehearsedRun:
    """A run that the code would not continue cleanly."""

    task_id: str
    """Pass it to :meth:`Client.get_journal` to see the entries that were replayed."""
    task_type: str
    """Names the workflow that the journal was replayed against, such as ``shop.order``."""
    version: str
    """The worker version that the run is pinned to; empty if it has none."""
    outcome: str
    """``bug``: the run would be parked or fail. ``warning``: it would log a warning, or has skipped an entry
    before it waits. ``unchecked``: it could not be replayed. ``unconfirmed``: see :attr:`Rehearsal.unconfirmed`."""
    messages: tuple[str, ...]
    """One text for each problem that the replay found, or the reason why the run could not be checked."""


class Rehearsal(list[RehearsedRun]):
    """The runs that the code would not continue cleanly; empty if there are none."""

    checked = 0
    """How many runs were replayed, including those in the list."""
    unconfirmed: tuple[RehearsedRun, ...] = ()
    """The suspended runs whose replay did not end at their wait for a signal. They are not in the list, because the
    wait may still follow, for example behind a new step."""


Progress = Callable[[int, int], object]
"""Gets the number of runs that are done, and the total."""


class Rehearser:
    """One rehearsal. It only reads from the node."""

    def __init__(
        self,
        functions: Mapping[str, TaskFunction[Any, Any, Any]],
        settings: Settings,
        timeout: float,
    ) -> None:
        """``timeout``: the seconds that the replay of one run may take."""
        self._functions = functions
        self._settings = settings
        self._timeout = timeout
        self._node = BlockingConnections(settings, Nodes(settings.urls))

    def run(self, version: str | None, progress: Progress | None) -> Rehearsal:
        """Raises HiveError if the node cannot be read."""
        found = Rehearsal()
        with closing(self._node):
            runs = [run for task_type in self._functions for run in self._unfinished(task_type, version)]
            for done, run in enumerate(runs):
                if progress is not None:
                    progress(done, len(runs))
                outcome, messages = self._check(run[0])
                found.checked += outcome not in (None, UNCHECKED)
                if outcome == UNCONFIRMED:
                    found.unconfirmed += (RehearsedRun(*run, outcome, messages),)
                elif outcome:
                    found.append(RehearsedRun(*run, outcome, messages))
        if progress is not None:
            progress(len(runs), len(runs))
        return found

    def _unfinished(self, task_type: str, version: str | None) -> Iterator[tuple[str, str, str]]:
        """The id, type and version of each run."""
        query: dict[str, QueryValue] = {"type": task_type, "state": _UNFINISHED, "limit": _PAGE_MAX}
        query.update(has_journal=True, version=version or "")
        while True:
            page = self._get("/tasks", query)
            for task in page["tasks"]:
                pin = task["status"].get("run", {}).get("version", "")
                if "journal" in task["status"] and version in (None, pin):
                    yield task["id"], task_type, pin
            if not page.get("next_page_token"):
                return
            query["page_token"] = page["next_page_token"]

    def _check(self, task_id: str) -> tuple[str | None, tuple[str, ...]]:
        """The outcome and the messages. The outcome is empty for a clean run, and None if there is no run any more."""
        try:
            if (assignment := self._read(task_id)) is None:
                return None, ()
            of_children = tuple(self._check_children(assignment))
        except (DataLossError, FailedPreconditionError, InternalError) as failure:
            return UNCHECKED, (str(failure),)
        try:
            findings = (*_findings_of(run := self._replay(assignment)), *of_children)
        except futures.TimeoutError:
            return UNCHECKED, (
                f"the replay did not end within {self._timeout:g} s; code outside steps may be blocking",
            )
        if not findings:
            return self._check_wakeup(assignment, run)
        return BUG if any(one.is_bug for one in findings) else WARNING, tuple(one.message for one in findings)

    def _check_wakeup(self, assignment: Mapping[str, Any], run: DryRun) -> tuple[str, tuple[str, ...]]:
        """Judges a run that fits the code. A deployment does not wake it, even if the code has dropped its wait."""
        asked = []
        if run.unawaited_signals:  # a wait that has timed out also leaves an open entry
            with suppress(NotFoundError):  # the run was purged
                page = self._get(f"/tasks/{assignment['task_id']}/journal", {"only_asked": True}).get("journal", {})
                asked = [Key.of(entry["key"]) for entry in page.get("entries", ())]
        if not (missed := run.unawaited_signals.intersection(asked)):
            return "", ()
        return WARNING if run.is_finished else UNCONFIRMED, (
            f"the run waits for the signal {min(missed).name!r}, but the replay does not end at that wait;"
            " if the code has dropped it, the run still waits, so send the signal or restore the wait",
        )

    def _check_children(self, assignment: Mapping[str, Any]) -> Iterator[Finding]:
        """Finds the open children that this code cannot start. A replay of their parent does not reach them."""
        parent = self._functions[assignment["spec"]["type"]]
        for entry in assignment["journal"]["entries"]:
            if entry.get("child_task_id") and not (entry.get("outcome") or entry.get("is_plan")):
                with suppress(NotFoundError):  # it has ended and was purged
                    child = self._get(f"/tasks/{entry['child_task_id']}", {"with_result": "false"})
                    if child["status"]["state"] in _UNFINISHED and (obstacle := self._obstacle_to(child, parent)):
                        yield Finding(f"its child {child['id']} cannot start: {obstacle}", is_bug=True, kind=USAGE)

    def _obstacle_to(self, child: Mapping[str, Any], parent: TaskFunction[Any, Any, Any]) -> str:
        """Why the child cannot start. Empty if it can, or if its code is elsewhere."""
        spec, app = child["spec"], parent._app
        if (function := self._functions.get(spec["type"])) is None:
            is_own = app is not None and spec["type"].startswith(f"{app.name}.")
            return f"the app no longer has {spec['type']}" if is_own else ""
        if conflict := module_conflict(self._functions, spec):
            return conflict
        if "items" in child or "journal" in child["status"]:  # an item adds an argument, and a run has its own replay
            return ""
        try:
            context = Context({"spec": spec})
            function.signature.call_arguments(context, context.payload, {})
        except InvalidArgumentError as failure:
            return str(failure)
        return ""

    def _read(self, task_id: str) -> Mapping[str, Any] | None:
        """What a worker would get now. A restart between two reads would pair a journal with the wrong payload."""
        for _ in range(_READS_MAX):
            try:
                journal = self._node.run(journal_of(task_id))
                task = self._get(f"/tasks/{task_id}", {"with_result": "false"})
                assignment = assignment_of(journal)
                if task["status"]["state"] in FINAL_STATES or not has_history(assignment):
                    return None
                if task["status"].get("journal", {}).get("generation", 0) == journal.summary.get("generation", 0):
                    return self._with_task(assignment, task)
            except NotFoundError:  # it has ended and was purged
                return None
        raise FailedPreconditionError("the run restarts faster than its journal can be read")

    def _with_task(self, assignment: Mapping[str, Any], task: Mapping[str, Any]) -> Mapping[str, Any]:
        status = task["status"]
        attempts = task["spec"].get("retry", {}).get("max_attempts", 0)
        whole = {
            **assignment,
            "task_id": task["id"],
            "attempt": status.get("attempt", 0) + 1,
            "attempts_left": max(attempts - status.get("failures", 0), 1),
            "spec": task["spec"],
            "step_name": task.get("step_name", ""),
        }
        if array_id := task.get("array_task_id"):
            array = self._get(f"/tasks/{array_id}", {"with_payload": "false", "with_result": "false"})
            whole.update(item=task.get("item"), item_index=task.get("item_index", 0))
            whole.update(item_count=array["items"]["total"], step_name=array.get("step_name", ""))
        if status.get("plan_id"):
            whole["inputs"] = self._node.run(inputs_of(task["id"], attempt=0))
        return with_empty_bytes(whole, self._functions, self._settings)

    def _replay(self, assignment: Mapping[str, Any]) -> DryRun:
        """Raises TimeoutError, and leaves the function to a daemon thread, if it blocks."""
        ended: futures.Future[DryRun] = futures.Future()

        def replay() -> None:
            try:
                ended.set_result(dry_run(self._functions[assignment["spec"]["type"]], assignment))
            except BaseException as failure:
                ended.set_exception(failure)

        threading.Thread(target=replay, name="hive-rehearsal", daemon=True).start()
        return ended.result(self._timeout)

    def _get(self, path: str, query: Mapping[str, QueryValue]) -> Any:
        return self._node.run(once(get(path, query)))


def _findings_of(run: DryRun) -> tuple[Finding, ...]:
    """A worker judges skipped entries only at new work, which a waiting run has not reached and a failing one never
    does."""
    if run.failure is not None and run.unasked and not any(one.is_bug for one in run.findings):
        kind, names = type(run.failure).__name__, ", ".join(run.unasked)
        message = f"the code has changed: it ends with {kind}, but has not asked for {names}"
        return (*run.findings, Finding(message, is_bug=True, kind=UNASKED))
    if run.findings or run.is_finished or run.is_threaded or not run.unasked:
        return run.findings
    message = (
        f"the code has changed: it waits, but has not asked for {', '.join(run.unasked)}; unless it does so before any"
        " new work, the run diverges when it wakes"
    )
    return (Finding(message, is_bug=False, kind=UNASKED),)


@contextmanager
def started(hooks: Hooks) -> Iterator[None]:
    """Runs the start hooks before the block, and the stop hooks after it."""
    with closing(LoopThread("hive-hooks")) as thread:
        hooks.run_start(lambda: thread.loop)
        try:
            yield
        finally:
            hooks.run_stop(lambda: thread.loop)
