"""What an attempt finds wrong with its function."""

from typing import NamedTuple

from ...messages.entries import SIGNAL, TIMEOUT, Key

UNASKED, ARGUMENTS, SWAPPED, AMBIGUOUS, MARKER = "unasked", "arguments", "swapped", "ambiguous", "marker"
OUTSIDE, STALL, USAGE, EXCEPTION, RESULT = "outside", "stall", "usage", "exception", "result"
MODIFIED, CONDITION, WITHDRAWAL = "modified", "condition", "withdrawal"
ORDER, SHIELD, THREADS = "order", "shield", "threads"
STRAY, MUTATED, PROMPT, LOST_SIGNAL = "stray", "mutated", "prompt", "lost_signal"
MISREAD = "misread"

BUGS = frozenset(
    {UNASKED, MARKER, SWAPPED, AMBIGUOUS, WITHDRAWAL, PROMPT}
    | {USAGE, STALL, CONDITION, ORDER, OUTSIDE, SHIELD, LOST_SIGNAL, MISREAD}
)
"""The kinds that end the attempt. The others are warnings."""
STRICT_BUGS = BUGS | {ARGUMENTS, MODIFIED, RESULT}
"""The kinds that end it unless the workflow accepts changed arguments."""

UNCHANGED_ADVICE = (
    "if the code has not changed, sort sets, move clocks and random numbers into steps, and do not change arguments"
    " inside steps"
)


class Finding(NamedTuple):
    """A warning for the task's log, or a bug that ends the attempt. ``kind`` is one of this module's constants."""

    message: str
    is_bug: bool
    kind: str


def kind_text(kind: str) -> str:
    """The word for a kind of entry in messages. A timeout reads ``signal``, because that wait has its timeout's key."""
    return SIGNAL if kind == TIMEOUT else kind


def named(key: Key) -> str:
    """Names a call that has no entry yet, for a message: ``step 'charge'``."""
    return f"{kind_text(key.kind)} {key.name!r}"


def described(key: Key) -> str:
    """Names an entry, for a message: ``the step charge#2``."""
    return f"the {kind_text(key.kind)} {key}"
