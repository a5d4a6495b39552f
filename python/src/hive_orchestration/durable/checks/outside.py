"""Outside work: the timers and thread jobs that an async function starts outside its steps.

Such work can still lead to journal calls, so results and the machine's decisions wait for it, up to a time limit.
"""

import time

from ..event_loop.run_loop import RunLoop
from ..machine.findings import OUTSIDE
from ..machine.protocol import Objection
from . import stalls
from .bugs import TIMEOUT_ADVICE

TIMER_BESIDE_CALL = (
    "a timer, such as asyncio.sleep or an asyncio timeout, is pending outside steps during a journal call,"
    f" {TIMEOUT_ADVICE}"
)


class OutsideWork:
    """Decides how long to wait for the outside work on one loop."""

    def __init__(self, loop: RunLoop) -> None:
        self._loop = loop
        self._progress: object = None
        self._began_at = 0.0

    def is_pending(self) -> bool:
        """Whether there is any. Call at rest."""
        return self._loop.has_job() or self._loop.has_timer()

    def objection(self) -> Objection | None:
        """Objects while there is any. Reports it as a bug once the function has made no progress for a minute."""
        if not self.is_pending():
            return None
        machine, limit, now = self._loop.machine, stalls.STRICT_WAIT_SECONDS, time.monotonic()
        if (progress := (machine.call_count, machine.active_at)) != self._progress:
            self._progress, self._began_at = progress, now
        if (left := self._began_at + limit - now) > 0:
            return Objection(left)
        what = "a thread job" if self._loop.has_job() else "a timer"
        message = f"the function has {what} outside steps that does not end within {limit:g} s; move it into a step"
        return Objection(0.0, [machine.policy.finding(OUTSIDE, message)])
