"""Handlers that ignore their timeouts or cancels, in a worker that is embedded in the test's process."""

import asyncio
import ctypes
import dataclasses
import os
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from queue import SimpleQueue

import pytest
from durable_scene import expire_step_timeout
from fake_node import FakeNode
from scripted_node import Script, assignment
from unprefixed import new_app, task
from waiting_for import SECONDS, eventually, is_alive

from hive_orchestration import (
    Context,
    FailedPreconditionError,
    StepFailed,
    TaskError,
    Worker,
    current_context,
    get_client,
    wait_all,
)
from hive_orchestration.durable.drivers import steps
from hive_orchestration.messages.exchange import get
from hive_orchestration.worker import engine, watchdog

pytestmark = pytest.mark.filterwarnings("ignore:This process .* is multi-threaded")


class Shop:
    """An app whose functions hang until the test ends, or sets ``released``."""

    def __init__(self, released: threading.Event, **options: object) -> None:
        self.app = app = new_app("shop", kill_grace=0.05, worker_name="shop", **options)
        self.started: SimpleQueue[None] = SimpleQueue()

        def hang() -> None:
            self.started.put(None)
            released.wait()

        async def hang_async() -> None:
            self.started.put(None)
            while not released.is_set():
                with suppress(asyncio.CancelledError):
                    await asyncio.sleep(0.02)

        async def hang_in_job() -> None:
            await asyncio.to_thread(hang)

        def mail() -> str:
            return "sent"

        self.block = hang
        self.hang, self.hang_async, self.hang_in_job, self.mail = map(app.task, (hang, hang_async, hang_in_job, mail))

    def cancel_running(self, function, grace: float = 0.001) -> str:
        task_id = function.submit().task_id
        self.started.get(timeout=SECONDS)
        get_client().cancel_task(task_id, grace=grace)
        return task_id


@pytest.fixture
def released(hive_server, monkeypatch) -> Iterator[threading.Event]:
    monkeypatch.setattr(steps, "_ABANDON_SECONDS", 0.05)
    monkeypatch.setattr(steps, "_LATE_SECONDS", 0.05)
    event = threading.Event()
    yield event
    event.set()


def worker_view() -> dict:
    return get_client().blocking.send(get("/workers/shop")).json()["worker"]


def hung_at_node() -> list[tuple[str, str, bool]]:
    listed = worker_view().get("hung_handlers", ())
    return [(one["task_id"], one.get("step", ""), one.get("keeps_slot", False)) for one in listed]


@pytest.mark.parametrize("kind", ["hang", "hang_async"])
def test_a_hung_handler_gives_its_slot_back_only_once(released, caplog, kind) -> None:
    shop = Shop(released)
    with shop.app:
        task_id = shop.cancel_running(getattr(shop, kind))
        assert shop.mail.submit().result(SECONDS) == "sent"
        assert hung_at_node() == [(task_id, "", False)]
        eventually(lambda: f"a handler is hung task={task_id}" in caplog.text, "it is logged")
        assert f", in {kind}\n" in caplog.text.partition("a handler is hung")[2]
        released.set()
        eventually(lambda: not hung_at_node() and not shop.app._engine._held, "the handler has ended")
        assert shop.mail.submit().result(SECONDS) == "sent"
        eventually(lambda: not shop.app._engine._slots._slotless and shop.app._engine._slots._free, "all is idle")
        assert shop.app._engine._slots._free == 1
    assert caplog.text.count("a handler is hung") == 1


def test_a_handler_is_not_hung_within_the_grace_of_its_cancel(released, caplog) -> None:
    shop = Shop(released, slots=2)
    with shop.app:
        shop.cancel_running(shop.hang, grace=3600)
        eventually(lambda: "does not stop" in caplog.text, "its kill grace is over")
        hung = shop.cancel_running(shop.hang)
        assert shop.mail.submit().result(SECONDS) == "sent"
        assert hung_at_node() == [(hung, "", False)]
        released.set()


