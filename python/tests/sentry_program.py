"""Fails tasks in every way, in the worker mode of its argument. Sentry's events go to the file `events`."""

import asyncio
import json
import logging
import os
import sys

import sentry_sdk
from sentry_sdk.integrations.logging import LoggingIntegration
from sentry_sdk.transport import Transport
from unprefixed import new_app

from hive_orchestration import TaskError, get_task


class HeldTransport(Transport):
    """Delivers only when flushed, so an event is lost whenever a slow network could lose it."""

    def __init__(self, options=None):
        super().__init__(options)
        self.held = []

    def capture_envelope(self, envelope):
        if event := envelope.get_event():
            self.held.append(event)

    def flush(self, *_, **__):
        with open("events", "a") as events:
            while self.held:
                print(json.dumps(self.held.pop(0)), file=events, flush=True)


# Version 2 of the SDK has this integration by default. Those for other libraries only take long to import.
logs = [LoggingIntegration(event_level=logging.ERROR)] if sys.argv[2] == "log events" else []
sentry_sdk.init(transport=HeldTransport(), integrations=logs, auto_enabling_integrations=False, release="1")
app = new_app(grace=60, **json.loads(sys.argv[1]))
retried = app.task(max_attempts=2, backoff=0.001, prefix=False)


@retried
def plain():
    sentry_sdk.set_tag("set_by", "plain")
    raise KeyError("plain")


@retried
async def asynchronous():
    sentry_sdk.set_tag("set_by", "asynchronous")
    raise KeyError("asynchronous")


@retried
def recovers(ctx):
    if ctx.attempt == 1:
        raise KeyError("recovers")


@retried
def refuses():
    raise TaskError("no", is_retryable=False)


@app.task(max_attempts=1, prefix=False)
def captures():
    failure = ValueError("captures")
    sentry_sdk.capture_exception(failure)
    raise failure


@app.task(max_attempts=1, run_timeout=0.3, prefix=False)
async def times_out():
    await asyncio.Event().wait()


@app.workflow(max_attempts=1, prefix=False)
def has_bug():
    raise TypeError("before the first step")


@app.task(max_attempts=1, prefix=False)
def dies():
    os._exit(3)


if __name__ == "__main__":
    with app:
        for name in sys.argv[3:]:
            state = get_task(globals()[name].submit().task_id, wait=60).state
            assert state == ("completed" if name == "recovers" else "failed"), (name, state)
