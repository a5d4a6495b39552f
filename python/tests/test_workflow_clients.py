"""The client's calls for workflows: questions, parked runs and worker versions."""

import asyncio

import pytest
from durable_scene import only_plain, scene, stop  # noqa: F401 - a fixture
from unprefixed import task
from waiting_for import SECONDS, eventually

from hive_orchestration import (
    DeadlineExceededError,
    FailedPreconditionError,
    InvalidArgumentError,
    NotFoundError,
    TaskError,
)

# ruff: noqa: F811 - the fixture is imported

pytestmark = only_plain


def ids(tasks):
    return [one.id for one in tasks]


def test_a_handle_waits_until_the_function_asks(scene, monkeypatch):
    monkeypatch.setattr("hive_orchestration.transport.retries._LATE_SECONDS", SECONDS)  # the node may answer late

    @scene.workflow
    def function(ctx):
        answer = ctx.approval("release", prompt="Ship it?")
        return [answer.approved, ctx.signal("address")]

    handle = function.submit()
    with pytest.raises(DeadlineExceededError, match="did not ask for an approval or a signal within 0 s"):
        handle.wait_until_asked(timeout=0)
    scene.work()
    asked = handle.wait_until_asked(timeout=SECONDS)
    assert (asked.kind, asked.name, asked.prompt, asked.outcome) == ("approval", "release", "Ship it?", "")
    with pytest.raises(DeadlineExceededError, match="did not ask for 'address'"):
        handle.wait_until_asked("address", 0.05)
    handle.approve("release")

    async def answer():
        asked = await scene.client.wait_until_asked(handle.task_id, "address", SECONDS)
        await handle.signal(asked.name, "1 Main St")
        return asked.kind

    assert asyncio.run(answer()) == "signal"
    assert handle.result(SECONDS) == [True, "1 Main St"]


def test_waiting_for_a_question_raises_when_the_task_ends(scene):
    @scene.workflow
    def function(ctx):
        ctx.sleep("nap", 0.05)
        raise TaskError("out of stock", is_retryable=False)

    scene.work()
    with pytest.raises(FailedPreconditionError, match=r"has ended as failed.*out of stock"):
        function.submit().wait_until_asked("release", SECONDS)
    with pytest.raises(NotFoundError):
        scene.client.wait_until_asked("task-0000000zzzzzz")
    for field, arguments in (("name", ("a#2",)), ("timeout", ("a", "1"))):
        with pytest.raises(InvalidArgumentError) as caught:
            function.submit().wait_until_asked(*arguments)
        assert caught.value.field == field


def test_an_eager_task_has_ended_before_it_could_ask(scene, hive_eager):
    with pytest.raises(FailedPreconditionError, match="has ended as completed"):
        task("quick")(lambda: 1).submit().wait_until_asked()


def test_a_signal_warns_when_its_key_had_another_value(scene, caplog):
    task_id = scene.client.create_task("waits")
    sent = [scene.client.signal_task(task_id, "pay", cents, idempotency_key="k") for cents in (5, 5, 7)]
    assert [(one.is_replay, bool(one.warning)) for one in sent] == [(False, False), (True, False), (True, True)]
    assert caplog.text.count(sent[-1].warning) == 1


def test_a_parked_run_is_listed_with_its_bug_and_can_be_retried(scene):
    @scene.workflow
    def function(ctx):
        ctx.step("first", len, "abc")
        if "fixed" not in scene.notes():
            raise KeyError("typo")
        return "done"

    other = scene.client.create_task("other")
    scene.work()
    handle = function.submit()
    (parked,) = eventually(lambda: scene.client.list_tasks(is_parked=True), "the run is parked")
    assert (parked.id, parked.is_parked) == (handle.task_id, True)
    assert "typo" in parked.parking["message"]
    assert ids(scene.client.list_tasks(has_journal=True)) == [handle.task_id]
    assert (scene.client.get_task(other).is_parked, scene.client.get_task(other).parking) == (False, {})
    (entry,) = handle.journal()
    assert (len(entry.digest), entry.is_marker, entry.is_shielded, entry.is_rejected) == (22, False, False, False)
    counted = scene.client.start_bulk_change("cancel", is_parked=True, has_journal=True, is_dry_run=True)
    eventually(lambda: "ended_at" in scene.client.get_bulk_change(counted.id), "the count has ended")
    assert scene.client.get_bulk_change(counted.id).changed == 1
    scene.note("fixed")
    assert handle.result(SECONDS) == "done"
    assert not scene.client.get_task(handle.task_id).is_parked


def test_runs_stay_on_their_version_until_they_are_moved(scene):
    def deploy(version):
        @scene.workflow
        def function(ctx):
            ctx.signal("go")
            return version

        worker = scene.work(version=version)
        assert worker.wait_active(SECONDS)
        return function, worker

    def versions():
        return [(one.version, one.is_draining, one.runs, one.workers) for one in client.list_worker_versions()]

    client = scene.client
    function, old = deploy("v1")
    kept, moved, moved_with_all = handles = [function.submit() for _ in range(3)]
    for handle in handles:
        handle.wait_until_asked("go", SECONDS)
    assert client.get_worker(old.name).version == client.get_task(kept.task_id).version == "v1"
    deploy("v2")
    assert client.drain_worker_version("v1").is_draining
    assert versions() == [("v1", True, 3, 1), ("v2", False, 0, 1)]
    assert ids(client.list_tasks(version="v1")) == [handle.task_id for handle in handles]

    new = function.submit()
    client.move_task(moved.task_id, to_version="v2")
    for handle in (kept, moved, new):
        handle.signal("go")
    assert [handle.result(SECONDS) for handle in (kept, moved, new)] == ["v1", "v2", "v2"]

    assert not client.drain_worker_version("v1", undrain=True).is_draining
    stop(old)
    moved_with_all.signal("go")
    assert [client.get_demand(version=version).get("tasks", 0) for version in ("v1", "v2")] == [1, 0]
    client.start_bulk_change("move", version="v1", to_version="v2")
    assert moved_with_all.result(SECONDS) == "v2"
