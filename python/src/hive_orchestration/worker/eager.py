"""Eager mode: ``submit()`` runs the task in place, without a node or a worker."""

import asyncio
import contextvars
import itertools
import json
import logging
from collections.abc import Callable, Generator, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import UTC, datetime
from typing import Any, cast

from ..authoring.tasks import TaskFunction, submitting_to
from ..base import framework
from ..base.interpreter import thread_loop
from ..base.running_loop import running_loop, separate_loop
from ..client.handles import Handle
from ..context import Context
from ..durable.api.context_calls import ContextCalls
from ..durable.drivers.replayer import Replayer
from ..durable.links.link import Link
from ..durable.links.local import LocalLink, WouldParkError
from ..durable.rules import Rules
from ..errors import AlreadyExistsError, HiveError, InvalidArgumentError
from ..messages.answers import JSON_TYPE, Task
from ..messages.entries import DEFAULT_ATTEMPTS
from ..messages.exchange import encode
from ..messages.records import EAGER_PREFIX
from ..messages.specs import Spec
from ..reports.encoding import Report
from ..reports.failures import as_message
from .eager_checks import check_fields, holder_for
from .eager_keys import EagerLink, MailboxLink, Resume, SentMessage
from .eager_lines import Line, Waiting, serial_key_of
from .eager_store import EagerStore
from .host import Host
from .run import CANCELED, Run

_log = logging.getLogger("hive_orchestration")

_numbers = itertools.count(1)
_store = EagerStore()
_lines: dict[str, Line] = {}  # by the serial keys of the running tasks

Attempts = Generator[Run, Report, Task]
"""Yields each attempt to run, is sent its report, and returns the ended task."""

NewLink = Callable[[TaskFunction[Any, Any, Any], Spec], EagerLink]


class _EagerRun(Run):
    __slots__ = ("link", "status")

    def __init__(
        self,
        assignment: Mapping[str, Any],
        function: TaskFunction[Any, Any, Any],
        link: EagerLink,
        status: dict[str, Any],
    ) -> None:
        super().__init__(assignment, function, Host())
        self.link = link
        self.status = status

    def _rules(self) -> Rules:
        return Rules.local(self.function)

    def _new_link(self) -> Link:
        self.link.begin_attempt(self._suspend)
        return self.link

    def _begin(self) -> Any:
        return self.link.around_task(self, super()._begin)

    def _suspend(self) -> None:
        assert self._durable is not None
        self._durable.replayer.machine.end("suspended", {})

    def log(self, text: str, stream: str = "stdout") -> None:
        Context.log(self, text, stream)
        _store.add_log(self.task_id, text if text.endswith("\n") else text + "\n")

    def progress(self, fraction: float, message: str = "") -> None:
        self.status.update(progress_ppm=round(min(max(fraction, 0.0), 1.0) * 1e6), progress_message=as_message(message))
        _store.set_status(self.task_id, self.status)

    def failed(self, failure: BaseException) -> Report:
        if isinstance(failure, KeyboardInterrupt):
            raise failure
        return super().failed(failure)


@contextmanager
def eager() -> Iterator[None]:
    """Inside the block, ``submit`` and ``map`` of task functions run at once and return finished handles.

    Arguments and results still travel as JSON, failures are retried without a delay, and ``result()`` raises
    TaskFailedError. Delays, timeouts, limits and a worker's hooks do not apply. The call itself raises TaskError if a
    step or child keeps failing, so that a node would park the run.

    Until the block ends, ``get_task``, handles, ``get_journal`` and ``get_task_logs`` find these tasks by their ids,
    and a handle has the published state and the stream of an ended task. Eager mode honors idempotency keys and
    unique keys, and refuses the options and sizes that a node with default limits refuses.

    A ``keyed`` handle of an app's workflow has ``signal``, ``request`` and ``published``. Each message runs the
    workflow until it waits for the next one, and no time passes in that wait. Other calls still need a node.

    **Differences from a node.**

    - A bug in a workflow fails the task, instead of parking the run.
    - A step or child that keeps failing would park its run on a node. Here, and in a direct call, that raises a
      TaskError which says so, and no undo runs.
    - ``ctx.send`` with a ``delay`` raises FailedPreconditionError. So does a cancel or a signal for an eager task's
      id, such as ``eager-1``, and waiting for a task that still runs raises too.
    - ``items=[]`` completes with the result ``[]``, which a node refuses.
    - Every failed attempt of a workflow counts toward ``max_attempts``, even after new work.
    - ``b""`` as a result or a whole payload stays ``b""``, and the task sees the caller's context variables.
    - Results, signals and rules that involve several fields are not checked.
    - ``list_tasks`` finds only the items of an array, by ``array_id``. A keyed handle's ``watch`` and ``stream``
      need a node.
    - Only the newest tasks are kept. For an older one, ``get_task`` returns None and a new handle raises
      NotFoundError, but the handle that ``submit`` returned keeps its result.

    **Unique keys.** An ``active`` key is held while its function runs, and an ``always`` key until the block ends or
    its ``for_ms`` has passed. With ``lasting: waiting``, a task waits for the end of the key's running task, and
    only such a waiting task holds the key; a child is refused instead. ``restart`` raises FailedPreconditionError if
    the holder is unfinished, and for a child ends the parent as canceled. A keyed handle starts its run without
    these checks, and does not reach a run that ``submit`` has started.
    """
    with submitting_to(_submit, _submit_async, _expect_messages), _store.keeping():
        yield


