"""A function's journal calls, and the work that each of them needs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from ..messages.entries import COMPLETED, Key
from .waits import Agenda, Single

if TYPE_CHECKING:
    from .journal import Journal
    from .published import Update
    from .shields import Shield

WITHDRAW: Mapping[str, Any] = {"withdraw": {}}


class Call:
    """One step, wait or child that the function has asked for."""

    __slots__ = (
        "arguments",
        "digest",
        "given",
        "is_answer",
        "is_detached",
        "is_forgotten",
        "is_marker",
        "is_withdrawn",
        "position",
        "records_digest",
        "seen_number",
        "shield",
        "wait",
        "work",
    )

    def __init__(self, wait: Single, arguments: bytes = b"", *, is_marker: bool = False) -> None:
        """``arguments``: their fingerprint; empty for a call that is matched by its count."""
        self.wait = wait
        self.arguments = arguments
        self.digest = ""
        self.records_digest = True
        self.given: tuple[Sequence[Any], Mapping[str, Any]] | None = None
        """The arguments of a step, while the function can change them before the first try."""
        self.position = self.seen_number = 0
        self.shield: Shield | None = None
        self.work: Work | None = None
        """None if the entry was recorded when the call was made."""
        self.is_marker = is_marker
        self.is_detached = self.is_withdrawn = False
        self.is_answer = False
        """Its arguments only say whether a request is rejected."""
        self.is_forgotten = False
        """Only a task that nobody awaits waits for it."""

    @property
    def is_deferred(self) -> bool:
        """Whether its entry is still to be chosen. Until then, its key has the call's own count as a negative."""
        return self.wait.key.ordinal < 0


class Work:
    """An entry that has to be opened or withdrawn, or one try of a step."""

    is_new_work = True
    was_sent = False
    update: Update | None = None
    """The published values that go with its first record."""

    def __init__(self, journal: Journal, call: Call, body: Mapping[str, Any]) -> None:
        self.journal = journal
        self.call = call
        self.body = body
        self.agenda: Agenda | None = None
        """Who starts it; None: whoever comes first."""
        self.is_inserted = False

    @property
    def key(self) -> Key:
        """The entry."""
        return self.call.wait.key

    def start(self) -> None:
        """Called without the lock, after :meth:`Journal.take_work` has counted it as busy."""
        self.was_sent = True
        self.journal.recorder.send(self, WITHDRAW if self.call.is_withdrawn else self.body, is_quiet=True)

    def records_at_start(self) -> bool:
        """Whether :meth:`start` sends a record at once, on the calling thread. Needs the journal's lock."""
        return True

    def go_on(self) -> bool:
        """The node has answered its record. Returns whether it stays busy, as a step does after its opening."""
        return False

    def again(self) -> Work:
        """The next try of a step whose entry is still open."""
        return self

    def interrupt(self) -> None:
        """Asks a running step to stop, because the task is canceled or its attempt is over."""

    def withdraw(self) -> None:
        """Asks a running step to stop, because the function has canceled it."""

    def after_refusal(self, message: str) -> Mapping[str, Any] | None:  # noqa: ARG002 - steps use it
        """What to record instead when the node advises to fail the step; None: the task fails."""
        return None


class ChildStart(Work):
    """Starts a child."""

    def __init__(self, journal: Journal, call: Call, body: Mapping[str, Any], target: object) -> None:
        super().__init__(journal, call, {"call": body})
        self._target = target

    def start(self) -> None:
        self.journal.link.introduce(self.key, self._target)
        super().start()


class Send(Work):
    """A step that the node performs: it reads a child's id, or signals the child."""

    def __init__(self, journal: Journal, call: Call, body: Mapping[str, Any], child: Call) -> None:
        super().__init__(journal, call, body)
        self._child = child

    def start(self) -> None:
        self.body = {"send": {**self.body, "call": self._child.wait.key.json()}}
        super().start()


class Reply(Work):
    """A step that the node performs: it answers a request. The node's answer brings the next requests."""

    def start(self) -> None:
        self.journal.recorder.send(self, WITHDRAW if self.call.is_withdrawn else self.body)


class Marker(Work):
    """Records the answer of ``ctx.changed``: false if the marker is inserted before recorded work."""

    is_new_work = False

    def start(self) -> None:
        self.journal.recorder.send(self, {"step": {"outcome": COMPLETED, "value": not self.is_inserted}})
