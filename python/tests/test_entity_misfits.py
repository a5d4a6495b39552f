"""One bad message must neither stop an entity or a batch, nor go unnoticed."""

import asyncio
import collections
import urllib.request
from typing import Optional

import pydantic
import pytest
from durable_scene import in_all_modes, only_async, only_plain, scene  # noqa: F401
from unprefixed import workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, InternalError, InvalidArgumentError, RequestRejectedError
from hive_orchestration.messages.exchange import Reply
from hive_orchestration.testing import replay

# ruff: noqa: F811 - the fixture is imported

HOUR = 3600
LONG_INTEGER = "9" * 5000
FLAWED = [f'{{"n":[{LONG_INTEGER}]}}', "1e999", "[" * 160 + "]" * 160]


def append(ctx, state, value):
    state.append(value)
    return state


def send_text(scene, key, name, text):
    """Sends JSON that the client would refuse to write."""
    body = f'{{"unique_key":"{key}","name":"{name}","value":{text}}}'.encode()
    urllib.request.urlopen(f"{scene.server.url}/api/v1/signals", body, timeout=SECONDS).close()


@in_all_modes
def test_an_entity_rejects_values_that_python_cannot_read(scene):
    @scene.workflow
    def log(ctx, state):
        yield ctx.serve(state, {"add": append})

    keyed = log.keyed("log", [])
    handle = log.handle(keyed.signal("add", 1).task_id)
    for text in FLAWED:
        send_text(scene, "log", "add", text)
    scene.work(slots=2)
    assert keyed.request("add", 2, timeout=SECONDS) == [1, 2]
    send_text(scene, "log", "add", LONG_INTEGER)
    assert keyed.request("add", 3, timeout=SECONDS) == [1, 2, 3]
    eventually(lambda: "an integer of 5,000 digits" in scene.log(handle), "it is logged")
    assert not replay(log, handle.journal(), []).is_finished


@only_plain
def test_a_batch_skips_values_that_python_cannot_read(scene):
    def function(ctx):
        return ctx.batch("edit", max_wait=HOUR, max_size=2)

    function = scene.workflow(function)
    handle = function.handle(function.keyed("batch").signal("edit", 1).task_id)
    for text in [*FLAWED, "2"]:
        send_text(scene, "batch", "edit", text)
    scene.work()
    assert handle.result(SECONDS) == [1, 2]
    assert scene.log(handle).count("the batch skips a signal") == len(FLAWED)


@only_plain
def test_a_workflow_goes_on_without_an_unreadable_signal(scene):
    @scene.workflow
    def function(ctx):
        return ctx.signal("go")

    handle = function.handle(function.keyed("waiter").signal("other").task_id)
    for text in (LONG_INTEGER, "2"):
        send_text(scene, "waiter", "go", text)
    scene.work()
    assert handle.result(SECONDS) == 2


def test_a_long_integer_elsewhere_is_named_as_the_cause():
    with pytest.raises(InternalError, match="cannot be read: an integer of 5,000 digits"):
        Reply(200, "application/json", f'{{"result":{{"payload":{LONG_INTEGER}}}}}'.encode()).json()


@only_async
@pytest.mark.parametrize("work", ["child", "step", "task", "listed error"])
@pytest.mark.sampled
def test_awaiting_canceled_work_or_a_listed_error_rejects_the_request(scene, work):
    async def give_up(ctx, state, _):
        state.append("undone")
        if work == "listed error":
            raise ValueError("canceled by the bank")
        slow = ctx.start("nobody") if work == "child" else ctx.start(ctx.step, "slow", asyncio.sleep, HOUR)
        slow = asyncio.create_task(asyncio.wait_for(slow, None)) if work == "task" else slow
        await ctx.first(slow, ctx.sleep("limit", 0.01))
        slow.cancel()
        await slow

    @scene.workflow(no_retry_on=(ValueError,))
    async def log(ctx, state):
        await ctx.serve(state, {"add": append, "give up": give_up})

    handle = log.submit([])
    scene.work()
    with pytest.raises(RequestRejectedError, match="canceled"):
        handle.request("give up", timeout=SECONDS)
    scene.wait_suspended(handle)
    assert handle.request("add", 1, timeout=SECONDS) == [1]


