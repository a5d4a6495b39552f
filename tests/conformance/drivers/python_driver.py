"""The conformance driver of the Python worker.

Usage: python_driver.py threads|async|processes describe|run|rehearse [SETTINGS]
"""

import asyncio
import inspect
import json
import os
import re
import sys
import time
from collections.abc import Coroutine
from contextlib import suppress
from pathlib import Path
from typing import Any

from hive_orchestration import (
    Context,
    EventBus,
    File,
    Hive,
    Request,
    StepFailed,
    TaskCanceledError,
    TaskError,
    TaskEvent,
    TaskFailedError,
    TaskStoppedError,
)

MODE = sys.argv[1]
TASK_TYPE = f"python-{MODE}"
FEATURES = [
    *("certificates", "client", "cluster", "default_name", "drain", "file_values", "files", "http", "journal", "logs"),
    *("nohup", "progress", "resources", "retry_hints", "tokens", "digests", "step_arguments", "workflows"),
    *(["branches"] if MODE == "async" else []),
    *("output_globs", "messages", "typed_errors", "journal_cache"),
    *("finally", "parallel_steps", "workflow_retries"),
    *(["hidden_gpus", "memory_limits"] if MODE == "processes" else ["hung_handlers"]),
]
POLL_SECONDS = 0.02
JOURNAL_CALL = re.compile(r'"(step|signal|sleep|call|restart|changed|child|start|shield|number|undo)":')


class ServiceError(Exception):
    """The class that a step lists in `raises`. Its constructor does not take its `args`, so it must not be called."""

    def __init__(self, *, message: str, code: int) -> None:
        super().__init__(message)
        self.code = code


class QuotaError(ServiceError):
    """The class that is raised."""


