"""Journal calls in plain functions: the calling thread waits."""

from __future__ import annotations

import threading
from typing import Any

from ..context import TaskStoppedError
from ..messages.entries import STEP
from .journal import Journal, Work
from .waits import Agenda, CancelReached, Wait


class Started:
    """What ``ctx.start`` gives a plain function. Pass it to ``ctx.all`` or ``ctx.first``, or call :meth:`result`."""

    def __init__(self, journal: Journal, wait: Wait) -> None:
        self.journal = journal
        self.wait = wait

    def result(self) -> Any:
        """Waits for the result. Raises as the blocking call does."""
        return result_of(self.journal, self.wait)


def result_of(journal: Journal, wait: Wait, work: Work | None = None) -> Any:
    """Blocks until ``wait`` has its result. The tries of ``work`` run on this thread."""
    with journal.lock:
        journal.check_call("result of another entry")
    if not wait.number:
        _drive(journal, wait, work)
    try:
        return wait.value()
    except CancelReached:
        raise TaskStoppedError from None


def start_work(journal: Journal) -> None:
    """Starts queued work that belongs to no thread."""
    with journal.lock:
        taken = journal.take_work(None) if journal.ending is None else []
    for work in taken:
        work.start()


def finish(journal: Journal) -> None:
    """Waits for the steps that still run, and for their records."""
    woken = threading.Event()
    agenda = Agenda(woken.set)
    with journal.lock:
        journal.is_finishing = True
        journal.agendas.add(agenda)
    start_work(journal)
    while journal.busy:
        woken.wait()
        woken.clear()
    with journal.lock:
        journal.agendas.discard(agenda)


def _drive(journal: Journal, wait: Wait, work: Work | None) -> None:
    changed = threading.Condition(journal.lock)
    agenda = Agenda(changed.notify)

    def listener(_: Wait) -> None:
        """The loop below reads the number."""

    with journal.lock:
        if work is not None:
            work.agenda = agenda if work.key.kind == STEP else None
            journal.add_work(work)
        journal.agendas.add(agenda)
        journal.add_root(wait, listener, agenda)
    try:
        while taken := _next_work(journal, wait, agenda, changed):
            for one in taken:
                one.start()
    finally:
        with journal.lock:
            journal.agendas.discard(agenda)
            journal.remove_root(wait, listener)


def _next_work(journal: Journal, wait: Wait, agenda: Agenda, changed: threading.Condition) -> list[Work]:
    """Waits until there is work for this thread. Returns none once ``wait`` has its result."""
    with changed:
        while not wait.number:
            journal.raise_if_over()
            if journal.hand_over(agenda):
                continue
            if taken := journal.take_work(agenda):
                return taken
            seconds = journal.idle() if journal.ending is None else None
            journal.raise_if_over()
            changed.wait(seconds)
        return []
