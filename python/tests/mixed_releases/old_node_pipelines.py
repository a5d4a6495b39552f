"""Uses the cache and the newer options with a node of release 1.1.0. Run by old_node_checks.py."""

import pytest

from hive_orchestration import InvalidArgumentError, PlanBuilder, Worker, get_client, task

DATA = {"cache": {"source_hash": "the user's own"}}


@task(cache=True)
def echo(value):
    return value


@task
def parent(ctx):
    return ctx.call(plan_of())


def plan_of(*, strict=False, **options):
    plan = PlanBuilder("echo", strict=strict, result="steps.echo.json")
    plan.call(echo.with_options(**options), DATA)
    return plan


client = get_client()
with Worker(tasks=[echo, parent]):
    created = plan_of().submit()
    assert created.result() == parent.submit().result() == DATA
outer = PlanBuilder("outer", sub_plans=[{"name": "inner", "document": plan_of().document()}])
outer.step("call", "", sub_plan={"name": "inner"})
outer.submit()
client.define_plan(plan_of())
client.set_schedule("yearly", plan=plan_of(), cron="0 0 1 1 *")
assert client.run_definition("echo").result() == DATA
assert client.rerun_plan(created.plan_id, plan=plan_of().document(), all_steps=True).run_count == 1

for call in (
    plan_of(strict=True).submit,
    plan_of(cache={"vary": ["HIVE_STEP"]}).submit,
    plan_of(items_of="earlier").submit,
    plan_of(outputs={"o": {"glob": "*"}}).submit,
    plan_of(outputs={"o": "${{ 1 }}"}, has_templates=True).submit,
    lambda: client.create_task("echo", items=[{"id": "a"}], name_by="id"),
    lambda: client.forecast_plan(plan_of()),
    lambda: client.rerun_plan(created.plan_id, all_steps=True, keep_approvals=True),
):
    with pytest.raises(InvalidArgumentError, match=r"needs release 1\.2\.0"):
        call()
