"""Which unfinished calls a function's end awaits, and which it cancels."""

from collections.abc import Callable, Container, Iterable

from ...messages.entries import FAILED, STEP, Key
from .calls import Call, Group, Wait
from .policy import Policy
from .protocol import Fate
from .waits import Agenda


class Closing:
    """Decides what happens to the unfinished calls when the function ends.

    Every end awaits shielded work. A return also awaits the steps that nobody has awaited, and a final end cancels the
    other steps. An end that is retried leaves them for the next attempt."""

    def __init__(
        self, policy: Policy, fate: Fate, agenda: Agenda, withdraw: Callable[[Call], None], *, has_met_cancel: bool
    ) -> None:
        self.agenda = agenda
        self.returns_uncanceled = fate is Fate.RETURNED and not has_met_cancel
        self._policy = policy
        self._fate = fate
        # Without a final cancel, the work that is unfinished after the cancel may be cleanup.
        self._cancels_work = fate is not Fate.RETRIED and (policy.has_final_cancel or not has_met_cancel)
        self._withdraw = withdraw
        self._unawaited: dict[Call, None] = {}
        self._unwanted: list[Call] = []

    def take_over(self, calls: Iterable[Call], is_unawaited: Callable[[Call], bool], closed: Container[Key]) -> Group:
        """Cancels those of the unfinished calls that must not go on. Returns all that the end must wait for."""
        policy, duties = self._policy, []
        for call in calls:
            may_cancel = call.is_own_work if policy.owns_children else call.key.kind == STEP
            if self._fate is Fate.RETURNED and call.needs_awaiting and is_unawaited(call):
                self._unawaited[call] = None
                duties.append(call)
            elif call.shield:
                if call.is_own_work:
                    duties.append(call)
            elif self._cancels_work and may_cancel and call.key not in closed:
                self._withdraw(call)
                duties.append(call)
        return Group(duties, is_all=True)

    def cut_short(self, wait: Wait) -> list[Call]:
        """Cancels what an unfinished branch awaits. Returns the calls whose outcome the branch must wait for. The
        others, such as a detached child, go on without it."""
        return [call for call in wait.calls() if self._cut_short(call)]

    def _cut_short(self, call: Call) -> bool:
        if call.is_marker or call in self._unawaited:
            return True
        if call.is_detached or call.shield:
            return call.number > 0 or call.is_withdrawn or call.is_own_work
        self._unwanted.append(call)
        self._withdraw(call)
        return True

    def excuse(self, call: Call) -> bool:
        """Keeps the failure of an unawaited, unshielded step from failing the function. False for any other call."""
        if call not in self._unawaited or call.shield:
            return False
        del self._unawaited[call]
        self._unwanted.append(call)
        return True

    def unwanted_numbers(self) -> set[int]:
        """The journal numbers of the calls that were cut short or excused. Their failures do not fail the function,
        which had no more use for them."""
        return {call.number for call in self._unwanted if call.number}

    def failed_step(self) -> Call | None:
        """The first step that nobody has awaited, and that has failed. Its error becomes the function's."""
        return next((call for call in self._unawaited if call.entry and call.entry.outcome == FAILED), None)
