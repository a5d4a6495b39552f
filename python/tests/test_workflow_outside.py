"""Timers, thread jobs, I/O and locks outside the steps of durable functions."""

import asyncio
import contextvars
import socket
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from types import SimpleNamespace

import anyio
import pytest
from durable_scene import in_all_modes, only_async, only_plain, scene  # noqa: F401
from waiting_for import SECONDS, eventually

from hive_orchestration import TaskError, Worker, get_task
from hive_orchestration.durable.checks import outside, stalls
from hive_orchestration.durable.event_loop import unwinding
from hive_orchestration.testing import replay

# ruff: noqa: F811 - the fixture is imported

HOUR = 3600
PAUSE = 0.05
TIMER = "a timer, such as asyncio.sleep or an asyncio timeout, is pending outside steps"


@pytest.fixture
def impatient(monkeypatch):
    monkeypatch.setattr(stalls, "WAIT_SECONDS", 0.1)
    monkeypatch.setattr(stalls, "STRICT_WAIT_SECONDS", 0.3)


@pytest.fixture
def no_time_for_outside_work(monkeypatch):
    """Any outside work gives a message at once. The watcher of stalls keeps its limits, which load could exceed."""
    monkeypatch.setattr(outside, "stalls", SimpleNamespace(WAIT_SECONDS=0, STRICT_WAIT_SECONDS=0))


def pause():
    threading.Event().wait(PAUSE)


async def in_own_executor():
    with ThreadPoolExecutor(1) as executor:
        await asyncio.get_running_loop().run_in_executor(executor, pause)


async def in_own_thread():
    ended = Future()
    threading.Timer(PAUSE, ended.set_result, [None]).start()
    await asyncio.wrap_future(ended)


OUTSIDE = {
    "to_thread": lambda _: asyncio.to_thread(pause),
    "task made by its class": lambda _: asyncio.Task(asyncio.to_thread(pause)),
    "executor": lambda _: in_own_executor(),
    "wrap_future": lambda _: in_own_thread(),
    "anyio thread": lambda _: anyio.to_thread.run_sync(pause),
    "client": lambda ctx: get_task(ctx.task_id),
}


@only_async
@pytest.mark.parametrize("work", OUTSIDE)
@pytest.mark.sampled
def test_a_suspension_and_a_replay_wait_for_outside_work(scene, work):
    @scene.workflow
    async def function(ctx):
        async def ask():
            await OUTSIDE[work](ctx)
            await ctx.step("ask", scene.note, "asked")

        async def listen():
            return await ctx.step("echo", str, await ctx.signal("reply")), await ctx.changed("later")

        return (await asyncio.gather(ask(), listen()))[1]

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    assert scene.notes() == ["asked"]
    handle.signal("reply", "yes")
    assert (handle.result(SECONDS), scene.notes(), scene.log(handle)) == (["yes", True], ["asked"], "")


@only_async
def test_queues_locks_and_the_timers_of_steps_and_hooks_are_not_outside_work(scene, no_time_for_outside_work):
    @scene.workflow
    async def function(ctx):
        queue, event, found = asyncio.Queue(), asyncio.Event(), []

        async def produce():
            await ctx.all([ctx.step("nap", asyncio.sleep, PAUSE, step_timeout=HOUR), ctx.sleep("beside", 0)])
            await queue.put(await ctx.signal("item"))
            event.set()

        async def words():
            await event.wait()
            yield "set"

        async def wait():
            async with anyio.create_task_group() as group:
                group.start_soon(read)
            return found[0]

        async def read():
            found.extend([word async for word in words()])

        return (await asyncio.gather(produce(), queue.get(), wait()))[1:]

    worker = Worker(tasks=[function], url=scene.server.url, token="", slots=1)

    @worker.around_task
    async def beat(ctx):
        beating = asyncio.create_task(asyncio.sleep(HOUR))
        try:
            yield
        finally:
            beating.cancel()

    with worker:
        handle = function.submit()
        handle.wait_until_asked("item", timeout=SECONDS)
        handle.signal("item", 1)
        assert (handle.result(SECONDS), scene.log(handle)) == ([1, "set"], "")


@only_async
@pytest.mark.parametrize("on_change", ["fail", "strict"])
def test_outside_work_that_does_not_end_parks_the_run(scene, impatient, on_change):
    release = threading.Event()

    @scene.workflow(on_change=on_change)
    async def function(ctx):
        await ctx.step("first", int)
        await asyncio.gather(asyncio.to_thread(release.wait, SECONDS), ctx.signal("go"))

    scene.work()
    handle = function.submit()
    try:
        assert "has a thread job outside steps" in scene.wait_parked(handle)
    finally:
        release.set()