def test_at_the_bound_an_embedded_worker_finishes_other_tasks_and_says_why_it_stops(released, caplog) -> None:
    shop, may_end = Shop(released, slots=2, drain_timeout=3600), threading.Event()

    @shop.app.task
    def innocent(ctx: Context) -> int:
        shop.started.put(None)
        may_end.wait(SECONDS)
        return ctx.attempt

    shop.app.start()
    handle = innocent.submit()
    shop.started.get(timeout=SECONDS)
    for _ in range(4):
        shop.cancel_running(shop.hang)
    eventually(lambda: "hung=4: they have reached their limit" in caplog.text, "the worker pauses")
    eventually(lambda: worker_view().get("is_blocked"), "the node knows")
    assert "the worker drains" not in caplog.text
    may_end.set()
    with pytest.raises(FailedPreconditionError, match="cannot get rid of its hung handlers"):
        shop.app.wait(SECONDS)
    assert handle.result(SECONDS) == 1


def test_a_task_that_outlasts_the_drain_timeout_lifts_the_pause(released) -> None:
    shop = Shop(released, slots=2, drain_timeout=3600)
    shop.app.start()
    shop.hang.submit()
    shop.started.get(timeout=SECONDS)
    (long_run,) = shop.app._engine._held.values()
    for _ in range(4):
        shop.cancel_running(shop.hang)
    eventually(lambda: worker_view().get("is_blocked"), "the worker pauses")
    mail = shop.mail.submit()
    assert mail.status() == "queued"
    shop.app._engine._watchdog._options = dataclasses.replace(shop.app._engine._options, drain_timeout=0.0)
    assert (mail.result(SECONDS), long_run.has_ended) == ("sent", False)
    shop.app.stop()
    released.set()
    assert shop.app.wait(SECONDS)


def test_a_long_task_puts_off_the_drain_until_no_slot_is_usable(released, caplog) -> None:
    shop = Shop(released, slots=2, drain_timeout=0.001)
    shop.app.start()
    shop.hang.submit()
    shop.started.get(timeout=SECONDS)
    for _ in range(4):
        shop.cancel_running(shop.hang)
    assert shop.mail.submit().result(SECONDS) == "sent"
    last = shop.cancel_running(shop.hang)
    eventually(lambda: caplog.text.count("a handler is hung") == 5, "the fifth is hung")
    eventually(lambda: (last, "", True) in hung_at_node(), "it keeps its slot")
    assert "the worker drains" not in caplog.text
    released.set()
    shop.app.drain()
    with suppress(FailedPreconditionError):  # the long task may have ended before the hung ones
        assert shop.app.wait(SECONDS)


@pytest.mark.parametrize("is_asked_to_end", [False, True])
def test_a_worker_that_has_given_up_keeps_its_results_until_a_node_takes_them(
    released, monkeypatch, is_asked_to_end
) -> None:
    monkeypatch.setattr(engine, "_STOP_SECONDS", 0.0)
    monkeypatch.setattr(watchdog.Watchdog, "_reason_to_end", lambda *_: "a reason" if refused else "")
    script, refused = Script(), []

    def answer(action, place, body):
        if place == "reports" and "completed" in str(body) and not released.is_set():
            refused.append(body)
            return 503, {"code": "unavailable", "message": "no leader"}
        return script(action, place, body)

    with FakeNode(answer) as node:
        app = new_app("shop", url=node.url, drain_timeout=0.001)
        app.task("job", prefix=False)(lambda number: number)
        app.start()
        script.claims.put([assignment(1)])
        eventually(lambda: app._engine.is_ending and time.monotonic() > app._engine._stops_at, "its time is over")
        count = len(refused)
        eventually(lambda: len(refused) > count + 2, "it keeps trying")
        if is_asked_to_end:
            app.drain()
            assert app.wait(SECONDS)
        else:
            released.set()
            with pytest.raises(FailedPreconditionError):
                app.wait(SECONDS)
        assert len(app._engine._held) == is_asked_to_end


