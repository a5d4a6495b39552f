"""Prints the names of events, and the state of a task once it has ended. Takes "blocking" or "async", and the task."""

import asyncio
import sys
import threading

from hive_orchestration import get_async_event_bus, get_client

mode, task_id = sys.argv[1:]


def say(text):
    sys.stdout.write(f"{text}\n")
    sys.stdout.flush()


def wait():
    say(f"task {get_client().get_task(task_id, wait=600).status}")


async def follow():
    waiting = asyncio.ensure_future(wait_async())
    async for event in get_async_event_bus().subscribe("note.*", after="0"):
        say(event.event_type)
    await waiting


async def wait_async():
    say(f"task {(await get_client().get_task(task_id, wait=600)).status}")


if mode == "async":
    asyncio.run(follow())
threading.Thread(target=wait).start()
for event in get_async_event_bus().subscribe("note.*", after="0"):
    say(event.event_type)
