"""Timers, thread jobs, I/O and locks outside the steps of durable functions."""

import asyncio
import contextlib
import contextvars
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import aiohttp
import anyio
import httpx
import pytest
from durable_scene import in_all_modes, only_async, only_plain, scene  # noqa: F401
from waiting_for import SECONDS, eventually

from hive_orchestration import Worker
from hive_orchestration.base.interpreter import handles_of, waiter_of
from hive_orchestration.durable.checks import outside, stalls
from hive_orchestration.durable.checks.outside_waits import OutsideWait, OutsideWaits
from hive_orchestration.durable.event_loop import activity, turns

# ruff: noqa: F811 - the fixture is imported

HOUR = 3600
PAUSE = 0.05


@pytest.fixture
def impatient(monkeypatch):
    monkeypatch.setattr(stalls, "WAIT_SECONDS", 0.1)
    monkeypatch.setattr(stalls, "STRICT_WAIT_SECONDS", 0.3)


@pytest.fixture
def no_time_for_outside_work(monkeypatch):
    """Any outside work gives a message at once. The watcher of stalls keeps its limits, which load could exceed."""
    monkeypatch.setattr(outside, "stalls", SimpleNamespace(WAIT_SECONDS=0, STRICT_WAIT_SECONDS=0))
    monkeypatch.setattr(outside, "UNKNOWN_WAIT_SECONDS", 0)


def pause():
    threading.Event().wait(PAUSE)


async def in_own_executor():
    with ThreadPoolExecutor(1) as executor:
        await asyncio.get_running_loop().run_in_executor(executor, pause)


def answering_socket():
    ours, theirs = socket.socketpair()
    ours.setblocking(False)
    threading.Timer(PAUSE, theirs.close).start()
    return ours


async def read_stream():
    reader, writer = await asyncio.open_connection(sock=answering_socket())
    await reader.read()
    writer.close()


async def read_socket():
    with answering_socket() as ours:
        await asyncio.get_running_loop().sock_recv(ours, 1)


def hang_up(server):
    server.accept()[0].close()


async def read_anyio_socket():
    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Timer(PAUSE, hang_up, [server]).start()
        async with await anyio.abc.SocketStream.from_socket(socket.create_connection(server.getsockname())) as stream:
            with pytest.raises(anyio.EndOfStream):
                await stream.receive()


async def ask_driver():
    loop = asyncio.get_running_loop()
    row = loop.create_future()
    threading.Timer(PAUSE, loop.call_soon_threadsafe, [row.set_result, 1]).start()
    await row


OUTSIDE = {
    "unknown driver": ask_driver,
    "sleep": lambda: asyncio.sleep(PAUSE),
    "to_thread": lambda: asyncio.to_thread(pause),
    "task made by its class": lambda: asyncio.Task(asyncio.to_thread(pause)),
    "executor": in_own_executor,
    "stream": read_stream,
    "socket": read_socket,
    "anyio sleep": lambda: anyio.sleep(PAUSE),
    "anyio thread": lambda: anyio.to_thread.run_sync(pause),
    "anyio socket": read_anyio_socket,
}


