"""Gives every replay the typed values that the function saw first, although defaults or the clock have changed."""

import functools
from typing import Any

from ...errors import InvalidArgumentError
from ...messages.entries import ASK, COMPLETED, SIGNAL, Entry
from ...reports.failures import sendable
from ...values.codec import Codec
from ...values.defaults import REPLAY_ADVICE, with_first_defaults
from ..drivers.replayer import Replayer
from ..machine.findings import USAGE, described
from .values import Outcome, as_misfit

_MESSAGE_MAX = 1000


def stable(replayer: Replayer, codec: Codec | None, outcome: Outcome) -> Outcome:
    """Wraps an ``outcome`` that decodes with ``codec``, so that every replay gets the value that the run saw first. If
    that cannot be rebuilt, the wrapper unwinds the function."""
    if codec is None or not replayer.policy.has_digests:
        return outcome
    return functools.partial(_stable_outcome, replayer, codec, outcome)


def _stable_outcome(replayer: Replayer, codec: Codec, outcome: Outcome, entry: Entry) -> Any:
    if entry.outcome != COMPLETED:
        return outcome(entry)

    def rebuild(data: Any) -> Any:
        value = outcome(entry if data is None else Entry({**entry.fields, "value": data}))
        if value is data and data is not None and replayer.policy.is_guarded:
            codec.check(data)  # a result that does not fit has stayed plain JSON
        return value

    remember = functools.partial(replayer.remember, str(entry.number))
    # The function can catch the refusal of a message. Refusals are recorded, so a run that has passed a message
    # without one has accepted it.
    refusal = remember({}).get("refusal")
    if refusal and entry.key.kind == SIGNAL and _has_passed(replayer):  # a reply must still reach a corrected type
        raise as_misfit(entry.key, InvalidArgumentError(**refusal))
    try:
        data = entry.fields.get("value")
        return with_first_defaults(data, rebuild, remember)
    except InvalidArgumentError as failure:
        was_accepted = not refusal and replayer.policy.is_guarded and _has_passed(replayer)
        if entry.key.kind in (SIGNAL, ASK) and not was_accepted:
            remember({"refusal": {"message": sendable(failure.message[:_MESSAGE_MAX]), "field": failure.field}})
            raise
        why = f"{failure.field}: {failure.message}; {failure.next_step or REPLAY_ADVICE}"
        replayer.note(USAGE, f"{described(entry.key)} has a value that this code cannot rebuild: {why}")
        replayer.raise_if_over()
        raise


def _has_passed(replayer: Replayer) -> bool:
    """Whether an earlier attempt has gone on from here."""
    with replayer as machine:
        return machine.has_gone_further
