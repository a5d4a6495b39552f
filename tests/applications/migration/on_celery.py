"""The Celery half of the comparison; on_hive.py has the same tasks. SETTINGS holds further settings as JSON."""

import json
import os

from celery import Celery, shared_task, signals
from jobs import note, work

URL = f"redis://127.0.0.1:{os.environ['REDIS_PORT']}"
app = Celery("shop", broker=URL, backend=URL)
app.conf.update(json.loads(os.environ.get("SETTINGS", "{}")))


def job(action):
    return work("celery", action)


def variant(name, **options):
    return app.task(name=f"shop.{name}", **options)(job)


plain = shared_task(job)
retried = variant("retried", autoretry_for=(OSError,), dont_autoretry_for=(PermissionError,))
five_retries = variant("five_retries", autoretry_for=(OSError,), max_retries=5, default_retry_delay=180)
growing = variant("growing", autoretry_for=(OSError,), max_retries=12, retry_backoff=True)
limited = variant("limited", rate_limit="100/m")


@app.task
def join(parts):
    return job("".join(parts))


@app.task(bind=True)
def sender(self):
    return self.request.headers["sender"]


@app.task(bind=True)
def busy(self):
    raise self.retry(countdown=30)


@app.task(bind=True)
def halfway(self):
    self.update_state(state="PROGRESS", meta={"id": self.request.id})
    job("hold")


@app.task(bind=True)
def delegate(self):
    return self.replace(plain.s("inner"))


signals.worker_process_init.connect(lambda **_: note("celery.start", os.getpid()), weak=False)
signals.task_prerun.connect(lambda **_: note("celery.around", "before"), weak=False)
signals.task_postrun.connect(lambda **_: note("celery.around", "after"), weak=False)
signals.task_failure.connect(lambda exception, **_: note("celery.failure", repr(exception)), weak=False)
signals.task_retry.connect(lambda reason, **_: note("celery.delay", reason.when), weak=False)


@signals.before_task_publish.connect
def submitted(headers, **_):
    note("celery.submit")
    headers["sender"] = "web"


@signals.before_task_publish.connect
def skip_retry_delays(headers, **_):
    if headers["retries"]:
        headers["eta"] = None
