"""The Python worker under test. Usage: subject_worker.py KIND"""

import sys
from pathlib import Path

from hive_orchestration import Context, Worker

kind = sys.argv[1]
worker = Worker(kind, processes=2) if kind == "python-processes" else Worker(kind, slots=2)


@worker.task(kind)
def work(ctx: Context, ms: int, marker: str):
    if ctx.canceled.wait(ms / 1000):
        Path(marker).touch()
        return None
    return "done"


worker.run()