async def against_sleep(ctx, call, seconds):
    return await ctx.first(call, asyncio.sleep(seconds)) is call


async def against_scope(ctx, call, seconds):
    with anyio.move_on_after(seconds):
        await call
        return True
    return False


races = pytest.mark.parametrize("race", [against_sleep, against_scope])


@only_async
@races
@pytest.mark.parametrize("on_change", ["fail", "strict"])
def test_a_timer_beside_a_call_parks_a_workflow_before_the_call_starts(scene, race, on_change):
    @scene.workflow(on_change=on_change)
    async def function(ctx):
        await ctx.step("first", asyncio.sleep, 0)
        await asyncio.sleep(0.001)  # no call is awaited meanwhile
        await race(ctx, ctx.step("pay", scene.note, "paid"), HOUR)

    scene.work()
    assert TIMER in scene.wait_parked(function.submit())
    assert scene.notes() == []


def waiting_for_lock(scene):
    """Only the second run waits, and it does so before its first call."""

    def function(ctx, waits):
        if waits:
            scene.wait_note("unlocked")
        return ctx.step("work", int, 1)

    async def function_async(ctx, waits):
        if waits:
            await asyncio.to_thread(scene.wait_note, "unlocked")
        return await ctx.step("work", int, 1)

    made = scene.workflow(function_async if scene.mode.startswith("async") else function)
    scene.work()
    assert made.submit(False).result(SECONDS) == 1
    return made.submit(True)


@pytest.mark.parametrize("scene", ["plain", "plain-processes"], indirect=True)
def test_a_function_that_makes_no_call_for_long_is_warned_of_shared_locks(impatient, scene):
    handle = waiting_for_lock(scene)
    eventually(lambda: "shared lock" in scene.log(handle), "the function is warned")
    scene.note("unlocked")
    assert handle.result(SECONDS) == 1


@only_async
def test_in_an_async_function_that_is_a_bug(impatient, scene):
    ended = scene.ended(waiting_for_lock(scene))
    scene.note("unlocked")
    assert ended.state == "failed"
    assert "neither made nor awaited a journal call" in ended.message


@only_async
@pytest.mark.parametrize("on_change", ["fail", "strict"])
def test_after_a_call_it_parks_the_run_whatever_on_change_says(impatient, scene, on_change):
    @scene.workflow(on_change=on_change)
    async def function(ctx):
        await ctx.step("work", int)
        await asyncio.Event().wait()

    scene.work()
    assert "neither made nor awaited a journal call" in scene.wait_parked(function.submit())


@only_async
def test_a_replay_awaits_the_job_that_precedes_a_recorded_call(scene):
    @scene.workflow
    async def function(ctx):
        async def ask():
            if ctx.attempt > 1:
                await in_own_thread()
            return await ctx.approval("ship")

        await ctx.first(ask(), ctx.signal("never"))

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    handle.approve("ship")
    assert scene.ended(handle).state == "completed"


@only_async
def test_a_timer_between_calls_runs_and_a_canceled_one_does_not_count(scene):
    @scene.workflow
    async def function(ctx):
        await asyncio.sleep(0.001)
        await asyncio.wait_for(asyncio.to_thread(int), HOUR)
        return await ctx.step("work", int, 1)

    scene.work(replay_always=True)
    assert function.submit().result(SECONDS) == 1


async def read_socket(port):
    with socket.create_connection(("127.0.0.1", port)) as connection:
        await asyncio.get_running_loop().sock_recv(connection, 1)


IO = {
    "create_connection": lambda port: asyncio.open_connection("127.0.0.1", port),
    "sock_recv": read_socket,
    "subprocess_exec": lambda _: asyncio.create_subprocess_exec("true"),
}


@only_async
@pytest.mark.parametrize("method", IO)
def test_io_outside_steps_parks_the_run_even_if_the_function_catches_that(scene, method):
    @scene.workflow(on_change="fail")
    async def function(ctx, port):
        await ctx.step("first", int)
        try:
            await IO[method](port)
        except BaseException:
            return "caught"

    scene.work()
    with socket.create_server(("127.0.0.1", 0)) as server:
        parking = scene.wait_parked(function.submit(server.getsockname()[1]))
    assert f"does I/O outside steps, through the event loop's {method}" in parking


@only_async
def test_a_direct_call_and_a_replay_find_the_same_bugs_as_a_worker(scene):
    @scene.workflow
    async def function(ctx):
        await asyncio.wait_for(ctx.step("pay", int), HOUR)

    with pytest.raises(TaskError, match=TIMER):
        asyncio.run(function())
    with pytest.raises(Exception, match=TIMER):
        replay(function, [])


