"""A workflow waits for a signal beside an idle helper. The clock stands still, so any wait would last for ever."""

import asyncio
import time

from hive_orchestration import Context, workflow
from hive_orchestration.testing import replay


async def help_until(stop):
    await stop


@workflow
async def order(ctx: Context):
    helper = asyncio.create_task(help_until(asyncio.Future()))
    try:
        return await ctx.signal("paid")
    finally:
        helper.cancel()


time.monotonic = lambda: 1.0
print("waits for", *replay(order, []).next)
