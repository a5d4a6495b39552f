"""``ctx.emit``: a reader who applies the discards sees each completed step's values exactly once."""

import asyncio
import contextlib
import contextvars
import dataclasses
import datetime
import multiprocessing
import sys
import textwrap
import threading

import anyio
import pytest
from durable_scene import expire_step_timeout, in_all_modes, only_async, only_plain, outcomes, result, scene  # noqa: F401
from programs import running
from unprefixed import workflow
from waiting_for import SECONDS

from hive_orchestration import (
    Context,
    FailedPreconditionError,
    InvalidArgumentError,
    StepFailed,
    StreamView,
    TaskCanceledError,
    TaskStoppedError,
    current_context,
)
from hive_orchestration.durable.drivers import steps
from hive_orchestration.testing import eager

# ruff: noqa: F811 - the fixture is imported

DISCARD = "<discard>"


def streamed(handle):
    return [item.value if item.kind == "value" else DISCARD for item in handle.stream(timeout=SECONDS)]


@in_all_modes
def test_a_failed_try_is_retracted_and_a_replay_emits_nothing(scene):
    def function(ctx):
        def answer():
            token = {"try": scene.count("try")}
            ctx.emit(token)
            token["try"] = "changed later"
            if scene.notes() == ["try"]:
                raise OSError
            for index in range(1200):
                ctx.emit(index)

        yield ctx.step("answer", answer)
        yield ctx.step("end", ctx.emit, "end")

    handle = scene.workflow(function).submit()
    scene.work(replay_always=True)
    assert streamed(handle) == [{"try": 1}, DISCARD, {"try": 2}, *range(1200), "end"]


@only_async
def test_concurrent_async_steps_stream_while_they_run(scene):
    @scene.workflow
    async def function(ctx):
        async def answer(name):
            ctx.emit(f"{name} begins")
            await asyncio.to_thread(scene.wait_note, "seen")
            ctx.emit(f"{name} ends")

        await asyncio.gather(ctx.step("answer", answer, "a"), ctx.step("answer", answer, "b"))

    scene.work()
    items = iter(function.submit().stream(timeout=SECONDS))
    begun = {item.try_id: item.value for item in (next(items), next(items))}
    scene.note("seen")
    assert sorted((begun[item.try_id], item.value) for item in items) == [
        ("a begins", "a ends"),
        ("b begins", "b ends"),
    ]


@pytest.mark.parametrize("reader_is", ["left alone", "watched by two", "once watched by two", "a callback"])
def test_a_shared_reader_cannot_emit_into_the_run_that_has_started_it(reader_is):
    refusals = []

    @workflow
    async def chat(ctx, user):
        await ctx.step("answer", answer, user)

    async def answer(user):
        loop, received = asyncio.get_running_loop(), asyncio.Event()

        def on_token():
            try:
                current_context().emit("of another user")
            except FailedPreconditionError as refusal:
                refusals.append(refusal.message)
            received.set()

        async def read():
            await asyncio.gather(asyncio.wait_for(receive(), SECONDS))

        async def receive():
            await asyncio.sleep(0)  # lets the other watcher start
            on_token()
            if reader_is == "once watched by two":
                other.cancel()
                await asyncio.wait([other])
                on_token()

        if reader_is == "a callback":
            loop.call_soon(on_token)
        else:
            reader = asyncio.ensure_future(read())
            reader.add_done_callback(set().discard)
            if "watched" in reader_is:
                other = asyncio.ensure_future(asyncio.wait([reader]))
                await asyncio.wait([reader, asyncio.shield(reader)])
        await received.wait()
        current_context().emit(user)

    with eager():
        assert streamed(chat.submit("Ada")) == ["Ada"]
    assert ["the step answer does not await" in refusal for refusal in refusals] == [True] * (1 + ("once" in reader_is))