@only_async
@pytest.mark.parametrize("canceler", ["client", "function"])
def test_a_cancel_of_the_entity_lets_its_handler_finish(scene, canceler):
    async def hold(ctx, state, _):
        ctx.start("nobody").cancel()
        await ctx.signal("release")
        state.append("held")

    @scene.workflow
    async def log(ctx, state):
        serving = asyncio.ensure_future(ctx.serve(state, {"hold": hold}))
        await ctx.first(serving, ctx.signal("stop"))
        serving.cancel()
        await asyncio.wait([serving])
        return serving.cancelled()

    handle = log.submit([])
    handle.signal("hold")
    scene.work()
    handle.wait_until_asked("release", timeout=SECONDS)
    if canceler == "client":
        handle.cancel()
        handle.signal("release")
        assert scene.ended(handle).state == "canceled"
    else:
        handle.signal("stop")
        handle.signal("release")
        assert handle.result(SECONDS) is True
    assert handle.published("state") == ["held"]


@pytest.mark.parametrize("restart_every", [None, 1])
def test_messages_without_a_handler_are_logged_and_kept(scene, restart_every):
    def version(*names):
        @scene.workflow
        def log(ctx, state):
            yield ctx.serve(state, dict.fromkeys(names, append), idle=HOUR, restart_every=restart_every)

        return log

    handle = version("add").submit([])
    for name in ("viewed", "viewed", "add"):
        handle.signal(name, name)
    worker = scene.work()
    eventually(lambda: "no handler for 'viewed', so its messages pile up: 2;" in scene.log(handle), "it is logged")
    worker.stop()
    assert worker.wait(SECONDS)
    assert "'add'" not in scene.log(handle)
    version("add", "viewed")
    scene.work(replay_always=True)
    assert handle.request("add", "last", timeout=SECONDS) == ["add", "viewed", "viewed", "last"]


def test_a_direct_call_heeds_listed_errors_and_the_default():
    def add(ctx, state, value):
        state["total"] += int(value)

    @workflow(no_retry_on=(ValueError,))
    def total(ctx, state={"total": 0}):  # noqa: B006 - serve does not change a default
        return ctx.serve(state, {"add": add}, idle=HOUR)

    for arguments in ((), (), ({},)):
        with Context(signals={"add": ["bad", "2"]}):
            assert total(*arguments) == {"total": 2}


class Wallet(pydantic.BaseModel):
    cents: int = pydantic.Field(0, ge=0)


class CheckedWallet(Wallet, validate_assignment=True):
    pass


@only_plain
@pytest.mark.parametrize("kind", [Wallet, CheckedWallet])
def test_breaking_a_constraint_of_the_state_rejects_the_request(scene, kind):
    def add(ctx, state, cents):
        state.cents += cents
        return state.cents

    @scene.workflow
    def wallet(ctx, state: kind):
        ctx.serve(state, {"add": add})

    handle = wallet.submit(kind(cents=1))
    scene.work()
    with pytest.raises(RequestRejectedError, match="greater than or equal to 0"):
        handle.request("add", -2, timeout=SECONDS)
    assert handle.request("add", 5, timeout=SECONDS) == 6


class Recent(pydantic.BaseModel):
    last: collections.deque[int] = pydantic.Field(default_factory=lambda: collections.deque(maxlen=2))


@pytest.mark.parametrize("arguments", [(), (Recent(last=[1]),)])
def test_a_deque_that_would_lose_its_bound_is_refused(arguments):
    @workflow
    def recent(ctx, state: Optional[Recent] = None):
        ctx.serve(Recent() if state is None else state, {"add": append})

    with pytest.raises(InvalidArgumentError, match=r"state\.last would lose its maxlen"):
        replay(recent, [], *arguments)
