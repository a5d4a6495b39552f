"""The Python half of an app. It submits one task for each key in its arguments, and works until its input ends."""

import json
import sys

from hive_orchestration import Hive

app = Hive("mixed")
sender = Hive("mixed")


@app.task
def negate(number: int) -> int:
    return -number


@sender.task(submit_timeout=60)
def double(number: int) -> int:
    raise AssertionError(f"only TypeScript doubles {number}")


with app:
    print(json.dumps([double.with_options(unique=key).submit(21).task_id for key in sys.argv[1:]]), flush=True)
    sys.stdin.read()
