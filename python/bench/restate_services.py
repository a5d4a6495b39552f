"""The counter and the sequence of workflows.py for Restate, served over HTTP/2: restate_services.py ADDRESS."""

import asyncio
import sys
import time

import hypercorn.asyncio  # type: ignore[import-not-found]
import restate  # type: ignore[import-not-found]

counter = restate.VirtualObject("counter")
sequence = restate.Service("sequence")


@counter.handler()  # type: ignore[untyped-decorator]
async def add(ctx: restate.ObjectContext, amount: int) -> int:
    """Changes the state, and replies with the new total."""
    total: int = (await ctx.get("total") or 0) + amount
    ctx.set("total", total)
    return total


async def read_clock() -> float:
    """A step that does nothing else."""
    return time.monotonic()


@sequence.handler()  # type: ignore[untyped-decorator]
async def run(ctx: restate.Context, steps: int) -> list[float]:
    """Returns the times of its steps."""
    return [await ctx.run_typed("clock", read_clock) for _ in range(steps)]


def main() -> None:
    """Serves until it is killed."""
    config = hypercorn.Config()
    config.bind = [sys.argv[1]]
    config.loglevel = "WARNING"
    # Hypercorn's defaults would limit the concurrency, and close the connection after 1,000 requests.
    config.h2_max_concurrent_streams = 1000
    config.keep_alive_max_requests = 10**9
    asyncio.run(hypercorn.asyncio.serve(restate.app([counter, sequence]), config))


if __name__ == "__main__":
    main()
