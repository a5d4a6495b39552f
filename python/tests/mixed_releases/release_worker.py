"""Durable functions that run with release 1.1.0's package and with today's. release_worker.mjs has the same.

Usage: release_worker.py plain|async old|new FOLDER

The payload names a method of Function. The type "upgraded" is a task in the old code, and a workflow in the new code.
"""

import asyncio
import sys
import threading
from pathlib import Path

from hive_orchestration import TaskStoppedError, Worker

IS_ASYNC, IS_NEW, FOLDER = sys.argv[1] == "async", sys.argv[2] == "new", Path(sys.argv[3])


async def settled(call):
    return await call if IS_ASYNC else call


class Function:
    def __init__(self, ctx):
        self.ctx = ctx

    def _note_key(self):
        with (FOLDER / str(self.ctx.task_id)).open("a") as keys:
            keys.write(f"{self.ctx.step_key}\n")

    def _step(self, name, body=lambda: None, **options):
        def run():
            self._note_key()
            return body()

        return settled(self.ctx.step(name, run, **options))

    def _signal(self, name, **options):
        return settled(self.ctx.signal(name, **options))

    async def _result(self, handle):
        return await handle if IS_ASYNC else handle.result()

    async def first_step(self):
        await self._step("pay", lambda: IS_NEW or threading.Event().wait())

    async def running_step(self):
        await self._step("pay")
        await self.first_step()

    async def open_step(self):
        def refuse():
            raise ConnectionError("try again")

        await self._step("pay", (lambda: None) if IS_NEW else refuse, max_attempts=1000, backoff=0.5, backoff_max=0.5)

    async def waits(self):
        await settled(self.ctx.sleep("nap", 0.01))  # sleep-allowed: an entry of the journal
        missed = await self._signal("missed", timeout=0.01)
        answer = await settled(self.ctx.approval("release"))
        value = await self._signal("go", timeout=3600)
        await self._step("pay")
        return [missed, answer.message, value]

    async def child(self):
        await self._step("pay")
        return await self._signal("go")

    async def children(self):
        handles = [self.ctx.start("task", {"case": "child", "number": number}) for number in (1, 2)]
        return await settled(self.ctx.all(handles))

    async def race(self):
        rival = self._step("rival") if IS_ASYNC else self.ctx.start(self.ctx.step, "rival", self._note_key)
        await settled(self.ctx.first([self.ctx.start(self.ctx.signal, "vote"), rival]))
        await self._signal("ready")
        vote = await self._signal("vote")
        counted = await self._step("count", lambda: vote)
        await self._signal("go")
        return [vote, counted]

    async def guards(self):
        answers = [await settled(self.ctx.changed("recorded"))]
        answers.append(IS_NEW and await settled(self.ctx.changed("behind")))
        await self._step("pay")
        await self._signal("go")
        return [*answers, await settled(self.ctx.changed("beyond"))]

    async def cancel(self):
        """The cleanup has no shield."""
        try:
            await self._signal("never")
        except TaskStoppedError, asyncio.CancelledError:
            await self._step("refund")
            await self._signal("go")
            await self._step("mail")
            raise


async def run_async(ctx, payload):
    return await getattr(Function(ctx), payload["case"])()


def run_plain(ctx, payload):
    try:
        run_async(ctx, payload).send(None)
    except StopIteration as end:
        return end.value
    raise RuntimeError("a plain function got a call that needs an event loop")


worker = Worker(sys.argv[2], slots=16, queues=["default", sys.argv[2]])
handler = run_async if IS_ASYNC else run_plain
worker.task("task")(handler)
(worker.workflow if IS_NEW else worker.task)("upgraded")(handler)
worker.run()
