"""A step's end travels with the next report."""

import asyncio
import contextvars
import json
import os
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from types import SimpleNamespace

import pytest
from durable_scene import Scene, as_async, as_plain, in_all_modes, only_async, outcomes, result, scene  # noqa: F401 - a fixture
from unprefixed import new_app
from waiting_for import SECONDS, eventually

from hive_orchestration import Client, Context, TaskError, UnavailableError, outbox
from hive_orchestration.context import current, held_end
from hive_orchestration.durable.machine.policy import Policy
from hive_orchestration.testing import Server
from hive_orchestration.worker import held_ends
from hive_orchestration.worker.session import Session

# ruff: noqa: F811 - the fixture is imported


@pytest.fixture
def requests(monkeypatch):
    """The journal's reports in each request, with "!" for a mark. No end is sent because its time is over."""
    sent, report = [], Session.report

    def describe(one):
        kind = next(name for name in one if name not in ("task_id", "attempt"))
        if "key" in (record := one.get("record", {})):
            kind = f"{'open' if 'open' in record else 'end'} {record['key']['name']}"
        return kind + "!" * ("after_step" in one)

    def note(session, request, *ahead):
        sent.append([describe(one) for one in json.loads(request.body)["reports"] if "started" not in one])
        return report(session, request, *ahead)

    monkeypatch.setattr(Session, "report", note)
    monkeypatch.setattr(held_ends, "HOLD_SECONDS", 3600)
    return lambda: [one for batch in sent for one in batch]


def signal_from_outside(scene, ctx):
    """A step's body, after which the step's end cannot get the expected number."""
    scene.note("charge")
    with closing(Client(scene.server.url)) as client:
        client.signal_task(ctx.task_id, "news")
    return 7


def refunded(scene, ctx, block):
    """Yield this to run the generator ``block`` in an undo block."""
    undo = ctx.undo("refund", scene.note, "refund")

    async def run_async():
        async with undo:
            return await as_async(block)()

    if scene.mode.startswith("async"):
        return run_async()
    with undo:
        return as_plain(block)()


@in_all_modes
def test_each_end_goes_with_the_next_report(scene, requests):
    values = [None, 1.0, {"b": [2**70, "é"], "a": 1e-7}]

    @scene.workflow
    def order(ctx):
        got = []
        for name, value in zip("abc", values, strict=False):
            got.append(repr((yield ctx.step(name, lambda value=value: value))))
        return got

    scene.work()
    run = order.submit()
    assert run.result(SECONDS) == [repr(entry.get("value")) for entry in run.journal()] == list(map(repr, values))
    last = "completed" if scene.mode.endswith("processes") else "completed!"
    assert requests() == ["open a", "end a", "open b!", "end b", "open c!", "end c", last]


@pytest.mark.parametrize("case", ["one try", "large value", "open sleep", "group"])
def test_other_steps_wait_for_the_answer_to_their_end(scene, requests, case):
    @scene.workflow
    def order(ctx):
        if case == "open sleep":
            ctx.start(ctx.sleep, "later", 3600)
        if case == "group":
            yield ctx.first(ctx.start(ctx.step, "a", str))
        else:
            options = {"max_attempts": 1} if case == "one try" else {}
            yield ctx.step("a", lambda: "x" * (20_000 if case == "large value" else 1), **options)

    scene.work()
    order.submit().result(SECONDS)
    assert "end a" in requests()
    assert not any(one.endswith("!") for one in requests())


@in_all_modes
@pytest.mark.parametrize("then", ["step", "return", "sleep", "failure", "restart"])
def test_the_attempt_goes_on_after_a_signal_during_a_step(scene, requests, then):
    @scene.workflow
    def order(ctx, is_done: bool = False):
        if is_done:
            return 7

        def block():
            value = yield ctx.step("charge", lambda: signal_from_outside(scene, ctx))
            ctx.log("charged")
            if then == "step":
                yield ctx.step("ship", scene.note, "ship")
            elif then == "sleep":
                yield ctx.sleep("pause", 0.001)
            elif then == "failure":
                raise TaskError("declined", is_retryable=False)
            return value

        value = yield refunded(scene, ctx, block)
        if then == "restart":
            yield ctx.restart(is_done=True)
        return value

    scene.work()
    run = order.submit()
    task = scene.ended(run)
    assert (task.state, task.result) == (("failed", None) if then == "failure" else ("completed", 7))
    assert scene.notes() == ["charge", *{"step": ["ship"], "failure": ["refund"]}.get(then, [])]
    assert (scene.log(run).count("charged"), "suspended" in requests()) == (1, then == "sleep")