def _submit(function: TaskFunction[Any, Any, Any], spec: Spec) -> Handle[Any]:
    return _handle(function, _run(function, _attempts(function, spec)))


async def _submit_async(function: TaskFunction[Any, Any, Any], spec: Spec) -> Handle[Any]:
    return _handle(function, await _run_async(function, _attempts(function, spec)))


def _new_mailbox_link(_: TaskFunction[Any, Any, Any], spec: Spec, waiting: list[SentMessage]) -> MailboxLink:
    return MailboxLink(waiting, **_link_options(spec))


def _expect_messages(
    function: TaskFunction[Any, Any, Any], new_link: Callable[..., MailboxLink] = _new_mailbox_link
) -> None:
    def start(spec: Spec, waiting: list[SentMessage]) -> tuple[MailboxLink, Resume]:
        spec = _as_stored(spec)
        link = new_link(function, spec, waiting)
        task, current_spec = _begin(spec, {}), dict(spec)

        def resume() -> Task:
            attempts = _attempts_until_rest(function, task, link, {}, current_spec)
            if running_loop() is None:
                return _run(function, attempts)
            with ThreadPoolExecutor(1, initializer=separate_loop) as thread:
                context = contextvars.copy_context()
                return thread.submit(lambda: context.run(_run, function, attempts)).result()

        return link, resume

    _store.add_start(function.task_type, start)


def local_calls(context: Context, signals: Any = None, approvals: Any = None) -> ContextCalls:
    """The journal calls of a context that has no worker. Its children run in place."""
    link = LocalLink(signals, approvals, run_in_place=_run_child)
    return ContextCalls(Replayer(context, link, link.page(), Rules()))


def _link_options(spec: Spec) -> dict[str, Any]:
    return {"max_attempts": _attempts_max(spec), "run_in_place": _run_child}


def _new_link(_: TaskFunction[Any, Any, Any], spec: Spec) -> EagerLink:
    return EagerLink(**_link_options(spec))


def _run_child(function: TaskFunction[Any, Any, Any], spec: Spec) -> Task:
    try:
        return _run(function, _attempts(function, spec, is_child=True))
    except HiveError as failure:  # the parent then ends as canceled, without a message
        _log.error("eager mode cannot run the child %s, and stops its parent: %s", function.task_type, failure)
        raise


def _run(function: TaskFunction[Any, Any, Any], attempts: Attempts) -> Task:
    if function.is_async:
        if framework.installed is not None and thread_loop() is None:
            run_blocking = framework.installed.to_blocking(_run_async)
            return cast(Task, contextvars.copy_context().run(run_blocking, function, attempts))
        with ThreadPoolExecutor(1, initializer=separate_loop) as thread:  # this thread may be running an event loop
            context = contextvars.copy_context()
            return thread.submit(lambda: context.run(lambda: asyncio.run(_run_async(function, attempts)))).result()
    try:
        run = next(attempts)
        while True:
            with run:
                report = run.isolate(Run.execute, inherits=True)
            run = attempts.send(report)
    except StopIteration as end:
        return cast(Task, end.value)


async def _run_async(function: TaskFunction[Any, Any, Any], attempts: Attempts) -> Task:
    if not function.is_async:
        if framework.installed is not None and not function.durable.is_workflow:  # its async steps need their own loop
            return cast(Task, await asyncio.ensure_future(framework.installed.to_async(_run)(function, attempts)))
        return await asyncio.to_thread(_run, function, attempts)
    try:
        run = next(attempts)
        while True:
            with run:
                call = asyncio.ensure_future(run.execute_async())
            try:
                report = await asyncio.shield(call)  # the run would report the caller's cancellation as a failure
            except asyncio.CancelledError:
                run.stop(CANCELED)
                raise
            run = attempts.send(report)
    except StopIteration as end:
        return cast(Task, end.value)


