"""The policy of an app's workflow, for tests that run the machine without a worker."""

from hive_orchestration.durable.machine.policy import policy_of

_ROWS = {"structured", "strict"}
# The rows that each trait adds and removes. tests/transcripts/README.md explains the traits.
_TRAITS = {
    "replay_always": ({"replay_always"}, set()),
    "local": ({"local"}, set()),
    "dry": ({"dry"}, set()),
    "accepts_changed_arguments": ({"fail"}, {"strict"}),
    "owns_children": ({"kept_limits"}, set()),
    "not_guarded": ({"unguarded"}, set()),
    "no_final_cancel": (set(), {"structured"}),
    "no_digests": ({"old_journal"}, set()),
}


def app_policy(*traits):
    rows = _ROWS
    for added, removed in map(_TRAITS.__getitem__, traits):
        rows = (rows | added) - removed
    return policy_of(*sorted(rows))
