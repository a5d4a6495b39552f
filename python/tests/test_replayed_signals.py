"""Signals and requests that a durable function sends outside its steps."""

from contextlib import suppress

import pytest
from durable_scene import scene  # noqa: F401
from unprefixed import task, workflow
from waiting_for import SECONDS

from hive_orchestration import Context, Handle, TaskError, get_client, testing

# ruff: noqa: F811 - the fixture is imported


@task
def inbox():
    """No worker runs it, so its journal shows all that it was sent."""


CALLS = [
    ("the signal 'a'", lambda task_id: Handle(task_id, get_client()).signal("a")),
    ("the signal 'b'", lambda task_id: get_client().signal_task(task_id, "b")),
    ("the signal 'c'", lambda _: inbox.keyed("inbox").signal("c")),
    ("the request 'd'", lambda _: inbox.keyed("inbox").request("d", timeout=0)),
    ("the request 'e'", lambda task_id: Handle(task_id, get_client()).request("e", timeout=0)),
    ("the request 'f'", lambda task_id: get_client().request_task(task_id, "f", timeout=0)),
]


def test_every_sending_call_parks_a_workflow_and_sends_nothing(scene):
    receiver = inbox.with_options(unique="inbox").submit()

    @scene.workflow
    def careless(ctx, index):
        yield ctx.step("first", int)
        with suppress(Exception):
            CALLS[index][1](receiver.task_id)

    scene.work()
    for index, (subject, _) in enumerate(CALLS):
        message = scene.wait_parked(careless.submit(index))
        assert f"the workflow sends {subject} outside a step, so each replay would send it again" in message
        assert "ctx.step" in message
    assert not receiver.journal()


def test_a_step_or_an_idempotency_key_sends_once(scene):
    receiver = inbox.with_options(unique="inbox").submit()

    @scene.workflow
    def careful(ctx):
        yield receiver.signal("plain", idempotency_key=f"{ctx.task_id}/plain")
        yield inbox.keyed("inbox").signal("keyed", idempotency_key=f"{ctx.task_id}/keyed")
        yield ctx.step("send", lambda: receiver.signal("in a step"))
        yield ctx.step("last", int)

    scene.work(replay_always=True)
    run = careful.submit()
    run.result(timeout=SECONDS)
    assert [entry.name for entry in receiver.journal()] == ["plain", "keyed", "in a step"]
    assert "outside a step" not in scene.log(run)


def test_a_task_may_send_a_signal(scene):
    receiver = inbox.submit()

    @scene.task
    def ordinary():
        yield receiver.signal("go")

    scene.work()
    run = ordinary.submit()
    run.result(timeout=SECONDS)
    assert (scene.log(run), len(receiver.journal())) == ("", 1)


def test_unit_tests_find_the_mistake():
    @workflow
    def careless(_ctx: Context):
        get_client().signal_task("eager-1", "go")

    with testing.eager(), Context(), pytest.raises(TaskError, match="sends the signal 'go' outside a step"):
        careless()
