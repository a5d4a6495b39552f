"""Results of steps, arrays and plans, as Python values."""

import asyncio
import operator
from dataclasses import dataclass
from datetime import date

import pytest
from unprefixed import new_plan, task

from hive_orchestration import (
    Context,
    DeadlineExceededError,
    InvalidArgumentError,
    TaskCanceledError,
    TaskError,
    TaskFailedError,
    Worker,
    get_client,
    submit_plan,
    wait_all,
)

SECONDS = 20


@dataclass
class Page:
    number: int
    day: date = date(2025, 1, 2)


@task
def same(value):
    return value


@task
def square(n: int) -> int:
    if n < 0:
        raise TaskError("negative", is_retryable=False)
    return n * n


@task
def page(number: int) -> Page:
    return Page(number)


@task
def pages() -> list[Page]:
    return [Page(1), Page(2)]


@task
def number_of(one: Page) -> int:
    return one.number + one.day.day


@task
def describe(everything: list[Page]) -> str:
    return repr(everything)


@task
def blob() -> bytes:
    return b"text"


@task
def sizes(parts: list[bytes]) -> list[int]:
    return [len(part) for part in parts]


@task
def input_names(ctx: Context):
    return sorted(ctx.inputs)


@task
def wishes(needs):
    return needs


@pytest.fixture
def plan(hive_server):
    with Worker(tasks=[same, square, page, pages, number_of, describe, blob, sizes, input_names, wishes], slots=4):
        yield new_plan()


def test_an_index_stands_for_a_part_of_the_result(plan):
    first = plan.call(same, {"files": ["a", "b", "c"], "count": 3})
    plan.call(same, [first["files"][0], {"last": first["files"][-1]}, first["count"]])
    assert plan.submit().result(SECONDS) == ["a", {"last": "c"}, 3]


def test_a_missing_index_fails_the_step(plan):
    plan.call(same, plan.call(same, [1])[5])
    with pytest.raises(TaskFailedError, match=r"the step 'same' has no \[5\]"):
        plan.submit().result(SECONDS)


MISUSES = {
    "f-string": lambda step: f"{step}",
    "format": "{}".format,
    "percent": lambda step: "%s" % step,  # noqa: UP031
    "iteration": list,
    "unpacking": lambda step: [*step],
    "length": len,
    "membership": lambda step: "a" in step,
    "append": lambda step: step + ".txt",
    "prepend": lambda step: "dir/" + step,
    "multiply": lambda step: step * 2,
    "slice": lambda step: step[1:],
    "number": int,
}


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("misuse", MISUSES.values(), ids=MISUSES)
def test_a_step_does_not_pass_for_its_name(misuse):
    step = new_plan().call(same, 1)
    for reference in (step, step[0]):
        with pytest.raises(TypeError):
            misuse(reference)
    with pytest.raises(TypeError, match=r"step\.name"):
        operator.methodcaller("upper")(step)


def test_a_step_still_works_where_a_name_is_expected(plan):
    step = plan.call(same, 1)
    assert (step.name, str(step), step == "same", {"same": 1}[step], bool(step)) == ("same", "same", True, 1, True)
    plan.step("after", "input_names", needs=[step])
    created = plan.submit()
    assert created.result(SECONDS) == ["same"]
    assert get_client().explain_step(created.plan_id, step).state == "completed"


def test_needs_orders_calls_that_share_no_data(plan):
    first, second = plan.call(same, 1), plan.call(square, 2)
    one = plan.call(input_names, needs=first)
    both = plan.call(input_names, needs=[first, second])
    own = plan.call(wishes.with_options(needs=first), needs="an argument")
    created = plan.submit()
    assert [created.result(SECONDS, step=step) for step in (one, both, own)] == [
        ["same"],
        ["same", "square"],
        "an argument",
    ]
    assert get_client().get_plan_steps(created.plan_id)[-1].needs == ["same"]


def test_typed_values_and_bytes_flow_between_steps(plan):
    number = plan.call(same, 7)
    described = plan.call(describe, [plan.call(page, 1), Page(number)])
    measured = plan.call(sizes, [plan.call(blob), b"\xff"])
    plan.call(page, number)
    created = plan.submit()
    assert created.result(SECONDS) == Page(7)
    assert created.result(step=described) == repr([Page(1), Page(7)])
    assert created.result(step=measured) == [4, 1]


def test_a_step_fans_out_over_a_result_and_the_next_gets_the_values(plan):
    numbers = plan.call(same, {"all": [[], [1, 2, 3]]})
    squares = plan.call(square.with_options(items=numbers["all"][-1], max_parallel=2))
    again = plan.call(square.with_options(items=squares))
    nothing = plan.call(square.with_options(items=numbers["all"][0]))
    matrix = plan.call(same.with_options(items={"n": squares, "word": ["a"]}))
    plan.call(same, [squares, again, again[1], nothing])
    created = plan.submit()
    assert created.result(SECONDS) == [[1, 4, 9], [1, 16, 81], 16, []]
    assert created.result(step=squares) == [1, 4, 9]
    assert created.result(step=nothing) == []
    assert created.result(step=matrix) == [{"n": n, "word": "a"} for n in (1, 4, 9)]


def test_items_and_their_results_are_typed(plan):
    numbers = plan.call(number_of.with_options(items=plan.call(pages)))
    made = plan.call(page.with_options(items=numbers))
    plan.call(describe, made)
    created = plan.submit()
    assert created.result(SECONDS) == repr([Page(3), Page(4)])
    assert created.result(step=made) == [Page(3), Page(4)]
    assert number_of.with_options(items=[Page(5)]).submit().result(SECONDS) == [7]


