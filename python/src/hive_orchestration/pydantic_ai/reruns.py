"""Tells what a rerun has kept of the earlier task's journal. The answers are the same in every replay of the rerun."""

from ..durable.extension import current_runtime, digest, fingerprint
from ..messages.entries import APPROVAL, Entry


def is_step_kept(argument: object) -> bool:
    """Whether a kept step with this only argument lies ahead."""
    wanted = digest(fingerprint([argument], {}), 0)
    return any(entry.fields.get("digest") == wanted for entry in _kept_ahead())


def is_approval_kept(name: str) -> bool:
    """Whether a kept approval of this name lies ahead, which needs ``keep_approvals``."""
    return any(entry.key.kind == APPROVAL and entry.key.name == name for entry in _kept_ahead())


def allow_unused_steps() -> None:
    """An earlier rerun has asked again. Its answer may have left kept steps unused, which is no change of the code."""
    current_runtime().allow_unasked_copies()


def _kept_ahead() -> list[Entry]:
    return [entry for entry in current_runtime().unasked_entries() if entry.fields.get("is_copied")]
