"""The rules for the attempts, arguments, signals, children and guards of workflows."""

import asyncio
import dataclasses
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta

import pytest
from durable_scene import as_async, as_plain, expire_step_timeout, only_async, only_plain, scene, stop  # noqa: F401
from old_runs import begin_old_run
from unprefixed import new_app
from waiting_for import SECONDS

from hive_orchestration import (
    Context,
    InvalidArgumentError,
    SignalTimeoutError,
    StepFailed,
    TaskError,
    Worker,
    current_context,
)

# ruff: noqa: F811 - the fixture is imported

FAST = {"backoff": 0.001, "backoff_max": 0.001}


def call_directly(function, *args):
    return new_app("app").workflow(function)(*args)


@only_plain
@pytest.mark.parametrize(
    ("declared", "sent", "own", "tries"),
    [(1, 0, 0, 1), (5, 0, 0, 5), (5, 2, 0, 2), (2, 9, 0, 2), (2, 0, 4, 4)],
)
def test_the_tries_of_a_step_in_a_run_that_is_started_by_name(scene, declared, sent, own, tries):
    def attempts(count):
        return {"max_attempts": count} if count else {}

    @scene.workflow(**FAST, **attempts(declared))
    def function(ctx):
        ctx.step("wire", lambda: scene.count("try") / 0, **attempts(own))

    scene.work()
    handle = function.handle(scene.client.create_task("function", {}, **attempts(sent)))
    assert (scene.ended(handle).state, len(scene.notes())) == ("failed", tries)


@only_plain
def test_declared_attempts_are_a_ceiling_and_a_missing_timeout_is_named(scene):
    @scene.task(max_attempts=2, run_timeout="1h")
    def function(ctx):
        raise TaskError(str(scene.note(ctx.is_last_attempt)))

    scene.work()
    handle = function.handle(scene.client.create_task("function", {}, max_attempts=9, **FAST))
    assert (scene.ended(handle).state, scene.notes()) == ("failed", ["False", "True"])
    assert "declares run_timeout" in scene.log(handle)


