"""A function takes a sub-plan only to run after it. The sub-plan's outputs are too large to pass on."""

from hive_orchestration import PlanBuilder, Worker, task


@task
def export() -> str:
    return "x" * 600_000


@task
def notify(_exports: object) -> str:
    return "notified"


exports, plan = PlanBuilder("exports"), PlanBuilder("nightly")
exports.call(export)
exports.call(export)
plan.call(notify, plan.sub_plan("exports", exports))
with Worker(tasks=[export, notify]):
    print(plan.submit().result())
