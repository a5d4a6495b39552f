"""Runs one check under gevent, in a process of its own: ``gevent_program.py NAME``. The node is in HIVE_URL."""

import sys

import gevent
from gevent import monkey

if sys.argv[1] != "unpatched":
    monkey.patch_all()

import asyncio
import itertools
import os
import subprocess
import threading
from contextlib import suppress

from unprefixed import task, workflow
from waiting_for import eventually

from hive_orchestration import Context, FailedPreconditionError, StepFailed, Worker, create_task, get_client, get_task
from hive_orchestration.messages.exchange import get
from hive_orchestration.testing import eager

SECONDS = 20
done = []


@task
async def ping() -> str:
    return "pong"


@workflow
def order(ctx: Context) -> list:
    ctx.step("charge", done.append, "charge")
    is_fraud = ctx.step("is_fraud", lambda: False)
    ctx.sleep("pause", 0.001)
    return [is_fraud, ctx.step("async_body", ping.function), ctx.call(ping)]


@workflow
async def with_threads(ctx: Context) -> list:
    return [await ctx.step("on_loop", lambda: 1), await asyncio.to_thread(ctx.step, "on_thread", lambda: 2)]


def workers():
    both_run = threading.Barrier(2)

    @workflow
    def with_own_loop(ctx: Context) -> list:
        async def main():
            await asyncio.to_thread(both_run.wait, SECONDS)
            return (await get_task(ctx.task_id)).state in ("leased", "running")

        return [ctx.step("before", lambda: 1), asyncio.run(main()), ctx.step("after", lambda: 2)]

    with Worker(tasks=[ping, order, with_threads, with_own_loop], slots=4):
        assert ping.submit().result(SECONDS) == "pong"
        assert order.submit().result(SECONDS) == [False, "pong", "pong"]
        assert done == ["charge"]
        assert with_threads.submit().result(SECONDS) == [1, 2]
        assert [one.result(SECONDS) for one in (with_own_loop.submit(), with_own_loop.submit())] == [[1, True, 2]] * 2
        assert get_task(create_task("ping"), wait=SECONDS).result == "pong"
    with eager():
        assert order.submit().result() == [False, "pong", "pong"]


def programs_own_loop():
    """Another greenlet makes blocking calls while the program's loop is in the middle of a coroutine."""

    @workflow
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


ticked_in = set()


@task
def echo(text: str) -> list:
    gevent.sleep(0.01)  # a greenlet of the worker's program would now run here
    return [text, os.getpid() in ticked_in, subprocess.call(["sh", "-c", "exit 3"])]


@task
def wait_for_ping(ctx: Context) -> None:
    """Needs the worker's other greenlets to run while one of them waits for this child."""
    pinged = ping.submit()
    eventually(lambda: pinged.status() == "completed", "the other child has run the task")
    ctx.log("pinged")
    gevent.spawn(get_client().cancel_task, ctx.task_id)
    ctx.canceled.wait(SECONDS)


@task(max_attempts=1)
def die():
    os._exit(7)


def processes(start_method):
    def tick():
        while True:
            ticked_in.add(os.getpid())
            gevent.sleep(0.001)

    gevent.spawn(tick)
    tasks = [ping, order, with_threads, echo, wait_for_ping, die]
    with Worker(tasks=tasks, processes=2, start_method=start_method, tasks_per_process_max=3):
        large = "x" * 900_000  # more than a socket's buffer
        assert echo.submit(large).result(SECONDS) == [large, False, 3]
        assert order.submit().result(SECONDS) == [False, "pong", "pong"]
        assert with_threads.submit().result(SECONDS) == [1, 2]
        canceled = get_task(wait_for_ping.submit().task_id, wait=SECONDS)
        assert (canceled.state, get_client().get_task_logs(canceled.id)) == ("canceled", "pinged\n")
        assert get_task(die.submit().task_id, wait=SECONDS).message == "the task's process exited with code 7"


