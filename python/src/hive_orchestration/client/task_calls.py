"""Tasks: create, get, list, change, logs."""

from __future__ import annotations

import inspect
import re
from datetime import datetime
from typing import Any, Dict, Iterable, Mapping, Optional, Sequence, Union
from uuid import UUID

from ..context.creates import check_create
from ..context.tracing import traced
from ..errors import FailedPreconditionError, HiveError, InvalidArgumentError, NotFoundError
from ..messages.answers import Explanation, Task, TaskChange, TaskCounts, by_priority
from ..messages.durations import Duration
from ..messages.exchange import QueryValue, Steps, change, get, in_path, milliseconds, once, texts_of
from ..messages.list_filters import Time, life_query
from ..messages.long_keys import short_key
from ..messages.platform_fields import annotations_of, with_title_first
from ..messages.records import Id, Items, Record
from ..messages.specs import ArrayItems, Limits, Retention, Spec, converted_spec
from ..messages.states import state_to_set, states_of
from ..transport.calls import Calls
from .creating import create_all
from .targets import holder_of
from .nested_waits import guarded
from .waiting import read_at_end

_PAGE_MAX = 1000
_UUID = re.compile("[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}", re.IGNORECASE)
_MARKS_OF_CLIENTS = ("driven_by_client", "updated_by_client", "canceled_by_client")


