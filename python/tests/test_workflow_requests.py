"""``ctx.request``, its answers, and ``ctx.publish``."""

import asyncio
import dataclasses
from concurrent.futures import ThreadPoolExecutor

import pytest
from durable_scene import in_all_modes, only_async, only_plain, outcomes, scene  # noqa: F401
from waiting_for import SECONDS, eventually

from hive_orchestration import (
    Context,
    FailedPreconditionError,
    InvalidArgumentError,
    Request,
    RequestRejectedError,
    TaskError,
    Worker,
)
from hive_orchestration.testing import replay

# ruff: noqa: F811 - the fixture is imported

HOUR = 3600


@dataclasses.dataclass
class Item:
    count: int


@in_all_modes
def test_a_reply_comes_with_what_was_published_before_it(scene):
    def function(ctx):
        seen = []
        while (request := (yield ctx.request("add", result_type=Item))).expects_reply:
            if not request.value.count:
                yield request.reject("not zero")
                continue
            seen.append((yield ctx.step("note", scene.note, request.value.count)))
            ctx.publish("seen", seen)
            seen.append("added after the copy")
            yield request.reply(Item(len(seen)))
            seen.pop()
        yield request.reply("goes nowhere")

    function = scene.workflow(function)
    handle = function.submit()
    scene.work(replay_always=True)
    assert (handle.request("add", Item(5), timeout=SECONDS), handle.published("seen")) == ({"count": 2}, [5])
    with pytest.raises(RequestRejectedError, match="not zero"):
        handle.request("add", Item(0), timeout=SECONDS)
    assert (handle.request("add", Item(6), timeout=SECONDS), handle.published("seen")) == ({"count": 3}, [5, 6])
    handle.signal("add", Item(1))
    handle.result(SECONDS)
    assert scene.notes() == ["5", "6"]
    assert [name for name, _ in outcomes(handle) if "reply" in name] == ["add.reply:1", "add.reply:2", "add.reply:3"]
    assert replay(function, handle.journal()).is_finished


def test_a_request_can_time_out_or_lose_a_race_and_leaves_no_open_timeout(scene):
    @scene.workflow
    def function(ctx):
        assert (yield ctx.request("ask", timeout=0)) is None
        loser, timer = ctx.start(ctx.request, "ask"), ctx.start(ctx.sleep, "pause", 0)
        assert (yield ctx.first(loser, timer)) is timer
        while request := (yield ctx.request("ask", timeout=HOUR)):
            yield request.reply(isinstance(request, Request) and request.name)

    handle = function.submit()
    scene.work()
    for _ in range(3):
        scene.wait_suspended(handle)
        assert handle.request("ask", timeout=SECONDS) == "ask"
    scene.wait_suspended(handle)
    timeouts = [entry.outcome or "open" for entry in handle.journal() if entry.kind == "timeout"]
    assert timeouts == ["completed", "withdrawn", "withdrawn", "withdrawn", "open"]
    found = Worker(tasks=[function]).rehearse()
    assert (found.checked, list(found)) == (1, [])


def test_a_request_that_does_not_fit_is_rejected_and_the_next_one_is_served(scene):
    @scene.workflow
    def function(ctx):
        request = yield ctx.request("add", timeout=HOUR, result_type=Item)
        yield request.reply(request.value.count)

    handle = function.submit()
    scene.work()
    scene.wait_suspended(handle)
    with pytest.raises(RequestRejectedError):
        handle.request("add", {"count": "many"}, timeout=SECONDS)
    assert handle.request("add", {"count": 2}, timeout=SECONDS) == 2


def test_a_second_answer_parks_the_run_but_a_refused_value_is_no_answer(scene):
    @scene.workflow
    def function(ctx):
        request = yield ctx.request("ask")
        for value in (object(), "x" * 2**20):
            with pytest.raises(InvalidArgumentError, match="field: value"):
                request.reply(value)
        yield request.reply("first")
        yield request.reject("second")

    handle = function.submit()
    scene.work(replay_always=True)
    assert handle.request("ask", timeout=SECONDS) == "first"
    assert "answers the signal ask twice" in scene.wait_parked(handle)


def test_a_shielded_reply_is_sent_after_a_cancel(scene):
    @scene.workflow
    def function(ctx):
        request = yield ctx.request("ask")
        try:
            yield ctx.sleep("think", HOUR)
        finally:
            ctx.publish("stage", "canceled")
            with ctx.shield():
                yield request.reply("gave up")

    handle = function.submit()
    scene.work()
    with ThreadPoolExecutor() as pool:
        asked = pool.submit(handle.request, "ask", timeout=SECONDS)
        scene.wait_open(handle, "think")
        scene.wait_suspended(handle)
        assert handle.published() == {}  # although the suspension has run the finally block
        handle.cancel()
        assert asked.result() == "gave up"
    assert (scene.ended(handle).state, handle.published()) == ("canceled", {"stage": "canceled"})


