"""Carries the running function of an entity from one attempt to the next.

A kept entity is an event loop that nobody runs. All its attempts run in one task of the worker's loop, whose context
variables the function shares. Each attempt enters and leaves the package's own hooks, and between them runs that loop.
"""

import asyncio
import contextvars
import marshal
from contextlib import suppress
from typing import Any

from ..context import current
from ..durable.machine.protocol import Fate
from ..reports.encoding import Report
lazy from ..durable.api.context_calls import ContextCalls

_ENTITY_BYTES = 40_000
_BYTES_PER_ENCODED_BYTE = 10  # measured with small messages, and with states that consist of small dicts


class KeptEntity:
    """One call of an async function that may turn out to be an entity. Use it on the worker's event loop."""

    def __init__(self, run: Any) -> None:
        """Make it in the attempt's task, inside the hooks. Each ``run`` is a ``worker.run.Run``."""
        self.first = run
        """The function's ``ctx``."""
        self.latest = run
        self.is_memory_short = False
        """Whether the entity should restart soon, which frees its journal."""
        self.size = 0
        """The estimated bytes of the function at its latest pause."""
        self._spec_bytes = 0
        self._hooks_variables = dict(contextvars.copy_context())

    @property
    def calls(self) -> ContextCalls:
        """The function's journal calls."""
        calls: ContextCalls = self.first._durable
        return calls

    def can_pause(self) -> bool:
        """Call while the function waits. If it has replaced a hook's variable, such as the current span, then only a
        replay can derive that value from the next attempt's."""
        if (task := self.latest.task) is None or self.first._is_canceled or not self.latest.can_keep_function():
            return False
        variables = task.get_context()
        return all(variables.get(variable) is value for variable, value in self._hooks_variables.items())

    def has_paused(self, run: Any) -> bool:
        """Whether this attempt has ended with the function still in memory."""
        return self.calls.caller.is_kept and run is self.latest

    def suspension(self) -> Report:
        """The last report of such an attempt."""
        replayer = self.calls.replayer
        with replayer as machine:
            assert machine.ending is not None
            records = replayer.last_records()
            note = None if records else machine.last_note("suspended")  # the records have their own notes
            return Report("suspended", machine.ending.body, journal=note, records=records)

    def measure(self, suspension: Report) -> None:
        """Sets :attr:`size`. The function has its own copies of the payload and the latest state."""
        self._spec_bytes = self._spec_bytes or len(marshal.dumps(self.latest._assignment["spec"]))
        copied = self._spec_bytes + sum(map(len, suspension.records))
        journal = self.latest.node_link().cached_bytes()
        self.size = _ENTITY_BYTES + _BYTES_PER_ENCODED_BYTE * (journal + 2 * copied)

    def can_resume(self, run: Any) -> bool:
        """Whether nothing but new entries lies between the latest attempt and this one. The journal cache checks the
        generation and the attempt, and the node checks the session."""
        page = run._assignment.get("journal", {})
        if self.latest.stop_reason or run.attempt != self.latest.attempt + 1 or not page.get("cached_number"):
            return False
        if not run.can_keep_function() or run._needs_downloads():
            return False
        with self.calls.replayer as machine:
            return run.policy() == machine.policy and machine.can_resume(page)

    def resume(self, run: Any) -> ContextCalls:
        """Moves the journal to a new attempt. Call it inside that attempt's hooks, and then resume its caller."""
        self.latest = run
        current.set(self.first)
        self._hooks_variables = {variable: variable.get(None) for variable in self._hooks_variables}
        link, page = run.node_link(), run._assignment["journal"]
        link.resume(page)
        self.calls.replayer.resume(run.name, link, page, is_memory_short=self.is_memory_short)
        return self.calls

    async def unwind(self) -> None:
        """Raises Suspended in the function. As after any suspension, nothing that it does then changes the run."""
        current.set(self.first)
        with suppress(BaseException), self.first._function_code():
            await self.calls.caller.resume()
        with suppress(asyncio.CancelledError):
            await self.calls.caller.finish_async(None, lambda _: Fate.RETRIED)
        self.calls.replayer.stop()
