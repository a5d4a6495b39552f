"""Carries the running function of an entity from one attempt to the next.

All attempts of a kept entity run in one asyncio task, because task groups and the tokens of context variables belong to
a task. Each attempt enters and leaves the package's own hooks, and between them continues the paused function.
"""

from __future__ import annotations

import asyncio
import contextvars
import inspect
import marshal
from collections.abc import Coroutine
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from ..base.awaiters import variables_of
from ..context import current
from ..durable.event_loop.pausing import Pausable
from ..durable.machine.protocol import Fate
from ..reports.encoding import Report

if TYPE_CHECKING:
    from ..durable.api.context_calls import ContextCalls

_ENTITY_BYTES = 40_000
_BYTES_PER_ENCODED_BYTE = 10  # measured with small messages, and with states that consist of small dicts


class KeptEntity:
    """One call of an async function that may turn out to be an entity. Use it on the function's event loop."""

    def __init__(self, run: Any, coroutine: Coroutine[Any, Any, Any]) -> None:
        """Make it in the function's task, inside the hooks. Each ``run`` is a ``worker.run.Run``."""
        self.function = Pausable(coroutine)
        self.first = run
        """The function's ``ctx``."""
        self.latest = run
        self.is_memory_short = False
        """Whether the entity should restart soon, which frees its journal."""
        self.size = 0
        """The estimated bytes of the function at its latest pause."""
        self._spec_bytes = 0
        self._task = asyncio.current_task()
        self._hooks_variables = dict(contextvars.copy_context())

    @staticmethod
    def may_be(run: Any, called: object) -> bool:
        """Whether the function, whose call has returned ``called``, could serve messages and be kept between them."""
        can_serve = run.function.is_async and inspect.iscoroutine(called) and run.function.signature.accepts("state")
        return can_serve and run.can_keep_function()

    @property
    def calls(self) -> ContextCalls:
        """The function's journal calls. It has made some if it has ever paused."""
        calls: ContextCalls = self.first._durable
        return calls

    def can_pause(self) -> bool:
        """Call while the function waits. If it has replaced a hook's variable, such as the current span, then only a
        replay can derive that value from the next attempt's."""
        variables = variables_of(self._task)
        if variables is None or self.first._is_canceled or not self.latest.can_keep_function():
            return False
        return all(variables.get(variable) is value for variable, value in self._hooks_variables.items())

    def has_paused(self, run: Any) -> bool:
        """Whether this attempt has ended with the function still in memory."""
        return self.function.is_paused and run is self.latest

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
        """Moves the journal to a new attempt. Call it inside that attempt's hooks, and then await :attr:`function`."""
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
            await self.function
        with suppress(asyncio.CancelledError):
            await self.calls.caller.finish_async(None, lambda _: Fate.RETRIED)
        self.calls.replayer.stop()