class Task:
    """Performs actions. One coroutine serves all modes: in a plain function it never has to wait for a loop."""

    def __init__(self, context: Context, folder: str, state: list[str] | None = None) -> None:
        self.context = context
        self.folder = Path(folder)
        self.handles: dict[str, Any] = {}
        self.requests: list[Request] = []
        self.state = state or []

    async def run(self, payload: dict[str, Any]) -> list[Any]:
        code = self.folder / payload.get("code", "")
        return await self.perform(json.loads(code.read_text()) if code.is_file() else payload["actions"])

    async def perform(self, actions: list[dict[str, Any]]) -> list[Any]:
        values: list[Any] = []
        for index, action in enumerate(actions):
            ((name, argument),) = action.items()
            if name == "restart":
                rest = [{"value": value} for value in values] + actions[index + 1 :]
                self.context.restart(self._payload(rest))
            value = getattr(self, f"do_{name}")(argument)
            value = await value if inspect.isawaitable(value) else value
            if isinstance(value, Request):
                self.requests.append(value)
                value = value.value
            if value is not None:
                values.append(value)
        return values

    def _payload(self, actions: list[dict[str, Any]]) -> dict[str, Any]:
        return {"folder": str(self.folder), "actions": actions}

    def do_note(self, text: str) -> None:
        with (self.folder / "notes").open("a") as notes:
            notes.write(f"{text}\n")

    async def do_wait(self, gate: str) -> None:
        try:
            while not (self.folder / gate).exists():
                self.context.raise_if_canceled()
                if MODE == "async":
                    # On a thread, because a workflow may have no timer outside its steps.
                    await asyncio.to_thread(time.sleep, POLL_SECONDS)  # sleep-allowed: polls for the gate
                else:
                    self.context.canceled.wait(POLL_SECONDS)
        except BaseException:
            self.do_note("stopped")
            raise

    def do_block(self, gate: str) -> None:
        while not (self.folder / gate).exists():
            time.sleep(POLL_SECONDS)  # sleep-allowed: polls for the gate

    def do_value(self, value: Any) -> Any:
        return value

    def do_repeat(self, what: dict[str, Any]) -> Any:
        return what["text"] * what["times"]

    def do_fail(self, how: dict[str, Any]) -> None:
        raise TaskError(
            how["message"],
            is_retryable=how.get("is_retryable", False),
            retry_after=how.get("retry_after_ms", 0) / 1000,
            hold_limits=how.get("hold_limits_ms", 0) / 1000,
        )

    def do_log(self, line: str) -> None:
        self.context.log(line)

    def do_progress(self, progress: dict[str, Any]) -> None:
        self.context.progress(progress["ppm"] / 1e6, progress["message"])

    def do_items(self, pool: str) -> list[str]:
        return list(self.context.resources[pool].items)

    def do_variable(self, name: str) -> str:
        return os.environ.get(name, "unset")

    def do_read(self, path: str) -> str:
        return (self.context.folder / path).read_text()

    def do_write(self, what: dict[str, Any]) -> None:
        path = self.context.folder / what["path"]
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(what["text"] * what.get("times", 1))

    def do_upload(self, text: str) -> Any:
        path = self.context.folder / f"upload-{time.monotonic_ns()}"
        path.write_text(text)
        return File(path).upload() if MODE == "async" else File(path)

    def do_publish(self, name: str) -> Any:
        published = EventBus().publish(TaskEvent(str(self.context.task_id), name))
        return discard(published) if MODE == "async" else None

    def _issue(self, method: Any, *args: Any, is_started: bool, **options: Any) -> Any:
        return self.context.start(method, *args, **options) if is_started else method(*args, **options)

    def do_step(self, step: dict[str, Any], *, is_started: bool = False) -> Any:
        return self._with_step(self.context.step, step, is_started=is_started)

    async def do_undo(self, block: dict[str, Any]) -> list[Any]:
        undo = self._with_step(self.context.undo, block["step"], is_started=False)
        if MODE == "async":
            async with undo:
                return await self.perform(block["actions"])
        with undo:
            return await self.perform(block["actions"])

    def _with_step(self, method: Any, step: dict[str, Any], *, is_started: bool) -> Any:
        async def body(*_: Any) -> Any:
            return await self.perform(step["actions"])

        run = body if MODE == "async" else lambda *_: without_loop(body())
        arguments = [step["argument"]] if "argument" in step else []
        options = {"step_timeout": step["timeout_ms"] / 1000} if "timeout_ms" in step else {}
        if "max_attempts" in step:
            options |= {"max_attempts": step["max_attempts"], "backoff": 0.01, "backoff_max": 0.01}
        if step.get("raises"):
            options["raises"] = [ServiceError]
        return self._issue(method, step["name"], run, *arguments, is_started=is_started, **options)

    def do_signal(self, name: str, *, is_started: bool = False) -> Any:
        return self._issue(self.context.signal, name, is_started=is_started)

    def do_number(self, name: str) -> Any:
        return self.context.signal(name, result_type=int)

    def do_sleep(self, pause: dict[str, Any], *, is_started: bool = False) -> Any:
        return self._issue(self.context.sleep, pause["name"], pause["ms"] / 1000, is_started=is_started)

    def do_call(self, actions: list[dict[str, Any]], *, is_started: bool = False) -> Any:
        return self.do_child({"actions": actions}, is_started=is_started)

    def do_child(self, child: dict[str, Any], *, is_started: bool = False) -> Any:
        function = WORKFLOW if JOURNAL_CALL.search(json.dumps(child["actions"])) else TASK
        limits = {"limits": child["limits"]} if "limits" in child else {}
        target = function.with_options(name=child.get("name", TASK_TYPE), **limits)
        return (self.context.start if is_started else self.context.call)(target, self._payload(child["actions"]))

    def do_note_key(self, _: bool) -> None:
        self.do_note(self.context.step_key)

    async def do_changed(self, guard: dict[str, Any]) -> list[Any]:
        is_new = await settled(self.context.changed(guard["name"]))
        return await self.perform(guard.get("then" if is_new else "else", []))

    def do_start(self, start: dict[str, Any]) -> None:
        ((name, argument),) = start["action"].items()
        self.handles[start["as"]] = getattr(self, f"do_{name}")(argument, is_started=True)

    def do_branch(self, branch: dict[str, Any]) -> None:
        self.handles[branch["as"]] = asyncio.create_task(self.perform(branch["actions"]))

    def do_await(self, name: str) -> Any:
        return self.handles[name] if MODE == "async" else self.handles[name].result()

    async def do_first(self, names: list[str]) -> str:
        winner = await settled(self.context.first([self.handles[name] for name in names]))
        return next(name for name in names if self.handles[name] is winner)

    def do_cancel(self, name: str) -> None:
        self.handles[name].cancel()

    def do_id(self, name: str) -> Any:
        return self.handles[name].id()

    async def do_send(self, message: dict[str, Any]) -> None:
        await settled(self.handles[message["to"]].signal(message["signal"], message["value"]))

    async def do_shield(self, actions: list[dict[str, Any]]) -> list[Any]:
        with self.context.shield():
            return await self.perform(actions)

    async def do_try(self, block: dict[str, Any]) -> list[Any]:
        try:
            return await self._catching(block)
        finally:
            await self.perform(block.get("finally", []))

    async def _catching(self, block: dict[str, Any]) -> list[Any]:
        try:
            return await self.perform(block["actions"])
        except TaskCanceledError, TaskStoppedError, asyncio.CancelledError:
            caught = "canceled"
        except ServiceError as failure:
            caught = f"{type(failure).__name__} {failure.code} {str(failure)[:50]}"
        except (StepFailed, TaskFailedError) as failure:
            caught = "timed out" if failure.error_type == "StepTimeout" else "failed"
        return [caught, *await self.perform(block.get("catch", []))]

    async def do_linger(self, gate: str) -> None:
        try:
            await self.do_wait(gate)
        except TaskStoppedError, asyncio.CancelledError:
            if MODE == "async":
                # The stop flag can come before the cancel of the asyncio task, which must not end the wait either.
                while not (self.folder / gate).exists():
                    with suppress(asyncio.CancelledError):
                        await asyncio.to_thread(self.do_block, gate)
            else:
                self.do_block(gate)

    def do_throw(self, message: str) -> None:
        raise RuntimeError(message)

    def do_mistake(self, message: str) -> None:
        raise TypeError(message)

    def do_timer(self, milliseconds: int) -> Any:
        return asyncio.sleep(milliseconds / 1000)  # sleep-allowed: the action is a timer

    def do_request(self, request: dict[str, Any], *, is_started: bool = False) -> Any:
        options = {**in_seconds(request), **({"result_type": int} if request.get("is_number") else {})}
        return self._issue(self.context.request, request["name"], is_started=is_started, **options)

    async def do_reply(self, value: Any) -> None:
        await settled(self.requests[-1].reply(value))

    async def do_reject(self, message: str) -> None:
        await settled(self.requests[-1].reject(message))

    def do_publish_value(self, published: dict[str, Any]) -> None:
        self.context.publish(published["name"], published["value"])

    def do_emit(self, value: Any) -> None:
        self.context.emit(value)

    def do_emit_text(self, what: dict[str, Any]) -> None:
        self.context.emit(self.do_repeat(what))

    def do_batch(self, batch: dict[str, Any]) -> Any:
        size = {"max_size": batch["max_size"]} if "max_size" in batch else {}
        return self.context.batch(batch["name"], **in_seconds(batch), **size)

    def do_serve(self, options: dict[str, Any]) -> Any:
        def handler_of(name: str) -> Any:
            async def handle(_context: Context, state: list[str], actions: list[dict[str, Any]]) -> list[str]:
                state.append(name)
                await self.perform(actions)
                return state

            return handle if MODE == "async" else lambda *arguments: without_loop(handle(*arguments))

        handlers = {name: handler_of(name) for name in ("left", "right")}
        return self.context.serve(
            self.state, handlers, restart_every=options.get("restart_every"), **in_seconds(options)
        )

    def do_should_restart(self, _: bool) -> bool:
        return self.context.should_restart

    async def do_loop(self, loop: dict[str, Any]) -> None:
        for _ in range(loop["times"]):
            await self.perform(loop["actions"])

    def do_raise(self, error: dict[str, Any]) -> None:
        raise QuotaError(message=error["message"] * error.get("times", 1), code=error["code"])


