"""Latency at a fixed rate, the same for every system.

Calls are due at even intervals, and each latency counts from the time at which its call was due. A stall therefore
shows in every call that it delays. All times are those of ``time.monotonic``, which the processes of a machine share.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable

WARM_UP_CALLS = 20
TIMER_SECONDS = 0.002  # how late the event loop's timers can fire


def due_times(count: int, rate: float) -> list[float]:
    """The schedule of the warm-up and of ``count`` measured calls, which begins shortly."""
    start = time.monotonic() + 0.01
    return [start + index / rate for index in range(WARM_UP_CALLS + count)]


def sleep_until(due: float) -> None:
    """Blocks the thread, which is more exact than a timer of the event loop."""
    time.sleep(max(due - time.monotonic(), 0))


def latencies_ms(schedule: list[float], reached: list[float]) -> list[float]:
    """The time from each call's due time to what it measured, without the warm-up."""
    return [(end - due) * 1000 for due, end in zip(schedule, reached, strict=False)][WARM_UP_CALLS:]


def paced(submit: Callable[[], Callable[[], float]], count: int, rate: float) -> list[float]:
    """Latencies in milliseconds. ``submit`` returns a function that waits for the time at which its task started."""
    schedule, waits = due_times(count, rate), []
    for due in schedule:
        sleep_until(due)
        waits.append(submit())
    return latencies_ms(schedule, [wait() for wait in waits])


async def paced_async(call: Callable[[], Awaitable[float]], count: int, rate: float) -> list[float]:
    """Latencies in milliseconds. ``call`` returns the time at which its latency ends. Calls may overlap."""
    schedule, calls = due_times(count, rate), []
    for due in schedule:
        await asyncio.sleep(due - TIMER_SECONDS - time.monotonic())
        sleep_until(due)
        calls.append(asyncio.ensure_future(call()))
    return latencies_ms(schedule, await asyncio.gather(*calls))
