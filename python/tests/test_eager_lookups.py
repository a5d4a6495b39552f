"""Eager tasks can be looked up by their ids, without a node."""

import asyncio
from datetime import date

import pytest
from unprefixed import task, workflow

from hive_orchestration import (
    Context,
    FailedPreconditionError,
    NotFoundError,
    TaskError,
    TaskFailedError,
    create_task,
    get_client,
    get_task,
    operations,
    wait_all,
    wait_first,
)
from hive_orchestration.testing import eager
from hive_orchestration.transport import asynchronous, blocking
from hive_orchestration.worker import eager_store


@pytest.fixture
def no_node(monkeypatch):
    for module in (blocking, asynchronous):
        monkeypatch.setattr(module, "Tries", lambda _, request, __: pytest.fail(f"{request.path} went to a node"))


@pytest.fixture
def in_place(no_node, hive_eager):
    return get_client()


@task(max_attempts=2)
def new_year(ctx: Context, year: int) -> date:
    ctx.log(f"attempt {ctx.attempt}")
    ctx.progress(0.5, "half")
    return date(year, 1, 1)


@task
def echo(text: str) -> str:
    return text


def test_a_task_is_found_by_its_id(in_place):
    task_id = new_year.submit(2030).task_id
    found = get_task(task_id, wait=1)
    assert (found.status, found.payload, found.result, found.attempt) == ("completed", {"year": 2030}, "2030-01-01", 1)
    assert (found.progress, found.progress_message) == (0.5, "half")
    assert "2000" < found.created_at <= found.finished_at
    found.payload.clear()
    assert operations.get_task(task_id)["payload"] == {"year": 2030}
    assert new_year.handle(task_id).is_done()
    assert new_year.handle(task_id).result() == wait_first([new_year.handle(task_id)]).result() == date(2030, 1, 1)
    assert wait_all([new_year.handle(task_id)]) == [date(2030, 1, 1)]
    assert in_place.get_task_logs(task_id) == "attempt 1\n"
    assert in_place.get_journal(task_id) == []

    async def look_up():
        return (await get_task(task_id)).state, await new_year.handle(task_id)

    assert asyncio.run(look_up()) == ("completed", date(2030, 1, 1))


def test_a_failed_task_keeps_its_error_and_log(in_place):
    task_id = new_year.submit(0).task_id
    assert (get_task(task_id).status, get_task(task_id).attempt) == ("failed", 2)
    with pytest.raises(TaskFailedError) as failed:
        new_year.handle(task_id).result()
    assert failed.value.error_type == "ValueError"
    assert "attempt 2\nTraceback" in in_place.get_task_logs(task_id)


def test_arrays_and_their_items_are_found(in_place):
    array_id = new_year.with_options(items=[1, 0, 3], max_failures=1).submit().task_id
    assert new_year.handle(array_id).result() == [date(1, 1, 1), None, date(3, 1, 1)]
    assert get_task(array_id).item_counts == {"total": 3, "completed": 2, "failed": 1}
    assert [one.item for one in in_place.list_tasks(array_id=array_id, status="failed")] == [0]
    page = in_place.list_tasks(array_id=array_id, limit=2)
    rest = in_place.list_tasks(array_id=array_id, page_token=page.next_page_token, with_result=True)
    assert [one.result for one in (*page, *rest)] == [None, None, "0003-01-01"]

    failed_id = get_task(new_year.with_options(items=[0]).submit().task_id).array_id
    with pytest.raises(TaskFailedError, match="year"):
        new_year.handle(failed_id).result()


def test_a_durable_function_finds_itself_and_leaves_its_journal_and_children(in_place):
    @workflow
    def parent(ctx: Context) -> str:
        with pytest.raises(FailedPreconditionError, match="still running"):
            parent.handle(ctx.task_id).result()
        return ctx.call(echo, ctx.step("state", lambda: get_task(ctx.task_id).state))

    step, call = parent.submit().journal()
    assert (step.name, step.value) == ("state", "running")
    assert get_task(call.child_task_id).result == "running"


def test_other_calls_say_that_they_need_a_node(in_place):
    handle = echo.submit("a")
    for call in (
        handle.cancel,
        handle.rerun,
        lambda: handle.signal("go"),
        lambda: in_place.explain_task(handle.task_id),
        lambda: in_place.list_tasks(parent_task_id=handle.task_id),
    ):
        with pytest.raises(FailedPreconditionError, match=r"eager mode.*with a node"):
            call()


def test_tasks_last_until_the_outermost_block_ends(no_node):
    with eager():
        with eager():
            handle = echo.submit("a")
        assert get_task(handle.task_id).result == "a"
    assert get_task(handle.task_id) is None
    assert handle.result() == "a"
    for look_up in (echo.handle(handle.task_id).result, lambda: wait_all([echo.handle(handle.task_id)])):
        with pytest.raises(NotFoundError, match="until its block ends"):
            look_up()


@pytest.mark.parametrize(("limit", "value"), [("TASKS_MAX", 2), ("BYTES_MAX", 50_000)])
def test_the_oldest_tasks_are_dropped(in_place, monkeypatch, caplog, limit, value):
    monkeypatch.setattr(eager_store, limit, value)
    handles = echo.map(["a" * 10_000] * 4)
    assert [get_task(one.task_id) is not None for one in handles] == [False, False, True, True]
    assert caplog.text.count("drops its oldest tasks") == 1
    array = echo.with_options(items=["b" * 10_000] * 4).submit()
    assert len(array.result()) == 4
    assert get_task(array.task_id) is None  # and not an array with missing items


def test_other_ids_and_lists_still_go_to_the_node(hive_server, hive_eager, caplog):
    echo.submit("a")
    task_id = create_task("real")
    assert get_task(task_id).task_type == "real"
    assert [one.id for one in get_client().list_tasks()] == [task_id]
    assert "do not include eager tasks" in caplog.text


def test_new_durable_work_does_not_reset_the_count_of_failures(no_node):
    seen = []

    @workflow(max_attempts=2)
    def advance(ctx: Context):
        for _ in range(ctx.attempt):
            ctx.step("try", int)
        seen.append(ctx.is_last_attempt)
        raise TaskError("again")

    with eager(), pytest.raises(TaskFailedError, match="again"):
        advance.submit().result()
    assert seen == [False, True]
