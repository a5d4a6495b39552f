"""A function's journal calls, and groups of them. Drivers make and read these objects; the machine changes them."""

from collections.abc import Iterator, Sequence

from ...messages.entries import ASK, CALL, STEP, TIMEOUT, Entry, Key


class CancelReached(BaseException):
    """The result is the task's cancel. Drivers turn this into the exception that suits their kind of function."""


class Wait:
    """A result that a function can wait for."""

    number = 0
    """The result's place in the journal; 0 until it has been delivered."""

    def calls(self) -> Iterator[Call]:
        """The calls that this wait consists of."""
        raise NotImplementedError


class Call(Wait):
    """One step, sleep, approval, child or wait for a signal. A wait for a signal has the key of its timeout."""

    digest = ""
    shield = 0
    """The id of the innermost shield around the call; 0 for none."""
    position = 0
    seen_number = 0
    passed_number = 0
    """For a wait for a signal: the task's cancel ends it if the cancel's number is higher than this. The node does not
    know of such a wait, so it has no entry for the cancel to close."""
    entry: Entry | None = None
    """The delivered result."""
    is_withdrawn = False
    """Whether the function has canceled the call."""
    undo_after: int | None = None
    """For the call of an undo: the highest number that the function had received when it entered the block."""
    is_cleanup = False
    """Whether the program has shielded it, so that a failed sibling in ``ctx.all`` does not end it."""
    is_given_up = False
    """Whether this attempt ends its tries, because such a sibling has failed."""

    def __init__(
        self,
        kind: str,
        name: str,
        fingerprint: bytes = b"",
        *,
        is_marker: bool = False,
        is_detached: bool = False,
        is_endless: bool = False,
        child: Call | None = None,
        mismatch: str = "",
        tries_max: int = 0,
        prompt: str = "",
        message: object = None,
    ) -> None:
        self.key = Key(kind, name, 0)
        self.fingerprint = fingerprint
        """Identifies the arguments; empty for a call that is matched by its count."""
        self.is_signal = kind == TIMEOUT
        self.is_marker = is_marker
        """Whether the call is a guard (``ctx.changed``), whose entry records its answer."""
        self.is_detached = is_detached
        self.is_endless = is_endless
        """Whether the call waits for a signal without a timeout."""
        self.child = child
        """The child whose id this step reads, or that it signals."""
        self.mismatch = mismatch
        """Replaces the usual text of the finding that the call's entry was recorded with other arguments."""
        self.tries_max = tries_max
        """The most tries that a step may have; 0 if the node decides, or if there is no limit."""
        self.prompt = prompt
        """The question that an approval asks."""
        self.message = message
        """For a guard in an entity's handler: identifies the message that is being handled."""

    def calls(self) -> Iterator[Call]:
        yield self

    @property
    def is_deferred(self) -> bool:
        """Whether its entry is still to be chosen. Until then, its key has the call's own count as a negative."""
        return self.key.ordinal < 0

    @property
    def is_own_work(self) -> bool:
        """Whether it is a step, or a child that ends with its parent."""
        return self.key.kind in (STEP, CALL) and not self.is_detached

    @property
    def needs_awaiting(self) -> bool:
        """Whether it is own work or a request, whose failure would go unnoticed if nobody awaited it."""
        return self.is_own_work or self.key.kind == ASK

    def place(self, shield: int, position: int, seen_number: int, passed_number: int = 0) -> None:
        """Notes where the function stood when it made the call."""
        self.shield, self.position = shield, position
        self.seen_number, self.passed_number = seen_number, passed_number

    def match(self, count: int, digest: str) -> None:
        """Gives the call the count and the digest that identify its entry."""
        self.key = Key(self.key.kind, self.key.name, count)
        self.digest = digest

    def mark_as_undo(self, after_number: int) -> None:
        """Sets :attr:`undo_after`. Call before the call's work is queued."""
        self.undo_after = after_number

    def withdraw(self, position: int) -> None:
        """Notes that the function has canceled the call, at this position."""
        self.is_withdrawn, self.position = True, position

    def settle(self, entry: Entry) -> None:
        """Stores the entry that has been delivered as the call's result."""
        self.entry, self.number = entry, entry.number


class Group(Wait):
    """A wait for all of several waits, or for the first of them."""

    winner: Wait | None = None
    """The member whose result has ended the group."""

    def __init__(self, members: Sequence[Wait], *, is_all: bool, siblings: object = None) -> None:
        self.members = members
        self.is_all = is_all
        self.siblings = siblings
        """The drivers' view of a ``ctx.all`` that raises its earliest failure."""

    def calls(self) -> Iterator[Call]:
        for member in self.members:
            yield from member.calls()

    def settle(self, number: int, winner: Wait | None) -> None:
        """Ends the group with the result that has this number."""
        self.number, self.winner = number, winner