def ask_driver(when):
    """A future that a thread of its own resolves after ``when`` has returned."""
    loop = asyncio.get_running_loop()
    row = loop.create_future()
    threading.Thread(
        target=lambda: (when(), loop.call_soon_threadsafe(lambda: row.done() or row.set_result(1)))
    ).start()
    return row


@only_async
def test_an_unknown_thread_may_wake_the_function_only_between_calls(scene):
    @scene.workflow
    async def function(ctx):
        await ask_driver(int)
        await ctx.step("first", scene.note, "first")
        row = ask_driver(lambda: scene.wait_note("paying"))
        row.add_done_callback(lambda _: scene.note("woken"))
        await ctx.first(row, ctx.step("pay", lambda: scene.note("paying") and scene.wait_note("woken")))

    scene.work()
    assert "a thread that is no job of run_in_executor" in scene.wait_parked(function.submit())
    assert scene.notes()[:3] == ["first", "paying", "woken"]


@only_async
def test_a_known_thread_may_end_before_the_function_waits_for_it(scene):
    async def run_sync_in_worker_thread():  # as anyio names its wait
        loop = asyncio.get_running_loop()
        row = loop.create_future()
        thread = threading.Thread(target=loop.call_soon_threadsafe, args=(row.set_result, 1))
        thread.start()
        thread.join()
        return await row

    @scene.workflow
    async def function(ctx):
        async def pay():
            return await ctx.step("pay", lambda: scene.wait_note("read") or 2)

        async def read():
            await asyncio.sleep(0)
            return await run_sync_in_worker_thread(), scene.note("read")

        paid, (row, _) = await asyncio.gather(pay(), read())
        return [paid, row]

    scene.work()
    assert function.submit().result(timeout=30) == [2, 1]


@only_plain
def test_a_journal_call_on_a_plain_functions_own_loop_parks_the_run(scene):
    @scene.workflow
    def function(ctx):
        async def main():
            await ctx.step("pay", scene.note, "paid")

        ctx.step("first", int)
        asyncio.run(main())

    scene.work()
    assert "an event loop that is not the workflow's own" in scene.wait_parked(function.submit())
    assert scene.notes() == []


@only_async
def test_steps_and_hooks_run_on_the_workers_loop_and_share_the_functions_variables(scene):
    label, loops = contextvars.ContextVar("label"), []

    async def note_loop():
        loops.append(asyncio.get_running_loop())

    async def around(ctx):
        await note_loop()
        label.set("hook")
        yield
        scene.note(label.get())

    @scene.workflow
    async def function(ctx):
        await ctx.step("note", note_loop)
        await note_loop()
        label.set(f"{label.get()}, function")

    scene.work(around=around)
    function.submit().result(SECONDS)
    assert ([loop is loops[0] for loop in loops], scene.notes()) == ([True, True, False], ["hook, function"])


@only_async
def test_jobs_end_in_the_order_of_their_starts_and_before_the_results_of_calls(scene):
    @scene.workflow
    async def function(ctx):
        ended = []

        async def note_end(name, work):
            await work
            ended.append(name)

        def slow():
            scene.wait_note("fast")
            eventually(lambda: ctx._hive_calls().replayer.machine.closed, "the step is recorded")

        works = {"step": ctx.step("step", int), "slow": asyncio.to_thread(slow)}
        works["fast"] = asyncio.to_thread(scene.note, "fast")
        await asyncio.gather(*(note_end(name, work) for name, work in works.items()))
        return ended

    scene.work()
    assert function.submit().result(SECONDS) == ["slow", "fast", "step"]


@only_async
def test_a_job_that_awaits_a_signal_holds_up_no_other_branch(scene):
    @scene.workflow
    async def function(ctx):
        async def invite():
            await ctx.step("write", int)
            await ctx.step("send", scene.note, "sent")

        return (await asyncio.gather(asyncio.to_thread(ctx.signal, "reply"), invite()))[0]

    scene.work()
    handle = function.submit()
    scene.wait_note("sent")
    handle.signal("reply", "yes")
    assert handle.result(SECONDS) == "yes"


@only_async
def test_a_function_that_awaits_only_its_listeners_event_needs_no_timer_to_be_suspended(scene, monkeypatch):
    monkeypatch.setattr(unwinding, "_UNWIND_SECONDS", HOUR)

    @scene.workflow
    async def function(ctx):
        is_paid = asyncio.Event()
        asyncio.create_task(ctx.signal("paid")).add_done_callback(lambda call: call.exception() or is_paid.set())
        await is_paid.wait()

    scene.work()
    scene.wait_suspended(handle := function.submit())
    handle.signal("paid")
    assert scene.ended(handle).state == "completed"


