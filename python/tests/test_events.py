"""The event bus against a real node."""

import asyncio
import queue
import threading
from typing import List

import pytest
from lossy_proxy import LossyProxy

from hive_orchestration import Client, Event, EventBus, TaskEvent, create_task, get_async_event_bus
from hive_orchestration.testing import Server

SECONDS = 10.0


def test_callbacks_are_called_for_what_they_asked_for(hive_server: Server) -> None:
    seen: queue.Queue[Event] = queue.Queue()
    seen_async: queue.Queue[Event] = queue.Queue()

    async def put(event: Event) -> None:
        await asyncio.sleep(0)
        seen_async.put(event)

    def fail_once(event: Event) -> None:
        seen.put(event)
        if event.payload == {"number": 0}:
            raise ValueError("a subscriber's own fault ends nothing")

    bus = get_async_event_bus()
    task_id = create_task("a")
    other_id = create_task("a")
    subscriptions = [bus.subscribe("task.mine", fail_once, "mine", task_id=task_id), bus.subscribe("task.mine", put)]
    for number in range(3):
        bus.publish(TaskEvent(task_id, "mine", {"number": number}))
        bus.publish(TaskEvent(other_id, "mine", {"number": number}))
    assert [seen.get(timeout=SECONDS).payload["number"] for _ in range(3)] == [0, 1, 2]
    assert [seen_async.get(timeout=SECONDS).task_id for _ in range(6)] == [task_id, other_id] * 3
    for subscription in subscriptions:
        subscription.close()


def test_a_subscription_can_choose_a_task_type(hive_server: Server) -> None:
    create_task("a")
    task_id = create_task("b")
    subscription = get_async_event_bus().subscribe("task.created", task_type="b", after="0")
    assert next(iter(subscription)).task_id == task_id
    subscription.close()


def test_a_subscription_misses_nothing_when_its_connection_ends(hive_server: Server) -> None:
    with LossyProxy(hive_server.url) as proxy:
        client = Client(proxy.url)
        bus = EventBus(client)
        subscription = bus.subscribe("task.mine")
        proxy.cut()  # before the first event has come
        task_id = hive_server.client.create_task("a")
        own = EventBus(hive_server.client)
        seen: List[int] = []
        own.publish(TaskEvent(task_id, "mine", [0]))
        for event in subscription:
            seen += event.payload
            if len(seen) == 30:
                break
            if len(seen) % 10 == 0:
                proxy.cut()
            own.publish(TaskEvent(task_id, "mine", [len(seen)]))
        assert seen == list(range(30))
        client.close()


def test_the_same_holds_for_coroutines(hive_server: Server) -> None:
    async def main(proxy: LossyProxy) -> List[int]:
        bus = EventBus(Client(proxy.url))
        own = EventBus(hive_server.client)
        subscription = await bus.subscribe("task.mine")
        proxy.cut()
        task_id = await hive_server.client.create_task("a")
        await own.publish(TaskEvent(task_id, "mine", [0]))
        seen: List[int] = []
        async for event in subscription:
            seen += event.payload
            if len(seen) == 30:
                break
            if len(seen) % 10 == 0:
                proxy.cut()
            await own.publish(TaskEvent(task_id, "mine", [len(seen)]))
        return seen

    with LossyProxy(hive_server.url) as proxy:
        assert asyncio.run(main(proxy)) == list(range(30))


def test_close_ends_an_iteration_in_another_thread(hive_server: Server) -> None:
    subscription = get_async_event_bus().subscribe("task.mine")
    begun = threading.Event()
    seen: List[Event] = []

    def follow() -> None:
        begun.set()
        seen.extend(subscription)

    thread = threading.Thread(target=follow)
    thread.start()
    begun.wait(SECONDS)
    subscription.close()
    thread.join(SECONDS)
    assert not thread.is_alive()
    assert seen == []


def test_close_ends_an_iteration_in_another_coroutine(hive_server: Server) -> None:
    async def main() -> List[Event]:
        subscription = get_async_event_bus().subscribe("task.mine", after="0")
        seen: List[Event] = []
        has_seen = asyncio.Event()

        async def read() -> None:
            async for event in subscription:
                seen.append(event)
                has_seen.set()

        reader = asyncio.create_task(read())
        await asyncio.wait_for(has_seen.wait(), SECONDS)
        subscription.close()
        await asyncio.wait_for(reader, SECONDS)
        return seen

    get_async_event_bus().publish(TaskEvent(create_task("a"), "mine"))
    assert len(asyncio.run(main())) == 1


def test_close_ends_the_calls_of_an_async_callback(hive_server: Server) -> None:
    bus = get_async_event_bus()
    seen: List[Event] = []

    async def close(event: Event) -> None:
        seen.append(event)
        subscription.close()
        await asyncio.sleep(0.01)
        seen.append(event)  # it goes on to its end

    subscription = bus.subscribe("task.created", close, "closer", after="0")
    hive_server.client.create_tasks([{"task_type": "a"}] * 3)
    for thread in threading.enumerate():
        if thread.name == "closer":
            thread.join(SECONDS)
            assert not thread.is_alive()
    assert len(seen) == 2


@pytest.mark.parametrize("is_async", [False, True])
def test_a_subscription_that_is_refused_says_so(
    is_async: bool, hive_server: Server, caplog: pytest.LogCaptureFixture
) -> None:
    async def main() -> None:
        get_async_event_bus().subscribe(callback=print, after="no cursor")
        others = asyncio.all_tasks() - {asyncio.current_task()}
        await asyncio.wait(others, timeout=SECONDS)

    if is_async:
        asyncio.run(main())
    else:
        get_async_event_bus().subscribe(callback=print, subscriber_name="refused", after="no cursor")
        for thread in threading.enumerate():
            if thread.name == "refused":
                thread.join(SECONDS)
    assert "a subscription has ended: invalid_argument" in caplog.text


def test_events_can_be_read_page_by_page(hive_server: Server) -> None:
    bus = get_async_event_bus()
    ids = hive_server.client.create_tasks([{"task_type": "a"}] * 5)
    first = bus.get_events("task.created", limit=3)
    rest = bus.get_events("task.created", after=first.next_page_token)
    assert [event.task_id for event in first + rest] == ids
    assert bus.get_events("task.created", after=rest[-1].cursor) == []
