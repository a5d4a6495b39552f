"""A function reads the end of a command's output, which the worker has shortened in the middle."""

from hive_orchestration import PlanBuilder, Worker, task


@task
def verdict(log: str) -> str:
    return log.splitlines()[-1]


plan = PlanBuilder("checks")
checks = plan.step("checks", "process", {"argv": ["sh", "-c", "yes ok | head -n 500000; echo no failures"]})
plan.call(verdict, checks["stdout"])
with Worker(tasks=[verdict]):
    print(plan.submit().result())
