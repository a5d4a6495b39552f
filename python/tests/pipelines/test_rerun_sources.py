"""A rerun warns if it reuses a result that other code may have made."""

import json

from file_rig import Rig
from unprefixed import new_plan, task
from waiting_for import SECONDS

from hive_orchestration import Worker


@task("edited", cache=True)
def old(number: int) -> int:
    return number


@task("edited", cache=True)
def new(number: int) -> int:
    return -number


def test_the_warning_names_the_steps_until_they_have_run_with_the_right_source(hive_server, tmp_path):
    rig = Rig([hive_server], tmp_path)
    plan, inner = new_plan("outer"), new_plan("inner")
    inner.call(new, 1)
    plan.call(old, 2)
    steps = [plan.call(new, 3), plan.call(new.with_options(items=[4])), plan.sub_plan("nested", inner)]
    with Worker(tasks=[old]):
        created = plan.submit()
        created.result(SECONDS)

    def rerun(plan_id, *options):
        ended = rig.try_ctl("-o", "json", "plan", "rerun", plan_id, "--wait", *options)
        return json.loads(ended.stdout)["id"], ended.stderr

    plan_id, advice = created.plan_id, " ".join(f"--from {step.name}" for step in steps)
    for _ in range(2):
        plan_id, warnings = rerun(plan_id, "--failed")
        assert f"rerun with {advice}\n" in warnings
    with Worker(tasks=[new]):
        for options in (advice.split(), ["--failed"]):
            plan_id, warnings = rerun(plan_id, *options)
            assert "source hash" not in warnings


def test_a_rerun_that_reuses_an_edited_uncached_function_leaves_no_stale_entry(hive_server, caplog):
    shared = []
    first = task("write")(lambda: shared.append("old"))
    edited = task("write")(lambda: shared.append("new"))
    read = task("read", cache=True)(lambda: shared[-1])

    def plan_of(write):
        plan = new_plan("shared")
        plan.call(read, needs=plan.call(write))
        return plan

    with Worker(tasks=[first, read]):
        created = plan_of(first).submit()
        assert created.result(SECONDS) == "old"
    with Worker(tasks=[edited, read]):
        again = hive_server.client.rerun_plan(created.plan_id, failed=True, plan=plan_of(edited).document())
        assert hive_server.client.get_task(again.plan_id, wait=SECONDS).state == "completed"
        assert 'the uncached functions before step "read" have changed' in caplog.text
        assert plan_of(edited).submit().result(SECONDS) == "new"
