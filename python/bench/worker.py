"""The worker process that figures.py measures: so many slots, or with "processes" so many children."""

import logging
import sys
import time

from hive_orchestration import Worker

worker = Worker(processes=int(sys.argv[1])) if sys.argv[2] == "processes" else Worker(slots=int(sys.argv[1]))


@worker.task()
def noop() -> None: ...


@worker.task()
async def async_noop() -> None: ...


@worker.task()
def now() -> float:
    return time.monotonic()


logging.basicConfig()  # only warnings
worker.run()