def test_a_hung_thread_that_spins_ends_the_worker(released, caplog, monkeypatch) -> None:
    monkeypatch.setattr(watchdog, "_SPIN_SECONDS", 0.1)
    monkeypatch.setattr(watchdog, "_SPIN_TICKS", 1)
    shop = Shop(released)

    @shop.app.task
    def spin() -> None:
        shop.started.put(None)
        while not released.is_set():
            pass

    shop.app.start()
    shop.cancel_running(spin)
    with pytest.raises(FailedPreconditionError):
        shop.app.wait(SECONDS)
    eventually(lambda: "hung=1: one keeps using the CPU" in caplog.text, "it says why")


def test_a_drain_waits_for_no_hung_handler(released) -> None:
    shop = Shop(released, drain_timeout=3600)
    shop.app.start()
    shop.cancel_running(shop.hang)
    shop.app.drain()
    assert shop.app.wait(SECONDS)


def test_hung_thread_jobs_leave_room_in_the_executor(released, monkeypatch) -> None:
    monkeypatch.setattr(watchdog, "GRACE_SECONDS", 0.0)
    monkeypatch.setattr(os, "cpu_count", lambda: 1)  # the executor has five threads
    monkeypatch.setattr(os, "process_cpu_count", lambda: 1, raising=False)
    shop = Shop(released, slots=8)

    @shop.app.task
    async def uses_a_thread() -> str:
        return await asyncio.to_thread(str, "done")

    with shop.app:
        hung = {shop.cancel_running(shop.hang_in_job, grace=3600) for _ in range(6)}
        assert uses_a_thread.submit().result(SECONDS) == "done"
        eventually(lambda: {one[0] for one in hung_at_node()} == hung, "the node knows of all")


@pytest.mark.parametrize("is_async", [False, True])
def test_a_step_that_was_given_up_is_a_hung_handler(released, is_async) -> None:
    shop = Shop(released)

    def order(ctx: Context) -> str:
        with suppress(StepFailed):
            ctx.step("fetch", shop.block, step_timeout=1, max_attempts=1)
        return "given up"

    async def order_async(ctx: Context) -> str:
        with suppress(StepFailed):
            await ctx.step("fetch", shop.block, step_timeout=1, max_attempts=1)
        return "given up"

    workflow = shop.app.workflow(order_async if is_async else order)
    with shop.app:
        handle = workflow.submit()
        assert handle.result(SECONDS) == "given up"
        assert eventually(hung_at_node, "the node knows") == [(handle.task_id, "fetch", False)]
        assert shop.mail.submit().result(SECONDS) == "sent"
        released.set()
        eventually(lambda: not hung_at_node(), "the step has ended")


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("is_canceled", [False, True])
def test_a_late_step_counts_until_a_cancel_and_delays_no_task(released, monkeypatch, is_async, is_canceled) -> None:
    monkeypatch.setattr(steps, "_LATE_SECONDS", 3600)
    shop = Shop(released)

    def order(ctx: Context) -> None:
        ctx.step("fetch", shop.block, step_timeout=1, backoff=0.001)

    async def order_async(ctx: Context) -> None:
        await ctx.step("fetch", shop.block, step_timeout=1, backoff=0.001)

    workflow = shop.app.workflow(order_async if is_async else order)
    with shop.app:
        handle = workflow.submit()
        shop.started.get(timeout=SECONDS)
        assert (shop.mail.submit().result(SECONDS), handle.status(), hung_at_node()) == ("sent", "running", [])
        handle.cancel() if is_canceled else released.set()
        ended = get_client().get_task(handle.task_id, wait=SECONDS)
        assert (ended.state, shop.started.qsize()) == ("canceled" if is_canceled else "completed", 0)
        released.set()
        slots = shop.app._engine._slots
        eventually(lambda: (slots.extra, slots._free) == (0, 1), "the worker has one slot again")


