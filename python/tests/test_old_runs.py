"""A run that began as a plain task continues in a workflow, with its own kind of cancel."""

from contextlib import closing

from api_document import Connection
from durable_scene import only_plain, outcomes, scene  # noqa: F401
from journal_session import Session

from hive_orchestration import TaskStoppedError, current_context

# ruff: noqa: F811 - the fixture is imported


@only_plain
def test_a_canceled_run_of_a_plain_task_finishes_the_cleanup_that_it_does_not_await(scene):
    def refund():
        was_stopped = current_context().canceled.wait(0.2)
        scene.note("stopped" if was_stopped else "refunded")

    @scene.workflow
    def order(ctx):
        try:
            ctx.signal("go")
        except TaskStoppedError:
            ctx.start(ctx.step, "refund", refund)
            raise

    run = order.submit()
    with closing(Connection(scene.server.url)) as api:
        old_worker = Session(api, "order", journal_level=23)
        old_worker.claim()
        old_worker.report(suspended={"awaited": [{"kind": "signal", "name": "go", "count": 1}]})
        api.ask("CloseSession", session_id=old_worker.id)
    run.cancel()
    scene.work()
    assert (scene.ended(run).state, scene.notes()) == ("canceled", ["refunded"])
    assert ("refund", "completed") in outcomes(run)
