"""Plans against a real node."""

import time
from typing import Any, Dict, List

import pytest
from unprefixed import new_app, new_plan

from hive_orchestration import FailedPreconditionError, InvalidArgumentError, TaskCanceledError, get_client
from hive_orchestration.client.handles import Handle
from hive_orchestration.testing import Server

SECONDS = 10.0


def test_plans_are_listed_and_controlled(hive_server: Server) -> None:
    client = get_client()
    plan = [{"name": "a"}, {"name": "b", "needs": ["a"]}]
    first, second = (client.submit_plan(plan, title=title) for title in "xy")
    assert [plan.id for plan in client.list_plans()] == [second.plan_id, first.plan_id]
    assert [plan.id for plan in client.list_plans(limit=1)] == [second.plan_id]
    assert client.pause_plan(first.plan_id)["status"] == "paused"
    assert client.get_next_planned_subtask(first.plan_id) is None
    assert client.resume_plan(first.plan_id)["status"] == "running"
    assert client.get_next_planned_subtask(first.plan_id).name == "a"
    client.cancel_plan(first.plan_id, "not needed")
    canceled = client.get_execution_plan_status(first.plan_id, wait=SECONDS)
    assert (canceled.status, canceled.is_final, canceled.progress) == ("canceled", True, 1.0)
    assert [plan.id for plan in client.list_plans(status="canceled")] == [first.plan_id]
    with pytest.raises(TaskCanceledError):
        Handle[None](first.plan_id, client).result(SECONDS)
    client.retry_plan(first.plan_id)
    assert client.get_execution_plan_status(first.plan_id).status == "running"


def test_a_failed_step_ends_or_spares_the_others(hive_server: Server) -> None:
    app = new_app(slots=1)

    @app.task(max_attempts=1, prefix=False)
    def work(fails: bool) -> None:
        if fails:
            raise ValueError("as asked")

    completed = {}
    with app:
        for policy in ("fail_fast", "continue"):
            plan = new_plan(policy, failure_policy=policy)
            plan.call(work, True)
            plan.step(
                "after", "work", {"fails": False}, needs=plan.step("before", "work", {"fails": False}, priority=-1)
            )
            status = get_client().get_execution_plan_status(plan.submit().plan_id, wait=SECONDS)
            assert (status.status, status.steps_failed) == ("failed", 1)
            completed[policy] = status.steps_completed
    assert completed == {"fail_fast": 0, "continue": 2}


def test_dependencies_tell_what_is_missing(hive_server: Server) -> None:
    client = get_client()
    created = client.submit_plan([{"name": "a"}, {"name": "b"}, {"name": "c", "needs": ["a", "b"]}])
    steps = {step.name: step.id for step in client.get_plan_steps(created.plan_id)}
    checked = client.check_subtask_dependencies_batch(steps.values())
    assert [bool(checked[steps[name]]) for name in "abc"] == [True, True, False]
    assert sorted(step.name for step in checked[steps["c"]].unmet) == ["a", "b"]


def test_a_plan_decides_and_asks(hive_server: Server) -> None:
    app = new_app(slots=1)
    shipped = []

    @app.task(prefix=False)
    def ship(to: str, by: str) -> str:
        shipped.append(to)
        return f"{to} by {by}"

    plan = {
        "name": "release",
        "parameters": [{"name": "to", "default_value": "all"}],
        "arguments": {"to": "docs"},
        "result": "steps.ship.json",
        "steps": [
            {"name": "never", "task_type": "ship", "condition": "params.to == 'all'"},
            {"name": "ask", "needs": ["never"], "trigger": "none_failed", "wait": {"is_approval": True}},
            {
                "name": "ship",
                "needs": ["ask"],
                "task_type": "ship",
                "payload": {"to": "${{ params.to }}", "by": "${{ steps.ask.json.data.name }}"},
                "has_templates": True,
            },
            {"name": "mail", "task_type": "ship", "payload": {"to": "me", "by": "mail"}, "is_finally": True},
        ],
    }
    client = get_client()
    created = client.submit_plan(plan)
    ask = next(step for step in client.get_plan_steps(created.plan_id) if step.name == "ask")
    client.update_task_status(ask.id, "completed", {"name": "Carol"})
    with app:
        status = client.get_execution_plan_status(created.plan_id, wait=SECONDS)
    assert (status.status, status.steps_completed) == ("completed", 3)
    assert shipped == ["docs", "me"]
    assert Handle[str](created.plan_id, client).result(SECONDS) == "docs by Carol"


