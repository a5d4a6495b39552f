"""The internals in base/interpreter.py. Most of its functions would only go blind if one disappeared."""

import asyncio
import functools
import gc
import re
import subprocess
import sys
from concurrent.futures import Future
from pathlib import Path

import anyio
import pytest

from hive_orchestration.base import awaiters, compatibility, interpreter


def on_standard_loop(test):
    @functools.wraps(test)
    def run(**parameters):
        loop = asyncio.SelectorEventLoop()
        try:
            loop.run_until_complete(test(**parameters))
        finally:
            left = asyncio.all_tasks(loop)
            for task in left:
                task.cancel()
            loop.run_until_complete(asyncio.wait(left) if left else asyncio.sleep(0))
            loop.close()

    return run


async def waiting(awaitable):
    """A task that has begun to await this."""

    async def wait():
        await awaitable

    task = asyncio.create_task(wait())
    await asyncio.sleep(0)
    return task


@on_standard_loop
async def test_a_task_shows_what_it_awaits_and_a_future_who_awaits_it():
    future = asyncio.Future()
    gathered = asyncio.gather(future)
    task = await waiting(gathered)
    assert list(awaiters.awaited_by(task)) == [gathered, future]
    creator = asyncio.current_task()  # gather remembers it
    assert awaiters.chain_of(future, only_owners=True, end=creator) == [future, gathered, task]
    assert [interpreter.is_loop_main(one) for one in (asyncio.current_task(), task)] == [True, False]


@on_standard_loop
async def test_wait_and_shield_only_observe():
    future = asyncio.Future()
    tasks = [await waiting(asyncio.wait([future])), await waiting(asyncio.shield(future))]
    assert interpreter.waited_by(tasks[0]) == [future]
    assert set(tasks) < set(awaiters.chain_of(future))
    assert awaiters.chain_of(future, only_owners=True) == [future]


@on_standard_loop
async def test_a_task_group_shows_its_host():
    for new_group in (anyio.create_task_group, asyncio.TaskGroup):
        async with new_group() as group:
            assert compatibility.host_of(group) is asyncio.current_task()


@on_standard_loop
async def test_an_error_can_be_read_without_retrieving_it():
    task = await waiting(None)
    errors = [interpreter.unhandled_error_of(task) for _ in range(2)]
    assert isinstance(errors[0], TypeError)
    assert errors == [task.exception()] * 2
    assert interpreter.unhandled_error_of(task) is None


@on_standard_loop
async def test_only_a_task_that_may_be_dropped_is_collected_silently():
    complaints = []
    asyncio.get_running_loop().set_exception_handler(lambda _, about: complaints.append(about["task"].get_name()))
    interpreter.allow_dropping(await waiting(asyncio.Future()))
    (await waiting(asyncio.Future())).set_name("other")
    gc.collect()
    assert complaints == ["other"]


@on_standard_loop
async def test_a_thread_job_differs_from_other_futures():
    assert [interpreter.is_thread_job(one) for one in (asyncio.wrap_future(Future()), asyncio.Future())] == [
        True,
        False,
    ]


@on_standard_loop
async def test_a_frame_shows_a_call_on_one_of_anyios_threads():
    task = await waiting(anyio.to_thread.run_sync(int))
    assert any(map(compatibility.is_in_thread_call, interpreter.frames_of(task)))
    await task


@on_standard_loop
async def test_a_running_coroutine_shows_only_its_outermost_frame():
    async def look():
        return list(map(interpreter.function_of, interpreter.frames_of(asyncio.current_task())))

    assert await look() == ["test_a_running_coroutine_shows_only_its_outermost_frame"]


def test_a_class_shows_whether_it_is_built_in():
    assert [interpreter.is_built_in(kind) for kind in (OSError, Future)] == [True, False]


def test_the_stack_shows_whether_the_loop_has_called():
    def look():
        seen.append((interpreter.is_loop_on_stack(), interpreter.calling_module().startswith("asyncio.")))

    @on_standard_loop
    async def look_twice():
        look()
        asyncio.get_running_loop().call_soon(look)

    seen = []
    look()
    look_twice()
    assert seen == [(False, False), (True, False), (True, True)]


def test_no_other_file_of_the_runtime_reads_frames_or_asyncios_private_state():
    internals = re.compile(
        r"\b(_getframe|currentframe|f_(back|code|globals|locals)|(cr|gi|ag)_(frame|await)|get_referents|cell_contents"
        r"|__flags__|_fut_waiter|_callbacks|_scheduled|_log_traceback)\b|\basyncio(\.\w+)*\._[a-z]"
    )
    package = Path(interpreter.__file__).parents[1]
    patterns = (
        "durable/**/*.py",
        "context/*.py",
        "base/awaiters.py",
        "base/compatibility.py",
        "base/running_loop.py",
        "base/interpreter.py",
    )
    files = [path for pattern in patterns for path in package.glob(pattern)]
    assert [path.name for path in files if internals.search(path.read_text("utf-8"))] == ["interpreter.py"]


def test_the_runtime_names_no_library():
    names = re.compile(r"aiohttp|anyio|attrs|gevent|greenlet|httpx|langgraph|msgspec|pydantic|sqlalchemy|uvloop")
    package = Path(interpreter.__file__).parents[1]
    files = [*package.glob("durable/**/*.py"), *package.glob("context/*.py"), Path(interpreter.__file__)]
    assert [path.name for path in files if names.search(path.read_text("utf-8").lower())] == []


def test_a_gevent_timeout_shows_whether_its_block_has_ended():
    program = """
import gevent
from hive_orchestration.base.compatibility import is_outer_timeout
with gevent.Timeout(3600) as timeout:
    print(is_outer_timeout(timeout))
print(is_outer_timeout(timeout))
"""
    output = subprocess.check_output(
        [sys.executable, "-c", program], cwd=Path(interpreter.__file__).parents[2], text=True
    )
    assert output.split() == ["True", "False"]


@on_standard_loop
async def test_a_running_task_shows_its_cancel_until_it_waits():
    (task := asyncio.current_task()).cancel()
    assert interpreter.has_cancel_due(task)
    with pytest.raises(asyncio.CancelledError):
        await asyncio.sleep(0)
    assert not interpreter.has_cancel_due(task)
