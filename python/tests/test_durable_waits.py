"""Durable functions that sleep, wait for signals and approvals, call children, and are canceled."""

import asyncio
import datetime
import threading
from contextlib import closing, suppress

import pytest
from api_document import Connection
from durable_scene import in_all_modes, only_async, only_plain, outcomes, result, scene  # noqa: F401
from unprefixed import new_app, task, workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import (
    FailedPreconditionError,
    InvalidArgumentError,
    Suspended,
    TaskCanceledError,
    TaskError,
    TaskFailedError,
    Worker,
)
from hive_orchestration.testing import Server

# ruff: noqa: F811 - the fixture is imported

HOUR = 3600


@in_all_modes
def test_one_slot_completes_a_tree_of_calls(scene):
    @scene.workflow
    def leaves(ctx, depth: int) -> int:
        if not depth:
            return 1
        return sum((yield ctx.all([ctx.start(leaves, depth - 1) for _ in range(2)])))

    scene.work()
    assert leaves.submit(3).result(SECONDS) == 8


@in_all_modes
def test_a_short_wait_keeps_the_slot_if_another_is_free(scene):
    @scene.workflow
    def function(ctx):
        yield ctx.sleep("short", datetime.timedelta(milliseconds=1))
        return ctx.attempt

    scene.work(slots=2)
    assert eventually(lambda: function.submit().result(SECONDS) == 1, "a function has waited in place")


def test_a_workflow_that_keeps_no_limits_gives_them_back_while_it_waits(scene):
    scene.client.set_limit("one", max_running=1)

    @scene.workflow(limits=["one"], keep_limits=False)
    def function(ctx):
        return (yield ctx.signal("go"))

    scene.work(slots=4)
    first, second = function.submit(), function.submit()
    scene.wait_suspended(first)
    second.signal("go", 2)
    assert second.result(SECONDS) == 2


def test_a_function_is_not_suspended_while_a_step_runs(scene):
    release = threading.Event()

    @scene.workflow
    def function(ctx):
        slow = ctx.start(ctx.step, "slow", lambda: scene.note("ran") and release.wait(SECONDS))
        yield ctx.sleep("beside", 0.01)
        release.set()
        return (yield result(slow)), ctx.attempt

    scene.work()
    assert (function.submit().result(SECONDS), scene.notes()) == ([True, 1], ["ran"])


def drain_during_first_step(scene, **options):
    """Returns the attempts in which the second and the third step have run."""

    @scene.workflow
    def function(ctx):
        yield ctx.step("first", lambda: scene.note("first") and scene.wait_note("draining"), **options)
        return (yield ctx.step("second", lambda: ctx.attempt)), (yield ctx.step("third", lambda: ctx.attempt))

    old = scene.work()
    handle = function.submit()
    scene.wait_note("first")
    old.drain()
    scene.note("draining")
    assert old.wait(SECONDS)
    assert {outcome for _, outcome in outcomes(handle)} == {"completed"}
    scene.work()
    attempts = handle.result(SECONDS)
    assert scene.notes() == ["first", "draining"]
    return attempts


@in_all_modes
def test_a_draining_worker_hands_a_function_over_at_its_next_step(scene):
    assert drain_during_first_step(scene, max_attempts=1) == [2, 2]  # the end of a single try is not held


@in_all_modes
def test_a_draining_worker_also_hands_a_function_over_after_a_held_end(scene):
    """A child process learns of the drain only from an answer, and a held end waits for none."""
    assert drain_during_first_step(scene) in ([[1, 2], [2, 2]] if scene.mode.endswith("processes") else [[2, 2]])


def test_a_suspension_cannot_be_caught_and_finally_runs_its_step_at_the_true_end(scene):
    @scene.workflow
    def function(ctx):
        with suppress(Suspended):
            try:
                with suppress(Exception):
                    yield ctx.signal("go")
                scene.note("woken")
            finally:
                yield ctx.step("cleanup", scene.note, "cleanup")
        return "returned"

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    assert scene.notes() == []
    handle.signal("go")
    assert (handle.result(SECONDS), scene.notes()) == ("returned", ["woken", "cleanup"])


@only_async
def test_tasks_and_semaphores_of_asyncio_work_with_journal_calls(scene, caplog):
    @scene.workflow
    async def function(ctx):
        two = asyncio.Semaphore(2)

        async def limited(number):
            async with two:
                await ctx.sleep("pause", 0.001)
                return await asyncio.create_task(ctx.step("number", int, number))

        forgotten = asyncio.create_task(limited(9))
        racers = [asyncio.create_task(call) for call in (ctx.signal("never"), ctx.sleep("race", 0.001))]
        done, _ = await asyncio.wait(racers, return_when="FIRST_COMPLETED")
        return len(done), await ctx.all([limited(number) for number in range(4)]), await forgotten

    scene.work()
    assert function.submit().result(SECONDS) == [1, [0, 1, 2, 3], 9]
    assert [record for record in caplog.records if record.name == "asyncio"] == []


