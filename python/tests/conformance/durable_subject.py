"""The workflows of tests/integration/support/durable_handlers.cpp, in Python.

Usage: durable_subject.py MODE NAME. With CRASH_AT=N, the worker stops itself at the N-th line of its record. With
ACCEPT_CHANGES, `journaled` accepts changed arguments.
"""

import asyncio
import os
import signal
import sys
import time
from pathlib import Path

from durable_scene import as_async, as_plain
from unprefixed import new_app

from hive_orchestration import StepFailed, TaskError, TaskStoppedError

mode, name = sys.argv[1:]
app = new_app(
    worker_name=name, replay_always="replaying" in mode, **{"processes" if "processes" in mode else "slots": 1}
)
style = as_async if "async" in mode else as_plain


def note(ctx, what, step, value=0):
    record = Path(ctx.payload)
    with record.open("a") as lines:
        lines.write(f"{what} {ctx.task_id} {ctx.attempt} {step} {value}\n")
    if os.environ.get("CRASH_AT") == str(len(record.read_text().splitlines())):
        os.kill(os.getpid(), signal.SIGSTOP)
    return value


def recorded_step(ctx, step):
    note(ctx, "got", step, (yield ctx.step(step, lambda: note(ctx, "ran", step, time.monotonic_ns()))))


def decline(ctx):
    def body():
        note(ctx, "at", "decline")
        raise TaskError("no funds")

    return ctx.step("decline", body, max_attempts=2, backoff=0.005)


@app.task(prefix=False)
def noop(payload):
    return payload


@app.workflow(prefix=False, on_change="fail" if "ACCEPT_CHANGES" in os.environ else "strict")
@style
def journaled(ctx, payload):
    yield from recorded_step(ctx, "reserve")
    yield ctx.sleep("cool", 0.01)
    note(ctx, "at", "cool")
    children = yield ctx.all([ctx.start(noop, 1), ctx.start(noop, 2)])
    yield from recorded_step(ctx, "charge")
    go = yield ctx.signal("go")
    note(ctx, "at", "go")
    racers = [ctx.start(ctx.signal, "never"), ctx.start(ctx.sleep, "race", 0.01)]
    winner = racers.index((yield ctx.first(racers)))
    is_late = yield ctx.signal("late", timeout=0.01, default=True)
    answer = yield ctx.approval("release", prompt="Release?", timeout=0.01)
    note(ctx, "at", "release")
    try:
        declined = yield decline(ctx)
    except StepFailed as failure:
        declined = failure.step
    is_new = yield ctx.changed("v2")
    yield from recorded_step(ctx, "ship")
    return [*children, go, winner, is_late, answer.timed_out, declined, is_new]


@app.workflow(prefix=False)
@style
def undoing(ctx, payload):
    def hang():
        note(ctx, "ran", "hang")
        ctx.canceled.wait()

    yield from recorded_step(ctx, "reserve")
    try:
        yield ctx.step("hang", hang)
    except TaskStoppedError, asyncio.CancelledError:
        note(ctx, "at", "canceled")
        with ctx.shield():
            yield ctx.sleep("settle", 0.01)
            yield from recorded_step(ctx, "release")
        raise


@app.workflow(prefix=False)
@style
def unhandled(ctx, payload):
    yield decline(ctx)


@app.workflow(prefix=False)
@style
def restarting(ctx, payload):
    first = yield ctx.signal("n")
    note(ctx, "at", "n")
    if first == 1:
        ctx.restart(payload)
    answer = yield ctx.approval("release")
    note(ctx, "at", "release")
    return [first, (yield ctx.signal("n")), answer.data, answer.message, answer.approved]


if __name__ == "__main__":
    app.run()
