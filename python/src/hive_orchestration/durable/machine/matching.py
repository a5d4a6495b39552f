"""Finds the journal entry of each call: by the digest of its arguments, and otherwise by its count."""

from collections.abc import Iterable

from ...messages.entries import SIGNAL, STEP, Entry, Key, check_name
from ..digests import digest
from .calls import Call
from .findings import AMBIGUOUS, ARGUMENTS, SWAPPED, UNCHANGED_ADVICE, Finding, described
from .journal_copy import JournalCopy
from .policy import Owner

_MISMATCH = f"was recorded with other arguments; {UNCHANGED_ADVICE}"
_RENAME_ADVICE = "give the new call another name, or guard it with ctx.changed"
_OPEN_ADVICE = (
    "the step has not ended, and may have had its effect under the same key, so keep its recorded arguments until then"
)
_STRICT_ADVICE = 'with on_change="strict", the default, the run would stop here'


class _Namesakes:
    """The calls and entries of one kind and name."""

    __slots__ = ("calls", "deferred", "digests", "equal", "free", "markers", "thread", "unasked", "used")

    def __init__(self) -> None:
        self.calls = self.deferred = 0
        self.thread: int | None = None
        self.equal: dict[bytes, int] = {}
        """How many calls have had each fingerprint."""
        self.used: set[int] = set()
        """The counts that are taken, by an entry or a call."""
        self.free = 1
        """The lowest count that may be free. All lower ones are used."""
        self.unasked: dict[int, Entry] = {}
        """The unasked entries by their count, without markers."""
        self.markers: list[int] = []
        """The counts of the unasked markers. A deque is large even when empty, and each message of an entity adds two
        names, so this is a list."""
        self.digests: dict[str, list[int]] = {}

    def new_count(self, own: int) -> int:
        if own not in self.used:
            return own
        while self.free in self.used:
            self.free += 1
        return self.free


