"""Which signals a function has taken."""

from collections import Counter
from collections.abc import Iterator, Mapping

from ...messages.entries import CANCELED, SIGNAL, Entry, Key
from .calls import Call


class Claim:
    """The signals that an unfinished batch has collected. The node is not told that they are taken. So they move to a
    successor if the batch never ends, and a batch that is cut short can give them back."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.taken_before = 0
        """How many signals of the name were taken before the held ones."""
        self.held = 0
        """How many signals the batch holds, and can give back."""
        self.stranded = 0
        """How many signals cannot be given back, because another wait has taken a later one."""


class Signals:
    """Tracks which signals the function has taken. Those of one name are taken in the order of their counts."""

    def __init__(self, closed: Mapping[Key, Entry]) -> None:
        self.taken: dict[str, int] = {}
        """The count of the last delivered signal of each name."""
        self.misfit: Key | None = None
        """A signal that did not fit its type, until the function makes another call. Records must not mark it as taken,
        or the node could no longer reject it."""
        self.has_had_misfit = False
        self._closed = closed
        self._holders: dict[str, Claim] = {}
        self.dropped: list[str] | None = None
        """The name of each signal that :meth:`drop` has warned of. None until the function has returned."""
        self._claims: dict[Call, Claim] = {}
        # The signal names whose wait a recorded cancel has interrupted, each with this attempt's latest wait.
        self._interrupted: dict[str, Call | None] = {
            key.name: None for key, entry in closed.items() if key.kind == SIGNAL and entry.outcome == CANCELED
        }

    def note_wait(self, call: Call) -> bool:
        """Notes a new wait for a signal, and returns whether the journal shows that it came before the cancel. It did
        if the cancel has interrupted a wait for its name, and all earlier ones have ended in another way."""
        name = call.key.name
        if name not in self._interrupted:
            return False
        earlier = self._interrupted.pop(name)
        if earlier is not None and (earlier.entry is None or earlier.entry.outcome == CANCELED):
            return False
        self._interrupted[name] = call
        return True

    def unasked_names(self) -> list[str]:
        """The signal names whose wait a recorded cancel has interrupted, but for which this attempt has not waited."""
        return [name for name, call in self._interrupted.items() if call is None]

    def next(self, name: str) -> Key:
        """The signal that the next wait for this name takes. It may not have arrived."""
        signal = Key(SIGNAL, name, self.taken.get(name, 0) + 1)
        while (entry := self._closed.get(signal)) and _is_skipped(entry):
            signal = signal._replace(ordinal=signal.ordinal + 1)
        return signal

    def take(self, signal: Key, call: Call) -> None:
        """Marks the signal as taken by ``call``. If that wait collects for a claim, the claim holds the signal."""
        claim = self._claims.pop(call, None)
        if (earlier := self._holders.get(signal.name)) is not None and earlier is not claim:
            earlier.stranded += earlier.held
            self.keep(earlier)
        if claim is not None:
            if not claim.held:
                self._holders[signal.name], claim.taken_before = claim, self.taken.get(signal.name, 0)
            claim.held += 1
        self.taken[signal.name] = signal.ordinal

    def note_misfit(self, signal: Key | None) -> None:
        """Sets :attr:`misfit`."""
        self.misfit, self.has_had_misfit = signal, True

    def claim(self, call: Call, claim: Claim) -> None:
        """Makes the claim hold the signal that ``call`` will take."""
        self._claims[call] = claim

    def claim_of(self, call: Call) -> Claim | None:
        """The claim for which an unfinished wait collects."""
        return self._claims.get(call)

    def keep(self, claim: Claim) -> None:
        """Makes the claim's signals taken for good, so that it can no longer give them back."""
        claim.held = 0
        if self._holders.get(claim.name) is claim:
            del self._holders[claim.name]

    def untake(self, claim: Claim) -> None:
        """Marks the claim's signals as not taken."""
        self.keep(claim)
        self.taken[claim.name] = claim.taken_before
        if not claim.taken_before:
            del self.taken[claim.name]

    def kept(self) -> Mapping[str, int]:
        """:attr:`taken` without the signals that a batch may still give back."""
        if not self._holders:
            return self.taken
        counts = {**self.taken, **{name: claim.taken_before for name, claim in self._holders.items()}}
        return {name: count for name, count in counts.items() if count}

    def untaken(self) -> Iterator[Entry]:
        """The signals that have arrived, and were not delivered."""
        for (kind, name, count), entry in self._closed.items():
            if kind == SIGNAL and count > self.taken.get(name, 0) and not _is_skipped(entry):
                yield entry

    def drop(self, *, has_restarted: bool) -> Iterator[str]:
        """Yields a warning of the signals that were not delivered, would not move to a successor, and have had none."""
        has_taken, known = has_restarted or bool(self.taken), self.dropped
        self.dropped = [entry.key.name for entry in self.untaken() if not _moves_on(entry, has_taken=has_taken)]
        if self.dropped and (new := Counter(self.dropped) - Counter(known)):
            names = ", ".join(f"{name} ({count})" for name, count in sorted(new.items()))
            yield f"the function has returned, so its untaken signals are dropped: {names:.1000}"


def _is_skipped(signal: Entry) -> bool:
    return signal.outcome == CANCELED or bool(signal.fields.get("is_rejected"))


def _moves_on(signal: Entry, *, has_taken: bool) -> bool:
    origin = signal.fields.get("origin", {})
    return bool(origin.get("has_start")) and (has_taken or not origin.get("is_initial"))
