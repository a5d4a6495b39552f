"""The names that the examples of use/deployment-rules.md use, and a check that they do what their comments say."""

from dataclasses import dataclass
from typing import Any

from hive_orchestration import Context, Hive

__all__ = ["Context", "app", "check", "dataclass", "mail"]

app = Hive("rules")
earlier_app = Hive("rules")
mails: list[str] = []


def mail(subject: str) -> None:
    mails.append(subject)


@earlier_app.workflow("order")
async def earlier_order(ctx: Context) -> str:
    await ctx.step("mail", lambda: mail("receipt"))
    return await ctx.signal("delivered")


def check(page: dict[str, Any]) -> None:
    """Continues a run of the earlier code with the page's, and gives the page's types stored values."""

    @app.workflow("receive")
    async def receive(ctx: Context) -> Any:
        return await ctx.signal("parcel", result_type=page["Parcel"])

    with earlier_app:
        order = earlier_order.submit()
        order.wait_until_asked("delivered")
    with app:
        order.signal("delivered", "yes")
        order.result(timeout="60s")
        assert mails == ["receipt", "receipt"], mails
        run = receive.submit()
        run.signal("parcel", {"address": "Oslo", "weight": 500})
        assert run.result(timeout="60s") == {"address": "Oslo", "grams": 0}
    assert page["merged"]({"balance": 70}) == {"balance": 70, "limit": 100}
    assert page["replaced"]({"balance": 70}) == {"balance": 70}
