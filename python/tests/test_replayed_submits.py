"""Tasks and plans that a durable function creates outside its steps."""

import asyncio
import sqlite3
from contextlib import closing, suppress

import pytest
from durable_scene import in_all_modes, only_async, scene  # noqa: F401
from unprefixed import new_app, task, workflow
from waiting_for import SECONDS

from hive_orchestration import Context, TaskError, Worker, get_client, outbox, testing

# ruff: noqa: F811 - the fixture is imported

PLAN = [{"name": "only", "task_type": "mail"}]


@task
def mail(number=0):
    return number


def through_outbox():
    with closing(sqlite3.connect(":memory:")) as connection:
        outbox.submit(connection, mail)


def through_builder():
    plan = new_app().plan("letters")
    plan.call(mail)
    plan.submit()


CALLS = [
    ("the task mail", mail.submit),
    ("the task mail", lambda: mail.map(range(3))),
    ("the task mail", lambda: get_client().create_task("mail")),
    ("the task mail", lambda: get_client().create_task("mail", unique="one at a time")),
    ("the task mail", lambda: get_client().create_tasks([{"task_type": "mail"}])),
    ("the task mail", through_outbox),
    ("a plan", through_builder),
    ("a plan", lambda: get_client().submit_plan(PLAN)),
    ("a plan", lambda: get_client().submit_plan_file("plan.yaml", text="steps: []")),
    ("a plan", lambda: get_client().run_definition("letters")),
    ("a rerun", lambda: get_client().rerun_task("task-1")),
    ("a rerun", lambda: get_client().rerun_plan("task-1", failed=True)),
    ("a run of the schedule nightly", lambda: get_client().trigger_schedule("nightly")),
]


def mails(scene):
    return len(scene.client.list_tasks(task_type="mail"))


@in_all_modes
def test_every_creating_call_parks_a_workflow_and_creates_nothing(scene):
    @scene.workflow
    def careless(ctx, index):
        yield ctx.step("first", int)
        with suppress(Exception):
            CALLS[index][1]()

    scene.work()
    for index, (subject, _) in enumerate(CALLS):
        message = scene.wait_parked(careless.submit(index))
        assert f"the workflow creates {subject} outside a step" in message
        assert "ctx.start" in message
        assert "ctx.step" in message
    assert mails(scene) == 0


def test_a_submit_before_the_first_step_fails_the_run_which_a_retry_continues(scene):
    @scene.workflow
    def early(ctx):
        if "fixed" not in scene.notes():
            mail.submit()
        yield ctx.step("send", lambda: mail.submit().task_id)

    scene.work()
    run = early.submit()
    assert "outside a step" in scene.ended(run).message
    scene.note("fixed")
    scene.client.retry_task(run.task_id)
    run.result(timeout=SECONDS)
    assert mails(scene) == 1


@only_async
def test_a_branch_and_its_thread_are_function_code(scene):
    @scene.workflow
    async def branching(ctx, on_thread):
        await ctx.step("first", int)
        await asyncio.gather(asyncio.to_thread(mail.submit) if on_thread else mail.submit_async())

    scene.work()
    for on_thread in (False, True):
        assert "outside a step" in scene.wait_parked(branching.submit(on_thread))
    assert mails(scene) == 0


def test_steps_keys_children_and_hooks_may_create_tasks(scene):
    @scene.workflow
    def careful(ctx):
        mail.with_options(idempotency_key=ctx.task_id).submit()
        yield ctx.step("send", lambda: mail.submit().task_id)
        yield ctx.call(mail)

    worker = Worker(tasks=[careful, mail], url=scene.server.url, replay_always=True)

    @worker.around_task
    def audit(ctx):
        audits = [1] if ctx.task_type == "careful" else []
        task("audit")(mail.function).map(audits)
        try:
            yield
        finally:
            task("audit")(mail.function).map(audits)

    with worker:
        run = careful.submit()
        run.result(timeout=SECONDS)
    assert "outside a step" not in scene.log(run)
    assert mails(scene) == 3
    assert scene.client.list_tasks(task_type="audit")


@in_all_modes
def test_a_task_may_create_tasks(scene):
    @scene.task
    def ordinary():
        mail.submit()

    scene.work()
    run = ordinary.submit()
    run.result(timeout=SECONDS)
    assert (scene.log(run), mails(scene)) == ("", 1)


def test_unit_tests_find_the_mistake():
    @workflow
    def careless(ctx):
        mail.submit()

    with testing.eager(), Context():
        with pytest.raises(TaskError, match="outside a step"):
            careless()
        assert mail.submit(1).result() == 1
        with pytest.raises(Exception, match="outside a step"):
            careless.submit().result()
    with pytest.raises(Exception, match="outside a step"):
        testing.replay(careless, [])