def test_the_tasks_and_threads_of_a_step_can_emit(scene):
    async def say(word):
        current_context().emit(word)

    async def nested():
        await asyncio.gather(asyncio.wait_for(say("wait_for"), SECONDS))

    async def answer():
        await asyncio.gather(say("gather"))
        await asyncio.ensure_future(nested())
        await asyncio.wait([asyncio.ensure_future(say("wait"))])
        await asyncio.shield(say("shield"))
        await asyncio.to_thread(lambda: current_context().emit("thread"))
        await asyncio.to_thread(asyncio.run, say("run"))
        async with anyio.create_task_group() as group:
            group.start_soon(say, "anyio")
        async with asyncio.TaskGroup() as group:
            group.create_task(say("group"))
        own, has_said = current_context(), asyncio.Event()

        async def in_background():
            own.emit("own")
            has_said.set()

        background = asyncio.ensure_future(in_background())
        await has_said.wait()
        await background

    @scene.workflow
    def function(ctx):
        yield current_context().step("async", answer, max_attempts=1)
        yield ctx.step("plain", lambda: asyncio.run(answer()), max_attempts=1)

    scene.work()
    words = ["gather", "wait_for", "wait", "shield", "thread", "run", "anyio", "group", "own"]
    assert streamed(function.submit()) == words * 2


@only_plain
def test_a_forked_process_cannot_emit_or_publish_and_does_not_hang(scene):
    @scene.workflow
    def function(ctx):
        def child():
            for call in (lambda: ctx.emit("lost"), lambda: ctx.publish("lost", 1)):
                with pytest.raises(FailedPreconditionError, match="in a forked process"):
                    call()
            ctx.log("to stderr")
            ctx.progress(0.5)
            ctx.raise_if_canceled()
            assert (ctx.is_canceled, ctx.canceled.is_set()) == (False, False)

        def fork():
            process = multiprocessing.get_context("fork").Process(target=child)
            is_locked, has_forked = threading.Event(), threading.Event()

            def hold_lock():
                with ctx._hive_calls().replayer.lock:
                    is_locked.set()
                    has_forked.wait(SECONDS)

            threading.Thread(target=hold_lock).start()
            is_locked.wait(SECONDS)
            process.start()
            has_forked.set()
            process.join(SECONDS / 2)
            process.kill()
            ctx.emit(process.exitcode)

        yield ctx.step("fork", fork, max_attempts=1)

    scene.work()
    assert streamed(function.submit()) == [0]


def test_a_try_that_has_timed_out_emits_nothing_and_cannot_complete(scene):
    @scene.workflow
    def function(ctx):
        def answer():
            ctx.emit("early")
            expire_step_timeout()
            ctx.canceled.wait(SECONDS)
            with pytest.raises(TaskStoppedError):
                ctx.emit("late")
            return "cut short"

        try:
            yield ctx.step("answer", answer, step_timeout="1h", max_attempts=1)
        except StepFailed as failure:
            return failure.error_type

    scene.work()
    handle = function.submit()
    assert handle.result(SECONDS) == "StepTimeout"
    assert streamed(handle) == ["early", DISCARD]


def test_an_abandoned_try_emits_nothing(scene, monkeypatch):
    monkeypatch.setattr(steps, "_ABANDON_SECONDS", 0.01)

    @scene.workflow
    def function(ctx):
        def stubborn():
            ctx.emit("early")
            scene.note("running")
            scene.wait_note("abandoned")
            with pytest.raises(TaskStoppedError):
                ctx.emit("late")
            scene.note("refused")

        answer = ctx.start(ctx.step, "answer", stubborn)
        yield ctx.step("wait", scene.wait_note, "running")
        answer.cancel()
        with contextlib.suppress(TaskCanceledError, asyncio.CancelledError):
            yield result(answer)
        yield ctx.step("go_on", lambda: scene.note("abandoned") and scene.wait_note("refused"))

    scene.work()
    handle = function.submit()
    handle.result(SECONDS)
    assert streamed(handle) == ["early", DISCARD]


def test_a_cancel_retracts_a_step_but_not_its_shielded_cleanup(scene):
    @scene.workflow
    def function(ctx):
        def answer():
            ctx.emit("half")
            ctx.canceled.wait(SECONDS)
            ctx.raise_if_canceled()

        try:
            yield ctx.step("answer", answer)
        finally:
            with ctx.shield():
                yield ctx.step("bye", ctx.emit, "bye")

    scene.work()
    handle = function.submit()
    next(iter(handle.stream(timeout=SECONDS)))
    handle.cancel()
    assert streamed(handle) == ["half", DISCARD, "bye"]


