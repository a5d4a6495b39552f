"""Every way of submitting a request that no known worker can hold gives a warning."""

import re

import pytest
from programs import hivectl
from unprefixed import new_app, new_plan, task, workflow
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, Worker
from hive_orchestration.testing import Server

UNHELD = "no known worker offers fpgas="


@pytest.fixture(scope="module")
def node():
    with Server() as server:
        yield server


def plan_text(name, fpgas):
    return f"name: {name}\nsteps:\n  - {{name: big, run: 'true', resources: {{fpgas: {fpgas}}}}}\n"


def written(folder, name, text):
    (folder / name).write_text(text)
    return str(folder / name)


def test_definitions_schedules_and_apply_warn(node, tmp_path, caplog):
    file = written(tmp_path, "one.yaml", plan_text("one", 1))
    assert f"warning: step big: {UNHELD}1" in hivectl(node, "plan", "define", file)
    assert UNHELD in node.client.check_plan_file(file).warnings[0]
    for action in (["--plan", file], ["--definition", "one"], ["--resource", "fpgas=1", "--", "true"]):
        created = hivectl(node, "schedule", "create", action[0][2:], "--every", "24h", *action)
        assert len(re.findall(f"warning: (step big: )?{UNHELD}1", created)) == 1, created
    updated = hivectl(node, "schedule", "update", "resource", "--resource", "fpgas=2", "--", "true")
    assert f"warning: {UNHELD}2" in updated
    node.client.define_plan(file)
    node.client.set_schedule("python", every=86_400, task_type="process", resources={"fpgas": 3})
    assert f"definition one: step big: {UNHELD}1" in caplog.text
    assert f"schedule python: {UNHELD}3" in caplog.text
    (tmp_path / "all").mkdir()
    written(tmp_path / "all", "two.yaml", plan_text("two", 4))
    written(tmp_path / "all", "settings.yaml", "schedules:\n  applied: {every: 24h, definition: one}\n")
    applied = hivectl(node, "apply", "-f", str(tmp_path / "all"), "--dry-run")
    assert f"step big: {UNHELD}4" in applied
    assert f"schedules.applied: step big: {UNHELD}1" in applied


def test_steps_of_sub_plans_and_reruns_warn(node, tmp_path, caplog):
    hivectl(node, "plan", "define", written(tmp_path, "inner.yaml", plan_text("inner", 5)))
    text = """
name: outer
steps:
  - {name: stored, plan: {definition: inner}}
  - name: inline
    plan: {steps: [{name: deep, run: 'true', foreach: [1], resources: {fpgas: 6, cpus: '${{ item }}'}}]}
"""
    submitted = hivectl(node, "plan", "submit", written(tmp_path, "outer.yaml", text))
    plan = submitted.split()[0]
    node.client.cancel_plan(plan)
    eventually(lambda: "canceled" in hivectl(node, "plan", "list"), "the plan ends")
    node.client.rerun_plan(plan, all_steps=True)
    for output in (submitted, hivectl(node, "plan", "rerun", plan, "--all", "--dry-run"), caplog.text):
        assert output.count(f"step big of sub-plan inner: {UNHELD}5") == 1
        assert len(re.findall(f"step deep of .*sub-plan.*: {UNHELD}6;", output)) == 1


def test_retries_reruns_and_moves_warn(node, caplog):
    client = node.client
    app = new_app(url=node.url, queues=["served"], resources={"seats": 1})
    app.task("sit", prefix=False)(lambda: None)
    with app:
        assert app.wait_active(SECONDS)
    seated = client.create_task("sit", resources={"seats": 1}, queue="served")
    assert "no known worker" not in caplog.text
    elsewhere = "no known worker offers seats=1 and matches the task's type, queue, capabilities and labels"
    assert f"warning: {seated}: {elsewhere}" in hivectl(node, "task", "move", seated, "--to-queue", "other")
    client.move_task(seated, queue="third")
    client.cancel_task(seated)
    assert f"warning: {elsewhere}" in hivectl(node, "task", "rerun", seated)
    client.rerun_task(seated)
    assert f"warning: {seated}: {elsewhere}" in hivectl(node, "task", "retry", seated)
    client.cancel_task(seated)
    client.retry_task(seated)
    assert caplog.text.count(elsewhere) == 3
    assert "warning" not in hivectl(node, "task", "move", seated, "--to-queue", "served")


def test_steps_that_get_their_type_or_queue_later_give_no_false_warning(node, tmp_path, caplog):
    app = new_app(url=node.url, queues=["lab"], resources={"benches": 1})
    app.task("work", prefix=False)(lambda: None)
    with app:
        assert app.wait_active(SECONDS)
    text = """
name: later
steps:
  - {name: first, wait: 1h}
  - {name: queue, needs: [first], type: work, queue: "${{ 'lab' }}", resources: {benches: 0.1}}
  - {name: type, needs: [first], type: "${{ 'work' }}", queue: lab, resources: {benches: 0.2}}
  - {name: outer, queue: lab, plan: {steps: [{name: inner, type: work, resources: {benches: 0.3}}]}}
  - {name: wrong, type: work, resources: {benches: 0.4}}
  - {name: large, type: work, queue: "${{ 'lab' }}", resources: {benches: 2}}
"""
    submitted = hivectl(node, "plan", "submit", written(tmp_path, "later.yaml", text))
    assert sorted(re.findall(r"step (\w+).*no known worker", submitted)) == ["large", "wrong"]
    steps = {step.name: step.id for step in node.client.get_plan_steps(submitted.split()[0])}
    for name in ("type", "wrong"):
        node.client.move_task(steps[name], priority=1)
    assert re.findall(r"no known worker offers benches=(\S+)", caplog.text) == ["0.4"]


@task(resources={"fpgas": 7})
def unheld():
    pass


@workflow("call_all")
def call_all(ctx: Context):
    plan = new_plan("called")
    plan.step("big", "process", {"argv": ["true"]}, resources={"fpgas": 8})
    ctx.all([ctx.start(unheld), ctx.start(unheld), ctx.start(plan, result=False), ctx.start(definition="stored")])


def test_the_worker_of_a_durable_function_warns_of_its_calls(node, tmp_path, caplog):
    hivectl(node, "plan", "define", written(tmp_path, "stored.yaml", plan_text("stored", 9)))
    with Worker(tasks=[call_all], url=node.url):
        caller = node.client.create_task("call_all")
        eventually(lambda: node.client.get_task(caller).state == "blocked", "the function waits")
    assert sorted(re.findall(f"a call may never start task={caller} .*{UNHELD}(.)", caplog.text)) == ["7", "8", "9"]
