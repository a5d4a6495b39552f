"""A task that waits for the result of another task."""

import asyncio
import threading

import pytest
from unprefixed import new_app
from waiting_for import SECONDS, eventually

from hive_orchestration import Context, TaskFailedError, Worker, get_client, wait_all, wait_first, wait_first_async
from hive_orchestration.worker import watchdog

pytestmark = pytest.mark.filterwarnings("ignore:This process .* is multi-threaded")


def shop(**options: object):
    app = new_app("shop", start_method="fork", **options)

    @app.task
    def price(item: int) -> int:
        return item

    return app, price


def by_plan(app, price) -> None:
    plan = app.plan()
    plan.call(price, 1)
    plan.submit().result()


async def by_await(price) -> None:
    await asyncio.gather(*await price.map_async([1, 2]))


async def by_first(price) -> None:
    await wait_first_async([await price.submit_async(1)])


WAYS = {
    "result": lambda _, price: price.submit(1).result(SECONDS),
    "wait_all": lambda _, price: wait_all(price.map([1, 2])),
    "wait_first": lambda _, price: wait_first(price.map([1, 2])),
    "array": lambda _, price: price.with_options(items=[1, 2]).submit().result(),
    "get_task": lambda _, price: get_client().get_task(price.submit(1).task_id, wait=SECONDS),
    "await": lambda _, price: asyncio.run(by_await(price)),
    "wait_first_async": lambda _, price: asyncio.run(by_first(price)),
    "plan": by_plan,
}


@pytest.mark.parametrize("options", [{}, {"processes": 1}])
def test_every_way_of_waiting_fails_the_task_without_a_retry(hive_server, options) -> None:
    app, price = shop(**options)

    @app.task
    def quote(way: str) -> None:
        WAYS[way](app, price)

    with app:
        for way in WAYS:
            handle = quote.submit(way)
            with pytest.raises(TaskFailedError, match=r"waits for .* \(shop.price\).* use ctx.call"):
                handle.result(SECONDS)
            assert handle.ended.attempt == 1, way


def test_a_step_cannot_wait_either(hive_server) -> None:
    app, price = shop()

    @app.workflow
    def order(ctx: Context) -> int:
        return ctx.step("quote", lambda: price.submit(1).result())

    with app, pytest.raises(TaskFailedError, match=r"use ctx\.call"):
        order.submit().result(SECONDS)


@pytest.mark.parametrize(
    "needs",
    [
        {"queue": "other"},
        {"required_capabilities": ["other"]},
        {"worker_selector": {"zone": "other"}},
        {"resources": {"seats": 1}},
    ],
)
def test_a_task_may_wait_for_one_that_only_another_worker_can_run(hive_server, needs) -> None:
    app, price = shop(queues=["default"])

    @app.task
    def quote() -> int:
        return price.with_options(**needs).submit(7).result(SECONDS)

    other = Worker(tasks=[price], capabilities=["other"], labels={"zone": "other"}, resources={"seats": 1})
    with app:
        handle = quote.submit()
        eventually(lambda: any(run.waits for run in list(app._engine._held.values())), "the task waits")
        with other:
            assert handle.result(SECONDS) == 7


def test_a_task_may_read_the_result_of_a_finished_task(hive_server) -> None:
    app, price = shop()

    @app.task
    def quote(task_id: str) -> int:
        return price.handle(task_id).result()

    with app:
        finished = price.submit(7)
        finished.result(SECONDS)
        assert quote.submit(finished.task_id).result(SECONDS) == 7


def test_a_wait_for_another_workers_task_causes_no_warning(hive_server, caplog, monkeypatch) -> None:
    looked, warn = threading.Event(), watchdog.Watchdog._warn_of_waits
    monkeypatch.setattr(watchdog, "_ALL_WAIT_SECONDS", 0.0)
    monkeypatch.setattr(watchdog.Watchdog, "_warn_of_waits", lambda *given: (warn(*given), looked.set()))
    app, price = shop(queues=["default"])

    @app.task
    def quote() -> int:
        return price.with_options(queue="other").submit(7).result(SECONDS)

    with app:
        handle = quote.submit()
        assert looked.wait(SECONDS)
        with Worker(tasks=[price]):
            assert handle.result(SECONDS) == 7
    assert "all slots wait" not in caplog.text


@pytest.mark.parametrize("address", ["start", "key", "id"])
def test_a_request_is_a_wait_for_its_receiver(hive_server, address) -> None:
    app, _ = shop()

    @app.workflow
    def cart(ctx: Context) -> None:
        ctx.request("total").reply(7)

    @app.task
    def quote() -> int:
        if address == "start":
            return cart.keyed("ada").request("total")
        handle = cart.with_options(unique="ada").submit()
        if address == "id":
            return handle.request("total")
        return get_client().request_task(None, "total", unique_key="ada")

    with app, pytest.raises(TaskFailedError, match=r"waits for .* \(shop.cart\).* use ctx.call"):
        quote.submit().result(SECONDS)