def test_signals_are_kept_in_order_and_each_is_taken_once(scene):
    @scene.workflow(unique="inbox")
    def function(ctx):
        first = yield ctx.signal("mail")
        return [first, *(yield ctx.all([ctx.start(ctx.signal, "mail") for _ in range(2)]))]

    handle = function.submit()
    assert [handle.signal("mail", "a", idempotency_key="a").is_replay for _ in range(2)] == [False, True]
    scene.client.signal_task(None, "mail", {"b": 1}, unique_key="inbox")
    scene.work()
    scene.wait_suspended(handle)
    handle.signal("mail")
    assert handle.result(SECONDS) == ["a", {"b": 1}, None]
    with pytest.raises(FailedPreconditionError):
        handle.signal("mail")


def test_new_code_does_not_move_the_end_of_a_sleep(scene):
    @scene.workflow
    def function(ctx):
        nap = ctx.start(ctx.sleep, "nap", HOUR if ctx.attempt == 1 else 0)
        poke = ctx.start(ctx.signal, "poke")
        yield ctx.first(nap, poke)
        short = ctx.start(ctx.sleep, "short", datetime.datetime.now(datetime.UTC) + datetime.timedelta(milliseconds=20))
        return (yield ctx.first([nap, short])) is short

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    handle.signal("poke")
    assert handle.result(SECONDS) is True  # and the open sleep has not delayed the end


def test_an_answer_closes_one_approval(scene):
    @scene.workflow
    def function(ctx):
        answers = []
        for timeout in (None, HOUR, 0.01):
            answer = yield ctx.approval("release", prompt="Ship it?", timeout=timeout)
            answers.append([answer.approved, answer.timed_out, answer.data, bool(answer.by and answer.at)])
        return answers

    handle = function.submit()
    with pytest.raises(FailedPreconditionError):
        handle.approve("release")
    scene.work()
    scene.wait_open(handle, "release")
    assert [one.id for one in scene.client.list_tasks(waits_for_approval=True)] == [handle.task_id]
    with pytest.raises(InvalidArgumentError, match="reject=True"):
        handle.approve(False)
    assert handle.approve("release", reject=True, message="no").name == "release"
    scene.wait_open(handle, "release#2")
    handle.approve(handle.wait_until_asked(timeout=SECONDS).id, data={"tag": "v1"})
    assert handle.result(SECONDS) == [
        [False, False, None, True],
        [True, False, {"tag": "v1"}, True],
        [False, True, None, False],
    ]


@only_async
def test_a_rerun_asks_for_approvals_again_unless_it_keeps_them(scene):
    @scene.workflow
    async def function(ctx):
        answer = await ctx.approval("release")
        return answer.approved, await ctx.step("deploy", lambda: ctx.task_id)

    async def rerun_and_wait():
        return await (await handle.rerun_async("deploy", keep_approvals=True))

    scene.work()
    handle = function.submit()
    scene.wait_open(handle, "release")
    assert scene.client.signal_task(handle.task_id, "unused", idempotency_key="once").is_replay is False
    scene.client.approve_task(handle.task_id, name="release", reject=True, answered_as="the team")
    assert handle.result(SECONDS) == [False, handle.task_id]
    assert handle.journal()[1].value["answered_as"] == "the team"
    kept = handle.rerun("deploy", keep_approvals=True)
    assert kept.result(SECONDS) == [False, kept.task_id]
    assert asyncio.run(rerun_and_wait())[0] is False
    twice = [scene.client.rerun_task(handle.task_id, "deploy", keep_approvals=False, idempotency_key="k") for _ in "ab"]
    assert twice[0].task_id == twice[1].task_id
    scene.wait_open(function.handle(twice[0].task_id), "release")


def test_a_child_is_a_typed_function_a_type_an_array_or_a_plan(scene):
    @scene.task
    def later(day: datetime.date, detach: int = 1) -> datetime.date:
        return day + datetime.timedelta(detach)

    @scene.workflow
    def function(ctx):
        day = datetime.date(2026, 1, 1)
        plan = new_app().plan("twice", result="steps.later.json")
        plan.call(later, day)
        yield ctx.call(later.with_options(items=[day, day]), result=False)
        return [
            (yield ctx.call(later, day, detach=2)).day,
            (yield ctx.call("later", {"day": "2026-01-05"}, priority=3)),
            (yield ctx.call(plan)),
        ]

    scene.work()
    handle = function.submit()
    assert handle.result(SECONDS) == [3, "2026-01-06", "2026-01-02"]
    assert len(scene.client.list_tasks(parent_task_id=handle.task_id)) == 4


