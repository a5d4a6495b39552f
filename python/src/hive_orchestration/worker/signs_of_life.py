"""Tells the attempts that get on from those that may be waiting for a hung handler's lock or pool."""

from __future__ import annotations

import asyncio
import math
import sys
import time
from collections import defaultdict
from collections.abc import Collection

from ..base.awaiters import variables_of
from ..base.interpreter import frames_of, module_of, waiter_of
from ..context import current
from .handlers import Handler
from .monitor_process import read, state_of
from .run import Run


class SignsOfLife:
    """Compares where each attempt's code waits from one look to the next.

    A wait that ends by itself, such as a sleep, has a new object as its position, and so counts as a move."""

    def __init__(self) -> None:
        self._positions: dict[Run, set[object]] = {}
        self._on_loop: dict[Run, set[object]] = {}
        self.moved_at: dict[Run, float] = {}
        """When each attempt with running code has last shown a sign of life, or was first seen."""

    def look(self, running: Collection[Handler], *, is_loop_blocked: bool) -> None:
        """Updates ``moved_at``."""
        now, positions = time.monotonic(), defaultdict[Run, set[object]](set)
        for one in running:
            if one.run.seconds_left is not None or (one.step is not None and one.step.hung_at < math.inf):
                positions[one.run].add(object())  # its timeout ends any wait
            elif one.task is None or is_loop_blocked:
                positions[one.run].add(_position_of_thread(one))
            else:
                positions[one.run].update(self._on_loop.get(one.run, ()), [one])
        same = {run for run, position in positions.items() if position == self._positions.get(run)}
        self.moved_at = {run: self.moved_at[run] if run in same else now for run in positions}
        self._positions = positions

    def look_on_loop(self) -> None:
        """Notes what the coroutines wait for, for the next :meth:`look`. Only their event loop may read that."""
        positions = defaultdict[Run, set[object]](set)
        for task in asyncio.all_tasks():
            if (variables := variables_of(task)) is not None and isinstance(run := variables.get(current), Run):
                ends_by_itself = any(
                    frame.f_code is asyncio.sleep.__code__ or module_of(frame) == "asyncio.subprocess"
                    for frame in frames_of(task)
                )
                positions[run._latest()].add(object() if ends_by_itself else waiter_of(task))
        self._on_loop = positions


def _position_of_thread(handler: Handler) -> object:
    folder = f"/proc/self/task/{handler.native_id}"
    place, arguments = read(f"{folder}/wchan"), read(f"{folder}/syscall").split()[1:5]
    # Before Python 3.11, time.sleep is a select without files.
    sleeps = "nanosleep" in place or (sys.version_info < (3, 11) and arguments == ["0x0"] * 4)
    has_timeout = "futex" in place and arguments[3:] not in ([], ["0x0"])  # as in ctx.canceled.wait(600)
    if sleeps or has_timeout or read(f"{folder}/children"):
        return object()
    frame = sys._current_frames().get(handler.thread_id)  # the only sign on a system without /proc
    wakes = read(f"{folder}/status").partition("\nvoluntary_ctxt_switches:")[2]
    return handler, frame and (frame.f_code, frame.f_lasti), state_of(folder), wakes
