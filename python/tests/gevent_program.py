"""Runs one check under gevent, in a process of its own: ``gevent_program.py NAME``. The node is in HIVE_URL."""

import sys

import gevent
from gevent import monkey

if sys.argv[1] != "unpatched":
    monkey.patch_all()

import asyncio
import threading

from hive_orchestration import Context, HiveExecutor, Worker, create_task, get_task, task
from hive_orchestration.testing import eager

SECONDS = 20
done = []


@task
async def ping() -> str:
    return "pong"


@task
def order(ctx: Context) -> list:
    ctx.step("charge", done.append, "charge")
    is_fraud = ctx.step("is_fraud", lambda: False)
    ctx.sleep("pause", 0.001)
    return [is_fraud, ctx.step("async_body", ping.function), ctx.call(ping)]


@task
async def with_threads(ctx: Context) -> list:
    return [await ctx.step("on_loop", lambda: 1), await asyncio.to_thread(ctx.step, "on_thread", lambda: 2)]


def workers():
    both_run = threading.Barrier(2)

    @task
    def with_own_loop(ctx: Context) -> list:
        async def main():
            await asyncio.to_thread(both_run.wait, SECONDS)
            return [await ctx.step("inner", lambda: 1), (await get_task(ctx.task_id)).state in ("leased", "running")]

        return [*asyncio.run(main()), ctx.step("outer", lambda: 2)]

    with Worker(tasks=[ping, order, with_threads, with_own_loop], slots=4), HiveExecutor() as executor:
        assert executor.submit(ping).result(SECONDS) == "pong"  # two loops are running from here on
        assert order.submit().result(SECONDS) == [False, "pong", "pong"]
        assert done == ["charge"]
        assert with_threads.submit().result(SECONDS) == [1, 2]
        assert [one.result(SECONDS) for one in (with_own_loop.submit(), with_own_loop.submit())] == [[1, True, 2]] * 2
        assert get_task(create_task("ping"), wait=SECONDS).result == "pong"
    with eager():
        assert order.submit().result() == [False, "pong", "pong"]


def programs_own_loop():
    """Another greenlet makes blocking calls while the program's loop is in the middle of a coroutine."""

    @task
    def local(ctx: Context) -> int:
        return ctx.step("one", lambda: 1)

    async def main():
        task_id = gevent.spawn(create_task, "ping").get()
        assert isinstance(task_id, str)
        assert gevent.spawn(local).get() == 1
        from_callback = asyncio.get_running_loop().create_future()
        from_callback.get_loop().call_soon(lambda: from_callback.set_result(get_task(task_id)))
        for call in (get_task(task_id), await from_callback):
            assert asyncio.iscoroutine(call)
            assert (await call).id == task_id

    asyncio.run(main())


{"workers": workers, "patched": programs_own_loop, "unpatched": programs_own_loop}[sys.argv[1]]()
print("passed")
