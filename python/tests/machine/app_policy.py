"""The policy for a transcript's traits, which tests/transcripts/README.md explains."""

from hive_orchestration.durable.machine.policy import Mode, Policy

_TRAITS = {
    "replay_always": {"mode": Mode.REPLAY_ALWAYS},
    "local": {"mode": Mode.LOCAL},
    "dry": {"mode": Mode.DRY},
    "accepts_changed_arguments": {"accepts_changed_arguments": True},
    "owns_children": {"owns_children": True, "lingers": False},
    "not_guarded": {"is_guarded": False},
    "no_final_cancel": {"has_final_cancel": False},
    "no_digests": {"has_digests": False},
}


def app_policy(*traits):
    return Policy(**{name: value for trait in traits for name, value in _TRAITS[trait].items()})
