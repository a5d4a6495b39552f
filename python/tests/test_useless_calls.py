"""A call that can have no effect gets a warning, and is refused under edition 2028."""

import pytest
from waiting_for import SECONDS, eventually

from hive_orchestration import FailedPreconditionError, Hive, InvalidArgumentError, task


def new_app(edition, **options):
    app = Hive("shop", edition=edition, **options)
    return app, app.task("mail")(lambda: None), app.workflow("trial")(lambda ctx: ctx.sleep("trial", "1h"))


def sleeping_run(app, trial):
    run = trial.submit()
    eventually(lambda: app.client.get_task(run.task_id).reason == "suspended", "the run sleeps")
    return run


@pytest.mark.parametrize("queue", ["mail,default", "def*"])
def test_a_list_or_pattern_as_a_queue_is_refused_or_warned_of(hive_server, caplog, queue):
    with pytest.raises(InvalidArgumentError, match="cannot be a list or a pattern"):
        new_app(2028, queues=[queue])[0].start()
    app, mail, _ = new_app(2027, queues=[queue])
    with app:
        assert mail.with_options(queue=queue).submit().result(SECONDS) is None
    assert f'the queue "{queue}" is one exact name' in caplog.text


def test_a_useless_signal_or_move_is_refused_under_edition_2028(hive_server):
    app, mail, trial = new_app(2028)
    with app:
        run = sleeping_run(app, trial)
        with pytest.raises(FailedPreconditionError, match="is not a workflow"):
            mail.with_options(delay="1h").submit().signal("stop")
        with pytest.raises(FailedPreconditionError, match="cannot end a workflow's sleep"):
            app.client.move_task(run.task_id, delay=0)
        assert run.signal("stop").warning == ""


def test_a_useless_signal_or_move_gets_a_warning_under_edition_2027(hive_server, caplog):
    app, mail, trial = new_app(2027)
    with app:
        app.client.move_task(sleeping_run(app, trial).task_id, delay=0)
        mail.with_options(delay="1h").submit().signal("stop")
    assert "cannot end a workflow's sleep" in caplog.text
    assert "is not a workflow" in caplog.text


def test_a_task_without_an_edition_may_read_signals(hive_server):
    app, _, _ = new_app(2028)
    waiter = task("waiter")(lambda ctx: ctx.signal("go"))
    app.add(waiter)
    with app:
        assert waiter.with_options(delay="1h").submit().signal("go").warning == ""
