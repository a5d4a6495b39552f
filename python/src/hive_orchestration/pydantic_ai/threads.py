"""Lets a step outlast the threads on which Pydantic AI calls plain functions.

A thread cannot be killed. If its step ended at a cancel or a timeout, the function would run on beside the next try or
the cleanup, and its result would be lost.
"""

import asyncio
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextlib import suppress
from typing import Any

import anyio

from ..durable.extension import current_runtime

_RETRY_SECONDS = 0.1


async def uninterrupted(call: Callable[[], Awaitable[Any]]) -> Any:
    """For a call of a plain function. Ignores a cancel, and returns the result."""
    task = asyncio.ensure_future(_outcome_of(call))
    while not task.done():
        await _wait(task)
    current_runtime().forget_step_interrupt()
    return task.result().result()


async def interrupted_outside_threads(call: Callable[[], Awaitable[Any]]) -> Any:
    """For a call of a function that may be plain or async. A cancel reaches it only while it awaits no thread.

    A wait for a thread ignores an AnyIO scope's cancel, unlike that of asyncio. A scope would also interrupt every
    later await, including cleanup, so the shield opens only until the first one is interrupted."""
    scope, shield = anyio.CancelScope(), anyio.CancelScope(shield=True)
    was_interrupted = True

    async def run() -> Any:
        nonlocal was_interrupted
        with scope, shield:
            result = await call()
            was_interrupted = bool(task.cancelling())
            return result
        raise asyncio.CancelledError

    task: asyncio.Task[Future[Any]] = asyncio.create_task(_outcome_of(run))
    await _wait(task)
    while not task.done():
        if not task.cancelling():
            scope.cancel()
            shield.shield = False
            shield.shield = True
        with suppress(asyncio.CancelledError):
            await asyncio.wait([task], timeout=_RETRY_SECONDS)
    if not was_interrupted:
        current_runtime().forget_step_interrupt()
    return task.result().result()


async def _wait(task: asyncio.Future[Any]) -> None:
    """Returns when the task ends, or at a cancel."""
    with suppress(asyncio.CancelledError):
        await asyncio.wait([task])


async def _outcome_of(call: Callable[[], Awaitable[Any]]) -> Future[Any]:
    """A ``SystemExit`` that left a task would stop the event loop."""
    outcome: Future[Any] = Future()
    try:
        outcome.set_result(await call())
    except BaseException as failure:
        outcome.set_exception(failure)
    return outcome
