"""What the machine and its drivers say to each other."""

import enum
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from ...messages.entries import Key
from .calls import Call, Wait
from .findings import Finding


class Phase(enum.IntEnum):
    """Where an attempt stands. It only moves down this list, and may skip phases. The next attempt of a kept entity
    begins at the top again."""

    RUNNING = enum.auto()
    RESTARTING = enum.auto()
    """The function has asked for a restart, and is unwinding."""
    CLOSING = enum.auto()
    """The function has ended. Only shielded code makes calls, and unfinished work is awaited or canceled."""
    FINISHING = enum.auto()
    """Nothing is left to await. Work that is due still starts and is recorded."""
    PARKING = enum.auto()
    """The function has raised a bug. Running steps are recorded, and all else stays as it is for the fixed code."""
    ENDED = enum.auto()
    """An :class:`Ending` is fixed, whatever the function does from now on."""


class Fate(enum.Enum):
    """What follows for a task from the way in which its function has ended."""

    RETURNED = enum.auto()
    """The function has returned, or has restarted."""
    FINAL = enum.auto()
    RETRIED = enum.auto()
    PARKED = enum.auto()


class Ending(NamedTuple):
    """The report that ends an attempt in place of the function's own result."""

    kind: str
    body: Mapping[str, Any]
    is_bug: bool = False
    is_stopped: bool = False
    """Whether the attempt was stopped, by this ending or later. The node may then refuse the results of its steps."""


OWN_END = Ending("own", {})
"""Stands for no ending: the report is that of the function's result or exception."""


class Pause(NamedTuple):
    """A wait between two messages of an entity, at which it can be suspended without being unwound."""

    wait: Wait
    request: Key | None = None
    """The request, if the wait is for the record of its reply."""
    names: Sequence[str] = ()
    """With ``request``: the signals that the entity awaits after that."""


# ---- Actions: any input can add some to ``Machine.actions``. The driver carries them out in order.
# Those that every step needs are dataclasses, which take less than half as long to make as named tuples.


@dataclass
class Send:
    """Send a record, and pass the node's answer to ``answered``."""

    id: int
    """Identifies the record in ``answered``; 0 if the answer is not needed."""
    record: Mapping[str, Any]
    note: Mapping[str, Any] | None = None
    call: Call | None = None
    details: bytes = b""
    """Further fields of the record's ``step``, as ``step_ended`` got them."""
    held_number: int = 0
    """For a held end: the number that the function expects. It goes with the next report, or at :class:`Release`."""


@dataclass
class RunStep:
    """Run one try of a step, and then call ``step_ended``."""

    call: Call
    try_number: int


class StopStep(NamedTuple):
    """Ask a running try to stop. It must still end with ``step_ended``."""

    call: Call
    is_withdrawal: bool
    """True if the function has canceled the step. Otherwise the task is canceled, or the attempt is over."""


class Warn(NamedTuple):
    """Write a line to the task's log, also during a replay."""

    message: str


class Wake:
    """Call ``at_rest`` again for every agenda."""


class Release:
    """Send the held end now, because no report will follow soon."""


WAKE, RELEASE = Wake(), Release()
Action = Send | RunStep | StopStep | Warn | Wake | Release


# ---- Verdicts: ``at_rest`` returns one.


@dataclass
class Deliver:
    """Resume the code that awaits ``waits``, and ask again at rest. There are none if the result has only reached a
    group that goes on."""

    waits: Sequence[Wait]


class AnnounceCancel:
    """The next result is the task's cancel. Cancel the function's own task first, and ask again at rest."""


class Idle(NamedTuple):
    """Ask again after a :class:`Wake`, or after these seconds."""

    seconds: float | None = None
    polls: bool = False
    """Meanwhile, read the entries that others close, and pass them to ``heard``."""


class Stuck(NamedTuple):
    """The function waits for these entries, and there is no node. Close one, or end the attempt."""

    keys: Sequence[Key]


class Settled:
    """The function's end has nothing left to wait for. Call ``conclude``."""


class End:
    """No work is under way any more. Report ``Machine.ending``, or else the function's own result."""


class Keep(NamedTuple):
    """The attempt has ended as suspended, at the wait of a :class:`Pause`. Leave the function there for ``resume``."""

    wait: Wait


Verdict = Deliver | AnnounceCancel | Idle | Stuck | Settled | End | Keep


# ---- Questions: ``at_rest`` asks them only when it needs to, because the answers are expensive.


class Decision(enum.Enum):
    """A decision that is wrong if outside work is about to make more calls."""

    GUARD = "answer a new guard with false"
    DELIVER = "deliver a result that followed a call or a cancel that the function has not made yet"
    MATCH = "match the deferred calls"
    PROCEED = "go on live, because no result is left to deliver"
    JUDGE = "start new work although entries are unasked"
    SUSPEND = "suspend the function"


class Objection(NamedTuple):
    """A driver's answer to a :class:`Decision`."""

    seconds: float = 0.0
    """How long to put the decision off; 0 to make it now."""
    findings: Sequence[Finding] = ()


class Host(NamedTuple):
    """The questions that the machine asks its driver. These functions must not change the machine."""

    is_draining: Callable[[], bool]
    """Whether the worker wants to stop."""
    is_full: Callable[[], bool]
    """Whether the worker has no free slot."""
    objection: Callable[[Decision], Objection | None]
    """The driver's reason not to make this decision now, or None."""
    can_keep: Callable[[], bool] = lambda: False
    """Whether the function, as it is now, could go on in another attempt."""
    doomed: Callable[[], Iterable[Call]] = tuple
    """The calls for which a ``ctx.all`` only waits to raise the error of another member."""
