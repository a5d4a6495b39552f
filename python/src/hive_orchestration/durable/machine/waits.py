"""What a function waits for, and the order in which results reach it.

A function must see the same results in the same order when it runs live and when it is replayed. So a result is
delivered only while the function waits for it, and the lowest journal number always goes first. Only the marker
of a false guard goes before that, because the code that wrote the journal did not wait there.
"""

import heapq
import itertools
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence

from ...messages.entries import CANCELED, FAILED, FIRST_CANCEL, SIGNAL, STEP, WITHDRAWN, Entry, Key
from .calls import Call, Group, Wait
from .progress import Progress
from .protocol import WAKE, Action, AnnounceCancel, Deliver
from .signals import Claim, Signals

_ALL_AWAITED_MAX = 10_000  # a suspension names only so many members of a group, the last ones
_AT_ONCE = -1  # the number of an empty group
_BEFORE_ALL = -2  # the rank of a false guard
_GIVEN_UP = {
    "outcome": FAILED,
    "child_state": FAILED,
    "message": "it kept failing, and was given up because another member of ctx.all has failed",
}


class Agenda:
    """The waits of code that comes to rest together: that of one event loop, or one blocked thread."""

    __slots__ = ("announces_cancel", "delivered", "is_blocking", "ready", "watched")

    def __init__(self, *, is_blocking: bool = False, announces_cancel: bool = False) -> None:
        self.is_blocking = is_blocking
        """Whether a thread blocks on it. A thread cannot be canceled, so it gets results after the function's end."""
        self.announces_cancel = announces_cancel
        self.watched: set[Wait] = set()
        self.ready: list[tuple[int, int, Wait]] = []
        """A heap of the waits that have a result, by its rank and then by their turn. Items can be stale."""
        self.delivered: list[Wait] = []

    def take_delivered(self) -> Deliver:
        """Removes and returns the results that the driver has yet to pass on."""
        delivered, self.delivered = self.delivered, []
        return Deliver(delivered)