@only_async
@pytest.mark.parametrize("work", OUTSIDE)
@pytest.mark.sampled
def test_a_suspension_and_a_replay_wait_for_outside_work(scene, monkeypatch, work):
    with contextlib.closing(asyncio.new_event_loop()) as loop:
        hides_sockets = not isinstance(loop, asyncio.BaseEventLoop)  # uvloop connects without frames
    may_be_unknown = work == "unknown driver" or (hides_sockets and work in ("socket", "stream", "anyio socket"))
    monkeypatch.setattr(outside, "UNKNOWN_WAIT_SECONDS", SECONDS if may_be_unknown else 0)

    @scene.workflow(on_change="fail")
    async def function(ctx):
        async def ask():
            await OUTSIDE[work]()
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
def test_outside_work_that_does_not_end_is_told(scene, impatient, on_change):
    release = threading.Event()

    @scene.workflow(on_change=on_change)
    async def function(ctx):
        await ctx.step("first", int)
        await asyncio.gather(asyncio.to_thread(release.wait, SECONDS), ctx.signal("go"))

    scene.work()
    handle = function.submit()
    try:
        if on_change == "strict":
            assert "has a thread job outside steps" in scene.wait_parked(handle)
        else:
            scene.wait_suspended(handle)
            assert "has a thread job outside steps" in scene.log(handle)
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
def test_a_timer_beside_a_call_parks_a_workflow_before_the_call_starts(scene, race):
    @scene.workflow
    async def function(ctx):
        await ctx.step("first", asyncio.sleep, 0)
        await asyncio.sleep(0.001)  # no call is awaited meanwhile
        await race(ctx, ctx.step("pay", scene.note, "paid"), HOUR)

    scene.work()
    assert "a timer, such as asyncio.sleep, is pending" in scene.wait_parked(function.submit())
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
def test_a_replay_awaits_the_future_that_precedes_a_recorded_call(scene, monkeypatch):
    monkeypatch.setattr(outside, "UNKNOWN_WAIT_SECONDS", HOUR)

    @scene.workflow
    async def function(ctx):
        async def ask():
            if ctx.attempt > 1:
                await ask_driver()
            return await ctx.approval("ship")

        await ctx.first(ask(), ctx.signal("never"))

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    handle.approve("ship")
    assert scene.ended(handle).state == "completed"


@only_async
def test_an_unknown_wait_that_does_not_end_gives_one_warning_and_does_not_park(scene, monkeypatch):
    monkeypatch.setattr(outside, "UNKNOWN_WAIT_SECONDS", PAUSE)

    @scene.workflow
    async def function(ctx):
        await ctx.first(asyncio.Future(), ctx.signal("go"))

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    handle.signal("go")
    assert scene.ended(handle).state == "completed"
    assert scene.log(handle).count("has a wait for a future outside steps") == 1


@only_async
@pytest.mark.parametrize(
    ("limit", "problem"),
    [
        (lambda ctx: asyncio.wait_for(ctx.signal("paid"), HOUR), "an asyncio timeout"),
        (lambda ctx: asyncio.wait([asyncio.ensure_future(ctx.step("pay", int))], timeout=HOUR), "an asyncio timeout"),
        (lambda ctx: ctx.first(ctx.signal("paid"), asyncio.sleep(HOUR)), "a timer, such as asyncio.sleep"),
    ],
)
def test_timers_are_seen_on_a_loop_that_hides_them_as_uvloop_does(scene, monkeypatch, limit, problem):
    for module in (activity, turns):
        monkeypatch.setattr(module, "handles_of", lambda *_, **__: None)

    @scene.workflow
    async def function(ctx):
        await ctx.step("first", int)
        await limit(ctx)

    scene.work()
    assert problem in scene.wait_parked(function.submit())


@only_plain
def test_a_timer_from_before_the_first_call_on_the_functions_own_loop_is_waited_for(scene, monkeypatch):
    objections, hold = [], outside.OutsideWork.hold

    def noting_hold(*args, **options):
        objections.append(hold(*args, **options))
        return objections[-1]

    class Loop(asyncio.SelectorEventLoop):
        def time(self):
            """Stands still until the function is about to be suspended, so that the timer cannot fire earlier."""
            return super().time() if objections else 0

    @scene.workflow(on_change="fail")
    def function(ctx):
        async def main():
            loop, is_due = asyncio.get_running_loop(), asyncio.Event()
            loop.call_later(PAUSE, is_due.set)

            async def ask():
                await is_due.wait()
                await ctx.step("ask", scene.note, "asked")

            await asyncio.gather(ask(), ctx.signal("reply"))

        with contextlib.closing(Loop()) as own_loop:
            own_loop.run_until_complete(main())

    monkeypatch.setattr(outside.OutsideWork, "hold", noting_hold)
    scene.work()
    scene.wait_suspended(function.submit())
    assert scene.notes() == ["asked"]
    assert objections[0].seconds > 0
    eventually(lambda: not any(isinstance(loop, Loop) for loop, _ in list(activity._activities)), "the watch has ended")