def test_process_mode_keeps_the_child_of_a_late_step(released, monkeypatch) -> None:
    monkeypatch.setattr(steps, "_ABANDON_SECONDS", 1)
    monkeypatch.setattr(steps, "_LATE_SECONDS", 3600)
    app = new_app("shop", processes=1, start_method="fork", kill_grace=0.05)

    @app.workflow
    def order(ctx: Context) -> int:
        ctx.step("fetch", time.sleep, 2, step_timeout=0.2, max_attempts=1)
        return ctx.attempt

    with app:
        assert order.submit().result(SECONDS) == 1


@pytest.mark.parametrize("is_async", [False, True])
def test_a_step_that_ignores_the_cancel_of_its_workflow_is_given_up(released, is_async) -> None:
    shop, undone = Shop(released), []

    def order(ctx: Context) -> None:
        try:
            ctx.step("fetch", shop.block)
        finally:
            with ctx.shield():
                ctx.step("clean", lambda: undone.append(1))

    async def order_async(ctx: Context) -> None:
        try:
            await ctx.step("fetch", shop.block)
        finally:
            with ctx.shield():
                await ctx.step("clean", lambda: undone.append(1))

    workflow = shop.app.workflow(order_async if is_async else order)
    with shop.app:
        task_id = shop.cancel_running(workflow, grace=3600)
        eventually(lambda: get_client().get_task(task_id).state == "canceled", "the workflow has ended")
        assert (shop.mail.submit().result(SECONDS), undone) == ("sent", [1])
        assert eventually(hung_at_node, "the node knows") == [(task_id, "fetch", False)]
        released.set()
        eventually(lambda: not hung_at_node(), "the step has ended")
        assert (shop.mail.submit().result(SECONDS), undone) == ("sent", [1])
        eventually(lambda: not shop.app._engine._slots._slotless and shop.app._engine._slots._free, "all is idle")
        assert shop.app._engine._slots._free == 1


@pytest.mark.long
def test_a_step_that_blocks_the_loop_uses_up_its_own_attempts(released) -> None:
    app, effects = new_app("shop", kill_grace=0.05), []

    async def charge() -> None:
        effects.append("charge")
        released.wait()

    @app.workflow(max_attempts=4)
    async def order(ctx: Context) -> None:
        async with ctx.undo("refund", lambda: effects.append("refund")):
            await ctx.step("charge", charge, step_timeout=1, max_attempts=2)

    handle = order.submit()
    for _ in range(2):
        app.start()
        with pytest.raises(FailedPreconditionError):
            app.wait(SECONDS)
    with app:
        eventually(handle.is_done, "the workflow has ended")
    assert (handle.status(), effects) == ("failed", ["charge", "charge", "refund"])


def test_a_worker_that_is_embedded_keeps_a_workflow_whose_undo_must_wait_for_a_hung_step(released, caplog) -> None:
    shop, refunds = Shop(released), []

    @shop.app.workflow
    def order(ctx: Context) -> None:
        with ctx.undo("refund", lambda: refunds.append(released.is_set())):
            ctx.step("charge", shop.block, step_timeout=1, max_attempts=1)

    shop.app.start()
    handle = order.submit()
    eventually(lambda: "they keep all slots" in caplog.text, "the worker drains")
    assert eventually(hung_at_node, "the node knows")[0][:2] == (handle.task_id, "charge")
    released.set()
    with pytest.raises(FailedPreconditionError):
        shop.app.wait(SECONDS)
    with shop.app:
        eventually(handle.is_done, "the workflow has ended")
    assert (handle.status(), refunds) == ("failed", [True])


