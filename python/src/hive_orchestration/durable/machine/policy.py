"""What the options of a function, a run and a worker mean. The rest of the runtime never reads an option."""

from __future__ import annotations

import functools
from typing import Any, NamedTuple, Protocol

from .findings import (
    AMBIGUOUS,
    ARGUMENTS,
    CONDITION,
    LOST_SIGNAL,
    LOST_TIMER,
    MARKER,
    MODIFIED,
    ORDER,
    OUTSIDE,
    PROMPT,
    RACE,
    RESULT,
    SHIELD,
    STALL,
    SWAPPED,
    UNASKED,
    UNWOUND,
    USAGE,
    WITHDRAWAL,
    Finding,
)


class Policy(NamedTuple):
    """How one attempt behaves. The defaults are those of a plain task on a worker."""

    bugs: frozenset[str] = frozenset({USAGE})
    """The kinds of finding that end the attempt. The others are warnings."""
    parks: bool = False
    """A bug parks the task instead of failing it."""

    has_digests: bool = True
    """Entries have digests and positions. Otherwise calls are matched by their count."""
    delivers_before_matching: bool = False
    """Recorded results go before deferred calls are matched, so that all other calls claim their entries first."""
    checks_end: bool = False
    """A return, a restart or a final failure is a bug while entries are unasked."""
    checks_renames: bool = False
    """Recorded results are checked for renamed fields."""
    follows_changed_arguments: bool = True
    """Calls that differ only by what a step did to an argument are matched by their count."""
    matches_keywords: bool = False
    """A call finds its entry whether an argument was passed by position or by keyword."""
    keeps_guard_answers: bool = False
    """All guards of one name have one answer in a journal, or in one message of an entity."""
    opens_steps: bool = False
    """Each step has an entry before its body runs, so that changed code cannot overlook a lost one."""

    cancel_is_final: bool = False
    """After the task's cancel only shielded calls start, and the run ends as canceled."""
    owns_work: bool = False
    """A canceled future withdraws its call. The function's end awaits or cancels its steps and branches, and takes
    over their errors."""
    owns_children: bool = False
    """Such an end also cancels and awaits the children, which would outlast the run's limits."""
    awaits_children: bool = False
    """A return awaits the children that nobody has awaited, as it does such steps."""
    restart_cleans_up: bool = False
    """Calls go on during a restart, but only shielded waits take signals."""
    closes_for_restart: bool = False
    """A restart waits for the function's end, even if the function has no shield."""
    blames_nearest_failure: bool = False
    """A manual retry repeats the entry that has failed last, and not those that the function was handling then."""

    waits_longer: bool = False
    """Outside work gets the longer of the two time limits."""
    forbids_timers: bool = False
    """No timer outside steps may be pending during a journal call. Otherwise that holds only for asyncio's timeouts."""
    allows_deadlines: bool = True
    """A timer outside steps may be a deadline, so new calls do not wait for it."""
    spares_other_loops: bool = True
    """On a loop other than asyncio's own, a timer outside steps only gets a short wait and a warning. Release 1.2.0 saw
    no timers there, except a sleep that held up a decision, so its programs can have them."""
    suspension_awaits_unknown: bool = False
    """A suspension waits briefly for any unknown future, even if nothing shows that it will ever be set."""
    checks_signals: bool = False
    """A signal must fit its ``result_type``."""
    needs_step_for_key: bool = False
    """Reading ``ctx.step_key`` outside a step is an error."""
    needs_step_for_creates: bool = False
    """A create or a send outside a step, without an idempotency key, is a bug."""
    peeks: bool = False
    """``done()`` of a call that nobody awaits looks at the journal."""
    reserves_step_options: bool = False
    """``step_timeout`` and ``raises`` never go to a step's ``**kwargs``."""
    joins_raise: bool = False
    """``gather`` and ``asyncio.wait`` raise a suspension. Otherwise they return, and reading it raises it."""
    drops_stopped_values: bool = False
    """A step that has noticed a stop counts as stopped even if it returns a value, which may be incomplete."""

    allows_calls: bool = True
    """Otherwise any journal call is a bug."""
    refuses_misuse: bool = False
    """A value that would not mean what it says is an error, such as a time without a zone."""
    signal_timeout_raises: bool = False
    """A wait for a signal raises at its timeout, unless it has a default."""
    signal_timeout_is_bug: bool = False
    """That error is no expected failure, because the run began with code that may have gone on after the timeout."""
    keeps_lost_signals: bool = False
    """A wait for a signal that is passed to ``create_task`` still takes one only while it is awaited."""
    keeps_values: bool = False
    """The defaults that a decoded value or a digest has used are recorded, and replays use those."""
    keeps_types: bool = False
    """It is a bug if a type refuses a recorded result, or a message that it has accepted before."""
    copies_arguments: bool = False
    """Each try of a step gets its own copies of plain lists and dicts."""
    step_attempts: int = 0
    """The tries of a step if nobody has chosen a number; 0: the node decides."""
    reports_skipped_cleanup: bool = False
    """A call in an exception handler that the task's cancel refuses counts as a failed cleanup."""
    runs_single_once: bool = False
    """A step with one try fails instead of running if an earlier attempt has left it open."""
    undo_persists: bool = False
    """An undo step has no limit on its tries, unless it sets one itself."""

    has_node: bool = True
    has_level: bool = True
    """The node takes shields, withdrawals, sends and parking."""
    has_undo: bool = True
    """The node takes undo entries, persistent steps, and messages to other runs."""
    lingers: bool = True
    """A function that only waits may keep its slot for a moment."""
    keeps_entities: bool = False
    """An entity may stay in memory while it is suspended between two messages."""
    suspends_with_reply: bool = True
    """The node ignores an awaited request that has its reply."""
    replays_always: bool = False
    """New results are withheld, so that only a replay receives them."""
    starts_work: bool = True
    """Otherwise new work ends the attempt."""
    answers_last_guards: bool = True
    """Otherwise a new guard beyond the last entry counts as new work."""

    @property
    def is_local(self) -> bool:
        """Whether work really runs, but without a node."""
        return self.starts_work and not self.has_node

    def finding(self, kind: str, message: str) -> Finding:
        """A bug or a warning, as this policy has it."""
        return Finding(message, kind in self.bugs, kind)


