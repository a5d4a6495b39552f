"""A journal's record takes the place of an attempt's start report, unless the node refuses it."""

from durable_scene import only_plain, scene  # noqa: F401
from waiting_for import SECONDS, eventually

from hive_orchestration import EventBus
from hive_orchestration.durable.drivers.replayer import Replayer
from hive_orchestration.reports.encoding import Report
from hive_orchestration.worker.engine import Engine
from hive_orchestration.worker.outbox import Outbox

# ruff: noqa: F811 - the fixture is imported


def run_after_record(scene, monkeypatch, record):
    """The task's last state, and the number of start reports. One becomes due only after the record."""
    kinds, put = [], Outbox.put
    monkeypatch.setattr(Outbox, "put", lambda *args: (kinds.append(args[2]), put(*args)))
    look = Engine._look_after_tasks
    monkeypatch.setattr(Engine, "_look_after_tasks", lambda *args: scene.notes() and look(*args))

    @scene.workflow
    def function(ctx):
        record(ctx)
        scene.note("recorded")
        scene.wait_note("may end")

    worker, handle = scene.work(), function.submit()
    eventually(lambda: scene.client.get_task(handle.task_id).state == "running", "the task is running")
    eventually(lambda: not worker._engine._slots.begun, "the start report was due")
    scene.note("may end")
    ended = scene.client.get_task(handle.task_id, wait=SECONDS)
    events = EventBus(scene.client).get_events("task.started")
    assert [event.task_id for event in events].count(handle.task_id) == 1
    return ended.state, kinds.count("started")


@only_plain
def test_a_record_starts_the_attempt(scene, monkeypatch):
    assert run_after_record(scene, monkeypatch, lambda ctx: ctx.step("first", int)) == ("completed", 0)


@only_plain
def test_a_start_report_follows_a_refused_record(scene, monkeypatch):
    monkeypatch.setattr(Replayer, "_encode", lambda replayer, _: Report("record", {"step": {}}).encode(replayer.name))
    assert run_after_record(scene, monkeypatch, lambda ctx: ctx.start(ctx.sleep, "nap", 1)) == ("failed", 1)
