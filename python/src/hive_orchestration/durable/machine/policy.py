"""How one attempt differs from others. The rest of the runtime never reads an option."""

import enum
from collections.abc import Callable
from typing import NamedTuple

from .findings import BUGS, STRICT_BUGS, Finding


class Mode(enum.Enum):
    """Where an attempt runs."""

    WORKER = enum.auto()
    REPLAY_ALWAYS = enum.auto()
    """On a worker that withholds new results, so that only a replay receives them."""
    LOCAL = enum.auto()
    """Work really runs, but without a node."""
    DRY = enum.auto()
    """Without a node, and new work ends the attempt."""


_WITH_NODE = (Mode.WORKER, Mode.REPLAY_ALWAYS)


class Policy(NamedTuple):
    """How one attempt behaves. The defaults are those of a new run on a worker."""

    mode: Mode = Mode.WORKER
    accepts_changed_arguments: bool = False
    """The workflow has ``on_change="fail"``."""
    owns_children: bool = False
    """The function's end also cancels and awaits the children, which would outlast its limits or key."""
    lingers: bool = True
    """A function that only waits may keep its slot for a moment."""

    # These are false only for old runs, and ``old_runs.Facts`` describes them.
    has_digests: bool = True
    is_guarded: bool = True
    has_final_cancel: bool = True

    @property
    def has_node(self) -> bool:
        """Whether a node keeps the journal. Only then does a bug park the run, instead of failing it."""
        return self.mode in _WITH_NODE

    @property
    def holds_ends(self) -> bool:
        """Whether a step's end can travel with the next report."""
        return self.mode is Mode.WORKER

    @property
    def is_strict(self) -> bool:
        """Whether every entry must be asked for, and with the arguments that it has recorded."""
        return not self.accepts_changed_arguments

    def finding(self, kind: str, message: str) -> Finding:
        """Makes a finding, which is a bug or a warning by its ``kind``."""
        return Finding(message, kind in (BUGS if self.accepts_changed_arguments else STRICT_BUGS), kind)


class Owner:
    """The machine as its parts see it. The parts must not cache the policy, because each direct call brings its own."""

    def __init__(self, policy: Policy, found: Callable[[Finding], None]) -> None:
        self.policy = policy
        self.found = found

    def switch_to(self, policy: Policy) -> None:
        """Sets :attr:`policy`."""
        self.policy = policy

    def note(self, kind: str, message: str) -> None:
        """See :meth:`Machine.note`."""
        self.found(self.policy.finding(kind, message))

    def detach(self) -> None:
        """Drops the reference to the machine, which ignores findings once the attempt has an ending."""
        self.found = lambda _: None