@only_plain
def test_a_step_with_too_many_attempts_gets_the_limit(scene):
    @scene.workflow
    def function(ctx):
        return ctx.step("flaky", lambda: 1 // (scene.count("try") - 1), max_attempts=5000)

    scene.work()
    handle = function.submit()
    assert handle.result(SECONDS) == 1
    assert "max_attempts" in scene.log(handle).rpartition("ZeroDivisionError")[2]


def test_a_signal_raises_at_its_timeout_unless_it_has_a_default(scene):
    @scene.workflow
    def function(ctx):
        assert (yield ctx.signal("paid", timeout="1ms", default=None)) is None
        assert (yield ctx.request("paid", timeout=0)) is None
        assert (yield ctx.batch("paid", max_wait=1, timeout=0)) == []
        yield ctx.signal("paid", timeout=0)

    scene.work()
    ended = scene.ended(handle := function.submit())
    assert (ended.state, scene.log(handle).count("Traceback")) == ("failed", 1)
    assert SignalTimeoutError.__name__ in ended.message


def test_a_changed_prompt_is_a_finding_also_in_a_rehearsal(scene):
    cents = 100

    @scene.workflow
    def function(ctx):
        if (yield ctx.approval("payout", prompt=f"Pay {cents}?")):
            yield ctx.step("pay", scene.note, cents)

    scene.work()
    scene.wait_suspended(handle := function.submit())
    cents = 9000
    (rehearsed,) = Worker(tasks=[function], url=scene.server.url).rehearse()
    assert rehearsed.outcome == "bug"
    handle.approve("payout")
    assert "asked as 'Pay 100?', but the code now asks 'Pay 9000?'" in scene.wait_parked(handle)
    assert scene.notes() == []


def test_each_try_gets_the_lists_and_dicts_as_they_were_at_the_call(capsys):
    seen = []

    def discount(order):
        order["cents"].append(-3)
        seen.append(sum(order["cents"]))
        return 1 / (len(seen) - 1)

    async def function(ctx):
        order = {"cents": [10]}
        order["self"] = order
        call = ctx.step("discount", discount, order=order)
        order["cents"].append(5)
        await call
        return order["cents"]

    assert (asyncio.run(call_directly(function)), seen) == ([10, 5], [7, 7])
    assert "argument" not in capsys.readouterr().err


def test_a_step_that_changes_another_argument_gives_a_warning_and_its_result(capsys):
    order = dataclasses.make_dataclass("Order", ["cents"])(10)

    def function(ctx):
        return ctx.step("discount", lambda orders: setattr(orders[0], "cents", 7) or "done", [order])

    assert call_directly(function) == "done"
    assert "an argument has changed during the step 'discount'" in capsys.readouterr().err


def test_an_option_that_the_steps_function_declares_gives_a_warning(capsys):
    assert Context().step("fetch", lambda max_attempts=7: max_attempts, max_attempts=2) == 7
    assert "max_attempts is an option of the step 'fetch'" in capsys.readouterr().err


def test_keys_that_would_become_strings_fail_a_step_unless_it_has_a_type():
    def function(ctx):
        assert ctx.step("typed", lambda: {7: 1}, result_type=dict[int, int]) == {7: 1}
        ctx.step("untyped", lambda: {7: 1})

    with pytest.raises(StepFailed, match=r"untyped.*no string"):
        call_directly(function)


def plan_without_result():
    plan = new_app().plan("plan")
    plan.step("only", "item")
    return plan


@pytest.mark.parametrize(
    ("call", "field"),
    [
        (lambda ctx: ctx.step("step", int, max_attempts=0), "max_attempts"),
        (lambda ctx: ctx.undo("undo", int, backoff=0), "backoff"),
        (lambda ctx: ctx.call("child", max_attempts=0), "max_attempts"),
        (lambda ctx: ctx.sleep("nap", datetime.fromisoformat("2030-01-01")), "duration"),
        (lambda ctx: ctx.send("t1", "prices", {7: 1}), "value"),
        (lambda ctx: ctx.call("child", {7: 1}), "payload"),
        (lambda ctx: ctx.publish("state", {}), "name"),
        (lambda ctx: ctx.call("item", items=[1]), "child"),
        (lambda ctx: ctx.call(plan_without_result()), "child"),
    ],
)
def test_a_call_that_would_not_mean_what_it_says_is_refused(call, field):
    def function(ctx):
        call(ctx)

    with pytest.raises(InvalidArgumentError) as refusal:
        call_directly(function)
    assert refusal.value.field == field


@only_plain
def test_a_call_can_ask_for_no_result(scene):
    @scene.task
    def item():
        scene.note("ran")

    @scene.workflow
    def function(ctx):
        ctx.call(item.with_options(items=[1]), result=False)
        ctx.call(plan_without_result(), result=False)
        ctx.call(definition="stored", result=False)
        ctx.call(definition="stored")

    scene.client.define_plan(plan_without_result(), name="stored")
    scene.work()
    assert "the definition 'stored' has no result" in scene.wait_parked(function.submit())
    assert scene.notes() == ["ran"] * 4


def test_a_task_cannot_use_the_journal(scene):
    @scene.task
    def function(ctx):
        yield ctx.step("charge", scene.note, "charged")

    scene.work()
    assert "declare it with @app.workflow" in scene.ended(function.submit()).message
    assert scene.notes() == []


@only_plain
def test_a_restart_must_pass_every_given_argument(scene):
    @scene.workflow
    def function(ctx, page=0, dry_run=False):
        ctx.step("import", int)
        return dry_run if page else ctx.restart(page=1)

    scene.work()
    assert function.submit().result(SECONDS) is False
    assert "was given dry_run" in scene.wait_parked(function.submit(dry_run=True))


def test_the_value_of_a_step_that_has_noticed_its_timeout(scene):
    async def read_async():
        expire_step_timeout()
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            return "half"

    def read():
        expire_step_timeout()
        return current_context().canceled.wait(SECONDS) and "half"

    @scene.workflow
    def function(ctx):
        body = read if scene.mode == "plain" else read_async
        try:
            return (yield ctx.step("read", body, step_timeout="1h", max_attempts=1))
        except StepFailed as failure:
            return failure.error_type

    scene.work()
    handle = function.submit()
    assert handle.result(SECONDS) == "StepTimeout"
    assert "has returned a value" not in scene.log(handle)


def test_a_step_that_overruns_its_timeout_unaware_keeps_its_result(capsys):
    def function(ctx):
        return ctx.step("slow", lambda: threading.Event().wait(0.05) or "all", step_timeout="1ms")

    assert call_directly(function) == "all"
    assert "has overrun its step_timeout" in capsys.readouterr().err


async def in_coroutine(call):
    return await call


def subscription(scene, wrap):
    @scene.workflow
    async def function(ctx):
        while True:
            stopped = asyncio.create_task(wrap(ctx.signal("stop")), name="stop")
            done, _ = await asyncio.wait(
                [stopped, asyncio.create_task(ctx.signal("month"))], return_when="FIRST_COMPLETED"
            )
            if stopped in done:
                return stopped.result()
            await ctx.step("bill", int)

    handle = function.submit()
    handle.signal("month")
    return handle


@only_async
def test_a_wait_that_has_lost_a_native_race_takes_no_signal(scene):
    handle = subscription(scene, lambda call: call)
    handle.signal("stop", "stopped")
    scene.work()
    assert handle.result(SECONDS) == "stopped"


@only_async
def test_a_coroutine_that_has_lost_a_race_and_still_listens_parks_the_run(scene):
    handle = subscription(scene, in_coroutine)
    scene.work()
    assert "still waits for the signal 'stop'" in scene.wait_parked(handle)


@only_async
def test_a_signal_that_a_loser_has_taken_is_a_finding(scene):
    handle = subscription(scene, in_coroutine)
    handle.signal("stop")
    scene.work()
    handle.signal("stop")
    assert "has taken the signal 'stop'" in scene.wait_parked(handle)


@only_async
def test_a_loser_that_the_function_races_again_has_lost_nothing(scene):
    @scene.workflow
    async def function(ctx):
        listener = asyncio.create_task(in_coroutine(ctx.signal("edit")))
        await ctx.first(listener, ctx.signal("month"))
        await ctx.step("bill", int)
        await asyncio.wait([listener])
        return await ctx.signal("edit")

    handle = function.submit()
    for value, name in enumerate(["month", "edit", "edit"]):
        handle.signal(name, value)
    scene.work()
    assert handle.result(SECONDS) == 2


@only_plain
def test_a_past_timeout_parks_a_run_that_has_moved_into_an_app(scene):
    def function(ctx):
        ctx.signal("coupon", timeout=0)
        ctx.signal("go")

    moved = scene.workflow(function)
    handle = moved.submit()
    begin_old_run(scene, "a workflow outside an app has gone on after a signal's timeout")
    assert [run.outcome for run in Worker(tasks=[moved], url=scene.server.url).rehearse()] == ["bug"]
    scene.work()
    handle.signal("go")
    assert "pass default=" in scene.wait_parked(handle)


@only_async
def test_a_batch_or_a_canceled_task_that_has_lost_a_race_parks_nothing(scene):
    @scene.workflow
    async def function(ctx):
        for _ in range(2):
            listener = asyncio.create_task(in_coroutine(ctx.signal("stop")))
            await ctx.first(ctx.batch("edit", max_wait=1), listener, ctx.step("tick", int))
            listener.cancel()
        return await ctx.signal("edit", timeout=0, default="none")

    scene.work()
    assert function.submit().result(SECONDS) == "none"


def test_a_step_whose_arguments_do_not_fit_is_a_bug():
    def function(ctx):
        ctx.step("put", lambda key: key, "a", timeout="5s")

    with pytest.raises(TaskError, match="pass step_timeout"):
        call_directly(function)


@only_plain
def test_a_rehearsal_does_not_blame_the_code_for_a_slow_thread(scene):
    @scene.workflow
    def function(ctx):
        with ThreadPoolExecutor(1) as pool:
            if scene.count("pass") == 1:
                pool.submit(ctx.step, "row", int)
            pool.submit(ctx.signal, "go").result()

    scene.work()
    scene.wait_suspended(function.submit())
    assert Worker(tasks=[function], url=scene.server.url).rehearse() == []


@pytest.mark.parametrize(("races", "advice"), [(False, "return its .approved"), (True, "test its result()")])
def test_a_missing_approval_never_counts_as_true(scene, races, advice):
    @scene.workflow
    def function(ctx):
        if races:
            return bool((yield ctx.first(ctx.start(ctx.approval, "pay"), ctx.start(ctx.sleep, "limit", 0))))
        return (yield ctx.approval("pay", timeout=0))

    scene.work()
    assert advice in scene.wait_parked(function.submit())


def test_a_return_awaits_a_forgotten_child_and_takes_its_failure(scene):
    @scene.task(max_attempts=1)
    def child(divisor):
        return scene.note(1 // divisor)

    @scene.workflow
    def function(ctx, divisor):
        yield ctx.step("first", int)
        ctx.start(child, divisor)

    scene.work()
    assert [scene.ended(function.submit(divisor)).state for divisor in (1, 0)] == ["completed", "failed"]
    assert scene.notes() == ["1"]


@only_async
@pytest.mark.parametrize(("guarded", "outcomes"), [("a", ["bug"]), ("b", []), ("ab", [])])
def test_a_guard_that_reorders_equal_calls_is_a_bug(scene, guarded, outcomes):
    deployed = ""

    @scene.workflow
    async def function(ctx):
        async def charge(who):
            if who in deployed:
                await ctx.changed("vip")
            await ctx.step("charge", lambda: who)

        await asyncio.gather(charge("a"), charge("b"))
        await ctx.signal("go")

    scene.work()
    scene.wait_suspended(function.submit())
    deployed = guarded
    assert [run.outcome for run in Worker(tasks=[function], url=scene.server.url).rehearse()] == outcomes


def test_a_step_that_moves_behind_a_wait_runs_once_in_old_and_new_runs(scene):
    is_deployed = False

    @scene.workflow
    def function(ctx, who):
        if not (is_deployed and (yield ctx.changed("late"))):
            yield ctx.step("charge", scene.note, f"{who} early")
        yield ctx.signal("go")
        if (yield ctx.changed("late")):
            yield ctx.step("charge", scene.note, f"{who} late")

    scene.work()
    scene.wait_suspended(old := function.submit("old"))
    is_deployed = True
    for handle in (old, function.submit("new")):
        handle.signal("go")
        handle.result(SECONDS)
    assert scene.notes() == ["old early", "new late"]


def test_an_entity_takes_the_new_branch_with_its_next_message(scene):
    is_deployed = False
    form = as_async if scene.mode == "async" else as_plain

    def order(ctx, state, _):
        before = is_deployed and (yield ctx.changed("late"))
        yield ctx.signal("go")
        state.append([before, (yield ctx.changed("late"))])
        return state

    @scene.workflow
    def function(ctx, state=None):
        yield ctx.serve(state or [], {"order": form(order)})

    (handle := function.submit()).signal("order")
    scene.work()
    scene.wait_suspended(handle)
    is_deployed = True
    for _ in range(2):
        handle.signal("go")
    assert handle.request("order", timeout=SECONDS) == [[False, False], [True, True]]


@only_plain
def test_threads_can_share_a_guard(scene):
    is_deployed = False

    @scene.workflow
    def function(ctx):
        both = threading.Barrier(2)

        def load(row):
            both.wait(SECONDS)
            return ctx.step(row, bool, is_deployed and ctx.changed("check"))

        with ThreadPoolExecutor(2) as pool:
            answers = list(pool.map(load, "ab"))
        ctx.signal("go")
        return answers

    scene.work(slots=2)
    scene.wait_suspended(old := function.submit())
    is_deployed = True
    scene.wait_suspended(new := function.submit())
    for handle, answer in ((old, False), (new, True)):
        handle.signal("go")
        assert handle.result(SECONDS) == [answer, answer]


@only_plain
@pytest.mark.parametrize("is_child", [False, True])
def test_an_argument_can_change_between_position_and_keyword(scene, is_child):
    args, kwargs = [1], {"fee": 2}

    def charge(cents, fee):
        return scene.note(cents - fee)

    child = scene.task(charge)

    @scene.workflow
    def function(ctx):
        for _ in range(2):
            ctx.call(child, *args, **kwargs) if is_child else ctx.step("charge", charge, *args, **kwargs)
        ctx.signal("go")

    def rehearse():
        return [run.outcome for run in Worker(tasks=[function], url=scene.server.url).rehearse()]

    scene.work()
    scene.wait_open(handle := function.submit(), "go")
    args, kwargs = [], {"fee": 1, "cents": 2}
    assert rehearse() == ["bug"]
    args, kwargs = [], {"fee": 2, "cents": 1}
    assert rehearse() == []
    args, kwargs = [1, 2], {}
    handle.signal("go")
    assert (scene.ended(handle).state, scene.notes()) == ("completed", ["-1", "-1"])


@only_plain
@pytest.mark.parametrize("left", [-5, timedelta(seconds=-5), "-1h"])
def test_a_wait_whose_time_has_passed_is_due(scene, left):
    @scene.workflow
    def function(ctx):
        ctx.sleep("nap", left)
        return [
            ctx.signal("paid", timeout=left, default="late"),
            ctx.approval("pay", timeout=left).approved,
            ctx.batch("edit", max_wait=left, quiet=left, timeout=left),
        ]

    scene.work()
    assert function.submit().result(SECONDS) == ["late", False, []]