def test_a_watch_leaves_no_timer_of_its_own_on_the_loop():
    async def main():
        timeout = loop.call_later(HOUR, int)
        watched = activity.watch(None, has_begun=True)
        assert [timer.handle for timer in watched.pending_timers()] == [timeout]
        timeout.cancel()
        watched.release()

    with contextlib.closing(asyncio.SelectorEventLoop()) as loop:
        loop.run_until_complete(main())
        assert [handle for handle, *_ in handles_of(loop, are_timers=True) if not handle.cancelled()] == []


@only_async
def test_a_timeout_around_a_later_call_is_a_bug(scene):
    @scene.workflow
    async def function(ctx):
        await ctx.step("first", int)
        await asyncio.wait_for(ctx.signal("reply"), HOUR)

    scene.work()
    assert "uses an asyncio timeout" in scene.wait_parked(function.submit())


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


POOLS = {
    "httpx": lambda: httpx.AsyncClient(limits=httpx.Limits(max_connections=1), timeout=None, trust_env=False),
    "aiohttp": lambda: aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=1)),
}


@pytest.mark.parametrize("pool", POOLS)
def test_a_wait_for_a_pooled_connection_is_outside_work(pool):
    async def main():
        accepted = asyncio.Queue()
        server = await asyncio.start_server(lambda *streams: accepted.put_nowait(streams), "127.0.0.1", 0)
        async with POOLS[pool]() as client:

            async def get():
                await client.get(f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}")

            holder = asyncio.create_task(get())
            reader, writer = await accepted.get()
            await reader.readline()
            queued = asyncio.create_task(get())
            while waiter_of(queued) is None:
                await asyncio.sleep(0)
            kinds = OutsideWaits([queued], [], []).kinds()
            queued.cancel()
            holder.cancel()
            await asyncio.wait([queued, holder])
        writer.close()
        server.close()
        return kinds

    assert asyncio.run(asyncio.wait_for(main(), SECONDS)) == {OutsideWait.CONNECTION}


def test_a_patch_of_the_loops_class_outlasts_the_watch():
    class Loop(asyncio.SelectorEventLoop):
        pass

    async def patch():
        watched = activity.watch(object())
        assert type(loop) is not Loop
        type(loop).is_patched = type(loop).is_undone = True
        del type(loop).is_undone
        watched.release()

    with contextlib.closing(Loop()) as loop:
        loop.run_until_complete(patch())
    assert (loop.is_patched, hasattr(loop, "is_undone")) == (True, False)


@only_async
def test_an_unknown_wait_holds_up_neither_a_replay_nor_a_cancel(scene, monkeypatch):
    monkeypatch.setattr(outside, "UNKNOWN_WAIT_SECONDS", HOUR)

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
        payment = asyncio.ensure_future(ctx.step("pay", scene.wait_note, "late"))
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
    assert ("uses an asyncio timeout" in scene.finding(handle, is_bug=is_lost)) == is_lost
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
@pytest.mark.parametrize("name", ["pay", "other"])
def test_equal_calls_whose_order_a_thread_job_decides_park_the_run(scene, name):
    @scene.workflow
    async def function(ctx):
        async def early():
            await ctx.step("pay", lambda: scene.note("early") and scene.wait_note("late"))

        async def late():
            await asyncio.to_thread(scene.wait_note, "early")
            try:
                call = ctx.step(name, lambda: None)
            finally:
                scene.note("late")
            await call

        await asyncio.gather(early(), late())

    scene.work()
    assert ("may swap the results" in scene.finding(function.submit(), is_bug=name == "pay")) == (name == "pay")


@only_async
def test_a_timer_that_loses_against_a_recorded_result_parks_the_run(scene):
    @scene.workflow
    async def function(ctx):
        payment = asyncio.ensure_future(ctx.step("pay", int))
        await asyncio.wait([payment], timeout=None if ctx.attempt == 1 else HOUR)

    scene.work(replay_always=True)
    assert "uses an asyncio timeout" in scene.wait_parked(function.submit())
