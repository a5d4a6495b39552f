"""The finished run of use/streams.md, for the pages that read it from a browser. Its first attempt is retracted."""

from hive_orchestration import Context, Hive, current_context

app = Hive("shop")
attempts = [["Forty", "two"], ["Forty", "two", "exactly"]]


def write_answer() -> None:
    for word in attempts.pop(0):
        current_context().emit(word)
    if attempts:
        raise ConnectionError("the model was cut off")


@app.workflow
async def answer(ctx: Context) -> None:
    await ctx.step("write", write_answer, backoff="10ms")


with app:
    run = answer.submit()
    run.result()