def test_a_child_can_be_a_stored_definition(scene):
    for word in ("hello", "bye"):
        text = f"params:\n  who: world\nsteps:\n  - name: idle\nresult: \"'{word} ' + params.who\"\n"
        scene.client.define_plan("greet.yaml", name="greet", text=text)

    @scene.workflow
    def function(ctx):
        calls = [ctx.start(definition="greet@1", params={"who": "you"}), ctx.start(definition="unknown")]
        first, refused = yield ctx.all(calls, return_exceptions=True)
        return first, (yield ctx.call(definition="greet")), isinstance(refused, TaskFailedError)

    scene.work()
    handle = function.submit()
    assert handle.result(SECONDS) == ["hello you", "bye world", True]
    assert sorted(outcomes(handle)) == [("greet", "completed"), ("greet#2", "completed"), ("unknown", "failed")]


@only_plain
def test_a_signal_carries_typed_values_within_lists_and_dicts(scene):
    @scene.workflow
    def function(ctx):
        return ctx.signal("days", result_type=dict[str, list[datetime.date]])["free"][0].day

    scene.work()
    handle = function.submit()
    handle.signal("days", {"free": [datetime.date(2026, 1, 5)]})
    assert handle.result(SECONDS) == 5


def test_a_call_raises_what_became_of_its_child(scene):
    @scene.task
    def child():
        raise TaskError("broken", is_retryable=False)

    @scene.workflow(max_attempts=5)
    def function(ctx):
        calls = [ctx.start(child), ctx.start("nobody"), ctx.start("refused", max_attempts=5000)]
        for failure in (yield ctx.all(calls, return_exceptions=True)):
            scene.note(f"{type(failure).__name__} {failure.error_type.rpartition('.')[2]}".strip())
        yield result(calls[0])

    scene.work()
    handle = function.submit()
    (orphan,) = eventually(lambda: scene.client.list_tasks(task_type="nobody"), "the child exists")
    scene.client.cancel_task(orphan.id)
    with pytest.raises(TaskFailedError, match="broken"):
        handle.result(SECONDS)
    assert scene.notes() == ["TaskFailedError TaskError", TaskCanceledError.__name__, "TaskFailedError"]


def test_all_wakes_the_function_once_and_only_detached_children_outlive_it(scene):
    @scene.task
    def square(number):
        return number * number

    @scene.workflow
    def function(ctx):
        total = sum((yield ctx.all([ctx.start(square, number) for number in range(50)])))
        yield ctx.first(ctx.start("bound"), ctx.start(ctx.step, "winner", int))
        ctx.start("detached", detach=True)
        return total, ctx.attempt

    scene.work()
    assert function.submit().result(SECONDS) == [40425, 2]

    def state_of(task_type):
        return [one.state for one in scene.client.list_tasks(task_type=task_type)]

    eventually(lambda: state_of("bound") == ["canceled"], "the child is canceled")
    assert state_of("detached") == ["queued"]


def test_a_test_node_skips_a_sleep_of_30_days():
    @workflow
    async def month(ctx):
        await ctx.sleep("month", datetime.timedelta(days=30))
        return "over"

    with Server(skip_time=True) as server, Worker(tasks=[month], url=server.url, token=""):
        assert month.with_options(client=server.client).submit().result(SECONDS) == "over"


@pytest.mark.parametrize("is_canceled", [False, True], ids=["completed", "canceled"])
def test_a_very_large_group_is_awaited_in_parts(scene, monkeypatch, is_canceled):
    monkeypatch.setattr("hive_orchestration.durable.machine.waits._ALL_AWAITED_MAX", 2)

    @task
    def elsewhere(number): ...

    @scene.workflow
    def function(ctx):
        return (yield ctx.all([ctx.start(elsewhere, number) for number in range(5)]))

    def needed():
        with closing(Connection(scene.server.url)) as api:
            return api.ask("GetTasks", task_id=handle.task_id)["status"]["journal"]["needed"]

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    assert needed() == 2
    if is_canceled:
        handle.cancel()
        assert scene.ended(handle).state == "canceled"
        assert [outcome for _, outcome in outcomes(handle)] == ["canceled"] * 5
        return
    children = sorted(entry.child_task_id for entry in handle.journal())
    for part in (children[3:], children[1:3], children[:1]):
        eventually(lambda part=part: needed() == len(part), "the task awaits the next part")
        for child in part:
            scene.client.update_task_status(child, "running")
            scene.client.update_task_status(child, "completed")
    assert handle.result(timeout=SECONDS) == [None] * 5
