"""An order as a workflow: it charges, waits for an approval, ships, and refunds if it cannot finish.

With a node running, start a worker in this folder, and place an order:

    python -m hive_orchestration worker order_workflow
    hivectl task create --type shop.order --payload '{"item": "tea", "cents": 1250}'
    hivectl task wait TASK_ID --asks release    # prints the id of the question
    hivectl task approve TASK_ID QUESTION_ID

Cancel the task instead of approving it to see the refund. Before you deploy a change, check it against the open orders:

    python -m hive_orchestration rehearse order_workflow
"""

import sqlite3
from contextlib import closing

from hive_orchestration import Context, Hive, TaskError, current_context

app = Hive("shop")


def execute(statement: str, *values: object) -> None:
    """A local database stands in for the payment service."""
    with closing(sqlite3.connect("payments.db")) as database, database:
        database.execute("CREATE TABLE IF NOT EXISTS payment (key TEXT PRIMARY KEY, order_id TEXT, cents INTEGER)")
        database.execute(statement, values)


def charge(order_id: str, cents: int) -> None:
    """A step can run twice. Its key makes the second time harmless."""
    execute("INSERT OR IGNORE INTO payment VALUES (?, ?, ?)", current_context().step_key, order_id, cents)


def refund_if_charged(order_id: str) -> None:
    """The undo also runs if the charge has failed, so it returns only what it finds under the order's id."""
    statement = "INSERT OR IGNORE INTO payment SELECT ?, order_id, -cents FROM payment WHERE order_id = ? AND cents > 0"
    execute(statement, current_context().step_key, order_id)


@app.task(total_timeout="1d")
def ship(item: str) -> str:
    return f"shipped {item}"


@app.workflow
async def order(ctx: Context, item: str, cents: int) -> str:
    order_id = await ctx.uuid()
    async with ctx.undo("refund", refund_if_charged, order_id):
        await ctx.step("charge", charge, order_id, cents, step_timeout="30s")
        if not await ctx.approval("release", prompt=f"Ship {item}?", timeout="1d"):
            raise TaskError("the order was not approved", is_retryable=False)
        receipt: str = await ctx.call(ship, item)
    return receipt
