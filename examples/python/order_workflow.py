"""An order as a workflow: it charges, waits for an approval, ships, and refunds if it cannot finish.

With a node running, start a worker in this folder, and place an order:

    python -m hive_orchestration worker order_workflow
    hivectl task create --type order --payload '{"item": "tea", "cents": 1250}'
    hivectl task wait TASK_ID --asks release
    hivectl task approve TASK_ID

Cancel the task instead of approving it to see the refund. Before you deploy a change, check it against the open orders:

    python -m hive_orchestration rehearse order_workflow
"""

import asyncio
import sqlite3
from contextlib import closing

from hive_orchestration import Context, StepFailed, TaskError, TaskFailedError, current_context, task, workflow


def execute(statement: str, *values: object) -> None:
    """A local database stands in for the payment service."""
    with closing(sqlite3.connect("payments.db")) as database, database:
        database.execute("CREATE TABLE IF NOT EXISTS payment (key TEXT PRIMARY KEY, order_id TEXT, cents INTEGER)")
        database.execute(statement, values)


def charge(order_id: str, cents: int) -> None:
    """A step can run twice. Its key makes the second time harmless."""
    execute("INSERT OR IGNORE INTO payment VALUES (?, ?, ?)", current_context().step_key, order_id, cents)


def refund_if_charged(order_id: str) -> None:
    statement = "INSERT OR IGNORE INTO payment SELECT ?, order_id, -cents FROM payment WHERE order_id = ? AND cents > 0"
    execute(statement, current_context().step_key, order_id)


@task(total_timeout=86400)
def ship(item: str) -> str:
    return f"shipped {item}"


async def wait_for_release(ctx: Context, item: str) -> None:
    if not await ctx.approval("release", prompt=f"Ship {item}?", timeout=86400):
        raise TaskError("the order was not approved", is_retryable=False)


@workflow(total_timeout=7 * 86400)
async def order(ctx: Context, item: str, cents: int) -> str:
    try:
        await ctx.step("charge", charge, ctx.task_id, cents, step_timeout=30)
        await wait_for_release(ctx, item)
        receipt: str = await ctx.call(ship, item)
    except (StepFailed, TaskError, TaskFailedError, asyncio.CancelledError):
        with ctx.shield():
            await ctx.step("refund", refund_if_charged, ctx.task_id)
        raise
    return receipt
