"""Performs the programs of program_generator.py.

Usage: program_worker.py plain|async old|new FOLDER
"""

import asyncio
import json
import os
import re
import sys
from contextlib import AsyncExitStack, suppress
from pathlib import Path

from plain_functions import without_loop
from unprefixed import new_app

from hive_orchestration import StepFailed, TaskCanceledError, TaskError, TaskStoppedError

IS_ASYNC, REVISION, FOLDER = sys.argv[1] == "async", sys.argv[2], Path(sys.argv[3])
RECORD = os.open(FOLDER / "record", os.O_WRONLY | os.O_APPEND)
HOUR = 3600


def note(seed, what, call, value):
    os.write(RECORD, (json.dumps([seed, os.getpid(), what, call, value]) + "\n").encode())


async def settled(call):
    return await call if IS_ASYNC else call


class Run:
    def __init__(self, ctx, seed):
        self.ctx = ctx
        self.seed = seed

    async def program(self, program):
        try:
            return {"revision": REVISION, "values": await self.sequence(program["body"])}
        except TaskStoppedError, asyncio.CancelledError:
            if program["cleanup"]:
                await self.do_shield({"body": program["cleanup"]})
            raise

    async def sequence(self, nodes):
        return [await getattr(self, f"do_{node['op']}", self.do_call)(node) for node in nodes]

    async def effect(self, node, argument):
        if IS_ASYNC:
            await asyncio.sleep(node["ms"] / 1000)  # sleep-allowed: varies the order of results
        else:
            self.ctx.canceled.wait(node["ms"] / 1000)
            self.ctx.raise_if_canceled()
        tried = FOLDER / f"{self.seed}-{argument}"
        if node.get("fault") == "once" and not tried.exists():
            tried.touch()
            raise ConnectionError("try again")
        note(self.seed, "step", argument, self.ctx.step_key)
        if node.get("hangs") and REVISION == "old" and (FOLDER / f"{self.seed}-must-hang").exists():
            (FOLDER / f"{self.seed}-hangs").touch()
            with suppress(asyncio.CancelledError):  # the effect has happened, so a canceled step returns it
                await settled((asyncio.Event() if IS_ASYNC else self.ctx.canceled).wait())
        if node.get("fault") == "always":
            raise TaskError(f"<{argument}>", is_retryable=False)
        return argument

    def start(self, node):
        ctx, op, name = self.ctx, node["op"], node["id"]
        if op == "child":
            return ctx.start("child", {"seed": self.seed, **node}, queue="both")
        if op == "signal":
            return ctx.start(ctx.signal, name)
        if op == "sleep":
            return ctx.start(ctx.sleep, name, HOUR if node.get("never") else node["ms"] / 1000)
        return ctx.start(ctx.step, node["name"], self.function_of(node), name)

    def function_of(self, node):
        async def body(argument):
            return await self.effect(node, argument)

        return body if IS_ASYNC else lambda one: without_loop(body(one))

    def got(self, node, value):
        value = node["id"] if node["op"] == "sleep" else value
        note(self.seed, "got", node["id"], value)
        return value

    async def result(self, node, handle):
        try:
            return self.got(node, await handle if IS_ASYNC else handle.result())
        except StepFailed as failure:
            return self.got(node, re.search("<(.*?)>", str(failure))[1])

    async def do_call(self, node):
        return await self.result(node, self.start(node))

    async def do_all(self, node):
        values = await settled(self.ctx.all([self.start(call) for call in node["calls"]]))
        return list(map(self.got, node["calls"], values, strict=False))

    async def do_race(self, node):
        started = [(call, self.start(call)) for call in node["calls"]]
        first = await settled(self.ctx.first([handle for _, handle in started]))
        (winner,) = (call["id"] for call, handle in started if handle is first)
        note(self.seed, "won", node["id"], winner)
        for _, handle in started:
            if node["cancels"] and handle is not first:
                handle.cancel()
        values = {}
        for call, handle in started:
            if node["cancels"] or handle is first:
                try:
                    values[call["id"]] = await self.result(call, handle)
                except TaskCanceledError, asyncio.CancelledError:
                    values[call["id"]] = "canceled"
        return {"winner": winner, "values": values}

    async def do_shield(self, node):
        with self.ctx.shield():
            return await self.sequence(node["body"])

    async def do_branches(self, node):
        if IS_ASYNC:
            return await asyncio.gather(*map(self.sequence, node["bodies"]))
        return [await self.sequence(body) for body in node["bodies"]]

    async def do_leftover(self, node):
        async def branch():
            try:
                await self.do_call({**node, "op": node["wait"]})
            except asyncio.CancelledError:
                await self.do_shield(node)

        return IS_ASYNC and bool(asyncio.create_task(branch()))

    async def do_undo(self, node):
        with suppress(TaskError):
            async with AsyncExitStack() as stack:
                enter = stack.enter_async_context if IS_ASYNC else stack.enter_context
                await settled(enter(self.ctx.undo("undo", self.function_of(node), node["id"])))
                note(self.seed, "entered", node["id"], "")
                values = await self.sequence(node["body"])
                if node["fails"]:
                    raise TaskError("declined")
            note(self.seed, "left", node["id"], "")
        return values

    async def do_message(self, node):
        target = inbox.keyed(f"inbox:{self.seed}")
        await settled(self.ctx.send(target, "add", node["id"]))
        return await settled(self.ctx.ask(target, "count", node["id"]))

    async def do_stamp(self, node):
        time = await settled(self.ctx.now(f"time of {node['id']}"))
        note(self.seed, "won", node["id"], f"{time} {await settled(self.ctx.uuid(node['id']))}")
        return node["id"]

    async def do_guard(self, node):
        branch = "new" if await settled(self.ctx.changed(node["id"])) else "old"
        note(self.seed, "won", node["id"], branch)
        return {"branch": branch, "values": await self.sequence(node[branch])}


async def run_async(ctx, payload):
    return await Run(ctx, payload["seed"]).program(payload[REVISION])


def run_plain(ctx, payload):
    return without_loop(run_async(ctx, payload))


def child(ctx, payload):
    if payload["ms"] or payload.get("never"):
        ctx.sleep("work", HOUR if payload.get("never") else payload["ms"] / 1000)  # sleep-allowed: a journal entry
    note(payload["seed"], "child", payload["id"], str(ctx.task_id))
    return payload["id"]


def serve_inbox(ctx, state=None):
    ctx.serve(state or [], {"add": lambda _, ids, one: ids.append(one), "count": lambda _, ids, one: ids.count(one)})


app = new_app("programs", worker_name=f"{REVISION}-{os.getpid()}", slots=32, queues=[REVISION, "both"])
app.workflow("child", prefix=False)(child)
app.workflow("program", prefix=False)(run_async if IS_ASYNC else run_plain)
inbox = app.workflow(queue="both")(serve_inbox)
app.run()
