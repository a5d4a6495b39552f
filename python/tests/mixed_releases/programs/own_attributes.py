"""A program has attributes of its own with the names that later releases have given to members."""

from hive_orchestration import Context, task


class FakeContext(Context):
    def __init__(self):
        super().__init__()
        self.labels = self.now = self.uuid = self.send = self.ask = self.undo = "own"


@task
def look(ctx: Context):
    return ctx.step("look", lambda: [ctx.labels, ctx.now, look.declared])


look.declared = look.find = "own"
with FakeContext():
    print(*look())
