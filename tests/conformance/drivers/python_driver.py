"""The conformance driver of the Python worker.

Usage: python_driver.py threads|async|processes describe|run [SETTINGS]
"""

import asyncio
import inspect
import json
import sys
import time
from collections.abc import Coroutine
from pathlib import Path
from typing import Any

from hive_orchestration import Context, EventBus, File, TaskError, TaskEvent, Worker

MODE = sys.argv[1]
TASK_TYPE = f"python-{MODE}"
FEATURES = [
    *("certificates", "client", "cluster", "default_name", "drain", "file_values", "files", "http", "journal", "logs"),
    *("nohup", "progress", "resources", "retry_hints", "tokens"),
    *(["memory_limits"] if MODE == "processes" else []),
]
POLL_SECONDS = 0.02


class Task:
    """Performs actions. One coroutine serves all modes: in a plain function it never has to wait for a loop."""

    def __init__(self, context: Context, folder: str) -> None:
        self.context = context
        self.folder = Path(folder)

    async def perform(self, actions: list[dict[str, Any]]) -> list[Any]:
        values: list[Any] = []
        for index, action in enumerate(actions):
            ((name, argument),) = action.items()
            if name == "restart":
                rest = [{"value": value} for value in values] + actions[index + 1 :]
                self.context.restart(self._payload(rest))
            value = getattr(self, f"do_{name}")(argument)
            value = await value if inspect.isawaitable(value) else value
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
                    await asyncio.sleep(POLL_SECONDS)  # sleep-allowed: polls for the gate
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

    def do_read(self, path: str) -> str:
        return (self.context.folder / path).read_text()

    def do_write(self, what: dict[str, Any]) -> None:
        (self.context.folder / what["path"]).write_text(what["text"] * what.get("times", 1))

    def do_upload(self, text: str) -> Any:
        path = self.context.folder / f"upload-{time.monotonic_ns()}"
        path.write_text(text)
        return File(path).upload() if MODE == "async" else File(path)

    def do_publish(self, name: str) -> Any:
        published = EventBus().publish(TaskEvent(str(self.context.task_id), name))
        return discard(published) if MODE == "async" else None

    def do_step(self, step: dict[str, Any]) -> Any:
        if MODE == "async":
            return self.context.step(step["name"], self.perform, step["actions"])
        return self.context.step(step["name"], lambda: without_loop(self.perform(step["actions"])))

    def do_signal(self, name: str) -> Any:
        return self.context.signal(name)

    def do_sleep(self, pause: dict[str, Any]) -> Any:
        task = self.context
        return task.sleep(pause["name"], pause["ms"] / 1000)

    def do_call(self, actions: list[dict[str, Any]]) -> Any:
        return self.context.call(TASK_TYPE, self._payload(actions))


async def discard(call: Any) -> None:
    await call


def without_loop(coroutine: Coroutine[Any, Any, list[Any]]) -> Any:
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise RuntimeError("a plain function got a call that needs an event loop")


def run_plain(ctx: Context, payload: Any) -> Any:
    return without_loop(Task(ctx, payload["folder"]).perform(payload["actions"]))


async def run_async(ctx: Context, payload: Any) -> Any:
    return await Task(ctx, payload["folder"]).perform(payload["actions"])


if __name__ == "__main__":
    if sys.argv[2] == "describe":
        print(json.dumps({"task_type": TASK_TYPE, "features": FEATURES}))
    else:
        settings = json.loads(sys.argv[3])
        cgroup = settings.pop("cgroup", "none")
        if MODE == "processes":
            settings |= {"processes": settings.pop("slots"), "cgroup": cgroup}
        worker = Worker(**settings)
        worker.task(TASK_TYPE)(run_async if MODE == "async" else run_plain)
        worker.run()