class TaskCalls(Calls):
    """The part of :class:`Client` that deals with tasks."""

    @with_title_first(("description", "payload", "priority"), skip=1)
    def create_task(
        self,
        task_type: str,
        payload: Any = None,
        *,
        title: str = "",
        priority: int = 0,
        required_capabilities: Sequence[str] = (),
        worker_selector: Optional[Mapping[str, str]] = None,
        resources: Optional[Mapping[str, Any]] = None,
        prefer: Optional[Mapping[str, str]] = None,
        labels: Optional[Mapping[str, str]] = None,
        max_attempts: int = 0,
        delay: Duration = 0.0,
        run_timeout: Duration = 0.0,
        total_timeout: Duration = 0.0,
        idempotency_key: str = "",
        queue: str = "",
        limits: Limits = (),
        fair_key: str = "",
        fair_weight: int = 1,
        unique: Union[str, Mapping[str, Any]] = "",
        items: ArrayItems = None,
        max_parallel: int = 0,
        max_failures: Union[int, str, None] = None,
        backoff: Duration = 0.0,
        backoff_multiplier: float = 0.0,
        backoff_max: Duration = 0.0,
        backoff_jitter: float = 0.0,
        start_at: Union[datetime, str, None] = None,
        queue_timeout: Duration = 0.0,
        content_type: str = "",
        trace_parent: str = "",
        trace_state: str = "",
        exclude: Any = None,
        include: Any = None,
        description: str = "",
        stage: str = "",
        annotations: Optional[Mapping[str, Any]] = None,
        tags: Optional[Sequence[str]] = None,
        workflow: Any = None,
        current_phase: str = "",
        max_retries: Optional[int] = None,
        name_by: str = "",
        retention: Optional[Retention] = None,
    ) -> Id:
        """Creates a task and returns its id once it is on disk.

        ``task_type`` names the handler. ``payload``: anything that JSON can hold, or bytes; at most 1 MiB. Higher
        ``priority`` goes first. Only a worker with all of ``required_capabilities``, and with the labels of
        ``worker_selector``, gets it. Times are seconds, a ``timedelta``, or a text such as "30s":
        ``delay`` before it may start, ``run_timeout`` for one attempt, ``total_timeout`` for all.
        ``max_attempts``: 1 to 1000, default 3. The same ``idempotency_key`` creates once; by
        default each call has its own. The options of ``@app.task`` do not apply here, only to ``submit``.

        ``start_at`` is the earliest start; a ``datetime`` without a zone is local time. ``queue_timeout`` bounds each
        wait in the queue. The first retry waits ``backoff`` seconds, and each later one ``backoff_multiplier`` times
        as long, up to ``backoff_max``; ``backoff_jitter`` (0 to 1) takes up to that share off. ``content_type`` is the
        media type of a payload that is not JSON. ``trace_parent`` and ``trace_state`` are a W3C trace context;
        default: the current one.

        It waits in ``queue``, and for each of ``limits``: names, ``"name:key"``, or dicts of name, key and units. It
        starts when all of them have room. Tasks of a ``fair_key`` take turns with those of others in the queue; a key of
        ``fair_weight`` 3 gets three times as much. Of a ``unique`` key there is one task at a time: another create
        returns its id. A dict says more: ``{"key": ..., "lasting": "waiting", "on_conflict": "reject"}``.

        ``resources`` names amounts, such as ``{"cpus": 2, "memory": "4GiB"}``, and under ``"variants"`` a list of
        alternatives. Among free workers, the one with most of the labels in ``prefer`` gets the task.

        With ``items`` it is an array, which runs once for each: a list, a ``range``, or a dict of lists, whose
        combinations are the items; ``ctx.item`` is the one at hand. At most ``max_parallel`` run at a time. Once more
        than ``max_failures`` have failed, a number or a text such as ``"5%"``, nothing more is started. ``exclude``
        removes combinations, and ``include`` adds items. ``name_by`` names the items by a field, or by a template.

        ``retention`` is how long the finished task is kept: one duration, or a dict such as ``{"completed": "1h",
        "failed": "30d"}``, which can also have ``canceled``. After that, its result is gone and its keys are free.

        ``description`` is free text. ``stage`` and ``annotations`` can be changed later, with :meth:`annotate_task`.
        The platform's ``tags``, ``workflow`` and ``current_phase`` become annotations, and its ``max_retries`` is one
        less than ``max_attempts``. Two strings before a third position or ``payload=`` are the title and the type.
        """
        check_create(f"the task {task_type}", idempotency_key)
        return self._create(traced(_spec_of(task_type, payload, _given_options(locals()))), _id_of)

    def create_tasks(self, tasks: Iterable[Mapping[str, Any]]) -> Items[Id]:
        """Creates many tasks, each given as the arguments of :meth:`create_task`, and returns their ids in order.

        If the node refuses some, the others are created all the same, and the first refusal is raised with its place in
        ``field``.
        """
        specs = []
        for task in tasks:
            specs.append(traced(task_spec(**task)))
            check_create(f"the task {specs[-1]['type']}", task.get("idempotency_key"))
        return self.run(_create_tasks(specs))

    def get_task(self, task_id: str, *, wait: Duration = 0.0) -> Union[Task, Any]:
        """The task with payload and result; None if there is none of that id.

        With ``wait`` it answers when the task has ended, or after so many seconds as it is then.
        """
        if isinstance(task_id, UUID) or (isinstance(task_id, str) and _UUID.fullmatch(task_id)):
            return self.run(_nothing())  # the platform's form of an id
        read = read_at_end(f"/tasks/{in_path(task_id, 'task_id')}", Task.of, wait)
        return self.run(_get_or_none(guarded(read, self.settings, [task_id], wait) if wait else read))

    def find_task(self, unique_key: str) -> Union[Task, Any]:
        """The task that holds a unique key; None if the key is free.

        For a task of an app, use :meth:`TaskFunction.find`, which adds the key's prefix.
        """
        return self.run(holder_of(short_key(unique_key)))

    def get_tasks_by_status(self, status: str, *, task_type: str = "", limit: int = 1000) -> Items[Task]:
        """Tasks in a status, oldest first, without payload and result.

        ``status``: pending (all that has not begun), queued (ready, waits for a worker), running, completed, failed or
        canceled. If there are more than ``limit``, the list's ``next_page_token`` is set.
        """
        return self.list_tasks(status=status, task_type=task_type, limit=limit)

    def get_queued_tasks(self, limit: int = 1000, task_type: Optional[str] = None) -> Items[Task]:
        """Tasks that are ready and wait for a worker, with payloads. Highest priority first, then oldest."""
        return self.run(list_with_payloads({"state": "queued", "type": task_type or ""}, limit))

    def get_pending_tasks(self, task_type: Optional[str] = None, limit: int = 1000) -> Items[Task]:
        """All tasks that have not begun, with payloads: queued, or waiting for a time or for other steps.

        ``next_page_token`` only tells that there are more. To page through them, use :meth:`list_tasks`.
        """
        return self.run(_first_pending(task_type or "", limit))

    def list_tasks(
        self,
        *,
        status: str = "",
        task_type: str = "",
        labels: Optional[Mapping[str, str]] = None,
        queue: str = "",
        plan_id: str = "",
        array_id: str = "",
        worker_id: str = "",
        title_contains: str = "",
        created_after: Time = "",
        created_before: Time = "",
        finished_after: Time = "",
        finished_before: Time = "",
        newest_first: bool = False,
        with_counts: bool = False,
        limit: int = 1000,
        page_token: str = "",
        stage: str = "",
        annotations: Optional[Mapping[str, str]] = None,
        with_payload: bool = False,
        with_result: bool = False,
        parent_task_id: str = "",
        waits_for_approval: bool = False,
        label_contains: str = "",
        is_parked: bool = False,
        version: str = "",
        has_journal: bool = False,
        reasons: Sequence[str] = (),
        error_contains: str = "",
        ran_on_version: str = "",
        min_failures: int = 0,
        slowest_first: bool = False,
    ) -> Items[Task]:
        """Tasks that match all that is given, with payload and result only on request. ``worker_id``: those that it has
        now; ``page_token``: that of the list before.

        ``created_after`` and the like: a ``datetime``, a ``timedelta`` before now, or a text such as ``1h``.
        ``with_counts``: the list's ``counts`` say how many match, whatever ``limit`` is.
        ``label_contains`` searches the values of all labels, ignoring ASCII case. ``is_parked``, ``version`` and
        ``has_journal`` select tasks that record steps: parked ones, those pinned to that worker version, or all.

        ``reasons`` are values of a task's ``reason``, such as ``retry_backoff``. ``error_contains`` searches the errors
        of its recent attempts, ignoring ASCII case, and ``ran_on_version`` their workers' versions. ``min_failures``
        counts failed attempts. ``slowest_first`` gives one page, ordered by the run time of the latest attempt.

        ``error_contains`` and ``ran_on_version`` look at a task's latest attempt and the 10 before it. Those earlier
        attempts keep 256 bytes of their error. ``error_contains`` searches only what workers reported, so use
        ``reasons`` for hive's own errors, such as ``run_timeout``. The reason ``retry_backoff`` also finds workflows
        whose step waits for a retry. ``title_contains`` ignores the case of ASCII letters. Each task's ``updated_at``
        has the time of its last change.
        """
        query: Dict[str, QueryValue] = {
            "state": states_of(status) if status else (),
            "type": task_type,
            "label": [f"{key}={value}" for key, value in (labels or {}).items()],
            "queue": queue,
            "plan_id": plan_id,
            "array_id": array_id,
            "parent_task_id": parent_task_id,
            "waits_for_approval": waits_for_approval,
            "worker_id": worker_id,
            "title_contains": title_contains,
            "label_contains": label_contains,
            "is_parked": is_parked,
            "version": version,
            "has_journal": has_journal,
            "reason": reasons,
            "error_contains": error_contains,
            "ran_on_version": ran_on_version,
            "min_failures": min_failures,
            "slowest_first": slowest_first,
            "newest_first": newest_first,
            "stage": stage,
            "annotation": [f"{key}={value}" for key, value in (annotations or {}).items()],
            "with_payload": with_payload,
            "with_result": with_result,
            **life_query(
                created_after=created_after,
                created_before=created_before,
                finished_after=finished_after,
                finished_before=finished_before,
            ),
        }
        return self.run(_list_tasks(query, limit, page_token, with_counts))

    def list_failure_groups(self, *, task_type: str = "", with_retried: bool = False) -> Items[Record]:
        """Failures by their cause, as ``hivectl task failures`` lists them. They include the cleanups and the signals of
        entities that have failed for good. Each group has a ``type``, ``reason``, ``message`` and ``count``, and its
        newest task as ``task_id``. ``with_retried`` adds the tasks that are ``retrying``, or have ``recovered``.

        Errors share a group if they were raised in the same place, and their messages differ only in paths, quoted
        text, or numbers other than error codes. The place comes from the stack trace. In TypeScript it includes the
        line number of the ``throw``, so an edit above that line starts a new group.

        A step that is being retried is grouped without its message, which may name the run's own data, and the list
        shows one message as an example. Only the task's type, the error's type and the place count, or the step's name
        if there is no stack trace. The same holds for a child that keeps trying, and its parents are grouped by the
        name of their call.

        Retrying a group that has failed items of an array retries that array too. Parked runs that need an operator
        form groups of their own. A failed plan appears only through its failed step, unless you ask for the type
        ``plan``. With ``with_retried``, a task counts by the last failed attempt of the task or of a step.
        """
        request = get(
            "/tasks", {"type": task_type, "with_error_groups": True, "with_retried": with_retried, "limit": 1}
        )
        return self.ask(request, lambda answer: Items(map(Record, answer.get("error_groups", ()))))

    def update_task_status(
        self,
        task_id: str,
        status: str = "",
        metadata: Any = None,
        *,
        message: str = "",
        progress: Optional[float] = None,
        attempt: int = 0,
        expected_revision: str = "",
        force: bool = False,
        stage: Optional[str] = None,
        annotations: Optional[Mapping[str, Any]] = None,
    ) -> TaskChange:
        """Drives a task by hand: ``running`` takes it, ``completed``, ``failed`` or ``canceled`` end it.

        ``metadata``: its result. ``progress``: 0 to 1. ``message``: why, or with ``progress`` alone how far it is. With
        ``attempt`` it is refused unless that is the current one, with ``expected_revision`` if the task has changed
        since it had that ``revision``. FailedPreconditionError names both states when the task cannot change so.

        Only ``completed`` and ``failed`` have a result; with any other status, ``metadata`` is added to the annotations.
        ``force`` sets the status from any other one, also from an end. ``stage`` and ``annotations`` are as in
        :meth:`annotate_task`, and change together with the status.

        If a status update ends an attempt that a worker is running, the worker is told to stop. The attempt keeps its
        limit units until it has stopped. But its unique key is freed at once, and its schedule or plan moves on. To
        make those wait too, cancel the task instead.
        """
        body = texts_of(state=state_to_set(status) if status else "", expected_revision=expected_revision)
        body.update(texts_of(**{"message" if status else "progress_message": message}))
        if metadata is not None and body.get("state") in ("completed", "failed"):
            body["result"] = metadata
        elif metadata is not None:
            fields = metadata if isinstance(metadata, Mapping) else {"metadata": metadata}
            body.update(_annotation_changes(fields, None, "metadata"))
        for key, value in _annotation_changes(annotations or {}, stage, "annotations").items():
            body[key] = {**body.get(key, {}), **value} if key == "annotations" else value
        if force:
            body["force"] = True
        if progress is not None:
            body["progress_ppm"] = round(min(max(progress, 0.0), 1.0) * 1_000_000)
        if attempt:
            body["attempt"] = attempt
        return self.run(_update(f"/tasks/{in_path(task_id, 'task_id')}", body))

    def annotate_task(
        self,
        task_id: str,
        annotations: Optional[Mapping[str, Any]] = None,
        *,
        stage: Optional[str] = None,
        expected_revision: str = "",
    ) -> TaskChange:
        """Changes the annotations and the stage of a task in any state.

        A value of None removes its key, and one that is no string is stored as JSON. An empty ``stage`` removes the
        stage. A task has at most 64 annotations, with 64 KiB in all.
        """
        return self.update_task_status(
            task_id, stage=stage, annotations=annotations, expected_revision=expected_revision
        )

    def cancel_task(
        self,
        task_id: str,
        message: str = "",
        *,
        grace: Optional[Duration] = None,
        expected_revision: str = "",
        now: bool = False,
    ) -> TaskChange:
        """Ends a task that waits at once; one that runs is asked to stop, and ends after ``grace`` seconds at the
        latest. ``expected_revision``: as in :meth:`update_task_status`. With ``now``, a workflow gets no time to
        undo its work."""
        body = texts_of(message=message, expected_revision=expected_revision)
        if grace is not None:
            body["grace_ms"] = milliseconds(grace, "grace")
        if now:
            body["is_immediate"] = True
        return self.ask(
            change("POST", f"/tasks/{in_path(task_id, 'task_id')}/cancel", body, is_repeatable=True), TaskChange.of
        )

    def retry_task(self, task_id: str, *, expected_revision: str = "") -> TaskChange:
        """Queues a task anew that failed or was canceled. A parked task is retried now. An app's entity continues
        with its state and its messages.

        A workflow repeats only the failures after its last step, child or timer, and an undo that has failed for
        good. One that has finished its cleanup cannot be retried. The retry warns if it repeats a step whose only
        attempt may have had its effect.

        A child that has completed since gives its result. The retry is refused while a child that is not detached
        still runs, and for a failed child that had begun work of its own: retry that child first. If the child was
        purged, rerun, canceled on purpose or has undone its work, rerun the parent instead. Any other failed child
        is replaced by a new one. A bulk retry that matches a parent and its child may retry only one of them, so
        repeat it.

        A loop that collects failures and then raises its own error gets the earlier failures again, so rerun it. If
        a ``cancel --now`` has ended a run before its first message, the first retry may run only the cleanup."""
        body = texts_of(expected_revision=expected_revision)
        return self.ask(change("POST", f"/tasks/{in_path(task_id, 'task_id')}/retry", body), TaskChange.of)

    def move_task(
        self,
        task_id: str,
        *,
        queue: str = "",
        priority: Optional[int] = None,
        delay: Optional[Duration] = None,
        expected_revision: str = "",
        to_version: Optional[str] = None,
    ) -> TaskChange:
        """Gives a task that waits another ``queue``, ``priority`` or earliest start: ``delay`` seconds from now, 0 for as
        soon as it can. What is not given stays. Raises FailedPreconditionError if it runs or has ended.

        ``to_version`` pins a workflow to that worker version from its next attempt on; "" removes the pin."""
        body: Dict[str, Any] = texts_of(queue=queue, expected_revision=expected_revision)
        if to_version is not None:
            body["to_version"] = to_version
        if priority is not None:
            body["priority"] = priority
        if delay is not None:
            body["delay_ms"] = milliseconds(delay, "delay")
        path = f"/tasks/{in_path(task_id, 'task_id')}/move"
        return self.ask(change("POST", path, body, is_repeatable=True), TaskChange.of)

    def delete_task(self, task_id: str, *, expected_revision: str = "") -> TaskChange:
        """Forgets a task that has ended. That resets an entity: its next message starts from the initial state."""
        body = texts_of(expected_revision=expected_revision)
        return self.ask(change("DELETE", f"/tasks/{in_path(task_id, 'task_id')}", body), TaskChange.of)

    def get_task_logs(self, task_id: str) -> Id:
        """What the task has written so far, as text."""
        return self.run(_get_logs(task_id))

    def explain_task(self, task_id: str) -> Explanation:
        """Why the task is in its state: ``summary``, and in ``details`` what would have to change."""
        return self.ask(get(f"/tasks/{in_path(task_id, 'task_id')}/explain"), Explanation.of)