@pytest.mark.parametrize("kind", ["plain", "async"])
@pytest.mark.parametrize("is_declined", [False, True])
def test_a_hung_try_in_an_undo_block_holds_up_only_the_undo(released, kind, is_declined) -> None:
    app, tries, refunds = new_app("shop", slots=4, kill_grace=0.05), [], []

    def charge() -> None:
        tries.append(current_context().step_key)
        if len(tries) == 1:
            expire_step_timeout()
            released.wait()
        elif is_declined:
            raise TaskError("declined", is_retryable=False)

    def refund() -> None:
        refunds.append(released.is_set())

    def plain(ctx: Context) -> None:
        with ctx.undo("refund", refund):
            ctx.step("charge", charge, step_timeout=3600)

    async def awaiting(ctx: Context) -> None:
        async with ctx.undo("refund", refund):
            await ctx.step("charge", charge, step_timeout=3600)

    order = app.workflow(backoff=0.001)(plain if kind == "plain" else awaiting)
    with app:
        handle = order.submit()
        if is_declined:
            eventually(lambda: len(tries) == 2, "it is tried again")
            released.wait(0.3)  # gives a wrong undo the time to run
            released.set()
        eventually(handle.is_done, "the workflow has ended")
    assert (handle.status(), refunds) == (("failed", [True]) if is_declined else ("completed", []))
    assert tries == [tries[0]] * 2


def test_process_mode_replaces_the_child_of_a_step_that_was_given_up(released) -> None:
    app = new_app("shop", processes=1, start_method="fork")

    @app.workflow
    def order(ctx: Context) -> int:
        with suppress(StepFailed):
            ctx.step("fetch", time.sleep, 600, step_timeout=1, max_attempts=1)
        return os.getpid()

    @app.task
    def own_pid() -> int:
        return os.getpid()

    with app:
        first = order.submit().result(SECONDS)
        assert own_pid.submit().result(SECONDS) != first
        eventually(lambda: not is_alive(first), "the first child has ended")


def test_process_mode_lists_a_step_that_hangs_in_a_child(released, caplog, tmp_path) -> None:
    app = new_app("shop", processes=1, start_method="fork", worker_name="shop")

    def await_file(name: str) -> None:
        while not (tmp_path / name).exists():
            time.sleep(0.02)

    @app.workflow
    async def order(ctx: Context) -> None:
        with suppress(StepFailed):
            await ctx.step("fetch", await_file, "fetched", step_timeout=1, max_attempts=1)
        await ctx.step("next", await_file, "end")

    with app:
        handle = order.submit()
        eventually(lambda: ", in await_file\n" in caplog.text.partition("a handler is hung")[2], "it is logged")
        assert eventually(hung_at_node, "the node knows") == [(handle.task_id, "fetch", False)]
        (tmp_path / "fetched").touch()
        eventually(lambda: not hung_at_node(), "the step has ended")
        (tmp_path / "end").touch()
        handle.result(SECONDS)


def test_process_mode_kills_the_child_that_a_step_blocks(released) -> None:
    app = new_app("shop", processes=1, start_method="fork", kill_grace=0.05)

    def parse() -> int:
        return ctypes.PyDLL(None).sleep(600) if current_context().attempt == 1 else 7

    @app.workflow
    def order(ctx: Context) -> int:
        return ctx.step("parse", parse, step_timeout=1)

    with app:
        handle = order.submit()
        assert handle.result(SECONDS) == 7
        assert "the step parse has ignored its timeout or cancel" in get_client().get_task_logs(handle.task_id)


def test_a_blocked_loop_returns_the_tasks_that_it_has_not_started(hive_server) -> None:
    blocked, may_go_on, starts = threading.Event(), threading.Event(), []
    app, other = new_app(slots=4), new_app(slots=4)

    @app.task
    async def block() -> None:
        blocked.set()
        may_go_on.wait()

    @app.task(max_attempts=1)
    async def mail(number: int) -> None:
        starts.append(number)

    @app.task
    def plain() -> str:
        return "ran"

    other.add(mail)
    with app:
        try:
            block.submit()
            assert blocked.wait(SECONDS)
            mails = mail.map(range(2))
            eventually(lambda: all(get_client().get_task(one.task_id).attempt > 1 for one in mails), "both came back")
            assert plain.submit().result(SECONDS) == "ran"
            with other:
                wait_all(mails, SECONDS)
        finally:
            may_go_on.set()
        block.submit().result(SECONDS)  # the loop has then passed the returned tasks
        eventually(lambda: app._engine._slots._free >= 4, "all slots are free")
        assert (sorted(starts), app._engine._slots._free) == ([0, 1], 4)