class Waits:
    """Pairs closed entries with the waits of one attempt."""

    def __init__(self, closed: Mapping[Key, Entry], signals: Signals, progress: Progress, actions: deque[Action]):
        self.roots: dict[Wait, list[Agenda]] = {}
        """What the function is waiting for now, without the members of groups."""
        self.ever_watched: set[Wait] = set()
        self._background: set[Call] = set()  # first watched by a task that nobody awaits
        self._closed = closed
        self._signals = signals
        self._progress = progress
        self._actions = actions
        self._watchers: dict[Wait, list[Agenda | Group]] = {}
        self._members_left: dict[Group, dict[Wait, None]] = {}
        self._expected: dict[Key, dict[tuple[Wait, Agenda], int]] = {}  # with the turn of each
        self._turns = itertools.count()
        self._peeking = Agenda()
        self._bars_signals = False

    # ---- watching

    def watch(self, wait: Wait, agenda: Agenda, *, is_background: bool = False) -> None:
        """Begins to wait, so that the result is delivered on ``agenda`` in its turn, even if it was delivered before.

        ``is_background``: the function waits in a task that does nothing else, and that nobody awaits."""
        assert wait not in agenda.watched
        if is_background:
            self._background.update(filter(self.is_unawaited, wait.calls()))
        agenda.watched.add(wait)
        self.roots.setdefault(wait, []).append(agenda)
        self._add_watcher(wait, agenda, agenda)

    def unwatch(self, wait: Wait, agenda: Agenda) -> None:
        """Ends :meth:`watch`, unless the delivery has done so. A signal that nobody watches is not taken."""
        if wait in agenda.watched:
            agenda.watched.remove(wait)
            self.roots[wait].remove(agenda)
            if not self.roots[wait]:
                del self.roots[wait]
            self._remove_watcher(wait, agenda)

    def is_watched(self, wait: Wait) -> bool:
        """Whether the function waits for it now, alone or in a group."""
        return wait in self._watchers

    def is_unawaited(self, call: Call) -> bool:
        """Whether the call is unfinished, not canceled, and was never awaited except in the background. A call that the
        function has stopped watching has lost a race, and does not count."""
        was_watched = call in self.ever_watched and call not in self._background
        return not (was_watched or call.number or call.is_withdrawn)

    def _add_watcher(self, wait: Wait, watcher: Agenda | Group, agenda: Agenda) -> None:
        self._watchers.setdefault(wait, []).append(watcher)
        if agenda is not self._peeking:
            self.ever_watched.add(wait)
        if not isinstance(wait, Group) or wait.number or not wait.members:
            self._place(next(self._turns), wait, agenda)
        elif wait not in self._members_left:
            self._members_left[wait] = dict.fromkeys(wait.members)
            for member in self._members_left[wait]:
                self._add_watcher(member, wait, agenda)

    def _remove_watcher(self, wait: Wait, watcher: Agenda | Group) -> None:
        watchers = self._watchers.get(wait, [])
        if watcher in watchers:
            watchers.remove(watcher)
        if not watchers:
            self._watchers.pop(wait, None)
            if isinstance(wait, Group):
                self._release_members(wait)

    def _release_members(self, group: Group) -> None:
        for member in self._members_left.pop(group, ()):
            self._remove_watcher(member, group)

    # ---- the order of results

    def review(self, key: Key) -> None:
        """Looks again at the waits that expect this entry. It has closed, or they expect another one now."""
        if key in self._expected:
            for (wait, agenda), turn in self._expected.pop(key).items():
                if wait in self._watchers:
                    self._place(turn, wait, agenda)

    def next_number(self, agenda: Agenda) -> int:
        """The number of the result whose turn it is, or 0."""
        while agenda.ready:
            rank, turn, wait = agenda.ready[0]
            is_watched = wait in self._watchers
            if is_watched and rank in (number := self._number_of(wait), _BEFORE_ALL):
                return number
            heapq.heappop(agenda.ready)
            if is_watched:  # another wait has taken its signal
                self._place(turn, wait, agenda)
        return 0

    def is_guard_next(self, agenda: Agenda) -> bool:
        """Whether it is the turn of a false guard's marker."""
        while agenda.ready and agenda.ready[0][0] == _BEFORE_ALL:
            if agenda.ready[0][2] in self._watchers:
                return True
            heapq.heappop(agenda.ready)
        return False

    def stale_withdrawal(self, agenda: Agenda, number: int) -> Entry | None:
        """The result that :meth:`next_number` has found, if only an earlier attempt has canceled its call."""
        call = agenda.ready[0][2]
        if not isinstance(call, Call) or call.is_withdrawn:
            return None
        entry = self._entry_of(call)
        return entry if entry is not None and entry.outcome == WITHDRAWN and entry.number == number else None

    def deliver(self, agenda: Agenda) -> Deliver | AnnounceCancel:
        """Delivers the result that :meth:`next_number` has found, or first announces that it is a cancel."""
        wait = agenda.ready[0][2]
        if isinstance(wait, Call) and not wait.number:
            entry = self._entry_of(wait)
            assert entry is not None
            self._progress.receive(entry)
            if entry.outcome == CANCELED and agenda.announces_cancel:
                agenda.announces_cancel = False
                return AnnounceCancel()
            self._settle(wait, entry)
        elif isinstance(wait, Group) and not wait.number:
            wait.settle(_AT_ONCE, None)
        heapq.heappop(agenda.ready)
        self._tell_watchers(wait, agenda)
        return agenda.take_delivered()

    def first_result(self, calls: Sequence[Wait]) -> tuple[Call, Entry] | None:
        """The call that would win a race now, and its result. None if no result is there, or if any of the waits is a
        group, a marker or already delivered."""
        first = None
        for call in calls:
            if not isinstance(call, Call) or call.number or call.is_marker:
                return None
            entry = self._entry_of(call)
            if entry is not None and (first is None or entry.number < first[1].number):
                first = call, entry
        return first

    def deliver_unwatched(self, wait: Wait, call: Call, entry: Entry) -> None:
        """Delivers what :meth:`first_result` has found for a call or a race."""
        self._progress.receive(entry)
        self._settle(call, entry)
        if isinstance(wait, Group):
            wait.settle(call.number, call)
            self.ever_watched.update(wait.members)
        self.ever_watched.discard(call)

    def _settle(self, call: Call, entry: Entry) -> None:
        if entry.key.kind == SIGNAL and entry.outcome != CANCELED:
            self._signals.take(entry.key, call)
        call.settle(entry)

    def peek(self, wait: Wait) -> bool:
        """Delivers the results for ``wait`` that are older than one that the function has received. Returns whether
        that has ended the wait. A replay has those results too, and so answers the same."""
        agenda, progress = self._peeking, self._progress
        agenda.ready.clear()
        self.watch(wait, agenda)
        while (number := self.next_number(agenda)) and number <= max(progress.position, progress.inserted_number):
            self.deliver(agenda)
        is_delivered = wait not in agenda.watched
        self.unwatch(wait, agenda)
        return is_delivered

    def _tell_watchers(self, wait: Wait, agenda: Agenda) -> None:
        self.roots.pop(wait, None)
        self.ever_watched.discard(wait)  # only unfinished waits need to stay there
        for watcher in self._watchers.pop(wait, ()):
            if isinstance(watcher, Agenda):
                watcher.watched.remove(wait)
                watcher.delivered.append(wait)
                if watcher is not agenda:
                    self._actions.append(WAKE)
            elif not watcher.number:
                left = self._members_left.get(watcher, {})
                left.pop(wait, None)
                # A race that this same result has ended may have released the group already.
                if not watcher.is_all or (not left and all(member.number for member in watcher.members)):
                    watcher.settle(wait.number, wait)
                    self._release_members(watcher)
                    self._tell_watchers(watcher, agenda)

    def _place(self, turn: int, wait: Wait, agenda: Agenda) -> None:
        if number := self._number_of(wait):
            entry = self._closed.get(wait.key) if isinstance(wait, Call) else None
            if entry is not None and entry.fields.get("is_inserted") and entry.is_marker and entry.outcome != CANCELED:
                number = _BEFORE_ALL
            heapq.heappush(agenda.ready, (number, turn, wait))
        elif isinstance(wait, Call):
            for key in (*self._keys_of(wait), FIRST_CANCEL) if wait.is_signal else (wait.key,):
                self._expected.setdefault(key, {})[wait, agenda] = turn

    def _number_of(self, wait: Wait) -> int:
        if wait.number or not isinstance(wait, Call):
            return wait.number or _AT_ONCE
        entry = self._signal_entry(wait) if wait.is_signal else self._closed.get(wait.key)
        return 0 if entry is None else entry.number

    def _entry_of(self, call: Call) -> Entry | None:
        """The call's result. A parked child or ask that was withdrawn, but not by the function, was given up."""
        entry = self._signal_entry(call) if call.is_signal else self._closed.get(call.key)
        if entry is None or entry.outcome != WITHDRAWN or call.is_withdrawn or call.key.kind == STEP:
            return entry
        return Entry({**entry.fields, **_GIVEN_UP}) if entry.fields.get("is_persistent") else entry

    # ---- signals

    def bar_signals(self, *, is_barred: bool) -> None:
        """Sets whether only shielded waits take signals. A restart bars the others, because its payload is fixed."""
        self._bars_signals = is_barred

    def is_barred(self, wait: Wait) -> bool:
        """Whether the wait, or a member of it, is for a signal that the restart keeps for the next generation."""
        if not self._bars_signals or wait.number:
            return False
        if isinstance(wait, Group):
            return any(map(self.is_barred, wait.members))
        return isinstance(wait, Call) and wait.is_signal and not (wait.shield or wait.is_withdrawn)

    def note_withdrawn(self, signal: Call) -> None:
        """Updates a wait for a signal that the function has canceled. Its batch gives its signals back, and no signal
        can end it any more."""
        if (claim := self._signals.claim_of(signal)) is not None:
            self.give_back(claim)
        if self._bars_signals:  # the wait has ignored its entry so far
            self.review(signal.key)

    def give_back(self, claim: Claim) -> None:
        """Gives the claim's signals back, so that the next waits for their name get them again."""
        if not claim.held:
            return
        expected = self._signals.next(claim.name)
        self._signals.untake(claim)
        for agenda in {agenda for agendas in self.roots.values() for agenda in agendas}:
            for _, turn, wait in list(agenda.ready):
                if isinstance(wait, Call) and wait.is_signal and wait.key.name == claim.name and wait in self._watchers:
                    self._place(turn, wait, agenda)
        self.review(expected)
        self._actions.append(WAKE)

    def _keys_of(self, call: Call) -> tuple[Key, ...]:
        """The keys of the entries that can end the wait. One of them is enough."""
        if not call.is_signal or call.is_withdrawn:
            return (call.key,)
        return self._signals.next(call.key.name), call.key

    def _signal_entry(self, call: Call) -> Entry | None:
        """The entry that ends a wait for a signal: the earliest of the signal, its timeout and the task's cancel."""
        found = [self._closed[key] for key in self._keys_of(call) if key in self._closed and not self.is_barred(call)]
        cancel = self._closed.get(FIRST_CANCEL)
        if cancel is not None and cancel.number > call.passed_number and not call.shield:
            found.append(cancel)
        return min(found, key=lambda entry: entry.number) if found else None

    # ---- for a suspension

    def awaited(self, retries: Sequence[Key]) -> tuple[list[Key], bool]:
        """The entries to name in a suspension, and whether all must close. ``retries`` wake the function too."""
        only = next(iter(self.roots))
        if not retries and len(self.roots) == 1 and isinstance(only, Group) and only.is_all:
            left = self._members_left.get(only, {})
            keys = [member.key for member in left if isinstance(member, Call) and not member.is_signal]
            if len(keys) == len(left):
                return keys[-_ALL_AWAITED_MAX:], True
        keys = [key for call in self._deciding(self.roots) for key in self._keys_of(call)]
        return list(dict.fromkeys([*keys, *retries])), False

    def watched_keys(self) -> list[Key]:
        """The keys of all calls that the function waits for, alone or in a group."""
        return [wait.key for wait in self._watchers if isinstance(wait, Call)]

    def shielded_signals(self) -> list[Key]:
        """The signals in :meth:`awaited` for which only shielded code waits."""
        are_shielded: dict[Key, bool] = {}
        for call in self._deciding(self.roots):
            if call.is_signal and not call.is_withdrawn:
                signal = self._signals.next(call.key.name)
                are_shielded[signal] = bool(call.shield) and are_shielded.get(signal, True)
        return [signal for signal, is_shielded in are_shielded.items() if is_shielded]

    def _deciding(self, waits: Iterable[Wait]) -> Iterator[Call]:
        for wait in waits:
            if isinstance(wait, Call) and not self.is_barred(wait):
                yield wait
            elif isinstance(wait, Group):
                # A group that needs all its members cannot end before the last one, so the others need not wake it.
                left = reversed(self._members_left.get(wait, {}))
                yield from self._deciding(itertools.islice(left, 1 if wait.is_all else None))
