"""The names that the examples of use/race-rules.md use, and a check that they do what their comments say."""

import asyncio
from typing import Any

from hive_orchestration import Context, Hive

__all__ = ["Context", "app", "asyncio", "check", "get_payment", "pack", "pack_each_item"]

app = Hive("rules")
payments: list[str] = []
packed: list[str] = []


async def get_payment(ctx: Context) -> None:
    payments.append(await ctx.signal("paid"))


def pack(item: str) -> None:
    packed.append(item)


async def pack_each_item(ctx: Context) -> None:
    while True:
        await ctx.step("pack", pack, await ctx.signal("add"))


def packed_after_outage(workflow: Any, *last: str) -> list[str]:
    """The items that a run packs if all its signals arrive before a worker does."""
    packed.clear()
    run = workflow.submit()
    for item in ("tea", "jam"):
        run.signal("add", item)
    run.signal(*last)
    with app:
        run.result()
    return packed


def check(page: dict[str, Any]) -> None:
    """Runs the workflows that the page has defined."""
    with app:
        run = page["invoice"].submit()
        run.wait_until_asked("closed")
        run.signal("paid", "card")
        run.signal("closed")
        run.result()
    assert set(payments) == {"card"}, payments
    assert packed_after_outage(page["pack_all"], "add", "close") == ["tea", "jam"], packed
    assert "jam" not in packed_after_outage(page["pack_some"], "close"), packed
