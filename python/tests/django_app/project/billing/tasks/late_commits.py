"""Steps that reach the end of their transaction after they were stopped."""

import time
from pathlib import Path

from django.db import transaction

from hive_orchestration.durable.drivers.places import in_step

from .queries import fetch, workflow


def write(word):
    with transaction.atomic():
        fetch(f"INSERT INTO words VALUES ('{word}')")


def wait_for_stop():
    """Reads private flags, because a step that has read ``is_canceled`` may commit."""
    step = in_step.get()
    Path("waiting").touch()
    while not (step._is_canceled or step._has_ended):
        time.sleep(0.01)


def charge():
    is_first = not Path("waiting").exists()
    try:
        with transaction.atomic():
            write("charge")
            transaction.on_commit(lambda: write("receipt"))
            if is_first:
                wait_for_stop()
    finally:
        if is_first:
            write("cleanup")
            Path("ended").touch()


@workflow
def inline_charge(ctx):
    ctx.step("charge", charge)
    ctx.step("meet a cancel", int)


@workflow
async def thread_charge(ctx):
    await ctx.step("charge", charge)


@workflow
def limited_charge(ctx):
    ctx.step("charge", charge, step_timeout=2, max_attempts=10, backoff=0.001)
