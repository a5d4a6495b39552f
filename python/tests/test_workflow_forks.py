"""Durable calls in a process that a function has forked."""

import multiprocessing

import pytest
from durable_scene import scene  # noqa: F401
from waiting_for import SECONDS

from hive_orchestration import Context, FailedPreconditionError

# ruff: noqa: F811 - the fixture is imported


def exit_code_of(child):
    process = multiprocessing.get_context("fork").Process(target=child)
    process.start()
    process.join(SECONDS / 2)
    process.kill()
    return process.exitcode


@pytest.mark.parametrize("scene", ["plain", "plain-processes"], indirect=True)
def test_a_forked_process_is_refused_and_its_parent_goes_on(scene):
    @scene.workflow
    def function(ctx):
        handle = ctx.start(ctx.signal, "never")

        def child():
            for call in (
                lambda: ctx.sleep("nap", 0.01),
                lambda: ctx.step("step", int),
                lambda: ctx.signal("signal"),
                lambda: ctx.request("request"),
                lambda: ctx.approval("approval"),
                lambda: ctx.batch("batch", max_wait=1),
                lambda: ctx.serve({}, {}),
                lambda: ctx.call("other"),
                lambda: ctx.start(ctx.sleep, "nap", 1),
                lambda: ctx.all([handle]),
                lambda: ctx.first(handle),
                lambda: ctx.changed("change"),
                lambda: ctx.should_restart,
                ctx.shield,
                ctx.restart,
                handle.result,
                handle.cancel,
            ):
                with pytest.raises(FailedPreconditionError, match="in a forked process"):
                    call()

        def in_step():
            key = ctx.step_key
            return exit_code_of(lambda: ctx.step_key == key or 1 / 0)

        codes = [exit_code_of(child), ctx.step("fork", in_step)]
        handle.cancel()
        return codes

    scene.work()
    assert scene.ended(function.submit()).result == [0, 0]


def test_a_context_without_a_worker_still_works_in_a_forked_process():
    ctx = Context()

    def child():
        assert ctx.step("second", lambda: 2) == 2

    assert ctx.step("first", lambda: 1) == 1
    assert exit_code_of(child) == 0