def parks_at_its_timeout(run):
    """Reads the event, because the next attempt can replay the step and so end the parking."""
    query = {"after": "e0", "name": "task.parked", "task_id": run.task_id}
    event, *_ = eventually(lambda: get_client().ask(get("/events", query), dict).get("events"), "the run is parked")
    assert "a gevent timeout has interrupted" in event["task"]["message"], event
    with suppress(FailedPreconditionError):  # it has completed
        get_client().cancel_task(run.task_id, grace=0.001)


def timeouts():
    """A timeout around a journal call is a bug in a workflow. Within a step, it only fails the try."""

    def within():
        with gevent.Timeout(0.001):
            gevent.sleep(SECONDS)

    @workflow
    def timed(ctx: Context, place: str) -> str:
        try:
            ctx.step("within", within, max_attempts=1)
        except StepFailed:
            done.append(place)
        try:
            ctx.step("limited", lambda: ctx.canceled.wait(SECONDS) and None, step_timeout=0.001, max_attempts=1)
        except StepFailed as failure:
            done.append(f"{place}: {failure.error_type}")
        beside = ctx.start(ctx.step, "beside", gevent.sleep, 0.2)
        with gevent.Timeout(0.05, False):
            ctx.step("slow", gevent.sleep, SECONDS) if place == "step" else beside.result()
        return ctx.step("after", done.append, "after")

    with Worker(tasks=[timed]):
        for place in ("step", "handle"):
            parks_at_its_timeout(timed.submit(place))
    assert set(done) == {"step", "step: StepTimeout", "handle", "handle: StepTimeout"}


def timeout_in_record():
    """The timeout comes while one of the step's records is on its way to the node, or while it runs on a thread."""

    def interrupt(ctx, place, exception):
        ctx.step("first", int)
        timeout = gevent.Timeout(0, exception and ValueError)
        if place == "end":
            ctx.step("quick", timeout.start)
            ctx.step("next", int)  # its report carries the end of the step before it
        else:
            with timeout:
                ctx.step("slow", gevent.sleep, 1, **({"step_timeout": SECONDS} if place == "thread" else {}))

    @workflow
    def timed(ctx: Context, place: str, exception: bool) -> None:
        with suppress(ValueError):
            interrupt(ctx, place, exception)

    with Worker(tasks=[timed, ping], drain_timeout=1):
        for place, exception in itertools.product(("open", "end", "thread"), (False, True)):
            parks_at_its_timeout(timed.submit(place, exception))
        assert ping.submit().result(SECONDS) == "pong"


def entities():
    def say(ctx, state, words):
        state.append(ctx.step("say", lambda: [ctx.emit(word) or gevent.sleep(0.001) for word in words] and words))
        return len(state)

    async def say_async(ctx, state, words):
        state.append(await ctx.step("say", lambda: [ctx.emit(word) for word in words] and words))
        return len(state)

    @workflow
    def chat(ctx: Context, state: list):
        ctx.serve(state, {"say": say})

    @workflow
    async def async_chat(ctx: Context, state: list):
        await ctx.serve(state, {"say": say_async})

    with Worker(tasks=[chat, async_chat], slots=3):
        for handle in (async_chat.submit([]), chat.submit([])):
            assert [handle.request("say", words, timeout=SECONDS) for words in (["a", "b"], ["c"])] == [1, 2]
            assert handle.published("state") == [["a", "b"], ["c"]]
            handle.cancel()
            assert [item.value for item in handle.stream(timeout=SECONDS)] == ["a", "b", "c"]


CHECKS = {
    "entities": entities,
    "timeouts": timeouts,
    "timeout_in_record": timeout_in_record,
    "workers": workers,
    "patched": programs_own_loop,
    "unpatched": programs_own_loop,
    "fork": lambda: processes("fork"),
    "fork_in_greenlet": lambda: gevent.spawn(processes, "fork").get(),
    "spawn": lambda: processes("spawn"),
}

if __name__ == "__main__":
    CHECKS[sys.argv[1]]()
    print("passed")
