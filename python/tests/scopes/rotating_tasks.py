"""Tasks that pause halfway, while a test gives their worker another token."""

import time
from pathlib import Path

from unprefixed import new_app

from hive_orchestration import Context, File

app = new_app("rotating")


def pause(folder: str, name: str) -> None:
    with Path(folder, name).open("a") as runs:
        runs.write("run\n")
    while not Path(folder, "go").exists():
        time.sleep(0.005)


@app.task
def read(folder: str, source: File) -> str:
    pause(folder, "read")
    return source.path().read_text()


@app.task
def write(ctx: Context, folder: str) -> File:
    (ctx.folder / "made").write_text(folder)
    made = File(ctx.folder / "made")
    made.reference()
    pause(folder, "write")
    return made


@app.workflow
def flow(ctx: Context, folder: str, source: File) -> str:
    ctx.step("pause", lambda: pause(folder, "flow"))
    return ctx.step("read", lambda: source.path().read_text()) + ctx.call(read, f"{folder}/child", source)
