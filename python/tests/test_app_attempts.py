"""An app's 10 attempts apply only where nobody has chosen a number."""

from contextlib import suppress

from unprefixed import new_app
from waiting_for import SECONDS

from hive_orchestration import StepFailed


def test_a_task_gets_its_own_attempts_or_its_queues_or_ten(hive_server):
    app = new_app("shop")
    function = app.task("job")(lambda: None)

    def attempts(**options):
        return app.client.get_task(function.with_options(**options).submit().task_id).max_retries + 1

    assert attempts() == attempts(queue="mail") == 10
    app.client.set_queue("mail", max_attempts=4)
    app.client.set_queue("default", max_attempts=5)
    assert [attempts(), attempts(queue="mail"), attempts(queue="mail", max_attempts=3)] == [5, 4, 3]


def test_steps_tell_a_senders_three_attempts_from_the_nodes_default(hive_server):
    app, tries = new_app("shop"), []

    def fail(task_id):
        tries.append(task_id)
        if tries.count(task_id) <= 10:
            raise OSError

    @app.workflow(backoff="1ms", backoff_multiplier=1)
    def order(ctx):
        with suppress(StepFailed):
            ctx.step("charge", fail, ctx.task_id)

    runs = [app.client.create_task("shop.order", {}, max_attempts=sent) for sent in (0, 3)]
    with app:
        assert [app.client.get_task(run, wait=SECONDS).state for run in runs] == ["completed"] * 2
    assert [tries.count(run) for run in runs] == [11, 3]  # the default parks the run, which keeps trying