class HasPolicy(Protocol):
    """The machine, for its parts. They keep no copy, because each direct call brings its own policy."""

    policy: Policy


_CHANGES = {UNASKED, MARKER, SWAPPED, AMBIGUOUS, LOST_TIMER}

# What each trait changes. A later row overrides an earlier one, except that bugs add up.
_ROWS: dict[str, dict[str, Any]] = {
    "test_replay": {"answers_last_guards": False},
    "edition": {
        "bugs": {LOST_SIGNAL, ORDER, PROMPT, RACE, SHIELD, UNWOUND, WITHDRAWAL},
        "allows_calls": False,
        "awaits_children": True,
        "copies_arguments": True,
        "drops_stopped_values": True,
        "joins_raise": True,
        "keeps_entities": True,
        "keeps_guard_answers": True,
        "keeps_lost_signals": True,
        "keeps_types": True,
        "keeps_values": True,
        "matches_keywords": True,
        "refuses_misuse": True,
        "reports_skipped_cleanup": True,
        "runs_single_once": True,
        "signal_timeout_raises": True,
        "spares_other_loops": False,
        "step_attempts": 10,
        "suspension_awaits_unknown": True,
        "undo_persists": True,
    },
    "workflow": {
        "bugs": {CONDITION, LOST_TIMER},
        "allows_calls": True,
        "allows_deadlines": False,
        "answers_last_guards": True,
        "checks_signals": True,
        "needs_step_for_creates": True,
        "needs_step_for_key": True,
        "peeks": True,
        "reserves_step_options": True,
    },
    "structured": {
        "bugs": {LOST_TIMER},
        "allows_deadlines": False,
        "blames_nearest_failure": True,
        "cancel_is_final": True,
        "checks_renames": True,
        "closes_for_restart": True,
        "follows_changed_arguments": False,
        "opens_steps": True,
        "owns_work": True,
        "peeks": True,
        "reserves_step_options": True,
        "restart_cleans_up": True,
    },
    "warn": {},
    "fail": {"bugs": _CHANGES, "allows_deadlines": False},
    "strict": {
        "bugs": {*_CHANGES, ARGUMENTS, MODIFIED, OUTSIDE, RESULT, STALL},
        "allows_deadlines": False,
        "checks_end": True,
        "closes_for_restart": True,
        "delivers_before_matching": True,
        "follows_changed_arguments": False,
        "forbids_timers": True,
        "opens_steps": True,
        "waits_longer": True,
    },
    "app_workflow": {"bugs": {STALL}, "waits_longer": True},
    "parks": {"parks": True},
    "limits": {"lingers": False},
    "kept_limits": {"lingers": False, "owns_children": True},
    "replay_always": {"keeps_entities": False, "lingers": False, "replays_always": True},
    "unguarded": {"keeps_types": False, "signal_timeout_is_bug": True, "suspends_with_reply": False},
    "old_journal": {"has_digests": False, "keeps_values": False, "follows_changed_arguments": False},
    "level_21": {"has_undo": False},
    "old_node": {"has_level": False, "has_undo": False, "opens_steps": False, "parks": False},
    "local": {"has_node": False, "parks": False},
    "dry": {"has_level": True, "has_undo": True, "has_node": False, "parks": False, "starts_work": False},
}


@functools.cache
def policy_of(*traits: str) -> Policy:
    """The policy with these rows of the table. Raises ValueError for an unknown trait."""
    policy = Policy()
    for trait in sorted(traits, key=list(_ROWS).index):
        row = _ROWS[trait]
        policy = policy._replace(**row)._replace(bugs=policy.bugs.union(row.get("bugs", ())))
    return policy
