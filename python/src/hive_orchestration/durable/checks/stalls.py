"""Notices durable functions that neither make nor await a journal call for long, as when they wait for a lock."""

import threading
import time
from contextlib import suppress
from typing import Any

from ...base.forks import renew_in_children
from ..links.link import in_background
from ..machine.findings import STALL, Finding

WAIT_SECONDS = 10.0
STRICT_WAIT_SECONDS = 60.0
_ADVICE = "it may wait for a shared lock that a suspended function holds; move locks and slow work into steps"


class _Watched:
    __slots__ = ("has_warned", "progress", "since")

    def __init__(self) -> None:
        self.progress: object = None
        self.since = time.monotonic()
        self.has_warned = False


class Stalls:
    """Checks the running attempts for stalls from one thread, which lives only while there are any."""

    def __init__(self) -> None:
        self.renew()
        renew_in_children(self)

    def renew(self) -> None:
        """Forgets all attempts."""
        self._lock = threading.Lock()
        self._runs: dict[Any, _Watched | None] = {}
        self._has_thread = False
        self._was_used = False  # since the last look; short attempts would otherwise keep starting new threads

    def watch(self, run: Any) -> None:
        """Begins to watch a ``worker.run.Run``. Call once it has a journal."""
        with self._lock:
            self._runs.setdefault(run, None)
            self._was_used = True
            if self._has_thread:
                return
            with suppress(RuntimeError):  # no more threads can start
                in_background("hive-stalls", self._look_while_needed)
                self._has_thread = True

    def forget(self, run: Any) -> None:
        """Stops watching a run. Call when its function has ended."""
        with self._lock:
            self._runs.pop(run, None)

    def _look_while_needed(self) -> None:
        while True:
            time.sleep(WAIT_SECONDS / 20)
            with self._lock:
                runs = [(run, watched or _Watched()) for run, watched in self._runs.items() if not run.has_ended]
                self._runs = dict(runs)
                self._has_thread, self._was_used = bool(runs) or self._was_used, False
                if not self._has_thread:
                    return
            while runs:
                self._look_at(*runs.pop())

    def _look_at(self, run: Any, watched: _Watched) -> None:
        calls = run._durable
        machine = calls.replayer.machine
        progress = machine.call_count, machine.active_at
        if progress != watched.progress or machine.is_waiting or machine.ending:
            watched.progress, watched.since = progress, time.monotonic()
            return
        seconds = time.monotonic() - watched.since
        is_bug = seconds >= STRICT_WAIT_SECONDS
        if not is_bug and (seconds < WAIT_SECONDS or watched.has_warned):
            return
        watched.has_warned = True
        limit = STRICT_WAIT_SECONDS if is_bug else WAIT_SECONDS
        cause = calls.cause_of_stall()
        message = f"the function has neither made nor awaited a journal call for {limit:g} s: {cause or _ADVICE}"
        if run in self._runs:
            with calls.replayer as machine:
                machine.found(Finding(message, is_bug, STALL))
            in_background("hive-stalls", calls.replayer.log_warnings)


stalls = Stalls()
