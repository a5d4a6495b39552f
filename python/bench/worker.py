"""The worker process that figures.py measures: so many slots, or with "processes" so many children."""

import logging
import sys
import time

from apps import new_app

app = new_app(processes=int(sys.argv[1])) if sys.argv[2] == "processes" else new_app(slots=int(sys.argv[1]))


@app.task(prefix=False)
def noop() -> None: ...


@app.task(prefix=False)
async def async_noop() -> None: ...


@app.task(prefix=False)
def now() -> float:
    return time.monotonic()


if __name__ == "__main__":  # child processes import this file
    logging.basicConfig()  # only warnings
    app.run()