@only_plain
def test_a_request_is_marked_as_taken_before_its_effects(scene):
    @scene.workflow
    def function(ctx):
        request = yield ctx.request("ask")
        yield request.reply((yield ctx.step("look", lambda: scene.client.explain_task(ctx.task_id))))

    handle = function.submit()
    scene.work()
    assert "not taken" not in str(handle.request("ask", timeout=SECONDS))


@only_plain
def test_threads_can_answer_requests(scene):
    @scene.workflow
    def function(ctx):
        def answer(name):
            request = ctx.request(name)
            ctx.publish(name, request.value)
            request.reply(name)

        with ThreadPoolExecutor() as pool:
            list(pool.map(answer, "ab"))

    handle = function.submit()
    scene.work()
    for name in "ba":
        assert (handle.request(name, 7, timeout=SECONDS), handle.published(name)) == (name, 7)
    handle.result(SECONDS)


@in_all_modes
def test_published_values_are_visible_during_a_step_and_outlast_restarts_and_failures(scene):
    @scene.workflow
    def function(ctx, is_first=True):
        if not is_first:
            ctx.publish("stage", "failed")
            raise TaskError("no", is_retryable=False)
        ctx.publish("stage", "working")
        yield ctx.step("work", scene.wait_note, "seen")
        ctx.publish("kept", {"a": 1})
        ctx.restart(is_first=False)

    handle = function.submit()
    scene.work()
    eventually(lambda: handle.published("stage") == "working", "the stage is published")
    scene.note("seen")
    assert (scene.ended(handle).state, handle.published()) == ("failed", {"kept": {"a": 1}, "stage": "failed"})


@only_async
def test_a_replay_of_changed_code_adds_its_names_and_turns_nothing_back(scene):
    def version(is_new):
        @scene.workflow
        async def function(ctx):
            ctx.publish("count", 0)
            if is_new:
                ctx.publish("added", True)
                await ctx.changed("guard")
            for count in range(1, 4):
                request = await ctx.request("next")
                ctx.publish("count", count)
                await request.reply()
            await asyncio.gather(ctx.signal("end"))

        return function

    handle = version(is_new=False).submit()
    worker = scene.work()
    for _ in range(2):
        handle.request("next", timeout=SECONDS)
    scene.wait_suspended(handle)
    worker.stop()
    assert worker.wait(SECONDS)
    version(is_new=True)
    scene.work()
    before = handle.published_state()
    with ThreadPoolExecutor() as pool:
        change = pool.submit(handle.published_state, after=before.revision, timeout=SECONDS)
        handle.request("next", timeout=SECONDS)
        assert change.result().values == {"added": True, "count": 3}


@only_plain
def test_many_removed_names_fit_and_names_from_before_a_restart_count(scene):
    @scene.workflow
    def function(ctx, generation=0):
        for index in range(100):
            ctx.publish(f"passing {index}", index)
            ctx.publish(f"passing {index}", None)
        for index in range(20):
            ctx.publish(f"{generation}.{index}", index)
        yield ctx.step("work", scene.note, generation)
        ctx.restart(generation=generation + 1)

    handle = function.submit()
    scene.work()
    assert "the published state would have 40 names" in scene.wait_parked(handle)
    assert (len(handle.published()), scene.notes()) == (20, ["0"])


def test_publish_refuses_bad_places_names_and_sizes_at_once():
    ctx = Context()
    for name, value, text in [("", 1, "field: name"), ("a", object(), "JSON"), ("a", "x" * 2**20, "1 MiB")]:
        with pytest.raises(InvalidArgumentError, match=text):
            ctx.publish(name, value)
    for index in range(32):
        ctx.publish(str(index), index)
    with pytest.raises(InvalidArgumentError, match="at most 32 names"):
        ctx.publish("more", 1)

    def body():
        with pytest.raises(FailedPreconditionError, match="inside a step"):
            ctx.publish("0", 1)

    ctx.step("body", body, max_attempts=1)


def test_should_restart_counts_results_and_their_size():
    ctx = Context(signals={"small": range(1000)})
    assert [index for index in range(1000) if ctx.signal("small") and ctx.should_restart] == [999]
    ctx = Context(signals={"large": ["x" * (2**20 - 2)] * 8})
    assert [index for index in range(8) if ctx.signal("large") and ctx.should_restart] == [7]


@pytest.mark.parametrize(("number", "size"), [(-12, 3), (0.25, 4), (1e22, 5), (False, 5)])
@pytest.mark.parametrize("missing", [0, 1])
@pytest.mark.sampled
def test_should_restart_counts_the_bytes_of_a_number(number, size, missing):
    ctx = Context(signals={"value": ["x" * (2**20 - 2)] * 7 + ["x" * (2**20 - 2 - size - missing), number]})
    for _ in range(9):
        ctx.signal("value")
    assert ctx.should_restart == (not missing)


def test_a_released_subclass_keeps_attributes_with_the_new_names():
    class Own(Context):
        def __init__(self):
            super().__init__()
            self.request = self.batch = self.should_restart = self._calls = self._new_calls = "own"

    assert {Own().request, Own().batch, Own().should_restart} == {"own"}
    assert Own().step("add", sum, [1, 2]) == 3
