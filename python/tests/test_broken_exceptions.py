"""An exception whose own methods raise is reported like any other."""

import pytest
from durable_scene import scene  # noqa: F401
from waiting_for import SECONDS

from hive_orchestration import StepFailed, TaskError, TaskFailedError

# ruff: noqa: F811 - the fixture is imported


def refuse(*_):
    raise KeyError("broken")


BROKEN = [
    type("BrokenError", (Exception,), dict.fromkeys(["__getattr__", "__str__", "__repr__"], refuse)),
    type("BrokenError", (Exception,), {"__bool__": refuse, "args": property(refuse)}),
    type("OwnExceptionGroup", (Exception,), {}),
]


def throw(kind):
    raise kind


def give_up(kind):
    raise TaskError("no use", is_retryable=False) from kind()


def failure_of(handle):
    with pytest.raises(TaskFailedError) as raised:
        handle.result(SECONDS)
    return raised.value


def test_a_step_fails_with_its_class_and_its_retries(scene):
    @scene.workflow
    def function(ctx, index):
        def ask(body):
            scene.note(f"{body.__name__} {index}")
            body(BROKEN[index])

        types = []
        for body in (throw, give_up):
            try:
                yield ctx.step(body.__name__, lambda body=body: ask(body), max_attempts=2, backoff=0.001)
            except StepFailed as failure:
                types.append(failure.error_type.rpartition(".")[2])
        return types

    scene.work()
    for index, kind in enumerate(BROKEN):
        assert function.submit(index).result(SECONDS) == [kind.__name__, "TaskError"]
        assert [scene.notes().count(f"{name} {index}") for name in ("throw", "give_up")] == [2, 1]


def test_a_listed_one_fails_its_step(scene):
    @scene.workflow
    def function(ctx, index):
        yield ctx.step("ask", lambda: throw(BROKEN[index]), raises=[Exception], max_attempts=1)

    scene.work()
    for index, kind in enumerate(BROKEN):
        assert kind.__name__ in str(failure_of(function.submit(index)))


def test_a_task_error_that_it_has_caused_keeps_its_message_and_is_final(scene):
    def function(ctx, index):
        scene.note(index)
        yield ctx.step("first", lambda: None)
        give_up(BROKEN[index])

    made = scene.workflow(function)
    scene.work()
    for index in range(len(BROKEN)):
        failure = failure_of(made.submit(index))
        assert "no use" in str(failure)
        assert "in give_up" in failure.remote_traceback
        assert scene.notes().count(str(index)) == 1


def test_it_parks_a_workflow_as_a_bug(scene):
    @scene.workflow
    def function(ctx, index):
        yield ctx.step("first", lambda: None)
        throw(BROKEN[index])

    scene.work()
    for index, kind in enumerate(BROKEN):
        assert kind.__name__ in scene.wait_parked(function.submit(index))
