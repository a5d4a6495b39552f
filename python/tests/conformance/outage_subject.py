"""The Python worker of test_outages.py.

Its service fails while the file ``down`` exists, and appends each try and each effect to the file ``effects``.
"""

import asyncio
from pathlib import Path

from unprefixed import new_app

from hive_orchestration import Context, current_context

app = new_app("shop", slots=16)  # or the older runs could keep the others from trying
FAST = {"backoff": 0.05, "backoff_max": 0.05}


def note(text):
    with Path("effects").open("a") as effects:
        effects.write(f"{text}\n")


def call(name):
    note(f"try {name} {current_context().step_key}")
    if Path("down").exists():
        raise ConnectionError("503")
    note(f"done {name}")


async def slow():
    note("try slow")
    if Path("down").exists():
        await asyncio.sleep(60)
    note("done slow")


@app.task(**FAST)
def mail():
    call("child")


@app.workflow(**FAST)
async def order(ctx: Context, form: str):
    work = {
        "step": lambda: ctx.step("mail", call, "step"),
        "slow": lambda: ctx.step("mail", slow, step_timeout=0.02),
        "child": lambda: ctx.call(mail),
        "ask": lambda: ctx.ask(wallet.keyed("ada"), "balance"),
    }[form]
    async with ctx.undo("refund", note, f"refund {form}"):
        await ctx.step("charge", note, f"charge {form}")
        await work()


async def deposit(ctx, state, name: str):
    await ctx.step("book", call, name)
    state["cents"] += 1
    return state["cents"]


def balance(ctx, state, _):
    return state["cents"]


@app.workflow(**FAST)
async def wallet(ctx: Context, state=None):
    await ctx.serve(state or {"cents": 0}, {"deposit": deposit, "balance": balance})


if __name__ == "__main__":
    app.run()
