"""An entity that is canceled or fails while it loads its first state keeps its messages."""

import pytest
from durable_scene import scene  # noqa: F401
from test_app_entities import balance_of, bank_of, run_of
from waiting_for import SECONDS, eventually

from hive_orchestration import FailedPreconditionError

# ruff: noqa: F811 - the fixture is imported


def deposit(ctx, state, cents: int):
    state["cents"] += cents
    return state["cents"]


@pytest.mark.parametrize("now", [False, True])
def test_a_retry_continues_an_entity_that_was_canceled_while_loading(scene, now):
    @scene.workflow(max_attempts=1000, backoff_max="50ms")
    def account(ctx, state=None):
        cents = yield ctx.step("load", bank_of(scene), 100)
        yield ctx.serve({"cents": cents} if state is None else state, {"deposit": deposit})

    ada = account.keyed("ada")
    run = run_of(scene, ada.signal("deposit", 5))
    scene.work()
    scene.wait_open(run, "load")
    scene.client.cancel_task(run.task_id, now=now)
    assert scene.ended(run).state == "canceled"
    if now:  # the first retry only makes up for the cleanup that the cancel has skipped
        scene.client.retry_task(run.task_id)
        assert scene.ended(run).state == "canceled"
    with pytest.raises(FailedPreconditionError, match=f"hivectl task retry {run.task_id}"):
        ada.signal("deposit", 1)
    scene.note("up")
    scene.client.retry_task(run.task_id)
    assert balance_of(ada) == 105


def test_the_next_run_books_the_signal_of_a_failed_load_once(scene):
    @scene.workflow(max_attempts=1)
    def account(ctx, state=None):
        cents = yield ctx.step("load", bank_of(scene), 100)
        yield ctx.serve({"cents": cents} if state is None else state, {"deposit": deposit})

    ada = account.keyed("ada")
    scene.work()
    failed = run_of(scene, ada.signal("deposit", 5))
    assert scene.ended(failed).state == "failed"
    scene.note("up")
    later = run_of(scene, ada.signal("deposit", 1))
    eventually(lambda: balance_of(ada) == 106, "both deposits are booked")
    later.cancel()
    scene.ended(later)
    later.purge()
    scene.client.retry_task(failed.task_id)
    assert balance_of(ada) == 100


def test_an_ordinary_keyed_workflow_whose_first_step_fails_frees_its_key(scene):
    @scene.workflow(max_attempts=1)
    def account(ctx):
        yield ctx.step("check", bank_of(scene), 100)
        return (yield ctx.signal("go"))

    ada = account.keyed("ada")
    scene.work()
    assert scene.ended(run_of(scene, ada.signal("go", "old"))).state == "failed"
    scene.note("up")
    assert run_of(scene, ada.signal("go", "new")).result(SECONDS) == "new"
