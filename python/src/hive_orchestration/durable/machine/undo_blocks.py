"""Keeps the open undo blocks in the journal, so that changed code cannot lose an undo that the run still owes."""

from collections import defaultdict
from collections.abc import Iterator
from typing import Any, NamedTuple

from ...messages.entries import COMPLETED, STEP, Key, derived_name
from .findings import UNASKED, UNCHANGED_ADVICE, Finding
from .journal_copy import JournalCopy
from .policy import Policy

_PREFIX = "ctx.undo:"
_ADVICE = "restore the block, or guard the change with ctx.changed"


class Block(NamedTuple):
    """Identifies an undo block. Blocks with equal names and arguments stand in for each other."""

    name: str
    """The name of its memos."""
    digest: str

    @classmethod
    def of(cls, name: str, digest: str) -> Block:
        """The block of the undo with this name, and this digest of its arguments."""
        return cls(derived_name(_PREFIX, name), digest)


class UndoBlocks:
    """Compares the blocks that are open in the code with those that are open in the journal. A memo says how many equal
    blocks are open, and replaces the earlier ones about them.

    A memo also counts the gaps in the numbers before it. If there are more now, a retry has removed a failure that may
    have led the function into the block, so the block no longer counts as open. The memo of a block whose own step or
    undo is repeated lies before that gap, and still protects the block."""

    def __init__(self, journal: JournalCopy, *, are_compared: bool) -> None:
        self._ordinals: defaultdict[str, int] = defaultdict(int)
        self._recorded: dict[Block, int] = {}
        closed = {entry.number: entry for entry in journal.closed.values()}
        self._gaps = max(journal.last_number, journal.known_number) - len(closed)
        for place, number in enumerate(sorted(closed), 1):
            memo = closed[number]
            if not (memo.is_memo and memo.key.name.startswith(_PREFIX)):
                continue
            self._ordinals[memo.key.name] = memo.key.ordinal
            if memo.fields.get("is_copied"):  # a rerun may begin before the block, with other code
                continue
            block, value = Block(memo.key.name, memo.fields.get("digest", "")), memo.fields["value"]
            if value["open"] and number - place <= value.get("gaps", 0):
                self._recorded[block] = value["open"]
            else:
                self._recorded.pop(block, None)
        self._owed = dict(self._recorded) if are_compared else {}  # empty once the code is judged
        self._open: defaultdict[Block, int] = defaultdict(int)
        self.unsent: dict[Block, None] = dict.fromkeys(self._recorded)
        """The blocks whose count may differ from the recorded one."""

    def enter(self, block: Block) -> None:
        """Notes that the function has entered a block."""
        self._open[block] += 1
        self.unsent[block] = None

    def leave(self, block: Block, *, is_past: bool) -> None:
        """Notes that a block has ended. ``is_past``: an earlier attempt has gone on from here, and so would have
        recorded that end if its code had had it."""
        self._open[block] -= 1
        self.unsent[block] = None
        if block in self._owed and not is_past:
            self._owed[block] -= 1
        if not self._open[block]:
            del self._open[block]
            if is_past and block not in self._recorded:
                del self.unsent[block]

    def missing(self) -> Block | None:
        """A block that is open in the journal, and that the code has not reached yet, or has left too early."""
        if not self._owed:
            return None
        return next((block for block, count in self._owed.items() if count > self._open.get(block, 0)), None)

    def judge(self, policy: Policy) -> Finding | None:
        """What is wrong with the code's blocks, if anything. Only the first call compares them."""
        block = self.missing()
        self._owed = {}
        if block is None:
            return None
        undo = f"ctx.undo({block.name[len(_PREFIX) :]!r})"
        if not any(other.name == block.name and other not in self._recorded for other in self.unsent):
            problem = f"the run is inside {undo}, but this code lacks or has left it"
            return policy.finding(UNASKED, f"the code has changed: {problem}; {_ADVICE}")
        message = f"{undo} was entered with other arguments; {UNCHANGED_ADVICE}; otherwise {_ADVICE}"
        return policy.finding(UNASKED, message)

    def take_records(self, *, is_threaded: bool) -> Iterator[dict[str, Any]]:
        """The memos that bring the journal up to date. Threads reach their blocks in no fixed order, so with threads
        no block counts as open."""
        unsent, self.unsent = self.unsent, {}
        for block in unsent:
            count = 0 if is_threaded else self._open.get(block, 0)
            before = self._recorded.pop(block, 0)
            if count:
                self._recorded[block] = count
            if count == before:
                continue
            self._ordinals[block.name] += 1
            key = Key(STEP, block.name, self._ordinals[block.name])
            step = {"outcome": COMPLETED, "value": {"open": count, **({"gaps": self._gaps} if self._gaps else {})}}
            yield {"key": key.json(), "step": step, "digest": block.digest, "is_marker": True, "is_memo": True}