@only_async
@pytest.mark.parametrize(
    "limit",
    [
        lambda ctx: asyncio.wait_for(ctx.signal("paid"), HOUR),
        lambda ctx: asyncio.wait([asyncio.create_task(ctx.step("pay", int))], timeout=HOUR),
        lambda ctx: ctx.first(ctx.signal("paid"), asyncio.sleep(HOUR)),
    ],
)
def test_a_timeout_around_a_later_call_is_a_bug(scene, limit):
    @scene.workflow
    async def function(ctx):
        await ctx.step("first", int)
        await limit(ctx)

    scene.work()
    assert TIMER in scene.wait_parked(function.submit())


@only_async
def test_anyios_locks_and_a_task_with_other_variables_are_not_outside_work(scene, no_time_for_outside_work):
    @scene.workflow
    async def function(ctx):
        async def take(lock):
            async with lock:
                await ctx.signal("go")

        async def serve():
            await asyncio.Future()

        server = asyncio.create_task(serve(), context=contextvars.Context())
        try:
            await asyncio.gather(*map(take, [anyio.Lock(), anyio.Semaphore(1), anyio.CapacityLimiter(1)] * 2))
        finally:
            server.cancel()

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    assert scene.log(handle) == ""


@only_async
def test_an_unknown_wait_holds_up_neither_a_replay_nor_a_cancel(scene):
    @scene.workflow
    async def function(ctx):
        await ctx.first(asyncio.Future(), ctx.step("first", int))
        scene.note("waiting")
        await ctx.first(asyncio.Future(), ctx.signal("never"))

    scene.work(replay_always=True)
    handle = function.submit()
    scene.wait_note("waiting")
    handle.cancel()
    assert scene.ended(handle).state == "canceled"


@only_async
@pytest.mark.parametrize("replayed_timeout", [0, HOUR])
def test_a_due_timeout_goes_before_a_result_and_one_that_loses_in_a_replay_parks_the_run(scene, replayed_timeout):
    @scene.workflow
    async def function(ctx):
        payment = asyncio.create_task(ctx.step("pay", scene.wait_note, "late"))
        done, _ = await asyncio.wait([payment], timeout=0 if ctx.attempt == 1 else replayed_timeout)
        if not done:
            scene.note("late")
        await payment
        await ctx.signal("go")

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    handle.signal("go")
    is_lost = replayed_timeout > 0
    assert (TIMER in scene.finding(handle, is_bug=is_lost)) == is_lost
    assert scene.notes() == ["late"] * (1 if is_lost else 2)


@only_async
def test_a_replayed_result_does_not_overtake_the_thread_job_that_it_followed(scene):
    async def function(ctx):
        async def pay(who, ready):
            await ready
            return await ctx.step("pay", lambda: scene.note(who))

        async def look_up():
            await ctx.step("first", int)
            for _ in range(20):  # takes more rounds of the loop than the next result
                await asyncio.to_thread(int)

        return await asyncio.gather(pay("Ann", look_up()), pay("Bob", ctx.signal("go")))

    handle = scene.workflow(function).submit()
    scene.work()
    scene.wait_suspended(handle)
    handle.signal("go")
    assert handle.result(SECONDS) == scene.notes() == ["Ann", "Bob"]


@only_async
@pytest.mark.parametrize(
    ("in_thread", "name", "is_bug"),
    [
        (anyio.to_thread.run_sync, "pay", True),
        (anyio.to_thread.run_sync, "other", False),
        (asyncio.to_thread, "pay", False),
    ],
)
def test_equal_calls_park_the_run_if_an_unordered_thread_decides_their_order(scene, in_thread, name, is_bug):
    @scene.workflow
    async def function(ctx):
        async def early():
            await ctx.step("pay", lambda: scene.note("early") and scene.wait_note("late"))

        async def late():
            await in_thread(scene.wait_note, "early")
            try:
                call = ctx.step(name, lambda: None)
            finally:
                scene.note("late")
            await call

        await asyncio.gather(early(), late())

    scene.work()
    assert ("may swap the results" in scene.finding(function.submit(), is_bug=is_bug)) == is_bug


@only_async
def test_a_timer_that_loses_against_a_recorded_result_parks_the_run(scene):
    @scene.workflow
    async def function(ctx):
        payment = asyncio.create_task(ctx.step("pay", int))
        await asyncio.wait([payment], timeout=None if ctx.attempt == 1 else HOUR)

    scene.work(replay_always=True)
    assert TIMER in scene.wait_parked(function.submit())