def _handle(function: TaskFunction[Any, Any, Any], task: Task) -> Handle[Any]:
    handle = function.handle(task.id)
    if task.is_final:  # otherwise a running task has the same idempotency key or unique key
        handle._note_end(task)
    return handle


def _attempts(
    function: TaskFunction[Any, Any, Any],
    spec: Spec,
    new_link: NewLink = _new_link,
    *,
    is_child: bool = False,
) -> Attempts:
    """If a node would refuse a child, it fails without an id."""
    sent = encode(_as_stored(spec))
    stored = json.loads(sent)
    fan_out, key = stored.get("fan_out"), serial_key_of(stored)
    with _store.lock:  # so that two threads cannot both find a key free
        try:
            check_fields(sent)
            if earlier := _task_of_key(stored) or holder_for(stored, _store, is_child=is_child):
                return earlier
            line = _lines.get(key)
            if line and (holder := line.holder_for(stored, is_child=is_child)):
                return Task.of(holder)
        except (AlreadyExistsError, InvalidArgumentError) as refusal:
            if not is_child:
                raise
            return Task.of({"status": {"state": "failed", "reason_text": str(refusal)}})
        items = [] if fan_out is None else _items_of(fan_out)
        new = Waiting(_begin(json.loads(sent), {}), sent, items)
        if spec.get("is_persistent"):
            new.task["status"]["parent"] = {"is_persistent": True}
        if line:
            return _wait_in(line, new)
        if key:
            _lines[key] = Line(stored["type"])
    try:
        ended = yield from _attempts_of_all(function, new, new_link)
        while key and (following := _next_in_line(key)):
            yield from _attempts_of_all(function, following, _new_link)
    except BaseException:
        _lines.pop(key, None)
        raise
    return ended


def _wait_in(line: Line, new: Waiting) -> Task:
    if line.waiting:
        _end(line.waiting.task, {"status": {"state": "canceled", "reason": "canceled_by_client"}})
    status = {"state": "blocked", "reason": "previous_holder", "created_at": _now()}
    line.waiting = new._replace(task={**new.task, "status": status})
    _store.update(line.waiting.task)
    return Task.of(line.waiting.task)


def _next_in_line(key: str) -> Waiting | None:
    """Starts the task that waits for this key. If there is none, the key becomes free."""
    with _store.lock:
        following, _lines[key].waiting = _lines[key].waiting, None
        if following is None:
            del _lines[key]
        else:
            following.task["status"].update(state="running", reason="executing", started_at=_now())
        return following


