"""The Celery side of compare.py: its worker imports this, and so do the processes that fill the queue."""

import os
import time

from celery import Celery

BROKER = os.environ["COMPARE_REDIS"]

app = Celery("compare", broker=BROKER, backend=BROKER)
app.conf.update(
    task_acks_late=True,  # as hive: a task is taken off the queue when it has ended
    worker_prefetch_multiplier=16,
    worker_send_task_events=False,
    worker_hijack_root_logger=False,
    task_default_queue="compare",
)


@app.task(ignore_result=True)
def noop() -> None: ...


@app.task
def now() -> float:
    return time.monotonic()


def fill(count: int) -> None:
    for _ in range(count):
        noop.delay()
