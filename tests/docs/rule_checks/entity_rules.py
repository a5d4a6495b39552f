"""The names that the examples of use/entity-rules.md use, and a check that they do what their comments say."""

import asyncio
from contextlib import suppress
from typing import Any

from hive_orchestration import Context, Hive, RequestRejectedError, TaskError

__all__ = ["Context", "TaskError", "check", "release", "reserve"]

app = Hive("rules")
reserved: set[str] = set()


def reserve(thing: str) -> None:
    reserved.add(thing)


def release(thing: str) -> None:
    reserved.discard(thing)


def check(page: dict[str, Any]) -> None:
    """Serves the handlers that the page has defined."""

    @app.workflow("entity")
    async def entity(ctx: Context, state: Any = None) -> None:
        background: list[asyncio.Task[None]] = []

        async def begin(ctx: Context, state: dict, _value: None) -> None:
            background.append(asyncio.create_task(page["count_later"](ctx, state)))

        async def reject_later(ctx: Context, _state: dict, _value: None) -> None:
            await ctx.send(ctx.task_id, "shipped")
            await background[0]
            raise TaskError("rejected")

        async def count(_ctx: Context, state: dict, how: str) -> list[str]:
            state["counted"].append(how)
            return state["counted"]

        handlers = {"add": page["add"], "book": page["book"], "begin": begin, "reject": reject_later, "count": count}
        await ctx.serve({"items": [], "log": [], "banned": ["Eve"], "counted": [], **(state or {})}, handlers)

    handle = entity.keyed("entity")
    with app:
        handle.request("add", "tea")
        handle.request("add", "jam")
        state = handle.published("state")
        assert (state["items"], state["log"]) == (["tea", "jam"], ["tea"]), state
        with suppress(RequestRejectedError):
            handle.request("book", "Eve")
        assert reserved == {"seat"}, reserved
        handle.request("begin")
        with suppress(RequestRejectedError):
            handle.request("reject")
        assert handle.request("count", "last") == ["sent", "last"]
