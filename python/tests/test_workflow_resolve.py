"""An operator sets the outcome of a step."""

import asyncio
import os
from dataclasses import dataclass

import pytest
from durable_scene import only_async, only_plain, scene  # noqa: F401
from file_rig import Rig
from unprefixed import new_app
from waiting_for import SECONDS, eventually

from hive_orchestration import (
    Context,
    FailedPreconditionError,
    InvalidArgumentError,
    RequestRejectedError,
    TaskError,
    TaskFailedError,
)

# ruff: noqa: F811 - the fixture is imported

FAST = {"backoff": 0.001, "backoff_max": 0.001}
ADVICE = "to correct the result of the step pay, run hivectl task resolve --result again"


@dataclass
class Receipt:
    cents: int


def stay_down(scene, name="try"):
    """Fails, and from the try that parks the run asks for a long pause, so that no try runs beside the operator."""
    raise TaskError("503", retry_after=3600 if scene.count(name) >= 10 else None)


def wait_for_pause(scene, task_id, text):
    """Waits until no worker has the run, and it is parked with this text. Returns the whole message."""

    def message():
        task = scene.client.get_task(task_id)
        is_pausing = task.state in ("blocked", "scheduled") and task.parking
        return is_pausing and text in task.parking["message"] and task.parking["message"]

    return eventually(message, f"the run is parked by {text}")


@pytest.mark.parametrize("scene", ["plain-processes", "async-processes"], indirect=True)
def test_a_single_try_whose_process_died_after_its_effect_is_not_repeated(scene):
    def pay() -> Receipt:
        scene.note("pay")
        os._exit(9)

    @scene.workflow
    def order(ctx: Context):
        return (yield ctx.step("pay", pay, max_attempts=1)).cents

    scene.work()
    run = order.submit()
    with pytest.raises(TaskFailedError, match=r"OutcomeUnknown.*hivectl task resolve --result"):
        run.result(SECONDS)
    assert run.resolve("pay", result=Receipt(900)).step == "pay"
    assert (run.result(SECONDS), scene.notes()) == (900, ["pay"])
    assert [entry.name for entry in run.journal() if entry.get("is_resolved")] == ["pay"]


def test_every_way_to_repeat_a_single_try_warns(hive_server, tmp_path, caplog):
    app, rig = new_app("shop"), Rig([hive_server], tmp_path)
    warning = "repeats step pay, which may have had its effect already: for a step that had, use hivectl task resolve"

    def pay():
        raise ConnectionError("the response was lost")

    @app.workflow
    def order(ctx: Context):
        ctx.step("pay", pay, max_attempts=1)

    def retry_in_bulk():
        change = app.client.start_bulk_change("retry", task_type=order.task_type)
        eventually(lambda: app.client.get_bulk_change(change["id"]).get("ended_at"), "the change has ended")

    with app:
        task_id = order.submit().task_id
        commands = [("retry", task_id), ("retry", "--type", order.task_type), ("rerun", task_id, "--dry-run")]
        for command in commands:
            assert app.client.get_task(task_id, wait=SECONDS).state == "failed"
            ended = rig.try_ctl("task", *command)
            assert (ended.returncode, warning in ended.stderr) == (0, True)
        for repeat in (lambda: app.client.retry_task(task_id), retry_in_bulk, lambda: app.client.rerun_task(task_id)):
            assert app.client.get_task(task_id, wait=SECONDS).state == "failed"
            caplog.clear()
            repeat()
            assert warning in caplog.text


@only_async
def test_a_parked_step_that_is_given_up_runs_the_undo(scene):
    @scene.workflow(**FAST)
    async def order(ctx: Context):
        async with ctx.undo("refund", scene.note, "refund"):
            await ctx.step("charge", scene.note, "charge")
            await ctx.step("ship", lambda: stay_down(scene), raises=[KeyError])

    async def give_up():
        return await scene.client.resolve_step(run.task_id, "ship", fail="the carrier has closed")

    scene.work()
    run = order.submit()
    wait_for_pause(scene, run.task_id, "503")
    assert asyncio.run(give_up()).warning == ""
    with pytest.raises(TaskFailedError, match="the carrier has closed"):
        run.result(SECONDS)
    assert scene.notes() == ["charge", *["try"] * 10, "refund"]
    with pytest.raises(FailedPreconditionError):
        scene.client.resolve_step(run.task_id, "ship", result=None)


def test_an_inner_undo_that_has_failed_is_resolved_and_no_undo_runs_again(scene):
    def decline(name) -> str:
        raise TaskError(f"{scene.note(name)} is declined", is_retryable=False)

    def order(ctx: Context):
        with ctx.undo("refund", scene.note, "refund"), ctx.undo("release", decline, "release"):
            ctx.step("ship", decline, "ship")

    async def order_async(ctx: Context):
        async with ctx.undo("refund", scene.note, "refund"), ctx.undo("release", decline, "release"):
            await ctx.step("ship", decline, "ship")

    run = scene.workflow(order_async if scene.mode == "async" else order).submit()
    scene.work()
    assert "release is declined" in scene.ended(run).message
    run.resolve("release", result=None)
    assert (scene.ended(run).message.count("release"), scene.ended(run).state) == (0, "failed")
    assert scene.notes() == ["ship", "release", "refund"]