def _attempts_of_all(function: TaskFunction[Any, Any, Any], new: Waiting, new_link: NewLink) -> Attempts:
    """The attempts of a task, or of the items of an array."""

    def attempts_of(task: dict[str, Any], place: Mapping[str, Any]) -> Attempts:
        spec = json.loads(sent)
        return _attempts_until_rest(function, task, new_link(function, spec), place, spec)

    created, sent, items = new
    stored = created["spec"]
    if (fan_out := stored.get("fan_out")) is None:
        return (yield from attempts_of(created, {}))
    item_spec = {name: value for name, value in stored.items() if name != "fan_out"}
    ended = []
    for index, item in enumerate(items):
        place = {"item": item, "item_index": index, "item_count": len(items), "array_task_id": created["id"]}
        ended.append((yield from attempts_of(_begin(item_spec, place), place)))
    failed = [task for task in ended if task.state != "completed"]
    counts = {"total": len(items), "completed": len(items) - len(failed), "failed": len(failed)}
    if len(failed) > fan_out.get("max_failures", len(items) * fan_out.get("max_failures_percent", 0) // 100):
        _end(created, {"status": {"state": "failed", "reason_text": "too many items failed"}, "items": counts})
        return failed[0]
    completed = _end(created, {"status": {"state": "completed"}, "items": counts})
    completed["result"] = [task.result for task in ended]
    return completed


def _task_of_key(spec: Spec) -> Task | None:
    """The task that an earlier call with the same idempotency key has created."""
    earlier = _store.task_of_key(spec.get("idempotency_key", ""))
    if earlier is None:
        return None
    if _content_of(earlier["spec"]) == _content_of(spec):
        return Task.of(earlier)
    raise AlreadyExistsError(
        f"was used for {earlier['id']}, which is a different task", field="idempotency_key", next_step="use a new key"
    )


def _as_stored(spec: Spec) -> Spec:
    """Applies the context labels and the fallback attempts, as a node does."""
    stored = {name: value for name, value in spec.items() if name != "is_persistent"}
    if added := spec.get("context_labels"):
        stored["labels"] = {**added, **spec.get("labels", {})}
    if fallback := spec.get("retry", {}).get("fallback_attempts"):
        stored["retry"] = {"max_attempts": fallback, **spec["retry"]}
    return stored


def _content_of(spec: Spec) -> Spec:
    """The part of a stored spec that must be equal in calls with one idempotency key."""
    added = spec.get("context_labels", ())
    labels = {name: value for name, value in spec.get("labels", {}).items() if name not in added}
    return {**spec, "labels": labels, "context_labels": None, "trace_parent": "", "trace_state": ""}


def _items_of(fan_out: Mapping[str, Any]) -> list[Any]:
    if "range_first" in fan_out:
        return list(range(fan_out["range_first"], fan_out["range_last"] + 1))
    axes = {axis["name"]: axis["values"] for axis in fan_out.get("axes", ())}
    lists = list(axes.values()) or [fan_out.get("items")]
    if fan_out.keys() & {"include", "exclude"} or not all(isinstance(values, list) for values in lists):
        raise InvalidArgumentError("must be a list, a range or a dict of lists in eager mode", field="items")
    return [dict(zip(axes, values, strict=False)) for values in itertools.product(*lists)] if axes else list(lists[0])


def _attempts_max(spec: Spec) -> int:
    return int(spec.get("retry", {}).get("max_attempts") or DEFAULT_ATTEMPTS)


def _attempts_until_rest(
    function: TaskFunction[Any, Any, Any], task: dict[str, Any], link: EagerLink, place: Mapping[str, Any], spec: Spec
) -> Attempts:
    """Until the task has ended, or waits for a message. A restart changes ``spec``."""
    task_id, attempts_max, failures = task["id"], _attempts_max(spec), 0
    for attempt in itertools.count(task["status"].get("attempt", 0) + 1):
        assignment = {"task_id": task_id, "attempt": attempt, "spec": json.loads(encode(spec)), **place}
        assignment["attempts_left"] = attempts_max - failures
        if (page := link.page())["entries"] or page["generation"]:
            assignment["journal"] = page
        run = _EagerRun(assignment, function, link, task["status"])
        run.status.update(attempt=attempt, progress_ppm=0, progress_message="")
        _store.update(task)
        report = json.loads((yield run).encode(run.name))
        link.output.add(report)
        if "restarted" in report:
            link.restart()
            spec.update({"payload": None, **report["restarted"]})
            continue
        if link.needs_replay:
            link.needs_replay = False
            continue
        failures += 1
        if failures == attempts_max or not report.get("failed", {}).get("is_retryable"):
            break
    if link.output.published or link.output.items:
        _store.set_output(task_id, link.output.published, link.output.items)
    ended = _end(task, _outcome(report), link.page())
    parking, link.parking = link.parking, None
    if report.get("failed", {}).get("is_retryable") and task["status"].get("parent", {}).get("is_persistent"):
        parking = WouldParkError.of(f"the child {function.task_type}", failures, ended.message)
    if parking is not None:
        raise parking
    return ended


def _begin(spec: Spec, place: Mapping[str, Any]) -> dict[str, Any]:
    """A new task in the form of the API."""
    now = _now()
    status = {"state": "running", "created_at": now, "started_at": now}
    task = {"id": f"{EAGER_PREFIX}{next(_numbers)}", "spec": spec, "status": status, **place}
    _store.add(task)
    return task


def _end(task: Mapping[str, Any], outcome: Mapping[str, Any], journal: Mapping[str, Any] | None = None) -> Task:
    ended = {**task, **outcome, "status": {**task["status"], "finished_at": _now(), **outcome["status"]}}
    _store.update(ended, journal)
    return Task.of(ended)


def _now() -> str:
    return datetime.now(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def _outcome(report: Mapping[str, Any]) -> dict[str, Any]:
    status = {"attempt": report["attempt"]}
    if "suspended" in report:
        return {"status": {**status, "state": "blocked", "reason": "suspended", "finished_at": ""}}
    if "completed" in report:
        completed = report["completed"]
        result = {"payload": completed.get("result"), "content_type": completed.get("content_type", JSON_TYPE)}
        return {"status": {**status, "state": "completed"}, "result": result}
    if "failed" in report:
        failure = {"reason_text": report["failed"]["message"], "error": report["failed"].get("error")}
        return {"status": {**status, "state": "failed", "reason": "handler_error", **failure}}
    return {"status": {**status, "state": "canceled", "reason": "canceled_by_client"}}
