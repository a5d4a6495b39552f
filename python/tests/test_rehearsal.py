"""Checks of new code against unfinished runs: ``Worker.rehearse``, its command, and ``testing.replay``."""

import json
import os
import subprocess
import sys
import threading

import pytest
from durable_scene import only_plain, scene, stop  # noqa: F401 - a fixture
from unprefixed import new_app, workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import DivergedError, InvalidArgumentError, Worker
from hive_orchestration.testing import replay
from hive_orchestration.worker import rehearsal, rehearsal_output

# ruff: noqa: F811 - the fixture is imported


def order_of(scene, names, extra=0, **options):
    """A function that makes a step for each of ``names``, and then waits."""

    @scene.workflow(**options)
    def order(ctx, cents):
        for name in names:
            yield ctx.step(name, scene.note, f"{name} {cents + extra}")
        return (yield ctx.signal("delivered"))

    return order


def suspended(scene, function, count=1, **options):
    worker = scene.work(**options)
    handles = function.map(range(count))
    for handle in handles:
        handle.wait_until_asked(timeout=SECONDS)
    stop(worker)
    return handles


def outcomes(function, *arguments, **options):
    found = Worker(tasks=[function]).rehearse(*arguments, **options)
    return found.checked, [run.outcome for run in found]


def test_a_reader_finds_the_runs_that_new_code_would_break_and_changes_nothing(scene, monkeypatch):
    monkeypatch.setattr(rehearsal, "_PAGE_MAX", 1)
    order = order_of(scene, ["charge"])
    *waiting, ended = suspended(scene, order, 3)
    scene.client.cancel_task(ended.task_id, now=True)
    order.submit(9).signal("early")  # it has a journal, but no history
    token = scene.client.create_token("pipeline", "reader").secret
    before = scene.notes(), scene.client.get_status().event_seq_last
    progress = []

    worker = Worker(tasks=[order_of(scene, ["screen", "charge"])], token=token)
    found = worker.rehearse(progress=lambda *counts: progress.append(counts))
    assert found.checked == 2
    assert [(run.task_id, run.task_type, run.outcome) for run in found] == [
        (handle.task_id, "order", "bug") for handle in waiting
    ]
    assert "charge" in found[0].messages[0]
    assert [done for done, _ in progress] == list(range(progress[0][1] + 1))
    assert outcomes(order) == (2, [])
    assert (scene.notes(), scene.client.get_status().event_seq_last) == before


def test_the_options_of_the_new_code_decide_between_a_bug_and_a_warning(scene):
    suspended(scene, order_of(scene, ["charge"]))
    assert outcomes(order_of(scene, ["charge"], extra=1)) == (1, ["bug"])
    assert outcomes(order_of(scene, ["charge"], extra=1, on_change="fail")) == (1, ["warning"])
    assert outcomes(order_of(scene, ["screen", "charge"], on_change="fail")) == (1, ["bug"])


def test_a_removed_step_is_found_although_the_run_would_only_wait_again(scene):
    suspended(scene, order_of(scene, ["screen", "charge"]))
    (run,) = Worker(tasks=[order_of(scene, ["charge"])]).rehearse()
    assert (run.outcome, "it waits, but has not asked for screen" in run.messages[0]) == ("warning", True)


def test_a_run_is_not_called_clean_unless_the_replay_reaches_its_wait(scene):
    def deploy(*calls):
        @scene.workflow
        def order(ctx, cents):
            yield ctx.step("charge", scene.note, "charge")
            yield ctx.signal("early", timeout=0.001, default=None)  # its entry stays open
            for call in calls:  # the step has the signal's name, but must not count as its wait
                yield ctx.signal("mail") if call == "wait" else ctx.step("mail", scene.note, "mail")

        return order

    def verdict(*calls):
        found = Worker(tasks=[deploy(*calls)], url=scene.server.url, token="").rehearse()
        assert all("the signal 'mail'" in run.messages[0] for run in (*found, *found.unconfirmed))
        return rehearsal_output.exit_status(found), rehearsal_output.as_text(found).splitlines()[-1]

    order = deploy("wait")
    worker = scene.work()
    order.submit(1).wait_until_asked("mail", timeout=SECONDS)
    stop(worker)
    unconfirmed = (0, "1 run checked: 1 unconfirmed")
    assert verdict("wait", "step") == (0, "1 run checked: all would continue")
    assert verdict("step") == verdict("step", "wait") == unconfirmed
    assert verdict() == (1, "1 run checked: 1 with a warning")
    assert scene.notes() == ["charge"]


def test_a_guard_passes_and_an_exception_or_a_changed_signature_is_a_bug(scene):
    suspended(scene, order_of(scene, ["charge"]))

    @scene.workflow
    def order(ctx, cents):
        if (yield ctx.changed("screening")):
            yield ctx.step("screen", scene.note, "screen")
        yield ctx.step("charge", scene.note, f"charge {cents}")
        scene.notes()[len(broken)]
        yield ctx.signal("delivered")

    broken = []
    assert outcomes(order) == (1, [])
    broken.append(True)
    (run,) = Worker(tasks=[order]).rehearse()
    assert (run.outcome, run.messages[-1]) == ("bug", "IndexError: list index out of range")
    (run,) = Worker(tasks=[workflow("order")(lambda euros: euros)]).rehearse()
    assert (run.outcome, "payload.euros" in run.messages[-1]) == ("bug", True)


