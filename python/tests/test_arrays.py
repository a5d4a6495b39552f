"""Tasks and steps that run once for each item."""

import copy
from typing import Any, List

import pytest
from unprefixed import new_app, new_plan

from hive_orchestration import (
    Context,
    Handle,
    InvalidArgumentError,
    Worker,
    create_task,
    get_client,
    get_execution_plan_status,
    get_task,
)
from hive_orchestration.client.results import add_items
from hive_orchestration.testing import Server


@pytest.fixture(name="worker")
def _worker(hive_server: Server) -> Any:  # noqa: ARG001 - it must be there
    app = new_app(slots=4)

    @app.task("tell", prefix=False)
    def tell(ctx: Context, n: int = 0) -> List[Any]:
        return [ctx.item, ctx.item_index, ctx.item_count, n]

    @app.task("sum", prefix=False)
    def sum_up(ctx: Context) -> List[Any]:
        return [[one["state"], one["item"], one["json"][1]] for one in ctx.inputs["tell"]]

    with app:
        yield app


@pytest.mark.parametrize(
    ("items", "values"),
    [
        (["a", {"b": 1}, None], ["a", {"b": 1}, None]),
        (range(5, 8), [5, 6, 7]),
        ({"x": [1, 2], "y": ["z"]}, [{"x": 1, "y": "z"}, {"x": 2, "y": "z"}]),
    ],
)
def test_a_task_runs_once_for_each_item(items: Any, values: List[Any], worker: Worker) -> None:  # noqa: ARG001
    array = create_task("tell", {"n": 1}, items=items, max_parallel=2, max_failures="50%")
    ended = get_task(array, wait=10)
    assert ended.state == "completed"
    assert ended.item_counts["completed"] == len(values)
    done = get_client().list_tasks(array_id=array)
    assert [one.item for one in done] == values
    assert {one.array_id for one in done} == {array}
    results = [get_task(one.id).result for one in done]
    assert results == [[value, place, len(values), 1] for place, value in enumerate(values)]


def test_a_step_gets_what_became_of_all_items(worker: Worker) -> None:  # noqa: ARG001
    plan = new_plan("arrays")
    plan.step("tell", "tell", items=["a", "b"])
    plan.step("sum", "sum", needs="tell")
    created = plan.submit()
    status = get_execution_plan_status(created.plan_id, wait=10)
    assert status.status == "completed"
    last = [one for one in get_client().list_tasks(plan_id=created.plan_id) if one.step_name == "sum"][0]
    assert get_task(last.id).result == [["completed", "a", 0], ["completed", "b", 1]]


@pytest.mark.parametrize(
    ("wrong", "field"),
    [
        ({"items": range(0)}, "items"),
        ({"items": range(0, 9, 2)}, "items"),
        ({"items": [1], "max_failures": "some"}, "max_failures"),
        ({"max_parallel": 2}, "max_parallel"),
        ({"items": []}, "fan_out.items"),
    ],
)
def test_what_is_no_array_is_refused(wrong: Any, field: str, hive_server: Server) -> None:  # noqa: ARG001
    with pytest.raises(InvalidArgumentError) as refused:
        create_task("tell", **wrong)
    assert refused.value.field == field


def test_a_built_plan_has_parameters_targets_and_a_result(worker: Worker) -> None:  # noqa: ARG001
    plan = new_plan(
        parameters=[{"name": "word", "default_value": "a"}],
        arguments={"word": "b"},
        targets=["tell"],
        labels={"team": "search"},
        result="[params.word, plan.labels.team, steps.tell.count, steps.other.state]",
    )
    plan.step("tell", "tell", items=["a", "b"])
    plan.step("other", "tell")
    assert get_task(plan.submit().plan_id, wait=10).result == ["b", "search", 2, "skipped"]


def test_a_result_is_whole_although_another_waiter_sees_the_end_meanwhile(worker: Worker, monkeypatch: Any) -> None:
    handle = Handle(create_task("tell", items=["a"]), get_client())

    def add_while_overtaken(array: Any, codec: Any) -> Any:
        handle.ended = copy.copy(array)  # as a thread does whose wait ends now
        return (yield from add_items(array, codec))

    monkeypatch.setattr("hive_orchestration.client.handles.add_items", add_while_overtaken)
    assert handle.result(30) == [["a", 0, 1, 0]]