_DEFAULTS = [(one.name, one.default) for one in inspect.signature(TaskCalls.create_task).parameters.values()][3:]

TASK_OPTIONS = frozenset((*dict(_DEFAULTS), "files", "outputs", "cache", "items_of"))
"""The keywords of :meth:`TaskCalls.create_task`, and those that only task functions and steps use."""

SPEC_OPTIONS = TASK_OPTIONS | {"_fallback_attempts", "_context_labels"}
"""Also those that only an app's defaults and submit hooks set."""

_MAP_OPTIONS = frozenset(("labels", "worker_selector", "prefer"))


def task_spec(task_type: str, payload: Any = None, **options: Any) -> Spec:
    """A TaskSpec. Raises TypeError for a keyword that is not in ``SPEC_OPTIONS``."""
    if options and not options.keys() <= SPEC_OPTIONS:
        raise TypeError(f"task_spec() got an unexpected keyword argument {min(options.keys() - SPEC_OPTIONS)!r}")
    return _spec_of(task_type, payload, options)


def _given_options(arguments: Mapping[str, Any]) -> Dict[str, Any]:
    """The options among the arguments of ``create_task`` that do not have their defaults."""
    return {name: arguments[name] for name, default in _DEFAULTS if arguments[name] is not default}


def _spec_of(task_type: str, payload: Any, options: Dict[str, Any]) -> Spec:
    """An option that needs no conversion sets the field of the same name."""
    spec = converted_spec(task_type, payload, options)
    for name, value in options.items():
        if value:
            spec[name] = dict(value) if name in _MAP_OPTIONS else value
    return spec


