"""A call that can have no effect is refused."""

import pytest
from unprefixed import new_app
from waiting_for import eventually

from hive_orchestration import FailedPreconditionError, InvalidArgumentError


def shop(**options):
    app = new_app("shop", **options)
    return app, app.task("mail")(lambda: None), app.workflow("trial")(lambda ctx: ctx.sleep("trial", "1h"))


def sleeping_run(app, trial):
    run = trial.submit()
    eventually(lambda: app.client.get_task(run.task_id).reason == "suspended", "the run sleeps")
    return run


@pytest.mark.parametrize("queue", ["mail,default", "def*"])
def test_a_list_or_pattern_as_a_queue_is_refused(hive_server, queue):
    with pytest.raises(InvalidArgumentError, match="cannot be a list or a pattern"):
        shop(queues=[queue])[0].start()


def test_a_useless_signal_or_move_is_refused(hive_server):
    app, mail, trial = shop()
    with app:
        run = sleeping_run(app, trial)
        with pytest.raises(FailedPreconditionError, match="is not a workflow"):
            mail.with_options(delay="1h").submit().signal("stop")
        with pytest.raises(FailedPreconditionError, match="cannot end a workflow's sleep"):
            app.client.move_task(run.task_id, delay=0)
        assert run.signal("stop").warning == ""
