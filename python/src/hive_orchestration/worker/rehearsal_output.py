"""What ``python -m hive_orchestration rehearse`` prints."""

import dataclasses
import json
import sys
import time
from collections import Counter

from .rehearsal import BUG, UNCHECKED, WARNING, Rehearsal

_PROGRESS_SECONDS = 5.0


class ProgressLines:
    """Writes a line to stderr every few seconds, which also suits the log of a pipeline."""

    def __init__(self) -> None:
        self._next_at = time.monotonic() + _PROGRESS_SECONDS

    def __call__(self, done: int, total: int) -> None:
        if time.monotonic() >= self._next_at:
            self._next_at = time.monotonic() + _PROGRESS_SECONDS
            print(f"rehearsed {done:,} of {total:,} runs", file=sys.stderr, flush=True)


def as_json(rehearsal: Rehearsal) -> str:
    """The output for programs."""
    more = {"unconfirmed": rehearsal.unconfirmed} if rehearsal.unconfirmed else {}
    return json.dumps({"checked": rehearsal.checked, "runs": rehearsal, **more}, indent=2, default=dataclasses.asdict)


def as_text(rehearsal: Rehearsal) -> str:
    """Each run with its messages, and then a summary."""
    lines = []
    for run in (*rehearsal, *rehearsal.unconfirmed):
        lines.append("  ".join(filter(None, (run.task_id, run.task_type, run.version, run.outcome))))
        lines += [f"  {_printable(line)}" for message in run.messages for line in message.splitlines()]
    counts = Counter(run.outcome for run in rehearsal)
    found = [f"{counts[outcome]:,} with a {outcome}" for outcome in (BUG, WARNING) if counts[outcome]]
    if rehearsal.unconfirmed:
        found.append(f"{len(rehearsal.unconfirmed):,} unconfirmed")
    summary = f"{rehearsal.checked:,} {'run' if rehearsal.checked == 1 else 'runs'} checked"
    if rehearsal.checked:
        summary += f": {', '.join(found) or 'all would continue'}"
    if counts[UNCHECKED]:
        summary += f"; {counts[UNCHECKED]:,} could not be checked"
    return "\n".join([*lines, summary])


def exit_status(rehearsal: Rehearsal) -> int:
    """1 if a run would break, else 2 if one could not be checked, else 0."""
    if any(run.outcome != UNCHECKED for run in rehearsal):
        return 1
    return 2 if rehearsal else 0


def _printable(text: str) -> str:
    """A message can quote a run's data, which must not control the terminal."""
    return "".join(character if character.isprintable() else ascii(character)[1:-1] for character in text)
