"""Workflows that use the tools of asyncio and anyio."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import anyio
import pytest
from durable_scene import only_async, outcomes, scene  # noqa: F401
from waiting_for import SECONDS, eventually

from hive_orchestration import StepFailed, TaskError
from hive_orchestration.durable.event_loop import leftovers

# ruff: noqa: F811 - the fixture is imported

pytestmark = only_async
HOUR = 3600
replays = pytest.mark.parametrize("replay_always", [False, True])


async def in_task_group(*branches):
    async with asyncio.TaskGroup() as group:
        for branch in branches:
            group.create_task(branch)


async def in_anyio_group(*branches):
    async def run(branch):
        await branch

    async with anyio.create_task_group() as group:
        for branch in branches:
            group.start_soon(run, branch)


GROUPS = [in_anyio_group, in_task_group]
groups = pytest.mark.parametrize("in_group", GROUPS)


async def hang(scene, text):
    scene.note(text)
    try:
        await asyncio.Event().wait()
    finally:
        scene.note(f"{text} ended")


async def until_noted(scene, text):
    await asyncio.to_thread(scene.wait_note, text)


@groups
@replays
@pytest.mark.sampled
def test_a_failure_in_a_group_withdraws_the_other_calls_before_the_function_goes_on(scene, in_group, replay_always):
    async def fail():
        await until_noted(scene, "step")
        raise TaskError("declined", is_retryable=False)

    @scene.workflow
    async def function(ctx):
        others = ctx.step("hang", hang, scene, "step"), ctx.call("nobody"), ctx.sleep("nap", HOUR), ctx.signal("word")
        try:
            await in_group(ctx.step("fail", fail), *others)
        except Exception:
            await ctx.step("after", scene.note, "after")
        return await ctx.signal("word")

    scene.work(replay_always=replay_always)
    handle = function.submit()
    scene.wait_note("after")
    handle.signal("word", "kept")
    assert handle.result(SECONDS) == "kept"
    assert scene.notes() == ["step", "step ended", "after"]
    assert sorted(outcomes(handle)[1:5]) == [(name, "withdrawn") for name in ("hang", "nap", "nobody", "word")]


@groups
@replays
@pytest.mark.sampled
def test_a_group_cannot_cut_a_shield_short(scene, in_group, replay_always):
    @scene.workflow
    async def function(ctx):
        async def transfer():
            with ctx.shield():
                await asyncio.gather(ctx.step("debit", scene.note, "debit"), ctx.signal("cleared"))
                await ctx.step("credit", scene.note, "credit")
            await ctx.step("notify", scene.note, "notify")

        async def fail():
            await ctx.step("fail", lambda: scene.note("failed") / 0, max_attempts=1)

        await in_group(transfer(), fail())

    scene.work(replay_always=replay_always)
    handle = function.submit()
    eventually(lambda: ("fail", "failed") in outcomes(handle), "the other branch has failed")
    handle.signal("cleared")
    assert scene.ended(handle).state == "failed"
    assert sorted(scene.notes()) == ["credit", "debit", "failed"]


def test_a_group_takes_back_the_cancel_of_a_body_that_was_shielded(scene):
    @scene.workflow
    async def function(ctx):
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(ctx.step("fail", lambda: 1 / 0, max_attempts=1))
                with ctx.shield():
                    await ctx.signal("go")
        except Exception:
            return await ctx.step("after", scene.note, "after")

    scene.work()
    handle = function.submit()
    eventually(lambda: outcomes(handle)[:1] == [("fail", "failed")], "the branch has failed")
    handle.signal("go")
    assert handle.result(SECONDS) == "after"


@replays
@pytest.mark.sampled
def test_the_cancel_of_the_task_waits_for_a_branch_that_is_inside_a_shield(scene, replay_always):
    @scene.workflow
    async def function(ctx):
        async def transfer():
            with ctx.shield():
                await ctx.signal("cleared")
                await ctx.step("credit", lambda: scene.note(f"credit, canceled: {ctx.is_canceled}"))
            await ctx.step("notify", scene.note, "notify")

        await asyncio.gather(transfer(), ctx.sleep("nap", HOUR))

    scene.work(replay_always=replay_always)
    handle = function.submit()
    scene.wait_suspended(handle)
    handle.cancel()
    eventually(lambda: ("nap", "canceled") in outcomes(handle), "the other branch has met the cancel")
    handle.signal("cleared")
    assert (scene.ended(handle).state, scene.notes()) == ("canceled", ["credit, canceled: False"])


@pytest.mark.parametrize("end", ["return", "raise", "restart"])
@replays
def test_the_end_waits_for_a_branch_that_is_inside_a_shield(scene, end, replay_always):
    @scene.workflow
    async def function(ctx, is_restarted=False):
        async def transfer():
            with ctx.shield():
                await ctx.sleep("clearing", 0.05)
                await ctx.step("credit", scene.note, "credit")
            await ended.wait()  # a branch goes on during the cleanup
            await ctx.step("notify", scene.note, "notify")

        ended = asyncio.Event()
        if is_restarted:
            return
        await ctx.first(transfer(), ctx.sleep("limit", 0))
        try:
            if end == "raise":
                raise TaskError("too slow", is_retryable=False)
            if end == "restart":
                ctx.restart(is_restarted=True)
        finally:
            if end == "restart":
                with ctx.shield():
                    await ctx.step("finally", scene.note, "finally")
            ended.set()

    scene.work(replay_always=replay_always)
    assert scene.ended(function.submit()).state == ("failed" if end == "raise" else "completed")
    assert sorted(scene.notes()) == (["credit", "finally"] if end == "restart" else ["credit"])


def test_as_completed_gives_each_branch_its_own_child_and_step(scene):
    @scene.task
    def echo(value):
        return value

    @scene.workflow
    async def function(ctx):
        async def branch(key):
            return key, await ctx.call(echo, key) + await ctx.step("upper", str.upper, key)

        results = dict([await one for one in asyncio.as_completed([branch(key) for key in "abcdef"])])
        return "".join(results[key] for key in sorted(results))

    scene.work(replay_always=True)
    assert function.submit().result(SECONDS) == "aAbBcCdDeEfF"


async def as_completed(*branches):
    for one in asyncio.as_completed(branches):
        await one


@pytest.mark.parametrize(
    ("join", "keys", "findings"), [(as_completed, "aaa", 1), (as_completed, "abc", 0), (asyncio.gather, "aaa", 0)]
)
def test_equal_calls_of_unordered_branches_are_a_finding(scene, join, keys, findings):
    @scene.workflow
    async def function(ctx):
        async def branch(key):
            await ctx.step("upper", str.upper, key)
            await ctx.step("ordered", int)

        await ctx.step("first", int)
        await join(*map(branch, keys))

    scene.work()
    assert scene.finding(function.submit(), is_bug=findings).count("may swap the results") == findings


def test_wait_takes_the_tasks_of_calls_and_leaves_a_losing_signal(scene):
    @scene.workflow
    async def function(ctx):
        word, limit = asyncio.create_task(ctx.signal("word")), asyncio.create_task(ctx.sleep("limit", 0.01))
        done, _ = await asyncio.wait({word, limit}, return_when="FIRST_COMPLETED")
        gathered = ctx.step("both", int, 1)
        await asyncio.gather(gathered)
        await ctx.approval("more")
        return done == {limit}, await asyncio.create_task(gathered), await ctx.signal("word")

    scene.work()
    handle = function.submit()
    scene.wait_open(handle, "more")
    handle.signal("word", "kept")
    handle.approve()
    assert handle.result(SECONDS) == [True, 1, "kept"]


@pytest.mark.parametrize("has_branch", [False, True])
def test_canceling_a_branch_that_awaits_a_race_cancels_all_its_members(scene, has_branch):
    @scene.workflow
    async def function(ctx):
        async def napping():
            await ctx.sleep("nap", HOUR)

        async def race():
            await ctx.first(ctx.step("hang", hang, scene, "step"), napping() if has_branch else ctx.sleep("nap", HOUR))

        branch = asyncio.create_task(race())
        await ctx.step("wait", until_noted, scene, "step")
        branch.cancel()
        await asyncio.gather(branch, return_exceptions=True)
        await ctx.step("after", scene.note, "after")

    scene.work()
    handle = function.submit()
    handle.result(SECONDS)
    assert scene.notes() == ["step", "step ended", "after"]
    assert sorted(outcomes(handle)[1:3]) == [("hang", "withdrawn"), ("nap", "withdrawn")]


def test_a_withdrawn_handle_is_a_canceled_future_and_fails_the_task_if_nobody_catches_it(scene):
    @scene.workflow
    async def function(ctx):
        async def branch():
            await ctx.sleep("long", HOUR)

        nap = ctx.sleep("nap", HOUR)
        nap.cancel()
        scene.note([await ctx.first(nap, branch()) is nap, nap.cancelled()])
        await nap

    scene.work()
    ended = scene.ended(function.submit())
    assert (ended.state, set(scene.notes())) == ("failed", {"[True, True]"})
    assert "the function has canceled the sleep nap" in ended.message


def test_the_end_awaits_a_step_in_a_forgotten_task_and_tells_of_a_forgotten_branch(scene):
    @scene.workflow
    async def function(ctx):
        async def branch():
            await ctx.step("hang", hang, scene, "branch")

        flaky = ctx.step("save", lambda: 1 / (scene.count("try") - 1))
        tasks = [asyncio.create_task(flaky), asyncio.create_task(branch())]
        await ctx.step("wait", until_noted, scene, "branch")
        return len(tasks)

    scene.work(slots=2)
    handle = function.submit()
    handle.result(SECONDS)
    assert sorted(outcomes(handle)) == [("hang", "withdrawn"), ("save", "completed"), ("wait", "completed")]
    assert "its branch is canceled at the step hang" in scene.log(handle)


def test_the_error_of_a_branch_counts_only_if_nobody_has_handled_it(scene, caplog):
    @scene.workflow
    async def function(ctx):
        async def branch(text):
            await ctx.sleep(text, 0)
            raise TaskError(text, is_retryable=False)

        handled, _ = asyncio.create_task(branch("handled")), asyncio.create_task(branch("forgotten"))
        await ctx.sleep("later", 0.05)
        await asyncio.gather(handled, return_exceptions=True)

    scene.work()
    handle = function.submit()
    ended = scene.ended(handle)
    assert (ended.state, ended.message) == ("failed", "forgotten")
    assert "TaskError: handled" not in caplog.text


@pytest.mark.parametrize("makes_call", [False, True])
def test_the_error_of_a_branch_that_makes_no_call_counts_too(scene, makes_call):
    @scene.workflow
    async def function(ctx):
        async def branch():
            raise TaskError("forgotten", is_retryable=False)

        forgotten = asyncio.create_task(branch())
        for _ in range(200):  # the worker drops tasks that have ended well
            await asyncio.create_task(asyncio.sleep(0))
        return forgotten.done() and makes_call and await ctx.step("work", int)

    scene.work()
    ended = scene.ended(function.submit())
    assert (ended.state, ended.message) == ("failed", "forgotten")


@groups
def test_an_exception_group_is_a_bug_only_if_it_holds_one(scene, in_group):
    @scene.workflow(max_attempts=1, no_retry_on=KeyError)
    async def function(ctx, is_bug):
        async def branch():
            try:
                await ctx.step("fail", lambda: 1 / 0)
            except StepFailed as failure:
                raise (ValueError if is_bug else KeyError)("why") from failure

        await in_group(branch())

    scene.work()
    assert scene.ended(function.submit(False)).state == "failed"
    assert "ExceptionGroup" in scene.wait_parked(function.submit(True))


def test_a_done_callback_does_not_make_a_step_the_loser_of_a_race(scene, monkeypatch):
    monkeypatch.setattr(leftovers, "OBSERVED_STEP_SECONDS", SECONDS)

    @scene.workflow
    async def function(ctx):
        async def mail():
            machine = ctx._hive_calls().replayer.machine
            await asyncio.to_thread(eventually, lambda: machine._closing, "the end has begun")
            scene.note("mailed")

        background = {sending := asyncio.create_task(ctx.step("mail", mail))}
        sending.add_done_callback(background.discard)
        await ctx.step("save", int)

    scene.work()
    assert (scene.ended(function.submit()).state, scene.notes()) == ("completed", ["mailed"])


@pytest.mark.parametrize(
    ("trouble", "seconds", "warning"),
    [("endless", 0.05, "is canceled"), ("retried", 0.3, "is canceled"), ("failed", SECONDS, "nobody has handled")],
)
def test_a_step_with_a_done_callback_cannot_hold_up_or_fail_the_end(scene, monkeypatch, trouble, seconds, warning):
    monkeypatch.setattr(leftovers, "OBSERVED_STEP_SECONDS", seconds)

    async def work():
        if trouble == "endless":
            await asyncio.Event().wait()
        raise TaskError("down", is_retryable=trouble == "retried")

    @scene.workflow
    async def function(ctx):
        working = asyncio.create_task(ctx.step("work", work, backoff=HOUR, backoff_max=HOUR))
        working.add_done_callback(lambda _: None)
        return "done"

    scene.work()
    handle = function.submit()
    assert handle.result(SECONDS) == "done"
    assert warning in scene.log(handle)


async def gather_calls(ctx, _):
    return await asyncio.gather(ctx.signal("paid"), ctx.signal("paid"), return_exceptions=True)


async def gather_thread(ctx, _, start=asyncio.to_thread):
    job = start(lambda: [ctx.signal("paid"), ctx.signal("paid")])
    return (await asyncio.gather(job, return_exceptions=True))[0]


class FastPool(ThreadPoolExecutor):
    def submit(self, *call):
        job = super().submit(*call)
        job.exception(SECONDS)
        return job


async def gather_fast_job(ctx, _):
    with FastPool() as pool:
        job = asyncio.get_running_loop().run_in_executor(pool, lambda: [ctx.signal("paid"), ctx.signal("paid")])
    return (await asyncio.gather(job, return_exceptions=True))[0]


async def gather_job(ctx, branch):
    return await gather_thread(ctx, branch, lambda job: asyncio.get_running_loop().run_in_executor(None, job))


async def gather_branches(_, branch):
    return await asyncio.gather(branch(), branch(), return_exceptions=True)


async def wait_for_branches(_, branch):
    done, _ = await asyncio.wait([asyncio.create_task(branch()) for _ in range(2)])
    return [task.exception() or task.result() for task in done]


async def gather_throttled(_, branch):
    slot, tasks = asyncio.Semaphore(), []
    for _ in range(2):
        await slot.acquire()
        tasks.append(asyncio.create_task(branch()))
        tasks[-1].add_done_callback(lambda _: slot.release())
    return await asyncio.gather(*tasks, return_exceptions=True)


async def ended(tasks):
    queue = asyncio.Queue()
    for task in tasks:
        task.add_done_callback(queue.put_nowait)
    return [await queue.get() for _ in tasks]


async def gather_late(_, branch):
    tasks = await ended([asyncio.create_task(branch()) for _ in range(2)])
    return await asyncio.gather(*tasks, return_exceptions=True)


async def gather_late_with_job(_, branch):
    tasks = await ended([asyncio.create_task(branch()) for _ in range(2)])
    job = asyncio.get_running_loop().run_in_executor(None, int)
    return (await asyncio.gather(*tasks, job, return_exceptions=True))[:2]


async def await_gather_late(_, branch):
    tasks = [asyncio.create_task(branch()) for _ in range(2)]
    both = asyncio.gather(*tasks, return_exceptions=True)
    await ended(tasks)
    return await both


async def inspect_late(_, branch):
    tasks = await ended([asyncio.create_task(branch()) for _ in range(2)])
    return [task.exception() or task.result() for task in tasks]


async def gather_nested(_, branch):
    inner = asyncio.shield(asyncio.gather(branch(), branch(), return_exceptions=True))
    return (await asyncio.gather(inner, return_exceptions=True))[0]


JOINS = [
    gather_branches,
    wait_for_branches,
    gather_throttled,
    gather_late,
    gather_late_with_job,
    await_gather_late,
    inspect_late,
    gather_nested,
]


@pytest.mark.parametrize(
    "join", [lambda task: asyncio.gather(task, return_exceptions=True), lambda task: asyncio.wait([task])]
)
def test_the_cleanup_after_a_join_runs_when_a_branch_has_restarted(scene, join):
    @scene.workflow
    async def function(ctx, is_restarted=False):
        async def branch():
            await ctx.step("work", int)
            ctx.restart(is_restarted=True)

        if not is_restarted:
            await join(asyncio.create_task(branch()))
            with ctx.shield():
                await ctx.step("flush", scene.note, "flushed")
            await ctx.step("more", scene.note, "went on")

    scene.work()
    assert (scene.ended(function.submit()).state, scene.notes()) == ("completed", ["flushed"])


def test_a_done_callback_cannot_create_a_task_at_a_suspension(scene, caplog):
    @scene.task
    def reversal():
        pass

    @scene.workflow
    async def function(ctx):
        def release(task):
            if not task.cancelled():
                task.exception()
            scene.note("released")

        def reverse(task):
            if task.exception():
                reversal.with_options(idempotency_key="once").submit()

        payment = asyncio.create_task(ctx.signal("paid"))
        payment.add_done_callback(release)
        payment.add_done_callback(reverse)
        await payment

    scene.work()
    scene.wait_suspended(handle := function.submit())
    assert (scene.notes(), len(scene.client.list_tasks(task_type="reversal"))) == (["released"], 0)
    assert "creates the task reversal after its suspension" in scene.log(handle)
    assert [record for record in caplog.records if record.name == "asyncio"] == []


def test_a_task_that_is_created_for_the_suspension_of_a_thread_gives_a_warning(scene):
    @scene.workflow
    def function(ctx):
        with ThreadPoolExecutor(1) as pool:
            if pool.submit(ctx.signal, "paid").exception():
                scene.client.create_task("reverse", idempotency_key="once")

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    assert "creates the task reverse after its suspension" in scene.log(handle)


@pytest.mark.parametrize("in_group", [asyncio.gather, in_anyio_group])
def test_cleanup_that_gathers_suspended_branches_is_not_cut_short(scene, in_group):
    @scene.workflow
    async def function(ctx):
        async def listen():
            await ctx.signal("never")

        async def collect():
            await asyncio.gather(listener, listen(), return_exceptions=True)

        listener = asyncio.create_task(listen())
        background = asyncio.gather(listener, return_exceptions=True)
        try:
            await in_group(listen())
        finally:
            await background
            await collect()
            await asyncio.create_task(collect())
            scene.note("closed")

    scene.work()
    scene.wait_suspended(function.submit())
    assert scene.notes() == ["closed"]


@pytest.mark.parametrize("join", [gather_calls, gather_thread, gather_job, gather_fast_job, *JOINS])
def test_a_suspension_is_never_a_value_and_branches_still_clean_up(scene, join):
    resources = []

    @scene.workflow
    async def function(ctx):
        async def branch():
            resources.append("open")
            try:
                return await ctx.signal("paid")
            finally:
                for _ in range(20):
                    await asyncio.sleep(0)
                resources.pop()

        scene.note(await join(ctx, branch))

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    handle.signal("paid", 1)
    handle.signal("paid", 1)
    assert (scene.ended(handle).state, scene.notes(), resources) == ("completed", ["[1, 1]"], [])


@pytest.mark.parametrize("members", ["calls", "coroutines"])
@pytest.mark.parametrize("in_branch", [False, True])
@pytest.mark.sampled
def test_a_caught_gather_drops_the_failure_that_its_other_group_still_holds(scene, members, in_branch):
    async def through(awaitable):
        return await awaitable

    @scene.workflow
    async def function(ctx):
        def group(name):
            calls = [ctx.step(name, lambda: 1 / 0, max_attempts=1), ctx.signal(name)]
            both = ctx.all(calls if members == "calls" else map(through, calls))
            return through(both) if in_branch else both

        try:
            await asyncio.gather(group("first"), group("second"))
        except StepFailed:
            return "caught"

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    handle.signal("first")
    assert handle.result(SECONDS) == "caught"


@groups
@pytest.mark.parametrize("error", [KeyError, TaskError])
@pytest.mark.sampled
def test_a_run_is_told_of_a_call_that_a_past_error_has_canceled(scene, in_group, error):
    @scene.workflow(backoff=0.01)
    async def function(ctx):
        async def fail_once():
            await ctx.step("first", int)
            if scene.count("pass") == 1:
                raise error("once")

        await in_group(ctx.sleep("nap", HOUR), fail_once())

    scene.work()
    handle = function.submit()
    eventually(lambda: scene.wait_parked(handle).count("has canceled the sleep nap") == 1, "it is told")
    handle.cancel()
    assert scene.ended(handle).state == "canceled"


def test_a_retry_is_parked_for_the_call_that_its_finally_has_canceled(scene):
    @scene.workflow(backoff=0.01)
    async def function(ctx):
        reminder = asyncio.create_task(ctx.sleep("reminder", HOUR))
        try:
            await ctx.step("first", int)
            if scene.count("pass") == 1:
                raise TaskError("once")
            return await ctx.step("second", str, "ok")
        finally:
            reminder.cancel()
            await asyncio.wait([reminder])

    scene.work()
    assert "an earlier attempt has canceled the sleep reminder" in scene.wait_parked(function.submit())


@replays
def test_a_cancel_that_follows_outside_work_is_repeated_by_a_replay(scene, replay_always):
    @scene.workflow
    async def function(ctx):
        nap = asyncio.create_task(ctx.sleep("nap", HOUR))
        await ctx.step("first", int)
        for _ in range(20):
            await asyncio.to_thread(int)
        nap.cancel()
        await asyncio.wait([nap])
        await ctx.sleep("replay", 0.01)

    scene.work(replay_always=replay_always)
    handle = function.submit()
    handle.result(SECONDS)
    assert "an earlier attempt" not in scene.log(handle)


def test_a_stopped_step_tells_of_its_unfinished_thread_job(scene):
    async def charge():
        await asyncio.to_thread(lambda: scene.note("charging") and scene.wait_note("ended"))

    @scene.workflow
    async def function(ctx):
        await ctx.first(ctx.step("charge", charge), ctx.step("wait", until_noted, scene, "charging"))

    scene.work()
    handle = function.submit()
    handle.result(SECONDS)
    scene.note("ended")
    assert "the step charge was stopped, but its thread job runs on" in scene.log(handle)


def test_a_shield_that_a_generator_leaves_open_is_a_finding(scene):
    @scene.workflow
    async def function(ctx):
        async def pages():
            with ctx.shield():
                yield 1

        await ctx.step("before", int)
        async for _ in pages():
            break
        await ctx.step("after", int)

    scene.work()
    assert "its own task stays shielded" in scene.wait_parked(function.submit())


def test_a_workflow_that_returns_before_any_call_tells_of_its_unfinished_branch(scene):
    @scene.workflow
    async def function(ctx):
        async def branch():
            await ctx.step("mail", scene.note, "mailed")

        return asyncio.create_task(branch()).done()

    scene.work()
    handle = function.submit()
    assert handle.result(SECONDS) is False
    assert "the function has ended, so" in scene.log(handle)
    assert scene.notes() == []


@pytest.mark.parametrize(
    "join", [lambda one: asyncio.gather(one, return_exceptions=True), lambda one: asyncio.wait([one])]
)
def test_the_code_after_a_suspended_join_does_not_run(scene, join):
    @scene.workflow
    async def function(ctx):
        await join(asyncio.create_task(ctx.signal("go")))
        scene.note("released")

    scene.work()
    scene.wait_suspended(function.submit())
    assert scene.notes() == []


@pytest.mark.parametrize(("method", "makes_call"), [("exception", False), ("exception", True), ("result", True)])
def test_a_function_that_goes_on_after_the_suspension_of_its_thread_gets_a_warning(scene, method, makes_call):
    @scene.workflow
    def function(ctx):
        with ThreadPoolExecutor() as pool:
            getattr(pool.submit(ctx.signal, "go"), method)()
        if makes_call:
            ctx.step("next", int)

    scene.work()
    handle = function.submit()
    scene.wait_suspended(handle)
    assert ("one of its threads was suspended" in scene.log(handle)) == (method == "exception")
