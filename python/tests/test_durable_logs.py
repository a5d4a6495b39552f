"""What durable functions log while they replay."""

from durable_scene import in_all_modes, result, scene  # noqa: F401
from waiting_for import SECONDS

# ruff: noqa: F811 - the fixture is imported


@in_all_modes
def test_the_log_is_silent_during_replay(scene):
    @scene.workflow
    def function(ctx):
        for name in "abc":
            ctx.log(f"before {name}")
            yield ctx.step(name, ctx.log, f"in {name}")
        ctx.log("end")

    scene.work(replay_always=True)
    handle = function.submit()
    handle.result(SECONDS)
    lines = [f"{place} {name}" for name in "abc" for place in ("before", "in")]
    assert scene.client.get_task_logs(handle.task_id).splitlines() == [*lines, "end"]


@in_all_modes
def test_the_log_is_silent_while_only_signals_and_open_waits_lie_ahead(scene):
    @scene.workflow
    def function(ctx):
        ctx.log("start")
        for _ in range(2):
            ctx.log(f"got {(yield ctx.signal('line'))}")
        approval = ctx.start(ctx.approval, "ship")
        ctx.log(f"got {(yield ctx.signal('early'))}")
        yield result(approval)
        ctx.log("end")

    scene.work()
    handle = function.submit()
    for name, value in [("early", 3), ("line", 1), ("line", 2)]:
        scene.wait_suspended(handle)
        scene.client.signal_task(handle.task_id, name, value)
    scene.wait_suspended(handle)
    scene.client.approve_task(handle.task_id)
    assert scene.ended(handle).attempt == 4
    assert scene.client.get_task_logs(handle.task_id).splitlines() == ["start", "got 1", "got 2", "got 3", "end"]


def test_the_log_of_a_step_is_kept_when_it_is_tried_again_after_a_suspension(scene):
    @scene.workflow
    def function(ctx):
        def flaky():
            ctx.log("trying")
            return 1 / (scene.count("try") - 1)

        yield ctx.step("flaky", flaky, backoff=0.05)

    scene.work()
    handle = function.submit()
    assert scene.ended(handle).attempt == 2
    assert scene.client.get_task_logs(handle.task_id).splitlines().count("trying") == 2
