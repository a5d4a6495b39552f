"""A worker with a durable function that keeps a file in its journal. Usage: functions.py WORKER_NAME STYLE.

Recorded journals replay against this code, so do not change the calls of `order`. Its runs began as plain
tasks; see apps.py.
"""

import random
from collections.abc import Callable
from typing import TypeVar

from apps import new_app
from hive_orchestration import Context, File

Value = TypeVar("Value")
app = new_app("task")


@app.task("python_double", prefix=False)
def double(number: int) -> int:
    return 2 * number


@app.workflow("python_order", prefix=False)
def order(ctx: Context, payload: str) -> dict[str, object]:
    """Each step appends a line to the file that `payload` names when it runs."""

    def note(step: str, body: Callable[[], Value]) -> Value:
        with open(payload, "a", encoding="utf-8") as lines:
            lines.write(f"ran {ctx.task_id} {ctx.attempt} {step} {ctx.step_key}\n")
        return body()

    def draw() -> int:
        return note("draw", lambda: random.randrange(10**9))

    def write(text: str) -> File:
        note("write", lambda: (ctx.folder / "receipt").write_text(text))
        return File(ctx.folder / "receipt")

    def read(receipt: File) -> str:
        return note("read", lambda: receipt.path().read_text())

    numbers = [ctx.step("draw", draw) for _ in range(2)]
    receipt = ctx.step("write", write, f"receipt {numbers[0]}")
    doubled = ctx.call(double, numbers[1])
    ctx.sleep("cool", 0.01)  # sleep-allowed: an entry of the journal
    answer = ctx.approval("release")
    go = ctx.signal("go")
    text = ctx.step("read", read, receipt)
    return {"numbers": numbers, "doubled": doubled, "answer": answer.message, "go": go, "receipt": text}


app.run()
