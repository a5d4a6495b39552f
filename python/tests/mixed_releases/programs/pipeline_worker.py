"""A worker for the steps of pipelines/old_worker_checks.py. It also offers to run commands."""

from pathlib import Path

from hive_orchestration import Context, Worker

worker = Worker("old-python")


@worker.task("process")
def process(payload: object) -> str:
    return f"not run: {payload}"


@worker.task
def read(path: str) -> str:
    return Path(path).read_text()


@worker.task("lab.place")
def place(ctx: Context, name: str) -> str:
    return f"old {name}{ctx.item_index}"


worker.run()
