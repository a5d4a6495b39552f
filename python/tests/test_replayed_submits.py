"""The warning for tasks that a workflow creates outside its steps."""

import re
import sqlite3
from contextlib import closing

from durable_scene import in_all_modes, only_async, scene  # noqa: F401
from waiting_for import SECONDS

from hive_orchestration import Worker, outbox, task

# ruff: noqa: F811 - the fixture is imported


@task
def mail(number=0):
    return number


def warned_calls(scene, function):
    run = function.submit()
    run.result(timeout=SECONDS)
    return re.findall(r"hive: the workflow calls (\S+) for \w+ outside a step.*ctx\.step", scene.log(run))


@in_all_modes
def test_each_call_is_named_once(scene):
    @scene.workflow
    def careless(ctx):
        mail.submit()
        mail.map(range(3))
        yield ctx.step("between", int)
        with closing(sqlite3.connect(":memory:")) as connection:
            outbox.create_table(connection)
            outbox.submit(connection, mail)

    scene.work()
    assert warned_calls(scene, careless) == ["submit", "map", "outbox.submit"]


def test_steps_keys_children_hooks_and_plain_tasks_get_no_warning(scene):
    @scene.workflow
    def careful(ctx):
        mail.with_options(idempotency_key=ctx.task_id).submit()
        yield ctx.step("send", lambda: mail.submit().task_id)
        yield ctx.call(mail)

    @scene.task
    def plain(ctx):
        yield ctx.step("first", int)
        mail.submit()

    worker = Worker(tasks=[careful, plain, mail], url=scene.server.url)

    @worker.around_task
    def audit(ctx):
        numbers = [1] if ctx.task_type == "careful" else []
        mail.map(numbers)
        yield
        mail.map(numbers)

    with worker:
        assert warned_calls(scene, careful) == []
        assert warned_calls(scene, plain) == []


@only_async
def test_the_idle_connection_of_an_async_submit_is_not_a_timer_of_the_workflow(scene):
    @scene.workflow(on_bug="fail")
    async def keyed(ctx):
        await mail.with_options(idempotency_key=ctx.task_id).submit_async()
        await ctx.sleep("pause", 0.05)

    scene.work()
    assert warned_calls(scene, keyed) == []