@only_plain
def test_a_version_selects_its_runs(scene):
    order = order_of(scene, ["charge"])
    suspended(scene, order, 2, version="v1")
    suspended(scene, order)
    changed = order_of(scene, [])
    assert [outcomes(order, version)[0] for version in (None, "v1", "", "v2")] == [3, 2, 1, 0]
    assert [run.version for run in Worker(tasks=[changed]).rehearse()] == ["v1", "v1", ""]
    for field, options in (("version", {"version": 1}), ("timeout", {"timeout": 0})):
        with pytest.raises(InvalidArgumentError) as caught:
            outcomes(order, **options)
        assert caught.value.field == field


@only_plain
def test_steps_and_items_of_a_plan_get_their_real_arguments(scene):
    @scene.task
    def prices():
        return {"all": [3, 4], "tax": 7}

    @scene.workflow
    def pay(ctx, cents, tax):
        ctx.step("pay", repr, [cents, tax, ctx.step_name, ctx.item_index, ctx.item_count, ctx.inputs, ctx.task_id])
        ctx.signal("never")

    plan = new_app().plan("payments")
    first = plan.call(prices)
    plan.call(pay, 1, first["tax"])
    plan.call(pay.with_options(items=first["all"]), tax=first["tax"])
    plan.call(pay.with_options(items=[5], has_templates=True), "${{ item * 2 }}", 0)
    plan.submit()
    pay.with_options(items=range(2)).submit(tax=0)
    scene.work()

    def suspended_count():
        return sum(one.reason == "suspended" for one in scene.client.list_tasks(task_type="pay"))

    eventually(lambda: suspended_count() == 6, "all are suspended")
    assert outcomes(pay) == (6, [])


@only_plain
def test_hooks_run_only_on_request_and_a_function_that_blocks_is_unchecked(scene):
    suspended(scene, order_of(scene, []))
    app, is_open, calls = new_app(), threading.Event(), []
    app.on_start(is_open.set)
    app.on_stop(lambda: calls.append("stop"))

    @app.workflow(prefix=False)
    def order(ctx, cents):
        is_open.wait()
        ctx.signal("delivered")

    found = app.rehearse(timeout=0.05)
    assert (found.checked, [run.outcome for run in found], calls) == (0, ["unchecked"], [])
    assert rehearsal_output.exit_status(found) == 2
    assert rehearsal_output.as_text(found).endswith("\n0 runs checked; 1 could not be checked")
    assert (app.rehearse(with_hooks=True), calls) == ([], ["stop"])


MODULE = """
import os, threading
from hive_orchestration import Hive

print("noise")
app = Hive("shop")
MODE = os.environ["MODE"]
if MODE == "exits":
    raise SystemExit(0)

@app.workflow(prefix=False)
def order(ctx, cents):
    if MODE == "blocks":
        threading.Event().wait()
    if MODE == "same":
        ctx.step("charge", print, f"charge {cents}")
    ctx.signal("delivered")
"""


@only_plain
@pytest.mark.long
def test_the_command_has_a_status_for_pipelines(scene, tmp_path):
    def rehearse(mode, *arguments):
        command = [sys.executable, "-m", "hive_orchestration", "rehearse", "shop", *arguments]
        environment = {**os.environ, "MODE": mode, "PYTHONPATH": os.pathsep.join(sys.path)}
        ended = subprocess.run(
            command, cwd=tmp_path, env=environment, capture_output=True, text=True, timeout=SECONDS, check=False
        )
        return ended.returncode, ended.stdout

    (tmp_path / "shop.py").write_text(MODULE)
    (handle,) = suspended(scene, order_of(scene, ["charge"]), version="v1")
    assert rehearse("same", "--url", scene.server.url) == (0, "1 run checked: all would continue\n")
    status, output = rehearse("changed", "-o", "json", "--version", "v1")
    (run,) = json.loads(output)["runs"]
    assert (status, run["task_id"], run["version"], run["outcome"]) == (1, handle.task_id, "v1", "warning")
    assert rehearse("blocks", "--timeout", "50ms")[0] == 2
    assert rehearse("exits") == (2, "")


def test_progress_is_reported_and_data_cannot_control_the_terminal(monkeypatch, capsys):
    monkeypatch.setattr(rehearsal_output, "_PROGRESS_SECONDS", 0)
    rehearsal_output.ProgressLines()(1200, 5000)
    assert capsys.readouterr().err == "rehearsed 1,200 of 5,000 runs\n"
    found = rehearsal.Rehearsal([rehearsal.RehearsedRun("task-1", "order", "", "warning", ("a\x1b[2J\nb",))])
    found.checked = 2
    assert rehearsal_output.as_text(found).splitlines() == [
        "task-1  order  warning",
        "  a\\x1b[2J",
        "  b",
        "2 runs checked: 1 with a warning",
    ]
    assert rehearsal_output.exit_status(found) == 1


def test_replay_has_the_checks_of_a_worker_for_every_form_of_a_journal(scene, tmp_path):
    (handle,) = suspended(scene, order_of(scene, ["charge"]))
    journal = handle.journal()
    saved = tmp_path / "journal.json"
    saved.write_text(json.dumps({"journal": {**journal.summary, "entries": journal}}))
    for form in (journal, list(journal), saved):
        assert not replay(order_of(scene, ["charge"]), form, 0).is_finished
        with pytest.raises(DivergedError, match=r"charge.*arguments"):
            replay(order_of(scene, ["charge"]), form, 1)
        (warning,) = replay(order_of(scene, ["charge"], on_change="fail"), form, 1).warnings
        assert "charge" in warning