def _id_of(created: TaskChange) -> Id:
    return created.task_id


def _annotation_changes(values: Mapping[str, Any], stage: Optional[str], field: str) -> Dict[str, Any]:
    changes = {
        "annotations": annotations_of({key: value for key, value in values.items() if value is not None}, field),
        "remove_annotations": [key for key, value in values.items() if value is None],
    }
    return {**{key: value for key, value in changes.items() if value}, **({} if stage is None else {"stage": stage})}


def _nothing() -> Steps[None]:
    yield from ()


def _first_pending(task_type: str, limit: int) -> Steps[Items[Task]]:
    """The node orders only queued tasks by priority, so all the others are read, a page at a time."""
    first = yield from list_with_payloads({"type": task_type, "state": "queued"}, limit)
    more, token = first.next_page_token, ""
    while True:
        page = yield from list_with_payloads({"type": task_type, "state": ("scheduled", "blocked")}, _PAGE_MAX, token)
        known = by_priority({task.id: task for task in (*first, *page)}.values())
        more = more or (known[limit].id if len(known) > limit else "")
        first, token = Items(known[:limit], more), page.next_page_token
        if not token:
            return first


def _create_tasks(specs: Sequence[Spec]) -> Steps[Items[Id]]:
    outcomes = yield from create_all(specs)
    ids: Items[Id] = Items()
    for place, outcome in enumerate(outcomes):
        if isinstance(outcome, HiveError):
            outcome._reword(field=f"tasks[{place}]" + (f".{outcome.field}" if outcome.field else ""))
            raise outcome
        ids.append(outcome.task_id)
    return ids


