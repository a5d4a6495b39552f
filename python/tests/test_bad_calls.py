"""Calls that are wrong: each is refused with the class of its code and the field to blame, and harms nothing."""

from typing import Any, Callable, Dict, Tuple, Type

import pytest

from hive_orchestration import (
    Client,
    EventBus,
    FailedPreconditionError,
    HiveError,
    InvalidArgumentError,
    NotFoundError,
    TaskEvent,
)
from hive_orchestration.testing import Server

UNKNOWN = "task-0000000zzzzzz"


def running(client: Client) -> str:
    task_id = client.create_task("a")
    client.update_task_status(task_id, "running")
    return task_id


def done(client: Client) -> str:
    task_id = running(client)
    client.update_task_status(task_id, "completed")
    return task_id


def waiting_step(client: Client) -> str:
    created = client.submit_plan([{"name": "a"}, {"name": "b", "needs": ["a"]}])
    return next(step.id for step in client.get_plan_steps(created.plan_id) if step.name == "b")


Case = Tuple[Callable[[Any], Any], Type[HiveError], str]

CASES: Dict[str, Case] = {
    # tasks
    "create: no type": (lambda c: c.create_task(""), InvalidArgumentError, "task_type"),
    "create: type is a number": (lambda c: c.create_task(5), InvalidArgumentError, "task_type"),
    "create: type is None": (lambda c: c.create_task(None), InvalidArgumentError, "task_type"),
    "create: type too long": (lambda c: c.create_task("x" * 129), InvalidArgumentError, "type"),
    "create: title too long": (lambda c: c.create_task("a", title="x" * 257), InvalidArgumentError, "title"),
    "create: title is a number": (lambda c: c.create_task("a", title=5), InvalidArgumentError, "title"),
    "create: payload is a set": (lambda c: c.create_task("a", {1, 2}), InvalidArgumentError, "payload"),
    "create: payload is an object of Python": (lambda c: c.create_task("a", object()), InvalidArgumentError, "payload"),
    "create: payload is not a number": (lambda c: c.create_task("a", float("nan")), InvalidArgumentError, "payload"),
    "create: payload is no Unicode": (lambda c: c.create_task("a", "\udce9"), InvalidArgumentError, "payload"),
    "create: payload too large": (lambda c: c.create_task("a", "x" * 2**21), InvalidArgumentError, "payload"),
    "create: bytes too large": (lambda c: c.create_task("a", b"x" * (2**20 + 1)), InvalidArgumentError, "payload"),
    "create: priority is a text": (lambda c: c.create_task("a", priority="high"), InvalidArgumentError, "priority"),
    "create: priority is a fraction": (lambda c: c.create_task("a", priority=1.5), InvalidArgumentError, "priority"),
    "create: priority too large": (lambda c: c.create_task("a", priority=2**31), InvalidArgumentError, "priority"),
    "create: capabilities is a text": (
        lambda c: c.create_task("a", required_capabilities="gpu"),
        InvalidArgumentError,
        "required_capabilities",
    ),
    "create: capability is a number": (
        lambda c: c.create_task("a", required_capabilities=[1]),
        InvalidArgumentError,
        "required_capabilities[0]",
    ),
    "create: empty capability": (
        lambda c: c.create_task("a", required_capabilities=[""]),
        InvalidArgumentError,
        "required_capabilities[0]",
    ),
    "create: too many capabilities": (
        lambda c: c.create_task("a", required_capabilities=[str(n) for n in range(33)]),
        InvalidArgumentError,
        "required_capabilities",
    ),
    "create: label is a number": (lambda c: c.create_task("a", labels={"a": 1}), InvalidArgumentError, "labels.a"),
    "create: empty label": (lambda c: c.create_task("a", labels={"": "a"}), InvalidArgumentError, "labels[0].key"),
    "create: too many labels": (
        lambda c: c.create_task("a", labels={str(n): "" for n in range(33)}),
        InvalidArgumentError,
        "labels",
    ),
    "create: too many attempts": (
        lambda c: c.create_task("a", max_attempts=1001),
        InvalidArgumentError,
        "retry.max_attempts",
    ),
    "create: negative attempts": (
        lambda c: c.create_task("a", max_attempts=-1),
        InvalidArgumentError,
        "retry.max_attempts",
    ),
    "create: negative delay": (lambda c: c.create_task("a", delay=-1), InvalidArgumentError, "delay_ms"),
    "create: negative run timeout": (
        lambda c: c.create_task("a", run_timeout=-1),
        InvalidArgumentError,
        "timeouts.run_ms",
    ),
    "create: negative total timeout": (
        lambda c: c.create_task("a", total_timeout=-1),
        InvalidArgumentError,
        "timeouts.total_ms",
    ),
    "create: key too long": (
        lambda c: c.create_task("a", idempotency_key="x" * 129),
        InvalidArgumentError,
        "idempotency_key",
    ),
    "create: one of many": (
        lambda c: c.create_tasks([{"task_type": "a"}, {"task_type": "x" * 129}]),
        InvalidArgumentError,
        "tasks[1].type",
    ),
    "create: delay is a text": (lambda c: c.create_task("a", delay="5"), InvalidArgumentError, "delay"),
    "create: endless timeout": (
        lambda c: c.create_task("a", run_timeout=float("inf")),
        InvalidArgumentError,
        "run_timeout",
    ),
    "get: wait is a text": (lambda c: c.get_task(UNKNOWN, wait="5"), InvalidArgumentError, "wait"),
    "get: no id": (lambda c: c.get_task(""), InvalidArgumentError, "task_id"),
    "get: None": (lambda c: c.get_task(None), InvalidArgumentError, "task_id"),
    "get: a number": (lambda c: c.get_task(17), InvalidArgumentError, "task_id"),
    "get: a word": (lambda c: c.get_task("first"), InvalidArgumentError, "task_id"),
    "get: a path": (lambda c: c.get_task("../workers"), InvalidArgumentError, "task_id"),
    "get: a worker": (lambda c: c.get_task("worker-0000000000001"), InvalidArgumentError, "task_id"),
    "get: letters that ids do not have": (lambda c: c.get_task("task-000000000000u"), InvalidArgumentError, "task_id"),
    "update: unknown task": (lambda c: c.update_task_status(UNKNOWN, "running"), NotFoundError, "task_id"),
    "update: unknown status": (lambda c: c.update_task_status(UNKNOWN, "done"), InvalidArgumentError, "status"),
    "update: a final task": (lambda c: c.update_task_status(done(c), "running"), FailedPreconditionError, ""),
    "update: completed before it ran": (
        lambda c: c.update_task_status(c.create_task("a"), "completed"),
        FailedPreconditionError,
        "",
    ),
    "update: another attempt": (
        lambda c: c.update_task_status(c.create_task("a"), "running", attempt=7),
        FailedPreconditionError,
        "attempt",
    ),
    "update: result too large": (
        lambda c: c.update_task_status(running(c), "completed", "x" * 2**21),
        InvalidArgumentError,
        "result",
    ),
    "update: result is a set": (
        lambda c: c.update_task_status(running(c), "completed", {1}),
        InvalidArgumentError,
        "payload",
    ),
    "cancel: unknown task": (lambda c: c.cancel_task(UNKNOWN), NotFoundError, "task_id"),
    "cancel: a final task": (lambda c: c.cancel_task(done(c)), FailedPreconditionError, ""),
    "cancel: negative grace": (lambda c: c.cancel_task(running(c), grace=-1), InvalidArgumentError, "grace_ms"),
    "retry: a task that waits": (lambda c: c.retry_task(c.create_task("a")), FailedPreconditionError, ""),
    "retry: unknown task": (lambda c: c.retry_task(UNKNOWN), NotFoundError, "task_id"),
    "delete: a task that waits": (lambda c: c.delete_task(c.create_task("a")), FailedPreconditionError, ""),
    "delete: unknown task": (lambda c: c.delete_task(UNKNOWN), NotFoundError, "task_id"),
    "logs: unknown task": (lambda c: c.get_task_logs(UNKNOWN), NotFoundError, "task_id"),
    "explain: unknown task": (lambda c: c.explain_task(UNKNOWN), NotFoundError, "task_id"),
    "list: unknown status": (lambda c: c.get_tasks_by_status("done"), InvalidArgumentError, "status"),
    "list: no limit": (lambda c: c.list_tasks(limit=0), InvalidArgumentError, "limit"),
    "list: token of another list": (lambda c: c.list_tasks(page_token="abc"), InvalidArgumentError, "page_token"),
    "list: title too long": (lambda c: c.list_tasks(title_contains="x" * 257), InvalidArgumentError, "title_contains"),
    "list: no time": (lambda c: c.list_tasks(created_after="yesterday"), InvalidArgumentError, "created_after"),
    "list: a number for a time": (lambda c: c.list_tasks(finished_before=5), InvalidArgumentError, "finished_before"),
    "list: plans of no time": (lambda c: c.list_plans(created_before="soon"), InvalidArgumentError, "created_before"),
    "update: another revision": (
        lambda c: c.update_task_status(c.create_task("a"), "running", expected_revision="1"),
        FailedPreconditionError,
        "expected_revision",
    ),
    "cancel: another revision": (
        lambda c: c.cancel_task(c.create_task("a"), expected_revision="1"),
        FailedPreconditionError,
        "expected_revision",
    ),
    "plan: another revision": (
        lambda c: c.pause_plan(c.submit_plan([{"name": "a"}]).plan_id, expected_revision="1"),
        FailedPreconditionError,
        "expected_revision",
    ),
    "list: plan is no id": (lambda c: c.list_tasks(plan_id="abc"), InvalidArgumentError, "plan_id"),
    "list: worker is no id": (lambda c: c.list_tasks(worker_id="abc"), InvalidArgumentError, "worker_id"),
    # workers
    "register: name too long": (lambda c: c.register_worker("x" * 129), InvalidArgumentError, "name"),
    "register: role too long": (lambda c: c.register_worker("w", "x" * 65), InvalidArgumentError, "role"),
    "register: capabilities is a text": (
        lambda c: c.register_worker("w", "r", "python"),
        InvalidArgumentError,
        "capabilities",
    ),
    "register: capabilities in place of the role": (
        lambda c: c.register_worker("w", ["python"]),
        InvalidArgumentError,
        "capabilities",
    ),
    "register: too many capabilities": (
        lambda c: c.register_worker("w", capabilities=[str(n) for n in range(257)]),
        InvalidArgumentError,
        "capabilities",
    ),
    "register: too many slots": (lambda c: c.register_worker("w", slots=4097), InvalidArgumentError, "slots"),
    "register: negative slots": (lambda c: c.register_worker("w", slots=-1), InvalidArgumentError, "slots"),
    "heartbeat: unknown worker": (lambda c: c.heartbeat("nobody"), NotFoundError, "name"),
    "heartbeat: unknown status": (lambda c: c.heartbeat("nobody", "dancing"), InvalidArgumentError, "status"),
    "worker: unknown": (lambda c: c.get_worker("nobody"), NotFoundError, "name"),
    "worker: no name": (lambda c: c.get_worker(""), InvalidArgumentError, "worker_id"),
    "unregister: unknown worker": (lambda c: c.unregister_worker("nobody"), NotFoundError, "name"),
    # plans
    "plan: no steps": (lambda c: c.submit_plan([]), InvalidArgumentError, "steps"),
    "plan: no name": (lambda c: c.submit_plan([{"task_type": "a"}]), InvalidArgumentError, "steps[0].name"),
    "plan: two of one name": (
        lambda c: c.submit_plan([{"name": "a"}, {"name": "a"}]),
        InvalidArgumentError,
        "steps[1].name",
    ),
    "plan: unknown need": (
        lambda c: c.submit_plan([{"name": "a"}, {"name": "b", "needs": ["c"]}]),
        InvalidArgumentError,
        "steps[1].needs[0]",
    ),
    "plan: needs itself": (
        lambda c: c.submit_plan([{"name": "a", "needs": ["a"]}]),
        InvalidArgumentError,
        "steps[0].needs[0]",
    ),
    "plan: circle": (
        lambda c: c.submit_plan([{"name": "a", "needs": ["b"]}, {"name": "b", "needs": ["a"]}]),
        InvalidArgumentError,
        "steps[0].needs[0]",
    ),
    "plan: name too long": (lambda c: c.submit_plan([{"name": "x" * 129}]), InvalidArgumentError, "steps[0].name"),
    "plan: type too long": (
        lambda c: c.submit_plan([{"name": "a", "task_type": "x" * 129}]),
        InvalidArgumentError,
        "steps[0].task.type",
    ),
    "plan: unknown policy": (
        lambda c: c.submit_plan({"failure_policy": "hope", "steps": [{"name": "a"}]}),
        InvalidArgumentError,
        "document.failure_policy",
    ),
    "plan: unknown setting": (
        lambda c: c.submit_plan({"colour": "red", "steps": [{"name": "a"}]}),
        InvalidArgumentError,
        "document.colour",
    ),
    "plan: unknown key of a step": (
        lambda c: c.submit_plan([{"name": "a", "colour": "red"}]),
        InvalidArgumentError,
        "steps[0].colour",
    ),
    "plan: under an unknown task": (
        lambda c: c.create_planned_subtasks_from_plan(UNKNOWN, [{"name": "a"}]),
        NotFoundError,
        "parent_task_id",
    ),
    "plan: under a final task": (
        lambda c: c.create_planned_subtasks_from_plan(done(c), [{"name": "a"}]),
        FailedPreconditionError,
        "parent_task_id",
    ),
    "plan: of an unknown task": (lambda c: c.get_execution_plan_status(UNKNOWN), NotFoundError, "plan_id"),
    "plan: of a task without one": (
        lambda c: c.get_execution_plan_status(c.create_task("a")),
        NotFoundError,
        "plan_id",
    ),
    "plan: steps of an unknown one": (lambda c: c.get_plan_steps(UNKNOWN), NotFoundError, "plan_id"),
    "plan: next of an unknown one": (lambda c: c.get_next_planned_subtask(UNKNOWN), NotFoundError, "plan_id"),
    "plan: pause an unknown one": (lambda c: c.pause_plan(UNKNOWN), NotFoundError, "plan_id"),
    "plan: dependencies of no step": (
        lambda c: c.check_subtask_dependencies(c.create_task("a")),
        FailedPreconditionError,
        "task_id",
    ),
    "plan: start a step that waits": (
        lambda c: c.update_task_status(waiting_step(c), "running"),
        FailedPreconditionError,
        "",
    ),
    # events
    "event: no type": (lambda c: EventBus(c).publish(TaskEvent(UNKNOWN, "")), InvalidArgumentError, "event_type"),
    "event: capitals": (
        lambda c: EventBus(c).publish(TaskEvent(UNKNOWN, "Started")),
        InvalidArgumentError,
        "task.name",
    ),
    "event: type too long": (
        lambda c: EventBus(c).publish(TaskEvent(UNKNOWN, "x" * 65)),
        InvalidArgumentError,
        "task.name",
    ),
    "event: subject too long": (
        lambda c: EventBus(c).publish(TaskEvent("x" * 257, "started")),
        InvalidArgumentError,
        "task.subject",
    ),
    "event: payload too large": (
        lambda c: EventBus(c).publish(TaskEvent(UNKNOWN, "started", {"a": "x" * 70_000})),
        InvalidArgumentError,
        "task.data",
    ),
    "event: payload is a set": (
        lambda c: EventBus(c).publish(TaskEvent(UNKNOWN, "started", {1})),
        InvalidArgumentError,
        "payload",
    ),
    "event: of another kind": (lambda c: EventBus(c).publish(c), InvalidArgumentError, "event"),
    # nodes and tokens
    "check: wait is a text": (lambda c: c.check(wait="5"), InvalidArgumentError, "wait"),
    "cluster: unknown change": (lambda c: c.change_cluster("explode"), InvalidArgumentError, "action"),
    "cluster: number is a text": (lambda c: c.change_cluster("add", "2"), InvalidArgumentError, "node_id"),
    "cluster: endpoint is bytes": (lambda c: c.change_cluster("add", 2, b"[::1]:5"), InvalidArgumentError, "endpoint"),
    "token: name is bytes": (lambda c: c.create_token(b"a", "reader"), InvalidArgumentError, "name"),
    "token: lifetime has no unit": (
        lambda c: c.create_token("a", "reader", lifetime="1"),
        InvalidArgumentError,
        "lifetime",
    ),
    "token: unknown role": (lambda c: c.create_token("a", "king"), InvalidArgumentError, "role"),
    "event: unknown cursor": (lambda c: EventBus(c).get_events(after="yesterday"), InvalidArgumentError, "after"),
    "event: subscription behind no cursor": (
        lambda c: next(iter(EventBus(c).subscribe(after="yesterday"))),
        InvalidArgumentError,
        "after",
    ),
    "event: subscription for an id and another subject": (
        lambda c: next(iter(EventBus(c).subscribe(task_id=[UNKNOWN, "abc"]))),
        InvalidArgumentError,
        "task_id",
    ),
}


@pytest.fixture(scope="module")
def client() -> Any:
    with Server() as server:
        yield server.client


@pytest.mark.parametrize("case", CASES.values(), ids=list(CASES))
def test_a_wrong_call_is_refused_with_its_field(case: Case, client: Client) -> None:
    call, kind, field = case
    with pytest.raises(kind) as failure:
        call(client)
    assert failure.value.field == field
    assert failure.value.next_step
    assert client.get_task(client.create_task("a")).status == "queued"
