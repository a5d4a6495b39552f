"""The functions that began the recorded journals, as workflows of an app. app.mjs has the same.

Usage: app.py plain|async FOLDER

The type is the first argument, and the payload names a method of Function. Each step appends its key to FOLDER/TASK.
"""

import asyncio
import sys
from pathlib import Path

from hive_orchestration import Hive, TaskStoppedError

TYPE, FOLDER = sys.argv[1], Path(sys.argv[2])
IS_ASYNC = TYPE == "async"


async def settled(call):
    return await call if IS_ASYNC else call


class Function:
    def __init__(self, ctx):
        self.ctx = ctx

    def _note_key(self):
        with (FOLDER / str(self.ctx.task_id)).open("a") as keys:
            keys.write(f"{self.ctx.step_key}\n")

    def _step(self, name, value=None, **options):
        def run():
            self._note_key()
            return value

        return settled(self.ctx.step(name, run, **options))

    def _signal(self, name, **options):
        return settled(self.ctx.signal(name, **options))

    async def first_step(self):
        await self._step("pay")

    async def running_step(self):
        await self._step("pay")
        await self._step("pay")

    async def open_step(self):
        await self._step("pay", max_attempts=1000, backoff="500ms", backoff_max="500ms")

    async def waits(self):
        await settled(self.ctx.sleep("nap", "10ms"))  # sleep-allowed: an entry of the journal
        missed = await self._signal("missed", timeout="10ms", default=None)
        answer = await settled(self.ctx.approval("release"))
        value = await self._signal("go", timeout="3600d")
        await self._step("pay")
        return [missed, answer.message, value]

    async def child(self):
        await self._step("pay")
        return await self._signal("go")

    async def children(self):
        handles = [self.ctx.start(TYPE, {"case": "child", "number": number}) for number in (1, 2)]
        return await settled(self.ctx.all(handles))

    async def race(self):
        rival = self._step("rival") if IS_ASYNC else self.ctx.start(self.ctx.step, "rival", self._note_key)
        await settled(self.ctx.first([self.ctx.start(self.ctx.signal, "vote"), rival]))
        await self._signal("ready")
        vote = await self._signal("vote")
        counted = await self._step("count", vote)
        await self._signal("go")
        return [vote, counted]

    async def guards(self):
        """The recorded code lacked the guard "behind"."""
        answers = [await settled(self.ctx.changed(name)) for name in ("recorded", "behind")]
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


app = Hive("journals", slots=16)
app.workflow(TYPE, prefix=False)(run_async if IS_ASYNC else run_plain)
app.run()
