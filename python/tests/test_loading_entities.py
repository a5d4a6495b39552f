"""An entity that is canceled while it loads its first state keeps its messages."""

import pytest
from durable_scene import scene  # noqa: F401
from test_app_entities import balance_of, bank_of, run_of

from hive_orchestration import FailedPreconditionError

# ruff: noqa: F811 - the fixture is imported


def deposit(ctx, state, cents: int):
    state["cents"] += cents
    return state["cents"]


@pytest.mark.parametrize("now", [False, True])
def test_a_retry_continues_an_entity_that_was_canceled_while_loading(scene, now):
    @scene.workflow(edition=True, max_attempts=1000, backoff_max="50ms")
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
