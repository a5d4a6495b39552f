"""Performs the programs of compared_programs.py, with only the public API of release 1.2.0.

Usage: compared_worker.py plain|async NAME FOLDER
"""

import asyncio
import itertools
import json
import sys
from pathlib import Path

from plain_functions import without_loop

from hive_orchestration import Approval, TaskCanceledError, TaskError, TaskStoppedError, Worker, get_client

IS_ASYNC, NAME, FOLDER = sys.argv[1] == "async", sys.argv[2], Path(sys.argv[3])
CANCELS = (TaskCanceledError, TaskStoppedError, asyncio.CancelledError)
MONTH = 30 * 86400


class DeclinedError(Exception):
    def __init__(self, message):
        super().__init__(message)
        self.code = 402


ERRORS = {
    "ordinary": ConnectionError,
    "mistake": TypeError,
    "typed": DeclinedError,
    "retryable": lambda message: TaskError(message, is_retryable=True),
    "final": lambda message: TaskError(message, is_retryable=False),
}


def shown(value):
    if isinstance(value, BaseException):
        return [type(value).__name__, str(value), getattr(value, "error_type", None), getattr(value, "code", None)]
    if isinstance(value, list):
        return [shown(one) for one in value]
    return [bool(value), value.timed_out] if isinstance(value, Approval) else value


def seconds(milliseconds):
    return milliseconds and milliseconds / 1000


async def settled(call, *, is_async=IS_ASYNC):
    return await call if is_async else call


async def result_of(handle):
    return await handle if IS_ASYNC else handle.result()


