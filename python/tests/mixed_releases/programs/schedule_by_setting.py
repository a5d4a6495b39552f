"""A setting decides which worker declares a schedule. That worker is down, and another one starts."""

import logging
import threading

from waiting_for import SECONDS, eventually

from hive_orchestration import Worker, get_client, task


def worker_with(every):
    return Worker(tasks=[task("sweep", every=every)(lambda: None)], grace=SECONDS)


def note_warning(record):
    if "name=sweep" in record.getMessage():
        warned.set()
    return True


with worker_with(3600):
    eventually(get_client().list_schedules, "the schedule exists")
warned = threading.Event()
logging.getLogger("hive_orchestration.worker").addFilter(note_warning)
with worker_with(None):
    assert warned.wait(SECONDS)
print(f"is_paused={get_client().get_schedule('sweep').is_paused}")
