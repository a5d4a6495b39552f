"""A retry repeats an undo that has failed for good, although other work has followed it."""

from contextlib import suppress

import pytest
from durable_scene import only_async, scene  # noqa: F401

from hive_orchestration import StepFailed, TaskError

# ruff: noqa: F811 - the fixture is imported


def trip_of(scene, *, catches=()):
    """Books a car and a hotel, and fails at the signal "go". The hotel's undo fails until "repaired" is noted."""

    def undo_hotel():
        if "repaired" not in scene.notes():
            raise TaskError("the account is locked", is_retryable=False)
        scene.note("undo hotel")

    async def book_hotel(ctx):
        async with ctx.undo("undo hotel", undo_hotel):
            await ctx.step("hotel", scene.note, "hotel")
            await ctx.signal("go")
            raise NoFlightError("no flight", is_retryable=False)

    async def trip(ctx):
        try:
            async with ctx.undo("undo car", scene.note, "undo car"):
                await ctx.step("car", scene.note, "car")
                with suppress(*catches):
                    await book_hotel(ctx)
                await ctx.step("train", scene.note, "train")
        except StepFailed:
            with ctx.shield():
                await ctx.step("alert", scene.note, "alert")
            raise

    return scene.workflow(trip)


class NoFlightError(TaskError):
    pass


def fail_and_retry(scene, trip, end):
    scene.work()
    scene.wait_suspended(handle := trip.submit())
    handle.cancel() if end == "canceled" else handle.signal("go")
    assert (scene.ended(handle).state, scene.notes()) == (end, ["car", "hotel", "undo car", "alert"])
    scene.client.retry_task(handle.task_id)
    assert (scene.ended(handle).state, len(scene.notes())) == (end, 4)
    scene.note("repaired")
    scene.client.retry_task(handle.task_id)
    return handle


@only_async
@pytest.mark.parametrize("end", ["failed", "canceled"])
def test_a_retry_repeats_only_the_inner_undo(scene, end):
    handle = fail_and_retry(scene, trip_of(scene), end)
    assert (scene.ended(handle).state, scene.notes()[5:]) == (end, ["undo hotel"])


@only_async
def test_a_run_does_not_go_on_without_what_its_outer_undo_has_undone(scene):
    handle = fail_and_retry(scene, trip_of(scene, catches=[NoFlightError]), "failed")
    message = scene.wait_parked(handle)
    assert "has run the undo undo car" in message
    assert "restore the code, which a cancel needs too" in message
    assert scene.notes()[5:] == ["undo hotel"]
