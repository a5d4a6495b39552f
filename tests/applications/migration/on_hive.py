"""The hive half of the comparison; on_celery.py has the same tasks. SETTINGS holds the app's options as JSON."""

import json
import os

from celery_guide import options
from hive_orchestration import Hive, TaskError
from jobs import note, work

app = Hive("shop", url=os.environ["HIVE_URL"], **json.loads(os.environ.get("SETTINGS", "{}")))


def job(action: str) -> str:
    return work("hive", action)


plain = app.task(job)
once = app.task("once", max_attempts=1)(job)
retried = app.task("retried", retry_on=(OSError,), no_retry_on=(PermissionError,))(job)
five_retries = app.task("five_retries", **options("max_retries"), **options("default_retry_delay"))(job)
growing = app.task("growing", max_attempts=13, **options("retry_backoff"))(job)
limited = app.task("limited", **options("rate_limit"))(job)


@app.task
def join(parts: list[str]) -> str:
    return job("".join(parts))


@app.task
def sender(ctx) -> str:
    return ctx.labels["sender"]


@app.task(max_attempts=4, retry_on=(OSError,))
def busy() -> None:
    raise TaskError("busy", retry_after=30)


@app.task
def halfway(ctx) -> None:
    ctx.progress(0.5, ctx.task_id)
    job("hold")


@app.workflow
async def delegate(ctx) -> str:
    return await ctx.call(plain, "inner")


@app.on_submit
def submitted(submission):
    note("hive.submit")
    submission.labels["sender"] = "web"


@app.on_start
def started():
    note("hive.start", os.getpid())


@app.around_task
def around(_ctx):
    note("hive.around", "before")
    try:
        yield
    finally:
        note("hive.around", "after")


@app.on_failure
def failed(_ctx, error):
    note("hive.failure", repr(error))