def test_the_values_of_an_array_pass_unchanged(plan):
    values = ["text", "12", "", None, False, 0, {"z": 1, "a": [2.5]}, "null", "x" * 100_000]
    plan.call(same, plan.call(same.with_options(items=values)))
    assert plan.submit().result(SECONDS) == values


def test_the_result_of_an_array_is_the_list_of_its_values(plan):
    assert square.with_options(items=range(1200)).submit().result(60) == [n * n for n in range(1200)]
    tolerant = square.with_options(items=iter([2, -1, 3]), max_failures=1)
    assert wait_all([tolerant.submit(), tolerant.submit()], SECONDS) == [[4, None, 9]] * 2

    async def main():
        return await (await tolerant.submit_async())

    assert asyncio.run(main()) == [4, None, 9]


def test_items_that_are_arguments_are_not_templates(plan):
    values = ["${{ 1 + 1 }}", {"text": ["$${{ unclosed"]}]
    listed = plan.call(same.with_options(items=values))
    matrix = plan.call(same.with_options(items={"word": values[:1], "n": "${{ [1] }}"}))
    evaluated = plan.call(same.with_options(items=values[:1], has_templates=True))
    created = plan.submit()
    assert created.result(SECONDS, step=listed) == values
    assert created.result(step=matrix) == [{"n": 1, "word": values[0]}]
    assert created.result(step=evaluated) == [2]


def test_typed_items_can_be_any_collection(plan):
    assert number_of.with_options(items={"a": Page(5)}.values()).submit().result(SECONDS) == [7]


def test_an_array_refuses_to_pass_on_bytes(plan):
    blobs = plan.call(blob.with_options(items=[1, 2]))
    with pytest.raises(InvalidArgumentError, match="return bytes"):
        plan.call(sizes, blobs)
    with pytest.raises(InvalidArgumentError, match="return bytes"):
        plan.call(same.with_options(items=blobs))
    assert plan.submit().result(SECONDS) == [b"text", b"text"]


def test_a_failed_array_has_the_error_of_an_item(plan):
    squares = square.with_options(items=[1, -1])
    plan.call(squares)
    for result in (squares.submit().result, plan.submit().result):
        with pytest.raises(TaskFailedError, match=r"1 failed.*negative") as failed:
            result(SECONDS)
        assert failed.value.error_type.endswith("TaskError")
        assert ", in square" in failed.value.remote_traceback


def test_a_step_is_no_list_of_items_outside_a_plan():
    step = new_plan().call(same, [1])
    with pytest.raises(InvalidArgumentError, match="only in a plan"):
        square.with_options(items=step).spec_of((), {})
    with pytest.raises(InvalidArgumentError, match="cannot contain steps"):
        new_plan().call(same.with_options(items=[step]))


def test_the_result_of_a_plan_is_its_expression_or_its_last_step(plan):
    steps = [
        {"name": "a", "task_type": "same", "payload": {"value": 1}},
        {"name": "b", "task_type": "same", "payload": {"value": 2}},
        {"name": "tidy", "task_type": "same", "payload": {"value": 3}, "is_finally": True},
    ]
    assert submit_plan(steps).result(SECONDS) == 2
    assert submit_plan({"steps": steps, "result": "steps.a.json + 10"}).result(SECONDS) == 11
    assert submit_plan({"steps": steps, "targets": ["a"]}).result(SECONDS) == 1
    with pytest.raises(InvalidArgumentError, match="no step named 'c'"):
        submit_plan(steps).result(SECONDS, step="c")

    async def main():
        return await (await submit_plan(steps)).result_async(SECONDS, step="a")

    assert asyncio.run(main()) == 1


def test_error_handlers_that_did_not_run_are_not_the_result_of_a_plan(plan):
    work = plan.call(square, 3)
    handler = plan.call(same.with_options(trigger="failed"), "alert", needs=[work])
    assert plan.submit().result(SECONDS) == 9
    plan.call(same, handler)
    plan.call(same.with_options(is_finally=True), "tidy")
    created = plan.submit()
    assert created.result(SECONDS) == 9
    with pytest.raises(TaskCanceledError):
        created.result(SECONDS, step=handler)
    get_client().define_plan({**plan.document(), "name": "handled"})
    assert get_client().run_definition("handled").result(SECONDS) == 9
    plan.call(square, 4)
    assert submit_plan({**plan.document(), "targets": [handler.name]}).result(SECONDS) == 9


def test_an_earlier_result_does_not_stand_in_for_a_step_that_its_condition_skips(plan):
    last = plan.call(square.with_options(condition="1 == 2"), plan.call(square, 3))
    plan.call(same.with_options(trigger="failed"), "alert", needs=[last])
    with pytest.raises(TaskCanceledError) as skipped:
        plan.submit().result(SECONDS)
    assert skipped.value.task["step_name"] == last.name


@pytest.mark.usefixtures("plan")
def test_a_plan_that_went_on_after_a_failure_raises_the_error_of_the_step():
    plan = new_plan(failure_policy="continue")
    allowed = plan.call(square.with_options(allow_failure=True), -1)
    fatal = plan.call(square, -2, needs=[allowed])
    created = plan.submit()
    with pytest.raises(TaskFailedError, match="negative") as failed:
        created.result(SECONDS)
    assert failed.value.task["step_name"] == fatal.name
    assert "negative" in failed.value.remote_traceback


def test_a_plan_without_a_result_raises(plan):
    plan.call(same, plan.call(square, -1))
    with pytest.raises(TaskFailedError, match="negative") as failed:
        plan.submit().result(SECONDS)
    assert failed.value.task["step_name"] == "square"
    waiting = submit_plan([{"name": "nobody runs this"}])
    with pytest.raises(DeadlineExceededError):
        waiting.result(0.05)
    get_client().cancel_plan(waiting.plan_id)
    with pytest.raises(TaskCanceledError):
        waiting.result(SECONDS)
