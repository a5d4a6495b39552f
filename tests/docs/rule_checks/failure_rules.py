"""The names that the examples of use/failure-rules.md use, and a check that they do what their comments say."""

import time
from typing import Any

from hive_orchestration import Context, Hive

__all__ = ["Context", "app", "charge", "check", "refund_if_charged", "release", "reserve", "ship"]

app = Hive("rules")
charged: set[str] = set()
reserved: set[str] = set()


def charge(order_id: str) -> None:
    charged.add(order_id)
    raise ConnectionError("the response was lost")


def refund_if_charged(order_id: str) -> None:
    charged.discard(order_id)


def ship(order_id: str) -> None:
    raise AssertionError(f"{order_id} was shipped although its charge has failed")


def reserve(*things: str) -> None:
    reserved.update(things)


def release(thing: str) -> None:
    reserved.discard(thing)


def check(page: dict[str, Any]) -> None:
    """Runs the workflows that the page has defined."""
    with app:
        for name in ("order", "risky_order"):
            assert app.client.get_task(page[name].submit(name).task_id, wait="60s").state == "failed"
        assert charged == {"risky_order"}, charged
        run = page["book"].submit({})
        while not app.client.get_task(run.task_id).parking:
            time.sleep(0.05)  # sleep-allowed: polls until the run is parked
        assert reserved == {"seat"}, reserved