class Matcher:
    """Gives each call of one attempt its key.

    A call whose digest no entry has is *deferred* while entries of its name are unasked: a call that follows it may
    still claim the entry at its count. :meth:`decide` settles it once the code has come to rest.
    """

    def __init__(self, journal: JournalCopy, owner: Owner) -> None:
        self.unasked: dict[Key, Entry] = {}
        """The entries that earlier attempts have asked for, and this one has not."""
        self.deferred: list[Call] = []
        self.call_count = 0
        self.is_threaded = False
        """Whether a call has come from another thread than the function's own."""
        self.has_waits = False
        """Whether the function has made any call other than a step."""
        self._owner = owner
        self._names: dict[tuple[str, str], _Namesakes] = {}
        self._mismatched: set[Key] = set()
        self._told: set[tuple[str, str, str]] = set()
        for key, entry in sorted([*journal.closed.items(), *journal.open.items()], key=lambda item: item[0].ordinal):
            if key.kind != SIGNAL and not entry.is_memo:
                self._add(key, entry)

    def _add(self, key: Key, entry: Entry) -> None:
        self.unasked[key] = entry
        name = self._names.get(key[:2]) or self._names.setdefault(key[:2], _Namesakes())
        name.used.add(key.ordinal)
        if entry.is_marker and self._owner.policy.has_digests:
            name.markers.append(key.ordinal)
            return
        name.unasked[key.ordinal] = entry
        if text := entry.fields.get("digest"):
            name.digests.setdefault(text, []).append(key.ordinal)

    def claim_name(self, key: Key, thread: int) -> bool:
        """Reserves the key's name for the first thread that uses it, and returns whether that is ``thread``. Raises
        InvalidArgumentError for an invalid name."""
        name = self._names.get(key[:2]) if type(key.name) is str else None
        if name is None:
            check_name(key.name)
            name = self._names.setdefault(key[:2], _Namesakes())
        if name.thread is None:
            name.thread = thread
            self.has_waits |= key.kind != STEP
        self.is_threaded |= thread != 0
        return name.thread == thread

    def thread_of(self, call: Call) -> int:
        """The thread that has made the call."""
        return self._names[call.key[:2]].thread or 0

    def is_repeated(self, call: Call) -> bool:
        """Whether another call has had the kind, name and arguments of this matched one."""
        name = self._names[call.key[:2]]
        return name.equal.get(call.fingerprint, name.calls) > 1

    def match(self, call: Call, spellings: Iterable[bytes] = ()) -> None:
        """Counts the call, and gives it its key or defers it. Call :meth:`claim_name` first.

        ``spellings``: the fingerprints of other ways to pass its arguments, read only if no entry has its own."""
        self.call_count += 1
        key, text = call.key, ""
        name = self._names[key[:2]]
        own = name.calls = name.calls + 1
        if not self._owner.policy.has_digests or not (call.fingerprint or call.is_marker):
            count = own
        elif call.is_marker:
            count = name.markers.pop(0) if name.markers else name.new_count(own)
        else:
            earlier = name.equal.get(call.fingerprint, 0)
            name.equal[call.fingerprint] = earlier + 1
            text = digest(call.fingerprint, earlier)
            count = self._by_digest(key, text, name) if name.digests else 0
            if not count and name.unasked:
                for other in (digest(spelling, earlier) for spelling in spellings):
                    if count := self._by_digest(key, other, name):
                        self._give(call, name, count, other)
                        return
            if not count and (name.unasked or name.deferred or (call.child and call.child.is_deferred)):
                name.deferred += 1
                call.match(-own, text)
                self.deferred.append(call)
                return
        self._give(call, name, count or name.new_count(own), text)

    def decide(self) -> list[tuple[Call, Key]]:
        """Gives the deferred calls their keys. Returns each with the key that it had meanwhile."""
        decided = [(call, call.key) for call in self.deferred]
        self.deferred = []
        for call, key in decided:
            name = self._names[key[:2]]
            name.deferred -= 1
            self._give(call, name, self._by_count(key._replace(ordinal=-key.ordinal), name, call), call.digest)
        return decided

    def excuse_branches(self, position: int) -> None:
        """Drops the entries before ``position`` from :attr:`unasked`, when a failure there has ended the function.

        The failure can end a replay before a slower branch has asked for its entries. Only later calls show that the
        code once went on. Threads have no such order, so with threads all entries are dropped."""
        for key, entry in list(self.unasked.items()):
            if entry.position < position or self.is_threaded:
                del self.unasked[key]

    def _give(self, call: Call, name: _Namesakes, count: int, text: str) -> None:
        call.match(count, text)
        name.used.add(count)
        if self.unasked:
            self.unasked.pop(call.key, None)
            name.unasked.pop(count, None)

    def _by_digest(self, asked: Key, text: str, name: _Namesakes) -> int:
        counts = name.digests.get(text, ())
        for count in counts:
            if count in name.unasked:
                return count
        for count in counts:
            if (key := asked._replace(ordinal=count)) in self._mismatched:
                problem = f"an earlier call has received the result of {described(key)}, which belongs to a later one"
                self._find(key, SWAPPED, f"the code has changed: {problem}; {_RENAME_ADVICE}")
        return 0

    def _by_count(self, own: Key, name: _Namesakes, call: Call) -> int:
        if own.ordinal in name.unasked:
            if name.unasked[own.ordinal].fields.get("digest"):
                self._mismatched.add(own)
                self._find(own, ARGUMENTS, f"{described(own)} {call.mismatch or _MISMATCH}")
            return own.ordinal
        if own.ordinal not in name.used or not name.unasked:
            return name.new_count(own.ordinal)
        lowest = own._replace(ordinal=next(iter(name.unasked)))
        self._mismatched.add(lowest)
        problem = f"a call may be new, or may be {described(lowest)} with other arguments"
        self._find(lowest, AMBIGUOUS, f"the code has changed: {problem}; {_RENAME_ADVICE}")
        return lowest.ordinal

    def _find(self, key: Key, kind: str, message: str) -> None:
        """Reports a finding, but only the first of its kind for each name, because every replay finds them again."""
        if (key.kind, key.name, kind) in self._told:
            return
        self._told.add((key.kind, key.name, kind))
        is_bug = self._owner.policy.finding(kind, message).is_bug
        if kind == ARGUMENTS and key.kind == STEP and not self.unasked[key].number:
            message += f"; {_OPEN_ADVICE}"
        elif is_bug and kind == ARGUMENTS:
            message += '; to accept the difference, use on_change="fail" until these runs have ended'
            message += "; a field's changed default, a default_factory and a new keyword count as differences too"
        elif not is_bug:
            message += f" (the call gets the recorded result; {_STRICT_ADVICE})"
        self._owner.found(Finding(message, is_bug, kind))