@in_all_modes
def test_signals_during_steps_leave_the_folder_and_the_journal_as_without_held_ends(scene, requests, monkeypatch):
    def order(ctx):
        def block():
            yield ctx.step("ship", lambda: signal_from_outside(scene, ctx))
            yield ctx.step("bill", str)
            raise TaskError(f"{os.listdir(ctx.folder)} in attempt {ctx.attempt}", is_retryable=False)

        yield ctx.step("fetch", lambda: os.mkdir(os.path.join(ctx.folder, "data")) or signal_from_outside(scene, ctx))
        ctx.publish("stage", "fetched")
        yield refunded(scene, ctx, block)

    def numbers():
        run = scene.workflow(order)
        worker = scene.work()
        task = scene.ended(handle := run.submit())
        worker.stop()
        assert worker.wait(SECONDS)
        assert ("['data'] in attempt 1" in task.message, handle.published()) == (True, {"stage": "fetched"})
        entries = [entry for entry in scene.client.get_journal(task.id) if not entry.get("is_memo")]
        number_of = {entry["number"]: entry.name for entry in entries}
        after = [(entry.get("position"), entry.get("undo", {}).get("after_number")) for entry in entries]
        return [(entry.name, *map(number_of.get, places)) for entry, places in zip(entries, after, strict=False)]

    with_held_ends, count = numbers(), len(requests())
    monkeypatch.setattr(Policy, "holds_ends", False)
    assert numbers() == with_held_ends
    assert [any(one.endswith("!") for one in part) for part in (requests()[:count], requests()[count:])] == [
        True,
        False,
    ]


@in_all_modes
@pytest.mark.parametrize("has_hook", [False, True])
def test_a_signal_during_the_last_step_is_logged_as_dropped(scene, requests, has_hook):
    @scene.workflow
    def order(ctx):
        yield ctx.step("charge", lambda: signal_from_outside(scene, ctx))

    def hook(ctx):
        yield

    scene.work(**({"around": hook} if has_hook else {}))
    run = order.submit()
    run.result(SECONDS)
    assert scene.log(run).count("its untaken signals are dropped: news (1)") == 1


@in_all_modes
def test_a_signal_with_a_start_during_the_last_step_moves_to_a_successor(scene, requests):
    def charge():
        with closing(Client(scene.server.url)) as client:
            order.with_options(client=client).keyed("k").signal("go", 2)

    @scene.workflow
    def order(ctx):
        value = yield ctx.signal("go")
        yield ctx.step("charge", charge if value == 1 else lambda: scene.note("second"))

    scene.work()
    order.keyed("k").signal("go", 1)
    scene.wait_note("second")


def test_an_outbox_insert_outside_the_workflow_does_not_wait_for_the_end(scene, requests):
    def insert():
        with closing(sqlite3.connect(":memory:")) as connection:
            outbox.create_table(connection)
            outbox.submit(connection, order)

    @scene.workflow
    def order(ctx):
        yield ctx.step("charge", str)
        contextvars.Context().run(insert)
        scene.note(f"sent: {'end charge' in requests()}")

    scene.work()
    order.submit().result(SECONDS)
    assert scene.notes() == ["sent: False"]


@in_all_modes
def test_a_signal_during_a_step_wins_a_later_race_against_it(scene, requests):
    @scene.workflow
    def order(ctx):
        charge = ctx.start(ctx.step, "charge", lambda: signal_from_outside(scene, ctx))
        yield result(charge)
        return (yield ctx.first(charge, ctx.start(ctx.signal, "news"))) is not charge, ctx.attempt

    scene.work()
    assert list(order.submit().result(SECONDS)) == [True, 1]


@only_async
def test_a_signal_during_a_step_is_done_after_it(scene, requests):
    @scene.workflow
    async def order(ctx):
        news = ctx.start(ctx.signal, "news")
        await ctx.step("charge", lambda: signal_from_outside(scene, ctx))
        return news.done()

    scene.work()
    assert order.submit().result(SECONDS) is True


@in_all_modes
@pytest.mark.parametrize("has_signal", [False, True])
@pytest.mark.parametrize("call", ["create", "read"])
def test_a_client_call_waits_for_the_end(scene, requests, call, has_signal):
    @scene.workflow
    def order(ctx):
        client = scene.client
        yield ctx.step("charge", lambda: signal_from_outside(scene, ctx) if has_signal else 7)
        if call == "create":
            yield client.create_task("mail", idempotency_key=f"mail-{ctx.attempt}")
        entries = yield client.get_journal(ctx.task_id)
        scene.note(f"called in attempt {ctx.attempt}")
        return [entry.outcome for entry in entries if entry.name == "charge"]

    scene.work()
    assert order.submit().result(SECONDS) == ["completed"]
    assert scene.notes() == ["charge"] * has_signal + ["called in attempt 1"]
    assert len(list(scene.client.list_tasks(task_type="mail"))) == (call == "create")


@in_all_modes
def test_a_submit_from_a_thread_without_the_context_waits_for_the_end(scene, requests):
    def submit(task_id):
        with closing(Client(scene.server.url)) as client:
            client.create_task("mail")
            return [entry.outcome for entry in client.get_journal(task_id)]

    @scene.workflow
    def order(ctx):
        yield ctx.step("charge", str)
        with ThreadPoolExecutor(1) as pool:
            return pool.submit(contextvars.Context().run, submit, ctx.task_id).result()

    scene.work()
    assert order.submit().result(SECONDS) == ["completed"]


