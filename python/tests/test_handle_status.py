"""The status and progress of a handle, with a node and in eager mode."""

import asyncio
import threading

import pytest
from frozen_node import frozen
from unprefixed import task
from waiting_for import SECONDS, eventually

from hive_orchestration import NotFoundError, Progress, UnavailableError, Worker
from hive_orchestration.testing import eager


def look_at(handle):
    async def look():
        return await handle.status_async(), await handle.progress_async()

    seen = handle.status(), handle.progress()
    assert asyncio.run(look()) == seen
    return seen


def test_a_handle_follows_its_task(hive_server):
    may_end = threading.Event()

    @task
    def convert(ctx, page):
        ctx.progress(0.5, "halfway")
        assert page < 3 or may_end.wait(3 * SECONDS)
        return page

    handle, array = convert.submit(3), convert.with_options(items=range(4)).submit()
    assert look_at(handle) == ("queued", Progress(0.0, ""))
    with Worker(tasks=[convert], slots=5):
        eventually(lambda: handle.progress().fraction, "the task reports")
        assert look_at(handle) == ("running", (0.5, "halfway"))
        eventually(lambda: array.progress().fraction == 0.75, "three of four items have ended")
        may_end.set()
        eventually(lambda: handle.status() == "completed", "the task completes")
    assert look_at(handle) == ("completed", (1.0, "halfway"))
    assert handle.result() == 3


def test_a_progress_message_that_is_no_string_does_not_fail_the_task(hive_server):
    @task(max_attempts=1)
    def report(ctx, message):
        ctx.progress(0.5, message)

    for runner in (eager(), Worker(tasks=[report])):
        with runner:
            for message, shown in [(None, ""), (0, "0"), ({"page": 1}, "{'page': 1}")]:
                handle = report.submit(message)
                handle.result(timeout=SECONDS)
                assert handle.progress().message == shown


def test_a_task_that_waits_is_out_of_reach_and_is_deleted(hive_server):
    handle = task("later", delay=3600)(lambda: None).submit()
    assert handle.status() == "pending"
    with frozen(hive_server):
        for call in (
            lambda: handle.status(0.05),
            lambda: handle.progress(0.05),
            lambda: asyncio.run(handle.status_async(0.05)),
            lambda: asyncio.run(handle.progress_async(0.05)),
        ):
            with pytest.raises(UnavailableError):
                call()
    handle.cancel()
    assert look_at(handle) == ("canceled", (0.0, ""))
    hive_server.client.delete_task(handle.task_id)
    with pytest.raises(NotFoundError):
        handle.status()


@pytest.mark.parametrize(("attempts", "status", "fraction"), [(1, "failed", 0.5), (2, "completed", 1.0)])
def test_eager_mode_shows_the_same(attempts, status, fraction):
    seen = []

    @task(max_attempts=attempts)
    def convert(ctx):
        seen.append(look_at(convert.handle(ctx.task_id)))
        ctx.progress(0.5, "halfway")
        seen.append(look_at(convert.handle(ctx.task_id)))
        if ctx.attempt == 1:
            raise OSError("no paper")

    with eager():
        handle = convert.submit()
        assert look_at(convert.handle(handle.task_id)) == (status, (fraction, "halfway"))
    assert look_at(handle) == (status, (fraction, "halfway"))
    assert seen == [("running", (0.0, "")), ("running", (0.5, "halfway"))] * attempts