def test_a_matrix_leaves_out_and_adds_combinations_and_a_step_without_work_joins_them(hive_server: Server) -> None:
    app = new_app(slots=1)
    tested: List[str] = []

    @app.task("test", prefix=False)
    def run(on: str) -> None:
        tested.append(on)

    matrix = {
        "name": "test",
        "task_type": "test",
        "payload": {"on": "${{ item.os }} ${{ item.py }}"},
        "has_templates": True,
        "items": {"os": ["linux", "mac"], "py": ["3.9"]},
        "exclude": {"os": "mac"},
        "include": [{"os": "beos", "py": "2.7"}],
    }
    plain = {"name": "plain", "task_type": "test", "payload": {"on": "${{ text }}"}}
    client = get_client()
    created = client.submit_plan([matrix, plain, {"name": "all", "needs": ["test", "plain"], "task": {}}])
    with app:
        assert client.get_execution_plan_status(created.plan_id, wait=SECONDS).status == "completed"
    assert sorted(tested) == ["${{ text }}", "beos 2.7", "linux 3.9"]
    with pytest.raises(InvalidArgumentError, match="only applies to arrays"):
        client.submit_plan([{**plain, "exclude": {"os": "mac"}}])


def test_a_cancel_leaves_what_runs_after_it_unless_told(hive_server: Server) -> None:
    client = get_client()
    steps = [{"name": "a"}, {"name": "clean", "needs": ["a"], "trigger": "always"}]
    plan = client.submit_plan(steps)
    client.cancel_plan(plan.plan_id)
    assert client.get_execution_plan_status(plan.plan_id).status == "canceling"
    client.cancel_plan(plan.plan_id, with_all=True)
    assert client.get_execution_plan_status(plan.plan_id, wait=SECONDS).status == "canceled"


def test_steps_and_items_are_answered_and_explained_by_name(hive_server: Server) -> None:
    client = get_client()
    asks: Dict[str, Any] = {"wait": {"is_approval": True}}
    steps = [
        {"name": "eu/west", "condition": "1 < 2", **asks},
        {"name": "each", "items": ["a"], "failure_condition": "item == 'a'", **asks},
    ]
    plan = client.submit_plan({"steps": steps, "result": "steps['eu/west'].json.data"}).plan_id
    assert client.explain_step(plan, "eu/west").expressions[0]["value"] == "true"
    assert client.answer_step(plan, "eu/west", data="text", message="fine", answered_as="eve")["status"] == "completed"
    with pytest.raises(FailedPreconditionError, match="as eve: fine"):
        client.answer_step(plan, "eu/west")
    deadline = time.monotonic() + SECONDS
    while not client.list_tasks(status="blocked"):  # items begin to wait a moment after their step
        assert time.monotonic() < deadline
    assert client.answer_step(plan, "each[0]", reject=True)["status"] == "failed"
    assert client.get_execution_plan_status(plan, wait=SECONDS).status == "completed"
    assert client.get_task(plan).result == "text"


@pytest.mark.parametrize(("count", "position"), [(3, 1), (1500, 1234)])
def test_a_refusal_by_the_rules_names_the_step_as_it_was_written(
    hive_server: Server, count: int, position: int
) -> None:
    hive_server.client.set_limit("two", max_running=2)
    steps: List[Dict[str, Any]] = [{"name": f"s{i}", "task": {"type": "t"}} for i in range(count)]
    steps[0]["needs"] = [steps[-1]["name"]]  # so the node sorts it last
    steps[position]["task"]["limits"] = [{"name": "two", "units": 9}]
    with pytest.raises(InvalidArgumentError) as refused:
        hive_server.client.submit_plan({"steps": steps})
    assert refused.value.field.startswith(f"steps[{position}].task.limits")