def lose_text() -> str:
    raise ConnectionError("the response was lost")


def lose_receipt() -> Receipt:
    raise ConnectionError("the response was lost")


@pytest.mark.parametrize(
    ("pay", "wrong", "right"),
    [(lose_text, 42, "42"), (lose_receipt, {"cent": 9}, Receipt(9)), (lose_receipt, None, Receipt(9))],
)
def test_a_result_of_another_type_parks_the_run_until_it_is_resolved_again(scene, pay, wrong, right):
    @scene.workflow
    def order(ctx: Context):
        receipt = yield ctx.step("pay", pay, max_attempts=1)
        yield ctx.step("ship", scene.note, repr(receipt))

    scene.work()
    run = order.submit()
    assert scene.ended(run).state == "failed"
    run.resolve("pay", result=wrong)
    assert ADVICE in wait_for_pause(scene, run.task_id, "a resolved result does not fit its type")
    run.resolve("pay#1", result=right)
    run.result(SECONDS)
    assert scene.notes() == [repr(right)]


def test_a_bug_after_a_result_without_a_type_advises_to_resolve_again(scene):
    @scene.workflow(**FAST)
    def order(ctx: Context):
        yield ctx.step("reserve", scene.note, "reserve")
        return (yield ctx.step("pay", lambda: stay_down(scene)))["cents"]

    scene.work()
    run = order.submit()
    wait_for_pause(scene, run.task_id, "503")
    run.resolve("pay", result={"cent": 9})
    assert ADVICE in wait_for_pause(scene, run.task_id, "KeyError")
    run.resolve("pay", result={"cents": 9})
    assert (run.result(SECONDS), scene.notes()) == (9, ["reserve", *["try"] * 10])


def test_a_run_that_has_gone_on_keeps_its_result_when_the_type_changes(scene):
    hints = [str]

    @scene.workflow(**FAST)
    def order(ctx: Context):
        receipt = yield ctx.step("pay", lambda: stay_down(scene), result_type=hints[-1])
        yield ctx.signal("go")
        return receipt

    scene.work()
    run = order.submit()
    wait_for_pause(scene, run.task_id, "503")
    run.resolve("pay", result="receipt")
    run.wait_until_asked("go", SECONDS)
    hints.append(int)
    run.signal("go")
    assert run.result(SECONDS) == "receipt"


@only_async
def test_an_entity_takes_a_result_and_rejects_the_message_of_a_failed_step(scene):
    async def withdraw(ctx, state, cents: int):
        state["balance"] -= cents
        if cents:
            await ctx.step("pay", lambda: stay_down(scene, f"try {cents}"))
        return state["balance"]

    @scene.workflow(**FAST)
    async def wallet(ctx: Context, state=None):
        await ctx.serve(state or {"balance": 100}, {"withdraw": withdraw})

    scene.work()
    run = wallet.submit()
    for cents, outcome in [(30, {"fail": "no such account"}), (5, {"result": None})]:
        run.signal("withdraw", cents)
        eventually(lambda cents=cents: scene.notes().count(f"try {cents}") == 10, "the step has paused")
        wait_for_pause(scene, run.task_id, "503")
        run.resolve("pay", **outcome)
    assert run.request("withdraw", 0, timeout=SECONDS) == 95
    with pytest.raises(TimeoutError):
        run.request("withdraw", 7, idempotency_key="seven", timeout=0.1)
    eventually(lambda: scene.notes().count("try 7") == 10, "the step has paused")
    wait_for_pause(scene, run.task_id, "503")
    run.resolve("pay", fail="no such account")
    with pytest.raises(RequestRejectedError, match="no such account"):
        run.request("withdraw", 7, idempotency_key="seven", timeout=SECONDS)


def test_a_plan_continues_with_the_result_of_its_failed_step(hive_server):
    app = new_app("shop")

    @app.task(max_attempts=1)
    def pay() -> Receipt:
        raise ConnectionError("the response was lost")

    @app.task
    def ship(receipt: Receipt) -> int:
        return receipt.cents

    plan = app.plan("order")
    plan.call(ship, plan.call(pay))
    with app:
        created = plan.submit()
        with pytest.raises(TaskFailedError):
            created.result(timeout=SECONDS)
        app.client.resolve_step(created.plan_id, "pay", result=Receipt(900))
        assert created.result(timeout=SECONDS) == 900


@only_plain
@pytest.mark.parametrize("outcome", [{}, {"result": None, "fail": "why"}, {"result": b"raw"}])
def test_exactly_one_outcome_is_needed_and_a_result_is_json(scene, outcome):
    run = scene.workflow(lose_text).submit()
    with pytest.raises(InvalidArgumentError, match="result"):
        run.resolve("pay", **outcome)
