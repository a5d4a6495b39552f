"""What the options of a function, a run and a worker mean. The rest of the runtime never reads an option."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any, NamedTuple

from . import findings as kinds
from .findings import Finding


class Policy(NamedTuple):
    """How one attempt behaves. The defaults are those of a workflow on a worker.

    All behaviors that depend on the same rows share one field. docs/internals/workflow-policies.md lists them."""

    bugs: frozenset[str] = frozenset({kinds.USAGE, kinds.MISREAD, kinds.CONDITION, kinds.STALL, *kinds.MISTAKES})
    """The kinds of finding that end the attempt. The others are warnings."""
    parks: bool = True
    """A bug parks the task instead of failing it."""

    is_structured: bool = False
    """The function owns its calls and branches, the task's cancel is final, and a restart lets cleanup run."""
    is_strict: bool = False
    """Every recorded entry must be asked for, and no timer outside steps may be pending during a journal call."""
    is_guarded: bool = True
    """The journal began in an app. Otherwise its code may have gone on where an app's calls raise."""

    has_digests: bool = True
    """Entries have digests and positions. Otherwise calls are matched by their count."""
    follows_changed_arguments: bool = True
    """Calls that differ only by what a step did to an argument are matched by their count."""
    opens_steps: bool = False
    """Each step has an entry before its body runs, so that changed code cannot overlook a lost one."""
    owns_children: bool = False
    """A structured function's end also cancels and awaits the children, which would outlast its limits or key."""
    allows_deadlines: bool = True
    """A timer outside steps may be a deadline, so new calls do not wait for it."""
    keeps_values: bool = True
    """The defaults that a decoded value or a digest has used are recorded, and replays use those."""

    has_node: bool = True
    is_local: bool = False
    """Work really runs, but without a node."""
    lingers: bool = True
    """A function that only waits may keep its slot for a moment."""
    keeps_entities: bool = True
    """An entity may stay in memory while it is suspended between two messages."""
    replays_always: bool = False
    """New results are withheld, so that only a replay receives them."""
    starts_work: bool = True
    """New work starts. Otherwise it ends the attempt, as in a dry run."""

    def finding(self, kind: str, message: str) -> Finding:
        """Makes a finding, which is a bug if ``kind`` is among :attr:`bugs`, and otherwise a warning."""
        return Finding(message, kind in self.bugs, kind)

    @property
    def holds_ends(self) -> bool:
        """Whether a step's end can travel with the next report. Only the next step's ``open`` holds its body back."""
        return self.has_node and self.opens_steps and not self.replays_always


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


# What each trait changes. A later row overrides an earlier one, except that bugs add up.
_ROWS: dict[str, dict[str, Any]] = {
    "structured": {
        "bugs": {kinds.LOST_TIMER},
        "allows_deadlines": False,
        "follows_changed_arguments": False,
        "is_structured": True,
        "opens_steps": True,
    },
    "fail": {"bugs": kinds.CHANGES, "allows_deadlines": False},
    "strict": {
        "bugs": {*kinds.CHANGES, kinds.ARGUMENTS, kinds.MODIFIED, kinds.OUTSIDE, kinds.RESULT, kinds.STALL},
        "allows_deadlines": False,
        "follows_changed_arguments": False,
        "is_strict": True,
        "opens_steps": True,
    },
    "limits": {"lingers": False},
    "kept_limits": {"lingers": False, "owns_children": True},
    "serial_key": {"owns_children": True},
    "replay_always": {"keeps_entities": False, "lingers": False, "replays_always": True},
    "unguarded": {"is_guarded": False},
    "old_journal": {"has_digests": False, "keeps_values": False, "follows_changed_arguments": False},
    "local": {"has_node": False, "is_local": True, "parks": False},
    "dry": {"has_node": False, "parks": False, "starts_work": False},
}


@functools.cache
def policy_of(*traits: str) -> Policy:
    """The policy with these rows of the table. Raises ValueError for an unknown trait."""
    policy = Policy()
    for trait in sorted(traits, key=list(_ROWS).index):
        row = _ROWS[trait]
        policy = policy._replace(**row)._replace(bugs=policy.bugs.union(row.get("bugs", ())))
    return policy
