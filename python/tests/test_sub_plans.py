"""Sub-plans, signal waits and reruns against a real node."""

import asyncio

import pytest
from raw_http import hivectl
from unprefixed import new_app, new_plan

from hive_orchestration import FailedPreconditionError, InvalidArgumentError, NotFoundError, get_client

SECONDS = 20.0


@pytest.fixture
def calls(hive_server):
    """Runs a worker whose task `double` notes its arguments."""
    seen = []
    app = new_app(slots=2)

    @app.task("double", prefix=False)
    def double(n):
        seen.append(n)
        return n * 2

    with app:
        yield seen


def doubling():
    plan = new_plan("doubling", parameters=[{"name": "n", "type": "integer"}], result="steps.double.json")
    plan.step("double", "double", {"n": "${{ params.n }}"}, has_templates=True)
    return plan


def test_a_builder_runs_as_a_step_and_for_each_item(calls):
    plan = new_plan(result="steps.each.results.map(r, r.json) + [steps.twice.json]")
    first = plan.step("first", "double", {"n": 5})
    plan.sub_plan("twice", doubling(), {"n": first})
    plan.sub_plan("each", doubling(), {"n": "${{ item }}"}, items=[1, 2])
    assert plan.submit().result(SECONDS) == [2, 4, 20]


def test_a_stored_definition_runs_as_a_step(calls):
    get_client().define_plan(doubling().document())
    plan = new_plan()
    plan.sub_plan("stored", "doubling", {"n": 4}, version=1)
    assert plan.submit().result(SECONDS) == 8
    plan.sub_plan("missing", "nothing")
    with pytest.raises(NotFoundError, match='sub-plan of step "missing"'):
        plan.submit()


def test_a_step_gets_the_value_of_a_signal(calls, hive_server):
    plan = new_plan()
    late = plan.wait_for_signal("late", signal="never", timeout=0.01, on_timeout="complete", needs=())
    plan.sub_plan("after", doubling(), {"n": plan.wait_for_signal("go", timeout=60)}, needs=late)
    created = plan.submit()
    hivectl(hive_server, "task", "signal", created.plan_id, "go", "21")
    assert created.result(SECONDS) == 42


def test_a_rerun_reuses_results_and_is_idempotent(calls):
    client = get_client()
    plan = new_plan(parameters=[{"name": "n", "default_value": 1}])
    first = plan.step("first", "double", {"n": 100})
    plan.step("second", "double", {"n": "${{ params.n }}"}, needs=first, has_templates=True)
    created = plan.submit()
    created.result(SECONDS)

    dry = client.rerun_plan(created.plan_id, failed=True, arguments={"n": 7}, dry_run=True)
    assert [(step.name, step.action) for step in dry.steps] == [("first", "reuse"), ("second", "run")]
    assert dry.plan_id == ""

    async def rerun():
        return await client.rerun_plan(created.plan_id, failed=True, arguments={"n": 7}, idempotency_key="again")

    again, repeated = asyncio.run(rerun()), asyncio.run(rerun())
    assert (repeated.plan_id, repeated.is_replay) == (again.plan_id, True)
    assert client.get_execution_plan_status(again.plan_id, wait=SECONDS).status == "completed"
    assert calls == [100, 1, 7]
    assert client.rerun_plan(created.plan_id, from_steps=first, dry_run=True).run_count == 2
    plan.step("third", "double", {"n": 3})
    assert (
        client.rerun_plan(created.plan_id, only_steps=["second"], plan=plan.document(), dry_run=True).left_out_count
        == 1
    )
    with pytest.raises(InvalidArgumentError, match="exactly one"):
        client.rerun_plan(created.plan_id)


def test_a_running_plan_cannot_be_rerun(hive_server):
    created = get_client().submit_plan([{"name": "a"}])
    with pytest.raises(FailedPreconditionError, match="the plan is running"):
        get_client().rerun_plan(created.plan_id, all_steps=True)


def test_sub_plans_nest_16_deep_and_share_named_documents(hive_server):
    plan = {"steps": [{"name": "a", "sub_plan": {"name": "leaf"}}]}
    for _ in range(15):
        outer = new_plan()
        outer.sub_plan("a", plan)
        plan = outer.document()
    leaf = {"steps": [{"name": "b", "task": {}}]}
    created = get_client().submit_plan({**plan, "sub_plans": [{"name": "leaf", "document": leaf}]})
    assert created.step_count == 1
    assert get_client().get_execution_plan_status(created.plan_id, wait=SECONDS).status == "completed"
    assert len(get_client().list_plans()) == 17
