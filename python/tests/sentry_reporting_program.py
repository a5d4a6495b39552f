"""Reports its own failures to Sentry. Arguments: the worker's options as JSON, and the tasks to run."""

import asyncio
import json
import logging
import sys
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import sentry_sdk
from sentry_sdk.integrations.logging import LoggingIntegration
from sentry_sdk.transport import Transport
from unprefixed import new_app

from hive_orchestration import Context, TaskError, get_task


class FileTransport(Transport):
    """Appends each event to the file `events`."""

    def capture_envelope(self, envelope: Any) -> None:
        if event := envelope.get_event():
            with Path("events").open("a") as events:
                print(json.dumps([event.get("tags", {}).get("hive.task_type"), event.get("logger")]), file=events)


logs = LoggingIntegration(event_level=logging.ERROR)  # the default of the SDK's version 2
sentry_sdk.init(transport=FileTransport(), integrations=[logs], auto_enabling_integrations=False, release="1")
log = logging.getLogger("shop")
options = json.loads(sys.argv[1])
app = new_app(grace=60, sentry=options.pop("sentry", True), **options)
once = app.task(max_attempts=1, prefix=False)


@contextmanager
def reporting(report: Callable[[BaseException], object], *, wraps: bool = False) -> Iterator[None]:
    try:
        yield
    except BaseException as failure:
        report(failure)
        if wraps:
            raise TaskError("wrapped") from failure
        raise


@app.around_task
def plain_hook(ctx: Context) -> Iterator[None]:
    with reporting(lambda _: ctx.task_type == "in_hook" and log.error("failed")):
        yield


@app.around_task
async def async_hook(ctx: Context) -> AsyncIterator[None]:
    wraps = ctx.task_type == "in_async_hook"
    with reporting(lambda failure: wraps and sentry_sdk.capture_exception(failure), wraps=wraps):
        yield


@app.on_failure
def failure_hook(ctx: Context, failure: BaseException) -> None:
    if ctx.task_type == "in_failure_hook":
        vars(failure).pop("_handled_by_sentry", None)  # version 2 of the SDK leaves no such mark
        sentry_sdk.capture_exception(failure, tags={"hive.task_type": ctx.task_type})


def fail() -> None:
    raise KeyError("failed")


for hooked in ("in_hook", "in_async_hook", "in_failure_hook", "silent"):
    app.task(hooked, max_attempts=1, prefix=False)(fail)
app.task("silent_after_retry", max_attempts=2, backoff=0.001, prefix=False)(fail)


@once
def captures() -> None:
    with reporting(sentry_sdk.capture_exception):
        fail()


@once
def logs_exception() -> None:
    with reporting(lambda _: log.exception("failed")):
        fail()


@once
def logs_text() -> None:
    with reporting(lambda failure: log.error("failed: %s", failure)):
        fail()


@once
def logs_and_refuses() -> None:
    log.error("no such order")
    raise TaskError("no such order")


@once
def wraps() -> None:
    with reporting(sentry_sdk.capture_exception, wraps=True):
        fail()


@once
async def wraps_async() -> None:
    with reporting(sentry_sdk.capture_exception, wraps=True):
        await asyncio.to_thread(fail)


@once
def in_own_scope() -> None:
    with sentry_sdk.isolation_scope(), reporting(sentry_sdk.capture_exception, wraps=True):
        fail()


@once
async def in_group() -> None:
    async def member() -> None:
        with reporting(sentry_sdk.capture_exception):
            fail()

    async with asyncio.TaskGroup() as group:
        group.create_task(member())


@app.task(max_attempts=2, backoff=0.001, prefix=False)
def on_last_attempt(ctx: Context) -> None:
    with reporting(lambda failure: ctx.attempt == 2 and sentry_sdk.capture_exception(failure)):
        fail()


@app.task(max_attempts=1, run_timeout=1, prefix=False)
async def times_out() -> None:
    with reporting(sentry_sdk.capture_exception):
        await asyncio.Event().wait()


@once
def reports_another() -> None:
    sentry_sdk.capture_exception(ValueError("another"))
    log.error("another")
    fail()


if __name__ == "__main__":
    with app:
        for name in sys.argv[2:]:
            assert get_task(app._functions[name].submit().task_id, wait=60).state == "failed", name
