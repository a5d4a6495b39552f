"""The steps in which an entity records its state, so that changed code cannot change its past."""

import json
import re
from collections import deque
from collections.abc import Callable, Collection
from typing import Any

from ...messages.entries import COMPLETED, STEP, Entry, Key, suffixed_name
from ...reports.failures import sendable
from ..extension import Call, Request, Runtime, Script, entry_of, json_of
from .entity_state import EntityState

_STATE_SUFFIX = re.compile(r"\.state:\d+$")
_MESSAGE_MAX = 1000  # characters, which fit the node's 4 KiB


class EntityRecords:
    """Records an entity's state in steps: one before the first message, and one after each. The latter has no value if
    nothing has changed. The steps are only queued, so that they share a commit with the next step or the reply."""

    def __init__(self, runtime: Runtime, state: EntityState) -> None:
        self.is_new = False
        """Whether no earlier attempt has finished the current message."""
        self._runtime = runtime
        self._state = state
        self._text = b""  # of the last state that was recorded
        self._calls: list[Call] = []
        steps = (one for one in runtime.closed_entries() if one.key.kind == STEP and _STATE_SUFFIX.search(one.key.name))
        self._ahead = deque(step.key for step in sorted(steps, key=lambda step: step.number))

    def next_names(self, names: Collection[str]) -> Collection[str]:
        """Those of the ``names`` that the next message may have. A replay keeps the recorded order, or a new handler
        would put the messages that have waited for it into the past."""
        while self._ahead and self._ahead[0] not in self._runtime.machine.unasked:
            self._ahead.popleft()
        if not self._ahead:
            return names
        step = self._ahead[0].name
        suffix = step[step.rindex(".") :]
        return [name for name in names if suffixed_name(name, suffix) == step] or names

    def begin(self, request: Request) -> None:
        """Records the initial state, or adopts the recorded one. Call before each message; only the first matters."""
        if self._text:
            return
        name = _name_of(request, "initial")
        if (saved := self._saved(name)) is not None:
            self._text = json_of(saved.fields["value"])
            self._adopt(saved, self._state.adopt_initial)
        self._queue(name, is_quiet=True, is_rejection=False)

    def has_ended(self, request: Request) -> bool:
        """Whether an earlier attempt has recorded the outcome of this message."""
        return self._saved(_name_of(request, "state")) is not None

    def end(self, request: Request, text: bytes | None, rejection: str, remark: str) -> None:
        """Keeps the state after a message, and queues its record. A recorded state goes before the handler's result
        ``text``, which is None after a ``rejection``.

        The node lists a rejected signal among the failures, because its sender is not told. It lists a request only
        with a ``remark``."""
        name, state = _name_of(request, "state"), self._state
        saved = self._saved(name)
        self.is_new = saved is None
        kept = text
        if saved is not None:
            kept = None if saved.fields.get("value") is None else json_of(saved.fields["value"])
            self._text = kept or self._text
        if kept is None:
            state.restore()
        elif saved is None or (kept == text and not state.missing_keys()):
            state.keep(kept)
        else:
            self._adopt(saved, state.adopt)
        dropped = ""
        if text is None and (remark or not request.expects_reply):
            title = f"{'request' if request.expects_reply else 'signal'} {entry_of(request).key}"
            dropped = sendable(f"{title} ({remark}): {rejection}" if remark else f"{title}: {rejection}")[:_MESSAGE_MAX]
        # An attempt can be lost before its reply, and new code must then not give the opposite answer.
        is_rejection = request.expects_reply and text is None
        self._queue(name, is_quiet=request.expects_reply, is_rejection=is_rejection, dropped=dropped)

    def wait(self) -> Script:
        """Waits until the node has the steps."""
        calls, self._calls = self._calls, []
        for call in calls:
            yield self._runtime.wait_for_record(call)

    def _adopt(self, saved: Entry, adopt: Callable[[bytes], None]) -> None:
        def rebuild(data: Any) -> Any:
            adopt(json_of(data))
            return self._state.value

        self._runtime.as_first_seen(saved, rebuild)

    def _saved(self, name: str) -> Entry | None:
        entry = self._runtime.machine.closed.get(Key(STEP, name, 1))
        return entry if entry is not None and entry.outcome == COMPLETED else None

    def _queue(self, name: str, *, is_quiet: bool, is_rejection: bool, dropped: str = "") -> None:
        def fields() -> dict[str, Any]:
            state = {} if self._state.text == self._text else {"value": json.loads(self._state.text)}
            return {**state, "dropped_message": dropped} if dropped else state

        is_new = self._saved(name) is None
        self._calls.append(self._runtime.record(name, fields, is_rejection=is_rejection, is_quiet=is_quiet))
        if is_new:
            self._text = self._state.text


def _name_of(request: Request, what: str) -> str:
    return suffixed_name(request.name, f".{what}:{entry_of(request).key.ordinal}")
