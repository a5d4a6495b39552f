"""A workflow that calls the definition `shout` inside an undo block. app.mjs has the same.

The step and the undo append their names to the file TASK in the working folder.
"""

from pathlib import Path

from hive_orchestration import Context, Hive

app = Hive("caller")


def note(task: str, name: str) -> None:
    with Path(task).open("a") as notes:
        notes.write(f"{name}\n")


@app.workflow
async def order(ctx: Context, source: dict) -> str:
    async with ctx.undo("refund", note, ctx.task_id, "refund"):
        await ctx.step("charge", note, ctx.task_id, "charge")
        return await ctx.call(definition="shout", params={"source": source})


app.run()
