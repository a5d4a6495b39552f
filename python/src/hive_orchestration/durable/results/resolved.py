"""Checks the results that an operator has given to steps, because the node does not know their types."""

from collections.abc import Callable
from typing import Any

from ...errors import InvalidArgumentError
from ...messages.entries import COMPLETED, Entry
from ..drivers.replayer import Replayer
from ..machine.findings import USAGE, described
from .values import Outcome, codec_for, codec_of


def resolved_outcome(
    replayer: Replayer, function: Callable[..., Any], hint: Any, outcome: Outcome, entry: Entry
) -> Any:
    """A step's ``outcome``. Unwinds the function if a resolved result does not fit the ``hint``, or else the function's
    annotation. A run that has already gone on with the result keeps it, like any other."""
    if _has_resolved_result(entry) and not replayer.machine.has_gone_further:
        codec = codec_of(function, is_strict=True) if hint is None else codec_for(hint, is_strict=True)
        try:
            if codec is not None and not codec._unsupported:
                codec.decode_result(entry.fields.get("value"))
        except InvalidArgumentError as failure:
            problem = f"a resolved result does not fit its type: {failure.field}: {failure.message:.1000}"
            replayer.note(USAGE, problem + _advice(entry))
            replayer.raise_if_over()
            raise
    return outcome(entry)


def advice_after_bug(replayer: Replayer) -> str:
    """A remark for the message of a bug, if the function has last received a resolved result. Otherwise empty."""
    with replayer as machine:
        last = next((entry for entry in machine.closed.values() if entry.number == machine.seen_number), None)
    return _advice(last) if last is not None and _has_resolved_result(last) else ""


def _has_resolved_result(entry: Entry) -> bool:
    """An undo does not count, because nobody gets its value."""
    return bool(entry.fields.get("is_resolved")) and entry.outcome == COMPLETED and "undo" not in entry.fields


def _advice(entry: Entry) -> str:
    return f"; to correct the result of {described(entry.key)}, run hivectl task resolve --result again"
