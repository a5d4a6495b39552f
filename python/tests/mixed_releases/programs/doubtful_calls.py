"""Calls that an app refuses, or that now give a warning."""

import logging

from hive_orchestration import Worker, get_client, task
from hive_orchestration.testing import eager

logging.disable()


@task(strict=True, max_attempts=0, backoff=0)
def echo(value):
    return value


with eager():
    print([echo.with_options(idempotency_key="key").submit(one).result() for one in "ab"])

first, second = echo.with_options(unique="key").map([{7: "x"}, None])
canceled = echo.with_options(start_at="2030-01-31T09:00:00", limits=["unset"]).submit(0)
canceled.cancel()
canceled.is_done()
get_client().delete_task(canceled.task_id)
with Worker(tasks=[echo]):
    print(first.result(), second.result(), canceled.status())