class Run:
    def __init__(self, ctx, state):
        self.ctx = ctx
        self.state = state
        self.notes = FOLDER / str(ctx.task_id)
        self.is_deployed = (FOLDER / f"{ctx.task_id}.deployed").exists()
        self.order = itertools.count(1)
        self.branches = []  # an event loop holds its tasks only weakly

    def note(self, line):
        with self.notes.open("a") as notes:
            notes.write(f"{line}\n")

    def saw(self, node, value):
        self.note(f"saw {next(self.order):03} {node['id']} {json.dumps(shown(value))}")

    async def sequence(self, nodes):
        for node in nodes:
            block = getattr(self, f"do_{node['op']}", None)
            self.saw(node, await (block(node) if block else settled(self.call(node))))
        return len(nodes)

    async def effect(self, node, *, is_async):
        ctx = self.ctx
        if "timeout_ms" not in node:  # a timeout can come before the body begins
            self.note(f"effect {node['id']} {ctx.step_key}")
            tries = self.notes.read_text().count(f"effect {node['id']} ")
            if node["emits"]:
                ctx.emit([node["id"], tries])
            if tries <= node.get("failures", 0):
                raise ERRORS[node["error"]](node["id"])
            if node.get("is_lost") and tries == 1:
                (FOLDER / f"{ctx.task_id}.hangs").touch()
                await self.hang(is_async=is_async)
        try:
            if node.get("sends") == "cancel":
                await settled(get_client().cancel_task(ctx.task_id), is_async=is_async)
            elif "sends" in node:
                await settled(get_client().signal_task(ctx.task_id, node["sends"]), is_async=is_async)
            if node.get("hangs"):
                await self.hang(is_async=is_async)
        except CANCELS:
            if not node.get("survives"):
                raise
        return node["id"]

    async def hang(self, *, is_async):
        await settled((asyncio.Event() if is_async else self.ctx.canceled).wait(), is_async=is_async)
        self.ctx.raise_if_canceled()

    def step_arguments(self, node):
        async def on_loop(_):
            return await self.effect(node, is_async=True)

        def on_thread(_):
            return without_loop(self.effect(node, is_async=False))

        options = {"max_attempts": 2, "step_timeout": seconds(node.get("timeout_ms"))}
        if node.get("raises"):
            options["raises"] = [DeclinedError]
        return [on_loop if IS_ASYNC and not node["on_thread"] else on_thread, node["id"]], options

    def call(self, node, *, is_started=False):
        ctx, op = self.ctx, node["op"]
        if op == "child":
            method = ctx.start if is_started else ctx.call
            return method(node["type"], {"body": node["body"]}, queue=NAME, detach=node.get("detach", False))
        if op == "step":
            arguments, options = self.step_arguments(node)
        elif op == "sleep":
            arguments, options = [seconds(node["ms"])], {}
        else:
            arguments, options = [], {"timeout": seconds(node.get("ms"))}
        if node.get("is_typed"):
            options["result_type"] = int
        method, name = getattr(ctx, op), node.get("name", node["id"])
        return ctx.start(method, name, *arguments, **options) if is_started else method(name, *arguments, **options)

    def start(self, node):
        if node["op"] != "branch":
            return self.call(node, is_started=True)
        self.branches.append(asyncio.create_task(self.sequence(node["body"])))
        return self.branches[-1]

    async def cancel(self, handle):
        handle.cancel()
        try:
            return await result_of(handle)
        except CANCELS as cancel:
            return cancel

    async def do_all(self, node):
        return await settled(self.ctx.all(map(self.start, node["members"]), return_exceptions=node["settles"]))

    async def do_gather(self, node):
        values = await asyncio.gather(*map(self.start, node["members"]), return_exceptions=node["settles"])
        for value in values:
            if isinstance(value, BaseException) and not isinstance(value, Exception):
                raise value  # release 1.2.0 wrongly returns a suspension
        return values

    async def do_group(self, node):
        if not hasattr(asyncio, "TaskGroup"):
            return await self.do_gather(node)
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(self.sequence(member["body"])) for member in node["members"]]
        return [task.cancelled() for task in tasks]

    async def do_first(self, node):
        handles = [self.start(member) for member in node["members"]]
        winner = await settled(self.ctx.first(handles))
        self.saw(node, [handles.index(winner), [one.done() for one in handles if IS_ASYNC]])
        for handle in handles:
            if node["cancels"] and handle is not winner:
                self.saw(node, await self.cancel(handle))
        return await result_of(winner)

    async def do_race(self, node):
        futures = [asyncio.ensure_future(self.start(member)) for member in node["members"]]
        done, _ = await asyncio.wait(futures, return_when=asyncio.FIRST_COMPLETED)
        return [future.result() if future in done else "pending" for future in futures]

    async def do_start(self, node):
        handle = self.start(node["member"])
        await self.sequence(node["body"])
        if node["ends"] == "cancel":
            return await self.cancel(handle)
        if node["ends"] == "event":
            ended = asyncio.Event()
            handle.add_done_callback(lambda _: ended.set())
            await ended.wait()
        if node["ends"] == "signal":
            self.saw(node, await settled(handle.id()))
            await settled(handle.signal("parent", node["id"]))
        return None if node["ends"] == "leave" else await result_of(handle)

    async def do_shield(self, node):
        with self.ctx.shield():
            return await self.sequence(node["body"])

    async def do_try(self, node):
        try:
            return await self.sequence(node["body"])
        except CANCELS as cancel:
            if "on_cancel" not in node:
                raise
            await self.sequence(node["on_cancel"])
            self.saw(node, cancel)
            if node["rethrows"]:
                raise
        except Exception as failure:
            if node.get("rethrows"):
                raise
            return failure
        finally:
            await self.sequence(node.get("finally", []))

    async def do_raise(self, node):
        raise ERRORS[node["error"]](node["id"])

    async def do_restart(self, node):
        self.ctx.restart(body=node["body"])

    async def do_edit(self, node):
        return await self.sequence(node["new" if self.is_deployed else "old"])

    async def do_changed(self, node):
        return await self.sequence(node["new" if await settled(self.ctx.changed(node["id"])) else "old"])

    async def do_publish(self, node):
        self.ctx.publish(node["name"], node["id"])

    async def do_request(self, node):
        request = await settled(self.call(node))
        await self.sequence(node["body"])
        await settled((request.reject if node["rejects"] else request.reply)(node["id"]))
        return [request.value, request.expects_reply]

    async def do_batch(self, node):
        limits = {"max_wait": MONTH, "max_size": node["size"], "quiet": seconds(node.get("quiet_ms"))}
        return await settled(self.ctx.batch(node["name"], result_type=int if node["is_typed"] else None, **limits))

    async def do_serve(self, node):
        def handler_of(body):
            async def handle(_ctx, state, value):
                state["values"].append(value)
                await self.sequence(body)
                return state

            return handle if IS_ASYNC else lambda *arguments: without_loop(handle(*arguments))

        handlers = {name: handler_of(body) for name, body in node["handlers"].items()}
        options = {"idle": seconds(node.get("idle_ms")), "restart_every": node.get("restart_every")}
        return await settled(self.ctx.serve(self.state or {"values": []}, handlers, **options))


async def run_async(ctx, body, state=None):
    return await Run(ctx, state).sequence(body)


def run_plain(ctx, body, state=None):
    return without_loop(run_async(ctx, body, state))


def new_worker(name, **settings):
    worker = Worker(name, slots=1000, queues=[name], **settings)
    for task_type, options in json.loads((FOLDER / "types.json").read_text()).items():
        worker.task(task_type, **options)(run_async if IS_ASYNC else run_plain)
    return worker


with new_worker(f"{NAME}-replaying", replay_always=True):
    new_worker(NAME).run()
