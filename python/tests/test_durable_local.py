"""Durable functions without a node: direct calls, eager mode and replay()."""

import asyncio
import json

import pytest
from durable_scene import as_async, as_plain
from unprefixed import workflow

from hive_orchestration import (
    Approval,
    Context,
    DivergedError,
    InvalidArgumentError,
    Restarted,
    StepFailed,
    TaskError,
)
from hive_orchestration.testing import Replay, eager, replay

styles = pytest.mark.parametrize("style", [as_plain, as_async])


def called(function, *args):
    value = function(*args)
    return asyncio.run(value) if function.is_async else value


def journal_of(*names):
    keys = [{"kind": "step", "name": name, "count": 1} for name in names]
    return [{"key": key, "number": at, "outcome": "completed", "value": at} for at, key in enumerate(keys, 1)]


@styles
def test_a_direct_call_runs_steps_and_children_in_place_and_skips_time(style):
    tries = []

    @workflow
    def double(ctx, number):
        return ctx.step("double", lambda: number * 2)

    @workflow
    @style
    def function(ctx, number):
        with pytest.raises(StepFailed, match="ZeroDivisionError"):
            yield ctx.step("fail", lambda: tries.append(1) or 1 / 0, max_attempts=2, backoff=3600)
        long, short = ctx.start(ctx.sleep, "long", 7200), ctx.start(ctx.sleep, "short", 3600)
        is_short_first = (yield ctx.first(long, short)) is short
        return (yield ctx.call(double, number)), is_short_first, (yield ctx.signal("no", timeout=60, default=None))

    assert [called(function, 2), called(function, 3)] == [(4, True, None), (6, True, None)]
    assert len(tries) == 4


@styles
def test_a_test_gives_signals_and_answers_by_its_context(style):
    @workflow
    @style
    def function(ctx):
        answers = (yield ctx.approval("release")), (yield ctx.approval("release"))
        return (yield ctx.signal("steer")), answers

    rejection = Approval(
        approved=False, timed_out=False, message="no", data=[1], by="user ci", at="2026-01-01T00:00:00Z"
    )
    with Context(signals={"steer": ["left"]}, approvals={"release": [rejection, True]}):
        assert called(function) == ("left", (rejection, Approval(approved=True)))
    with pytest.raises(TaskError, match="waits for the approval 'release'"):
        called(function)


@styles
def test_eager_mode_keeps_the_journal_over_attempts_and_restarts(style):
    ran = []

    @workflow
    @style
    def function(ctx, rounds):
        yield ctx.step("once", ran.append, rounds)
        if ctx.attempt == 1:
            raise TaskError("again")
        if rounds:
            ctx.restart(rounds=rounds - 1)
        return "done"

    with eager():
        assert function.submit(2).result() == "done"
    assert ran == [2, 1, 0]
    with pytest.raises(Restarted) as restart:
        called(function, 1)
    assert restart.value.payload == {"rounds": 0}


@styles
def test_replay_checks_code_against_a_journal_and_runs_no_step(style, tmp_path):
    @workflow
    @style
    def function(ctx, names):
        values = []
        for name in names:
            values.append((yield ctx.step(name, pytest.fail)))
        return values

    saved = tmp_path / "journal.json"
    for encoding in ("utf-16", "utf-8-sig", "utf-8"):
        saved.write_text(json.dumps({"journal": {"entries": journal_of("a", "b")}}), encoding=encoding)
        assert replay(function, saved, "ba") == Replay(is_finished=True, result=[2, 1])
    assert replay(function, journal_of("a"), "abc") == Replay(is_finished=False, next=("b",))
    for names in ("a", "acb"):
        with pytest.raises(DivergedError, match="does not ask for b"):
            replay(function, saved, names)
    with pytest.raises(InvalidArgumentError, match="journal"):
        replay(function, [1], "a")


def test_programs_keep_their_own_uses_of_the_new_names():
    class Fake(Context):
        def __init__(self):
            super().__init__()
            self.step, self.start, self.step_key = 1, 2, 3

    @workflow
    def function(ctx, step, call):
        return step, call, ctx.step, ctx.start, ctx.step_key, ctx.step_name

    with Fake():
        assert function(step="s", call="c") == ("s", "c", 1, 2, 3, "")


def test_wrong_arguments_name_their_field():
    ctx = Context()
    calls = {
        "function": lambda: ctx.step("name", "not callable"),
        "duration": lambda: ctx.sleep("name", "an hour"),
        "by": lambda: ctx.approval("name", by="alice"),
        "child": lambda: ctx.call(print),
        "handles": lambda: ctx.all([1]),
        "payload": lambda: ctx.call("type", object()),
        "on_change": lambda: workflow(print, on_change="stop"),
    }
    for field, call in calls.items():
        with pytest.raises(InvalidArgumentError) as failure:
            call()
        assert failure.value.field == field
