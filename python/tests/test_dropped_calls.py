"""A change that plain code asks for inside ``async def`` is made, even though nobody awaits it."""

import asyncio
import inspect
import os

import pytest
from unprefixed import new_plan

from hive_orchestration import (
    TaskEvent,
    cancel_task,
    create_task,
    create_tasks,
    get_client,
    get_event_bus,
    get_queued_tasks,
    get_task,
    update_task_status,
)


def in_a_loop(helper):
    async def handler():
        helper()

    asyncio.run(handler())


def test_a_plain_helper_creates_its_task_and_the_warning_names_its_line(hive_server, caplog):
    lines = []

    def order():
        lines.append(inspect.currentframe().f_lineno + 1)
        create_task("ship", {"n": 2})

    in_a_loop(order)
    assert [get_task(one.id).payload for one in get_queued_tasks()] == [{"n": 2}]
    assert [(one.levelname, f"{__file__}:{lines[0]} " in one.message) for one in caplog.records] == [("WARNING", True)]


def test_every_kind_of_change_is_made_in_the_order_of_the_calls(hive_server):
    client, driven, canceled = get_client(), create_task("a"), create_task("a")

    def helper():
        update_task_status(driven, "running")
        update_task_status(driven, "completed")
        cancel_task(canceled)
        create_tasks([{"task_type": "b"}, {"task_type": "b"}])
        get_event_bus().publish(TaskEvent(driven, "reviewed"))
        client.set_schedule("often", "c", every=3600)
        client.register_worker("by-hand")
        client.heartbeat("by-hand", "draining")
        plan = new_plan("dropped")
        plan.step("only", "d")
        plan.submit()

    in_a_loop(helper)
    assert [get_task(driven).state, get_task(canceled).state] == ["completed", "canceled"]
    assert [one.task_type for one in get_queued_tasks()] == ["b", "b", "d"]
    assert len(get_event_bus().get_events("task.reviewed")) == 1
    assert client.get_schedule("often").every == 3600
    assert client.get_worker("by-hand").status == "draining"


def test_a_call_that_is_awaited_closed_or_canceled_is_not_made_again(hive_server, caplog):
    async def main():
        call = create_task("awaited")
        assert await get_queued_tasks() == []  # nothing happens before the await
        await call
        await asyncio.gather(create_task("gathered"), asyncio.create_task(create_task("wrapped")))
        await asyncio.wait_for(create_task("timed"), 20)
        create_task("closed").close()
        canceled = asyncio.ensure_future(create_task("canceled"))
        canceled.cancel()
        await asyncio.wait([canceled])

    asyncio.run(main())
    assert sorted(one.task_type for one in get_queued_tasks()) == ["awaited", "gathered", "timed", "wrapped"]
    assert caplog.records == []


def test_the_failure_of_a_dropped_call_is_logged(hive_server, caplog):
    def helper():
        cancel_task("task-000000000zzzz")

    in_a_loop(helper)
    assert caplog.records[-1].levelname == "ERROR"
    assert "not_found" in caplog.records[-1].message


def test_a_dropped_read_only_warns(hive_server, caplog):
    with pytest.warns(RuntimeWarning, match="never awaited"):
        in_a_loop(get_queued_tasks)
    assert caplog.records == []


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_forked_process_does_not_make_its_parents_call(hive_server):
    async def main():
        call = create_task("once")
        child = os.fork()
        if child == 0:
            del call
            os._exit(0)
        os.waitpid(child, 0)
        call.close()

    asyncio.run(main())
    assert get_queued_tasks() == []
