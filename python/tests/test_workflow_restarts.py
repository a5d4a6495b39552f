"""The cleanup that a restart passes through."""

import asyncio
from contextlib import asynccontextmanager, suppress

import pytest
from durable_scene import in_all_modes, only_async, scene  # noqa: F401 - a fixture
from test_workflow_local import directly, dry, eagerly, styles
from unprefixed import workflow
from waiting_for import SECONDS

from hive_orchestration import Restarted, TaskError

# ruff: noqa: F811 - the fixture is imported


def rounds(release):
    def function(ctx, is_restarted=False):
        if is_restarted:
            return "restarted"
        try:
            ctx.restart(is_restarted=True)
        finally:
            yield ctx.sleep("settle", 0.01)
            yield ctx.step("release", release, "released", max_attempts=1)

    return function


@in_all_modes
def test_a_workflow_cleans_up_before_it_restarts(scene):
    function = scene.workflow(rounds(scene.note))
    scene.work(replay_always=True)
    assert (function.submit().result(SECONDS), scene.notes()) == ("restarted", ["released"])


def test_a_cleanup_that_fails_prevents_the_restart(scene):
    function = scene.workflow(rounds(int))
    scene.work()
    ended = scene.ended(function.submit())
    assert (ended.state, "the step release failed" in ended.message) == ("failed", True)


@styles
def test_the_cleanup_runs_without_a_node(style):
    notes = []
    function = workflow(style(rounds(notes.append)))
    with pytest.raises(Restarted):
        directly(function)
    assert (eagerly(function), dry(function).next, notes) == ("restarted", ("settle",), ["released"] * 2)


@styles
def test_a_loop_that_catches_its_restart_is_a_bug(style):
    @workflow
    @style
    def function(ctx):
        while True:
            yield ctx.step("work", int)
            with suppress(BaseException):
                ctx.restart()

    with pytest.raises(TaskError, match="must not catch Restarted"):
        directly(function)


@only_async
@pytest.mark.parametrize("way", ["gather", "all", "first", "group", "signal", "event"])
@pytest.mark.sampled
def test_the_restart_of_a_branch_unwinds_that_branch_first_and_then_the_others(scene, way):
    @scene.workflow
    async def function(ctx, is_restarted=False):
        async def release(name):
            await ctx.sleep(f"settle {name}", 0.01)
            await ctx.step("release", scene.note, name)

        @asynccontextmanager
        async def holding(name):
            try:
                yield
            finally:
                await asyncio.gather(release(name))

        async def restarting():
            async with holding("inner"):
                await ctx.sleep("round", 0)
                ctx.restart(is_restarted=True)

        async def waiting():
            async with holding("other"):
                await ctx.signal("never")

        if is_restarted:
            return "restarted"
        async with holding("outer"):
            if way == "group":
                async with asyncio.TaskGroup() as group:
                    group.create_task(restarting())
                    group.create_task(waiting())
            tasks = [asyncio.create_task(restarting()), asyncio.create_task(waiting())]
            await {
                "gather": lambda: asyncio.gather(*tasks),
                "all": lambda: ctx.all(tasks),
                "first": lambda: ctx.first(tasks),
                "signal": lambda: ctx.signal("nor this"),
                "event": asyncio.Event().wait,
            }[way]()
        return "went on"

    scene.work(replay_always=True)
    assert function.submit().result(SECONDS) == "restarted"
    assert (scene.notes()[0], sorted(scene.notes()[1:])) == ("inner", ["other", "outer"])


def test_a_step_that_starts_after_a_request_runs_before_the_restart(scene):
    @scene.workflow
    def function(ctx, is_restarted=False):
        if not is_restarted:
            yield ctx.request("go")
            ctx.start(ctx.step, "mail", scene.note, "mailed")
            ctx.restart(is_restarted=True)

    handle = function.submit()
    handle.signal("go")
    scene.work()
    assert (scene.ended(handle).state, scene.notes()) == ("completed", ["mailed"])
