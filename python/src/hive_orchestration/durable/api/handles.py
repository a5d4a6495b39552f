"""What the handles of plain and async functions have in common."""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from ...errors import InvalidArgumentError
from ...messages.entries import APPROVAL, CALL, CANCELED
from ..drivers.replayer import Replayer
from ..drivers.shields import shields_here
from ..machine.calls import Call, CancelReached, Group, Wait
from ..machine.findings import CONDITION
from ..results.values import note_earliest

Read = Callable[[], Any]
"""Gives a delivered result as the function sees it. Raises its failure, or CancelReached."""


class Member(NamedTuple):
    """A handle as it was when it joined a group."""

    handle: Handle
    wait: Wait
    read: Read


class Handle:
    """Stands for one call, or for the members of ``ctx.all`` or ``ctx.first``."""

    __slots__ = ()  # a __dict__ of this class would clash with that of asyncio.Future

    replayer: Replayer
    wait: Wait
    read: Read
    _has_raced_approval = False

    def __bool__(self) -> bool:
        if self._has_raced_approval:
            problem = "the winner of ctx.first is used as a condition, so it is true even without an approval"
            self.replayer.note(CONDITION, f"{problem}; test its result()")
            self.replayer.raise_if_over()
        return True

    def id(self) -> Any:
        """The id of the child. This is recorded as a step, which an ``async def`` awaits."""
        return self._send("id", None, None)

    def signal(self, name: str, value: Any = None) -> Any:
        """Sends a signal to the child, exactly once. This is recorded as a step, which an ``async def`` awaits. Raises
        StepFailed if the child has ended."""
        return self._send("signal", name, value)

    def as_member(self) -> Member:
        """This handle as the member of a new group."""
        return Member(self, self.wait, self.read)

    def resolve(self) -> None:
        """Takes the result that the machine has delivered."""

    def withdraw(self) -> None:
        """Cancels the handle's calls, except those in a shield that the calling code is not in."""
        with self.replayer as machine:
            machine.cancel(self.wait, shields_here(machine))

    def _send(self, method: str, signal: str | None, value: Any) -> Any:
        if not isinstance(self.wait, Call) or self.wait.key.kind != CALL:
            raise InvalidArgumentError(f"must be the handle of a child to have {method}()", field="handle")
        calls: Any = self.replayer.context._hive_calls()
        return calls.send_to_child(self.wait, signal, value)


def all_values(return_exceptions: bool, members: Sequence[Member], _: Group) -> list[Any]:
    """The result of ``ctx.all`` over handles. It raises the earliest failure."""
    results: list[Any] = []
    failures: list[tuple[int, Exception]] = []
    for member in members:  # a cancel passes, and goes before any failure
        try:
            results.append(member.read())
        except Exception as failure:
            results.append(failure)
            failures.append((member.wait.number, failure))
    if failures and not return_exceptions:
        ordered = [failure for _, failure in sorted(failures, key=lambda one: one[0])]
        note_earliest(ordered)
        raise ordered[0]
    return results


def winner_of(members: Sequence[Member], race: Group) -> Handle:
    """The result of ``ctx.first`` over handles."""
    winner = race.winner
    if isinstance(winner, Call) and winner.entry is not None and winner.entry.outcome == CANCELED:
        raise CancelReached
    handle = next(member.handle for member in members if member.wait is winner)
    if any(call.key.kind == APPROVAL for call in race.calls()):
        handle._has_raced_approval = True  # type: ignore[misc]  # every subclass has a __dict__
    handle.resolve()
    return handle