def _get_or_none(read: Steps[Task]) -> Steps[Optional[Task]]:
    try:
        return (yield from read)
    except NotFoundError:
        return None


def list_with_payloads(query: Mapping[str, QueryValue], limit: int, page_token: str = "") -> Steps[Items[Task]]:
    """The tasks that match a query of the API."""
    return _list_tasks({**query, "with_payload": True}, limit, page_token, False)


def _list_tasks(query: Mapping[str, QueryValue], limit: int, page_token: str, with_counts: bool) -> Steps[Items[Task]]:
    if limit < 1:
        raise InvalidArgumentError("must be at least 1", field="limit", next_step="omit it for the default of 1,000")
    found: Items[Task] = Items(next_page_token=page_token)
    while len(found) < limit:
        page: Dict[str, QueryValue] = {
            **query,
            "limit": min(limit - len(found), _PAGE_MAX),
            "page_token": found.next_page_token,
            "with_counts": with_counts and found.counts is None,
        }
        answer = yield from once(get("/tasks", page))
        counts = TaskCounts(answer["counts"]) if "counts" in answer else None
        found._add_page(map(Task.of, answer["tasks"]), answer.get("next_page_token", ""), counts)
        if not found.next_page_token:
            break
    return found


def _update(path: str, body: Mapping[str, Any]) -> Steps[TaskChange]:
    try:
        return TaskChange.of((yield from once(change("PATCH", path, body, is_repeatable=True))))
    except FailedPreconditionError as refusal:
        if not refusal.follows_lost_answer or "expected_revision" in body:
            raise
        task = Task.of((yield from once(get(path, {"with_payload": "false", "with_result": "false"}))))
        is_done = task.state == body.get("state") and task.reason in _MARKS_OF_CLIENTS
        if not is_done:
            raise
        return TaskChange(task_id=task.id, status=task.status, state=task.state, attempt=task.attempt, is_replay=True)


def _get_logs(task_id: str) -> Steps[Id]:
    reply = yield get(f"/tasks/{in_path(task_id, 'task_id')}/logs")
    return Id(reply.body.decode(errors="replace"))
