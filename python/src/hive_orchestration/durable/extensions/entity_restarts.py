"""When an entity restarts."""

import math
from collections.abc import Sequence

from ...messages.entries import SIGNAL, SLEEP, Key, suffixed_name
from ..extension import Request, Runtime, Script, entry_of
from .handler_work import HandlerWork

IDLE = "idle"
"""The name of an entity's timer."""

_REPLAYED_MESSAGES_MAX = 4
_KEPT_MESSAGES_MAX = 32
_KEPT_MESSAGES_MIN = 4
_STREAM_BYTES_MAX = 16 * 1024 * 1024  # leaves each message 48 MiB of the stream's limit
# Beyond these, a restart is no longer put off for the handlers' work, but waits for it.
_OVERDUE_ENTRIES = 10_000
_OVERDUE_BYTES = 32 * 1024 * 1024


class EntityRestarts:
    """Decides when an entity restarts.

    Every replay sees ``should_restart`` at the same place. An earlier restart depends on timing and on the code's
    options, so it is recorded first, as a sleep of no duration.

    An earlier restart never precedes a message that the attempt began with. A former attempt may have taken that
    message, which would then not move to the next generation. The exception is a message whose step has just run and
    emitted, because no former attempt has got past it.

    A restart would cancel the work that handlers have left running, so it is put off for that. When the work ends
    depends on timing too, so such a restart is also recorded."""

    def __init__(self, runtime: Runtime, work: HandlerWork, names: Sequence[str], restart_every: int | None) -> None:
        self._work = work
        self._runtime = runtime
        self._measured = self._journal_bytes = 0
        self._names = names
        self._messages_max = restart_every or math.inf
        self._messages = self._replayed_messages = 0
        self._first_known_number = runtime.machine.known_number
        self._is_first_call = runtime.machine.call_count == 0
        self._stream_bytes = runtime.stream_bytes

    def is_due(self, request: Request, *, was_replayed: bool, is_new: bool) -> Script:
        """Whether to restart now. If so, it first records that where needed, and waits for the handlers' work. Call
        after each message. ``is_new``: no earlier attempt has finished that message."""
        runtime, work = self._runtime, self._work
        self._messages += 1
        self._replayed_messages += was_replayed
        decision = Key(SLEEP, suffixed_name(request.name, f".restart:{entry_of(request).key.ordinal}"), 1)
        is_recorded = decision in runtime.machine.unasked
        is_long = runtime.context.should_restart
        if is_long and not (is_recorded or work.has_branches or work.unawaited):
            return True
        is_late = self._replayed_messages >= self._messages_max  # each turn may have a backlog
        is_owed = (is_long or is_late) and (is_new or self._next_number() > self._first_known_number)
        is_due = is_recorded or (
            not runtime.machine.has_entries_ahead
            and (is_owed or self._has_served_enough() or self._has_emitted_enough() or self._is_cold())
            and (self._has_work_ended() or self._is_overdue())
        )
        self._stream_bytes = runtime.stream_bytes
        if is_due:
            yield runtime.context.sleep(decision.name, 0)
            yield from work.finish(decision.name)
        return is_due

    def may_be_due(self) -> bool:
        """Whether a restart is likely after the current message. One that this misses waits for the next message."""
        runtime, messages = self._runtime, self._messages + 1
        is_long = runtime.context.should_restart or runtime.stream_bytes >= _STREAM_BYTES_MAX
        return is_long or messages >= self._messages_max or self._is_worth_restarting(messages)

    def pause_for_drain(self) -> str:
        """If the entity is to leave its draining version now, the name of the sleep that records that decision;
        otherwise empty. Call before each wait for a message."""
        runtime, name = self._runtime, f"drain.restart:{self._messages}"
        is_due = runtime.is_version_draining and self._next_number() == math.inf
        return name if is_due or Key(SLEEP, name, 1) in runtime.machine.unasked else ""

    def _has_work_ended(self) -> bool:
        return not self._work.has_branches and all(
            self._runtime.machine.closed.get(call.key) for call in self._work.unawaited
        )

    def _is_overdue(self) -> bool:
        runtime = self._runtime
        entries = runtime.closed_entries()
        self._journal_bytes += sum(len(repr(entry.fields.get("value"))) for entry in entries[self._measured :])
        self._measured = len(entries)
        return len(entries) >= _OVERDUE_ENTRIES or max(self._journal_bytes, runtime.stream_bytes) >= _OVERDUE_BYTES

    def _has_served_enough(self) -> bool:
        return self._messages >= self._messages_max and self._next_number() > self._first_known_number

    def _has_emitted_enough(self) -> bool:
        used = self._runtime.stream_bytes
        if used < _STREAM_BYTES_MAX:
            return False
        return used > self._stream_bytes or self._next_number() > self._first_known_number

    def _is_worth_restarting(self, messages: int) -> bool:
        """Whether a restart is cheaper than going on after so many ``messages``.

        An entity that is suspended between its messages replays all earlier ones for each, or keeps them in memory.
        That soon costs more than a restart, unless the restart would repeat a call or drop a stream."""
        kept_messages = _KEPT_MESSAGES_MIN if self._runtime.machine.is_memory_short else _KEPT_MESSAGES_MAX
        is_large = self._runtime.machine.is_resumed and messages >= kept_messages
        is_costly = is_large or self._replayed_messages >= _REPLAYED_MESSAGES_MAX
        return is_costly and self._is_first_call and not self._runtime.stream_bytes

    def _is_cold(self) -> bool:
        """Whether to restart now, to shorten later replays. Only an idle entity does, so no work is cut short."""
        runtime = self._runtime
        if not self._is_worth_restarting(self._messages):
            return False
        if not runtime.are_replays_costly or self._next_number() < math.inf:
            return False
        has_work = any(key.kind != SIGNAL and key[:2] != (SLEEP, IDLE) for key in runtime.open_keys(with_queued=True))
        return not (has_work or runtime.machine.has_concurrent_work)

    def _next_number(self) -> float:
        """The journal number of the next message; infinity if none is waiting."""
        waiting = map(self._runtime.machine.next_signal, self._names)
        return min((entry.number for entry in waiting if entry is not None), default=math.inf)