def test_a_task_goes_back_before_its_run_timeout_even_if_the_block_has_not_been_noticed(released, monkeypatch) -> None:
    monkeypatch.setattr(watchdog, "_BLOCKED_LOOKS", 1_000_000)
    script, started = Script(), SimpleQueue()

    async def job(number: int) -> None:
        started.put(number)
        released.wait()

    with FakeNode(script) as node:
        app = new_app(url=node.url, slots=2)
        app.task("job", prefix=False)(job)
        with app:
            script.claims.put([assignment(1)])
            assert started.get(timeout=SECONDS) == 1
            script.claims.put([{**assignment(2), "run_limit_ms": 200}])
            returned = eventually(lambda: [one for one in script.reports if "returned" in one], "it is returned")
            released.set()
    assert [(one["task_id"], one["returned"]["is_untouched"]) for one in returned] == [("task-2", True)]
    assert started.empty()


def test_a_retiring_worker_lets_a_plain_task_finish_beside_a_hung_blocker(released) -> None:
    shop, may_end = Shop(released, slots=2, lifetime=1, drain_timeout=0.1), threading.Event()

    @shop.app.task
    async def block() -> None:
        shop.block()

    @shop.app.task
    def long() -> bool:
        shop.started.put(None)
        may_end.wait(SECONDS)
        return current_context().is_canceled

    good, bad = long.submit(), block.submit().task_id
    with shop.app:
        shop.started.get(timeout=SECONDS)
        shop.started.get(timeout=SECONDS)
        get_client().cancel_task(bad, grace=0.001)
        eventually(lambda: worker_view().get("hung_handlers"), "the blocker is hung")
        eventually(lambda: worker_view()["state"] == "draining", "the worker retires")
        time.sleep(2)  # longer than it takes to find a blocked loop
        may_end.set()
        assert good.result(SECONDS) is False
        released.set()


def test_a_worker_whose_only_loop_is_blocked_says_so_and_ends_if_the_blocker_hangs(released, caplog) -> None:
    app, started = new_app("shop", slots=2, kill_grace=0.05, worker_name="shop"), SimpleQueue()

    @app.task
    async def wait() -> None:
        started.put(None)
        await asyncio.sleep(600)

    async def block_below() -> None:
        started.put(None)
        released.wait()

    @app.task
    async def block() -> None:
        await asyncio.gather(block_below())

    app.start()
    innocent = wait.submit().task_id
    started.get(timeout=SECONDS)
    blocker = block.submit().task_id
    started.get(timeout=SECONDS)
    eventually(lambda: worker_view().get("is_blocked"), "the node knows")
    get_client().cancel_task(innocent, grace=0.001)
    eventually(lambda: f"process mode can kill it task={innocent}" in caplog.text, "the other task cannot stop")
    get_client().cancel_task(blocker, grace=0.001)
    with pytest.raises(FailedPreconditionError):
        app.wait(SECONDS)
    eventually(lambda: "hung=1: one blocks the event loop" in caplog.text, "it says why")
    assert f"a handler is hung task={blocker}" in caplog.text


def test_a_subclass_of_worker_may_have_a_supervisor_of_its_own(hive_server) -> None:
    worker = Worker()
    worker._supervisor = "the program's own"
    worker.add(double := task("double")(lambda number: 2 * number))
    with worker:
        assert double.submit(4).result(SECONDS) == 8