@pytest.fixture
def echo(hive_server):
    app = new_app("shared", url=hive_server.url)
    task = app.task("echo")(lambda value: value)
    with app:
        yield task


def test_a_wait_for_a_result_does_not_wait_for_the_ends_of_others(echo, monkeypatch):
    async def main():
        handles = await echo.map_async([1, 2])
        monkeypatch.setitem(held_end.held_ends, 0, lambda _: False)
        with pytest.raises(UnavailableError, match="no node has confirmed"):
            await echo.submit_async(3)
        return await asyncio.gather(*handles)

    assert asyncio.run(main()) == [1, 2]


@pytest.mark.parametrize("call", ["wait", "submit"])
def test_a_false_result_does_not_unwind_a_request_that_others_share(echo, call):
    async def main():
        first, second = await echo.map_async([1, 2])
        waits = iter([None])  # the workflow's own call passes, and then its result turns out to be false
        workflow = Context()
        workflow._durable = SimpleNamespace(wait_for_held_end=lambda: next(waits, pytest.fail))

        async def get(handle, value, context):
            current.set(context)
            return await (handle if call == "wait" else echo.submit_async(value))

        return await asyncio.wait_for(asyncio.gather(get(first, 1, workflow), get(second, 2, Context())), SECONDS)

    ends = asyncio.run(main())
    assert [end if call == "wait" else end.result(SECONDS) for end in ends] == [1, 2]


@in_all_modes
@pytest.mark.parametrize("has_signal", [False, True])
def test_a_hook_sees_a_result_only_after_the_end_is_stored(scene, requests, has_signal):
    @scene.workflow
    def order(ctx):
        yield ctx.step("charge", lambda: signal_from_outside(scene, ctx) if has_signal else scene.note("charge"))

    def hook(ctx):
        yield
        scene.note(f"returned in attempt {ctx.attempt}")

    scene.work(around=hook)
    order.submit().result(SECONDS)
    assert scene.notes() == ["charge", "returned in attempt 1"]
    assert "completed!" not in requests()


@in_all_modes
def test_the_end_is_sent_while_the_function_blocks(scene):
    @scene.workflow
    def order(ctx):
        yield ctx.step("charge", str)
        scene.wait_note("stored")

    scene.work()
    run = order.submit()
    eventually(lambda: outcomes(run) == [("charge", "completed")], "the end is stored")
    scene.note("stored")
    run.result(SECONDS)


def test_the_end_is_sent_when_the_function_rests_without_a_record(scene, requests):
    @scene.workflow
    def order(ctx):
        yield ctx.step("charge", str)
        yield ctx.signal("go")

    scene.work()
    scene.wait_suspended(order.submit())
    assert requests() == ["open charge", "end charge", "suspended"]


@pytest.mark.parametrize("mode", ["plain", "async", "async-processes"])
@pytest.mark.parametrize("then", ["step", "submit", "return"])
def test_a_refused_value_fails_its_step_once_and_is_undone(tmp_path, requests, mode, then):
    with Server(["--set", "tasks.payload_bytes_max=2048"]) as server, ExitStack() as stack:
        scene = Scene(server, mode, tmp_path, stack)

        @scene.workflow
        def order(ctx):
            def block():
                yield ctx.step("charge", lambda: scene.note("charge") * 1000)
                if then == "step":
                    yield ctx.step("ship", scene.note, "ship")
                elif then == "submit":
                    yield scene.client.create_task("mail")

            yield refunded(scene, ctx, block)

        scene.work()
        task = scene.ended(order.with_options(client=server.client).submit())
        assert (task.state, scene.notes()) == ("failed", ["charge", "refund"])
        assert "at most 2048 are allowed" in task.message
        assert not list(scene.client.list_tasks(task_type="mail"))
        assert then == "submit" or any(one.endswith("!") for one in requests())


@pytest.mark.parametrize("scene", ["plain-processes", "async-processes"], indirect=True)
def test_the_end_outlasts_the_child_process_that_has_held_it(scene, requests):
    @scene.workflow
    def order(ctx):
        yield ctx.step("charge", scene.note, "charge")
        if ctx.attempt == 1:
            os._exit(1)

    scene.work()
    order.submit().result(SECONDS)
    assert (scene.notes(), "failed!" in requests()) == (["charge"], True)


def test_a_worker_that_stops_sends_the_end_and_begins_no_further_step(scene, requests):
    @scene.workflow
    def order(ctx):
        yield ctx.step("charge", worker.stop)
        yield ctx.step("ship", scene.note, "ship")

    worker = scene.work()
    run = order.submit()
    assert worker.wait(SECONDS)
    assert (outcomes(run), scene.notes()) == ([("charge", "completed")], [])