def in_seconds(options: dict[str, Any]) -> dict[str, float]:
    """The durations among an action's options, as keywords."""
    return {name.removesuffix("_ms"): value / 1000 for name, value in options.items() if name.endswith("_ms")}


async def settled(call: Any) -> Any:
    return await call if MODE == "async" else call


async def discard(call: Any) -> None:
    await call


def without_loop(coroutine: Coroutine[Any, Any, list[Any]]) -> Any:
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise RuntimeError("a plain function got a call that needs an event loop")


def run_plain(ctx: Context, payload: Any) -> Any:
    return without_loop(Task(ctx, payload["folder"]).run(payload))


async def run_async(ctx: Context, payload: Any) -> Any:
    return await Task(ctx, payload["folder"]).run(payload)


def serve_plain(ctx: Context, folder: str, actions: Any, code: str, state: Any = None) -> Any:
    return without_loop(Task(ctx, folder, state).run({"actions": actions, "code": code}))


async def serve_async(ctx: Context, folder: str, actions: Any, code: str, state: Any = None) -> Any:
    return await Task(ctx, folder, state).run({"actions": actions, "code": code})


def app_options(cgroup: str = "none", drain_timeout_ms: int = 0, **options: Any) -> dict[str, Any]:
    if drain_timeout_ms:
        options["drain_timeout"] = drain_timeout_ms / 1000
    if MODE == "processes":
        options |= {"processes": options.pop("slots", 1), "cgroup": cgroup}
    return options


HANDLER = run_async if MODE == "async" else run_plain
SETTINGS = json.loads(sys.argv[3]) if len(sys.argv) > 3 else {}

# At the top level, because a child process finds the app by importing this file.
app = Hive("conformance", **app_options(**SETTINGS))
TASK = app.task(TASK_TYPE, prefix=False)(HANDLER)
WORKFLOW = app.workflow(f"{TASK_TYPE}.workflow", prefix=False)(HANDLER)
app.workflow(f"{TASK_TYPE}.lenient", prefix=False, on_change="fail")(HANDLER)
app.workflow(f"{TASK_TYPE}.entity", prefix=False)(serve_async if MODE == "async" else serve_plain)


if __name__ == "__main__":
    if sys.argv[2] == "describe":
        print(json.dumps({"task_type": TASK_TYPE, "features": FEATURES}))
    elif sys.argv[2] == "rehearse":
        print(json.dumps([run.task_id for run in app.rehearse()]))
    else:
        app.run()
