"""Python task queues behind one interface. As a program, the worker of one: queues.py QUEUE ADDRESS SLOTS."""

import asyncio
import logging
import os
import sys
import threading
import time
from collections.abc import Awaitable, Callable
from typing import Any, NamedTuple

from apps import new_app

from hive_orchestration import Client, set_client

PLAIN, TIMED = "p" * 140, "t" * 140  # the payloads


class Producer(NamedTuple):
    """The calls of an application. Each returns an awaitable for the server's answer."""

    submit: Callable[[str], Any]
    submit_many: Callable[[list[str]], Any]
    has_unfinished: Callable[[], Any]


def run_task(text: str) -> None:
    """A timed task prints when it has started."""
    if text == TIMED:
        os.write(1, f"{time.monotonic()}\n".encode())


async def run_task_async(text: str) -> None:
    """The same as a coroutine."""
    run_task(text)


def blocking(function: Callable[..., object]) -> Callable[..., Awaitable[object]]:
    """Makes a plain function awaitable. It still runs in the caller's thread, as in a program without a loop."""

    async def call(*arguments: object) -> object:
        return function(*arguments)

    return call


class HiveQueue:
    """hive, with coroutines or with plain functions in threads."""

    def __init__(self, url: str, slots: int, *, is_async: bool) -> None:
        self._is_async = is_async
        self._client = Client(url, token="")
        set_client(self._client)
        self._app = new_app(url=url, token="", slots=slots)
        self._task: Any = self._app.task("noop")(run_task_async if is_async else run_task)

    async def connect(self) -> Producer:
        def has_unfinished() -> bool:
            return any(self._client.list_tasks(status=status, limit=1) for status in ("pending", "running"))

        if self._is_async:
            return Producer(self._task.submit_async, self._task.map_async, lambda: asyncio.to_thread(has_unfinished))
        return Producer(
            blocking(self._task.submit), blocking(self._task.map), lambda: asyncio.to_thread(has_unfinished)
        )

    def work(self) -> None:
        self._app.run()


class PgQueuerQueue:
    """PgQueuer with asyncpg. Its worker uses uvloop, like its own command, and fetches ``slots`` jobs at a time."""

    def __init__(self, url: str, slots: int) -> None:
        self._url, self._slots = url, slots

    async def connect(self) -> Producer:
        from pgqueuer.queries import Queries  # type: ignore[import-not-found]

        driver = await self._driver()
        queries = Queries(driver)
        await queries.install()
        return Producer(
            lambda text: queries.enqueue("noop", text.encode()),
            lambda texts: queries.enqueue(["noop"] * len(texts), list(map(str.encode, texts)), [0] * len(texts)),
            lambda: driver.fetch("SELECT id FROM pgqueuer LIMIT 1"),
        )

    def work(self) -> None:
        import uvloop  # type: ignore[import-not-found]
        from pgqueuer import PgQueuer  # type: ignore[import-not-found]

        async def process(job: Any) -> None:
            run_task(job.payload.decode())

        async def consume() -> None:
            consumer = PgQueuer(await self._driver())
            consumer.entrypoint("noop")(process)
            await consumer.run(batch_size=self._slots)

        uvloop.run(consume())

    async def _driver(self) -> Any:
        import asyncpg  # type: ignore[import-not-found]
        from pgqueuer.db import AsyncpgDriver  # type: ignore[import-not-found]

        return AsyncpgDriver(await asyncpg.connect(self._url))


class CeleryQueue:
    """Celery on Redis, without results. Its solo pool hands a task to no other thread or process."""

    def __init__(self, port: str, slots: int) -> None:
        from celery import Celery  # type: ignore[import-not-found]

        self._app = Celery("bench", broker=f"redis://127.0.0.1:{port}/0")
        self._app.conf.update(task_acks_late=True, worker_concurrency=slots, worker_prefetch_multiplier=16)
        self._task = self._app.task(name="noop", ignore_result=True)(run_task)

    async def connect(self) -> Producer:
        redis = self._app.connection().channel().client
        return Producer(
            blocking(self._task.delay),
            blocking(lambda texts: [self._task.delay(text) for text in texts]),
            blocking(lambda: redis.exists("celery", "unacked")),
        )

    def work(self) -> None:
        alone = ["--without-gossip", "--without-mingle", "--without-heartbeat"]
        self._app.worker_main(["--quiet", "worker", "--pool", "solo", *alone])


class TaskiqQueue:
    """Taskiq on a Redis stream, without results. Its worker uses uvloop, like its own command."""

    SENDERS = 16  # it has no call for a batch

    def __init__(self, port: str, slots: int) -> None:
        from taskiq_redis import RedisStreamBroker  # type: ignore[import-not-found]

        self._slots = slots
        self._broker = RedisStreamBroker(f"redis://127.0.0.1:{port}/0", max_connection_pool_size=2 * slots)
        self._task = self._broker.register_task(run_task_async, task_name="noop")

    async def connect(self) -> Producer:
        from redis.asyncio import Redis  # type: ignore[import-not-found]

        await self._broker.startup()
        redis = Redis(connection_pool=self._broker.connection_pool)

        async def send(texts: list[str]) -> None:
            for text in texts:
                await self._task.kiq(text)

        async def submit_many(texts: list[str]) -> None:
            await asyncio.gather(*(send(texts[first :: self.SENDERS]) for first in range(self.SENDERS)))

        async def has_unfinished() -> bool:
            (group,) = await redis.xinfo_groups(self._broker.queue_name)
            return bool(group["lag"] or group["pending"])

        return Producer(self._task.kiq, submit_many, has_unfinished)

    def work(self) -> None:
        import uvloop
        from taskiq.receiver import Receiver  # type: ignore[import-not-found]

        self._broker.is_worker_process = True
        receiver = Receiver(self._broker, max_async_tasks=self._slots, max_prefetch=self._slots)
        uvloop.run(receiver.listen(asyncio.Event()))


class DramatiqQueue:
    """Dramatiq on Redis, without results."""

    def __init__(self, port: str, slots: int) -> None:
        from dramatiq import Worker, actor  # type: ignore[import-not-found]
        from dramatiq.brokers.redis import RedisBroker  # type: ignore[import-not-found]

        self._broker = RedisBroker(url=f"redis://127.0.0.1:{port}/0")
        self._task = actor(run_task, broker=self._broker)
        self._worker = Worker(self._broker, worker_threads=slots)

    async def connect(self) -> Producer:
        return Producer(
            blocking(self._task.send),
            blocking(lambda texts: [self._task.send(text) for text in texts]),
            blocking(lambda: self._broker.do_qsize(self._task.queue_name)),
        )

    def work(self) -> None:
        self._broker.emit_after("process_boot")
        self._worker.start()
        threading.Event().wait()


QUEUES: dict[str, Callable[[str, int], Any]] = {
    "hive-async": lambda url, slots: HiveQueue(url, slots, is_async=True),
    "hive-threads": lambda url, slots: HiveQueue(url, slots, is_async=False),
    "pgqueuer": PgQueuerQueue,
    "celery": CeleryQueue,
    "taskiq": TaskiqQueue,
    "dramatiq": DramatiqQueue,
}

if __name__ == "__main__":
    logging.basicConfig()
    QUEUES[sys.argv[1]](sys.argv[2], int(sys.argv[3])).work()
