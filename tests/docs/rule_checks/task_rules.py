"""The names that the examples of use/task-rules.md use, and a check that they do what their comments say."""

import asyncio
import logging
import threading
import time
import warnings
from collections.abc import Callable
from typing import Any

from hive_orchestration import Context, Hive, create_task

__all__ = ["Context", "app", "check", "create_task", "echo", "note", "reindex", "render"]

app = Hive("shop")
notes: list[str] = []
rendering = threading.Event()
reporters: list[Callable[[Context, int], None]] = []


def note(text: str) -> None:
    notes.append(text)


def render(_page: int) -> None:
    rendering.set()
    time.sleep(0.01)  # sleep-allowed: stands for the work on one page


@app.task
def reindex() -> None: ...


@app.task
def echo(text: str) -> str:
    return text


@app.task
def report_and_wait(ctx: Context) -> None:
    reporters.pop()(ctx, 25)
    ctx.canceled.wait()


def end_of(task_id: str) -> Any:
    return app.client.get_task(task_id, wait="30s")


def status_after_a_cancel(function: Any) -> str:
    rendering.clear()
    handle = function.submit(100_000)
    assert rendering.wait(30)
    handle.cancel()
    return end_of(handle.task_id).status


def fraction_shown(reporter: Callable[[Context, int], None]) -> float:
    reporters.append(reporter)
    handle = report_and_wait.submit()
    while not (fraction := handle.progress().fraction):
        time.sleep(0.01)  # sleep-allowed: polls for the report
    handle.cancel()
    return fraction


def check(page: dict[str, Any]) -> None:
    """Runs the functions that the page has defined."""
    logging.disable()
    assert page["first"].task_id == page["same"] != page["other"]
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", RuntimeWarning)
        asyncio.run(page["sign_up"]())
    sent = app.client.list_tasks(task_type="shop.echo", with_payload=True)
    assert [task.payload for task in sent] == [{"text": "welcome"}]
    with app:
        assert status_after_a_cancel(page["convert"]) == "canceled"
        assert status_after_a_cancel(page["convert_some"]) == "completed"
        task_id = page["fetch"].submit().task_id
        end_of(task_id)
        notes.clear()
        app.client.retry_task(task_id)
        end_of(task_id)
        assert notes == ["giving up too early", "giving up", "giving up too early"], notes
        assert [fraction_shown(page[name]) for name in ("report", "report_too_much")] == [0.25, 1]
        assert [page[name].submit().result() for name in ("thumbnail", "icon")] == [b"GIF89a", "GIF89a"]
        page["remind_yearly"]("${{ schedule.name }}")
        texts = [end_of(app.client.trigger_schedule(name)[0]).result for name in ("safe", "unsafe")]
        assert texts == ["${{ schedule.name }}", "unsafe"], texts
