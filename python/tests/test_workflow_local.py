"""Workflows without a node: direct calls, eager mode and dry runs."""

import asyncio
import threading

import pytest
from durable_scene import as_async, as_plain, expire_step_timeout, result
from unprefixed import task, workflow
from waiting_for import SECONDS

from hive_orchestration import (
    Context,
    InvalidArgumentError,
    Restarted,
    StepFailed,
    TaskCanceledError,
    TaskError,
    TaskFailedError,
    current_context,
)
from hive_orchestration.durable import digests
from hive_orchestration.durable.drivers import steps
from hive_orchestration.durable.links.dry_run import dry_run
from hive_orchestration.testing import eager

HOUR = 3600
styles = pytest.mark.parametrize("style", [as_plain, as_async])


def directly(function, *args):
    value = function(*args)
    return asyncio.run(value) if function.is_async else value


def eagerly(function, *args):
    with eager():
        return function.submit(*args).result()


ways = pytest.mark.parametrize("run", [directly, eagerly])


@styles
@ways
def test_handles_shields_and_guards_work_without_a_node(style, run):
    @task
    def child():
        return "done"

    @workflow
    @style
    def function(ctx):
        nap, started = ctx.start(ctx.sleep, "nap", HOUR), ctx.start(child)
        nap.cancel()
        with pytest.raises((TaskCanceledError, asyncio.CancelledError), match="canceled the sleep nap"):
            yield result(nap)
        with pytest.raises(StepFailed, match="without a node"):
            yield started.signal("late")
        with ctx.shield():
            shielded = yield ctx.step("shielded", int, 7)
        return [shielded, (yield ctx.changed("new")), bool((yield started.id())), (yield result(started))]

    assert run(function) == [7, True, True, "done"]


@styles
@ways
def test_the_end_awaits_a_step_that_nobody_has_awaited(style, run):
    tries = []

    @workflow
    @style
    def function(ctx):
        yield ctx.step("first", int)
        ctx.start(ctx.step, "save", lambda: tries.append(1) or 1 / 0, max_attempts=2)
        return "saved"

    with pytest.raises((StepFailed, TaskFailedError), match="the step save failed"):
        run(function)
    assert len(tries) == 2


@styles
def test_a_restart_in_a_direct_call_awaits_its_steps_too(style):
    ran = []

    @workflow
    @style
    def function(ctx):
        yield ctx.step("first", int)
        ctx.start(ctx.step, "save", ran.append, "saved")
        ctx.restart({"round": 2})

    with pytest.raises(Restarted) as restart:
        directly(function)
    assert (restart.value.payload, ran) == ({"round": 2}, ["saved"])


@styles
def test_several_direct_calls_share_the_signals_of_a_context(style):
    @workflow
    @style
    def inner(ctx):
        return (yield ctx.signal("word"))

    @workflow
    @style
    def outer(ctx):
        return [(yield inner()), (yield ctx.signal("word"))]

    with Context(signals={"word": "abcd"}):
        assert [directly(outer), directly(outer)] == [["a", "b"], ["c", "d"]]


def test_a_workflow_refuses_a_signal_that_does_not_fit():
    def function(ctx):
        return ctx.signal("count", result_type=int)

    with Context(signals={"count": ["five"]}), pytest.raises(InvalidArgumentError, match="signal count does not fit"):
        workflow(function)()


def test_a_type_that_cannot_be_checked_refuses_no_signal():
    @workflow
    def function(ctx):
        return ctx.signal("value", result_type="Undefined")

    with Context(signals={"value": [[1, "any"]]}):
        assert function() == [1, "any"]


def test_several_tasks_can_wrap_one_call():
    @workflow
    async def function(ctx):
        call = ctx.step("once", int, 1)
        both = await asyncio.gather(asyncio.create_task(call), asyncio.create_task(call))
        return *both, await asyncio.create_task(call)

    assert directly(function) == (1, 1, 1)


def test_step_timeout_goes_to_a_function_that_declares_it_and_is_checked_otherwise():
    ctx = Context()
    assert ctx.step("declared", lambda step_timeout: step_timeout, step_timeout=-1) == -1
    assert ctx.step("other", lambda timeout: timeout, step_timeout=HOUR, timeout=5) == 5
    assert ctx.step("none", lambda: 1, step_timeout=None) == 1
    for wrong in (0, -1, "1", float("nan")):
        with pytest.raises(InvalidArgumentError) as failure:
            ctx.step("wrong", lambda: 1, step_timeout=wrong)
        assert failure.value.field == "step_timeout"


def test_only_a_child_has_an_id_and_takes_signals():
    nap = (ctx := Context()).start(ctx.sleep, "nap", HOUR)
    for call in (nap.id, lambda: nap.signal("wake")):
        with pytest.raises(InvalidArgumentError, match="handle of a child"):
            call()


def test_a_cancel_by_a_test_reaches_a_running_step():
    ctx = Context()

    def body():
        event = ctx.canceled
        threading.Thread(target=ctx.cancel).start()
        return event.wait(SECONDS) and ctx.is_canceled

    assert ctx.step("running", body) is True
    assert ctx.step("later", lambda: ctx.is_canceled) is True


@styles
def test_the_result_of_an_abandoned_try_does_not_reach_the_next_one(style, monkeypatch, capsys):
    monkeypatch.setattr(steps, "_ABANDON_SECONDS", 0.01)
    monkeypatch.setattr(steps, "_LATE_SECONDS", 0.01)
    tries, second_began, first_ended = [], threading.Event(), threading.Event()

    def body():
        tries.append(len(tries) + 1)
        if len(tries) == 1:
            expire_step_timeout()
            second_began.wait(SECONDS)
            first_ended.set()
            return "first"
        second_began.set()
        return first_ended.wait(SECONDS) and "second"

    @workflow
    @style
    def function(ctx):
        return (yield ctx.step("slow", body, step_timeout=HOUR))

    assert directly(function) == "second"
    assert "the step slow has ignored its timeout" in capsys.readouterr().err