PROGRAM = """
    import threading
    from hive_orchestration import Hive

    app = Hive("shop", grace=1)

    @app.workflow(prefix=False)
    def chat(ctx):
        def answer():
            for index in range(100):
                ctx.emit(index)
                if index == 49 and ctx.attempt == 1:
                    threading.Event().wait()

        ctx.step("greet", ctx.emit, "hello")
        ctx.step("answer", answer)

    app.run()
"""


@pytest.mark.long
def test_the_values_of_a_killed_worker_are_retracted(hive_server):
    command = (sys.executable, "-c", textwrap.dedent(PROGRAM))

    @workflow
    def chat(ctx):
        """Runs in the workers."""

    view, kinds = StreamView(), []
    with contextlib.ExitStack() as workers:
        first = workers.enter_context(running(hive_server, *command))
        for item in chat.submit().stream(timeout=SECONDS):
            view.add(item)
            kinds.append(item.kind)
            if len(kinds) == 51:
                first.kill()
                workers.enter_context(running(hive_server, *command))
    assert view.values == ["hello", *range(100)]
    assert kinds == [*["value"] * 51, "discard", *["value"] * 100]


@only_plain
def test_the_limit_of_a_generation_counts_earlier_attempts(scene, monkeypatch):
    monkeypatch.setattr("hive_orchestration.durable.drivers.streaming._GENERATION_BYTES_MAX", 3 * (64 + 1))

    @scene.workflow
    def function(ctx, is_first=True):
        for index in range(4 if is_first else 1):
            try:
                yield ctx.step("emit", ctx.emit, index)
            except StepFailed as failure:
                assert "64 MiB" in str(failure)  # noqa: PT017 - only one of the steps fails
                ctx.restart(is_first=False)

    scene.work(replay_always=True)
    handle = function.submit()
    assert streamed(handle) == [0, 1, 2, 0]


@only_plain
def test_a_step_fails_if_the_node_refuses_its_values(scene, monkeypatch):
    monkeypatch.setattr("hive_orchestration.durable.drivers.streaming._VALUE_BYTES_MAX", 100_000)

    @scene.workflow
    def function(ctx):
        with pytest.raises(StepFailed, match="the node refused the step's emitted values"):
            yield ctx.step("emit", ctx.emit, "x" * 70_000)

    scene.work()
    handle = function.submit()
    handle.result(SECONDS)
    assert outcomes(handle) == [("emit", "failed")]


def test_emit_refuses_bad_places_and_values_at_once():
    ctx, left_behind = Context(), []

    def body():
        left_behind.append(contextvars.copy_context())
        ctx.emit("x" * (64 * 1024 - 2))
        with pytest.raises(InvalidArgumentError, match="at most 64 KiB"):
            ctx.emit("x" * (64 * 1024 - 1))
        for value in (object(), float("nan"), "\ud800"):
            with pytest.raises(InvalidArgumentError, match=r"JSON.*field: value"):
                ctx.emit(value)

    with pytest.raises(FailedPreconditionError, match="outside a step"):
        ctx.emit(1)
    ctx.step("body", body, max_attempts=1)
    with pytest.raises(FailedPreconditionError, match="after the step body had ended"):
        left_behind[0].run(ctx.emit, 1)


@dataclasses.dataclass
class Token:
    at: datetime.date


def test_an_eager_task_has_a_stream_and_published_state():
    tries = threading.Semaphore(1)

    @workflow
    def function(ctx):
        def answer():
            ctx.emit(Token(datetime.date(2030, 1, 31)))
            if tries.acquire(blocking=False):
                raise OSError

        ctx.publish("stage", "asking")
        ctx.step("answer", answer)
        ctx.publish("stage", None)
        ctx.publish("answers", 1)

    with eager():
        handle = function.submit()
        assert streamed(handle) == [{"at": "2030-01-31"}, DISCARD, {"at": "2030-01-31"}]
        assert handle.published() == {"answers": 1}
