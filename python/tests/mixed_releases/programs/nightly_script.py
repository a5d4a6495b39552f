"""A script for cron, which mails any output, makes calls that hive has advice about, and one that it warns of."""

import sys

from hive_orchestration import Context, Hive, Worker, get_client, task, workflow

client = Hive("shop", edition=2027).client if "app" in sys.argv else get_client()
for replace in (client.set_limit, client.set_queue):
    replace("api", rate=(1, 1))
    replace("api", max_running=2)
client.set_schedule("save", "save", cron="@yearly", queue="slow")
client.set_schedule("save", "save", cron="@yearly")
task("load", limits=["db"])(lambda: None).with_options(limits=["api"]).submit()


@workflow
def pay(ctx: Context):
    ctx.approval("pay")
    ctx.approval("pay")


with Worker(tasks=[pay]):
    run = pay.submit()
    for _ in range(2):
        run.wait_until_asked("pay")
        run.approve("pay")
    run.result()