def step_entry(name, number, *args, count=1, **fields):
    text = digests.digest(digests.fingerprint(args, {}), 0)
    entry = {"key": {"kind": "step", "name": name, "count": count}, "number": number, "position": number - 1}
    return {**entry, "outcome": "completed", "value": args[0] if args else None, "digest": text, **fields}


def dry(function, *entries, **page):
    run = {"step_key_prefix": "seed/0", "is_structured": True, "is_guarded": True}
    return dry_run(function, {**run, "journal": {"entries": entries, **page}})


def paying(style, *amounts, **options):
    @workflow(**options)
    @style
    def function(ctx):
        paid = []
        for amount in amounts:
            paid.append((yield ctx.step("pay", pytest.fail, amount)))
        return paid

    return function


@styles
@pytest.mark.parametrize(
    ("amounts", "on_change", "findings", "paid"),
    [
        ((2, 1), "strict", [], [2, 1]),
        ((3, 2), "strict", [("arguments", True)], None),
        ((3, 2), "fail", [("arguments", False)], [1, 2]),
        ((3, 1), "fail", [("arguments", False), ("swapped", True)], None),
        ((2, 3), "fail", [("ambiguous", True)], None),
        ((1,), "strict", [("unasked", True)], None),
        ((1,), "fail", [], [1]),
    ],
)
def test_a_dry_run_tells_what_changed_calls_would_meet(style, amounts, on_change, findings, paid):
    run = dry(paying(style, *amounts, on_change=on_change), step_entry("pay", 1, 1), step_entry("pay", 2, 2, count=2))
    assert [(finding.kind, finding.is_bug) for finding in run.findings] == findings
    assert run.result == paid


@styles
def test_a_dry_run_answers_a_new_guard_that_has_the_name_of_a_step(style):
    @workflow
    @style
    def function(ctx):
        if (yield ctx.changed("pay")):
            raise TaskError("the new branch")
        yield ctx.step("pay", pytest.fail, 1)
        if (yield ctx.changed("later")):
            yield ctx.step("new", pytest.fail)

    run = dry(function, step_entry("pay", 1, 1))
    assert (run.findings, run.next) == ((), ("new",))


@styles
def test_a_step_never_takes_the_marker_of_a_deleted_guard(style):
    marker = {**step_entry("pay", 1, True), "digest": "", "is_marker": True}
    run = dry(paying(style, 1), marker)
    assert (run.findings, run.next) == ((), ("pay#2",))
    (finding,) = dry(paying(style, 1), marker, lost_after_number=1).findings
    assert (finding.kind, finding.is_bug) == ("marker", True)


def test_a_branch_behind_a_new_guard_asks_for_its_entries_before_divergence_is_judged():
    @workflow
    async def function(ctx):
        async def guarded():
            if not await ctx.changed("guard"):
                await ctx.step("old", pytest.fail)

        await asyncio.gather(guarded(), ctx.step("was running", pytest.fail))

    run = dry(function, step_entry("old", 1))
    assert (run.findings, run.next) == ((), ("was running",))


@pytest.mark.parametrize("on_change", ["strict", "fail"])
def test_a_new_call_does_not_take_the_entry_of_a_branch_that_waits_at_a_new_guard(on_change):
    @workflow(on_change=on_change)
    async def function(ctx):
        async def guarded():
            if not await ctx.changed("guard"):
                await ctx.step("pay", pytest.fail, 1)

        async def other():
            await ctx.step("before", pytest.fail)
            await ctx.step("pay", pytest.fail, 2)

        await asyncio.gather(guarded(), other())

    run = dry(function, step_entry("pay", 1, 1), step_entry("before", 2))
    assert (run.findings, run.next) == ((), ("pay#2",))


@pytest.mark.parametrize("is_concurrent", [False, True])
@pytest.mark.long
def test_a_long_replay_with_changed_arguments_warns_once(is_concurrent):
    count = 5000

    @workflow(on_change="fail")
    async def function(ctx):
        async def branch(numbers):
            return [await ctx.step("pay", pytest.fail, -number) for number in numbers]

        numbers = range(1, count + 1)
        parts = [numbers[at :: count // 2] for at in range(count // 2)] if is_concurrent else [numbers]
        return sum(map(sum, await asyncio.gather(*map(branch, parts))))

    run = dry(function, *(step_entry("pay", number, number, count=number) for number in range(1, count + 1)))
    assert ([finding.kind for finding in run.findings], run.result) == (["arguments"], count * (count + 1) // 2)


def step_key():
    return current_context().step_key


@workflow
def keys_of_plain(ctx):
    return [ctx.step(name, step_key) for name in ("charge", "refund", "refund")]


@workflow
async def keys_of_async(ctx):
    return [await ctx.step(name, step_key) for name in ("charge", "refund", "refund")]


@pytest.mark.parametrize("call", [keys_of_plain, lambda: asyncio.run(keys_of_async())], ids=["plain", "async"])
def test_every_step_of_every_direct_call_has_its_own_key(call):
    keys = call() + call()
    for _ in range(2):
        with Context():
            keys += call()
    assert len(set(keys)) == 12
    assert all(keys)


@pytest.mark.parametrize("approved", [True, False])
def test_an_answer_can_be_given_as_the_journal_shows_it(approved):
    @workflow
    def function(ctx):
        answer = ctx.approval("release")
        return bool(answer), answer.message

    with Context(approvals={"release": [{"approved": approved, "message": "why"}]}):
        assert function() == (approved, "why")
