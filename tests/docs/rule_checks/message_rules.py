"""The names that the examples of use/message-rules.md use, and a check that they do what their comments say."""

import contextvars
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from hive_orchestration import Context, Hive, current_context

__all__ = ["Context", "app", "cart", "check", "connection", "contextvars", "current_context"]

app = Hive("rules", slots=4)
sold: list[str] = []


@app.workflow
async def cart(ctx: Context) -> None:
    await ctx.step("sell", sold.append, await ctx.signal("add"))


class SharedConnection:
    """Calls back in the context of its first reader. That reader, Ada, stays until Bob has read twice."""

    def __init__(self) -> None:
        self.is_open = threading.Event()
        self._opener = contextvars.Context()
        self._reader = ThreadPoolExecutor(1)
        self._reads_of_bob = 0
        self._is_bob_done = threading.Event()

    def read(self, user: str, callback: Callable[[str], None]) -> None:
        if not self.is_open.is_set():
            self._opener = contextvars.copy_context()
            self.is_open.set()
            self._is_bob_done.wait()
        self._reader.submit(self._opener.run, callback, user).result()
        self._reads_of_bob += user == "Bob"
        if self._reads_of_bob == 2:
            self._is_bob_done.set()


connection = SharedConnection()


def check_dropped_signal(page: dict[str, Any]) -> None:
    first = cart.keyed("cart").signal("add", "tea")
    page["add_items"]("cart", first.task_id)
    with app:
        list(cart.keyed("cart").stream())  # ends with the last successor
    assert sold == ["tea", "pen"], sold


def check_batch(page: dict[str, Any]) -> None:
    right, wrong = (page[name].keyed(name).signal("edit", 3).task_id for name in ("index", "hasty_index"))
    with app:
        assert page["index"].handle(right).result() == [3]
        assert page["hasty_index"].handle(wrong).result() is None
    assert len(list(app.client.list_tasks(task_type="rules.hasty_index"))) == 1, "a successor has got the signal"


def check_shared_connection(page: dict[str, Any]) -> None:
    with app:
        ada = page["relay"].submit("Ada")
        connection.is_open.wait()
        bob = page["relay"].submit("Bob")
        streams = [[item.value for item in run.stream()] for run in (ada, bob)]
    assert streams == [["Bob", "Ada", "Ada"], ["Bob"]], streams


def check(page: dict[str, Any]) -> None:
    """Runs the workflows that the page has defined."""
    check_dropped_signal(page)
    check_batch(page)
    check_shared_connection(page)
