"""A step that is open when its process dies, after its effect."""

import asyncio
import os

import pytest
from durable_scene import outcomes, result, scene, stop  # noqa: F401 - a fixture
from waiting_for import SECONDS, eventually

from hive_orchestration import TaskCanceledError, TaskStoppedError

# ruff: noqa: F811 - the fixture is imported

pytestmark = pytest.mark.parametrize("scene", ["plain-processes", "async-processes"], indirect=True)
HOUR = 3600


def paying(scene, ctx, deaths=1):
    def pay(who):
        if scene.count(f"{who} {ctx.step_key}") <= deaths:
            os._exit(1)

    return pay


def lose(scene, function):
    """Returns a run that waits for its second attempt, without a worker."""
    order = scene.workflow(function, backoff=HOUR, backoff_max=HOUR)
    worker, run = scene.work(), order.submit()
    eventually(lambda: scene.notes() and scene.client.get_task(run.task_id).state == "scheduled", "the step is lost")
    stop(worker)
    return run


def resume(scene, run):
    scene.client.move_task(run.task_id, delay=0)
    scene.work()


@pytest.mark.parametrize(("name", "problem"), [("pay", "other arguments"), ("tax", "has not asked for pay")])
@pytest.mark.sampled
def test_another_step_in_its_place_parks_the_run(scene, name, problem):
    def order(ctx):
        yield ctx.step("pay", paying(scene, ctx), "seller")

    run = lose(scene, order)

    @scene.workflow
    def order(ctx):
        yield ctx.step(name, paying(scene, ctx), "state")

    resume(scene, run)
    assert (problem in scene.wait_parked(run), len(scene.notes())) == (True, 1)


def test_a_cancel_closes_it_and_runs_the_compensation(scene):
    def order(ctx):
        try:
            yield ctx.step("pay", paying(scene, ctx), "seller")
        except TaskStoppedError, asyncio.CancelledError:
            with ctx.shield():
                yield ctx.step("refund", scene.note, "refund")

    run = lose(scene, order)
    run.cancel()
    scene.work()
    assert (scene.ended(run).state, scene.notes()[1:]) == ("canceled", ["refund"])
    assert outcomes(run) == [("pay", "canceled"), ("refund", "completed")]


def test_a_withdrawal_closes_it_without_another_try(scene):
    def order(ctx):
        payment = ctx.start(ctx.step, "pay", paying(scene, ctx), "seller")
        yield ctx.first(payment, ctx.start(ctx.signal, "stop"))
        payment.cancel()
        with pytest.raises((TaskCanceledError, asyncio.CancelledError)):
            yield result(payment)

    run = lose(scene, order)
    run.signal("stop")
    resume(scene, run)
    assert (scene.ended(run).state, len(scene.notes())) == ("completed", 1)
    assert ("pay", "withdrawn") in outcomes(run)


def test_it_uses_up_the_attempts_and_keeps_its_key_in_a_retry(scene):
    @scene.workflow(max_attempts=2)
    def order(ctx):
        yield ctx.step("pay", paying(scene, ctx, deaths=2), "seller")

    scene.work()
    run = order.submit()
    scene.wait_parked(run)
    assert (scene.client.get_task(run.task_id).parking["cause"], len(scene.notes())) == ("attempts", 2)
    scene.client.retry_task(run.task_id)
    assert (scene.client.get_task(run.task_id, wait=SECONDS).state, scene.notes()) == (
        "completed",
        scene.notes()[:1] * 3,
    )
